/**
 * HOT PATH. The file with the table of one closed segment. Each page has its own checksum, so it can
 * be read or replaced alone. `docs/internals/formats.md` has the layout.
 */
import { NO_BYTES, viewOf } from "../bytes.ts";
import { xxh32 } from "../checksum.ts";
import {
  type Completion,
  onDiskFailure,
  onHintFailure,
  startOrFail,
  type StorageError,
} from "../disk.ts";
import type { LogState } from "../log-state.ts";
import { LENGTH, OFFSET, type Segment } from "../segment.ts";
import type { TableCache } from "./table-cache.ts";

const VERSION = 1;
const PAGE_HEADER_BYTES = 8;
const FILE_NAME = /^\d{10}-[0-9a-f]{8}\.idx$/;

export const isTableName = (name: string): boolean => FILE_NAME.test(name);

export interface TableShape {
  /** A random number that names the file and seeds its checksums. */
  readonly token: number;
  /** A page has `1 << shift` rows. */
  readonly shift: number;
  /** Whether the pages list their rows' sequences. */
  readonly isSparse: boolean;
}

export interface PageRows {
  readonly cells: Int32Array;
  readonly seqs: Float64Array | null;
}

export class TableFile implements TableShape {
  readonly token: number;
  readonly shift: number;
  readonly isSparse: boolean;
  readonly name: string;
  readonly path: string;
  /** The segment file that this table describes. */
  readonly segmentName: string;
  readonly segmentSize: number;
  readonly pages: number;
  /** The stored size of each page but the last. */
  readonly pageBytes: number;
  readonly size: number;
  isSynced = true;

  readonly #state: LogState;
  readonly #cache: TableCache;
  readonly #rows: number;
  readonly #stride: number;
  /** The segment as the checkpoint describes it. Null if this run has made the table. */
  #described: Segment | null = null;
  /** The whole content, until it is written. */
  #image: Uint8Array | null = null;
  /** Replaced pages, until they are written. */
  #replaced: Map<number, Uint8Array> | null = null;
  /** Null unless a write is in flight. */
  #waiters: Completion[] | null = null;

  constructor(state: LogState, cache: TableCache, segment: Segment, shape: TableShape) {
    this.#state = state;
    this.#cache = cache;
    this.#rows = segment.count;
    this.#stride = segment.stride;
    this.token = shape.token;
    this.shift = shape.shift;
    this.isSparse = shape.isSparse;
    this.name = `${segment.name.slice(0, 11)}${shape.token.toString(16).padStart(8, "0")}.idx`;
    this.path = state.pathOf(this.name);
    this.segmentName = segment.name;
    this.segmentSize = segment.size;
    this.pages = Math.ceil(segment.count / (1 << shape.shift));
    const overhead = PAGE_HEADER_BYTES + (state.codec.cipher?.seal("", NO_BYTES).length ?? 0);
    this.pageBytes = overhead + (this.#rowBytes << shape.shift);
    this.size = this.pages * overhead + segment.count * this.#rowBytes;
  }

  /** A file of an earlier run. Its pages are checked against the checkpoint's segment. */
  static saved(state: LogState, cache: TableCache, segment: Segment, shape: TableShape): TableFile {
    const file = new TableFile(state, cache, segment, shape);
    file.#described = segment;
    return file;
  }

  get isWritten(): boolean {
    return this.#image === null && this.#replaced === null;
  }

  /** The size of the table if only memory has it, and otherwise 0. */
  get unwrittenBytes(): number {
    return this.#image?.length ?? 0;
  }

  get isWriting(): boolean {
    return this.#waiters !== null;
  }

  /** Copies the rows of the whole segment. */
  fill({ cells, seqs }: PageRows): void {
    if (this.pages === 0) return;
    // The margin lets the next table reuse the buffer.
    const capacity = this.size + (-this.size & ((256 << this.shift) - 1));
    const image = new Uint8Array(this.#cache.takeBuffer(capacity), 0, this.size);
    for (let page = 0; page < this.pages; page++) {
      const [from, to] = [page << this.shift, (page << this.shift) + this.#rowsOf(page)];
      const rows = {
        cells: cells.subarray(from * this.#stride, to * this.#stride),
        seqs: seqs?.subarray(from, to) ?? null,
      };
      this.#encode(page, rows, this.#slotIn(image, page));
    }
    this.#image = image;
  }

  /** Reads a page into `buffer`. Null if it is damaged, missing or unreadable. */
  read(page: number, buffer: ArrayBufferLike = new ArrayBuffer(this.pageBytes)): PageRows | null {
    const bytes = new Uint8Array(buffer, 0, this.#sizeOf(page));
    if (!this.#fetch(page, bytes)) return null;
    const view = new DataView(buffer);
    if (view.getInt32(0, true) !== this.#checksum(page, view, bytes.length)) return null;
    const { cipher } = this.#state.codec;
    if (cipher !== null) {
      const plain = cipher.open(this.name, bytes.subarray(PAGE_HEADER_BYTES));
      if (plain === null) return null;
      bytes.set(plain, PAGE_HEADER_BYTES);
    }
    const rows = this.#rowsOf(page);
    const seqs = this.isSparse ? new Float64Array(buffer, PAGE_HEADER_BYTES, rows) : null;
    const start = PAGE_HEADER_BYTES + (seqs?.byteLength ?? 0);
    const result = { cells: new Int32Array(buffer, start, rows * this.#stride), seqs };
    return this.#isPossible(page, result) ? result : null;
  }

  /** Copies the intact pages into the rows of the whole segment. Returns whether all are intact. */
  readAll(into: PageRows | null): boolean {
    const buffer = new ArrayBuffer(this.pageBytes);
    let isIntact = true;
    for (let page = 0; page < this.pages; page++) {
      const rows = this.read(page, buffer);
      if (rows === null) isIntact = false;
      else into?.cells.set(rows.cells, (page << this.shift) * this.#stride);
      if (rows?.seqs) into?.seqs?.set(rows.seqs, page << this.shift);
    }
    return isIntact;
  }

  /** Empties the file, and keeps its content in memory for a later `write`. False if that is not possible now. */
  moveToMemory(): boolean {
    const { disk } = this.#state;
    if (!this.isWritten || this.size === 0) return false;
    try {
      const image = new Uint8Array(this.size);
      // Missing pages fail their checksums, and are then rebuilt.
      disk.read(this.path, 0, image);
      disk.truncate(this.path, 0);
      this.#image = image;
      return true;
    } catch (error) {
      return onDiskFailure(error, false);
    }
  }

  /** Changes a page for the next `write`. No write may be in flight. */
  replace(page: number, rows: PageRows): void {
    if (this.#image !== null) return this.#encode(page, rows, this.#slotIn(this.#image, page));
    const bytes = new Uint8Array(this.#sizeOf(page));
    this.#encode(page, rows, bytes);
    (this.#replaced ??= new Map()).set(page, bytes);
  }

  /** Writes what the file lacks, or joins the write in flight. After an error, it stays in memory. */
  write(done: Completion, mayBlock = false): void {
    if (this.isWritten) return done(null);
    if (this.#waiters !== null) return void this.#waiters.push(done);
    const waiters = (this.#waiters = [done]);
    const parts = this.#replaced ?? new Map([[0, this.#image as Uint8Array]]);
    const { disk } = this.#state;
    let left = parts.size;
    let failure: StorageError | null = null;
    const wrote: Completion = (error) => {
      failure ??= error;
      if (--left > 0) return;
      if (failure === null) {
        if (this.#image !== null) this.#cache.returnBuffer(this.#image.buffer);
        this.#image = this.#replaced = null;
      }
      this.isSynced = false;
      this.#waiters = null;
      for (const waiter of waiters) waiter(failure);
    };
    for (const [page, bytes] of parts)
      startOrFail(
        (ended) => disk.write(this.path, page * this.pageBytes, bytes, ended, mayBlock),
        wrote,
      );
  }

  get #rowBytes(): number {
    return 4 * this.#stride + (this.isSparse ? 8 : 0);
  }

  #rowsOf(page: number): number {
    return Math.min(1 << this.shift, this.#rows - (page << this.shift));
  }

  #sizeOf(page: number): number {
    return Math.min(this.pageBytes, this.size - page * this.pageBytes);
  }

  #slotIn(image: Uint8Array, page: number): Uint8Array {
    return image.subarray(page * this.pageBytes, (page + 1) * this.pageBytes);
  }

  /** A live row that points outside its segment would make a read remove an intact record as damaged. */
  #isPossible(page: number, { cells, seqs }: PageRows): boolean {
    const segment = this.#described;
    // The removed rows are known only once the table is attached.
    if (segment === null || segment.paged === null) return true;
    const { size, base, last, liveBytes } = segment;
    for (let row = 0, at = 0; at < cells.length; row++, at += this.#stride) {
      const offset = cells[at + OFFSET] as number;
      const length = cells[at + LENGTH] as number;
      const seq = seqs === null ? base : (seqs[row] as number);
      const fits = offset > 0 && offset <= size && length >= 0 && length <= liveBytes;
      if (!(fits && seq >= base && seq <= last) && segment.isLive((page << this.shift) + row))
        return false;
    }
    return true;
  }

  #checksum(page: number, view: DataView, length: number): number {
    return xxh32(view, 4, length, this.token ^ page);
  }

  #fetch(page: number, into: Uint8Array): boolean {
    const held = this.#image === null ? this.#replaced?.get(page) : this.#slotIn(this.#image, page);
    if (held !== undefined) {
      into.set(held);
      return true;
    }
    try {
      return this.#state.disk.read(this.path, page * this.pageBytes, into) === into.length;
    } catch (error) {
      return onHintFailure(error, false);
    }
  }

  #encode(page: number, { cells, seqs }: PageRows, into: Uint8Array): void {
    let end = PAGE_HEADER_BYTES;
    for (const { buffer, byteOffset, byteLength } of seqs === null ? [cells] : [seqs, cells]) {
      into.set(new Uint8Array(buffer, byteOffset, byteLength), end);
      end += byteLength;
    }
    const sealed = this.#state.codec.cipher?.seal(this.name, into.subarray(PAGE_HEADER_BYTES, end));
    if (sealed !== undefined) into.set(sealed, PAGE_HEADER_BYTES);
    const view = viewOf(into);
    view.setInt32(4, VERSION, true);
    view.setInt32(0, this.#checksum(page, view, into.length), true);
  }
}
