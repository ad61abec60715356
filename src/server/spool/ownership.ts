/** Finds out what identifies a starting server, and remembers the directories that it uses. */
import { dirname, isAbsolute, join, normalize, resolve, sep } from "node:path";
import {
  type DirectoryUse,
  type Identity,
  isPackaged,
  type Source,
} from "../../runtime/spool/folders/ownership.ts";
import {
  ConfigError,
  isFromEnvironment,
  type LoadedOptions,
  queueDirectory,
} from "../../config/index.ts";
import { type SpoolsOptions, wantedSpools } from "../../runtime/spool/wanted.ts";
import { imageVolume } from "../../storage/node/folders.ts";
import { loadServerConfig } from "../../platform/files/image-paths.ts";
import { querySystem } from "../../platform/system-query.ts";
import { knownDirectories, rememberDirectory } from "./known-directories.ts";

/** Null for a relative path if the working directory has been deleted. */
export const absolutePath = (path: string): string | null => querySystem(() => resolve(path), null);

export class Ownership implements Identity {
  readonly name: string;
  readonly configFile: string;
  readonly defaultName: string | undefined;
  readonly #options: SpoolsOptions;
  #source: Source | undefined;

  constructor(options: SpoolsOptions, configFile: string, defaultName: string | undefined) {
    this.name = options.serverName ?? "";
    this.configFile = configFile;
    this.defaultName = defaultName;
    this.#options = options;
  }

  /** The first use reads the configuration file again. */
  get source(): Source {
    return (this.#source ??= this.configFile === "" ? "other" : this.#findSource());
  }

  isOfOtherWorkingDirectory(from: string, to: string, use: DirectoryUse | null): boolean {
    if (isAbsolute(to)) return false;
    if (use !== null) return use.cwd !== "" && use.cwd !== absolutePath(".");
    // Without a record, only the two paths can be compared.
    if (from.startsWith(`${absolutePath(".")}${sep}`)) return false;
    return from.endsWith(sep + normalize(to).replace(/^(\.\.[\\/])+|[\\/]$/g, ""));
  }

  /** The absolute paths that an earlier start may have used, with their records. `name` is the default. */
  earlierDirectories(name: "spool" | "fleet"): Map<string, DirectoryUse | null> {
    const [file, { storeDir }] = [this.configFile, this.#options];
    const defaults = [".", imageVolume(), storeDir, file && dirname(file)]
      .flatMap((parent) => (parent && absolutePath(join(parent, name))) || [])
      .map((path) => [path, null] as const);
    return new Map([...defaults, ...(file === "" ? [] : knownDirectories(file))]);
  }

  /** Records a configured directory, so that a later start can find and judge its folders. */
  remember(directory: string): void {
    const path = absolutePath(directory);
    if (path === null || this.configFile === "") return;
    rememberDirectory(this.configFile, path, {
      // Any other server is identified by its name.
      isIdentifiedByFile: (this.name === "" || isPackaged(this)) && this.source === "file",
      cwd: isAbsolute(directory) ? "" : (absolutePath(".") ?? ""),
    });
  }

  #findSource(): Source {
    let file: LoadedOptions;
    try {
      file = loadServerConfig(this.configFile);
    } catch (error) {
      if (error instanceof ConfigError) return "other";
      throw error;
    }
    const { serverName } = file.options;
    const isOfFile =
      [serverName || this.defaultName || "", serverName ?? ""].includes(this.name) &&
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
