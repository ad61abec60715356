/**
 * Lets root work in a folder that another user can write, without lending that user its rights.
 *
 * Root enters the folder one name at a time, and then takes the IDs of its owner. The working directory
 * serves as the folder's handle, because Node has no `openat`, and because the owner of a container's
 * volume cannot search the folders above it. For other users these are ordinary file operations.
 */
import fs from "node:fs";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { asUser, NOBODY, type UserIds } from "../../storage/node/ownership.ts";
import { hasCode } from "../os-error.ts";
import { writeAtomicallySync } from "./atomic-write.ts";
import { makeFoldersDurably, removeDurably, syncDirectorySync } from "./durable-folders.ts";
import { systemUser } from "../system-user.ts";

const MAX_LINKS = 40;
const MAX_FILE_BYTES = 64 * 2 ** 20;
const WRITABLE_BY_OTHERS = 0o022;

/** `base` is the path of the folder. `trustsNames` is false while root acts where another user can write. */
type Work<T> = (base: string, trustsNames: boolean) => T;

export class GuardedFolder {
  readonly #path: string;
  readonly #user: UserIds | undefined;
  readonly #owners = new Map<number, UserIds>();

  /** Root acts as `user`, and by default as the folder's owner. */
  constructor(path: string, user?: UserIds) {
    this.#path = resolve(path);
    this.#user = user;
  }

  /** Reads a file of this folder, or one that such a file names. Null if it does not exist. */
  read(file: string): Buffer | null {
    const path = resolve(this.#path, file);
    return this.#ifPresent((base, trustsNames) => {
      if (dirname(path) === this.#path)
        return readRegular(join(base, relative(this.#path, path)), trustsNames);
      if (trustsNames) return readRegular(path, true);
      return asUser(
        { uid: NOBODY, groups: [] },
        () => readRegular(path, true),
        () => {
          throw new Error(`root cannot give up its rights to read ${path}`);
        },
      );
    });
  }

  list(): string[] {
    return this.#ifPresent((base) => fs.readdirSync(base)) ?? [];
  }

  /** Without `mode`, a new folder is private, and an existing one keeps its mode. */
  create(mode?: number): void {
    this.#inside(true, (base) => mode === undefined || fs.chmodSync(base, mode));
  }

  /** Creates the folder too. */
  write(name: string, content: string | Uint8Array, mode = 0o600): void {
    this.#inside(true, (base) =>
      writeAtomicallySync(join(base, name), content, { mode, keepsOwner: true }),
    );
  }

  /** Removes a file or an empty folder. */
  remove(name: string): void {
    this.#ifPresent((base) => {
      const path = join(base, name);
      if (!fs.lstatSync(path).isDirectory()) return removeDurably(path);
      fs.rmdirSync(path);
      syncDirectorySync(base);
    });
  }

  #ifPresent<T>(work: Work<T>): T | null {
    try {
      return this.#inside(false, work);
    } catch (error) {
      if (hasCode(error, "ENOENT")) return null;
      throw error;
    }
  }

  #inside<T>(creates: boolean, work: Work<T>): T {
    if (process.geteuid?.() !== 0) {
      if (creates) makeFoldersDurably(this.#path);
      return work(this.#path, true);
    }
    const before = process.cwd();
    try {
      this.#enter(this.#path, creates, 0);
      return this.#act(work);
    } finally {
      process.chdir(before);
    }
  }

  #enter(path: string, creates: boolean, links: number): void {
    if (isAbsolute(path)) process.chdir(sep);
    for (const name of path.split(sep).filter(Boolean)) {
      if (creates && !fs.lstatSync(name, { throwIfNoEntry: false }))
        this.#act(() => makeFoldersDurably(name));
      const [found, where] = [fs.lstatSync(name), resolve(name)];
      if (!found.isSymbolicLink()) {
        // Opening it mounts an automatic mount, whose inode then differs from the one that was found.
        const fd = fs.openSync(name, fs.constants.O_DIRECTORY | fs.constants.O_NOFOLLOW);
        const opened = fs.fstatSync(fd);
        fs.closeSync(fd);
        process.chdir(name);
        const { dev, ino } = fs.statSync(".");
        if (dev !== opened.dev || ino !== opened.ino)
          throw new Error(`${where} was replaced meanwhile`);
        continue;
      }
      if (links === MAX_LINKS) throw new Error(`${where} is a loop of links`);
      this.#enter(fs.readlinkSync(name), false, links + 1);
      if (found.uid !== 0 && found.uid !== fs.statSync(".").uid)
        throw new Error(
          `${where} is a link of the user ${found.uid} to another user's folder, which root does not follow`,
        );
    }
  }

  /** Runs `work` in the working directory. Root in a container may be unable to change its IDs. */
  #act<T>(work: Work<T>): T {
    const folder = fs.statSync(".");
    const asRoot = (): T => work(".", folder.uid === 0 && (folder.mode & WRITABLE_BY_OTHERS) === 0);
    const user = this.#user ?? (folder.uid === 0 ? null : this.#ownerOf(folder));
    return user === null ? asRoot() : asUser(user, () => work(".", true), asRoot);
  }

  /** A container's user is unknown to the machine, and its volume often has root's group. */
  #ownerOf({ uid, gid }: fs.Stats): UserIds {
    const { groups = [] } = this.#owners.get(uid) ?? systemUser(String(uid)) ?? {};
    const owner = { uid, groups: groups.length > 0 ? groups : [gid || NOBODY] };
    this.#owners.set(uid, owner);
    return owner;
  }
}

/** A pipe or a device in place of the file must not block the command. */
function readRegular(path: string, followsLinks: boolean): Buffer {
  const { O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  const fd = fs.openSync(path, O_NONBLOCK | (followsLinks ? 0 : O_NOFOLLOW));
  try {
    const stats = fs.fstatSync(fd);
    if (!stats.isFile() || stats.size > MAX_FILE_BYTES)
      throw new Error("it is not a regular file of at most 64 MiB");
    if (!followsLinks && stats.nlink > 1) throw new Error("it is a hard link");
    return fs.readFileSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}
