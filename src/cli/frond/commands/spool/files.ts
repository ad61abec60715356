/** Finds spools on the disk, reads them without a lock, and purges them with or without a server. */
import { existsSync, rmSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../../../core/index.ts";
import { loadServerConfig } from "../../../../platform/files/image-paths.ts";
import { querySystem } from "../../../../platform/system-query.ts";
import { wantedSpools } from "../../../../runtime/spool/wanted.ts";
import {
  type FolderEntry,
  KeptReader,
  type Period,
  PURGE_FILE,
  readFolders,
  readSnapshot,
  RESEND_FILE,
  resendRequestText,
  SpoolQueue,
} from "../../../../spool/index.ts";
import { isFolderName, isItemFault, runBlocking, StorageError } from "../../../../storage/index.ts";
import { nodeHost, openNodeDisk } from "../../../../storage/node/index.ts";
import { readUnlocked } from "../../client/stored-data.ts";
import { CliError } from "../../errors.ts";
import { warn } from "../../text/output.ts";
import { writeAtomicallySync } from "../../../../platform/files/atomic-write.ts";

const PURGE_TIMEOUT = 30_000;
const PURGE_POLL_INTERVAL = 50;

export interface Place {
  readonly config?: string;
  readonly peer?: string;
}

const ignore = (): void => {};
const CLOCKS = { now: () => performance.now(), date: Date.now };

function warnUnreadable(path: string, error: unknown): void {
  warn(`cannot read ${path}: ${messageOf(error)}`);
  process.exitCode = 1;
}

class StoredSpool {
  readonly peer: string;
  readonly account: string;
  readonly path: string;
  readonly #directory: string;
  readonly #folder: string;

  constructor(directory: string, { folder, owner }: FolderEntry) {
    this.peer = owner?.peers.join(", ") ?? "unknown";
    this.account = owner?.account ?? "";
    this.path = join(directory, folder);
    this.#directory = directory;
    this.#folder = folder;
  }

  read(): SpoolQueue {
    return readUnlocked(this.#directory, (disk) => readSnapshot(CLOCKS, disk, this.#folder));
  }

  /** Null if the spool cannot be read. The command then goes on with the others, and fails at its end. */
  readOrWarn(): SpoolQueue | null {
    try {
      return this.read();
    } catch (error) {
      if (!isItemFault(error)) throw error;
      warnUnreadable(this.path, error);
      return null;
    }
  }

  /** Returns the number of messages removed. */
  async purge(subject: string): Promise<number> {
    const disk = await openNodeDisk(this.#directory).catch((error: unknown) => {
      if (error instanceof StorageError && error.code === "locked") return null;
      throw error;
    });
    if (disk === null) return this.#askServer(subject);
    try {
      const host = { ...nodeHost(ignore), ...CLOCKS };
      const queue = new SpoolQueue(host, { disk, folder: this.#folder, label: this.path });
      const count = queue.purge(subject);
      const error = await new Promise((done) => queue.log.close(done));
      if (error instanceof Error) throw error;
      return count;
    } finally {
      disk.close();
    }
  }

  /** Leaves a request for the server, which need not run. Returns the number of kept messages in the period. */
  resend(period: Period): number {
    const count = readUnlocked(this.#directory, (disk) => {
      const queue = readSnapshot(CLOCKS, disk, this.#folder);
      if (queue.kept.time === 0)
        throw new CliError(
          `the spool for ${this.peer} keeps no delivered messages: it needs keep_delivered`,
        );
      const after = queue.waiting?.first ?? Infinity;
      let found = 0;
      runBlocking(new KeptReader(queue, disk, { ...period, after }, true).read(() => found++));
      return found;
    });
    const request = join(this.path, RESEND_FILE);
    if (count === 0) return 0;
    if (existsSync(request))
      throw new CliError(
        `an earlier resend has not finished: wait for the server, or delete ${request}`,
      );
    const options = { mode: 0o666, keepsOwner: true } as const;
    writeAtomicallySync(request, resendRequestText(period), options);
    writeAtomicallySync(join(this.#directory, PURGE_FILE), "", { ...options, syncs: "nothing" });
    return count;
  }

  /** The server looks for the request while the spool has waiting or kept messages, and removes it when done. */
  async #askServer(subject: string): Promise<number> {
    const queue = this.read();
    const count = queue.countOf(subject);
    if (count === 0 && queue.kept.time === 0) return 0;
    const request = join(this.path, PURGE_FILE);
    // A request that outlived a power cut would purge later messages.
    const options = { mode: 0o666, keepsOwner: true, syncs: "nothing" } as const;
    writeAtomicallySync(request, subject, options);
    writeAtomicallySync(join(this.#directory, PURGE_FILE), "", options);
    for (const end = performance.now() + PURGE_TIMEOUT; existsSync(request);) {
      await sleep(PURGE_POLL_INTERVAL);
      if (performance.now() < end) continue;
      rmSync(request, { force: true });
      throw new CliError(
        `the server that uses ${this.#directory} did not purge ${this.path}; ` +
          "if no link uses this spool, delete its folder",
      );
    }
    return count;
  }
}

export interface FoundSpools {
  readonly spools: readonly StoredSpool[];
  /** The folders whose peer cannot be read. */
  readonly unreadable: readonly string[];
}

export function findSpools(dir: string | undefined, { config, peer = "" }: Place): FoundSpools {
  const unreadable: string[] = [];
  const given = dir === undefined ? null : resolve(dir);
  const only = given !== null && isFolderName(basename(given)) ? basename(given) : null;
  const directories = given === null ? configured(config) : [only ? dirname(given) : given];
  const spools = directories
    .flatMap((path) => {
      const directory = resolve(path);
      checkExists(
        directory,
        given === null && config !== undefined ? adviceFor(config, path) : NAME_IT,
      );
      return readUnlocked(directory, readFolders)
        .filter(({ folder }) => only === null || folder === only)
        .flatMap((entry) => {
          if (entry.fault === undefined) return new StoredSpool(directory, entry);
          const path = join(directory, entry.folder);
          warnUnreadable(path, entry.fault);
          unreadable.push(path);
          return [];
        });
    })
    .filter((spool) => ` ${spool.peer},`.includes(peer === "" ? "" : ` ${peer},`));
  return { spools, unreadable };
}

const NAME_IT = "name the spool's dir, or the server's configuration with -c";

/** The server resolves a relative path in its working directory, which the file does not tell. */
function adviceFor(config: string, path: string): string {
  if (isAbsolute(path)) return `the server of ${config} has not run on this machine yet`;
  const beside = resolve(dirname(config), path);
  const cause = `${config} gives the relative path ${path}, so run this command in the server's working directory`;
  return existsSync(beside)
    ? `${cause}. If that is ${resolve(dirname(config))}, you can also name ${beside}`
    : cause;
}

function checkExists(directory: string, advice: string): void {
  try {
    statSync(directory);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT")
      throw new CliError(`there is no spool directory ${directory}; ${advice}`);
    const remedy = code === "EACCES" ? "; run this command with sudo, or as the server's user" : "";
    throw new CliError(`cannot read the spool directory: ${messageOf(error)}${remedy}`);
  }
}

/** Any other failure is left to `checkExists`, which reports it. */
const isMissing = (path: string): boolean =>
  querySystem(() => statSync(path, { throwIfNoEntry: false }) === undefined, false);

/** The paths are as the configuration gives them, and may be relative. */
function configured(file: string | undefined): string[] {
  if (file === undefined) return ["spool"];
  const { options } = loadServerConfig(file);
  const { remotes, port } = options.leafnodes;
  const sites = new Set(port === 0 ? [] : remotes.map(({ account }) => account));
  const spools = wantedSpools(options, remotes, undefined, sites);
  const onDisk = spools.filter(({ directory }) => directory !== "");
  // An uplink without a `spool` block gets its directory only when a machine with a spool connects.
  const used = onDisk.filter(({ owner, directory }) => !owner.implicit || !isMissing(directory));
  const directories = (used.length > 0 ? used : onDisk).map(({ directory }) => directory);
  if (directories.length > 0) return [...new Set(directories)];
  throw new CliError(`${file} has no spool with store: file; /linkz shows spools in memory`);
}
