/**
 * Finds the `urgent` messages of a queue, and the waiting message of each `latest` subject. The
 * index is not stored. A scan builds it after a start or a reload, so it also covers messages that
 * were stored under other settings. Entries of removed messages are pruned from time to time.
 */
import { type Latin1, type LazyMap, NO_ENTRIES, utf8ToLatin1, withEntry } from "../core/index.ts";
import { Patterns, type Subjected, subjectOf } from "./patterns.ts";
import type { SpoolQueue } from "./queue.ts";
import { type Incoming, SpoolRecord, URGENT } from "./record.ts";
import type { SpoolSettings } from "./types.ts";

const SCAN_STEPS = 8192;
const MIN_PRUNED_ENTRIES = 1024;
/** The memory for `latest` subjects. Messages on further subjects wait without being replaced. */
const MAX_LATEST_BYTES = 32 * 1024 * 1024;
const ENTRY_BYTES = 64;
/** The sequence from which a record's `URGENT` counts. Without the note, a start needs no scan for those. */
const MARKED_NOTE = "urgent.from";

/** The waiting message of a `latest` subject. It is sent at the place of the first one it replaced. */
interface Value {
  readonly place: number;
  seq: number;
}

export class SubjectIndex {
  readonly latest: Patterns;
  readonly #urgent: Patterns;
  #markedFrom: number;
  readonly #queue: SpoolQueue;
  readonly #replace: (seq: number) => boolean;
  readonly #record = new SpoolRecord();
  #urgentSeqs: number[] = [];
  /** In order of sequence, so that pruning visits each segment once. */
  #newest: LazyMap<Latin1, Value> = NO_ENTRIES;
  /** In order of place. */
  #values: Value[] = [];
  #latestBytes = 0;
  #addsUntilPruning = MIN_PRUNED_ENTRIES;
  /** The next sequence to scan, or Infinity once the index is complete. */
  #scanFrom: number;
  /** All messages below this sequence are urgent. */
  #firstOrdinary = 0;

  /** `replace` removes a message that a newer one replaces. It returns whether that one still waited. */
  constructor(queue: SpoolQueue, settings: SpoolSettings, replace: (seq: number) => boolean) {
    this.#queue = queue;
    this.#replace = replace;
    this.#urgent = new Patterns(settings.urgent.map(utf8ToLatin1));
    this.latest = new Patterns(settings.latest.map(utf8ToLatin1));
    this.#markedFrom = (queue.count > 0 && Number(queue.log.getNote(MARKED_NOTE))) || Infinity;
    if (queue.count === 0) queue.log.setNote(MARKED_NOTE, null);
    this.#scanFrom = this.isUsed && queue.count > 0 ? 0 : Infinity;
  }

  get hasUrgent(): boolean {
    return !this.#urgent.isEmpty || this.#markedFrom < Infinity;
  }

  get isUsed(): boolean {
    return this.hasUrgent || !this.latest.isEmpty;
  }

  /** HOT PATH. Whether the subject is `urgent` here, or a stored message was so for the spool that it came from. */
  isUrgent(m: Subjected): boolean {
    if (this.#urgent.match(m)) return true;
    if (this.#markedFrom === Infinity || !(m instanceof SpoolRecord)) return false;
    return m.seq >= this.#markedFrom && m.wasServed(URGENT);
  }

  /** Call it before a record with `URGENT` is appended. */
  expectMarked(): void {
    if (this.#markedFrom < Infinity) return;
    this.#markedFrom = this.#queue.log.lastSeq + 1;
    this.#queue.log.setNote(MARKED_NOTE, String(this.#markedFrom));
  }

  get isComplete(): boolean {
    return this.#scanFrom === Infinity;
  }

  /** Continues the scan. Returns true if it could go on at once. */
  scan(): boolean {
    const record = this.#record;
    for (let steps = 0; steps < SCAN_STEPS && !this.isComplete; steps++) {
      const found = this.#queue.poll(this.#scanFrom, record);
      if (found === "end") this.#scanFrom = Infinity;
      if (found !== "read") return false;
      this.#scanFrom = record.seq + 1;
      this.#add(record, record.seq, this.isUrgent(record));
      steps += record.size >> 10;
    }
    return !this.isComplete;
  }

  /** Call it after the append, so that a crash cannot lose both the old and the new value. */
  appended(m: Incoming, seq: number, isUrgent: boolean): void {
    if (this.isComplete) this.#add(m, seq, isUrgent);
  }

  /** The stored size of the message that `m` would replace, or 0. */
  replacedSize(m: Incoming): number {
    const seq = this.replacedSeq(m);
    return seq === 0 ? 0 : this.#queue.sizeOf(seq);
  }

  /** The sequence of that message, which may have been removed since, or 0. */
  replacedSeq(m: Incoming): number {
    return this.latest.match(m) ? (this.#newest.get(subjectOf(m))?.seq ?? 0) : 0;
  }

  /** The first urgent sequence at or after `from`, or the sequence after the queue's last. */
  nextUrgent(from: number): number {
    const seqs = this.#urgentSeqs;
    let low = 0;
    for (let high = seqs.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((seqs[middle] as number) < from) low = middle + 1;
      else high = middle;
    }
    return seqs[low] ?? this.#queue.log.lastSeq + 1;
  }

  /** The `latest` value with the first place at or after `from`. */
  placeFrom(from: number): Readonly<Value> | undefined {
    const values = this.#values;
    let low = 0;
    for (let high = values.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((values[middle] as Value).place < from) low = middle + 1;
      else high = middle;
    }
    return values[low];
  }

  /** The oldest message that is not urgent, or 0. */
  oldestOrdinary(): number {
    const queue = this.#queue;
    if (!this.hasUrgent) return queue.log.index.next(0);
    for (;;) {
      const seq = queue.log.index.next(this.#firstOrdinary);
      if (seq === 0) return 0;
      const isUrgent =
        seq < this.#scanFrom
          ? this.nextUrgent(seq) === seq
          : queue.read(seq, this.#record) && this.isUrgent(this.#record);
      this.#firstOrdinary = isUrgent ? seq + 1 : seq;
      if (!isUrgent) return seq;
    }
  }

  #add(m: Incoming, seq: number, isUrgent: boolean): void {
    if (isUrgent) this.#urgentSeqs.push(seq);
    // An old value that is sent again neither replaces another one nor is replaced.
    const isLatest = this.latest.match(m) && !(m instanceof SpoolRecord && m.copyOf > 0);
    if (isLatest) this.#addLatest(subjectOf(m), seq);
    else if (!isUrgent) return;
    if (--this.#addsUntilPruning === 0) this.#prune();
  }

  #addLatest(subject: Latin1, seq: number): void {
    const older = this.#newest.get(subject);
    let keepsPlace = false;
    if (older !== undefined) {
      this.#newest.delete(subject);
      // A value on the disk stays if its successor is only in memory, or a crash would lose both.
      const { failure, committedSeq } = this.#queue.log;
      if (failure === null || older.seq > committedSeq || seq <= committedSeq)
        keepsPlace = this.#replace(older.seq);
    } else if (this.#latestBytes > MAX_LATEST_BYTES) return;
    else this.#latestBytes += ENTRY_BYTES + subject.length;
    const value = keepsPlace ? (older as Value) : { place: seq, seq };
    value.seq = seq;
    if (!keepsPlace) this.#values.push(value);
    this.#newest = withEntry(this.#newest, subject, value);
  }

  #prune(): void {
    const queue = this.#queue;
    this.#urgentSeqs = this.#urgentSeqs.filter((seq) => queue.has(seq));
    this.#values = this.#values.filter(({ seq }) => queue.has(seq));
    for (const [subject, { seq }] of this.#newest) {
      if (queue.has(seq)) continue;
      this.#newest.delete(subject);
      this.#latestBytes -= ENTRY_BYTES + subject.length;
    }
    this.#addsUntilPruning = MIN_PRUNED_ENTRIES + this.#urgentSeqs.length + this.#newest.size;
  }
}
