/**
 * A disk in memory that crashes at a step of one's choice, and then holds what a real one might: any part of what
 * was being written, and files that were never synced as they were before or after.
 */
import type { ServiceDisk } from "../../../src/service/store/disk.ts";

class Crash extends Error {}

interface File {
  synced: string | null;
  text: string | null;
}

export class MemoryDisk implements ServiceDisk {
  steps = 0;
  /** The step that is the last one. */
  crashAt = Infinity;
  /** How much of the last write is on the disk: 0 to 1. */
  torn = 0;
  /** Fails writes without a crash, as a full disk does. */
  full = false;
  journal = new Uint8Array(0);
  index: Uint8Array | null = null;
  readonly files = new Map<string, File>();

  /** The disk as the next start finds it; `lost`: what was not synced is gone. */
  afterCrash(lost: boolean): MemoryDisk {
    const next = new MemoryDisk();
    next.journal = this.journal;
    next.index = this.index;
    for (const [account, { synced, text }] of this.files) {
      const left = lost ? synced : text;
      next.files.set(account, { synced: left, text: left });
    }
    return next;
  }

  /** True if this step is the one in which the machine stops. */
  #step(): boolean {
    this.steps++;
    if (this.steps > this.crashAt) throw new Crash();
    return this.steps === this.crashAt;
  }

  async readIndex(): Promise<Uint8Array | null> {
    return this.index;
  }

  async writeIndex(parts: AsyncIterable<Uint8Array>): Promise<void> {
    const written: Uint8Array[] = [];
    for await (const part of parts) written.push(part);
    const stops = this.#step();
    if (!stops || this.torn > 0.5) this.index = Buffer.concat(written);
    if (stops) throw new Crash();
  }

  async journalLength(): Promise<number> {
    return this.journal.length;
  }

  async readJournal(from: number): Promise<Uint8Array> {
    return this.journal.slice(from);
  }

  async truncateJournal(length: number): Promise<void> {
    if (this.#step()) throw new Crash();
    this.journal = this.journal.slice(0, length);
  }

  async appendJournal(bytes: Uint8Array): Promise<void> {
    const stops = this.#step();
    const fails = stops || this.full;
    const part = fails ? bytes.subarray(0, Math.floor(bytes.length * this.torn)) : bytes;
    this.journal = new Uint8Array(Buffer.concat([this.journal, part]));
    if (stops) throw new Crash();
    if (this.full) throw new Error("no space left on device");
  }

  async listAccounts(): Promise<readonly string[]> {
    return [...this.files].filter(([, { text }]) => text !== null).map(([account]) => account);
  }

  async readAccount(account: string): Promise<string | null> {
    return this.files.get(account)?.text ?? null;
  }

  async writeAccount(account: string, jwt: string): Promise<void> {
    if (this.#step()) throw new Crash();
    this.#file(account).text = jwt;
  }

  async setAsideAccount(account: string): Promise<void> {
    if (this.#step()) throw new Crash();
    this.#file(account).text = null;
  }

  async syncAccounts(accounts: readonly string[]): Promise<void> {
    if (this.#step()) throw new Crash();
    for (const account of accounts) {
      const file = this.#file(account);
      file.synced = file.text;
    }
  }

  async close(): Promise<void> {}

  #file(account: string): File {
    const file = this.files.get(account) ?? { synced: null, text: null };
    this.files.set(account, file);
    return file;
  }
}
