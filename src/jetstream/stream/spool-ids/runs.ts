/** The generated IDs that one stream has stored, by their token, within a limit in bytes. */
import type { Latin1, MemoryShare } from "../../../core/index.ts";
import { SequenceSet } from "./sequence-set.ts";

const MAX_BYTES = 16 * 2 ** 20;
/** Estimates of the heap. */
const [RUN_BYTES, ENTRY_BYTES] = [384, 32];
/** Memory is charged in units of this size, and a stream may always keep a few. */
const UNIT_BYTES = 16 * 1024;
const ASSURED_BYTES = 4 * UNIT_BYTES;
/** A shortage visits every run, so it leaves room for many more. */
const KEPT_PART = 7 / 8;

/** A message's place in the stream. */
export interface Stored {
  seq: number;
  time: number;
}

/** The IDs with one token. It is also the place of the one that was stored last. */
export class Run implements Stored {
  readonly key: Latin1;
  /** The device that pays for the memory. */
  readonly sender: string;
  readonly sequences = new SequenceSet();
  seq = 0;
  time = 0;
  /** The last message before the latest pause. It was stored after all IDs up to `highest`. */
  pause: (Stored & { readonly highest: number }) | null = null;
  isChanged = false;

  constructor(key: Latin1, sender: string) {
    this.key = key;
    this.sender = sender;
  }

  get bytes(): number {
    return RUN_BYTES + this.key.length + ENTRY_BYTES * this.sequences.size;
  }
}

export class Runs {
  readonly byKey = new Map<Latin1, Run>();
  readonly #memory: MemoryShare;
  readonly #isAbandoned: (run: Run) => boolean;
  #bytes = 0;
  #chargedBytes = 0;

  /** A run that `isAbandoned` is the first to go in a shortage. */
  constructor(memory: MemoryShare, isAbandoned: (run: Run) => boolean) {
    this.#memory = memory;
    this.#isAbandoned = isAbandoned;
  }

  open(key: Latin1, sender: string): Run {
    const run = new Run(key, sender);
    this.byKey.set(key, run);
    this.#bytes += run.bytes;
    return run;
  }

  /** HOT PATH. Counts the entries that a run has gained. Returns true if IDs were evicted. */
  grew(entries: number): boolean {
    this.#bytes += ENTRY_BYTES * entries;
    if (this.#bytes < this.#chargedBytes + UNIT_BYTES) return false;
    const fits = this.#bytes <= ASSURED_BYTES || this.#memory.admits(UNIT_BYTES);
    const isShort = this.#bytes > MAX_BYTES || !fits;
    if (isShort) this.#evictDownTo(Math.min(this.#bytes, MAX_BYTES) * KEPT_PART);
    this.#charge();
    return isShort;
  }

  clear(): void {
    this.byKey.clear();
    this.#bytes = 0;
    this.#charge();
  }

  #charge(): void {
    this.#memory.charge(this.#bytes - this.#chargedBytes);
    this.#chargedBytes = this.#bytes;
  }

  /**
   * 1. Abandoned runs go.
   * 2. All senders get the same limit, the highest at which the rest fits.
   * 3. The largest senders lose their oldest IDs down to that limit, until the rest fits.
   */
  #evictDownTo(target: number): void {
    const bySender = new Map<string, { bytes: number; runs: Run[] }>();
    for (const run of this.byKey.values()) {
      if (this.#isAbandoned(run)) this.#shrink(run, run.bytes);
      else {
        const sender = bySender.get(run.sender) ?? { bytes: 0, runs: [] };
        bySender.set(run.sender, sender);
        sender.bytes += run.bytes;
        sender.runs.push(run);
      }
    }
    const senders = [...bySender.values()].toSorted((a, b) => a.bytes - b.bytes);
    let [left, count] = [target, senders.length];
    for (const { bytes } of senders) {
      if (bytes * count > left) break;
      left -= bytes;
      count--;
    }
    for (const sender of senders.toReversed()) {
      for (const run of sender.runs.toSorted((a, b) => a.seq - b.seq)) {
        const excess = Math.min(sender.bytes - left / count, this.#bytes - target);
        if (excess > 0) sender.bytes -= this.#shrink(run, excess);
      }
    }
  }

  /** Returns the bytes that were freed. */
  #shrink(run: Run, excess: number): number {
    const before = run.bytes;
    const kept = run.sequences.size - Math.ceil(excess / ENTRY_BYTES);
    run.sequences.keepLast(Math.max(0, kept));
    if (kept <= 0) this.byKey.delete(run.key);
    const freed = kept > 0 ? before - run.bytes : before;
    this.#bytes -= freed;
    return freed;
  }
}
