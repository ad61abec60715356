/**
 * The NATS connection of a person who looks at messages. It is an ordinary client link from that
 * person's address, so every kind of authentication, the permissions, expiry and reloads apply.
 */
import {
  isValidSubject,
  type Link,
  latin1ToUtf8,
  type Latin1,
  utf8ToLatin1,
} from "../../../core/index.ts";
import type {
  Login,
  MessageRow,
  MessageViews,
} from "../../../monitoring/dashboard/message-views.ts";
import { MonitorError } from "../../../monitoring/index.ts";
import { date } from "../../../runtime/clock.ts";
import { Connection } from "../../../runtime/connection.ts";
import { ProgramClient, type ProgramSubscription } from "../../../runtime/program/client.ts";
import { clientHost } from "../../../runtime/program/clients.ts";
import type { Message } from "../../../runtime/program/message.ts";
import { Timer } from "../../../runtime/timer.ts";
import type { DashboardHost } from "../host.ts";
import { messageRow, PAGE_SIZE } from "./message-row.ts";

const REQUEST_TIMEOUT = 5000;
/** A subscription ends if its page has not asked for this long. */
const WATCH_TIMEOUT = 10_000;

export class Viewer {
  readonly #client: ProgramClient;
  readonly #watchTimer = new Timer(() => this.unwatch(), { unref: true });
  #login: Login | null = null;
  #subscription: ProgramSubscription | null = null;
  #received: MessageRow[] = [];
  #count = 0;

  constructor(host: DashboardHost, address: { readonly host: string; readonly port: number }) {
    const place = { ...address, connectionType: "STANDARD", tlsOptional: true } as const;
    this.#client = new ProgramClient(
      clientHost(
        host,
        (wire) => {
          const connection = (wire.handler = new Connection(wire, host.hub));
          const link = host.openLink("client", connection, place);
          wire.resume();
          return link;
        },
        () => this.#inboxPrefix(),
      ),
    );
  }

  get link(): Link {
    return this.#client.link;
  }

  /** False also for the users that a server gives to clients without credentials. */
  get isLoggedIn(): boolean {
    const { user, state } = this.link;
    if (this.#login === null || user === null || state !== "active") return false;
    const { pass, auth_token: token } = this.#login;
    const { source, identity } = user;
    if (source === "anonymous" || identity === "") return false;
    if (!identity.startsWith("user:")) return true;
    // A name alone proves nothing, and nobody checks a token beside a configured user's name.
    return pass !== "" || (token !== "" && source !== "configured");
  }

  async logIn(login: Login): Promise<void> {
    if (this.#login !== null) throw new MonitorError(409, "a session can log in only once");
    this.#login = login;
    if (!this.#client.isClosed) {
      this.#client.connect({ ...login, name: "dashboard" });
      await this.#client.flush();
    }
    if (this.isLoggedIn) return;
    const why = this.link.shutdown.reason ?? "it does not identify a user of this server";
    throw new MonitorError(401, `the login was refused: ${why}`);
  }

  close(): void {
    this.unwatch();
    this.#client.destroy();
  }

  maySubscribe(subject: string): boolean {
    const [rules, name] = [this.link.permissions?.subscribe, utf8ToLatin1(subject)];
    return rules === undefined || (rules.allowsSubscription(name, "") && !rules.denies(name, ""));
  }

  /**
   * Returns the messages since the last call. The engine ends the subscription after one page of
   * messages and the next call renews it, so a busy subject or a slow page causes no further work.
   * An announced subscription also takes the backlog of another server's spool that waits for one.
   */
  async watch(subject: string, isAnnounced: boolean): Promise<MessageViews["watch"]> {
    if (!isValidSubject(subject))
      throw new MonitorError(400, `"${subject}" is not a valid subject`);
    const isNew = this.#subscription?.subject !== subject;
    const rows = isNew ? [] : this.#received;
    // The engine gets UNSUB and SUB in one chunk, so no message falls between them.
    this.unwatch();
    const client = this.#client;
    client.lastError = "";
    this.link.isPassive = !isAnnounced;
    this.#subscription = client.subscribe(subject, (message) => this.#take(message), "", PAGE_SIZE);
    this.#watchTimer.after(WATCH_TIMEOUT);
    await client.flush();
    if (client.lastError !== "")
      throw new MonitorError(403, latin1ToUtf8(client.lastError as Latin1));
    return { rows, isSampled: rows.length >= PAGE_SIZE, isNew };
  }

  unwatch(): void {
    this.#watchTimer.cancel();
    this.#subscription?.unsubscribe();
    this.#subscription = null;
    this.#received = [];
  }

  /** The engine would drop a forbidden request too. The check only replaces a timeout with a reason. */
  request(subject: string, body: object): Promise<Message> {
    if (this.link.permissions?.publish.allows(utf8ToLatin1(subject)) === false)
      throw new MonitorError(403, `this user may not publish to ${subject}`);
    // The answer may come from another server, which must learn of the inbox but not of a watch.
    this.unwatch();
    this.link.isPassive = false;
    return this.#client.requests.send(subject, JSON.stringify(body), { timeout: REQUEST_TIMEOUT });
  }

  #take({ subject, headers, data }: Message): void {
    this.#received.push(messageRow({ seq: ++this.#count, at: date(), subject, headers, data }));
  }

  /** A user may have an inbox of their own, such as `_INBOX_alice.>`. */
  #inboxPrefix(): string {
    const allowed = this.link.user?.permissions?.subscribe.allow ?? [];
    const own = allowed.flatMap((entry) => /^(_INBOX[^* ]*)\.>$/i.exec(entry)?.[1] ?? []);
    const prefix = ["_INBOX", ...own].find((one) => this.maySubscribe(`${one}.*.*`));
    if (prefix !== undefined) return prefix;
    throw new MonitorError(403, "this user may not subscribe to _INBOX.>, so it gets no answers");
  }
}
