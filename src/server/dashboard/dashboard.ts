/**
 * Answers the requests below `/ui`: the page's files, its data and its actions. It records the full
 * history only while a page is open, unless `keep_history` is set.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { type Millis, printable, stackOf, type Task } from "../../core/index.ts";
import type { BackgroundSamples } from "../../monitoring/dashboard/background-samples.ts";
import { SAMPLE_INTERVAL } from "../../monitoring/dashboard/link-history.ts";
import type { Views } from "../../monitoring/dashboard/views.ts";
import { MonitorError } from "../../monitoring/index.ts";
import { date, now } from "../../runtime/clock.ts";
import { remoteReader } from "../../runtime/remotes/remote-reader.ts";
import { Remotes } from "../../runtime/remotes/remotes.ts";
import { Timer } from "../../runtime/timer.ts";
import type { DashboardHost } from "./host.ts";
import { authorize, isKnownHost, SECURITY_HEADERS } from "./http.ts";
import { MessageSessions } from "./messages/sessions.ts";
import { OpenPages } from "./open-pages.ts";
import { Recording } from "./recording.ts";

/** The history outlives the last page by this long, so that reloading the page keeps the charts. */
const LINGER: Millis = 60_000;
/** The estimated memory of a queued request, excluding its URL. */
const REQUEST_BYTES = 1024;
const ACTION = /^\/api\/remotes\/(\d+)\/(disable|enable|reconnect)$/;
const MESSAGES = /^\/api\/messages\/(\w+)$/;
const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
};

export interface Reply {
  readonly status: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

export class Dashboard {
  readonly sessions: MessageSessions;
  readonly #host: DashboardHost;
  readonly #background: () => BackgroundSamples | null;
  readonly #pages = new OpenPages();
  readonly #timer = new Timer(() => this.#tick(), { unref: true });
  #recording: Recording | null = null;
  #lastRequest: Millis = -Infinity;

  constructor(host: DashboardHost, background: () => BackgroundSamples | null) {
    this.#host = host;
    this.sessions = new MessageSessions(
      host,
      (spool) => this.#recording?.peerName(spool) ?? spool.peer,
    );
    this.#background = background;
  }

  /** `path` is the part after `/ui`. */
  async serve(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const seesOthers = isKnownHost(request, this.#host.options.ui.hosts);
    const reply = await this.#route(path, request, seesOthers).catch(refusal);
    const { status, headers, body = "" } = reply;
    response.writeHead(status, {
      ...SECURITY_HEADERS,
      "Cache-Control": "no-store",
      ...headers,
      ...(body === "" ? {} : { "Content-Length": Buffer.byteLength(body) }),
    });
    response.end(request.method === "HEAD" ? undefined : body);
  }

  /** Starts the recording, unless it is running. */
  record(): void {
    if (!this.#host.isStopping) this.#started();
  }

  stop(): void {
    this.sessions.closeAll();
    this.#stopRecording();
  }

  #stopRecording(): void {
    this.#timer.cancel();
    this.#recording?.stop();
    this.#recording = null;
  }

  #started(): Recording {
    if (this.#host.isStopping) throw new MonitorError(503, "the server is stopping");
    if (this.#recording === null) this.#timer.after(SAMPLE_INTERVAL);
    return (this.#recording ??= new Recording(this.#host, this.#background()));
  }

  #tick(): void {
    const recording = this.#recording;
    const { keepHistory, maxPages } = this.#host.options.ui;
    if (maxPages === 0 || (!keepHistory && now() - this.#lastRequest > LINGER))
      this.#stopRecording();
    else {
      // The next sample is scheduled after this one, so that samples cannot pile up under load.
      void recording?.sample().then(() => {
        if (this.#recording === recording) this.#timer.after(SAMPLE_INTERVAL);
      });
    }
  }

  async #route(path: string, request: IncomingMessage, seesOthers: boolean): Promise<Reply> {
    const query = new URLSearchParams(/\?(.*)/s.exec(request.url ?? "")?.[1]);
    const [, id, action] = ACTION.exec(path) ?? [];
    const [, messages] = MESSAGES.exec(path) ?? [];
    const methods =
      (action ?? messages) !== undefined || path === "/api/close" ? ["POST"] : ["GET", "HEAD"];
    if (!methods.includes(request.method ?? ""))
      return { status: 405, headers: { Allow: methods.join(", ") } };
    // All URLs are relative, so that the page works below any prefix that a proxy adds.
    if (path === "") return { status: 307, headers: { Location: "ui/" } };
    if (action !== undefined) return this.#act(Number(id), action, request);
    if (messages !== undefined)
      return json(JSON.stringify(await this.sessions.answer(messages, request)));
    if (path === "/api/close") {
      this.#pages.close(query.get("page") ?? "");
      return { status: 204 };
    }
    if (path.startsWith("/api/")) return this.#view(path.slice("/api/".length), query, seesOthers);
    return asset(path.slice(1) || "index.html", request);
  }

  async #view(name: string, query: URLSearchParams, seesOthers: boolean): Promise<Reply> {
    const { maxPages } = this.#host.options.ui;
    if (!this.#pages.admit(query.get("page") ?? "", maxPages, now())) {
      const limit = `ui { max_pages } is ${maxPages}`;
      throw new MonitorError(429, `too many dashboard pages are open: ${limit}`);
    }
    this.#lastRequest = now();
    const recording = this.#started();
    if (!Object.hasOwn(recording.views, name)) throw new MonitorError(404, "page not found");
    if (seesOthers) recording.poller.poll();
    await recording.ready;
    query.delete("page");
    const text = `${seesOthers} ${name}?${query.toString()}`;
    return new Promise((resolve, reject) => {
      const isTaken = this.#host.slices.ask({
        who: this,
        text,
        bytes: REQUEST_BYTES + text.length,
        work: () => this.#render(recording, name as keyof Views, query, seesOthers),
        answer: resolve,
      });
      if (!isTaken) reject(new MonitorError(503, "too many requests are queued"));
    });
  }

  *#render(
    { views, poller }: Recording,
    name: keyof Views,
    query: URLSearchParams,
    seesOthers: boolean,
  ): Task<Reply> {
    try {
      const others = seesOthers ? poller.fleet.servers : null;
      const view = yield* views[name](this.#host.monitorState(), query, others);
      return json(JSON.stringify(view, escapeText));
    } catch (error) {
      if (error instanceof MonitorError) return refusal(error);
      this.#host.log("error", "", `dashboard: ${name}: ${stackOf(error)}`);
      return refusal(new MonitorError(500, "internal error; see the server's log"));
    }
  }

  async #act(id: number, action: string, request: IncomingMessage): Promise<Reply> {
    const host = this.#host;
    authorize(request, host.options.ui.token);
    if (host.isStopping) throw new MonitorError(503, "the server is stopping");
    const remote = host.remotes.all.find((one) => one.id === id);
    if (remote === undefined) throw new MonitorError(404, `no remote has the id ${id}`);
    if (action === "disable" || action === "enable")
      new Remotes(host, remoteReader(host))[action](id);
    else if (remote.state === "disabled") throw new MonitorError(409, "the remote is disabled");
    else remote.redial();
    const from = request.socket.remoteAddress ?? "an unknown address";
    const text = (name: string): string =>
      `Dashboard: ${action} remote ${name}, requested from ${from}`;
    const peer = remote.urls[0] ?? `${id}`;
    host.log("notice", "", text(peer));
    this.#recording?.events.add(
      date(),
      "server",
      "off",
      text(this.#recording.peerName({ remoteId: id, peer })),
    );
    await this.#recording?.sample();
    return { status: 204 };
  }
}

/**
 * Escapes texts as the log does. A bidirectional control in a name would otherwise reorder the text
 * next to it. The page sends keys back, so they stay as they are.
 */
export function escapeText(member: string, value: unknown): unknown {
  return typeof value === "string" && member !== "key" ? printable(value) : value;
}

const json = (body: string): Reply => ({
  status: 200,
  headers: { "Content-Type": "application/json" },
  body,
});

export function refusal(error: unknown): Reply {
  if (!(error instanceof MonitorError)) throw error;
  const headers = { "Content-Type": "text/plain; charset=utf-8" };
  return { status: error.status, headers, body: `${error.message}\n` };
}

const etags = new Map<string, string>();

export async function asset(name: string, request: IncomingMessage): Promise<Reply> {
  const { ASSETS } = await import("./assets.js").catch(() => {
    throw new MonitorError(500, "this build of Frond lacks the dashboard's files");
  });
  const body = Object.hasOwn(ASSETS, name) ? ASSETS[name] : undefined;
  if (body === undefined) throw new MonitorError(404, "page not found");
  const etag = etags.getOrInsertComputed(
    name,
    () => `"${createHash("sha256").update(body).digest("base64url")}"`,
  );
  const type = TYPES[name.slice(name.lastIndexOf(".") + 1)];
  const headers = { "Content-Type": type, "Cache-Control": "no-cache", ETag: etag };
  if (request.headers["if-none-match"] === etag) return { status: 304, headers };
  return { status: 200, headers, body };
}
