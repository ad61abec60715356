/**
 * Decides which folders of spools and command queues certainly belong to a server. Several servers can start from one
 * file, each with a name and a directory from flags or the environment, so the file's path alone
 * proves nothing.
 */
import { dirname, isAbsolute, join, normalize, resolve, sep } from "node:path";
import {
  ConfigError,
  isFromEnvironment,
  type LoadedOptions,
  queueDirectory,
} from "../../config/index.ts";
import { isSameName, type SpoolOwner } from "../../spool/index.ts";
import { type SpoolsOptions, wantedSpools } from "../../runtime/spool/wanted.ts";
import { imageVolume } from "../../storage/node/folders.ts";
import { loadServerConfig } from "../../platform/files/image-paths.ts";
import { querySystem } from "../../platform/system-query.ts";
import { type DirectoryUse, knownDirectories, rememberDirectory } from "./known-directories.ts";

/** Null for a relative path if the working directory has been deleted. */
export const absolutePath = (path: string): string | null => querySystem(() => resolve(path), null);

type Owner = Pick<SpoolOwner, "server" | "config">;

/**
 * What gives a server its name and its directories: its `file` alone, the file with a `variable` for
 * a directory, or something `other`, such as a flag. Variables in other options do not matter.
 */
type Source = "file" | "variable" | "other";

export class Ownership {
  readonly #options: SpoolsOptions;
  readonly #name: string;
  readonly #configFile: string;
  readonly #defaultName: string | undefined;
  #source: Source | undefined;

  /** `defaultName` is `FROND_DEFAULT_NAME`. It is set, possibly to "", only for a packaged device. */
  constructor(options: SpoolsOptions, configFile: string, defaultName: string | undefined) {
    this.#options = options;
    this.#name = options.serverName ?? "";
    this.#configFile = configFile;
    this.#defaultName = defaultName;
  }

  get isPackaged(): boolean {
    return this.#defaultName !== undefined && this.#configFile !== "";
  }

  /** The folder has another server's name. */
  isForeign({ server }: Owner): boolean {
    return server !== "" && !isSameName(server, this.#name);
  }

  /** The package runs one server, so a folder of its file or its default name is that server's. */
  hasFormerName(owner: Owner): boolean {
    const isOwn = owner.config === this.#configFile || owner.server === this.#defaultName;
    return this.isPackaged && this.isForeign(owner) && isOwn;
  }

  /**
   * Whether the folder is certainly this server's, although it is in `from` and not in `to`. `use`
   * is the record of `from`, if there is one.
   */
  mayMove(owner: Owner, from: string, to: string, use: DirectoryUse | null): boolean {
    if (owner.server !== "" && !this.isForeign(owner)) return true;
    const isOfFile =
      owner.server === "" && owner.config !== "" && owner.config === this.#configFile;
    return (
      (isOfFile || this.hasFormerName(owner)) &&
      use?.isIdentifiedByFile !== false &&
      !isOfOtherWorkingDirectory(from, to, use) &&
      // Once the file has a variable there, none of its servers returns to a directory that it fixed.
      (this.hasOwnFile || (this.#source === "variable" && use !== null))
    );
  }

  /** The absolute paths that an earlier start may have used, with their records. `name` is the default. */
  earlierDirectories(name: "spool" | "fleet"): Map<string, DirectoryUse | null> {
    const [file, { storeDir }] = [this.#configFile, this.#options];
    const defaults = [".", imageVolume(), storeDir, file && dirname(file)]
      .flatMap((parent) => (parent && absolutePath(join(parent, name))) || [])
      .map((path) => [path, null] as const);
    return new Map([...defaults, ...(file === "" ? [] : knownDirectories(file))]);
  }

  /** Records a configured directory, so that a later start can find and judge its folders. */
  remember(directory: string): void {
    const path = absolutePath(directory);
    if (path === null || this.#configFile === "") return;
    rememberDirectory(this.#configFile, path, {
      // Any other server is identified by its name.
      isIdentifiedByFile: (this.#name === "" || this.isPackaged) && this.hasOwnFile,
      cwd: isAbsolute(directory) ? "" : (absolutePath(".") ?? ""),
    });
  }

  /** The file alone gives this server its name and its directories, without flags or variables. */
  get hasOwnFile(): boolean {
    return (this.#source ??= this.#configFile === "" ? "other" : this.#findSource()) === "file";
  }

  #findSource(): Source {
    let file: LoadedOptions;
    try {
      file = loadServerConfig(this.#configFile);
    } catch (error) {
      if (error instanceof ConfigError) return "other";
      throw error;
    }
    const { serverName } = file.options;
    const isOfFile =
      [serverName || this.#defaultName || "", serverName ?? ""].includes(this.#name) &&
      !isFromEnvironment(file.origin.places, ["serverName"]) &&
      directoriesOf(file.options) === directoriesOf(this.#options);
    if (!isOfFile) return "other";
    return hasVariableDirectory(file) ? "variable" : "file";
  }
}

function directoriesOf(options: SpoolsOptions): string {
  const { remotes } = options.leafnodes;
  const spools = wantedSpools(options, remotes).map(({ directory }) => directory);
  const queues = remotes.flatMap(({ fleet }) => queueDirectory(fleet, options.storeDir) || []);
  return JSON.stringify([spools, queues]);
}

function hasVariableDirectory({ options: { leafnodes }, origin }: LoadedOptions): boolean {
  const ofRemote = (i: number) =>
    ["spool", "fleet"].map((block) => ["leafnodes", "remotes", i, block, "dir"]);
  return [
    ["storeDir"],
    ["jetstream", "storeDir"],
    ...leafnodes.remotes.flatMap((_, i) => ofRemote(i)),
    ...leafnodes.spools.map((_, i) => ["leafnodes", "spools", i, "dir"]),
  ].some((steps) => isFromEnvironment(origin.places, steps));
}

/** Whether `from` may belong to a server that runs from the same file in another working directory. */
function isOfOtherWorkingDirectory(from: string, to: string, use: DirectoryUse | null): boolean {
  if (isAbsolute(to)) return false;
  if (use !== null) return use.cwd !== "" && use.cwd !== absolutePath(".");
  // Without a record, only the two paths can be compared.
  if (from.startsWith(`${absolutePath(".")}${sep}`)) return false;
  return from.endsWith(sep + normalize(to).replace(/^(\.\.[\\/])+|[\\/]$/g, ""));
}
