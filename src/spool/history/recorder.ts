/** HOT PATH. Turns what happens to a spool's messages into entries of its history. */
import {
  type HistoryKind,
  isLossKind,
  isText,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../core/index.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { Removal } from "../types.ts";

/** An audit reads the subjects below this one. */
const READINGS = "telemetry.";
/** Within this time after a read that may wait for the disk, a removal does not wait again. */
const BLOCKING_PAUSE: Millis = 1000;
/** A link that is never idle leaves the entries of failed flights behind. */
const MAX_IN_FLIGHT = 262_144;
const WAKE = (): void => {};

export class Recorder {
  /** The spool's `prefix`. A command that opens the files does not know it, and assumes a fleet's. */
  prefix: string | null | undefined = null;
  readonly #queue: SpoolQueue;
  readonly #clock: { now(): Millis };
  readonly #record = new SpoolRecord();
  /** The last removal that was recorded. */
  readonly #last = { kind: null as HistoryKind | null, hasSeq: false, date: 0, readAt: -Infinity };
  /** The removed messages that may still be confirmed. The key is negative if the entry has no sequences. */
  #inFlight: LazyMap<number, HistoryKind> = NO_ENTRIES;

  constructor(queue: SpoolQueue, clock: { now(): Millis }) {
    this.#queue = queue;
    this.#clock = clock;
  }

  /** When a stored message was published, or 0 if it cannot be read. */
  dateAt(seq: number): number {
    const [queue, record] = [this.#queue, this.#record];
    return !queue.log.isReadFailing && queue.read(seq, record) ? queue.dateOf(record) : 0;
  }

  /** Only in a fleet. */
  appended(record: SpoolRecord): void {
    const { history } = this.#queue;
    record.parse();
    const date = this.#queue.dateOf(record);
    history.appended(record.seq, date);
    if (!this.#isChecked(record)) history.note("unchecked", record.seq, date);
  }

  /** A message with an earlier ID has got this sequence. Unless it `isResent`, the ID is another spool's. */
  copied(seq: number, isResent: boolean, age: Millis): void {
    const { history, date } = this.#queue;
    if (!history.isAudited) return;
    if (isResent) history.note("exempt", seq, date);
    else history.note("unknown", seq, Math.abs(date) - age);
  }

  sentWithoutId(record: SpoolRecord): void {
    const queue = this.#queue;
    if (queue.history.isAudited && record.copyOf === 0 && this.#isChecked(record))
      queue.history.note("unchecked", record.seq, queue.dateOf(record));
  }

  /** Call it before the removal. Returns false if the message is not stored. */
  dropping(seq: number, removal: Removal): boolean {
    const [queue, record, last] = [this.#queue, this.#record, this.#last];
    const { history, log } = queue;
    const kind = isLossKind(removal) ? removal : "exempt";
    last.kind = null;
    if (kind === "exempt" && !history.isAudited) return true;
    const now = this.#clock.now();
    const mayBlock = now - last.readAt >= BLOCKING_PAUSE;
    if (mayBlock) [last.readAt, last.date] = [now, 0];
    // Messages leave in order, so one that would wait for the disk has about the date of the last.
    const isRead = !log.isReadFailing && queue.read(seq, record, mayBlock ? null : WAKE);
    if (!queue.has(seq)) return false;
    if (isRead) last.date = queue.dateOf(record);
    // The sequence of a copy or of an unchecked message has its entry already.
    last.hasSeq = !isRead || !history.isAudited || this.#isChecked(record);
    if ((isRead && record.copyOf > 0) || (kind === "exempt" && !last.hasSeq)) return true;
    history.note((last.kind = kind), last.hasSeq ? seq : 0, last.date);
    return true;
  }

  /** The message that was removed last, or one that a purge has removed, is in flight. */
  mayArrive(seq: number, purged?: "purged"): void {
    const { kind, hasSeq } = this.#last;
    if (purged !== undefined) this.#inFlight = withEntry(this.#inFlight, seq, purged);
    else if (kind !== null) this.#inFlight = withEntry(this.#inFlight, hasSeq ? seq : -seq, kind);
  }

  confirmed(from: number, to: number): void {
    const inFlight = this.#inFlight;
    for (let seq = from; seq <= to && inFlight.size > 0; seq++) {
      const key = inFlight.has(seq) ? seq : -seq;
      const kind = inFlight.get(key);
      if (kind === undefined) continue;
      inFlight.delete(key);
      this.#queue.history.retract(kind, Math.max(0, key));
    }
  }

  /** Call it each time that the spool runs. */
  update(spool: { readonly isIdle: boolean }): void {
    const { size } = this.#inFlight;
    if (size > MAX_IN_FLIGHT || (size > 0 && spool.isIdle)) this.#inFlight.clear();
    this.#queue.history.noteDamage();
  }

  /** Whether an audit will find the message by its sequence. */
  #isChecked(record: SpoolRecord): boolean {
    const { prefix } = this;
    if (record.addedBytes === 0 || (record.earlierAge ?? -1) >= 0) return false;
    if (prefix === null || prefix?.startsWith(READINGS) === true) return !record.isReserved;
    const { bytes, subjectStart } = record;
    return !prefix && isText(READINGS, bytes, subjectStart, subjectStart + READINGS.length);
  }
}
