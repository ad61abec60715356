/**
 * Which bounds took effect, and in which accounts: counted for monitoring, and logged once in a while.
 * There are as many entries as accounts and bounds, whatever peers do.
 */
import { quoteText } from "../../bytes/ascii.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { type LimitName, LIMIT_NOTICES } from "../../contract/limits.ts";

/** An account may stand at its bound for long. */
const TOLD_EVERY: Millis = 600_000;

/** Bounds that end a connection. */
const CLOSINGS: Partial<Record<ClosedState, LimitName>> = {
  "Maximum Account Connections Exceeded": "connections of the account",
  "Maximum Control Line Exceeded": "max_control_line",
  "Maximum Message Payload Exceeded": "max_payload",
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

export class LimitReports {
  readonly #engine: OutputHost;
  readonly #reached = new Map<string, Reached>();

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  get reached(): Iterable<Reached> {
    return this.#reached.values();
  }

  /** A bound took effect. */
  report(bound: LimitName, account: string, times = 1): void {
    const engine = this.#engine;
    const entry = this.#count(bound, account, times);
    if (engine.now - entry.toldAt < TOLD_EVERY) return;
    entry.toldAt = engine.now;
    const text = `Account ${quoteText(account)} reached ${bound}: ${LIMIT_NOTICES[bound]}`;
    engine.log("notice", null, text);
  }

  reportClose(link: Link, reason: ClosedState): void {
    const bound = CLOSINGS[reason];
    // What waited for a verdict was its input, which has a bound of its own.
    if (bound === "max_pending" && link.user === null && !link.isRegistered) return;
    // A leaf node that is one too many is not in its account yet.
    if (bound !== undefined) this.report(bound, link.user?.account ?? link.account.name);
  }

  #count(bound: LimitName, account: string, times: number): Reached {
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
