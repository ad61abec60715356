/**
 * Finds out whether a subject has sent around the clock in its last week. A freezer does, whereas
 * a lamp, a door and a motion detector pause every night.
 */
import type { Millis } from "../../../core/index.ts";
import { type Decoded, trustedTime } from "./decode.ts";
import type { SubjectReader } from "./subject-reader.ts";

export const DAY: Millis = 86_400_000;
const WEEK = 7 * DAY;
/** A longer interval is a pause. A night has one even if somebody gets up once. */
const MAX_INTERVAL: Millis = DAY / 8;
/** A week may have this many pauses, such as power cuts, but needs this much time in a row without one. */
const [MAX_PAUSES, MIN_STRETCH] = [2, 4 * DAY];
/** This much of a history has more than `MAX_PAUSES` nights, so one batch usually decides. */
const BATCH_TIME = 4 * DAY;
const MAX_BATCHES = 6;
/** A week needs about 100 probes. Only times that are out of order reach this limit. */
const MAX_PROBES = 400;
const PARALLEL_PROBES = 16;

export interface History {
  readonly first: Decoded;
  readonly last: Decoded;
  /** The mean interval. */
  readonly mean: Millis;
}

/** Two readings. Any that lie between them have a sequence of at most `high`. */
interface Gap {
  readonly before: Decoded;
  readonly after: Decoded;
  readonly high: number;
  /** Its upper half was empty, so the rest may be too. */
  readonly mayBeEmpty?: boolean;
}

export const maySendAroundTheClock = ({ first, last }: History, count: number): boolean =>
  trustedTime(last) - trustedTime(first) >= MIN_STRETCH && count > MIN_STRETCH / MAX_INTERVAL;

export class LastWeek {
  readonly #reader: SubjectReader;
  readonly #history: History;
  readonly #start: number;
  readonly #end: number;
  readonly #pauses: { readonly start: number; readonly end: number }[] = [];
  /** The gaps that are long enough to contain a pause. */
  readonly #open: Gap[] = [];

  constructor(reader: SubjectReader, history: History) {
    this.#reader = reader;
    this.#history = history;
    this.#end = trustedTime(history.last);
    this.#start = Math.max(trustedTime(history.first), this.#end - WEEK);
  }

  /** 0 without a pause. Null if the subject has not sent around the clock, or if the budget is spent. */
  async longestPause(): Promise<Millis | null> {
    await this.#readBatches();
    const width = Math.min(PARALLEL_PROBES, this.#reader.batchSize);
    for (let probes = 0; this.#open.length > 0 && !this.#rests;) {
      if (probes >= MAX_PROBES || this.#reader.isSpent) return null;
      const gaps = this.#open.splice(-width);
      probes += gaps.length;
      await Promise.all(gaps.map((gap) => this.#split(gap)));
    }
    const pauses = this.#pauses.toSorted((a, b) => a.start - b.start);
    const hasStretch = [this.#start, ...pauses.map(({ end }) => end)].some(
      (start, i) => (pauses[i]?.start ?? this.#end) - start >= MIN_STRETCH,
    );
    if (this.#rests || !hasStretch) return null;
    return Math.max(0, ...pauses.map(({ start, end }) => end - start));
  }

  get #rests(): boolean {
    return this.#pauses.length > MAX_PAUSES;
  }

  /** Reads from the estimated start of the week, unless probes are cheaper. They cover what is left. */
  async #readBatches(): Promise<void> {
    const [reader, { first, last, mean }] = [this.#reader, this.#history];
    const share = Math.min(1, (WEEK + DAY / 2) / (this.#end - trustedTime(first)));
    const count = Math.ceil(BATCH_TIME / Math.min(mean, MAX_INTERVAL));
    const batches = count <= MAX_BATCHES * reader.batchSize ? MAX_BATCHES : 0;
    let [before, from] = [first, Math.floor(last.seq - share * (last.seq - first.seq - 1))];
    for (let i = 0; i < batches && !this.#rests; i++) {
      await reader.readAhead(from, count);
      const readings = reader.fetched(from);
      if (readings.length === 0) break;
      for (const after of readings) {
        this.#add({ before, after, high: from - 1 });
        [before, from] = [after, after.seq + 1];
      }
    }
    this.#add({ before, after: last, high: last.seq - 1 });
  }

  async #split(gap: Gap): Promise<void> {
    const { before, after, high, mayBeEmpty = false } = gap;
    const seq = mayBeEmpty ? before.seq + 1 : Math.ceil((before.seq + high) / 2);
    const middle = await this.#reader.next(seq);
    if (middle === null || middle.seq > high)
      return this.#add({ ...gap, high: seq - 1, mayBeEmpty: true });
    this.#add({ before, after: middle, high: seq - 1 });
    this.#add({ before: middle, after, high });
  }

  #add(gap: Gap): void {
    const [start, end] = [Math.max(this.#start, trustedTime(gap.before)), trustedTime(gap.after)];
    if (end - start <= MAX_INTERVAL) return;
    if (gap.high > gap.before.seq) this.#open.push(gap);
    else this.#pauses.push({ start, end });
  }
}
