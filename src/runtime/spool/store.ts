/** The open spools of a server and their folders: opens, closes and deletes them. */
import { inParallel } from "../in-parallel.ts";
import { errorOf, friendlyBytes, type Millis } from "../../core/index.ts";
import {
  createOwner,
  deviceFolderName,
  type FolderEntry,
  PURGE_FILE,
  readFolders,
  readSnapshot,
  type Spool,
  type SpoolOwner,
  writeOwner,
} from "../../spool/index.ts";
import {
  type Completion,
  type Disk,
  isItemFault,
  MemoryDisk,
  runSteps,
  StandInDisk,
  StorageError,
  succeeds,
} from "../../storage/index.ts";
import { IN_MEMORY, planFolders } from "./folders/plan.ts";
import type { DeviceSpools, FolderReader, Leave, Open, OpenFolder } from "./folders/site.ts";
import type { ServerSpoolHost } from "./host.ts";
import { labelOf, type AttachedSpool } from "./attached-spool.ts";
import type { LockedDisk, OpenDisk, SpoolServer } from "./slot.ts";
import { hasDefaultDirectory, type WantedSpool } from "./wanted.ts";

const MAX_LOGGED_FOLDERS = 10;
/** The number of spools whose files are written at the same time. */
const CONCURRENCY = 16;
const OWNER_RETRY: Millis = 1000;

/** An open spool. Without a disk, it is in memory. */
interface Entry {
  readonly linked: AttachedSpool;
  disk: LockedDisk | null;
  readonly folder: string;
  /** The folder could not be opened. It stays as it is, and the spool runs on a stand-in. */
  readonly hasFailed: boolean;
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

/** A folder that could not be read. "" stands for the directory. */
interface Unread {
  readonly disk: LockedDisk;
  readonly folder: string;
  readonly fault: Error;
}

export type Plan = ReadonlyMap<WantedSpool, AttachedSpool>;
export type OpenSpool = (
  wanted: WantedSpool,
  disk: Disk,
  folder: string,
  path: string,
) => AttachedSpool;

export class SpoolStore {
  readonly #server: SpoolServer;
  readonly #host: ServerSpoolHost;
  readonly #openDisk: OpenDisk;
  readonly #openSpool: OpenSpool;
  readonly #failed: () => void;
  readonly #disks = new Map<string, LockedDisk>();
  readonly #entries = new Map<AttachedSpool, Entry>();
  readonly #openPaths = new Map<string, AttachedSpool>();
  /** Why a directory could not be locked. Its member of `#disks` is a stand-in. */
  readonly #lockFaults = new WeakMap<LockedDisk, Error>();
  /** By path, the directories that the last plan could not list, and the folders whose owner it could not read. */
  readonly #unread = new Map<string, Unread>();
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
    failed: () => void,
  ) {
    this.#server = server;
    this.#host = host;
    this.#openDisk = openDisk;
    this.#openSpool = openSpool;
    this.#failed = failed;
  }

  /** The spools that are open or being closed, whether they take messages or not. */
  get spools(): Iterable<AttachedSpool> {
    return this.#entries.keys();
  }

  /** Locks the directories. `plan` and `create` need it. */
  async lock(wanted: readonly WantedSpool[]): Promise<void> {
    for (const directory of new Set(wanted.map((one) => one.directory))) {
      const normal = this.#normal(directory);
      if (normal === "" || this.#disks.has(normal)) continue;
      const here = wanted.filter((one) => this.#normal(one.directory) === normal);
      const isImplicit = here.every(({ owner }) => owner.implicit);
      const isDefault = here.every(hasDefaultDirectory);
      this.#disks.set(normal, await this.#lockOrStandIn(normal, isDefault, isImplicit));
    }
  }

  /** How many messages a spool has, and where, for the log. */
  contentOf(linked: AttachedSpool): string {
    return contentOf(this.#entries.get(linked) as Entry);
  }

  /** Whether a spool runs without its folder, which could not be opened. */
  hasFailed(linked: AttachedSpool): boolean {
    return this.#entries.get(linked)?.hasFailed === true;
  }

  get hasFailedFolders(): boolean {
    return this.#standIns().length + this.#unreadFolders().length > 0;
  }

  /** Tries the directories that could not be locked. */
  async lockAgain(): Promise<void> {
    for (const [directory, standIn] of this.#disks) {
      const disk = this.#lockFaults.has(standIn) ? await this.#lockOrStandIn(directory) : standIn;
      if (disk === standIn || this.#lockFaults.has(disk)) continue;
      this.#disks.set(directory, disk);
      for (const entry of this.#entries.values()) if (entry.disk === standIn) entry.disk = disk;
      this.#unread.delete(standIn.describe(""));
      this.#noteUnread(disk, "", this.#lockFaults.get(standIn) as Error);
    }
  }

  /** The stand-ins that may end, and whose folders can be read now. It changes no file. */
  replaceable(): AttachedSpool[] {
    const canTakeOver = ({ linked: { spool }, disk, folder }: Entry): boolean => {
      if (disk === null || !this.#canRead(disk, folder)) return false;
      let mayJoin = false;
      succeeds(() => (mayJoin = mayJoinBacklog(spool, readSnapshot(this.#host, disk, folder))));
      return mayJoin;
    };
    return this.#standIns()
      .filter((entry) => mayEnd(entry) && canTakeOver(entry))
      .map(({ linked }) => linked);
  }

  /** Whether a new plan would see folders that the last one could not read, such as those of absent devices. */
  canReadMore(): boolean {
    return this.#unreadFolders().some(({ disk, folder }) => this.#canRead(disk, folder));
  }

  /**
   * Finds or opens a spool for each configured one, and for each known device. New spools replace
   * `standIns`, which stay if it throws.
   */
  plan(
    configured: readonly WantedSpool[],
    devices: DeviceSpools | null,
    standIns: readonly AttachedSpool[],
  ): Plan {
    const entries = standIns.map((linked) => this.#entries.get(linked) as Entry);
    for (const linked of standIns) this.#forget(linked);
    try {
      const actions = planFolders({
        configured,
        devices,
        directories: [...this.#disks.keys()],
        reader: this.#readDirectories(),
        open: this.#openFolders(),
        replaced: standIns.map(({ wanted }) => wanted.owner),
        sharesSpools: this.#server.sharesSpools === true,
      });
      const plan = new Map<WantedSpool, AttachedSpool>();
      for (const action of actions) {
        if (action.kind === "refuse") throw new Error(action.reason);
        if (action.kind === "keep") plan.set(action.wanted, action.open.linked);
        if (action.kind === "open") plan.set(action.wanted, this.#openPlanned(action));
      }
      this.#leave(actions.filter((one) => one.kind === "leave"));
      return plan;
    } catch (error) {
      for (const entry of entries) this.#add(entry);
      throw error;
    }
  }

  /** Opens the spool of a device at its first login. Throws a `StorageError` that is no item fault. */
  create(wanted: WantedSpool): AttachedSpool {
    const folder = deviceFolderName(wanted.owner);
    const disk = this.#disks.get(this.#normal(wanted.directory));
    if (disk === undefined) return this.#open(wanted, null, IN_MEMORY);
    const linked = this.#open(wanted, disk, { folder, owner: null });
    const entry = this.#entries.get(linked) as Entry;
    if (entry.hasFailed) return linked;
    entry.written = this.#await(linked.path, (done) => this.#createOwner(entry, disk, done));
    return linked;
  }

  /** Closes a spool that takes no messages, and deletes its folder. Rejects if that fails. */
  async delete(linked: AttachedSpool): Promise<void> {
    const entry = this.#entries.get(linked) as Entry;
    await entry.written;
    await this.#await(linked.path, (done) => linked.spool.close(done));
    const { disk, folder } = entry;
    const error =
      disk &&
      (this.#lockFaults.get(disk) ??
        (await new Promise<Error | null>((done) => disk.remove(folder, done))));
    this.#forget(linked);
    if (error) throw new Error(`cannot delete ${linked.path}: ${error.message}`, { cause: error });
  }

  /** Closes the spools that take no messages, and records in each folder what it belongs to now. */
  async closeUnused(isCommitted: boolean, configured: readonly WantedSpool[]): Promise<void> {
    await this.#forEach(async (entry) => {
      const { linked, savedOwner } = entry;
      if (linked.isActive) return this.#saveOwner(entry, linked.wanted.owner);
      const isOfDevice = linked.wanted.template !== null;
      if (linked.wasUsed && savedOwner !== null && !isOfDevice)
        await this.#saveOwner(entry, { ...savedOwner, removed: true });
      const hasMessages = linked.spool.queue.count > 0;
      if (linked.wasUsed && (hasMessages || !isOfDevice)) {
        const fate = entry.disk === null || entry.hasFailed ? "are discarded" : "stay there";
        const text = `Removed ${labelOf(linked.wanted)}: ${contentOf(entry)} ${fate}`;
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
    await this.#forEach(async (entry) => {
      const { linked } = entry;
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
      } catch {
        // Each spool also looks for a request in its own folder.
        return false;
      }
    });
    for (const disk of asked) disk.remove(PURGE_FILE, () => {});
    return asked.length > 0;
  }

  #forEach(work: (entry: Entry) => Promise<void>): Promise<void> {
    return inParallel([...this.#entries.values()], CONCURRENCY, work, "continue");
  }

  /** Lists every locked directory, and notes what it cannot read. */
  #readDirectories(): FolderReader {
    this.#unread.clear();
    const closed = new Map([...this.#disks].map(([at, disk]) => [at, this.#closedFolders(disk)]));
    const diskOf = (directory: string): LockedDisk => this.#disks.get(directory) as LockedDisk;
    return {
      locate: (directory) => this.#normal(directory),
      pathOf: (directory, folder) => diskOf(directory).describe(folder),
      foldersIn: (directory) => closed.get(directory) ?? [],
      backlogOf: ({ directory, folder }) => readSnapshot(this.#host, diskOf(directory), folder),
    };
  }

  #openFolders(): (OpenFolder & { linked: AttachedSpool })[] {
    const directories = new Map([...this.#disks].map(([directory, disk]) => [disk, directory]));
    return [...this.#entries.values()].map(({ linked, disk, folder, hasFailed }) => ({
      linked,
      owner: linked.wanted.owner,
      directory: (disk && directories.get(disk)) ?? "",
      folder,
      label: linked.label,
      count: linked.spool.queue.count,
      hasFailed,
    }));
  }

  #openPlanned({ wanted, directory, entry, found, mustWork }: Open): AttachedSpool {
    const linked = this.#open(wanted, this.#disks.get(directory) ?? null, entry);
    if (this.hasFailed(linked)) {
      if (mustWork) throw new Error(`${linked.path}: ${linked.state.error}`);
    } else if (found?.owner === null) {
      const text = `The spool.json in ${linked.path} is missing or damaged; writing it again`;
      this.#host.log("warn", text);
    }
    return linked;
  }

  #leave(actions: readonly Leave[]): void {
    this.#orphans = [];
    for (const [directory, disk] of this.#disks) {
      const here = actions.filter(({ found }) => found.directory === directory);
      for (const { text } of here.slice(0, MAX_LOGGED_FOLDERS)) this.#host.log("warn", text);
      const more = here.length - MAX_LOGGED_FOLDERS;
      if (more > 0) {
        const text = `${more} more spools in ${disk.describe("")} belong to no configured link`;
        this.#host.log("warn", text);
      }
      // A spool that has failed may not have known its folder.
      if ([...this.#entries.values()].some((one) => one.hasFailed && one.disk === disk)) continue;
      for (const { found, isOrphan } of here)
        if (isOrphan) this.#orphans.push({ disk, ...found, owner: found.owner as SpoolOwner });
    }
  }

  #normal(directory: string): string {
    return directory && this.#server.platform.files.config.join(directory, ".");
  }

  #isOpen(disk: LockedDisk, folder: string): boolean {
    return this.#openPaths.has(disk.describe(folder));
  }

  #standIns(): Entry[] {
    return [...this.#entries.values()].filter((one) => one.hasFailed && one.linked.isActive);
  }

  /** What the last plan could not read, and no stand-in replaces. */
  #unreadFolders(): Unread[] {
    const disks = new Set(this.#disks.values());
    return [...this.#unread.values()].filter(
      ({ disk, folder }) => disks.has(disk) && !this.#isOpen(disk, folder),
    );
  }

  /** Whether the directory can be listed, and the folder's owner can be read. */
  #canRead(disk: LockedDisk, folder: string): boolean {
    return (
      !this.#lockFaults.has(disk) &&
      succeeds(() => {
        const [found] = readFolders(disk, (one) => one === folder);
        if (found?.fault) throw found.fault;
      })
    );
  }

  #noteUnread(disk: LockedDisk, folder: string, fault: Error): void {
    this.#unread.set(disk.describe(folder), { disk, folder, fault });
    this.#failed();
  }

  async #lockOrStandIn(
    directory: string,
    isDefault = false,
    isImplicit = false,
  ): Promise<LockedDisk> {
    try {
      return await this.#openDisk(directory, isDefault);
    } catch (error) {
      if (!isItemFault(error) && !isImplicit) throw error;
      const { config } = this.#server.platform.files;
      const fault = isItemFault(error) ? error : new StorageError("io", errorOf(error).message);
      const disk = new StandInDisk((path) => config.join(directory, path), fault);
      this.#lockFaults.set(disk, errorOf(fault));
      return disk;
    }
  }

  #closedFolders(disk: LockedDisk): FolderEntry[] {
    try {
      const lockFault = this.#lockFaults.get(disk);
      if (lockFault !== undefined) throw lockFault;
      const folders = readFolders(disk, (folder) => !this.#isOpen(disk, folder));
      for (const { folder, fault } of folders)
        if (fault !== undefined) this.#noteUnread(disk, folder, fault);
      return folders;
    } catch (error) {
      if (!isItemFault(error)) throw error;
      const [path, fault] = [disk.describe(""), errorOf(error)];
      this.#host.log("error", `Cannot read the spool directory ${path}: ${fault.message}`);
      this.#noteUnread(disk, "", fault);
      return [];
    }
  }

  /** After an item fault, the spool opens empty on a stand-in, as if its disk were read-only. */
  #open(
    wanted: WantedSpool,
    disk: LockedDisk | null,
    { folder, owner }: FolderEntry,
  ): AttachedSpool {
    const path = disk?.describe(folder) ?? "";
    let linked: AttachedSpool;
    let hasFailed = false;
    try {
      const unread = disk && (this.#unread.get(path) ?? this.#unread.get(disk.describe("")));
      if (unread) throw unread.fault;
      linked = this.#openSpool(wanted, disk ?? new MemoryDisk(), folder, path);
    } catch (error) {
      if (disk === null || !isItemFault(error)) throw error;
      const failure = `Cannot open ${labelOf(wanted)} in ${path}: ${errorOf(error).message}`;
      const effect = "The folder stays as it is, and new messages wait in memory until it opens";
      this.#host.log("error", `${failure}. ${effect}`);
      const standIn = new StandInDisk((inner) => disk.describe(inner), error);
      linked = this.#openSpool(wanted, standIn, folder, path);
      hasFailed = true;
      this.#failed();
    }
    this.#add({ linked, disk, folder, hasFailed, savedOwner: owner, written: null });
    return linked;
  }

  #add(entry: Entry): void {
    this.#entries.set(entry.linked, entry);
    this.#openPaths.set(entry.linked.path, entry.linked);
  }

  #createOwner(entry: Entry, disk: LockedDisk, done: Completion): void {
    const { owner, options } = entry.linked.wanted;
    const steps = createOwner(disk, entry.folder, owner, typeof options.sync === "string");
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
    if (disk === null || entry.hasFailed) return;
    if (entry.savedOwner !== null && isCurrent(owner, entry.savedOwner)) return;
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
    const { count, bytes } = linked.spool.queue.unwritten;
    if (count > 0) {
      const lost = `${count} messages (${friendlyBytes(bytes)}) in memory are lost`;
      this.#host.log("warn", `Closed ${labelOf(linked.wanted)}: ${lost}`);
      linked.spool.discards.listener?.({ reason: "unwritten", count });
    }
    this.#forget(linked);
  }

  #forget(linked: AttachedSpool): void {
    this.#entries.delete(linked);
    if (this.#openPaths.get(linked.path) === linked) this.#openPaths.delete(linked.path);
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
    const wanted = new Set(configured.map(({ directory }) => this.#normal(directory)));
    for (const [directory, disk] of this.#disks) {
      if (used.has(disk) || wanted.has(directory)) continue;
      this.#disks.delete(directory);
      disk.close();
    }
  }
}

/** A stand-in keeps its messages while its link is down, and while their times may still be corrected. */
const mayEnd = ({ linked: { spool, link } }: Entry): boolean =>
  spool.queue.count === 0 || (link !== null && spool.times?.holds(false) !== true);

/** A stand-in goes on sending while its unsent messages would take the folder's backlog above a limit. */
function mayJoinBacklog({ state, settings }: Spool, backlog: Spool["queue"]): boolean {
  const fits = (amount: number, limit: number): boolean => limit === 0 || amount <= limit;
  return (
    state.inFlight === state.msgs ||
    (fits(backlog.count + state.msgs, settings.maxMsgs) &&
      fits(backlog.bytes + state.bytes, settings.maxBytes))
  );
}

/** The path of the configuration identifies only a server without a name. */
const isCurrent = (owner: SpoolOwner, saved: SpoolOwner): boolean => {
  // Rewriting the files of thousands of devices would delay the start.
  const ignored = owner.kind === "leaf" && owner.server !== "" ? "config" : "";
  const keys = Object.keys(owner) as (keyof SpoolOwner)[];
  return keys.every((key) => key === ignored || String(owner[key]) === String(saved[key]));
};

function contentOf({
  linked: {
    spool: { queue },
    path,
  },
  hasFailed,
}: Entry): string {
  return `${queue.count} messages (${friendlyBytes(queue.bytes)}) in ${(!hasFailed && path) || "memory"}`;
}
