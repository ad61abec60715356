/**
 * The messages that were sent and not confirmed, and are no longer in flight. Most causes hold the
 * whole subject (`policy.ts`), so that it keeps its order and the backlog is not sent in vain. Holds
 * with the same cause share their retries (`retries.ts`).
 */
import { type Latin1, type LazyMap, type Millis, NO_ENTRIES, withEntry } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import { POLICIES, type Refusal } from "../policy.ts";

/** The memory for holds of each kind. Further refused messages are sent again when a hold ends. */
const MAX_BYTES = 1024 * 1024;
const HOLD_BYTES = 100;
const MAX_CAUSES = 64;

/** A subject, or the sequence of one message. */
export type Key = Latin1 | number;

/** What a hold knows a message by. */
export type Named = Pick<SpoolRecord, "seq" | "subject">;

export interface Hold {
  readonly key: Key;
  readonly cause: Cause;
  /** No held message has a lower sequence. */
  first: number;
  /** No held message with a higher sequence has been sent. */
  last: number;
  /** How many messages the next retry takes, and the sequences of the last one. */
  width: number;
  tried: number[];
}

export interface Cause {
  readonly refusal: Refusal;
  /** In the order of their next retries. */
  readonly holds: Set<Hold>;
  /** "" while it is not known that anything is wrong. */
  report: string;
  readonly since: Millis;
}

const kindOf = (key: Key): "messages" | "subjects" =>
  typeof key === "number" ? "messages" : "subjects";
const bytesOf = (key: Key): number => HOLD_BYTES + (typeof key === "number" ? 0 : key.length);
const causeKeyOf = (key: Key, refusal: Refusal): string => `${kindOf(key)} ${refusal.key}`;
const isOpen = ({ cause }: Hold): boolean => POLICIES[cause.refusal.kind].holds === "sent";

export class Holds {
  #holds: LazyMap<Key, Hold> = NO_ENTRIES;
  #causes: LazyMap<string, Cause> = NO_ENTRIES;
  readonly #bytes = { messages: 0, subjects: 0 };
  /** The first refused sequence that did not fit into the table. */
  #firstUnlisted = Infinity;

  get isEmpty(): boolean {
    return this.#holds.size === 0;
  }

  /** The description of the newest cause, or "". */
  get report(): string {
    return this.causes.findLast(({ report }) => report !== "")?.report ?? "";
  }

  /** The holds whose cause passes a test. */
  where(test: (refusal: Refusal) => boolean): Hold[] {
    return this.causes.flatMap(({ refusal, holds }) => (test(refusal) ? [...holds] : []));
  }

  get causes(): Cause[] {
    return [...this.#causes.values()];
  }

  has(hold: Hold): boolean {
    return this.#holds.get(hold.key) === hold;
  }

  /** HOT PATH. The hold that keeps a message from being sent. */
  of(record: Named): Hold | undefined {
    if (this.#holds.size === 0) return undefined;
    const hold = this.#holds.get(record.seq) ?? this.#ofSubject(record);
    return hold !== undefined && record.seq > hold.last && isOpen(hold) ? undefined : hold;
  }

  /** Whether the end of a hold will also queue this message, which may not have fitted into the table. */
  hasUnlisted(seq: number): boolean {
    return seq >= this.#firstUnlisted && !this.isEmpty;
  }

  /** `isRetry` says that the refusal is newer than the cause of an existing hold. */
  add(record: SpoolRecord, refusal: Refusal, report: string, now: Millis, isRetry: boolean): void {
    const { seq } = record;
    const key =
      POLICIES[refusal.kind].holds === "message" || this.#holds.has(seq) ? seq : record.subject;
    const known = this.#holds.get(key);
    if (known === undefined) return this.#add(key, seq, seq, refusal, report, now);
    known.first = Math.min(known.first, seq);
    known.last = Math.max(known.last, seq);
    if (known.cause.refusal.key === refusal.key) known.cause.report = report || known.cause.report;
    else if (isRetry || isOpen(known)) {
      this.#remove(known);
      this.#add(key, known.first, known.last, refusal, report, now);
    }
  }

  /** Holds a subject from a message on that was not sent, because its stream would refuse it. */
  addUnsent(record: SpoolRecord, { refusal, report }: Cause, now: Millis): void {
    const undecided = this.#holds.get(record.subject);
    if (undecided !== undefined) this.#remove(undecided);
    this.#add(record.subject, undecided?.first ?? record.seq, record.seq - 1, refusal, report, now);
  }

  /** Holds one message of a subject whose other messages are accepted. */
  addMessage(seq: number, { refusal, report }: Cause, now: Millis): void {
    if (!this.#holds.has(seq)) this.#add(seq, seq, seq, refusal, report, now);
  }

  /** Ends one hold. Returns where to send from. */
  release(hold: Hold): number {
    this.#remove(hold);
    if (hold.cause.holds.size > 0) return hold.first;
    const first = Math.min(hold.first, this.#firstUnlisted);
    this.#firstUnlisted = Infinity;
    return first;
  }

  #ofSubject(record: Named): Hold | undefined {
    return this.#bytes.subjects > 0 ? this.#holds.get(record.subject) : undefined;
  }

  #remove(hold: Hold): void {
    const { key, cause } = hold;
    this.#holds.delete(key);
    this.#bytes[kindOf(key)] -= bytesOf(key);
    cause.holds.delete(hold);
    if (cause.holds.size === 0) this.#causes.delete(causeKeyOf(key, cause.refusal));
  }

  #add(key: Key, first: number, last: number, refusal: Refusal, report: string, now: Millis): void {
    const kind = kindOf(key);
    const causeKey = causeKeyOf(key, refusal);
    let cause = this.#causes.get(causeKey);
    if (this.#bytes[kind] > MAX_BYTES || (cause === undefined && this.#causes.size >= MAX_CAUSES)) {
      this.#firstUnlisted = Math.min(this.#firstUnlisted, first);
      return;
    }
    cause ??= { refusal, report, holds: new Set(), since: now };
    const hold = { key, cause, first, last, width: 1, tried: [] };
    cause.holds.add(hold);
    this.#causes = withEntry(this.#causes, causeKey, cause);
    this.#holds = withEntry(this.#holds, key, hold);
    this.#bytes[kind] += bytesOf(key);
  }
}
