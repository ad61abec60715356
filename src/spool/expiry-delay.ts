/**
 * What a spool does after a `LateStart`. It hides the messages above `max_age`, and discards them when
 * the delay is over. If the date is corrected before, it brings them back.
 */
import type { Millis } from "../core/index.ts";
import { DEFAULT_EXPIRY_DELAY, LateStart, type Log, type LogClock } from "../storage/index.ts";

/** An empty spool has no other reason to look at the clock. */
const CHECK_INTERVAL: Millis = 5000;

export class ExpiryDelay {
  readonly #start: LateStart;
  readonly #clock: LogClock;
  readonly #endsAt: Millis;
  #isCorrected = false;
  /** A full disk has needed the space of the messages up to this sequence. */
  #givenUpTo = 0;

  /** Null after an ordinary start. `ageUpTo` gives the age of the newest message up to a sequence. */
  static detect(
    log: Log,
    clock: LogClock,
    now: Millis,
    ageUpTo: (seq: number) => Millis,
  ): ExpiryDelay | null {
    const facts = { delay: DEFAULT_EXPIRY_DELAY, downtime: ageUpTo(log.lastSeq), ageUpTo };
    const start = LateStart.detect(log, clock, facts);
    return start && new ExpiryDelay(start, clock, now + DEFAULT_EXPIRY_DELAY);
  }

  private constructor(start: LateStart, clock: LogClock, endsAt: Millis) {
    this.#start = start;
    this.#clock = clock;
    this.#endsAt = endsAt;
  }

  /** Whether a message that has been expired for this long must be hidden instead of discarded. */
  holds(seq: number, overdue: Millis): boolean {
    return seq > this.#givenUpTo && this.#start.holds(seq, this.#clock.date() - overdue);
  }

  /** Gives up the oldest hidden messages if new ones find the disk full. If so, all must be judged again. */
  makesRoom(log: Log, now: Millis): boolean {
    const isNeeded = log.failure?.code === "full" && log.committedSeq < log.lastSeq;
    if (!isNeeded || log.hiddenCount === 0 || !this.#start.makesRoom(now)) return false;
    this.#givenUpTo = log.firstHiddenFileEnd;
    return true;
  }

  dateJumped(jump: Millis): void {
    if (this.#start.dateJumped(jump)) this.#isCorrected = true;
  }

  /** The hidden messages must be judged again unless it returns "waiting". */
  check(now: Millis): "waiting" | "corrected" | "over" {
    // Reading the date makes the clock notice a jump.
    this.#clock.date();
    const isCorrected = this.#isCorrected;
    this.#isCorrected = false;
    if (isCorrected) return "corrected";
    if (now < this.#endsAt) return "waiting";
    this.#start.end();
    return "over";
  }

  untilCheck(now: Millis): Millis {
    return Math.max(0, Math.min(CHECK_INTERVAL, this.#endsAt - now));
  }
}
