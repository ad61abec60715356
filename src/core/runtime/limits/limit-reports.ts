/**
 * Records which limits took effect in which accounts, for monitoring and for rate-limited log
 * lines. There is at most one entry per account and limit.
 */
import { quoteText } from "../../bytes/ascii.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { type LimitName, LIMIT_NOTICES } from "../../contract/limits.ts";

/** The interval between log lines, since an account may stay at a limit for a long time. */
const LOG_INTERVAL: Millis = 600_000;

/** The limit behind each close reason. */
const CLOSINGS: Partial<Record<ClosedState, LimitName>> = {
  "Maximum Account Connections Exceeded": "connections of the account",
  "Maximum Control Line Exceeded": "max_control_line",
  "Maximum Message Payload Exceeded": "max_payload",
  "Slow Consumer (Pending Bytes)": "max_pending",
  "Slow Consumer (Write Deadline)": "write_deadline",
};

export interface LimitReport {
  /** The name of the limit. */
  readonly bound: string;
  readonly account: string;
  times: number;
  last: Millis;
  loggedAt: Millis;
}

export class LimitReports {
  readonly #engine: OutputHost;
  readonly #reached = new Map<string, LimitReport>();

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  get reached(): Iterable<LimitReport> {
    return this.#reached.values();
  }

  /** Records that a limit took effect. The log names `option`, if the limit has several. */
  report(limit: LimitName, account: string, times = 1, option: string = limit): void {
    const engine = this.#engine;
    const entry = this.#count(limit, account, times);
    if (engine.now - entry.loggedAt < LOG_INTERVAL) return;
    entry.loggedAt = engine.now;
    const text = `Account ${quoteText(account)} reached ${option}: ${LIMIT_NOTICES[limit]}`;
    engine.log("notice", null, text);
  }

  reportClose(link: Link, reason: ClosedState): void {
    const limit = CLOSINGS[reason];
    // A link closed before login exceeded the pre-auth input limit, which is reported separately.
    if (limit === "max_pending" && link.user === null && !link.isRegistered) return;
    // A refused leaf node is not limit to its account yet, so use its user's account.
    if (limit !== undefined) this.report(limit, link.user?.account ?? link.account.name);
  }

  #count(limit: LimitName, account: string, times: number): LimitReport {
    const key = `${limit} ${account}`;
    let entry = this.#reached.get(key);
    if (entry === undefined) {
      entry = { bound: limit, account, times: 0, last: 0, loggedAt: -Infinity };
      this.#reached.set(key, entry);
    }
    entry.times += times;
    entry.last = this.#engine.now;
    return entry;
  }
}
