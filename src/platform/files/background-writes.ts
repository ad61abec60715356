/**
 * Replaces files of one folder durably without blocking on an fsync. A file keeps its old content
 * until the new one is synced, so a power cut leaves one of the two.
 */
import { closeSync, openSync, renameSync } from "node:fs";
import { messageOf } from "../../core/index.ts";
import { writeAnew } from "./atomic-write.ts";
import { syncDescriptor, syncDirectory, syncDirectorySync, syncFile } from "./durable-folders.ts";

export interface PendingWrite {
  readonly text: string;
  /** Resolves with null when the file is durable, or with an error text. */
  readonly done: Promise<string | null>;
}

/** The number of files that share one sync of the folder. */
const BATCH_SIZE = 32;
const partOf = (path: string): string => `${path}.part`;

interface Batch {
  readonly writes: [path: string, write: PendingWrite][];
  readonly done: Promise<string | null>;
}

export class BackgroundWrites {
  readonly #folder: string;
  /** The writes that are not renamed yet, by path. */
  readonly #pending = new Map<string, PendingWrite>();
  /** The batch that still takes writes. */
  #open: Batch | null = null;
  /** Files that were written in place. Only the first is queued, so that no batch waits for them all. */
  readonly #unsynced = new Set<string>();
  /** The end of the queue, which runs one sync at a time. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(folder: string) {
    this.#folder = folder;
  }

  get paths(): string[] {
    return [...this.#pending.keys()];
  }

  get(path: string): PendingWrite | undefined {
    return this.#pending.get(path);
  }

  /** Throws if the text cannot be written, as on a full disk. */
  add(path: string, text: string): PendingWrite {
    this.finish(path);
    writeAnew(partOf(path), text, { syncs: "nothing", keepsOwner: true });
    if (this.#open === null || this.#open.writes.length === BATCH_SIZE) {
      const done = this.#enqueue(() => this.#commit(batch));
      const batch: Batch = { writes: [], done };
      this.#open = batch;
    }
    const write = { text, done: this.#open.done };
    this.#open.writes.push([path, write]);
    this.#pending.set(path, write);
    return write;
  }

  /** Syncs a file that nobody waits for. Errors are ignored, because it may have been removed. */
  syncLater(path: string): void {
    const isIdle = this.#unsynced.size === 0;
    this.#unsynced.add(path);
    if (isIdle) void this.#syncUnsynced();
  }

  /** Completes a pending write, and blocks meanwhile. Call it before any other change of the file. */
  finish(path: string): void {
    if (!this.#pending.has(path)) return;
    const fd = openSync(partOf(path), "r+");
    try {
      syncDescriptor(fd);
    } finally {
      closeSync(fd);
    }
    this.#rename(path);
    syncDirectorySync(this.#folder);
  }

  /** Resolves with null or an error text. */
  #enqueue(work: () => Promise<void>): Promise<string | null> {
    return (this.#last = this.#last.then(work).then(() => null, messageOf));
  }

  async #syncUnsynced(): Promise<void> {
    for (const path of this.#unsynced) {
      await this.#enqueue(() => syncFile(path));
      this.#unsynced.delete(path);
    }
    await this.#enqueue(() => syncDirectory(this.#folder));
  }

  async #commit(batch: Batch): Promise<void> {
    if (this.#open === batch) this.#open = null;
    try {
      for (const [path, write] of batch.writes) {
        if (this.get(path) === write) await syncFile(partOf(path));
        if (this.get(path) === write) this.#rename(path);
      }
    } finally {
      for (const [path, write] of batch.writes)
        if (this.get(path) === write) this.#pending.delete(path);
    }
    await syncDirectory(this.#folder);
  }

  #rename(path: string): void {
    renameSync(partOf(path), path);
    this.#pending.delete(path);
  }
}
