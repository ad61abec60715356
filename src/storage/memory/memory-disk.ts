/** A disk in memory. */
import { NO_BYTES } from "../bytes.ts";
import { StorageError, type Completion, type Disk, type ReadCompletion } from "../disk.ts";

const PAGE_BYTES = 64 * 1024;
/** Enough for two segments of a memory stream. */
const MAX_SPARE_PAGES = 64;

/** Zeroed pages of removed files, for all disks. New buffers would cause full garbage collections. */
const sparePages: Uint8Array[] = [];

/** The content of a file as pages, so that growing it never copies much. */
export class MemoryFile {
  size = 0;
  readonly #pages: Uint8Array[] = [];

  read(position: number, into: Uint8Array): number {
    const length = Math.max(0, Math.min(into.length, this.size - position));
    for (let done = 0; done < length;) {
      const start = (position + done) % PAGE_BYTES;
      const count = Math.min(length - done, PAGE_BYTES - start);
      const page = this.#page(position + done, start + count);
      into.set(page.subarray(start, start + count), done);
      done += count;
    }
    return length;
  }

  write(position: number, bytes: Uint8Array): void {
    for (let done = 0; done < bytes.length;) {
      const start = (position + done) % PAGE_BYTES;
      const count = Math.min(bytes.length - done, PAGE_BYTES - start);
      const part = count === bytes.length ? bytes : bytes.subarray(done, done + count);
      this.#page(position + done, start + count).set(part, start);
      done += count;
    }
    if (bytes.length > 0) this.size = Math.max(this.size, position + bytes.length);
  }

  truncate(size: number): void {
    if (size < this.size) this.write(size, new Uint8Array(this.size - size));
    this.size = size;
  }

  /** Empties the file, and offers its pages to other files. */
  release(): void {
    this.#pages.splice(0).forEach((page) => {
      if (page.length === PAGE_BYTES && sparePages.length < MAX_SPARE_PAGES)
        sparePages.push(page.fill(0));
    });
    this.size = 0;
  }

  /** The page that holds `position`, with at least `length` bytes. The first page starts small. */
  #page(position: number, length: number): Uint8Array {
    const number = Math.floor(position / PAGE_BYTES);
    const page = this.#pages[number] ?? NO_BYTES;
    if (page.length >= length) return page;
    const size = number > 0 ? PAGE_BYTES : Math.min(PAGE_BYTES, 2 * length);
    const larger = (size === PAGE_BYTES ? sparePages.pop() : undefined) ?? new Uint8Array(size);
    larger.set(page);
    return (this.#pages[number] = larger);
  }
}

export class MemoryDisk implements Disk {
  readonly isVolatile: boolean = true;
  protected files = new Map<string, MemoryFile>();

  describe(path: string): string {
    return path;
  }

  freeBytes(): number {
    return Infinity;
  }

  list(folder: string): string[] {
    const prefix = folder === "" ? "" : `${folder}/`;
    const paths = [...this.files.keys()].filter((path) => path.startsWith(prefix));
    return [...new Set(paths.map((path) => path.slice(prefix.length).split("/", 1).join()))];
  }

  size(path: string): number {
    return this.files.get(path)?.size ?? -1;
  }

  read(path: string, position: number, into: Uint8Array): number {
    return this.existing(path).read(position, into);
  }

  mayBlockOnRead(): boolean {
    return false;
  }

  readInBackground(path: string, position: number, into: Uint8Array, done: ReadCompletion): void {
    let count: number;
    try {
      count = this.read(path, position, into);
    } catch (error) {
      if (error instanceof StorageError) return done(error, 0);
      throw error;
    }
    done(null, count);
  }

  write(path: string, position: number, bytes: Uint8Array, done: Completion): void {
    this.created(path).write(position, bytes);
    done(null);
  }

  truncate(path: string, size: number): void {
    this.existing(path).truncate(size);
  }

  sync(_path: string, done: Completion): void {
    done(null);
  }

  syncBlocking(_path: string): void {}

  syncFolder(_folder: string, done: Completion): void {
    done(null);
  }

  rename(from: string, to: string): void {
    const paths = this.within(from);
    if (paths.length === 0) throw new StorageError("io", `${from}: no such file or directory`);
    for (const path of paths) {
      this.files.set(to + path.slice(from.length), this.existing(path));
      this.files.delete(path);
    }
  }

  remove(path: string, done: Completion): void {
    for (const inner of this.within(path)) {
      // On a simulated disk, a power cut may bring the file back.
      if (this.isVolatile) this.existing(inner).release();
      this.files.delete(inner);
    }
    done(null);
  }

  protected existing(path: string): MemoryFile {
    const file = this.files.get(path);
    if (file === undefined) throw new StorageError("io", `${path}: no such file or directory`);
    return file;
  }

  protected created(path: string): MemoryFile {
    let file = this.files.get(path);
    if (file === undefined) this.files.set(path, (file = new MemoryFile()));
    return file;
  }

  /** The file at `path`, or the files in the folder at `path`. */
  protected within(path: string): string[] {
    if (this.files.has(path)) return [path];
    return [...this.files.keys()].filter((inner) => inner.startsWith(`${path}/`));
  }
}
