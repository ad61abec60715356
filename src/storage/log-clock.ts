/**
 * Keeps the ages of a log's records right when the system clock is wrong or is set.
 *
 * A record keeps the date that it was stamped with. Each jump of the clock ends an epoch, which is
 * a range of sequences with a shift that converts their stamps to the present clock.
 *
 * - While the server runs, the monotonic clock measures a jump exactly.
 * - A start before the last known date is a jump back, after an unknown downtime.
 * - A later start is downtime, unless it ends a period in which the clock was known to be wrong.
 * - When such a period ends, the records from before it get their true age. The records from within
 *   it keep the age that was measured, which may be too low but is never too high.
 */
import { type Millis, wallTime, type WallTime } from "../core/index.ts";

/** `docs/internals/formats.md` describes the value. */
export const DATES_NOTE = "dates";
const VERSION = 1;
/** A smaller difference between the two clocks is drift. */
const MIN_JUMP: Millis = 2000;
/** 2025-01-01. A clock that shows an earlier date has not been set. */
export const EARLIEST_DATE = 1_735_689_600_000;
/** While the date is wrong it is saved this often, because the next start cannot infer the uptime. */
const WRONG_DATE_SAVE_INTERVAL: Millis = 600_000;
const MAX_EPOCHS = 256;
const YEAR: Millis = 365 * 86_400_000;
const NONE = -1;

/** A log, or a store on top of one. */
export interface DatedRecords {
  /** No record is below this sequence, apart from hidden ones. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly hiddenCount?: number;
  getNote(key: string): string | null;
  setNote(key: string, value: string): void;
}

export interface Clocks {
  /** A clock that never jumps. */
  now(): Millis;
  /** The date in milliseconds since 1970, which may jump. */
  date(): number;
}

export interface LogClockOptions {
  /** The newest record, or null if there is none. */
  readonly newest: { readonly seq: number; readonly time: number } | null;
  /** The shift of the existing records of a log that has no epochs yet. */
  readonly shift?: Millis;
  /** The `jumpAtStart` of a log with a longer memory, which may know that the clock was wrong. */
  readonly knownJump?: Millis;
  /** The clock has jumped while running, so results of `dateOf` are out of date. */
  readonly changed?: (jump: Millis) => void;
}

type Epoch = readonly [lastSeq: number, shift: Millis];

const NO_EPOCHS: readonly Epoch[] = [];

export class LogClock {
  /** The jump that was found at the start, or 0. */
  readonly jumpAtStart: Millis;
  readonly #records: DatedRecords;
  readonly #clocks: Clocks;
  readonly #changed: LogClockOptions["changed"];
  #epochs = NO_EPOCHS;
  /** How far the clock has gone back and not yet forward again. */
  #behind: Millis = 0;
  /** The last record from before a start with an old date, until the clock is right again. */
  #trustedSeq = NONE;
  /** The date minus the monotonic clock. */
  #offset: Millis;
  #savedDate = -Infinity;
  #lastJump: Millis = -Infinity;

  constructor(records: DatedRecords, clocks: Clocks, options: LogClockOptions) {
    const { newest, shift = 0, knownJump = 0 } = options;
    const date = clocks.date();
    this.#records = records;
    this.#clocks = clocks;
    this.#changed = options.changed;
    this.#offset = date - clocks.now();
    const isAdopted = !this.#load() && shift !== 0;
    if (isAdopted) this.#epochs = [[records.lastSeq, shift]];
    const isAfterJumps = newest !== null && (isAdopted || this.shiftOf(newest.seq) === 0);
    const stamped = isAfterJumps ? newest.time + this.shiftOf(newest.seq) : -Infinity;
    // A power cut can keep the records from after the clock was set, and lose the note of that jump.
    const wasUnset = isFinite(this.#savedDate) && this.#savedDate < EARLIEST_DATE;
    const isJumpLost = wasUnset && Math.min(stamped, date) >= EARLIEST_DATE;
    const known = isJumpLost ? this.#savedDate : Math.max(this.#savedDate, stamped);
    const forward = Math.max(0, Math.min(knownJump, date - known));
    const jump = known === -Infinity ? 0 : this.#jumpBetween(known, date) || forward;
    this.jumpAtStart = jump;
    if (jump < 0 && this.#trustedSeq === NONE && known >= EARLIEST_DATE) {
      this.#trustedSeq = records.lastSeq;
    }
    if (jump !== 0) this.#applyJump(jump);
    if (jump !== 0 || isAdopted || known === -Infinity) this.#save(date);
  }

  /** Whether a clock has been saved with these records. */
  static isSavedIn(records: DatedRecords): boolean {
    return records.getNote(DATES_NOTE) !== null;
  }

  /** HOT PATH. The present date. Call it before a record is appended, and before `dateOf`. */
  date(): WallTime {
    const date = this.#clocks.date();
    const offset = date - this.#clocks.now();
    const jump = offset - this.#offset;
    this.#offset = offset;
    if (Math.abs(jump) >= MIN_JUMP) this.#jumped(jump, date);
    else if (this.#isWrong(date) && date - this.#savedDate > WRONG_DATE_SAVE_INTERVAL) {
      this.#save(date);
    }
    return wallTime(date);
  }

  /** What must be added to the dates in a record to express them by the present clock. */
  shiftOf(seq: number): Millis {
    const epochs = this.#epochs;
    let at = epochs.length;
    while (at > 0 && seq <= (epochs[at - 1] as Epoch)[0]) at--;
    return at === epochs.length ? 0 : (epochs[at] as Epoch)[1];
  }

  /** When a record was stored, by the present clock. */
  dateOf(seq: number, stamp: number): number {
    const shift = this.shiftOf(seq);
    // A mirror or an imported log may have right stamps in an epoch of 1970.
    return shift > 0 && stamp + shift > this.#savedDate + YEAR ? stamp : stamp + shift;
  }

  /** Makes the records up to `seq` younger. Call it after a jump, when every record is in an epoch. */
  reduceAges(seq: number, time: Millis): void {
    const earlier: Epoch[] = [
      ...this.#epochs.filter(([last]) => last < seq),
      [seq, this.shiftOf(seq)],
    ];
    this.#epochs = [
      ...earlier.map(([last, shift]): Epoch => [last, shift + time]),
      ...this.#epochs.filter(([last]) => last > seq),
    ];
    this.saveDate(-Infinity);
  }

  /** The last sequence before each jump, in order. */
  get jumps(): number[] {
    return this.#epochs.map(([lastSeq]) => lastSeq);
  }

  /** Saves the date at most once per interval, for a log whose records may not show it. */
  saveDate(interval = MIN_JUMP): WallTime {
    const date = this.date();
    if (date - this.#savedDate >= interval) this.#save(date);
    return date;
  }

  /** The date has just jumped. `slept` is the part of the jump for which the machine was asleep. */
  clockSet(slept: Millis): void {
    const date = this.date();
    // A clock that has not measured the jump was made after it, and counted it as downtime.
    if (slept === 0 || this.#lastJump < slept - MIN_JUMP) return;
    this.#epochs = this.#epochs.map(([lastSeq, shift]) => [lastSeq, shift - slept]);
    this.#lastJump = -Infinity;
    this.#save(date);
    this.#changed?.(0);
  }

  /** Call it before the log is closed. */
  stop(): void {
    const date = this.date();
    if (this.#isWrong(date)) this.#save(date);
  }

  #isWrong(date: number): boolean {
    return this.#trustedSeq !== NONE || date < EARLIEST_DATE;
  }

  /** The part of the difference between two runs' dates that does not count as downtime. */
  #jumpBetween(known: number, date: number): Millis {
    const gap = date - known;
    if (gap <= -MIN_JUMP || (known < EARLIEST_DATE && date >= EARLIEST_DATE)) return gap;
    if (this.#behind === 0 || gap < this.#behind - MIN_JUMP) return 0;
    return this.#trustedSeq === NONE ? this.#behind : gap;
  }

  #jumped(jump: Millis, date: number): void {
    this.#lastJump = jump;
    this.#applyJump(jump);
    this.#save(date);
    this.#changed?.(jump);
  }

  #applyJump(jump: Millis): void {
    const { firstSeq, lastSeq, hiddenCount = 0 } = this.#records;
    const first = hiddenCount > 0 ? 0 : Math.min(firstSeq, lastSeq);
    const epochs = this.#epochs.filter(([last]) => last >= first);
    if (lastSeq > (epochs.at(-1)?.[0] ?? 0)) epochs.push([lastSeq, 0]);
    const downtime = Math.max(0, jump - this.#behind);
    const shifted = epochs.map(([last, shift]): Epoch => {
      return [last, Math.round(shift + jump - (last <= this.#trustedSeq ? downtime : 0))];
    });
    this.#epochs = joined(shifted);
    this.#behind -= jump;
    if (this.#behind >= MIN_JUMP) return;
    this.#behind = 0;
    this.#trustedSeq = NONE;
  }

  #load(): boolean {
    const numbers = this.#records.getNote(DATES_NOTE)?.split(" ").map(Number) ?? [];
    const [version, date = 0, behind = 0, trustedSeq = NONE, ...pairs] = numbers;
    if (version !== VERSION) return false;
    const { lastSeq } = this.#records;
    this.#savedDate = date;
    this.#behind = behind;
    this.#trustedSeq = Math.min(trustedSeq, lastSeq);
    this.#epochs = Array.from({ length: pairs.length / 2 }, (_, i) => {
      return [Math.min(pairs[2 * i] ?? 0, lastSeq), pairs[2 * i + 1] ?? 0];
    });
    return true;
  }

  #save(date: number): void {
    this.#savedDate = date;
    const numbers = [VERSION, date, this.#behind, this.#trustedSeq, ...this.#epochs.flat()];
    this.#records.setNote(DATES_NOTE, numbers.map(Math.round).join(" "));
  }
}

/** Joins the two oldest epochs if there are too many. The larger shift lets no record expire early. */
function joined(epochs: readonly Epoch[]): readonly Epoch[] {
  const [first, second, ...rest] = epochs;
  if (epochs.length <= MAX_EPOCHS || first === undefined || second === undefined) return epochs;
  return [[second[0], Math.max(first[1], second[1])], ...rest];
}
