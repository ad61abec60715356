/**
 * The service's connection to the servers, as a user of the system account. It publishes new
 * tokens, publishes all tokens after each connect, and polls usage. It reconnects until it is
 * stopped.
 */
import { setTimeout as sleep } from "node:timers/promises";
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
import { type AccountRow, shownState } from "../store/account-row.ts";
import type { ServiceLog } from "../store/account-store.ts";
import type { Crypto } from "../../auth/index.ts";
import { TokenDelivery, type Delivery, type Published } from "./token-delivery.ts";
import { ANSWER_WITHIN, HubRequests } from "./hub-requests.ts";
import type { BackgroundPacer } from "../background-pacer.ts";
import { KeyedMutex } from "../keyed-mutex.ts";

export interface HubDeps {
  readonly log: ServiceLog;
  readonly crypto: Crypto;
  readonly pace: BackgroundPacer;
  /** A new connection, which does not reconnect by itself. */
  connect(): Promise<NatsConnection>;
  /**
   * Gives a token to a hub in this process, if it is still current. False if a request to the
   * servers is needed.
   */
  handOver(account: string, jwt: string, isCurrent: () => boolean): Promise<boolean>;
  /** All accounts to publish, the system account first. */
  accounts(): Iterable<string>;
  /** What to publish now: the system account's token, or a version of another account. */
  delivery(account: string): Promise<string | Delivery>;
  /** Null for the system account. */
  row(account: string): AccountRow | null;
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

const RETRY_FIRST: Millis = 100;
const MAX_RETRY: Millis = 2000;
/** The rounds between two attempts to read a token, or to close an account despite a refusal. */
const RETRY_PAUSE = { unreadable: 2, refused: 15 } as const;
/** How long to wait for the answer of one more cluster member. */
const STATS_WITHIN: Millis = 1000;

export class HubLink {
  /** Whether the hub had no cluster at the last connect. False before the first. */
  isSingle = false;
  /** The `max_payload` that the hub announced at the last connect. Null before the first. */
  maxPayload: number | null = null;
  readonly #deps: HubDeps;
  /** Null while disconnected. */
  #hub: HubRequests | null = null;
  readonly #stopping = new AbortController();
  /** Accounts to publish again, each with the number of rounds to skip before that. */
  readonly #missed = new Map<string, number>();
  /** The last refusal of each account, so that a retry does not log it again. */
  readonly #refusals = new Map<string, string>();
  readonly #mutex = new KeyedMutex();
  /** The deliveries that wait for the mutex, by its key. */
  readonly #queued = new Map<string, Promise<Published>>();
  #running: Promise<void> = Promise.resolve();

  constructor(deps: HubDeps) {
    this.#deps = deps;
  }

  get isUp(): boolean {
    return this.#hub !== null;
  }

  /** Whether the last attempt to publish this account has had no answer. */
  isUnanswered(account: string): boolean {
    return this.#hub === null || this.#missed.get(account) === 0;
  }

  /**
   * Resolves once the hub has received the system account, or the first connection attempt has
   * failed.
   */
  start(): Promise<void> {
    return new Promise((greeted) => void (this.#running = this.#run(greeted)));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#hub?.connection.close().catch(() => undefined);
    await this.#running;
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

  async #run(greeted: () => void): Promise<void> {
    const { signal } = this.#stopping;
    let wait = RETRY_FIRST;
    let hasWarned = false;
    while (!signal.aborted) {
      try {
        const connection = await this.#deps.connect();
        const hub = (this.#hub = new HubRequests(connection));
        this.isSingle = !connection.info?.cluster;
        this.maxPayload = connection.info?.max_payload ?? null;
        this.#deps.log("debug", "The service is connected to the hub");
        [wait, hasWarned] = [RETRY_FIRST, false];
        if (signal.aborted) await connection.close();
        void this.#publishAll(hub, greeted);
        void this.#publishMissed(hub);
        await connection.closed();
        if (!signal.aborted) this.#deps.log("warn", "The service has lost the hub; trying again");
      } catch (error) {
        if (!hasWarned) this.#deps.log("warn", `The hub does not answer yet: ${messageOf(error)}`);
        hasWarned = true;
        // The start does not wait for an unreachable hub.
        greeted();
      }
      this.#hub = null;
      await sleep(wait, null, { signal }).catch(() => undefined);
      wait = Math.min(wait * 2, MAX_RETRY);
    }
  }

  async #publishAll(hub: HubRequests, greeted: () => void): Promise<void> {
    this.#missed.clear();
    const [system, ...accounts] = this.#deps.accounts();
    // Servers may refuse other accounts until they know the system account.
    if (system !== undefined) await this.publish(system);
    greeted();
    const publish = (account: string): Promise<Published> => this.publish(account, true);
    await this.#deps.pace.each(accounts, publish, () => this.#hub !== hub);
    if (this.#hub !== hub) return;
    this.#deps.log("debug", `The servers were told of ${accounts.length + 1} accounts`);
  }

  async #publishMissed(hub: HubRequests): Promise<void> {
    while (this.#hub === hub) {
      for (const [account, pause] of this.#missed) {
        if (this.#hub !== hub) return;
        if (pause > 0) this.#missed.set(account, pause - 1);
        else await this.publish(account, true);
      }
      await sleep(MAX_RETRY, null, { ref: false });
    }
  }

  /**
   * Publishes an account's token. False if no server took it in time; it is then sent again later.
   *
   * The deliveries of one account run in order, so that a tenant's pushes cannot interrupt the steps
   * that limit it. Those that wait become one, which sends the latest version. A change of state,
   * such as a suspension, does not wait: it stops the running delivery.
   */
  publish(account: string, isRepeated = false): Promise<Published> {
    const key = this.#keyOf(account);
    const deliver = (): Promise<Published> => this.#deliver(account, key, isRepeated);
    const queued = this.#queued.getOrInsertComputed(key, () => this.#mutex.take(key, deliver));
    return queued.then((result) => (key === this.#keyOf(account) ? result : this.publish(account)));
  }

  #keyOf(account: string): string {
    const row = this.#deps.row(account);
    return row === null ? account : `${account} ${shownState(row)}`;
  }

  /** Never rejects, so that one account's fault cannot stop the others. */
  async #deliver(account: string, key: string, isRepeated: boolean): Promise<Published> {
    this.#queued.delete(key);
    const isCurrent = (): boolean => key === this.#keyOf(account);
    const hub = this.#hub;
    // The next connection publishes all accounts anyway.
    if (hub === null) return false;
    const delivery = new TokenDelivery(account, {
      crypto: this.#deps.crypto,
      hub,
      isCurrent,
      handOver: (jwt) => this.#deps.handOver(account, jwt, isCurrent),
      refused: (why) =>
        this.#logRefusal(account, `A server refuses the token of ${account}: ${why}`),
    });
    let result: Published;
    try {
      result = await delivery.run(await this.#deps.delivery(account), isRepeated);
    } catch (error) {
      const reason = messageOf(error);
      this.#logRefusal(account, `The token of ${account} cannot be sent: ${reason}`);
      result = { reason, cause: "unreadable", isLimited: false, needsRetry: true };
    }
    if (isCurrent()) this.#record(account, result);
    return result;
  }

  /** Logs a refusal, and decides whether to publish the account again. */
  #record(account: string, result: Published): void {
    if (result === true) this.#refusals.delete(account);
    else if (result !== false && result.cause === "refused") {
      this.#logRefusal(account, `The servers refuse the token of ${account}: ${result.reason}`);
    }
    if (result === false) this.#missed.set(account, 0);
    else if (result === true || !result.needsRetry) this.#missed.delete(account);
    else this.#missed.set(account, RETRY_PAUSE[result.cause]);
  }

  #logRefusal(account: string, text: string): void {
    if (this.#refusals.get(account) !== text) this.#deps.log("error", text);
    this.#refusals.set(account, text);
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
