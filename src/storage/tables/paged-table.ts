/**
 * HOT PATH. The table of a closed segment, read from its file page by page.
 *
 * Removals and changed cells (patches) are kept beside the pages, so evicting a page needs no write.
 */
import { effort } from "../../core/index.ts";
import { NO_BYTES } from "../bytes.ts";
import { type Disk, onDiskFailure } from "../disk.ts";
import type { Segment, SegmentPages } from "../segment.ts";
import { Patches } from "./patches.ts";
import { RemovedRows } from "./removed-rows.ts";
import type { CacheEntry, TableCache } from "./table-cache.ts";
import type { PageRows, TableFile } from "./table-file.ts";

/** The effort of reading a page from the system's cache, and from the device. */
const READ_EFFORT = 128;
const SLOW_READ_EFFORT = 4096;

export interface TableHome {
  readonly cache: TableCache;
  readonly disk: Disk;
  /** Returns a replacement for the table's damaged file. Throws if the segment cannot be read. */
  rebuild(table: PagedTable): TableFile;
}

class Page implements CacheEntry, PageRows {
  readonly size: number;
  slot = -1;
  wasUsed = true;
  readonly cells: Int32Array;
  readonly seqs: Float64Array | null;
  readonly number: number;
  readonly #table: PagedTable;

  constructor(table: PagedTable, number: number, { cells, seqs }: PageRows) {
    this.#table = table;
    this.number = number;
    this.cells = cells;
    this.seqs = seqs;
    this.size = cells.buffer.byteLength;
  }

  evicted(): void {
    this.#table.forget(this);
  }
}

const NO_PAGES: (Page | null)[] = [];

export class PagedTable implements SegmentPages {
  readonly segment: Segment;
  readonly isSparse: boolean;
  readonly rowMask: number;
  file: TableFile;

  readonly #home: TableHome;
  readonly #shift: number;
  #pages = NO_PAGES;
  #loaded = 0;
  /** The first sequence of each page of a sparse table, or 0 if it was not needed yet. */
  #firstSeqs: Float64Array | null = null;
  /** The last record that `rowFrom` has found. One operation looks it up several times. */
  #foundSeq = -1;
  #foundRow = -1;
  #removed: RemovedRows | null = null;
  #patches: Patches | null = null;
  /** Older patches, which may be written once the log is synced. */
  #frozen: Patches | null = null;

  constructor(home: TableHome, segment: Segment, file: TableFile, removed = NO_BYTES) {
    this.#home = home;
    this.segment = segment;
    this.file = file;
    this.isSparse = file.isSparse;
    this.#shift = file.shift;
    this.rowMask = (1 << file.shift) - 1;
    if (removed.length > 0) this.#removed = new RemovedRows(home.cache, segment.count, removed);
  }

  get removedRows(): Uint8Array {
    return this.#removed?.packed ?? NO_BYTES;
  }

  cellsOf(row: number): Int32Array {
    return this.#page(row >> this.#shift).cells;
  }

  seqOf(row: number): number {
    if (row === this.#foundRow) return this.#foundSeq;
    return (this.#page(row >> this.#shift).seqs as Float64Array)[row & this.rowMask] as number;
  }

  rowFrom(seq: number): number {
    if (seq === this.#foundSeq) return this.#foundRow;
    if (seq > this.segment.last) return this.segment.count;
    const firsts = (this.#firstSeqs ??= new Float64Array(this.file.pages));
    let low = 0;
    for (let high = firsts.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if ((firsts[middle] ||= this.seqOf(middle << this.#shift)) <= seq) low = middle;
      else high = middle - 1;
    }
    const seqs = this.#page(low).seqs as Float64Array;
    // Gaps are usually spread evenly, so this touches less memory than a binary search.
    const start = firsts[low] || this.segment.base;
    const end = low + 1 < firsts.length ? (firsts[low + 1] as number) : this.segment.last + 1;
    let at = Math.floor(((seq - start) / (end - start)) * seqs.length) | 0;
    while (at > 0 && (seqs[at - 1] as number) >= seq) at--;
    while (at < seqs.length && (seqs[at] as number) < seq) at++;
    const row = (low << this.#shift) + at;
    if (at === seqs.length || seqs[at] !== seq) return row;
    this.#foundSeq = seq;
    return (this.#foundRow = row);
  }

  isRemoved(row: number): boolean {
    return this.#removed !== null && this.#removed.has(row);
  }

  markRemoved(row: number): void {
    (this.#removed ??= new RemovedRows(this.#home.cache, this.segment.count, NO_BYTES)).add(row);
  }

  patch(seq: number, column: number, value: number): void {
    const { segment } = this;
    const row = this.isSparse ? this.#findRow(seq) : seq - segment.base;
    if (row < 0 || row >= segment.count) return;
    const number = row >> this.#shift;
    const at = (row & this.rowMask) * segment.stride + column;
    const page = this.#loaded === 0 ? null : this.#pages[number];
    if (page) page.cells[at] = value;
    (this.#patches ??= new Patches(this.file)).add(row, at, value);
    this.#home.cache.patches++;
  }

  /** Selects the present patches of live rows for `applyFrozen`. Returns whether there are any. */
  freezePatches(): boolean {
    this.#patches?.each((row, at, value) => {
      if (this.segment.isLive(row)) (this.#frozen ??= new Patches(this.file)).add(row, at, value);
      else this.#home.cache.patches--;
    });
    this.#patches = null;
    return this.#frozen !== null;
  }

  /** Moves the frozen patches into the file's next write. No write may be in flight. */
  applyFrozen(): void {
    const buffer = new ArrayBuffer(this.file.pageBytes);
    for (const number of this.#frozen?.pages ?? []) {
      const rows = this.#read(number, buffer);
      // Reading may have rebuilt the file.
      this.file.replace(number, rows);
    }
    this.#home.cache.patches -= this.#frozen?.count ?? 0;
    this.#frozen = null;
  }

  /** Frees the table's share of the cache, and discards its patches. */
  release(): void {
    const { cache } = this.#home;
    for (const page of this.#pages) if (page !== null) cache.evict(page);
    if (this.#removed !== null) cache.evict(this.#removed);
    cache.patches -= (this.#patches?.count ?? 0) + (this.#frozen?.count ?? 0);
    this.#patches = this.#frozen = null;
  }

  /** The cache has evicted a page. */
  forget(page: Page): void {
    this.#pages[page.number] = null;
    if (--this.#loaded === 0) this.#pages = NO_PAGES;
    this.#home.cache.returnBuffer(page.cells.buffer);
  }

  /** -1 if there is no such row, or if the disk fails. */
  #findRow(seq: number): number {
    try {
      const row = this.segment.rowFrom(seq);
      return row < this.segment.count && this.seqOf(row) === seq ? row : -1;
    } catch (error) {
      return onDiskFailure(error, -1);
    }
  }

  #page(number: number): Page {
    const page = (this.#loaded === 0 ? null : this.#pages[number]) ?? this.#load(number);
    page.wasUsed = true;
    return page;
  }

  #load(number: number): Page {
    const { cache, disk } = this.#home;
    const page = new Page(this, number, this.#read(number, cache.takeBuffer(this.file.pageBytes)));
    effort.steps += disk.mayBlockOnRead() ? SLOW_READ_EFFORT : READ_EFFORT;
    this.#patches?.applyTo(number, page.cells);
    cache.add(page);
    if (this.#loaded++ === 0) this.#pages = Array<Page | null>(this.file.pages).fill(null);
    return (this.#pages[number] = page);
  }

  /** A page of the file, with its frozen patches. */
  #read(number: number, buffer: ArrayBufferLike): PageRows {
    let rows = this.file.read(number, buffer);
    if (rows === null) {
      this.file = this.#home.rebuild(this);
      rows = this.file.read(number, buffer) as PageRows;
    }
    this.#frozen?.applyTo(number, rows.cells);
    return rows;
  }
}
