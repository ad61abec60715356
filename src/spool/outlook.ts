/** When a spool last lost a message, and when it will reach a limit at its present rate. */
import type { Millis } from "../core/index.ts";
import type { SpoolQueue } from "./queue.ts";
import type { SpoolSettings, SpoolState } from "./types.ts";

/** Rates are measured over one to two of these, so that a burst every few minutes averages out. */
const WINDOW: Millis = 300_000;
const MIN_SPAN: Millis = 2000;
/** While the link is up, younger messages are only on their way, and no backlog. */
const MIN_BACKLOG_AGE: Millis = 10_000;
const HORIZON: Millis = 365 * 86_400_000;

const LIMITS = ["maxAge", "maxMsgs", "maxBytes"] as const;

/** What each limit applies to, at one time. */
type Sample = Readonly<Record<(typeof LIMITS)[number] | "at", number>>;

export class Outlook {
  readonly #queue: SpoolQueue;
  #older: Sample | null = null;
  #newer: Sample | null = null;
  #lostAt: Millis | null = null;
  #damaged = 0;

  constructor(queue: SpoolQueue) {
    this.#queue = queue;
  }

  /** The link came up or went down, so earlier rates no longer apply. */
  restart(): void {
    this.#older = this.#newer = null;
  }

  lost(now: Millis): void {
    this.#lostAt = now;
  }

  /** Call it now and then while the spool has messages. */
  sample(now: Millis, isConnected: boolean): void {
    this.#noticeDamage(now);
    const present = this.#present(now);
    const wasPurged = !isConnected && present.maxMsgs < (this.#older?.maxMsgs ?? 0);
    if (wasPurged || (isConnected && present.maxAge < MIN_BACKLOG_AGE)) this.restart();
    if (this.#newer !== null && now - this.#newer.at < WINDOW) return;
    this.#older = this.#newer ?? present;
    this.#newer = present;
  }

  read(
    now: Millis,
    isConnected: boolean,
    settings: SpoolSettings,
    isFull: boolean,
  ): Pick<SpoolState, "lastLossAge" | "nextDiscard"> {
    this.#noticeDamage(now);
    const lastLossAge = this.#lostAt === null ? null : now - this.#lostAt;
    const present = this.#present(now);
    if (isFull) {
      const isByCount = settings.maxMsgs > 0 && present.maxMsgs >= settings.maxMsgs;
      return { lastLossAge, nextDiscard: { reason: isByCount ? "maxMsgs" : "maxBytes", delay: 0 } };
    }
    let nextDiscard: SpoolState["nextDiscard"] = null;
    if (present.maxMsgs === 0 || (isConnected && present.maxAge < MIN_BACKLOG_AGE))
      return { lastLossAge, nextDiscard };
    const older = this.#older !== null && now - this.#older.at >= MIN_SPAN ? this.#older : null;
    for (const reason of LIMITS) {
      const measured = older && (present[reason] - older[reason]) / (now - older.at);
      // While nothing leaves, the oldest message ages with the clock. `latest` may keep it young.
      const isAging = reason === "maxAge" && (measured === null ? !isConnected : measured > 0.9);
      const rate = isAging ? 1 : (measured ?? 0);
      if (settings[reason] === 0 || rate <= 0) continue;
      const delay = Math.round(Math.max(0, settings[reason] - present[reason]) / rate);
      if (delay < (nextDiscard?.delay ?? HORIZON)) nextDiscard = { reason, delay };
    }
    return { lastLossAge, nextDiscard };
  }

  #present(at: Millis): Sample {
    const { oldestAge, count, bytes } = this.#queue;
    return { at, maxAge: oldestAge, maxMsgs: count, maxBytes: bytes };
  }

  #noticeDamage(now: Millis): void {
    const { count } = this.#queue.log.lost;
    if (count > this.#damaged) this.lost(now);
    this.#damaged = count;
  }
}
