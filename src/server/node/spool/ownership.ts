/**
 * Decides which spool folders certainly belong to a server. Several servers can start from one
 * file, each with a name and a directory from flags or the environment, so the file's path alone
 * proves nothing.
 */
import { isAbsolute, normalize, resolve, sep } from "node:path";
import { ConfigError, loadConfig } from "../../../config/index.ts";
import { isSameName, type SpoolOwner } from "../../../spool/index.ts";
import { type SpoolsOptions, wantedSpools } from "../../spool/wanted.ts";
import { nodeHost } from "../host.ts";
import { querySystem } from "../system-query.ts";
import type { DirectoryUse } from "./known-directories.ts";

/** Null for a relative path if the working directory has been deleted. */
export const absolutePath = (path: string): string | null => querySystem(() => resolve(path), null);

export class Ownership {
  readonly #options: SpoolsOptions;
  readonly #name: string;
  readonly #configFile: string;
  readonly #defaultName: string | undefined;
  #hasOwnFile: boolean | undefined;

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
  isForeign({ server }: SpoolOwner): boolean {
    return server !== "" && !isSameName(server, this.#name);
  }

  /** The package runs one server, so a folder of its file or its default name is that server's. */
  hasFormerName(owner: SpoolOwner): boolean {
    const isOwn = owner.config === this.#configFile || owner.server === this.#defaultName;
    return this.isPackaged && this.isForeign(owner) && isOwn;
  }

  /**
   * Whether the folder is certainly this server's, although it is in `from` and not in `to`. `use`
   * is the record of `from`, if there is one.
   */
  mayMove(owner: SpoolOwner, from: string, to: string, use: DirectoryUse | null): boolean {
    if (owner.server !== "" && !this.isForeign(owner)) return true;
    const isOfFile =
      owner.server === "" && owner.config !== "" && owner.config === this.#configFile;
    return (
      (isOfFile || this.hasFormerName(owner)) &&
      use?.isIdentifiedByFile !== false &&
      !isOfOtherWorkingDirectory(from, to, use) &&
      this.hasOwnFile
    );
  }

  /** What to record about a configured directory, so that a later start can judge its folders. */
  useOf(directory: string): DirectoryUse {
    return {
      // Any other server is identified by its name.
      isIdentifiedByFile: (this.#name === "" || this.isPackaged) && this.hasOwnFile,
      cwd: isAbsolute(directory) ? "" : (absolutePath(".") ?? ""),
    };
  }

  /** The file alone gives this server its name and its directories, without flags or variables. */
  get hasOwnFile(): boolean {
    return (this.#hasOwnFile ??= this.#configFile !== "" && this.#matchesFile());
  }

  #matchesFile(): boolean {
    let alone: SpoolsOptions;
    try {
      alone = loadConfig({ ...nodeHost(), env: () => undefined }, this.#configFile).options;
    } catch (error) {
      if (error instanceof ConfigError) return false;
      throw error;
    }
    const directories = (options: SpoolsOptions): string =>
      JSON.stringify(wantedSpools(options, options.leafnodes.remotes).map((one) => one.directory));
    const name = alone.serverName || this.#defaultName || "";
    return (
      [name, alone.serverName ?? ""].includes(this.#name) &&
      directories(alone) === directories(this.#options)
    );
  }
}

/** Whether `from` may belong to a server that runs from the same file in another working directory. */
function isOfOtherWorkingDirectory(from: string, to: string, use: DirectoryUse | null): boolean {
  if (isAbsolute(to)) return false;
  if (use !== null) return use.cwd !== "" && use.cwd !== absolutePath(".");
  // Without a record, only the two paths can be compared.
  if (from.startsWith(`${absolutePath(".")}${sep}`)) return false;
  return from.endsWith(sep + normalize(to).replace(/^(\.\.[\\/])+|[\\/]$/g, ""));
}
