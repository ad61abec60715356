/**
 * Finds the spools that an edit has left under another name or in another directory: a new or
 * removed `store_dir` or `dir`, another working directory, or `store: memory`. It only reads.
 */
import { join } from "node:path";
import { friendlyBytes, messageOf, quoteText } from "../../core/index.ts";
import {
  type FolderEntry,
  isSameLink,
  isSameServer,
  readFolders,
  readSnapshot,
  type SpoolOwner,
} from "../../spool/index.ts";
import { isItemFault } from "../../storage/index.ts";
import { NodeDisk } from "../../storage/node/index.ts";
import { date, now } from "../../runtime/clock.ts";
import { foreignBacklog } from "../../runtime/spool/foreign-backlog.ts";
import { withIdentity } from "../../runtime/spool/identity.ts";
import { Templates } from "../../runtime/spool/templates.ts";
import type { SpoolsOptions, WantedSpool } from "../../runtime/spool/wanted.ts";
import type { DirectoryUse } from "./known-directories.ts";
import { querySystem } from "../../platform/system-query.ts";
import type { Remark } from "./folder-moves.ts";
import { absolutePath, Ownership } from "./ownership.ts";

const CLOCKS = { now, date: () => date() };

export interface SpoolSite {
  readonly options: SpoolsOptions;
  readonly wanted: readonly WantedSpool[];
  readonly systemAccount: string;
  /** An absolute path, or "". */
  readonly configFile: string;
  readonly defaultName: string | undefined;
}

/** A folder and the directory that holds it. */
export interface Found {
  readonly directory: string;
  readonly folder: string;
  readonly owner: SpoolOwner;
}

/** The folder gets the name `server`, and moves to `target` unless it is there. */
export interface Change extends Found {
  readonly target: string;
  readonly server: string;
}

export class Survey {
  readonly changes: Change[] = [];
  /** The backlogs that stay where they are. */
  readonly remarks: Remark[] = [];
  readonly wanted: readonly WantedSpool[];
  readonly templates: Templates;
  /** The absolute paths of the configured directories. */
  readonly used: readonly string[];
  readonly #name: string;
  readonly #ownership: Ownership;
  readonly #known: ReadonlyMap<string, DirectoryUse | null>;
  readonly #folders = new Map<string, FolderEntry[]>();
  /** By directory, the folders that move there. */
  readonly #planned = new Map<string, FolderEntry[]>();

  /** Throws if a configured directory cannot be resolved. */
  constructor({ options, wanted, systemAccount, configFile, defaultName }: SpoolSite) {
    this.wanted = wanted.map((one) => withIdentity(one, configFile));
    this.templates = new Templates(this.wanted, systemAccount);
    this.used = directoriesOf(wanted);
    this.#name = options.serverName ?? "";
    this.#ownership = new Ownership(options, configFile, defaultName);
    this.#known = this.#ownership.earlierDirectories("spool");
    for (const directory of new Set([...this.used, ...this.#known.keys()])) {
      try {
        if (this.used.includes(directory)) this.#findRenamed(directory);
        else this.#findMoved(directory);
      } catch (error) {
        const text = `Cannot look for spools in ${directory}: ${messageOf(error)}`;
        this.remarks.push({ level: "debug", text });
      }
    }
  }

  /** Throws a `StorageError` if the directory cannot be read. */
  ownedIn(directory: string): Found[] {
    return this.#foldersIn(directory).flatMap(({ folder, owner }) =>
      owner === null ? [] : { directory, folder, owner },
    );
  }

  /** What an I/O error or an exception hides in a directory: the directory itself, or some folders. */
  unreadIn(directory: string): { path: string; fault: unknown }[] {
    try {
      return this.#foldersIn(directory).flatMap(({ folder, fault }) =>
        fault ? { path: join(directory, folder), fault } : [],
      );
    } catch (fault) {
      if (!isItemFault(fault)) throw fault;
      return [{ path: directory, fault }];
    }
  }

  /** Whether a directory can be listed. Throws an error that would stop the start. */
  canList(directory: string): boolean {
    return this.unreadIn(directory)[0]?.path !== directory;
  }

  /** Why a start would refuse a configured directory even after the changes, or null. */
  refusal(): string | null {
    for (const directory of this.used.filter((one) => this.canList(one))) {
      const kept = this.ownedIn(directory).filter(
        (one) => !this.#ownership.hasFormerName(one.owner),
      );
      const text = reading(directory, (disk) => foreignBacklog(CLOCKS, disk, kept, this.#name));
      if (text !== null) return text;
    }
    return null;
  }

  #foldersIn(directory: string): FolderEntry[] {
    const folders = this.#folders.get(directory) ?? reading(directory, readFolders);
    this.#folders.set(directory, folders);
    return folders;
  }

  /** An empty spool needs no change, because it stops no start. */
  #findRenamed(directory: string): void {
    for (const found of this.#ownership.isPackaged ? this.ownedIn(directory) : []) {
      const mayHaveMessages = (): boolean => querySystem(() => snapshotOf(found).count > 0, true);
      if (this.#ownership.hasFormerName(found.owner) && mayHaveMessages())
        this.changes.push({ ...found, target: directory, server: this.#name });
    }
  }

  #findMoved(directory: string): void {
    for (const { path, fault } of this.#known.get(directory) ? this.unreadIn(directory) : []) {
      const text = `${path} may hold spooled messages, but cannot be read (${messageOf(fault)})`;
      this.remarks.push({ level: "warn", text });
    }
    for (const found of this.ownedIn(directory)) this.#judge(found);
  }

  #judge(found: Found): void {
    const { directory, owner } = found;
    const own = this.wanted[0]?.owner;
    const wanted =
      this.wanted.find((one) => !one.isTemplate && isSameLink(one.owner, owner)) ??
      this.templates.forOwner(owner);
    const mayBeOurs = wanted !== null && (owner.server === "" || this.#name === "");
    const isRelated = own !== undefined && isSameServer(own, owner);
    if (!isRelated && !mayBeOurs && !this.#ownership.hasFormerName(owner)) return;
    const leave = (obstacle: string): void =>
      void this.remarks.push(...leftBehind(found, obstacle));
    const use = this.#known.get(directory) ?? null;
    const isOurs =
      wanted !== null && this.#ownership.mayMove(owner, directory, wanted.directory, use);
    if (!isOurs && this.#ownership.isForeign(owner)) return this.#leaveForeign(found);
    if (wanted === null) return leave("no configured link has its address and login");
    if (wanted.directory === "") return leave("its link now has store: memory");
    if (!isOurs) return leave("it has no server_name, so another server may have written it");
    const target = absolutePath(wanted.directory) as string;
    const planned = this.#planned.get(target) ?? [];
    // The old folder may be the original of a copy, and its messages would then be sent twice.
    const isRival = (other: FolderEntry): boolean =>
      other.folder === found.folder || (other.owner !== null && isSameLink(other.owner, owner));
    const rival = this.#foldersIn(target).find(isRival) ?? planned.find(isRival);
    if (rival !== undefined) return leave(`its link already has ${join(target, rival.folder)}`);
    const server = this.#ownership.isForeign(owner) ? this.#name : owner.server;
    planned.push(found);
    this.#planned.set(target, planned);
    this.changes.push({ ...found, target, server });
  }

  /** With a shared file, the other server's backlog is no fault of this one. */
  #leaveForeign(found: Found): void {
    const whose = `it belongs to the server ${quoteText(found.owner.server)}`;
    const level = this.#ownership.hasOwnFile || this.#name === "" ? "warn" : "notice";
    const remarks = leftBehind(found, whose, "Only a server with that name sends them");
    for (const { text } of remarks) this.remarks.push({ level, text });
  }
}

/** Throws if a directory is relative, and the working directory has been deleted. */
function directoriesOf(wanted: readonly WantedSpool[]): string[] {
  const paths = [...new Set(wanted.flatMap(({ directory }) => directory || []))].map(
    (directory) => {
      const path = absolutePath(directory);
      if (path !== null) return path;
      const cause = `${quoteText(directory)} is relative, and the working directory has been deleted`;
      throw new Error(`${cause}; give store_dir or dir as an absolute path`);
    },
  );
  return [...new Set(paths)];
}

/** The warning for a folder that stays where it is. An empty one gets none. */
export function leftBehind(
  found: Found,
  obstacle: string,
  advice = `Set the spool's dir to ${found.directory} to send them, or delete the folder`,
): Remark[] {
  let content: string;
  try {
    const { count, bytes } = snapshotOf(found);
    if (count === 0) return [];
    content = `holds ${count} messages (${friendlyBytes(bytes)}) that are not sent`;
  } catch (error) {
    content = `cannot be read (${messageOf(error)}) and is not used`;
  }
  const path = join(found.directory, found.folder);
  return [{ level: "warn", text: `The spool in ${path} ${content}: ${obstacle}. ${advice}` }];
}

/** Throws a `StorageError` if the files cannot be read. */
export function snapshotOf({ directory, folder }: Found): { count: number; bytes: number } {
  return reading(directory, (disk) => {
    const { count, bytes } = readSnapshot(CLOCKS, disk, folder);
    return { count, bytes };
  });
}

/** Takes no lock. */
function reading<T>(directory: string, read: (disk: NodeDisk) => T): T {
  const disk = new NodeDisk(directory, () => {});
  try {
    return read(disk);
  } finally {
    disk.close();
  }
}
