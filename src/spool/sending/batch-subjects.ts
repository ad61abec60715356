/**
 * HOT PATH. Tells which messages may go alone while a batch is open. A failed batch is sent again, so
 * it must hold no older, unconfirmed message of their subject.
 */
import { hashBytes } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";

const KEY = Int32Array.from({ length: 256 }, (_, byte) => byte);

/** A hash of 16 bits limits the table's size. Subjects that share one only wait for each other. */
export function subjectOf({ bytes, subjectStart, subjectEnd }: SpoolRecord): number {
  const hash = hashBytes(KEY, bytes, subjectStart, subjectEnd);
  return (hash ^ (hash >>> 16)) & 0xffff;
}

export class BatchSubjects {
  /** The newest planned or sent member of each subject. */
  readonly #newest = new Map<number, number>();
  /** The subjects of the planned messages that go alone, by sequence. */
  readonly #alone = new Map<number, number>();

  planMember(record: SpoolRecord, subject = subjectOf(record)): void {
    if (record.seq > (this.#newest.get(subject) ?? 0)) this.#newest.set(subject, record.seq);
  }

  /** Whether a member from the sequence `from` on has this subject. */
  hasMember(subject: number, from: number): boolean {
    return (this.#newest.get(subject) ?? 0) >= from;
  }

  /** Returns false if a member from `unconfirmed` on has the message's subject. */
  planAlone(record: SpoolRecord, unconfirmed: number): boolean {
    const subject = subjectOf(record);
    if (this.hasMember(subject, unconfirmed)) return false;
    this.#alone.set(record.seq, subject);
    return true;
  }

  /** A member is being sent. The plan may not have expected it, if the hub's interest has changed. */
  joined(record: SpoolRecord): void {
    const subject = subjectOf(record);
    this.planMember(record, subject);
    if (this.#alone.size === 0) return;
    for (const seq of this.#alone.keys())
      if (seq < record.seq || this.#alone.get(seq) === subject) this.#alone.delete(seq);
  }

  /** Whether this message was planned to go alone. Call it once, when the message is sent. */
  takeAlone(seq: number): boolean {
    return this.#alone.delete(seq);
  }

  clear(): void {
    if (this.#newest.size > 0) this.#newest.clear();
    if (this.#alone.size > 0) this.#alone.clear();
  }
}
