/** Remembers which messages a sender has skipped, so that new interest rescans only what it must. */
import { hasWildcard, isSubset, type Latin1, type Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";

const MAX_SUBJECTS = 10_000;
const MAX_SUBJECT_LENGTH = 256;
/** Messages that are skipped within this part of `no_interest` expire together. */
const EXPIRY_PARTS = 50;

/** The messages in `[from, to]` that nobody wants at `deadline` are discarded then. */
export interface Expiry {
  from: number;
  to: number;
  readonly deadline: Millis;
}

export class Parked {
  readonly expiries: Expiry[] = [];
  /** The first skipped sequence of each subject. */
  readonly #first = new Map<Latin1, number>();
  /** The first skipped sequence whose subject did not fit into the map. */
  #firstUnlisted = Infinity;

  get isEmpty(): boolean {
    return this.#first.size === 0 && this.#firstUnlisted === Infinity;
  }

  add({ subject, seq }: SpoolRecord): void {
    const known = this.#first.get(subject);
    const fits = this.#first.size < MAX_SUBJECTS && subject.length <= MAX_SUBJECT_LENGTH;
    if (known === undefined && !fits) this.#firstUnlisted = Math.min(this.#firstUnlisted, seq);
    else if (known === undefined || seq < known) this.#first.set(subject, seq);
  }

  expireLater(seq: number, now: Millis, wait: Millis): void {
    const last = this.expiries.at(-1);
    if (last !== undefined && seq > last.to && last.deadline >= now + wait) last.to = seq;
    else this.expiries.push({ from: seq, to: seq, deadline: now + wait + wait / EXPIRY_PARTS });
  }

  /** Forgets the subjects that `pattern` covers. Returns where a rescan must start, or Infinity. */
  take(pattern: Latin1): number {
    let first = this.#firstUnlisted;
    this.#firstUnlisted = Infinity;
    for (const subject of hasWildcard(pattern) ? this.#first.keys() : [pattern]) {
      const seq = this.#first.get(subject);
      if (seq === undefined || !isSubset(subject, pattern)) continue;
      first = Math.min(first, seq);
      this.#first.delete(subject);
    }
    return first;
  }

  /** The spool is empty. */
  clear(): void {
    if (this.#first.size > 0) this.#first.clear();
    this.#firstUnlisted = Infinity;
    this.expiries.length = 0;
  }
}
