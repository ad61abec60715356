/** HOT PATH. One server's cache of table pages. It is bounded in bytes, and evicts by the clock algorithm. */
import { IndexSpace } from "./index-space.ts";

const DEFAULT_BYTES = 32 * 1024 * 1024;
/** The memory of an entry's objects. */
const ENTRY_OVERHEAD = 400;
/** Unwritten patches may take this share of the limit in addition. */
const PATCH_SHARE = 1 / 8;
const PATCH_BYTES = 24;
const MAX_SPARE_BUFFERS = 8;

export interface CacheEntry {
  readonly size: number;
  /** The position in the cache, or -1. */
  slot: number;
  /** Each use sets this, and the entry then survives one round of the clock. */
  wasUsed: boolean;
  evicted(): void;
}

export class TableCache {
  /** Logs add their shares to this, and subtract the tables that they keep whole. */
  room: number;
  /** Half of the cache is always left for pages. */
  readonly #reserved: number;
  bytes = 0;
  /** The number of changed cells that no table file has yet. */
  patches = 0;
  /** For each large log, a function that makes it write its patches. */
  readonly logs = new Set<() => void>();
  readonly space: IndexSpace;
  readonly #entries: CacheEntry[] = [];
  /** V8 answers every few megabytes of new buffers with a full garbage collection. */
  readonly #spare: ArrayBufferLike[] = [];
  #hand = 0;

  /** `spillLimit` is the memory for the tables that the disk has no room for. */
  constructor(limit = DEFAULT_BYTES, spillLimit = Infinity) {
    this.space = new IndexSpace(spillLimit);
    this.room = this.#reserved = limit / 2;
  }

  get limit(): number {
    return this.#reserved + Math.max(0, this.room);
  }

  get hasTooManyPatches(): boolean {
    return this.patches * PATCH_BYTES > this.limit * PATCH_SHARE;
  }

  add(entry: CacheEntry): void {
    const entries = this.#entries;
    this.bytes += entry.size + ENTRY_OVERHEAD;
    while (this.bytes > this.limit && entries.length > 0) {
      this.#hand = (this.#hand + 1) % entries.length;
      const candidate = entries[this.#hand] as CacheEntry;
      if (candidate.wasUsed) candidate.wasUsed = false;
      else this.evict(candidate);
    }
    entry.slot = entries.push(entry) - 1;
  }

  evict(entry: CacheEntry): void {
    if (entry.slot < 0) return;
    const last = this.#entries.pop() as CacheEntry;
    if (last !== entry) this.#entries[(last.slot = entry.slot)] = last;
    entry.slot = -1;
    this.bytes -= entry.size + ENTRY_OVERHEAD;
    entry.evicted();
  }

  /** A buffer of at least this size, with undefined content. */
  takeBuffer(size: number): ArrayBufferLike {
    const spare = this.#spare;
    for (let i = spare.length - 1; i >= 0; i--) {
      const { byteLength } = spare[i] as ArrayBufferLike;
      if (byteLength >= size && byteLength <= 1.5 * size)
        return spare.splice(i, 1)[0] as ArrayBufferLike;
    }
    return new ArrayBuffer(size);
  }

  returnBuffer(buffer: ArrayBufferLike): void {
    if (this.#spare.push(buffer) > MAX_SPARE_BUFFERS) this.#spare.shift();
  }
}
