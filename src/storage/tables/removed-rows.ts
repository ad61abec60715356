/** HOT PATH. The removed rows of a paged table: a bitmap while it is in the cache, and otherwise runs. */
import { ByteReader, ByteWriter } from "../bytes.ts";
import { eachRange } from "../removals.ts";
import type { CacheEntry, TableCache } from "./table-cache.ts";

export class RemovedRows implements CacheEntry {
  readonly size: number;
  slot = -1;
  wasUsed = false;
  readonly #cache: TableCache;
  #bits: Uint8Array | null = null;
  /** Null if the bitmap has changed. */
  #packed: Uint8Array | null;

  constructor(cache: TableCache, rows: number, packed: Uint8Array) {
    this.#cache = cache;
    this.size = (rows + 7) >> 3;
    this.#packed = packed;
  }

  /** Each run's distance from the one before and its length, or the bitmap if there are many runs. */
  get packed(): Uint8Array {
    return (this.#packed ??= pack(this.#bits as Uint8Array));
  }

  has(row: number): boolean {
    this.wasUsed = true;
    return isSet(this.#bits ?? this.#unpack(), row);
  }

  add(row: number): void {
    set(this.#bits ?? this.#unpack(), row);
    this.#packed = null;
  }

  evicted(): void {
    this.#packed = this.packed;
    this.#bits = null;
  }

  #unpack(): Uint8Array {
    const { packed } = this;
    const bits = new Uint8Array(this.size);
    let end = 0;
    if (packed.length === bits.length) bits.set(packed);
    else {
      eachRange(new ByteReader(packed), (from, to) => {
        for (let row = end + from; row < end + to; row++) set(bits, row);
        end += to;
      });
    }
    this.#cache.add(this);
    return (this.#bits = bits);
  }
}

const isSet = (bits: Uint8Array, row: number): boolean =>
  ((bits[row >> 3] as number) & (1 << (row & 7))) !== 0;

function set(bits: Uint8Array, row: number): void {
  bits[row >> 3] = (bits[row >> 3] as number) | (1 << (row & 7));
}

function pack(bits: Uint8Array): Uint8Array {
  const out = new ByteWriter();
  const rows = 8 * bits.length;
  for (let row = 0, end = 0; row < rows; row++) {
    if (bits[row >> 3] === 0) row |= 7;
    else if (isSet(bits, row)) {
      const start = row;
      while (row < rows && isSet(bits, row)) row++;
      out.varint(start - end).varint(row - start);
      end = row;
      if (2 * out.length >= bits.length) return bits.slice();
    }
  }
  return out.written().slice();
}
