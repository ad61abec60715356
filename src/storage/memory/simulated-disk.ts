/**
 * A disk for tests, with the faults of real ones: slow operations, no space or inodes, a read-only
 * mount, flipped bits, unreadable sectors, failed syncs that drop their sectors, and power failures
 * that tear writes and lose unsynced sectors and names.
 */
import { NO_BYTES } from "../bytes.ts";
import { StorageError, type Completion, type ReadCompletion, type StorageHost } from "../disk.ts";
import { MemoryDisk, MemoryFile } from "./memory-disk.ts";

const SECTOR_BYTES = 512;
/** Reads fail in units of this size. */
const PAGE_BYTES = 4096;

const readOnly = (): StorageError => new StorageError("io", "read-only file system");
const full = (): StorageError => new StorageError("full", "no space left on device");

/** A change of names that no folder sync has made durable yet. */
interface NameChange {
  readonly folder: string;
  readonly paths: readonly (readonly [string, MemoryFile | null])[];
}

const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

function contentOf(file: MemoryFile): Uint8Array {
  const bytes = new Uint8Array(file.size);
  file.read(0, bytes);
  return bytes;
}

export class SimulatedDisk extends MemoryDisk {
  override readonly isVolatile = false;
  readonly overwritesCheaply = true;
  /** Writes fail once the files together would exceed this size. */
  capacity = Infinity;
  /** The number of inodes. */
  maxFiles = Infinity;
  isReadOnly = false;
  /** Fails each read, as a disconnected device does. */
  failsReads = false;
  /** The longest delays. A write with no delay completes before `write` returns. */
  writeDelay = 0;
  readDelay = 0;
  syncDelay = 1;
  /**
   * Fails each fsync of a file, as a dying device does. As on Linux, the unsynced sectors stay in the
   * cache, also after `kill`, and no later sync stores them. As on ext4, overwriting them does not help.
   */
  failsSyncs = false;
  /** `blockingReads` counts the calls of `read` while there is a `readDelay`. */
  readonly counts = { writes: 0, syncs: 0, blockingReads: 0 };

  #host: StorageHost;
  #durableNames = new Map<string, MemoryFile>();
  #nameChanges: NameChange[] = [];
  #durableContent = new WeakMap<MemoryFile, Uint8Array>();
  readonly #badPages = new WeakMap<MemoryFile, readonly number[]>();
  /** The start of each sector that a failed sync has dropped. */
  readonly #dropped = new WeakMap<MemoryFile, Set<number>>();
  #inFlight = new Set<{ file: MemoryFile; position: number; bytes: Uint8Array }>();
  /** Operations of a process that has crashed never complete. */
  #generation = 0;

  constructor(host: StorageHost) {
    super();
    this.#host = host;
  }

  get usedBytes(): number {
    return [...this.files.values()].reduce((sum, file) => sum + file.size, 0);
  }

  override freeBytes(): number {
    return this.capacity === Infinity ? Infinity : Math.max(0, this.capacity - this.usedBytes);
  }

  totalBytes(): number {
    return this.capacity;
  }

  /** All files, in no particular order. */
  paths(): string[] {
    return [...this.files.keys()];
  }

  override read(path: string, position: number, into: Uint8Array): number {
    if (this.readDelay > 0) this.counts.blockingReads++;
    const file = this.existing(path);
    const end = Math.min(position + into.length, file.size);
    const isBad = (start: number): boolean => start < end && position < start + PAGE_BYTES;
    if (this.failsReads || this.#badPages.get(file)?.some(isBad) === true) {
      throw new StorageError("unreadable", "input/output error");
    }
    return file.read(position, into);
  }

  override mayBlockOnRead(): boolean {
    return this.readDelay > 0;
  }

  override readInBackground(
    path: string,
    position: number,
    into: Uint8Array,
    done: ReadCompletion,
  ): void {
    this.#later(this.readDelay, () => {
      // The inherited method calls `read`, which must not count here.
      if (this.readDelay > 0) this.counts.blockingReads--;
      super.readInBackground(path, position, into, done);
    });
  }

  override truncate(path: string, size: number): void {
    if (this.isReadOnly) throw readOnly();
    super.truncate(path, size);
    const dropped = this.#dropped.get(this.existing(path));
    for (const at of dropped ?? []) if (at + SECTOR_BYTES > size) dropped?.delete(at);
  }

  override write(path: string, position: number, bytes: Uint8Array, done: Completion): void {
    this.counts.writes++;
    const isNew = !this.files.has(path);
    if (this.isReadOnly) return done(readOnly());
    if (isNew && this.files.size >= this.maxFiles) return done(full());
    const write = { file: this.created(path), position, bytes };
    if (isNew) this.#nameChanges.push({ folder: parentOf(path), paths: [[path, write.file]] });
    const complete = (): void => {
      this.#inFlight.delete(write);
      const room = Math.max(0, write.file.size + this.freeBytes() - position);
      write.file.write(position, bytes.subarray(0, room));
      done(room < bytes.length ? full() : null);
    };
    if (this.writeDelay === 0) return complete();
    this.#inFlight.add(write);
    this.#later(this.writeDelay, complete);
  }

  override sync(path: string, done: Completion): void {
    this.counts.syncs++;
    const file = this.files.get(path);
    const content = file === undefined ? null : contentOf(file);
    this.#later(this.syncDelay, () => {
      if (file !== undefined && content !== null) this.#writeBack(file, content);
      done(this.failsSyncs ? new StorageError("io", "input/output error") : null);
    });
  }

  override syncBlocking(path: string): void {
    this.counts.syncs++;
    const file = this.existing(path);
    this.#writeBack(file, contentOf(file));
    if (this.failsSyncs) throw new StorageError("io", "input/output error");
  }

  hasDroppedWrites(path: string): boolean {
    const file = this.files.get(path);
    return file !== undefined && (this.#dropped.get(file)?.size ?? 0) > 0;
  }

  /** The system evicts the sectors that failed syncs have dropped, so reads return what the device has. */
  evictDropped(): void {
    for (const file of this.files.values()) {
      file.write(0, this.#withoutDropped(file, contentOf(file)));
      this.#dropped.delete(file);
    }
  }

  override syncFolder(folder: string, done: Completion): void {
    const covers = (change: NameChange): boolean => `${folder}/`.startsWith(`${change.folder}/`);
    const last = this.#nameChanges.findLast((change) => covers(change) || change.folder === "");
    this.#later(this.syncDelay, () => {
      // Like a file system with a journal, this disk commits changes of names in order.
      this.#commitNames(last === undefined ? 0 : this.#nameChanges.indexOf(last) + 1);
      done(null);
    });
  }

  override rename(from: string, to: string): void {
    if (this.isReadOnly) throw readOnly();
    const paths = this.within(from).flatMap((path) => [
      [path, null] as const,
      [to + path.slice(from.length), this.existing(path)] as const,
    ]);
    super.rename(from, to);
    this.#nameChanges.push({ folder: parentOf(to), paths });
  }

  override remove(path: string, done: Completion): void {
    if (this.isReadOnly) return done(readOnly());
    const paths = this.within(path).map((inner) => [inner, null] as const);
    this.#nameChanges.push({ folder: parentOf(path), paths });
    super.remove(path, done);
  }

  /** Makes the 4 KiB around a position unreadable, for as long as the file exists. */
  breakSector(path: string, position: number): void {
    const file = this.existing(path);
    const start = position - (position % PAGE_BYTES);
    this.#badPages.set(file, [...(this.#badPages.get(file) ?? []), start]);
  }

  /** Flips one bit of a file, on the device and in the cache. */
  flipBit(path: string, position: number, bit = 0): void {
    const file = this.existing(path);
    const byte = new Uint8Array(1);
    file.read(position, byte);
    byte[0] = (byte[0] ?? 0) ^ (1 << bit);
    file.write(position, byte);
    const durable = this.#durableContent.get(file);
    if (durable !== undefined && position < durable.length) durable.set(byte, position);
  }

  /** The process dies. Completed writes stay in the cache, and those in flight are torn. */
  kill(nextHost = this.#host): void {
    for (const { file, position, bytes } of this.#inFlight) {
      file.write(position, bytes.subarray(0, this.#below(bytes.length + 1)));
    }
    this.#inFlight.clear();
    this.#generation++;
    this.#host = nextHost;
  }

  /** The machine loses power. Each unsynced sector and change of names may or may not survive. */
  powerOff(nextHost = this.#host): void {
    this.kill(nextHost);
    this.#commitNames(this.#below(this.#nameChanges.length + 1));
    this.#nameChanges = [];
    this.files = new Map();
    for (const [path, file] of this.#durableNames) this.files.set(path, this.#survivor(file));
    this.#durableNames = new Map(this.files);
  }

  #writeBack(file: MemoryFile, content: Uint8Array): void {
    if (!this.failsSyncs)
      return void this.#durableContent.set(file, this.#withoutDropped(file, content));
    const durable = this.#durableContent.get(file);
    const dropped = this.#dropped.get(file) ?? new Set();
    for (let at = 0; at < content.length; at++)
      if (content[at] !== durable?.[at]) dropped.add(at - (at % SECTOR_BYTES));
    this.#dropped.set(file, dropped);
  }

  /** Puts the device's version of each dropped sector into `content`. */
  #withoutDropped(file: MemoryFile, content: Uint8Array): Uint8Array {
    const durable = this.#durableContent.get(file) ?? NO_BYTES;
    for (const at of this.#dropped.get(file) ?? []) {
      const sector = content.subarray(at, at + SECTOR_BYTES).fill(0);
      sector.set(durable.subarray(at, at + sector.length));
    }
    return content;
  }

  #survivor(file: MemoryFile): MemoryFile {
    const before = this.#durableContent.get(file) ?? NO_BYTES;
    const after = this.#withoutDropped(file, contentOf(file));
    const sizes = [
      before.length,
      after.length,
      before.length + this.#below(after.length - before.length),
    ];
    const bytes = new Uint8Array(sizes[this.#below(sizes.length)] ?? 0);
    const keptShare = [0, 0.5, 0.9, 1][this.#below(4)] ?? 0;
    bytes.set(before.subarray(0, bytes.length));
    for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
      const end = Math.min(at + SECTOR_BYTES, bytes.length);
      if (this.#host.random() < keptShare) bytes.set(after.subarray(at, end), at);
    }
    const survivor = new MemoryFile();
    survivor.write(0, bytes);
    this.#durableContent.set(survivor, bytes);
    this.#badPages.set(survivor, this.#badPages.get(file) ?? []);
    return survivor;
  }

  #commitNames(count: number): void {
    for (const { paths } of this.#nameChanges.splice(0, count)) {
      for (const [path, file] of paths) {
        if (file === null) this.#durableNames.delete(path);
        else this.#durableNames.set(path, file);
      }
    }
  }

  #below(limit: number): number {
    return Math.floor(this.#host.random() * limit);
  }

  #later(maxDelay: number, task: () => void): void {
    const generation = this.#generation;
    this.#host.after(this.#host.random() * maxDelay, () => {
      if (generation === this.#generation) task();
    });
  }
}
