/** Where the files of an archive go on a machine, and who may read them. */
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { writeAtomicallySync } from "../../../server/node/files/atomic-write.ts";
import {
  makeFoldersDurably,
  syncDirectorySync,
} from "../../../server/node/files/durable-folders.ts";
import { isManaged, MANAGED } from "../archive.ts";

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** An installation for a systemd unit, whose server runs as `owner`. */
export interface System {
  readonly state: string;
  readonly owner: Owner;
}

export class Layout {
  /** The folder of `server.conf`. */
  readonly dir: string;
  readonly #system: System | null;

  constructor(dir: string, system: System | null = null) {
    this.dir = dir;
    this.#system = system;
  }

  /** The server replaces the managed files itself, so they go into its state directory. */
  path(name: string): string {
    return join((isManaged(name) && this.#system?.state) || this.dir, name);
  }

  /** An archive's `server.conf` has the paths of one folder. A unit has two, and other commands run elsewhere. */
  withPaths(text: string): string {
    if (this.#system === null) return text;
    const { state } = this.#system;
    const replace = (option: string, value: string, path: (value: string) => string): void => {
      const pattern = new RegExp(
        `(?<=\\b${option}[ \\t]*[ \\t:=][ \\t]*)(["']?)(?:\\./)?(${value})\\1(?![\\w./-])`,
        "gi",
      );
      text = text.replaceAll(pattern, (_all, _quote, found: string) => `"${path(found)}"`);
    };
    replace("store_dir", "data", () => state);
    replace("(?:ca|cert|key)_file", "\\w[\\w.-]*", (name) => this.path(name));
    // An include is always relative to its file.
    replace("include", `${MANAGED}/[\\w.-]+`, (name) => posix.relative(this.dir, this.path(name)));
    return text;
  }

  /** Null if there is no such file. */
  read(name: string): Buffer | null {
    const path = this.path(name);
    return this.#withAccess(name, () => (existsSync(path) ? readFileSync(path) : null));
  }

  prepare(): void {
    if (this.#system === null) return makeFoldersDurably(this.dir);
    const { state, owner } = this.#system;
    if (mkdirSync(this.dir, { recursive: true }) !== undefined) chmodSync(this.dir, 0o755);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    if (statSync(state).uid === 0) chownSync(state, owner.uid, owner.gid);
    for (const folder of [this.dir, state]) syncDirectorySync(dirname(folder));
  }

  /** Writes and syncs a file. Outside the state directory, the server can only read it. */
  write(name: string, content: string | Uint8Array): void {
    const path = this.path(name);
    const mode = this.#system === null || isManaged(name) ? 0o600 : 0o640;
    this.#withAccess(name, () => {
      makeFoldersDurably(dirname(path));
      writeAtomicallySync(path, content, { mode, keepsOwner: this.#system === null });
    });
  }

  /**
   * New files get the server's group from the start. In the state directory, root acts as the server's
   * user, so that a link which that user has placed there gains nothing.
   */
  #withAccess<T>(name: string, work: () => T): T {
    if (this.#system === null) return work();
    const { uid, gid } = this.#system.owner;
    const [mask, group] = [process.umask(0o027), process.getegid?.() ?? 0];
    process.setegid?.(gid);
    if (isManaged(name)) process.seteuid?.(uid);
    try {
      return work();
    } finally {
      process.seteuid?.(0);
      process.setegid?.(group);
      process.umask(mask);
    }
  }
}
