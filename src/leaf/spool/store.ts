/** The open spools of a server and their folders: finds, opens, closes and deletes them. */
import { friendlyBytes, type Millis } from "../../core/index.ts";
import {
  assign,
  createOwner,
  deviceFolderName,
  type FolderEntry,
  isSameServer,
  newFolderName,
  PURGE_FILE,
  readFolders,
  type SpoolOwner,
  writeOwner,
} from "../../spool/index.ts";
import {
  type Completion,
  type Disk,
  MemoryDisk,
  runSteps,
  StorageError,
} from "../../storage/index.ts";
import { foreignBacklog } from "./foreign-backlog.ts";
import type { ServerSpoolHost } from "./host.ts";
import { labelOf, type LinkSpool } from "./link-spool.ts";
import type { LockedDisk, OpenDisk, SpoolServer } from "./slot.ts";
import type { WantedSpool } from "./wanted.ts";

const MAX_LOGGED_FOLDERS = 10;
/** The number of spools whose files are written at the same time. */
const CONCURRENCY = 16;
const OWNER_RETRY: Millis = 1000;

/** An open spool. Without a disk, it is in memory. */
interface Entry {
  readonly linked: LinkSpool;
  readonly disk: LockedDisk | null;
  readonly folder: string;
  /** As the spool's folder has it; null if that file is missing. */
  savedOwner: SpoolOwner | null;
  /** The last operation on its files. The next one waits for it. */
  written: Promise<void> | null;
}

/** A folder that no open spool uses. */
interface Unused {
  readonly disk: LockedDisk;
  readonly folder: string;
  readonly owner: SpoolOwner;
}

/** An open spool, or a folder, which can serve only a spool of its own directory. */
export interface KnownSpool {
  readonly owner: SpoolOwner;
  readonly mayServe: (wanted: WantedSpool) => boolean;
}

/** A folder whose `spool.json` is missing or damaged. */
export interface UnownedFolder extends Pick<KnownSpool, "mayServe"> {
  readonly folder: string;
}

export type Plan = ReadonlyMap<WantedSpool, LinkSpool>;
export type OpenSpool = (
  wanted: WantedSpool,
  disk: Disk,
  folder: string,
  path: string,
) => LinkSpool;

export class SpoolStore {
  readonly #server: SpoolServer;
  readonly #host: ServerSpoolHost;
  readonly #openDisk: OpenDisk;
  readonly #openSpool: OpenSpool;
  readonly #disks = new Map<string, LockedDisk>();
  readonly #entries = new Map<LinkSpool, Entry>();
  readonly #openPaths = new Set<string>();
  /** The folders that the last plan left without a link. They count once it is committed. */
  #orphans: Unused[] = [];
  /** The new spools whose `spool.json` could not be written yet, as on a full disk. */
  readonly #ownerless = new Set<Entry>();
  #cancelRetry: (() => void) | null = null;

  constructor(
    server: SpoolServer,
    host: ServerSpoolHost,
    openDisk: OpenDisk,
    openSpool: OpenSpool,
  ) {
    this.#server = server;
    this.#host = host;
    this.#openDisk = openDisk;
    this.#openSpool = openSpool;
  }

  /** The spools that are open or being closed, whether they take messages or not. */
  get spools(): Iterable<LinkSpool> {
    return this.#entries.keys();
  }

  /** Locks the directories. `plan` and `create` need it. */
  async lock(wanted: readonly WantedSpool[]): Promise<void> {
    for (const directory of new Set(wanted.map((one) => one.directory))) {
      const normal = this.#normal(directory);
      if (normal === "" || this.#disks.has(normal)) continue;
      this.#disks.set(normal, await this.#openDisk(normal));
    }
  }

  /** Finds or opens a spool for each configured one, and for each of `devicesOf`. */
  plan(
    configured: readonly WantedSpool[],
    devicesOf: (known: Iterable<KnownSpool | UnownedFolder>) => WantedSpool[],
  ): Plan {
    const open = [...this.#entries.keys()].map((linked) => ({
      linked,
      owner: linked.wanted.owner,
      isOpen: true,
    }));
    const closed = new Map([...this.#disks].map(([at, disk]) => [at, this.#closedFolders(disk)]));
    const wanted = [
      ...configured.filter((one) => !one.isTemplate),
      ...devicesOf(this.#known(closed)),
    ];
    const plan = new Map<WantedSpool, LinkSpool>();
    this.#orphans = [];
    // A remote that returns must get its own folder, not the open spool of a remote that leaves.
    const returning = [...closed].flatMap(([directory, folders]) => {
      const found = open.length === 0 ? [] : ownedOf(folders);
      const pairs = assign(this.#within(directory, wanted), found);
      return [...pairs.values()].map(({ owner }) => ({ linked: null, owner }));
    });
    for (const [one, { linked }] of assign(wanted, [...open, ...returning])) {
      if (linked === null) continue;
      const { spool, path, wanted: before } = linked;
      if (this.#normal(one.directory) === this.#normal(before.directory)) plan.set(one, linked);
      else if (spool.queue.count > 0) {
        const holds = `${labelOf(before)} holds ${spool.queue.count} messages in ${path || "memory"}`;
        throw new Error(`${holds}; its store and dir can change only while it is empty`);
      }
    }
    const missing = wanted.filter((one) => !plan.has(one));
    for (const one of this.#within("", missing))
      plan.set(one, this.#open(one, null, "memory", null));
    for (const [directory, folders] of closed) {
      const here = this.#within(directory, missing);
      const own = (here[0] ?? this.#within(directory, open.length === 0 ? configured : [])[0])
        ?.owner;
      const disk = this.#disks.get(directory) as LockedDisk;
      if (own !== undefined) this.#openFolders(disk, folders, own, here, plan);
    }
    return plan;
  }

  /** Opens the spool of a device at its first login. Throws a `StorageError`. */
  create(wanted: WantedSpool): LinkSpool {
    const folder = deviceFolderName(wanted.owner);
    const disk = this.#disks.get(this.#normal(wanted.directory));
    if (disk === undefined) return this.#open(wanted, null, "memory", null);
    const linked = this.#open(wanted, disk, folder, null);
    const entry = this.#entries.get(linked) as Entry;
    entry.written = this.#await(linked.path, (done) => this.#createOwner(entry, disk, done));
    return linked;
  }

  /** Closes a spool that takes no messages, and deletes its folder. Rejects if that fails. */
  async delete(linked: LinkSpool): Promise<void> {
    const entry = this.#entries.get(linked) as Entry;
    await entry.written;
    await this.#await(linked.path, (done) => linked.spool.close(done));
    const { disk, folder } = entry;
    const error = disk && (await new Promise<Error | null>((done) => disk.remove(folder, done)));
    this.#forget(linked);
    if (error) throw new Error(`cannot delete ${linked.path}: ${error.message}`, { cause: error });
  }

  /** Closes the spools that take no messages, and records in each folder what it belongs to now. */
  async closeUnused(isCommitted: boolean, configured: readonly WantedSpool[]): Promise<void> {
    await eachConcurrently([...this.#entries.values()], async (entry) => {
      const { linked, savedOwner } = entry;
      if (linked.isActive) return this.#saveOwner(entry, linked.wanted.owner);
      const isOfDevice = linked.wanted.template !== null;
      if (linked.wasUsed && savedOwner !== null && !isOfDevice)
        await this.#saveOwner(entry, { ...savedOwner, removed: true });
      const hasMessages = linked.spool.queue.count > 0;
      if (linked.wasUsed && (hasMessages || !isOfDevice)) {
        const fate = entry.disk === null ? "are discarded" : "stay there";
        const text = `Removed ${labelOf(linked.wanted)}: ${contentOf(linked)} ${fate}`;
        this.#host.log(hasMessages ? "warn" : "notice", text);
      }
      await this.#close(entry);
    });
    // Without the mark, a remote that is added later would get the messages of a removed one.
    for (const { disk, folder, owner } of isCommitted ? this.#orphans.splice(0) : []) {
      await this.#writeOwner(disk, folder, { ...owner, removed: true });
    }
    this.#unlockExcept(configured);
  }

  async closeAll(): Promise<void> {
    await eachConcurrently([...this.#entries.values()], async (entry) => {
      const { linked } = entry;
      if (entry.disk === null && linked.spool.queue.count > 0) {
        this.#host.log("warn", `Closed ${labelOf(linked.wanted)}: ${contentOf(linked)} are lost`);
      }
      await entry.written;
      // The write at the first login may have failed.
      if (linked.wasUsed && entry.savedOwner === null)
        await this.#saveOwner(entry, linked.wanted.owner);
      await this.#close(entry);
    });
    this.#cancelRetry?.();
    this.#unlockExcept([]);
  }

  /** Whether `frond spool purge` has left a request in some folder since the last call. */
  takeRequests(): boolean {
    const asked = [...this.#disks.values()].filter((disk) => {
      try {
        return disk.size(PURGE_FILE) >= 0;
      } catch (error) {
        if (error instanceof StorageError) return false;
        throw error;
      }
    });
    for (const disk of asked) disk.remove(PURGE_FILE, () => {});
    return asked.length > 0;
  }

  *#known(
    closed: ReadonlyMap<string, readonly FolderEntry[]>,
  ): Iterable<KnownSpool | UnownedFolder> {
    for (const { wanted } of this.#entries.keys())
      yield { owner: wanted.owner, mayServe: () => true };
    for (const [directory, folders] of closed) {
      const mayServe = (wanted: WantedSpool): boolean =>
        this.#normal(wanted.directory) === directory;
      for (const { folder, owner } of folders)
        yield owner ? { owner, mayServe } : { folder, mayServe };
    }
  }

  /** `own` is the owner of any spool of this server. */
  #openFolders(
    disk: LockedDisk,
    folders: readonly FolderEntry[],
    own: SpoolOwner,
    wanted: readonly WantedSpool[],
    plan: Map<WantedSpool, LinkSpool>,
  ): void {
    const owned = ownedOf(folders);
    const refusal =
      !this.#server.sharesSpools && foreignBacklog(this.#host, disk, owned, own.server);
    if (refusal) throw new Error(refusal);
    const found = assign(wanted, owned);
    const owners = new Map(folders.map(({ folder, owner }) => [folder, owner]));
    const isTaken = (name: string): boolean =>
      this.#isOpen(disk, name) || Boolean(owners.get(name));
    for (const one of wanted) {
      const known = found.get(one);
      const folder =
        known?.folder ??
        (one.template === null ? newFolderName(one.owner, isTaken) : deviceFolderName(one.owner));
      if (owners.get(folder) === null) {
        const path = disk.describe(folder);
        this.#host.log("warn", `The spool.json in ${path} is missing or damaged; writing it again`);
      }
      plan.set(one, this.#open(one, disk, folder, known?.owner ?? null));
    }
    const unused = folders.filter((one) => !this.#isOpen(disk, one.folder));
    for (const [i, { folder, owner }] of unused.entries()) {
      const isOurs = owner !== null && isSameServer(own, owner);
      if (isOurs && !owner.removed && owner.kind === "remote")
        this.#orphans.push({ disk, folder, owner });
      const text = `The spool in ${disk.describe(folder)} belongs to no configured link`;
      const why = isOurs || owner === null ? "" : ", and another configuration may have written it";
      if (i < MAX_LOGGED_FOLDERS) this.#host.log("warn", `${text}${why}; it stays on the disk`);
    }
    const more = unused.length - MAX_LOGGED_FOLDERS;
    if (more <= 0) return;
    this.#host.log(
      "warn",
      `${more} more spools in ${disk.describe("")} belong to no configured link`,
    );
  }

  #normal(directory: string): string {
    return directory && this.#server.platform.files.config.join(directory, ".");
  }

  #within(directory: string, wanted: readonly WantedSpool[]): WantedSpool[] {
    const spellings = [...new Set(wanted.map((one) => one.directory))];
    const same = spellings.filter((one) => this.#normal(one) === directory);
    return wanted.filter((one) => same.includes(one.directory));
  }

  #isOpen(disk: LockedDisk, folder: string): boolean {
    return this.#openPaths.has(disk.describe(folder));
  }

  #closedFolders(disk: LockedDisk): FolderEntry[] {
    return readFolders(disk, (folder) => !this.#isOpen(disk, folder));
  }

  #open(
    wanted: WantedSpool,
    disk: LockedDisk | null,
    folder: string,
    savedOwner: SpoolOwner | null,
  ): LinkSpool {
    const path = disk?.describe(folder) ?? "";
    const linked = this.#openSpool(wanted, disk ?? new MemoryDisk(), folder, path);
    this.#entries.set(linked, { linked, disk, folder, savedOwner, written: null });
    this.#openPaths.add(path);
    return linked;
  }

  #createOwner(entry: Entry, disk: LockedDisk, done: Completion): void {
    const { owner, options } = entry.linked.wanted;
    const steps = createOwner(disk, entry.folder, owner, options.sync === "always");
    this.#ownerless.delete(entry);
    runSteps(this.#host, steps, (error) => {
      if (error === null) entry.savedOwner = owner;
      else {
        this.#ownerless.add(entry);
        this.#cancelRetry ??= this.#host.after(OWNER_RETRY, () => void this.#retryOwners());
      }
      done(error);
    });
  }

  /** It ends at the first failure, because the others would fail too. */
  async #retryOwners(): Promise<void> {
    this.#cancelRetry = null;
    for (const entry of this.#ownerless) {
      const { disk, linked, savedOwner } = entry;
      if (disk === null || savedOwner !== null || !linked.isActive) this.#ownerless.delete(entry);
      else {
        await (entry.written = new Promise((done) => this.#createOwner(entry, disk, () => done())));
        if (entry.savedOwner === null) return;
      }
    }
  }

  async #saveOwner(entry: Entry, owner: SpoolOwner): Promise<void> {
    const { disk, folder } = entry;
    await entry.written;
    if (disk === null || (entry.savedOwner !== null && isCurrent(owner, entry.savedOwner))) return;
    await this.#writeOwner(disk, folder, owner, () => (entry.savedOwner = owner));
  }

  #writeOwner(
    disk: LockedDisk,
    folder: string,
    owner: SpoolOwner,
    saved?: () => void,
  ): Promise<void> {
    return this.#await(disk.describe(folder), (done) =>
      runSteps(this.#host, writeOwner(disk, folder, owner), (error) => {
        if (error === null) saved?.();
        done(error);
      }),
    );
  }

  async #close({ linked, written }: Entry): Promise<void> {
    await written;
    await this.#await(linked.path, (done) => linked.spool.close(done));
    this.#forget(linked);
  }

  #forget(linked: LinkSpool): void {
    this.#entries.delete(linked);
    this.#openPaths.delete(linked.path);
  }

  /** Waits for an operation on the disk. A failure is logged. */
  #await(path: string, operation: (done: Completion) => void): Promise<void> {
    return new Promise((resolve) => {
      operation((error) => {
        if (error !== null) this.#host.log("error", `Cannot write ${path}: ${error.message}`);
        resolve();
      });
    });
  }

  /** A template needs its directory even while it has no spool. */
  #unlockExcept(configured: readonly WantedSpool[]): void {
    const used = new Set([...this.#entries.values()].map(({ disk }) => disk));
    for (const [directory, disk] of this.#disks) {
      if (used.has(disk) || this.#within(directory, configured).length > 0) continue;
      this.#disks.delete(directory);
      disk.close();
    }
  }
}

/** The path of the configuration identifies only a server without a name. */
const isCurrent = (owner: SpoolOwner, saved: SpoolOwner): boolean => {
  // Rewriting the files of thousands of devices would delay the start.
  const ignored = owner.kind === "leaf" && owner.server !== "" ? "config" : "";
  const keys = Object.keys(owner) as (keyof SpoolOwner)[];
  return keys.every((key) => key === ignored || String(owner[key]) === String(saved[key]));
};

function ownedOf(folders: readonly FolderEntry[]): Omit<Unused, "disk">[] {
  return folders.flatMap(({ folder, owner }) => (owner ? [{ folder, owner }] : []));
}

async function eachConcurrently<T>(items: T[], work: (item: T) => Promise<void>): Promise<void> {
  const queue = items.values();
  const worker = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
}

export function contentOf({ spool: { queue }, path }: LinkSpool): string {
  return `${queue.count} messages (${friendlyBytes(queue.bytes)}) in ${path || "memory"}`;
}
