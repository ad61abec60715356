/**
 * Handles a start which finds that time has passed. The server may have been off, or its date may be
 * wrong. For a while, the owner of the log therefore hides the earlier records that expire, instead of
 * removing them. If the date is set back meanwhile, they get their ages back. A note carries that
 * state across a restart.
 */
import type { Millis } from "../core/index.ts";
import type { LogClock } from "./log-clock.ts";

/** `docs/internals/formats.md` describes the value. */
const NOTE = "late-start";
const VERSION = 1;
/** A smaller error of the date is ordinary drift, and shortens a record's life only by as much. */
const MIN_ERROR: Millis = 60_000;
export const DEFAULT_EXPIRY_DELAY: Millis = 600_000;
/** The time that a full disk gets to free one file before the next one is given up. */
const ROOM_INTERVAL: Millis = 3000;

export interface ExpiringRecords {
  readonly lastSeq: number;
  getNote(key: string): string | null;
  setNote(key: string, value: string | null): void;
}

export interface StartFacts {
  /** How long the records stay hidden. */
  readonly delay: Millis;
  /** The time that the server may have been off, or 0 if no record can expire. */
  readonly downtime: Millis;
  /** The age of the newest record up to this sequence. */
  ageUpTo(seq: number): Millis;
}

export class LateStart {
  /** The records up to this sequence are older than the start. */
  heldUpTo = 0;
  /** The time that has passed according to the date, less the corrections since. */
  gap: Millis = 0;
  readonly #records: ExpiringRecords;
  readonly #clock: LogClock;
  /** The date of the first start that has held these records. */
  #began = 0;
  /** The date of an earlier start whose delay is over. What had expired by then is not held again. */
  #certain = 0;
  /** The corrections that `dateJumped` has not reported yet. */
  #correction: Millis = 0;
  #nextRoomAt: Millis = -Infinity;

  /** Null after an ordinary start. */
  static detect(records: ExpiringRecords, clock: LogClock, facts: StartFacts): LateStart | null {
    const isLate = facts.downtime > MIN_ERROR || records.getNote(NOTE) !== null;
    return isLate ? new LateStart(records, clock, facts) : null;
  }

  private constructor(records: ExpiringRecords, clock: LogClock, facts: StartFacts) {
    const date = clock.date();
    const [version, seq = 0, gap = 0, , began = date, certain = 0] =
      records.getNote(NOTE)?.split(" ").map(Number) ?? [];
    this.#records = records;
    this.#clock = clock;
    if (version === VERSION && date < began + facts.delay) {
      this.heldUpTo = Math.min(seq, records.lastSeq);
      [this.gap, this.#began, this.#certain] = [gap, Math.min(began, date), certain];
      this.dateJumped(clock.jumpAtStart);
      // A log that has stored nothing under the wrong date sees no jump.
      this.gap = Math.max(0, Math.min(this.gap, facts.ageUpTo(this.heldUpTo)));
      if (date < began) this.#certain = 0;
      this.#correction = 0;
    } else {
      // Without this, a machine that never runs as long as the delay would never remove a record.
      if (version === VERSION) this.#certain = began;
      [this.heldUpTo, this.gap, this.#began] = [records.lastSeq, facts.downtime, date];
    }
    if (facts.delay === 0) this.end();
    else this.#save();
  }

  /** Whether a record that has expired at this date must be hidden instead of removed. */
  holds(seq: number, expiredAt: number): boolean {
    return seq <= this.heldUpTo && expiredAt > this.#certain;
  }

  /**
   * The clock keeps all ages at a jump. A jump back shows that the held records were never that old.
   * Returns whether the hidden records must be judged again.
   */
  dateJumped(jump: Millis): boolean {
    if (this.heldUpTo === 0 || jump >= 0) return false;
    const error = Math.min(this.gap, -jump);
    this.#clock.reduceAges(this.heldUpTo, error);
    this.gap -= error;
    this.#correction += error;
    [this.#began, this.#certain] = [this.#clock.date(), 0];
    this.#save();
    if (this.#correction < MIN_ERROR) return false;
    this.#correction = 0;
    return true;
  }

  /** A new record finds the disk full. Returns whether to remove the hidden records of the oldest file for it. */
  makesRoom(now: Millis): boolean {
    if (now < this.#nextRoomAt) return false;
    this.#nextRoomAt = now + ROOM_INTERVAL;
    return true;
  }

  end(): void {
    this.heldUpTo = 0;
    this.#records.setNote(NOTE, null);
  }

  #save(): void {
    const shift = this.#clock.shiftOf(this.heldUpTo);
    const numbers = [VERSION, this.heldUpTo, this.gap, shift, this.#began, this.#certain];
    this.#records.setNote(NOTE, numbers.map(Math.floor).join(" "));
  }
}
