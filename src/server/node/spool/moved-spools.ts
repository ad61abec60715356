/**
 * Finds the spools that an edit has left in another directory: a new or removed `store_dir` or
 * `dir`, another working directory, or `store: memory`. A folder that certainly belongs to a
 * configured link is moved to that link's directory. Any other backlog is named in the log.
 */
import { dirname, join, resolve } from "node:path";
import { friendlyBytes, messageOf } from "../../../core/index.ts";
import {
  type FolderEntry,
  isSameLink,
  isSameServer,
  readFolders,
  readSnapshot,
  type SpoolOwner,
} from "../../../spool/index.ts";
import { StorageError } from "../../../storage/index.ts";
import { NodeDisk, openNodeDisk } from "../../../storage/node/index.ts";
import { withIdentity } from "../../spool/identity.ts";
import type { SpoolServer } from "../../spool/slot.ts";
import { Templates } from "../../spool/templates.ts";
import type { WantedSpool } from "../../spool/wanted.ts";
import { knownDirectories, rememberDirectory } from "./known-directories.ts";
import { moveFolder } from "./move-folder.ts";

const MAX_LOGGED_FOLDERS = 10;

/** A folder in a directory that the configuration does not use. */
interface Stray {
  readonly folder: string;
  readonly owner: SpoolOwner;
  /** The configured spool with the same peer and login. */
  readonly wanted: WantedSpool | undefined;
}

/** Call it before the spools are opened. */
export async function adoptMovedSpools(
  server: SpoolServer,
  configured: readonly WantedSpool[],
  configFile: string,
): Promise<void> {
  const wanted = configured.map((one) => withIdentity(one, configFile));
  const used = directoriesOf(wanted);
  const { storeDir } = server.options;
  const candidates = new Set([
    resolve("spool"),
    ...(storeDir === null ? [] : [resolve(storeDir, "spool")]),
    ...(configFile ? [join(dirname(configFile), "spool"), ...knownDirectories(configFile)] : []),
  ]);
  for (const directory of candidates) {
    if (used.has(directory)) continue;
    try {
      await new Search(server, directory).run(wanted);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      server.log("debug", "", `Cannot look for spools in ${directory}: ${error.message}`);
    }
  }
}

/** Call it when the spools are open, so that a later start knows where to search. */
export function rememberSpools(wanted: readonly WantedSpool[], configFile: string): void {
  if (configFile === "") return;
  for (const directory of directoriesOf(wanted)) rememberDirectory(configFile, directory);
}

function directoriesOf(wanted: readonly WantedSpool[]): Set<string> {
  return new Set(wanted.flatMap(({ directory }) => (directory ? resolve(directory) : [])));
}

/** The search of one directory. */
class Search {
  readonly #server: SpoolServer;
  readonly #directory: string;
  /** The locked directories: this one, and those that folders move to. */
  readonly #locked = new Map<string, { disk: NodeDisk; folders: FolderEntry[] }>();
  #logged = 0;

  constructor(server: SpoolServer, directory: string) {
    this.#server = server;
    this.#directory = directory;
  }

  async run(wanted: readonly WantedSpool[]): Promise<void> {
    const reader = new NodeDisk(this.#directory, () => {});
    try {
      const templates = new Templates(wanted, this.#server.engine.options.systemAccount);
      const strays = readFolders(reader).flatMap((entry) => strayOf(entry, wanted, templates));
      for (const stray of strays) {
        const obstacle = await this.#adopt(stray).catch(messageOf);
        if (obstacle !== null) this.#name(reader, stray, obstacle);
      }
    } finally {
      reader.close();
      for (const { disk } of this.#locked.values()) disk.close();
    }
    const more = this.#logged - MAX_LOGGED_FOLDERS;
    if (more <= 0) return;
    this.#server.log("warn", "", `${more} more spools in ${this.#directory} were moved or left`);
  }

  /** Returns why the folder stays where it is, or null if it has been moved. */
  async #adopt({ folder, owner, wanted }: Stray): Promise<string | null> {
    if (wanted === undefined) return "no configured link has its address and login";
    if (wanted.directory === "") return "its link now has store: memory";
    if (!isSameServer(wanted.owner, owner)) return "another configuration may have written it";
    await this.#lock(this.#directory);
    const { disk, folders } = await this.#lock(resolve(wanted.directory));
    // The old folder may be the original of a copy, and its messages would then be sent twice.
    const rival = folders.find(
      (other) => other.folder === folder || (other.owner && isSameLink(other.owner, owner)),
    );
    if (rival !== undefined) return `its link already has ${disk.describe(rival.folder)}`;
    const [from, to] = [join(this.#directory, folder), disk.describe(folder)];
    await moveFolder(from, to);
    this.#log("notice", `Moved the spool for ${owner.peers[0]} from ${from} to ${to}`);
    return null;
  }

  async #lock(directory: string): Promise<{ disk: NodeDisk; folders: FolderEntry[] }> {
    const known = this.#locked.get(directory);
    if (known !== undefined) return known;
    const locked = { disk: await openNodeDisk(directory), folders: new Array<FolderEntry>() };
    this.#locked.set(directory, locked);
    locked.folders = readFolders(locked.disk);
    return locked;
  }

  #name(reader: NodeDisk, { folder }: Stray, obstacle: string): void {
    const path = reader.describe(folder);
    const { engine } = this.#server;
    const clocks = { now: () => engine.now, date: () => engine.world.date(engine.now) };
    let content: string;
    try {
      const { count, bytes } = readSnapshot(clocks, reader, folder);
      if (count === 0) return;
      content = `holds ${count} messages (${friendlyBytes(bytes)}) that are not sent`;
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      content = `cannot be read (${error.message}) and is not used`;
    }
    const advice = `Set the spool's dir to ${this.#directory} to send them, or delete the folder`;
    this.#log("warn", `The spool in ${path} ${content}: ${obstacle}. ${advice}`);
  }

  #log(level: "notice" | "warn", text: string): void {
    if (++this.#logged <= MAX_LOGGED_FOLDERS) this.#server.log(level, "", text);
  }
}

/** Nothing if the folder belongs to another server. */
function strayOf(
  { folder, owner }: FolderEntry,
  all: readonly WantedSpool[],
  templates: Templates,
): Stray[] {
  const own = all[0]?.owner;
  if (owner === null || own === undefined) return [];
  const wanted =
    all.find((one) => !one.isTemplate && isSameLink(one.owner, owner)) ??
    templates.forOwner(owner) ??
    undefined;
  const mayBeOurs = wanted !== undefined && (owner.server === "" || own.server === "");
  return isSameServer(own, owner) || mayBeOurs ? [{ folder, owner, wanted }] : [];
}
