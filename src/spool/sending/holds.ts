/**
 * The messages that a stream has refused, and the schedule of their retries.
 *
 * If the cause lies in the stream, the whole subject is held, so that it keeps its order and the
 * backlog is not sent in vain. Only its oldest messages are retried. If the cause lies in one
 * message, only that message is held. Holds with the same cause take turns in their retries.
 */
import type { Latin1, Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import { NO_ANSWER, type Refusal } from "./peer.ts";

/** The memory for holds of each kind. Further refused messages are sent again when a hold ends. */
const MAX_BYTES = 1024 * 1024;
const HOLD_BYTES = 100;
const MAX_CAUSES = 64;
const HOLDS_PER_RETRY = 16;
/** A retry follows after a quarter of the time that its cause has lasted, within these limits. */
const MIN_DELAY: Millis = 250;
const MAX_DELAY: Millis = 30_000;
/** Large retries may be further apart, so that they cost a metered link 100 bytes a second. */
const DELAY_PER_BYTE: Millis = 10;
const MAX_LARGE_DELAY: Millis = 600_000;
/** A stream that has not answered any retry for this long may have been removed. */
const MAX_SILENCE: Millis = 300_000;

export function retryDelay(age: Millis, bytes = 0): Millis {
  const limit = Math.min(Math.max(bytes * DELAY_PER_BYTE, MAX_DELAY), MAX_LARGE_DELAY);
  return Math.min(Math.max(age / 4, MIN_DELAY), limit);
}

/** A subject, or the sequence of one message. */
type Key = Latin1 | number;

export interface Hold {
  readonly key: Key;
  readonly cause: Cause;
  /** No held message has a lower sequence. */
  first: number;
  /** The sequences of the last retry. */
  tried: number[];
  /** The time of the first timeout since a stream last answered, or Infinity. */
  silentSince: Millis;
}

interface Cause {
  readonly key: string;
  readonly refusal: Refusal;
  /** In the order of their next retries. */
  readonly holds: Set<Hold>;
  report: string;
  readonly since: Millis;
  /** The size of the last retry. */
  bytes: number;
  retryAt: Millis;
}

const kindOf = (key: Key): "messages" | "subjects" =>
  typeof key === "number" ? "messages" : "subjects";
const bytesOf = (key: Key): number => HOLD_BYTES + (typeof key === "number" ? 0 : key.length);

export class Holds {
  readonly #holds = new Map<Key, Hold>();
  readonly #causes = new Map<string, Cause>();
  readonly #bytes = { messages: 0, subjects: 0 };
  /** The first refused sequence that did not fit into the table. */
  #firstUnlisted = Infinity;

  get isEmpty(): boolean {
    return this.#holds.size === 0;
  }

  /** The description of the newest cause, or "". */
  get report(): string {
    return [...this.#causes.values()].at(-1)?.report ?? "";
  }

  get retryAt(): Millis {
    let at = Infinity;
    for (const { retryAt } of this.#causes.values()) at = Math.min(at, retryAt);
    return at;
  }

  of(record: SpoolRecord): Hold | undefined {
    if (this.#holds.size === 0) return undefined;
    const own = this.#holds.get(record.seq);
    return own ?? (this.#bytes.subjects > 0 ? this.#holds.get(record.subject) : undefined);
  }

  add(record: SpoolRecord, refusal: Refusal, report: string, now: Millis): void {
    const known = this.of(record);
    if (known !== undefined && (known.key === record.seq || !refusal.isOfMessage)) {
      known.first = Math.min(known.first, record.seq);
      known.cause.report = report;
      known.silentSince = refusal === NO_ANSWER ? Math.min(known.silentSince, now) : Infinity;
    } else {
      this.#add(
        refusal.isOfMessage ? record.seq : record.subject,
        record.seq,
        refusal,
        report,
        now,
      );
    }
  }

  /**
   * The subjects whose retries get no answer, once the first of them has reached `MAX_SILENCE`. They
   * are reported together, because the end of one hold restarts the time of the others.
   */
  silentSubjects(now: Millis): Latin1[] {
    const silentFor = (time: Millis): Latin1[] =>
      [...this.#holds.values()].flatMap(({ key, silentSince }) =>
        typeof key === "string" && now - silentSince >= time ? [key] : [],
      );
    return silentFor(MAX_SILENCE).length > 0 ? silentFor(MAX_SILENCE / 2) : [];
  }

  /** The holds to retry now. */
  takeDue(now: Millis): Hold[] {
    const due: Hold[] = [];
    for (const cause of this.#causes.values()) {
      if (cause.retryAt > now) continue;
      cause.retryAt = now + retryDelay(now - cause.since, cause.bytes);
      cause.bytes = 0;
      for (const hold of [...cause.holds].slice(0, HOLDS_PER_RETRY)) {
        cause.holds.delete(hold);
        cause.holds.add(hold);
        due.push(hold);
      }
    }
    return due;
  }

  /** The peer has new interest, as when a stream has a new leader. */
  retrySoon(now: Millis): void {
    for (const cause of this.#causes.values()) {
      cause.retryAt = Math.min(cause.retryAt, now + MIN_DELAY);
    }
  }

  /** A retry was accepted, which ends all holds with its cause. Returns where to send from. */
  accepted(hold: Hold, seq: number, now: Millis): number {
    if (this.#holds.get(hold.key) !== hold) return Infinity;
    const { holds, refusal, report } = hold.cause;
    let first = this.#takeUnlisted();
    for (const other of holds) first = Math.min(first, this.release(other));
    // The stream works, so the older messages of this retry were refused for their own sake.
    for (const older of hold.tried) if (older < seq) this.#add(older, older, refusal, report, now);
    return first;
  }

  /** Ends one hold. Returns where to send from. */
  release(hold: Hold): number {
    const { key, cause, first } = hold;
    this.#holds.delete(key);
    this.#bytes[kindOf(key)] -= bytesOf(key);
    cause.holds.delete(hold);
    if (cause.holds.size > 0) return first;
    this.#causes.delete(cause.key);
    return Math.min(first, this.#takeUnlisted());
  }

  /** Ends all holds. Returns where to send from. */
  releaseAll(): number {
    let first = Infinity;
    for (const hold of this.#holds.values()) first = Math.min(first, this.release(hold));
    return first;
  }

  #add(key: Key, first: number, refusal: Refusal, report: string, now: Millis): void {
    if (this.#holds.has(key)) return;
    const kind = kindOf(key);
    const causeKey = `${kind} ${refusal.key}`;
    let cause = this.#causes.get(causeKey);
    if (this.#bytes[kind] > MAX_BYTES || (cause === undefined && this.#causes.size >= MAX_CAUSES)) {
      this.#firstUnlisted = Math.min(this.#firstUnlisted, first);
      return;
    }
    cause ??= {
      key: causeKey,
      refusal,
      report,
      holds: new Set(),
      since: now,
      bytes: 0,
      retryAt: now + MIN_DELAY,
    };
    const hold = { key, cause, first, tried: [], silentSince: Infinity };
    cause.holds.add(hold);
    this.#causes.set(causeKey, cause);
    this.#holds.set(key, hold);
    this.#bytes[kind] += bytesOf(key);
  }

  #takeUnlisted(): number {
    const first = this.#firstUnlisted;
    this.#firstUnlisted = Infinity;
    return first;
  }
}
