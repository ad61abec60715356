/**
 * One tab's share of a spool directory. Each tab writes a database of its own, so a frozen tab never
 * delays another. It also waits for the lock of every other tab's database. When it gets one, that
 * tab has ended, and this one moves the remaining messages into its own spools.
 *
 * Only a tab that can send takes messages, so an offline tab finds its own again after a reload.
 * A tab that is starting takes them in any case, because it probably replaces their publisher.
 */
import { messageOf, type Millis } from "../core/index.ts";
import { now } from "../runtime/clock.ts";
import { ServerSpoolHost } from "../runtime/spool/host.ts";
import type { AttachedSpool } from "../runtime/spool/attached-spool.ts";
import type { LockedDisk, SpoolServer, SpoolSlot } from "../runtime/spool/slot.ts";
import { assign, copyOldest, readFolders, type SpoolOwner, SpoolQueue } from "../spool/index.ts";
import { isItemFault, SetupError, StorageError } from "../storage/index.ts";
import { openIndexedDisk, storageError } from "./indexed-disk.ts";
import { hasLocks, lock, lockFirstFree, type Unlock } from "./locks.ts";

const STARTING_TIME: Millis = 3000;
/** How often a move looks for room in a spool or in the storage. */
const RETRY_INTERVAL: Millis = 200;

interface TabHost extends SpoolServer {
  readonly spools: SpoolSlot;
}

export class TabStore {
  readonly #node: TabHost;
  readonly #host: ServerSpoolHost;
  readonly #directory: string;
  readonly #base: string;
  readonly #stopped = new AbortController();
  /** The other databases that this tab waits for or is emptying. */
  readonly #watched = new Map<string, Promise<void>>();
  /** Those to visit once more, because a link or a tab came up during the visit. */
  readonly #again = new Set<string>();
  #own = "";
  #startedAt: Millis = Infinity;
  #started: Promise<void> | null = null;
  /** Ends the wait of `start`, which must not depend on the hub or on free storage. */
  readonly #stalled = Promise.withResolvers<void>();

  constructor(node: TabHost, directory: string) {
    this.#node = node;
    this.#host = new ServerSpoolHost(node);
    this.#directory = directory;
    this.#base = `frond:${directory}`;
  }

  /**
   * Opens the first database that no other tab has. Rejects with a `StorageError` that stops the start,
   * because a page cannot tell damage from storage that is denied.
   */
  open(): Promise<LockedDisk> {
    return this.#open().catch((error: unknown) => {
      throw isItemFault(error) ? new SetupError(messageOf(error)) : error;
    });
  }

  async #open(): Promise<LockedDisk> {
    if (!("indexedDB" in globalThis && hasLocks())) {
      const text = "a persistent spool needs IndexedDB and a page on https or localhost";
      throw new StorageError("io", `${text}; use store: "memory" here`);
    }
    const { suffix, unlock } = await lockFirstFree(this.#base).catch((error: unknown) => {
      throw storageError(this.#base, error);
    });
    this.#own = this.#base + suffix;
    return openIndexedDisk(this.#own, () => {
      this.#stopped.abort();
      unlock();
    });
  }

  /**
   * Looks for messages that other tabs have left. Call it when the spools are open, and when a link
   * comes up. The first call takes them before it resolves, so that they precede new messages.
   */
  async collect(): Promise<void> {
    await (this.#started ??= this.#start());
    for (const name of await this.#others()) void this.#watch(name);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#watched.values());
  }

  async #start(): Promise<void> {
    const { signal } = this.#stopped;
    if (signal.aborted) return;
    const channel = new BroadcastChannel(this.#base);
    signal.addEventListener("abort", () => channel.close());
    channel.addEventListener("message", () => void this.collect());
    channel.postMessage("opened");
    const taken = (await this.#others()).map((name) => this.#watch(name, { ifAvailable: true }));
    await Promise.race([Promise.all(taken), this.#stalled.promise]);
    this.#startedAt = now();
  }

  async #others(): Promise<string[]> {
    if (this.#stopped.signal.aborted) return [];
    try {
      const names = (await indexedDB.databases()).map(({ name = "" }) => name);
      return names.filter((name) => name !== this.#own && name.replace(/~\d+$/, "") === this.#base);
    } catch (error) {
      this.#host.log("error", `Cannot list the spools of other tabs: ${messageOf(error)}`);
      return [];
    }
  }

  async #watch(
    name: string,
    options: LockOptions = { signal: this.#stopped.signal },
  ): Promise<void> {
    if (this.#watched.has(name)) return void this.#again.add(name);
    const work = lock(name, options)
      .then((unlock) => (unlock === null ? undefined : this.#empty(name, unlock)))
      .catch((error: unknown) =>
        this.#host.log("error", `Cannot take the messages of a closed tab: ${messageOf(error)}`),
      );
    this.#watched.set(name, work);
    await work;
    this.#watched.delete(name);
    if (this.#again.delete(name)) void this.#watch(name);
  }

  get #isStarting(): boolean {
    return now() - this.#startedAt < STARTING_TIME;
  }

  get #spools(): AttachedSpool[] {
    const all = this.#stopped.signal.aborted ? [] : (this.#node.spools.service?.active ?? []);
    return all.filter(({ wanted }) => wanted.directory === this.#directory);
  }

  #mayTake(target: AttachedSpool): boolean {
    return this.#spools.includes(target) && (this.#isStarting || target.link !== null);
  }

  async #empty(name: string, unlock: Unlock): Promise<void> {
    this.#again.delete(name);
    if (!this.#spools.some((one) => this.#mayTake(one))) return unlock();
    let isEmpty = false;
    const disk = await openIndexedDisk(name, () => {
      // The browser runs this before any later request to open the database.
      if (isEmpty) indexedDB.deleteDatabase(name);
      unlock();
    });
    try {
      const folders = readFolders(disk);
      const claims = this.#spools.map((target) => ({ target, owner: target.wanted.owner }));
      // Another open tab may use the same directory for another hub.
      const isOurs = ({ peers }: SpoolOwner): boolean =>
        this.#startedAt === Infinity ||
        claims.some(({ owner }) => owner.peers.some((peer) => peers.includes(peer)));
      const found = folders.flatMap(({ folder, owner }) =>
        owner && isOurs(owner) ? { folder, owner } : [],
      );
      let emptied = 0;
      for (const [{ target }, { folder }] of assign(claims, found)) {
        const source = new SpoolQueue(this.#host, { disk, folder, label: name });
        await this.#move(source, target);
        if (source.count === 0) {
          emptied++;
          this.#node.drive(() => {
            target.spool.discards.inherited += source.log.lost.count;
            target.host.wake();
          });
        }
        await new Promise((resolve) => source.log.close(resolve));
      }
      isEmpty = emptied === folders.length;
    } finally {
      disk.close();
    }
  }

  /** An original is removed when its copy is stored or delivered, so a crash can only duplicate it. */
  async #move(source: SpoolQueue, target: AttachedSpool): Promise<void> {
    const { spool } = target;
    const { log } = spool.queue;
    while (source.count > 0 && this.#mayTake(target)) {
      let copied = 0;
      this.#node.drive(() => (copied = copyOldest(source, spool)));
      const { lastSeq } = log;
      await (copied === 0 ? this.#pause() : new Promise((resolve) => spool.commit(resolve)));
      while (log.committedSeq < lastSeq && log.index.previous(lastSeq) !== 0) {
        if (!this.#spools.includes(target)) return;
        await this.#pause();
      }
      source.removeRange(0, copied);
      source.log.flush();
    }
  }

  #pause(): Promise<void> {
    this.#stalled.resolve();
    return new Promise((resolve) => this.#host.after(RETRY_INTERVAL, resolve));
  }
}
