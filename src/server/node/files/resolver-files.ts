/** The directory of a FULL or CACHE resolver: one `<account>.jwt` per account, with mode 0600. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { JwtFiles } from "../../../auth/index.ts";
import { keepOwner } from "../../../storage/node/ownership.ts";
import { fileErrorText } from "../os-error.ts";
import { writeAtomicallySync } from "./atomic-write.ts";

const SUFFIX = ".jwt";
const DELETED = ".deleted";

export class JwtDirectory implements JwtFiles {
  /** The absolute path, for logs. */
  readonly path: string;
  /** A read-only directory of the same layout. JWTs that it already holds are not written here. */
  readonly #shared: string | null;

  readonly tombstones = {
    list: (): readonly string[] => accountsIn(this.path, SUFFIX + DELETED),
    read: (account: string): string | null => textOf(this.#file(account) + DELETED),
    write: (account: string, request: string): void =>
      writeAtomicallySync(this.#file(account) + DELETED, request),
  };

  /** Creates the directories if they are missing. */
  constructor(path: string, shared: string | null = null) {
    this.path = resolve(path);
    for (const each of [this.path, ...(shared === null ? [] : [shared])]) {
      const fault = makeDirectory(each);
      if (fault !== null) throw new Error(fault);
    }
    // A configuration may name the same directory for both.
    const same = shared !== null && realpathSync(shared) === realpathSync(path);
    this.#shared = same ? null : shared;
  }

  list(): readonly string[] {
    if (this.#shared === null) return accountsIn(this.path);
    return [...new Set([...accountsIn(this.path), ...accountsIn(this.#shared)])];
  }

  read(account: string): string | null {
    return textOf(this.#file(account)) ?? this.#sharedText(account);
  }

  /** Writes atomically: readers see either the old JWT or the new one. */
  write(account: string, jwt: string): void {
    if (this.#sharedText(account) === jwt) {
      this.remove(account);
      return;
    }
    writeAtomicallySync(this.#file(account), jwt, { keepsOwner: true });
  }

  /** Never removes a file from the shared directory. */
  remove(account: string): void {
    const file = this.#file(account);
    if (existsSync(file)) rmSync(file, { force: true });
  }

  setAside(account: string): void {
    const file = this.#file(account);
    if (this.#shared === null || existsSync(file)) renameSync(file, file + DELETED);
  }

  #file(account: string): string {
    return join(this.path, account + SUFFIX);
  }

  #sharedText(account: string): string | null {
    return this.#shared === null ? null : textOf(join(this.#shared, account + SUFFIX));
  }
}

function accountsIn(directory: string, suffix = SUFFIX): readonly string[] {
  return readdirSync(directory)
    .filter((name) => name.endsWith(suffix))
    .map((name) => name.slice(0, -suffix.length));
}

/**
 * Returns null if the file is missing. It checks first, because an exception costs more than the
 * read.
 */
function textOf(file: string): string | null {
  if (!existsSync(file)) return null;
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/**
 * Creates a directory and its parents with mode 0700. Returns an error text, or null. Node's
 * `recursive` option is not used because it never returns below a directory such as `/proc`.
 */
export function makeDirectory(path: string): string | null {
  const existing = statSync(path, { throwIfNoEntry: false });
  if (existing !== undefined) {
    return existing.isDirectory() ? null : `mkdir ${path}: not a directory`;
  }
  const parent = dirname(path);
  const fault = parent === path ? null : makeDirectory(parent);
  if (fault !== null) return fault;
  try {
    mkdirSync(path, { mode: 0o700 });
    keepOwner(path);
    return null;
  } catch (error) {
    return fileErrorText("mkdir", path, error);
  }
}
