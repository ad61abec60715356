/** The spools of a running server: opens and closes them, and gives each its link. */
import { type ClosedState, friendlyBytes, type Link, quoteText } from "../../core/index.ts";
import {
  assign,
  type FolderEntry,
  isSameServer,
  newFolderName,
  readFolders,
  readSnapshot,
  Spool,
  type SpoolEvent,
  type SpoolOwner,
  writeOwner,
} from "../../spool/index.ts";
import { type Completion, MemoryDisk, runSteps } from "../../storage/index.ts";
import { CommitPongs } from "./held-pongs.ts";
import { ServerSpoolHost } from "./host.ts";
import { withIdentity } from "./identity.ts";
import { labelOf, LinkSpool, settingsOf } from "./link-spool.ts";
import type { LockedDisk, OpenDisk, SpoolServer } from "./slot.ts";
import { isEntryFor, type WantedSpool } from "./wanted.ts";

/** An open spool. Without a disk, it is in memory. */
interface Entry {
  readonly linked: LinkSpool;
  readonly disk: LockedDisk | null;
  readonly folder: string;
  /** As the spool's folder has it; null if that file is missing. */
  savedOwner: SpoolOwner | null;
}

/** A folder that no open spool uses. */
interface Unused {
  readonly disk: LockedDisk;
  readonly folder: string;
  readonly owner: SpoolOwner;
}

export type Plan = ReadonlyMap<WantedSpool, Entry>;

export class SpoolService {
  /** The spools that take messages. */
  active: readonly LinkSpool[] = [];
  readonly #server: SpoolServer;
  readonly #host: ServerSpoolHost;
  readonly #openDisk: OpenDisk;
  readonly #disks = new Map<string, LockedDisk>();
  readonly #entries = new Set<Entry>();
  readonly #pongs = new CommitPongs();
  /** The folders that the last plan left without a link. They count once it is committed. */
  #orphans: Unused[] = [];
  #isCommitted = false;

  constructor(server: SpoolServer, openDisk: OpenDisk) {
    this.#server = server;
    this.#openDisk = openDisk;
    this.#host = new ServerSpoolHost(server);
    this.#host.port.beforeFlush(this.#runAll);
    server.engine.hooks.holdsPong = (link, send) => this.whenCommitted(link, send);
  }

  /** Finds or opens a spool for each wanted one. They take no messages before `commit`. */
  async prepare(configured: readonly WantedSpool[], configFile: string): Promise<Plan> {
    const wanted = configured.map((one) => withIdentity(one, configFile));
    const open = [...this.#entries].map((entry) => ({
      entry,
      owner: entry.linked.wanted.owner,
      isOpen: true,
    }));
    const plan = new Map<WantedSpool, Entry>();
    this.#orphans = [];
    this.#isCommitted = false;
    // A remote that returns must get its own folder, not the open spool of a remote that leaves.
    for (const [one, { entry }] of assign(wanted, [...open, ...this.#returning(wanted)])) {
      if (entry === null) continue;
      const { spool, path, wanted: before } = entry.linked;
      if (this.#normal(one.directory) === this.#normal(before.directory)) plan.set(one, entry);
      else if (spool.queue.count > 0) {
        const holds = `${labelOf(before)} holds ${spool.queue.count} messages in ${path || "memory"}`;
        throw new Error(`${holds}; its store and dir can change only while it is empty`);
      }
    }
    const missing = wanted.filter((one) => !plan.has(one));
    for (const directory of new Set(missing.map((one) => this.#normal(one.directory)))) {
      const here = missing.filter((one) => this.#normal(one.directory) === directory);
      if (directory !== "") await this.#openFolders(directory, here, plan);
      else for (const one of here) plan.set(one, this.#open(one, null, "memory", null));
    }
    return plan;
  }

  commit(plan: Plan): void {
    this.#isCommitted = true;
    this.#server.drive(() => {
      const before = this.active;
      this.active = [...plan.values()].map(({ linked }) => linked);
      for (const linked of before) if (!this.active.includes(linked)) linked.detach();
      for (const [wanted, { linked }] of plan) {
        linked.configure(wanted);
        if (linked.link !== null && !this.#belongs(linked.link, linked)) linked.disconnect();
        if (before.includes(linked)) continue;
        this.#host.log("notice", `Opened ${labelOf(wanted)}: ${contentOf(linked)}`);
      }
      for (const linked of this.active) this.#findLink(linked);
    });
  }

  /** Closes what no active spool uses, and records in each folder what it belongs to now. */
  async closeUnused(): Promise<void> {
    for (const entry of this.#entries) {
      const { linked, savedOwner } = entry;
      if (this.active.includes(linked)) {
        await this.#saveOwner(entry, linked.wanted.owner);
        continue;
      }
      if (linked.wasUsed && savedOwner !== null) {
        await this.#saveOwner(entry, { ...savedOwner, removed: true });
      }
      if (linked.wasUsed) {
        const fate = entry.disk === null ? "are discarded" : "stay there";
        const text = `Removed ${labelOf(linked.wanted)}: ${contentOf(linked)} ${fate}`;
        this.#host.log(linked.spool.queue.count > 0 ? "warn" : "notice", text);
      }
      await this.#close(entry);
    }
    // Without the mark, a remote that is added later would get the messages of a removed one.
    for (const { disk, folder, owner } of this.#isCommitted ? this.#orphans.splice(0) : []) {
      await this.#writeOwner(disk, folder, { ...owner, removed: true });
    }
    this.#unlockUnused();
  }

  async stop(): Promise<void> {
    this.#server.drive(() => {
      for (const linked of this.active) linked.detach();
      this.active = [];
    });
    for (const entry of this.#entries) {
      const { linked } = entry;
      if (entry.disk === null && linked.spool.queue.count > 0) {
        this.#host.log("warn", `Closed ${labelOf(linked.wanted)}: ${contentOf(linked)} are lost`);
      }
      await this.#close(entry);
    }
    this.#unlockUnused();
  }

  /** The spools, each with the current ID of its remote. */
  views(): readonly LinkSpool[] {
    for (const linked of this.active) {
      const identity = linked.wanted.remote?.identity;
      const remote = this.#server.remotes.all.find((one) => one.identity === identity);
      linked.remoteId = remote?.id ?? null;
    }
    return this.active;
  }

  /** A leaf link has completed its handshake. The newest link of a peer gets its spool. */
  linkUp(link: Link): void {
    this.active.find((linked) => this.#belongs(link, linked))?.connect(link);
  }

  linkClosed(link: Link, reason: ClosedState): void {
    const linked = this.active.find((one) => one.link === link);
    if (linked === undefined) return;
    linked.disconnect(reason);
    this.#findLink(linked);
  }

  readonly #runAll = (): void => {
    for (const linked of this.active) linked.run();
    this.#pongs.release();
  };

  /**
   * Calls `done` when the spools have committed what the link has published so far. Returns false
   * instead if they already have. A link must always pass an equivalent function.
   */
  whenCommitted(link: Link, done: () => void): boolean {
    const writes = this.active
      .map((linked) => [linked.spool, linked.writtenBy(link)] as const)
      .filter(([spool, seq]) => !spool.isCommitted(seq));
    return this.#pongs.hold(link, writes, done);
  }

  #findLink(linked: LinkSpool): void {
    if (linked.link !== null) return;
    for (const link of this.#server.engine.account(linked.account).leaves) {
      const isFree = link.isRegistered && link.state === "active" && link.leaf?.relay === null;
      if (isFree && this.#belongs(link, linked)) return linked.connect(link);
    }
  }

  #belongs(link: Link, { wanted, account }: LinkSpool): boolean {
    const { remote, leaf } = wanted;
    if (leaf === null) return this.#server.remotes.of(link)?.identity === remote?.identity;
    return (
      link.leaf?.solicited === false && link.account.name === account && isEntryFor(leaf, link)
    );
  }

  #normal(directory: string): string {
    return directory && this.#server.platform.files.config.join(directory, ".");
  }

  async #openFolders(
    directory: string,
    wanted: readonly WantedSpool[],
    plan: Map<WantedSpool, Entry>,
  ): Promise<void> {
    const disk = this.#disks.get(directory) ?? (await this.#openDisk(directory));
    this.#disks.set(directory, disk);
    const isOpen = (folder: string): boolean => this.#isOpen(disk, folder);
    const folders = this.#closedFolders(disk);
    const owned = folders.flatMap(({ folder, owner }) => (owner ? [{ folder, owner }] : []));
    for (const { folder, owner } of this.#server.sharesSpools ? [] : owned) {
      if (owner.server === "" || owner.server === wanted[0]?.owner.server) continue;
      // A clone of a device image has the empty spools of its original.
      const { count } = readSnapshot(this.#host, disk, folder);
      if (count === 0) continue;
      const whose = `${disk.describe(folder)} belongs to another server, ${quoteText(owner.server)}`;
      const advice = `use that server_name or another dir, or run "frond spool purge" on that folder`;
      throw new Error(`${whose}, and holds ${count} messages; ${advice}`);
    }
    const found = assign(wanted, owned);
    const isTaken = (name: string): boolean =>
      isOpen(name) || owned.some(({ folder }) => folder === name);
    for (const one of wanted) {
      const { folder = newFolderName(one.owner, isTaken), owner = null } = found.get(one) ?? {};
      const path = disk.describe(folder);
      if (owner === null && folders.some((other) => other.folder === folder)) {
        this.#host.log("warn", `The spool.json in ${path} is missing or damaged; writing it again`);
      }
      plan.set(one, this.#open(one, disk, folder, owner));
    }
    for (const { folder, owner } of folders.filter((one) => !isOpen(one.folder))) {
      const isOurs = owner !== null && wanted.some((one) => isSameServer(one.owner, owner));
      if (isOurs && !owner.removed) this.#orphans.push({ disk, folder, owner });
      const text = `The spool in ${disk.describe(folder)} belongs to no configured link`;
      const why = isOurs || owner === null ? "" : ", and another configuration may have written it";
      this.#host.log("warn", `${text}${why}; it stays on the disk`);
    }
  }

  /** The closed folders that match a wanted spool of the same directory. */
  #returning(wanted: readonly WantedSpool[]): { entry: null; owner: SpoolOwner }[] {
    return [...this.#disks].flatMap(([directory, disk]) => {
      const here = wanted.filter((one) => this.#normal(one.directory) === directory);
      const closed = this.#closedFolders(disk).flatMap(({ owner }) =>
        owner === null ? [] : [{ entry: null, owner }],
      );
      return [...assign(here, closed).values()];
    });
  }

  #isOpen(disk: LockedDisk, folder: string): boolean {
    return [...this.#entries].some((entry) => entry.disk === disk && entry.folder === folder);
  }

  #closedFolders(disk: LockedDisk): FolderEntry[] {
    return readFolders(disk).filter(({ folder }) => !this.#isOpen(disk, folder));
  }

  #open(
    wanted: WantedSpool,
    disk: LockedDisk | null,
    folder: string,
    savedOwner: SpoolOwner | null,
  ): Entry {
    const place = { disk: disk ?? new MemoryDisk(), folder, label: labelOf(wanted) };
    const notify = (event: SpoolEvent): void => {
      this.views();
      const { remoteId, account, peer } = linked;
      this.#server.events.spool(event, { remoteId, account, peer });
    };
    // Limits apply from `commit` on, so that a refused reload discards nothing.
    const unlimited = { ...settingsOf(wanted), maxBytes: 0, maxMsgs: 0, latest: [] };
    const spool = new Spool(this.#host, place, unlimited, notify);
    const path = disk?.describe(folder) ?? "";
    const linked: LinkSpool = new LinkSpool(this.#server, this.#host, spool, path, wanted);
    const entry = { linked, disk, folder, savedOwner };
    this.#entries.add(entry);
    return entry;
  }

  async #saveOwner(entry: Entry, owner: SpoolOwner): Promise<void> {
    const { disk, folder, savedOwner } = entry;
    const textOf = (of: SpoolOwner | null): string => JSON.stringify(of, Object.keys(owner));
    if (disk === null || textOf(owner) === textOf(savedOwner)) return;
    entry.savedOwner = owner;
    await this.#writeOwner(disk, folder, owner);
  }

  #writeOwner(disk: LockedDisk, folder: string, owner: SpoolOwner): Promise<void> {
    const steps = writeOwner(disk, folder, owner);
    return this.#await(disk.describe(folder), (done) => runSteps(this.#host, steps, done));
  }

  #close(entry: Entry): Promise<void> {
    this.#entries.delete(entry);
    return this.#await(entry.linked.path, (done) => entry.linked.spool.close(done));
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

  #unlockUnused(): void {
    for (const [directory, disk] of this.#disks) {
      if ([...this.#entries].some((entry) => entry.disk === disk)) continue;
      this.#disks.delete(directory);
      disk.close();
    }
  }
}

function contentOf({ spool: { queue }, path }: LinkSpool): string {
  return `${queue.count} messages (${friendlyBytes(queue.bytes)}) in ${path || "memory"}`;
}
