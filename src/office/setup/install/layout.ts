/** Where the files of an archive go on a machine, and who may read them. */
import { chmodSync, chownSync, mkdirSync, statSync } from "node:fs";
import { basename, dirname, join, posix, resolve, sep } from "node:path";
import { rewritePaths } from "../../../config/named-files.ts";
import { isBareName } from "../../../config/path-options.ts";
import { messageOf, printable } from "../../../core/index.ts";
import { syncDirectorySync } from "../../../platform/files/durable-folders.ts";
import { GuardedFolder } from "../../../platform/files/guarded-folder.ts";
import { hasCode } from "../../../platform/os-error.ts";
import { asUser, type UserIds } from "../../../storage/node/ownership.ts";
import { type Files, isManaged, MANAGED, SERVER_CONF } from "../archive.ts";
import { SetupError } from "../errors.ts";
import { packedHost } from "../packed-config.ts";

/** An installation for a systemd unit, whose server runs as `owner`. */
export interface System {
  readonly state: string;
  readonly workingDirectory: string;
  readonly owner: UserIds;
}

export class Layout {
  /** The folder of `server.conf`. */
  readonly dir: string;
  readonly #system: System | null;
  readonly #folders = new Map<string, GuardedFolder>();

  constructor(dir: string, system: System | null = null) {
    this.dir = dir;
    this.#system = system;
  }

  /** The server replaces the managed files itself, so they go into its state directory. */
  path(name: string): string {
    return join((isManaged(name) && this.#system?.state) || this.dir, name);
  }

  /** The absolute form of a path in the server's options. */
  resolve(path: string): string {
    return resolve(this.#system?.workingDirectory ?? this.dir, path);
  }

  /** Whether an absolute path is in one of the server's folders. */
  contains(path: string): boolean {
    return [this.dir, this.#system?.state].some(
      (dir) => dir && path.startsWith(resolve(dir) + sep),
    );
  }

  /**
   * An archive's `server.conf` has the paths of one folder. A unit has two, and other commands run elsewhere.
   * The relative paths that are `inUse` stay, so that the server keeps its data and the machine's own files.
   */
  withPaths(files: Files, inUse: readonly string[] = []): string {
    if (this.#system === null) return files[SERVER_CONF] ?? "";
    const { state } = this.#system;
    return rewritePaths(packedHost(files), SERVER_CONF, ({ path, use, at }) => {
      const name = posix.normalize(path);
      // An include is always relative to its file.
      if (at.length === 0)
        return isManaged(name) ? posix.relative(this.dir, this.path(name)) : path;
      if (Object.hasOwn(files, name)) return this.path(name);
      if (inUse.includes(path)) return path;
      if (at.at(-1) === "storeDir" && name === "data") return state;
      return use === "input" && isBareName(name) ? this.path(name) : path;
    });
  }

  /** Null if there is no such file. */
  read(name: string): Buffer | null {
    return this.#with("read", name, (folder) => folder.read(basename(name)));
  }

  /** Reads a file that the installed configuration names, with the rights of the user who can rewrite that. */
  readAsServer(path: string): Buffer | null {
    if (this.#system !== null) return new GuardedFolder("/", this.#system.owner).read(path);
    const [top, managed] = [this.#folderOf(SERVER_CONF), this.#folderOf(`${MANAGED}/*`)];
    if (dirname(path) === resolve(this.dir, MANAGED)) return managed.read(path);
    // The two folders may have different owners, and both must be able to read it.
    const content = top.read(path);
    return managed.read(path) ?? content;
  }

  /** A folder with the server's data. Root has only the rights of the server's user there. */
  dataFolder(path: string): GuardedFolder {
    return new GuardedFolder(this.resolve(path), this.#system?.owner);
  }

  /** The names in a folder, without its path. */
  list(name: string): string[] {
    return this.#with("read", `${name}/*`, (folder) => folder.list());
  }

  prepare(): void {
    if (this.#system === null) return this.#with("write", SERVER_CONF, (folder) => folder.create());
    const { state, owner } = this.#system;
    if (mkdirSync(this.dir, { recursive: true }) !== undefined) chmodSync(this.dir, 0o755);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    if (statSync(state).uid === 0) chownSync(state, owner.uid, owner.groups[0] ?? -1);
    for (const folder of [this.dir, state]) syncDirectorySync(dirname(folder));
  }

  /** Writes and syncs a file. Outside the state directory, the server can only read it, through its group. */
  write(name: string, content: string | Uint8Array): void {
    this.#with("write", name, (folder) => {
      if (this.#system === null || isManaged(name)) return folder.write(basename(name), content);
      const write = (): void => {
        if (name.includes("/")) folder.create(0o750);
        folder.write(basename(name), content, 0o640);
      };
      const mask = process.umask(0o027);
      try {
        return asUser({ ...this.#system.owner, uid: 0 }, write, write);
      } finally {
        process.umask(mask);
      }
    });
  }

  remove(name: string): void {
    this.#with("remove", name, (folder) => folder.remove(basename(name)));
  }

  #folderOf(name: string): GuardedFolder {
    const path = dirname(this.path(name));
    const folder =
      this.#folders.get(path) ??
      new GuardedFolder(path, isManaged(name) ? this.#system?.owner : undefined);
    this.#folders.set(path, folder);
    return folder;
  }

  #with<T>(verb: string, name: string, work: (folder: GuardedFolder) => T): T {
    try {
      return work(this.#folderOf(name));
    } catch (error) {
      const isGuarded =
        process.geteuid?.() === 0 && (hasCode(error, "EACCES") || hasCode(error, "ELOOP"));
      const advice = isGuarded
        ? ". Another user can write this folder, so root has only that user's rights there. Remove the link, or give the file to that user"
        : "";
      throw new SetupError(
        printable(`cannot ${verb} ${this.path(name)}: ${messageOf(error)}${advice}`),
        { cause: error },
      );
    }
  }
}
