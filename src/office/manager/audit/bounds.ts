/** Estimates when a device's sequences were published, from its history and from the neighbours at the hub. */
import type { JetStreamApi } from "../api.ts";
import { decodeReading } from "../readings/decode.ts";
import { readAt } from "../scan.ts";
import type { Seen } from "./seen.ts";

/** Only these reads include payloads. */
const MAX_READS = 128;

type Mark = readonly [seq: number, date: number];

export class Bounds {
  readonly #api: JetStreamApi;
  readonly #seen: Seen;
  /** The sequences from this one on were published at or after the date, and those up to this one at or before it. */
  readonly #after: Mark[];
  readonly #before: Mark[];
  readonly #times = new Map<number, number>();

  constructor(api: JetStreamApi, seen: Seen) {
    this.#api = api;
    this.#seen = seen;
    const { origin, runs, entries, last, lastDate } = seen.history;
    const starts = [origin, ...runs].map(({ first, date }): Mark => [first, date]);
    const pauses = entries.filter(({ kind }) => kind === "pause");
    const isKnown = ([, date]: Mark): boolean => date > 0;
    this.#after = [...starts, ...pauses.map((one): Mark => [one.last, one.to])].filter(isKnown);
    this.#before = [
      ...starts.map(([first, date]): Mark => [first - 1, date]),
      ...pauses.map((one): Mark => [one.first, one.from]),
      [last, lastDate] as const,
      [last, seen.reportedAt] as const,
    ].filter(isKnown);
  }

  /** The lowest and the highest sequence that may have been published in a period. */
  within(since: number, until: number): [first: number, last: number] {
    const { anchor, history } = this.#seen;
    const earlier = this.#before.filter(([, date]) => date < since).map(([seq]) => seq);
    const later = this.#after.filter(([, date]) => date >= until).map(([seq]) => seq - 1);
    return [
      Math.max(history.origin.first - 1, anchor, ...earlier) + 1,
      Math.min(history.last, ...later),
    ];
  }

  /** The sequence was published at or after this date, which may be 0. */
  async earliest(seq: number): Promise<number> {
    const dates = this.#after.filter(([first]) => first <= seq).map(([, date]) => date);
    return Math.max(await this.timeOf(seq - 1), ...dates);
  }

  async latest(seq: number): Promise<number> {
    const dates = this.#before.filter(([last]) => last >= seq).map(([, date]) => date);
    const stored = this.#seen.places.get(seq + 1)?.time ?? Infinity;
    return Math.min((await this.timeOf(seq + 1)) || stored, ...dates);
  }

  /** The publish time of a reading next to a missing one, or 0. */
  async timeOf(seq: number): Promise<number> {
    const place = this.#seen.places.get(seq);
    if (place !== undefined && !this.#times.has(seq) && this.#times.size < MAX_READS) {
      const stored = await readAt(this.#api, place.stream, place.seq);
      const reading = stored && decodeReading(stored);
      this.#times.set(seq, reading?.stamp === undefined || reading.isUncertain ? 0 : reading.time);
    }
    return this.#times.get(seq) ?? 0;
  }
}
