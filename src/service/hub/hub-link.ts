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
import type { Crypto } from "../../auth/index.ts";
import { printable } from "../../core/bytes/redaction.ts";
import {
  resultOf,
  TokenDelivery,
  type Delivery,
  type Published,
  type Servers,
  type Verdict,
} from "./token-delivery.ts";
import { HubRequests } from "./hub-requests.ts";
import type { BackgroundPacer } from "../background-pacer.ts";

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
  delivery(account: string): Promise<string | Delivery | null>;
  /** A value that changes whenever the account does; null for an unknown account. */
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
/** The rounds between two attempts to read a token, or to close an account despite a refusal. */
const RETRY_PAUSE = { unreadable: 2, refused: 15 } as const;
/** A server's reason can quote the owner's claims. */
const MAX_REASON = 500;
/** How long to wait for the answer of one more cluster member. */
const STATS_WITHIN: Millis = 1000;

export class HubLink {
  readonly #deps: HubDeps;
  /** Null while disconnected. */
  #hub: HubRequests | null = null;
  #stopped = false;
  #retry: NodeJS.Timeout | null = null;
  /** Accounts to publish again, each with the number of rounds to skip before that. */
  readonly #missed = new Map<string, number>();
  /** The last refusal of each account, so that a retry does not log it again. */
  readonly #refusals = new Map<string, string>();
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
  async publish(account: string): Promise<Published> {
    const hub = this.#hub;
    // The next connection publishes all accounts anyway.
    return hub === null ? false : this.#publishToken(hub, account);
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
    if (first.done !== true) await this.#publishToken(hub, first.value);
    this.#greeted();
    let count = 1;
    const worker = async (): Promise<void> => {
      for (let next = accounts.next(); next.done !== true; next = accounts.next()) {
        await this.#deps.pace.pause();
        if (this.#hub !== hub) return;
        if ((await this.#publishToken(hub, next.value)) === true) count++;
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, worker));
    if (this.#hub !== hub) return;
    this.#deps.log("debug", `The servers were told of ${count} accounts`);
    await this.#publishMissed(hub);
  }

  async #publishMissed(hub: HubRequests): Promise<void> {
    while (this.#hub === hub) {
      for (const [account, pause] of this.#missed) {
        if (this.#hub !== hub) return;
        if (pause > 0) this.#missed.set(account, pause - 1);
        else await this.#publishToken(hub, account);
      }
      await new Promise((resolve) => setTimeout(resolve, MAX_RETRY).unref());
    }
  }

  /** Never rejects, so that one account's fault cannot stop the others. */
  async #publishToken(hub: HubRequests, account: string): Promise<Published> {
    const version = this.#deps.version(account);
    let result: Published;
    try {
      const what = await this.#deps.delivery(account);
      if (what === null) return true;
      const servers = this.#servers(hub, account, version);
      result =
        typeof what === "string"
          ? resultOf(await servers.give(what))
          : await new TokenDelivery(this.#deps.crypto, what, servers).run();
    } catch (error) {
      this.#logRefusal(account, `The token of ${account} cannot be sent: ${messageOf(error)}`);
      result = {
        reason: messageOf(error),
        cause: "unreadable",
        isLimited: false,
        needsRetry: true,
      };
    }
    if (version !== this.#deps.version(account)) return this.#publishToken(hub, account);
    this.#record(account, result);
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

  /** The requests for one version of an account. They send nothing once there is a newer one. */
  #servers(hub: HubRequests, account: string, version: unknown): Servers {
    const subject = `$SYS.REQ.ACCOUNT.${account}.CLAIMS`;
    // Older servers keep the token that arrives last, and newer ones refuse an outdated one.
    const isCurrent = (): boolean => version === this.#deps.version(account);
    // For each refusal, whether another server takes the token.
    const refused: Promise<boolean>[] = [];
    const offer: Servers["offer"] = async (jwt, refusedLater) => {
      if (!isCurrent()) return false;
      const max = hub.connection.info?.max_payload ?? Infinity;
      if (jwt.length > max) return `its ${jwt.length} bytes exceed their max_payload of ${max}`;
      let settle: ((isTaken: boolean) => void) | undefined;
      const isTaken = new Promise<boolean>((resolve) => {
        settle = resolve;
      });
      const later = (answer: string | null): void => {
        const verdict = verdictOf(answer);
        // A cache skips an account that it has not loaded, without checking the token.
        if (answer === null || (verdict === true && !answer.includes("skipped")))
          settle?.(answer !== null);
        if (typeof verdict !== "string") return;
        this.#logRefusal(account, `A server refuses the token of ${account}: ${verdict}`);
        refusedLater?.();
      };
      const first = verdictOf(await hub.ask(`${subject}.UPDATE`, jwt, ANSWER_WITHIN, later));
      if (typeof first === "string") refused.push(isTaken);
      return first;
    };
    const held: Servers["held"] = () => hub.ask(`${subject}.LOOKUP`, "", ANSWER_WITHIN);
    const replace: Servers["replace"] = async (jwt) => {
      if (await this.#deps.handOver(account, jwt, isCurrent)) return true;
      // A store that lacks the account answers with an empty message. In a cluster, a member that is down may have it.
      const isSingle = !hub.connection.info?.cluster;
      return (isSingle && (await held()) === "") || offer(jwt);
    };
    return {
      offer,
      replace,
      disagree: () => isAnyTrue(refused),
      give: async (jwt) => (await this.#deps.handOver(account, jwt, isCurrent)) || offer(jwt),
      held,
      know: (other) => this.#deps.version(other) !== null && !this.#refusals.has(other),
    };
  }
}

async function isAnyTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  for (const result of results) if (await result) return true;
  return false;
}

function verdictOf(answer: string | null): Verdict {
  if (answer === null) return false;
  try {
    const { error } = JSON.parse(answer) as { error?: { description?: string } };
    return (
      error === undefined || printable((error.description ?? "no reason").slice(0, MAX_REASON))
    );
  } catch {
    return false;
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
