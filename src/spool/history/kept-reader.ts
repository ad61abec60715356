/** Finds the delivered messages that a resend asks for, in the kept files and in the log's segments. */
import { matchesBytes, utf8Bytes } from "../../core/index.ts";
import {
  ByteReader,
  type Disk,
  FRAME_NOTE,
  FRAME_RECORD,
  type ScannedFrame,
  Scanner,
  Segment,
  type Steps,
  textOf,
} from "../../storage/index.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import { readTimes } from "../time/note.ts";
import type { Spans } from "../time/spans.ts";
import { DATE_STEP, DELIVERY_NOTE, DROPPED_NOTE } from "./kept.ts";

type SeqRange = readonly [first: number, last: number];

/** The messages that were published in a period, in milliseconds since 1970. `until` is exclusive. */
export interface Period {
  readonly since: number;
  readonly until: number;
}

/** The sequences that an audit has not found. */
export interface Missing {
  readonly ranges: readonly SeqRange[];
  /** These are missing only if they were delivered before `date`. */
  readonly unsure: readonly SeqRange[];
  readonly date: number;
}

/** A message is skipped if it has a copy from the sequence `after` on, which makes a repeat harmless. */
export type Wanted = (Period | Missing) & { readonly after: number };

const MAX_ENCLOSED_BYTES = 4 * 2 ** 20;

const ignore = (): void => {};

/** A set of sequences that is filled in any order, and then asked in ascending order. */
class Ranges {
  readonly #list: [number, number][] = [];
  #at = -1;

  add(first: number, last = first): void {
    const previous = this.#list.at(-1);
    if (previous?.[1] === first - 1) previous[1] = last;
    else this.#list.push([first, last]);
  }

  /** The position of the first range that has the sequence, or -1. */
  find(seq: number): number {
    if (this.#at < 0) this.#list.sort(([a], [b]) => a - b);
    this.#at = Math.max(0, this.#at);
    while ((this.#list[this.#at]?.[1] ?? Infinity) < seq) this.#at++;
    return (this.#list[this.#at]?.[0] ?? Infinity) <= seq ? this.#at : -1;
  }
}

export class KeptReader {
  /** The shifts of the messages' times. */
  readonly spans: Spans;
  readonly #queue: SpoolQueue;
  readonly #wanted: Wanted;
  readonly #scanner: Scanner;
  readonly #record = new SpoolRecord();
  readonly #asked = new Ranges();
  readonly #skipped = new Ranges();
  /** The originals of consecutive copies, and the sequence of the last copy. */
  readonly #copies: { readonly first: number; last: number; seq: number }[] = [];
  /** The date of a delivery, and the oldest message that waited until then. */
  readonly #deliveries = new Map<number, number>();
  /** The range of the last message that was found, and the messages with other IDs that follow it. */
  #enclosed = { range: -1, records: [] as SpoolRecord[], bytes: 0 };

  constructor(queue: SpoolQueue, disk: Disk, wanted: Wanted, isBlocking: boolean) {
    this.#queue = queue;
    this.#wanted = wanted;
    this.#scanner = new Scanner(disk, { compression: false, cipher: null }, isBlocking);
    this.spans = readTimes(queue.log).spans;
  }

  /** Visits copies of the messages, in order. */
  *read(visit: (record: SpoolRecord) => void, afterChunk?: () => Steps): Steps {
    const [{ kept, log }, wanted] = [this.#queue, this.#wanted];
    if (kept.time === 0) return;
    const ranges = "ranges" in wanted ? [...wanted.ranges, ...wanted.unsure] : [[0, 0] as const];
    const lowest = ranges.reduce((low, [first]) => Math.min(low, first), Infinity);
    const files = [
      ...kept.files.map(({ name, last, size }) => fileOf(kept.folder, name, last, size)),
      ...log.index.segments.map(({ path, name, last, written }) =>
        fileOf(path.slice(0, -name.length - 1), name, last, written),
      ),
    ]
      .filter(({ last, size }) => size > 0 && last > kept.floor && last >= lowest)
      .sort((a, b) => a.id - b.id);
    const waiting = log.index.next(0) || log.lastSeq + 1;
    // A message that waits now may be delivered before the second pass reaches it.
    if (log.index.count === log.lastSeq - waiting + 1) this.#skipped.add(waiting, Infinity);
    else for (let seq = waiting; seq !== 0; seq = log.index.next(seq + 1)) this.#skipped.add(seq);
    for (const file of files)
      yield* this.#scanner.scan(file, { frame: this.#survey, damage: ignore });
    this.#applyDeliveries(waiting);
    const purges = kept.purges.map(([subject, last]) => [utf8Bytes(subject), last] as const);
    let previous = 0;
    const frame = (current: ScannedFrame): void => {
      if (current.kind !== FRAME_RECORD || current.seq <= Math.max(previous, kept.floor)) return;
      previous = current.seq;
      const record = this.#point(current);
      const { bytes, subjectStart, subjectEnd, seq } = record;
      if (this.#skipped.find(seq) >= 0 || record.copyOf > 0) return;
      const isPurged = purges.some(
        ([pattern, last]) => seq <= last && matchesBytes(pattern, bytes, subjectStart, subjectEnd),
      );
      if (!isPurged) this.#select(record, visit);
    };
    for (const file of files)
      yield* this.#scanner.scan(file, { frame, damage: ignore }, afterChunk);
  }

  readonly #survey = (frame: ScannedFrame): void => {
    if (frame.kind === FRAME_RECORD && frame.seq >= this.#wanted.after) {
      const { copyOf } = this.#point(frame);
      const run = this.#copies.at(-1);
      if (run?.seq === frame.seq - 1 && run.last === copyOf - 1)
        [run.seq, run.last] = [frame.seq, copyOf];
      else if (copyOf > 0) this.#copies.push({ first: copyOf, last: copyOf, seq: frame.seq });
    }
    if (frame.kind !== FRAME_NOTE) return;
    const body = new ByteReader(frame.bytes, frame.start, frame.end);
    const key = textOf(body.take(body.varint()));
    if (key !== DROPPED_NOTE && key !== DELIVERY_NOTE) return;
    const numbers = textOf(body.take(body.remaining)).split(" ").map(Number);
    if (key === DELIVERY_NOTE) this.#deliveries.set(numbers[0] ?? 0, numbers[1] ?? 0);
    else
      for (let at = 1; at < numbers.length; at += 2)
        this.#skipped.add(numbers[at - 1] as number, numbers[at]);
  };

  /** Leaves out what is older than `keep_delivered`, what has a copy, and what was delivered after the audit. */
  #applyDeliveries(waiting: number): void {
    const [wanted, { time }] = [this.#wanted, this.#queue.kept];
    const waitingAt = (date: number): number =>
      this.#deliveries
        .entries()
        .reduce((low, [at, first]) => (at >= date ? Math.min(low, first) : low), waiting);
    const expiry = Math.abs(this.#queue.date) - time * (1 + DATE_STEP);
    if (this.#deliveries.keys().some((at) => at < expiry))
      this.#skipped.add(0, waitingAt(expiry) - 1);
    // The hub has lost a copy too if a sleeping device had delivered it before the audit.
    const end = "ranges" in wanted && wanted.unsure.length > 0 ? waitingAt(wanted.date) - 1 : 0;
    for (const { first, last, seq } of this.#copies)
      if (seq > end) this.#skipped.add(Math.max(first, last - (seq - end) + 1), last);
    if (!("ranges" in wanted)) return;
    for (const [first, last] of wanted.ranges) this.#asked.add(first, last);
    for (const [first, last] of wanted.unsure)
      if (first <= end) this.#asked.add(first, Math.min(last, end));
  }

  #select(record: SpoolRecord, visit: (record: SpoolRecord) => void): void {
    const wanted = this.#wanted;
    if ("since" in wanted) {
      const time = record.time + this.spans.of(record.seq).shift / 1000;
      if (time >= wanted.since && time < wanted.until) visit(record.asCopy());
      return;
    }
    const [range, enclosed] = [this.#asked.find(record.seq), this.#enclosed];
    if (range < 0) return;
    // The audit cannot see a publisher's own ID. Such a message is lost if both its neighbours are.
    if (record.addedBytes === 0) {
      enclosed.bytes += record.end - record.start;
      if (range === enclosed.range && enclosed.bytes < MAX_ENCLOSED_BYTES)
        enclosed.records.push(record.asCopy());
      return;
    }
    if (range === enclosed.range) for (const one of enclosed.records) visit(one);
    this.#enclosed = { range, records: [], bytes: 0 };
    visit(record.asCopy());
  }

  #point({ bytes, view, start, end, seq }: ScannedFrame): SpoolRecord {
    const record = this.#record;
    record.bytes = bytes;
    record.view = view;
    record.start = start;
    record.end = end;
    record.seq = seq;
    record.parse();
    return record;
  }
}

function fileOf(folder: string, name: string, last: number, size: number): Segment {
  return Object.assign(new Segment(folder, name, 0), { last, size });
}
