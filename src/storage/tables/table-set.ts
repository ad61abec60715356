/** The paged tables of one log: creates, writes, rebuilds and deletes their files. */
import { effort, errorOf } from "../../core/index.ts";
import { type Disk, onDiskFailure, StorageError } from "../disk.ts";
import type { LogState } from "../log-state.ts";
import { LENGTH, OFFSET, REMOVED, type Segment } from "../segment.ts";
import type { Steps } from "../steps.ts";
import type { IndexFiles } from "./index-space.ts";
import { PagedTable, type TableHome } from "./paged-table.ts";
import { rebuildRows } from "./rebuild.ts";
import type { TableCache } from "./table-cache.ts";
import { isTableName, type PageRows, TableFile, type TableShape } from "./table-file.ts";
import type { TableOwner } from "./table-owner.ts";

/** A page has 256 rows, and fewer if segments are small. */
const MAX_SHIFT = 8;

const ignore = (): void => {};

/** Every paged table comes from a `TableSet`. */
export const tableOf = (segment: Segment): PagedTable | null => segment.paged as PagedTable | null;

export class TableSet implements TableHome, IndexFiles {
  readonly cache: TableCache;
  readonly disk: Disk;
  /** The files that the checkpoint names. They outlive their segments. */
  pinned: ReadonlySet<TableFile> = new Set();
  readonly #state: LogState;
  readonly #owner: TableOwner;
  /** The checkpoint must be replaced or deleted. Unless `isRepaired`, the tables are incomplete. */
  readonly #outdated: (isRepaired: boolean) => void;
  readonly #tables = new Set<PagedTable>();
  readonly #files = new Set<TableFile>();
  readonly #beyondRepair = new WeakSet<TableFile>();
  /** The paths that are still to be deleted. */
  readonly #obsolete = new Set<string>();
  #hasWarned = false;

  constructor(
    state: LogState,
    cache: TableCache,
    owner: TableOwner,
    outdated: (isRepaired: boolean) => void,
  ) {
    this.#state = state;
    this.cache = cache;
    this.disk = state.disk;
    this.#owner = owner;
    this.#outdated = outdated;
  }

  get unwrittenBytes(): number {
    return [...this.#files].reduce((sum, file) => sum + file.unwrittenBytes, 0);
  }

  get writtenBytes(): number {
    return [...this.#files].reduce((sum, file) => sum + file.size - file.unwrittenBytes, 0);
  }

  giveUp(wanted: number, limit: number): number {
    const { host, index, options } = this.#state;
    if (this.pinned.size > 0) this.#outdated(true);
    let freed = 0;
    // The oldest tables leave the disk soon with their segments.
    for (const segment of index.segments.toReversed()) {
      const file = tableOf(segment)?.file;
      if (file === undefined) continue;
      if (freed >= wanted || freed + file.size > limit) break;
      if (file.moveToMemory()) freed += file.size;
    }
    if (freed === 0 || this.#hasWarned) return freed;
    this.#hasWarned = true;
    const text = `Storage of ${options.label} moves index files into memory, because the disk is nearly full`;
    host.log("warn", `${text}. Until there is room, a start reads all its messages`);
    return freed;
  }

  /** Whether a table file exists for a segment file of this name and size. */
  describes({ name, size }: Segment): boolean {
    return [...this.#files].some((one) => one.segmentSize === size && one.segmentName === name);
  }

  /** Gives a segment its table. */
  attach(segment: Segment, file: TableFile, removedRows?: Uint8Array): PagedTable {
    const table = new PagedTable(this, segment, file, removedRows);
    this.#files.add(file);
    this.#tables.add(table);
    segment.usePages(table);
    return table;
  }

  /** Moves a segment's rows from memory into a file. Returns the array that had them. */
  pageOut(segment: Segment, mayBlock = false): Int32Array {
    if (!segment.isLoaded) this.#state.reload(segment);
    const { table: cells, seqs, stride, firstLive, count, live } = segment;
    const shift = Math.min(MAX_SHIFT, Math.floor(Math.log2(this.#state.segmentBytes) / 2) - 2);
    const file = this.#create(segment, { cells, seqs }, Math.max(1, shift));
    const table = this.attach(segment, file);
    for (let row = live < count - firstLive ? firstLive : count; row < count; row++)
      if (cells[row * stride + LENGTH] === REMOVED) table.markRemoved(row);
    effort.steps += count >> 1;
    if (this.#mayWrite(file)) file.write(ignore, mayBlock);
    return cells;
  }

  /** Reverses `pageOut` for a table without patches. It uses `spare` if that is large enough. */
  pageIn(table: PagedTable, spare: Int32Array): void {
    const { segment, file } = table;
    const { count, stride } = segment;
    const cells = spare.length >= count * stride ? spare : new Int32Array(count * stride);
    const seqs = file.isSparse ? new Float64Array(count) : null;
    if (!file.readAll({ cells, seqs })) this.rebuild(table).readAll({ cells, seqs });
    for (let row = 0; row < count; row++)
      if (!segment.isLive(row)) cells[row * stride + LENGTH] = REMOVED;
    Object.assign(segment, { paged: null, table: cells, seqs });
    if (file.isWriting) return;
    this.#release(table);
    this.#files.delete(file);
    this.discard(file.path);
  }

  rebuild(table: PagedTable): TableFile {
    const { host, options } = this.#state;
    const { segment, file } = table;
    const place = `Storage of ${options.label}: ${this.disk.describe(file.path)}`;
    const isKnown = this.#beyondRepair.has(file);
    const rows = isKnown ? null : rebuildRows(this.#state, table, this.#owner.rowFiller());
    if (rows === null) {
      const text = `${place} and its segment are both damaged; restart the server to repair them`;
      if (!isKnown) host.log("error", text);
      this.#beyondRepair.add(file);
      this.#outdated(false);
      throw new StorageError("unreadable", text);
    }
    host.log("warn", `${place} was damaged, and is rebuilt from its segment`);
    effort.steps += 8 * segment.count;
    const unknown: number[] = [];
    for (let row = segment.firstLive; row < segment.count; row++) {
      if (rows.cells[row * segment.stride + OFFSET] === 0 && segment.isLive(row))
        unknown.push(rows.seqs?.[row] ?? segment.base + row);
    }
    if (unknown.length > 0) host.defer(() => this.#owner.loseUnknown(unknown));
    this.#outdated(true);
    return this.#create(segment, rows, file.shift);
  }

  /** Returns the tables that have patches for `writePatches`. */
  freezePatches(): PagedTable[] {
    return [...this.#tables].filter((table) => table.freezePatches());
  }

  /** The log must have been synced since the freeze, so that no crash can undo a patch's cause. */
  *writePatches(tables: readonly PagedTable[]): Steps {
    for (const table of tables) {
      while (table.file.isWriting) yield (done) => table.file.write(done);
      // Compaction may have replaced the segment's file, from which a damaged page would be rebuilt.
      if (!this.#state.index.segments.includes(table.segment)) continue;
      table.applyFrozen();
      if (this.#mayWrite(table.file)) yield (done) => table.file.write(done);
    }
  }

  /** For recovery. A crash discards the files that are not pinned, so they need no sync first. */
  writePatchesBlocking(): void {
    for (const table of this.freezePatches()) {
      if (this.pinned.has(table.file) || table.file.isWriting) continue;
      table.applyFrozen();
      if (this.#mayWrite(table.file)) table.file.write(ignore, true);
    }
  }

  /** Frees a file's space at once, and leaves its deletion to `tidy`. */
  discard(path: string): void {
    this.discardLater(path);
    try {
      if (this.disk.size(path) > 0) this.disk.truncate(path, 0);
    } catch (error) {
      onDiskFailure(error, null);
    }
  }

  /** Leaves a file untouched until `tidy`. */
  discardLater(path: string): void {
    this.#obsolete.add(path);
  }

  /**
   * Deletes the files that nothing needs, and repeats the writes that have failed. A table that cannot be
   * deleted waits for the next call. Only a checkpoint's file fails the call, because the next one needs its name.
   */
  *tidy(): Steps {
    const current = new Set(this.#state.index.segments.map(tableOf));
    for (const table of this.#tables) if (!current.has(table)) this.#release(table);
    const used = new Set([...this.#tables].map(({ file }) => file));
    for (const file of this.#files) {
      if (used.has(file) || this.pinned.has(file) || file.isWriting) continue;
      this.#files.delete(file);
      if (file.size > 0) this.#obsolete.add(file.path);
    }
    let failure: unknown = null;
    for (const path of this.#obsolete) {
      try {
        yield (done) => this.disk.remove(path, done);
        this.#obsolete.delete(path);
      } catch (error) {
        if (!isTableName(path.slice(path.lastIndexOf("/") + 1))) failure ??= error;
      }
    }
    for (const file of used) {
      if (file.isWritten) continue;
      if (!this.#mayWrite(file)) break;
      yield (done) => file.write(done);
    }
    if (failure !== null) throw errorOf(failure);
  }

  /** Frees the memory, and calls back once no write is in flight. */
  stop(done: () => void): void {
    for (const table of this.#tables) this.#release(table);
    const busy = [...this.#files].find(({ isWriting }) => isWriting);
    if (busy === undefined) done();
    else busy.write(() => this.stop(done));
  }

  /** Replaced pages need no further space. */
  #mayWrite({ unwrittenBytes }: TableFile): boolean {
    return unwrittenBytes === 0 || this.cache.space.mayWrite(this.#state, unwrittenBytes);
  }

  #release(table: PagedTable): void {
    table.release();
    this.#tables.delete(table);
  }

  #create(segment: Segment, rows: PageRows, shift: number): TableFile {
    const token = Math.floor(this.#state.host.random() * 2 ** 32);
    const shape: TableShape = { token, shift, isSparse: rows.seqs !== null };
    const file = new TableFile(this.#state, this.cache, segment, shape);
    file.fill(rows);
    this.#files.add(file);
    return file;
  }
}
