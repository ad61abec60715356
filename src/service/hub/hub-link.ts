/**
 * The service's connection to the servers, as a user of the system account. It publishes new
 * tokens, publishes all tokens after each connect, and polls usage. It reconnects until it is
 * stopped.
 */
import type { NatsConnection } from "@nats-io/transport-node";
import {
  listOf,
  readStruct,
  string,
  struct,
  uint,
  type ValueOf,
} from "../../core/bytes/json-struct.ts";
import { messageOf, type Millis } from "../../core/index.ts";
import type { ServiceLog } from "../store/account-store.ts";
import { HubRequests } from "./hub-requests.ts";
import type { BackgroundPacer } from "../background-pacer.ts";

export interface HubDeps {
  readonly log: ServiceLog;
  readonly pace: BackgroundPacer;
  /** A new connection, which does not reconnect by itself. */
  connect(): Promise<NatsConnection>;
  /** Gives a token to a hub in this process. False if a request to the servers is needed. */
  handOver(account: string, jwt: string): Promise<boolean>;
  /** All accounts to publish, the system account first. */
  accounts(): Iterable<string>;
  /** The token to publish now, with a value that changes whenever the token does. */
  token(account: string): Promise<{ readonly jwt: string; readonly version: unknown } | null>;
  version(account: string): unknown;
}

/** One server's totals for one account, since that server started. */
interface AccountStat {
  readonly account: string;
  readonly connections: number;
  readonly leafnodes: number;
  readonly messages: number;
  readonly bytes: number;
}

export interface ServerStats {
  readonly server: string;
  readonly accounts: readonly AccountStat[];
}

const ANSWER_WITHIN: Millis = 2000;
const RETRY_FIRST: Millis = 100;
const MAX_RETRY: Millis = 2000;
const CONCURRENCY = 8;
/** How long to wait for the answer of one more cluster member. */
const STATS_WITHIN: Millis = 1000;

export class HubLink {
  readonly #deps: HubDeps;
  /** Null while disconnected. */
  #hub: HubRequests | null = null;
  #stopped = false;
  #retry: NodeJS.Timeout | null = null;
  /** Accounts whose token no server acknowledged, to be published again. */
  readonly #missed = new Set<string>();
  #running: Promise<void> = Promise.resolve();
  #wake: () => void = () => {};
  #greeted: () => void = () => {};
  readonly #greeting = new Promise<void>((resolve) => {
    this.#greeted = resolve;
  });

  constructor(deps: HubDeps) {
    this.#deps = deps;
  }

  get isUp(): boolean {
    return this.#hub !== null;
  }

  start(): void {
    this.#running = this.#run();
  }

  /**
   * Resolves once the hub has received the system account, or the first connection attempt has
   * failed.
   */
  greeted(): Promise<void> {
    return this.#greeting;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#wake();
    await this.#hub?.connection.close().catch(() => undefined);
    await this.#running;
  }

  /**
   * Publishes an account's token. False if no server took it in time; it is then sent again later.
   */
  async publish(account: string): Promise<boolean> {
    const hub = this.#hub;
    // The next connection publishes all accounts anyway.
    if (hub === null) return false;
    const done = await this.#publishToken(hub, account);
    if (!done) this.#missed.add(account);
    return done;
  }

  /** Publishes a message that nobody has to answer. */
  announce(subject: string, body: object): void {
    this.#hub?.connection.publish(subject, JSON.stringify(body));
  }

  /** Each server's account statistics. A server that answers twice counts once. */
  async stats(): Promise<readonly ServerStats[]> {
    const hub = this.#hub;
    if (hub === null) return [];
    const found = new Map<string, ServerStats>();
    try {
      const answers = await hub.connection.requestMany(
        "$SYS.REQ.ACCOUNT.PING.STATZ",
        JSON.stringify({ include_unused: true }),
        { strategy: "stall", maxWait: ANSWER_WITHIN, stall: STATS_WITHIN },
      );
      for await (const answer of answers) {
        const stats = readStats(answer.string());
        if (stats !== null) found.set(stats.server, stats);
      }
    } catch {
      // The connection ended, which the reconnect loop logs. The servers keep their totals.
    }
    return [...found.values()];
  }

  async #run(): Promise<void> {
    let wait = RETRY_FIRST;
    let hasWarned = false;
    while (!this.#stopped) {
      try {
        const connection = await this.#deps.connect();
        const hub = new HubRequests(connection);
        this.#hub = hub;
        this.#deps.log("debug", "The service is connected to the hub");
        [wait, hasWarned] = [RETRY_FIRST, false];
        if (this.#stopped) await connection.close();
        void this.#publishAll(hub);
        await connection.closed();
        if (!this.#stopped) this.#deps.log("warn", "The service has lost the hub; trying again");
      } catch (error) {
        const reason = messageOf(error);
        if (!hasWarned) this.#deps.log("warn", `The hub does not answer yet: ${reason}`);
        hasWarned = true;
        // The start does not wait for an unreachable hub.
        this.#greeted();
      }
      this.#hub = null;
      if (this.#stopped) return;
      await this.#sleep(wait);
      wait = Math.min(wait * 2, MAX_RETRY);
    }
  }

  async #sleep(time: Millis): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      this.#retry = setTimeout(resolve, time);
    });
    if (this.#retry !== null) clearTimeout(this.#retry);
  }

  async #publishAll(hub: HubRequests): Promise<void> {
    this.#missed.clear();
    const accounts = this.#deps.accounts()[Symbol.iterator]();
    const first = accounts.next();
    // Servers may refuse other accounts until they know the system account.
    if (first.done !== true && !(await this.#publishToken(hub, first.value))) {
      this.#missed.add(first.value);
    }
    this.#greeted();
    let count = 1;
    const worker = async (): Promise<void> => {
      for (let next = accounts.next(); next.done !== true; next = accounts.next()) {
        await this.#deps.pace.pause();
        if (this.#hub !== hub) return;
        if (await this.#publishToken(hub, next.value)) count++;
        else this.#missed.add(next.value);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, worker));
    if (this.#hub !== hub) return;
    this.#deps.log("debug", `The servers were told of ${count} accounts`);
    await this.#publishMissed(hub);
  }

  async #publishMissed(hub: HubRequests): Promise<void> {
    while (this.#hub === hub) {
      for (const account of this.#missed) {
        if (await this.#publishToken(hub, account)) this.#missed.delete(account);
      }
      await new Promise((resolve) => setTimeout(resolve, MAX_RETRY).unref());
    }
  }

  async #publishToken(hub: HubRequests, account: string): Promise<boolean> {
    let token = await this.#deps.token(account);
    // Older servers keep the token that arrives last, and newer ones refuse an outdated one.
    while (token !== null && token.version !== this.#deps.version(account)) {
      token = await this.#deps.token(account);
    }
    if (token === null || (await this.#deps.handOver(account, token.jwt))) return true;
    const subject = `$SYS.REQ.ACCOUNT.${account}.CLAIMS.UPDATE`;
    const answer = await hub.ask(subject, token.jwt, ANSWER_WITHIN);
    if (answer === null) return false;
    try {
      const { error } = JSON.parse(answer) as { error?: { description?: string } };
      if (error === undefined) return true;
      const reason = error.description ?? "no reason";
      this.#deps.log("error", `The servers refuse the token of ${account}: ${reason}`);
      return true;
    } catch {
      return false;
    }
  }
}

const COUNTS = { msgs: uint, bytes: uint };
const OTHERS = struct("server.DataStats", COUNTS);
const TRAFFIC = struct("server.DataStats", { ...COUNTS, routes: OTHERS, gateways: OTHERS });
const STATS = struct("server.AccountStat", {
  acc: string,
  conns: uint,
  leafnodes: uint,
  sent: TRAFFIC,
  received: TRAFFIC,
});
const DATA = struct("server.AccountStatz", { server_id: string, account_statz: listOf(STATS) });
const ANSWER = struct("server.ServerAPIResponse", { data: DATA });

/** Null if this is not a server's answer. Any user of the system account can send one. */
function readStats(answer: string): ServerStats | null {
  const read = readStruct(answer, ANSWER);
  if (!read.ok) return null;
  const { server_id: server = "", account_statz: items = [] } = read.value.data ?? {};
  const accounts = items.map((item) => ({
    account: item.acc ?? "",
    connections: item.conns ?? 0,
    leafnodes: item.leafnodes ?? 0,
    messages: own(item, "msgs"),
    bytes: own(item, "bytes"),
  }));
  return server === "" ? null : { server, accounts };
}

/** Both directions, without the traffic that other servers have also counted. */
function own({ sent, received }: ValueOf<typeof STATS>, unit: keyof typeof COUNTS): number {
  let sum = 0;
  for (const traffic of [sent, received]) {
    sum += traffic?.[unit] ?? 0;
    sum -= (traffic?.routes?.[unit] ?? 0) + (traffic?.gateways?.[unit] ?? 0);
  }
  return sum;
}
