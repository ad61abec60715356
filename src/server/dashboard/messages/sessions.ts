/**
 * Answers the requests below `/ui/api/messages/`. `open` starts a session and returns the nonce, so
 * that the page can sign it and a seed never leaves the browser. `login` then sends CONNECT.
 */
import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { checksCertificates } from "../../../auth/index.ts";
import { type Millis, printable } from "../../../core/index.ts";
import { type MessageViews, spoolKey } from "../../../monitoring/dashboard/message-views.ts";
import { MonitorError } from "../../../monitoring/index.ts";
import { queryInt, queryText } from "../../../monitoring/query.ts";
import { MessageError } from "../../../runtime/program/errors.ts";
import { type ProgramSpool, programSpools } from "../../../runtime/program/spools.ts";
import { Timer } from "../../../runtime/timer.ts";
import type { DashboardHost } from "../host.ts";
import { readForm } from "../http.ts";
import { bucketPage, spoolPage, streamNames, streamPage } from "./stored.ts";
import { Viewer } from "./viewer.ts";

const LOGIN_TIMEOUT: Millis = 30_000;
const IDLE_TIMEOUT: Millis = 15 * 60_000;
const MAX_REQUESTS_PER_SESSION = 4;

interface Session {
  readonly viewer: Viewer;
  readonly timer: Timer;
  requests: number;
}

type Answer = MessageViews[keyof MessageViews];

export class MessageSessions {
  readonly #host: DashboardHost;
  readonly #peerName: (spool: ProgramSpool) => string;
  /** By ID, the least recently used first. */
  readonly #sessions = new Map<string, Session>();

  constructor(host: DashboardHost, peerName: (spool: ProgramSpool) => string) {
    this.#host = host;
    this.#peerName = peerName;
  }

  async answer(name: string, request: IncomingMessage): Promise<Answer> {
    const form = await readForm(request);
    if (this.#host.isStopping) throw new MonitorError(503, "the server is stopping");
    if (!this.#host.options.ui.messages)
      throw new MonitorError(
        403,
        "the dashboard shows no messages, because ui { messages } is off",
      );
    if (checksCertificates(this.#host.authentication.admissions.of("STANDARD").tls))
      throw new MonitorError(
        403,
        "this server requires a client certificate, which a dashboard login cannot present",
      );
    if (name === "open") return this.#open(request);
    const id = queryText(form, "session");
    const session = this.#sessions.get(id);
    if (session?.requests === MAX_REQUESTS_PER_SESSION)
      throw new MonitorError(429, "this session has too many open requests");
    if (
      session === undefined ||
      name === "logout" ||
      (name !== "login" && !session.viewer.isLoggedIn)
    ) {
      this.#close(id);
      if (name === "logout") return null;
      throw new MonitorError(401, "the session has ended; log in again");
    }
    session.requests++;
    this.#sessions.delete(id);
    this.#sessions.set(id, session);
    session.timer.after(IDLE_TIMEOUT);
    try {
      return await this.#view(name, session.viewer, form);
    } catch (error) {
      if (name === "login") this.#close(id);
      if (!(error instanceof MessageError)) throw error;
      throw new MonitorError(
        400,
        error.code === "NO_RESPONDERS" ? "this account has no JetStream" : error.message,
      );
    } finally {
      session.requests--;
    }
  }

  closeAll(): void {
    for (const id of this.#sessions.keys()) this.#close(id);
  }

  #open({ socket }: IncomingMessage): MessageViews["open"] {
    const id = randomUUID();
    const host = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
    const viewer = new Viewer(this.#host, { host, port: socket.remotePort ?? 0 });
    const timer = new Timer(() => this.#close(id), { unref: true }).after(LOGIN_TIMEOUT);
    this.#sessions.set(id, { viewer, timer, requests: 0 });
    this.#evict(false);
    return { session: id, nonce: viewer.link.login.nonce };
  }

  /** Sessions with and without a login are counted apart, so that a stranger cannot end a user's. */
  #evict(isLoggedIn: boolean): void {
    const alike = [...this.#sessions].filter(([, { viewer }]) => viewer.isLoggedIn === isLoggedIn);
    for (const [id] of alike.slice(0, -this.#host.options.ui.maxPages)) this.#close(id);
  }

  #close(id: string): void {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    session?.timer.cancel();
    session?.viewer.close();
  }

  #view(name: string, viewer: Viewer, form: URLSearchParams): Answer | Promise<Answer> {
    const text = (key: string): string => queryText(form, key);
    const selection = {
      name: text("name"),
      filter: text("filter") || ">",
      from: queryInt(form, "from"),
      before: queryInt(form, "before"),
    };
    const spools = (): ProgramSpool[] =>
      programSpools(this.#host).filter(({ account }) => account === viewer.link.account.name);
    switch (name) {
      case "login":
        return this.#logIn(viewer, text);
      case "watch":
        return viewer.watch(text("subject"), text("announce") === "true");
      case "unwatch":
        viewer.unwatch();
        return null;
      case "streams":
        return streamNames(viewer);
      case "stream":
        return streamPage(viewer, selection);
      case "bucket":
        return bucketPage(viewer, selection);
      case "spools":
        return spools().map((one) => ({
          key: spoolKey(one.remoteId, one.peer),
          peer: printable(this.#peerName(one)),
          messages: one.msgs,
        }));
      case "spool": {
        const spool = spools().find((one) => spoolKey(one.remoteId, one.peer) === text("key"));
        if (spool === undefined) throw new MonitorError(404, "this account has no such spool");
        return spoolPage(viewer, spool);
      }
      default:
        throw new MonitorError(404, "page not found");
    }
  }

  async #logIn(viewer: Viewer, text: (key: string) => string): Promise<MessageViews["login"]> {
    await viewer.logIn({
      user: text("user"),
      pass: text("pass"),
      auth_token: text("auth_token"),
      nkey: text("nkey"),
      jwt: text("jwt"),
      sig: text("sig"),
    });
    this.#evict(true);
    const { label, account, user } = viewer.link;
    this.#host.log("notice", label, "Dashboard: logged in to view messages");
    return {
      user: printable(user?.nameTag || (user?.identity ?? "").replace(/^\w+:/, "")),
      account: printable(account.label),
      accountId: account.name,
    };
  }
}
