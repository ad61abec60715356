/**
 * The store's folder: `journal`, `index` and `accounts/<account>.jwt`, the layout of a FULL
 * resolver. Only its owner can read it.
 *
 * Small reads and writes are synchronous, which costs a third of a call through the thread pool.
 * Only syncs, which wait for the disk, use the pool.
 */
import { closeSync, fdatasync, openSync, readFileSync, writeSync } from "node:fs";
import { type FileHandle, open, readdir, readFile, rename } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { inParallel } from "../../runtime/in-parallel.ts";
import type { ServiceDisk } from "./disk.ts";
import { syncDirectory, tryMakeFolders } from "../../platform/files/durable-folders.ts";
import { hasCode } from "../../platform/os-error.ts";
import { writeAtomically, writeAtomicallySync } from "../../platform/files/atomic-write.ts";

const SUFFIX = ".jwt";
const MODE = 0o600;
/** Leaves threads of Node's pool of four free for syncs of the journal. */
const SYNCS_AT_ONCE = 2;

/** Where a store keeps a token of each account. */
export const accountsFolder = (store: string): string => join(store, "accounts");

export class NodeDisk implements ServiceDisk {
  readonly #dir: string;
  readonly #accounts: string;
  #journal: FileHandle;

  private constructor(dir: string, journal: FileHandle) {
    this.#dir = dir;
    this.#accounts = accountsFolder(dir);
    this.#journal = journal;
  }

  /** Makes the folder where it is missing. */
  static async open(dir: string): Promise<NodeDisk> {
    const fault = tryMakeFolders(accountsFolder(dir));
    if (fault !== null) throw new Error(fault);
    const disk = new NodeDisk(dir, await open(join(dir, "journal"), "a+", MODE));
    await syncDirectory(dir);
    return disk;
  }

  readIndex(): Promise<Uint8Array | null> {
    return orNull(readFile(join(this.#dir, "index")));
  }

  async writeIndex(parts: AsyncIterable<Uint8Array>): Promise<void> {
    const path = join(this.#dir, "index");
    await writeAtomically(path, parts);
  }

  async journalLength(): Promise<number> {
    return (await this.#journal.stat()).size;
  }

  async readJournal(from: number): Promise<Uint8Array> {
    const bytes = Buffer.alloc((await this.journalLength()) - from);
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await this.#journal.read(bytes, at, bytes.length - at, from + at);
      if (bytesRead === 0) return bytes.subarray(0, at);
      at += bytesRead;
    }
    return bytes;
  }

  async truncateJournal(length: number): Promise<void> {
    // Windows does not truncate through a handle that was opened for appending.
    const file = await open(join(this.#dir, "journal"), "r+");
    try {
      await file.truncate(length);
      await file.sync();
    } finally {
      await file.close();
    }
  }

  async appendJournal(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      at += writeSync(this.#journal.fd, bytes, at);
    }
    await this.#journal.datasync();
  }

  async listAccounts(): Promise<readonly string[]> {
    const names = await readdir(this.#accounts);
    return names
      .filter((name) => name.endsWith(SUFFIX))
      .map((name) => name.slice(0, -SUFFIX.length));
  }

  async readAccount(account: string): Promise<string | null> {
    try {
      return readFileSync(this.#file(account), "utf8");
    } catch (error) {
      if (hasCode(error, "ENOENT")) return null;
      throw error;
    }
  }

  async writeAccount(account: string, jwt: string): Promise<void> {
    // The journal holds the JWT until the file has been synced.
    writeAtomicallySync(this.#file(account), jwt, { syncs: "nothing" });
  }

  async setAsideAccount(account: string): Promise<void> {
    const path = this.#file(account);
    await orNull(rename(path, `${path}.deleted`));
  }

  async syncAccounts(accounts: readonly string[]): Promise<void> {
    await inParallel(accounts, SYNCS_AT_ONCE, (account) => syncFile(this.#file(account)));
    await syncDirectory(this.#accounts);
  }

  close(): Promise<void> {
    return this.#journal.close();
  }

  #file(account: string): string {
    return join(this.#accounts, account + SUFFIX);
  }
}

async function syncFile(path: string): Promise<void> {
  let fd: number;
  try {
    // Windows syncs only handles that may write.
    fd = openSync(path, "r+");
  } catch (error) {
    // The account was deleted, or its file is a read-only copy that the service did not write.
    if (hasCode(error, "ENOENT", "EACCES", "EPERM")) return;
    throw error;
  }
  await promisify(fdatasync)(fd).finally(() => closeSync(fd));
}

async function orNull<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (hasCode(error, "ENOENT")) return null;
    throw error;
  }
}
