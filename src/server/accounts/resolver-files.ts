/** The directory of a FULL or CACHE resolver: one `<account>.jwt` per account, with mode 0600. */
import { lstatSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import type { JwtFiles, JwtSync } from "../../auth/index.ts";
import { messageOf } from "../../core/index.ts";
import { querySystem } from "../../platform/system-query.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { BackgroundWrites, type PendingWrite } from "../../platform/files/background-writes.ts";
import { readDeletionDates, writeDeletionDates } from "./deletion-dates.ts";
import {
  removeDurably,
  syncDirectorySync,
  tryMakeFolders,
} from "../../platform/files/durable-folders.ts";
import { readOptionalFile } from "../../platform/files/optional-file.ts";

const SUFFIX = ".jwt";
const DELETED = ".deleted";

export class JwtDirectory implements JwtFiles {
  /** The absolute path, for logs. */
  readonly path: string;
  /** A read-only directory of the same layout. JWTs that it already holds are not written here. */
  readonly #shared: string | null;
  readonly #writes: BackgroundWrites;
  /** During `deferSyncs`, the writes that its work has made or read. */
  #awaited: Set<PendingWrite> | null = null;

  readonly tombstones = {
    list: (): readonly string[] => accountsIn(this.path, SUFFIX + DELETED),
    read: (account: string): string | null => textOf(this.#file(account) + DELETED),
    write: (account: string, request: string): void =>
      writeAtomicallySync(this.#file(account) + DELETED, request),
  };

  readonly deletions: NonNullable<JwtFiles["deletions"]>;

  /** Creates the directories if they are missing. */
  constructor(path: string, shared: string | null = null) {
    this.path = resolve(path);
    this.#writes = new BackgroundWrites(this.path);
    for (const each of [this.path, ...(shared === null ? [] : [shared])]) {
      const fault = tryMakeFolders(each);
      if (fault !== null) throw new Error(fault);
    }
    // A configuration may name the same directory for both.
    const same = shared !== null && realpathSync(shared) === realpathSync(path);
    this.#shared = same ? null : shared;
    this.deletions = {
      atStart: readDeletionDates(this.path),
      write: (dates) => writeDeletionDates(this.path, dates),
    };
  }

  list(): readonly string[] {
    const pending = this.#writes.paths.map((file) => basename(file, SUFFIX));
    const shared = this.#shared === null ? [] : accountsIn(this.#shared);
    return [...new Set([...accountsIn(this.path), ...pending, ...shared])];
  }

  read(account: string): string | null {
    const pending = this.#writes.get(this.#file(account));
    if (pending !== undefined) this.#awaited?.add(pending);
    return pending?.text ?? textOf(this.#file(account)) ?? this.#sharedText(account);
  }

  deferSyncs(work: () => void): Promise<string | null> | null {
    const awaited = (this.#awaited = new Set<PendingWrite>());
    try {
      work();
    } finally {
      this.#awaited = null;
    }
    if (awaited.size === 0) return null;
    const all = Promise.all(Array.from(awaited, ({ done }) => done));
    return all.then((faults) => faults.find((fault) => fault !== null) ?? null);
  }

  /** A write that fails here stays pending, and reports its error through `deferSyncs`. */
  flush(): void {
    for (const file of this.#writes.paths) querySystem(() => this.#writes.finish(file), undefined);
  }

  /** Writes atomically: readers see either the old JWT or the new one. */
  write(account: string, jwt: string, sync: JwtSync = "now"): void {
    // An unreadable shared file must not keep the account service from closing its account.
    if (querySystem(() => this.#sharedText(account), null) === jwt) {
      this.remove(account);
      return;
    }
    const file = this.#file(account);
    if (this.#awaited !== null && sync === "now")
      return void this.#awaited.add(this.#writes.add(file, jwt));
    this.#writes.finish(file);
    writeAtomicallySync(file, jwt, { keepsOwner: true, syncs: sync === "now" ? "all" : "nothing" });
    if (sync === "later") this.#writes.syncLater(file);
  }

  /** Never removes a file from the shared directory. */
  remove(account: string, isRepeatable = false): void {
    const file = this.#file(account);
    this.#writes.finish(file);
    if (exists(file)) (isRepeatable ? rmSync : removeDurably)(file, { force: true });
  }

  setAside(account: string): void {
    const file = this.#file(account);
    this.#writes.finish(file);
    if (this.#shared !== null && !exists(file)) return;
    renameSync(file, file + DELETED);
    syncDirectorySync(this.path);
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

function textOf(file: string): string | null {
  try {
    return readOptionalFile(file);
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${messageOf(cause)}`, { cause });
  }
}

/** Unlike `existsSync`, this throws if it cannot tell. */
function exists(file: string): boolean {
  return lstatSync(file, { throwIfNoEntry: false }) !== undefined;
}
