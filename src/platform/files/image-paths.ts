/**
 * Locates the relative paths of a server in the container image. The nats image resolves them from
 * `/`, and Frond's from its volume `/data`. One configuration can need both, such as credentials in
 * `/` and a store in `/data`, so each path is located by itself. Nothing is moved.
 */
import { accessSync, constants, existsSync, lstatSync, readdirSync, realpathSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import {
  type ConfigHost,
  loadConfig,
  type LoadedOptions,
  type Options,
} from "../../config/index.ts";
import { mapPaths, type NamedPath } from "../../config/path-options.ts";
import { OPTIONS } from "../../config/tables/schema.ts";
import { TLS } from "../../config/tables/tls.ts";
import { quoteText } from "../../core/index.ts";
import {
  imageVolume,
  isSystemFolder,
  mountOf,
  nearestExisting,
} from "../../storage/node/folders.ts";
import { nodeHost } from "../host.ts";
import { querySystem } from "../system-query.ts";

type Store = "store" | "resolver" | "spool" | "fleet";
type Kind = Store | "input" | "output";

interface Remark {
  readonly level: "notice" | "warn";
  readonly text: string;
}

/** A folder that this user cannot read passes, so the server reports it instead of starting empty. */
function hasEntry(folder: string, test = (name: string) => name !== "lost+found"): boolean {
  try {
    return readdirSync(folder).some(test);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}

const hasFolderWith = (file: string) => (folder: string) =>
  hasEntry(folder, (name) => existsSync(join(folder, name, file)));

/** A folder's existence proves nothing: the image has `/var/spool` and an empty `/data/jetstream`. */
const HAS_DATA: Readonly<Record<Store, (folder: string) => boolean>> = {
  store: (folder) =>
    ["jetstream", "roster"].some((name) => hasEntry(join(folder, name))) ||
    HAS_DATA.spool(join(folder, "spool")) ||
    HAS_DATA.fleet(join(folder, "fleet")),
  resolver: (folder) => hasEntry(folder, (name) => name.endsWith(".jwt")),
  spool: hasFolderWith("spool.json"),
  fleet: hasFolderWith("owner.json"),
};

/** The folder that a server creates at its start, even if it stores nothing. */
const contentOf = (folder: string, kind: Store): string =>
  join(folder, kind === "store" ? "jetstream" : "");

const isWritable = (path: string): boolean =>
  querySystem(() => (accessSync(nearestExisting(path), constants.W_OK), true), false);

const [NO_FOLDER, FOLDER_EXISTS, FILE_EXISTS] = [0, 1, 2];

/** A file may arrive after the start, so its folder counts too. */
function presenceOf(path: string, kind: Kind): number {
  if (kind === "output" && !isWritable(path)) return NO_FOLDER;
  if (querySystem(() => lstatSync(path), null) !== null) return FILE_EXISTS;
  return existsSync(dirname(path)) ? FOLDER_EXISTS : NO_FOLDER;
}

function kindOf({ use, at }: NamedPath): Kind {
  if (at.at(-1) === "storeDir") return "store";
  if (at.at(-1) !== "dir") return use;
  if (at[0] === "resolver") return "resolver";
  return at.at(-2) === "fleet" ? "fleet" : "spool";
}

export class ImagePaths {
  readonly #volume: string;
  readonly #root: string;
  readonly #cwd: string;
  /** The stores' places, which a reload must not change. */
  readonly #stores = new Map<string, string>();
  readonly #remarks = new Map<string, Remark["level"]>();
  #taken = 0;

  private constructor(volume: string, cwd: string) {
    [this.#volume, this.#root, this.#cwd] = [volume, dirname(volume), cwd];
  }

  /** Null outside the image, and in a working directory that the user chose. */
  static find(): ImagePaths | null {
    const volume = imageVolume();
    if (volume === null) return null;
    const cwd = querySystem(() => realpathSync("."), "");
    return cwd === volume || cwd === dirname(volume) ? new ImagePaths(volume, cwd) : null;
  }

  /** A host for the files that the loader itself opens. */
  host(host: ConfigHost): ConfigHost {
    const input = ({ path }: { path: string }): string => this.#locate(path, "input");
    return {
      ...host,
      readFile: (path) => host.readFile(input({ path })),
      checkTls: (tls, isSound) =>
        host.checkTls?.(mapPaths({ schema: TLS }, tls, input), isSound) ?? [],
      makeDirectory: (path) => host.makeDirectory?.(this.#locate(path, "resolver")) ?? null,
    };
  }

  /** The same options, with an absolute path for each file that is not in the working directory. */
  locate(loaded: LoadedOptions): LoadedOptions {
    const options = mapPaths({ schema: OPTIONS }, loaded.options, (named) =>
      this.#locate(named.path, kindOf(named)),
    );
    return { ...loaded, options: options.storeDir === null ? this.#withDirs(options) : options };
  }

  /** The log lines about the choices since the last call. */
  takeRemarks(): Remark[] {
    const remarks = [...this.#remarks].slice(this.#taken);
    this.#taken = this.#remarks.size;
    return remarks.map(([text, level]) => ({ level, text }));
  }

  /** Without `store_dir`, the default directories of spools and command queues are relative too. */
  #withDirs(options: Options): Options {
    const placed = <T extends { store: string; dir: string | null }>(block: T, name: Store): T => {
      const dir = block.store === "file" && block.dir === null ? this.#locate(name, name) : name;
      return dir === name ? block : { ...block, dir };
    };
    const spools = options.leafnodes.spools.map((spool) => placed(spool, "spool"));
    const remotes = options.leafnodes.remotes.map((remote) => ({
      ...remote,
      ...(remote.spool?.subjects.length && { spool: placed(remote.spool, "spool") }),
      ...(remote.fleet && { fleet: placed(remote.fleet, "fleet") }),
    }));
    return { ...options, leafnodes: { ...options.leafnodes, spools, remotes } };
  }

  #locate(path: string, kind: Kind): string {
    const usual = join(this.#cwd, path);
    const other = join(this.#cwd === this.#root ? this.#volume : this.#root, path);
    if (isAbsolute(path) || usual === other) return path;
    const choose = (isOther: boolean, why = "", level: Remark["level"] = "notice"): string => {
      const [taken, left] = (isOther ? [other, usual] : [usual, other]).map((p) => quoteText(p));
      this.#remarks.set(`The path ${quoteText(path)} means ${taken}, not ${left}${why}`, level);
      return isOther ? other : path;
    };
    if (kind === "input" || kind === "output") {
      const [here, there] = [presenceOf(usual, kind), presenceOf(other, kind)];
      return there > here || there === FILE_EXISTS ? choose(there > here) : path;
    }
    const locateStore = (): string => {
      const [here, there] = [HAS_DATA[kind](usual), HAS_DATA[kind](other)];
      if (here && there)
        return choose(false, ", which has data too; write an absolute path to choose", "warn");
      // A container that has run with an empty store must still start.
      if (there && existsSync(contentOf(usual, kind)) && !isWritable(contentOf(other, kind)))
        return choose(false, ", which may have data but is not writable for this user", "warn");
      const isOther = there || (!here && this.#startsElsewhere(path, kind));
      return isOther || kind === "store" || kind === "resolver" ? choose(isOther) : path;
    };
    const key = `${kind} ${path}`;
    const place = this.#stores.getOrInsertComputed(key, () => locateStore());
    return place;
  }

  /** Whether a new store must leave the working directory to be on the volume that is meant for it. */
  #startsElsewhere(path: string, kind: Store): boolean {
    const inRoot = join(this.#root, path);
    const content = contentOf(inRoot, kind);
    const mount = this.#mountOf(content);
    if (this.#cwd === this.#root) {
      const isUsable = isWritable(join(this.#volume, path)) || !isWritable(content);
      return mount === null && isSystemFolder(nearestExisting(content)) && isUsable;
    }
    // A configuration for the nats image has no spools or command queues.
    if (kind === "spool" || kind === "fleet" || mount === null) return false;
    const hasOwnVolume = mount.at !== `${this.#volume}/` && mount.type !== "tmpfs";
    // The spool beside `jetstream` needs a volume too.
    return hasOwnVolume && isWritable(content) && this.#mountOf(inRoot) !== null;
  }

  /** Null for the container's own file system. */
  #mountOf(path: string): { at: string; type: string } | null {
    const mount = mountOf(nearestExisting(path));
    return mount && mount.at.length > join(this.#root, "/").length ? mount : null;
  }
}

/** Loads a server's file with the paths that `frond-server` would use here. */
export function loadServerConfig(file: string): LoadedOptions {
  const image = ImagePaths.find();
  const loaded = loadConfig(image?.host(nodeHost()) ?? nodeHost(), file);
  return image?.locate(loaded) ?? loaded;
}
