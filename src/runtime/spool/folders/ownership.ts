/**
 * Decides which folders of spools and command queues certainly belong to a server. Several servers
 * can start from one file, each with a name and a directory from flags or the environment, so the
 * file's path alone proves nothing.
 */
import { isSameName, type SpoolOwner } from "../../../spool/index.ts";

/** How the last server that used a directory got it. */
export interface DirectoryUse {
  /** The configuration file alone identified that server, without flags or variables for its name and directories. */
  readonly isIdentifiedByFile: boolean;
  /** The working directory, if the configured path was relative. Otherwise "". */
  readonly cwd: string;
}

/**
 * What gives a server its name and its directories: its `file` alone, the file with a `variable` for
 * a directory, or something `other`, such as a flag. Variables in other options do not matter.
 */
export type Source = "file" | "variable" | "other";

/** The server that starts. */
export interface Identity {
  /** Its `server_name`, or "". */
  readonly name: string;
  /** An absolute path, or "". */
  readonly configFile: string;
  /** `FROND_DEFAULT_NAME`. It is set, possibly to "", only for a packaged device. */
  readonly defaultName: string | undefined;
  readonly source: Source;
  /** Whether `from` may belong to a server that runs from the same file in another working directory. */
  isOfOtherWorkingDirectory(from: string, to: string, use: DirectoryUse | null): boolean;
}

type Owner = Pick<SpoolOwner, "server" | "config">;

export const isPackaged = ({ defaultName, configFile }: Identity): boolean =>
  defaultName !== undefined && configFile !== "";

/** The folder has another server's name. */
export const isForeign = (name: string, { server }: Owner): boolean =>
  server !== "" && !isSameName(server, name);

/** The package runs one server, so a folder of its file or its default name is that server's. */
export function hasFormerName(me: Identity, owner: Owner): boolean {
  const isOwn = owner.config === me.configFile || owner.server === me.defaultName;
  return isPackaged(me) && isForeign(me.name, owner) && isOwn;
}

/**
 * Whether the folder is certainly this server's, although it is in `from` and not in `to`. `use`
 * is the record of `from`, if there is one.
 */
export function mayMove(
  me: Identity,
  owner: Owner,
  from: string,
  to: string,
  use: DirectoryUse | null,
): boolean {
  if (owner.server !== "" && !isForeign(me.name, owner)) return true;
  const isOfFile = owner.server === "" && owner.config !== "" && owner.config === me.configFile;
  return (
    (isOfFile || hasFormerName(me, owner)) &&
    use?.isIdentifiedByFile !== false &&
    !me.isOfOtherWorkingDirectory(from, to, use) &&
    // Once the file has a variable there, none of its servers returns to a directory that it fixed.
    (me.source === "file" || (me.source === "variable" && use !== null))
  );
}
