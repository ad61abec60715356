/**
 * Which bounds took effect, and in which accounts: counted for monitoring, and logged once in a while where nothing else
 * tells of it. There are as many entries as accounts and bounds, whatever peers do.
 */
import { quoteText } from "../bytes/ascii.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import type { Millis } from "../contract/contract.ts";
import type { OutputHost } from "./host.ts";
import type { Link } from "../model/link.ts";

/** An account may stand at its bound for long. */
const TOLD_EVERY: Millis = 600_000;

/** Options whose bound has a line of its own, with what happens then. */
const CONSEQUENCES = {
  json_levels: "what is nested more deeply is refused",
  max_closing_pending: "what waited of connections that were reset is dropped",
  max_cache_size: "what was not asked for lately is forgotten",
  max_subscription_memory: "those who hold much get no more subscriptions",
  max_unauthenticated_pending:
    "clients that sent too much before they knew whether they may are closed",
  max_waiting_logins: "logins with a password are refused",
  queue_names: "a message names no more groups to another server than fit into a line",
  max_request_options: "requests to this server with more of them are refused",
  max_waiting_requests: "requests to this server are refused",
} as const;

/** Options whose bound ends a connection, which is logged with the connection. */
const CLOSINGS: Partial<Record<ClosedState, string>> = {
  "Maximum Account Connections Exceeded": "connections of the account",
  "Maximum Connections Exceeded": "max_connections",
  "Maximum Control Line Exceeded": "max_control_line",
  "Maximum Message Payload Exceeded": "max_payload",
  "Maximum Subscriptions Exceeded": "max_subscriptions",
  "Slow Consumer (Pending Bytes)": "max_pending",
  "Slow Consumer (Write Deadline)": "write_deadline",
};

export interface Reached {
  readonly bound: string;
  readonly account: string;
  times: number;
  last: Millis;
  toldAt: Millis;
}

export class Bounds {
  readonly #engine: OutputHost;
  readonly #reached = new Map<string, Reached>();

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  get reached(): Iterable<Reached> {
    return this.#reached.values();
  }

  /** A bound took effect that nothing else is said about. */
  tell(bound: keyof typeof CONSEQUENCES, account: string): void {
    const engine = this.#engine;
    const entry = this.count(bound, account);
    if (engine.now - entry.toldAt < TOLD_EVERY) return;
    entry.toldAt = engine.now;
    const text = `Account ${quoteText(account)} reached ${bound}: ${CONSEQUENCES[bound]}`;
    engine.log("notice", null, text);
  }

  closed(link: Link, reason: ClosedState): void {
    const bound = CLOSINGS[reason];
    // A leaf node that is one too many is not in its account yet.
    if (bound !== undefined) this.count(bound, link.user?.account ?? link.account.name);
  }

  count(bound: string, account: string, times = 1): Reached {
    const key = `${bound} ${account}`;
    let entry = this.#reached.get(key);
    if (entry === undefined) {
      entry = { bound, account, times: 0, last: 0, toldAt: -Infinity };
      this.#reached.set(key, entry);
    }
    entry.times += times;
    entry.last = this.#engine.now;
    return entry;
  }
}
