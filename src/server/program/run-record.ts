/**
 * Notices that the last run of a server ended without a stop, as in a power cut. A file exists while a
 * server with stored messages runs. docs/internals/formats.md describes it.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type Options, queueDirectory, spoolDirectory } from "../../config/index.ts";
import { streamSync } from "../../config/frond-settings.ts";
import { DEFAULT_SYNC_INTERVAL } from "../../config/jetstream-options.ts";
import { formatDuration, json, type LogLevel, messageOf, type Millis } from "../../core/index.ts";
import { date } from "../../runtime/clock.ts";
import { keepOwner } from "../../storage/node/ownership.ts";
import { querySystem } from "../../platform/system-query.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import {
  removeDurably,
  syncDescriptor,
  syncDirectorySync,
} from "../../platform/files/durable-folders.ts";

/** Scripts may rely on a spool directory holding only spools and names with "lock". */
const [RUNNING, STOPPED] = ["running.lock", "stopped.lock"];
const VERSION = 1;
const RECORD = json.record("run", {
  version: json.int,
  unclean_stops: json.int,
  started: json.int,
  sync: json.int,
});
type Run = json.ValueOf<typeof RECORD>;
/** A search that ends early only makes the reported period begin earlier. */
const MAX_SEARCHED_FILES = 2000;

interface RunServer {
  readonly options: Options;
  log(level: LogLevel, label: string, text: string): void;
}

export class RunRecord {
  uncleanStops = 0;
  /** What the last run may have lost although it was acknowledged, or "". */
  possibleLoss = "";
  readonly #server: RunServer;
  /** "" while the server stores no messages. */
  #directory = "";
  #report: string | null = null;
  #started = 0;
  #written: Run | null = null;

  constructor(server: RunServer) {
    this.#server = server;
  }

  /** Reads the last run's record. Call it before recovery changes the files. */
  read(): void {
    const { options } = this.#server;
    const directory = (this.#directory = directoriesOf(options).find(hasRecord) ?? "");
    this.#report = null;
    this.uncleanStops = 0;
    this.possibleLoss = "";
    if (directory === "") return;
    const folders = storesOf(options).map(({ folder }) => folder);
    const last = readRun(join(directory, RUNNING));
    this.uncleanStops = (last ?? readRun(join(directory, STOPPED)))?.unclean_stops ?? 0;
    if (!existsSync(join(directory, RUNNING))) return;
    this.uncleanStops++;
    const loss = lossOf(last, folders);
    if (last?.sync !== 0) this.possibleLoss = loss;
    this.#report = `The last run ended in an unclean stop (${this.uncleanStops} so far). ${loss}`;
  }

  /** Call it once the stores are locked, and after each reload. */
  write(): void {
    // The last run may still have been stopping during `read`.
    const hasStopped = this.#report !== null && !existsSync(join(this.#directory, RUNNING));
    if (this.#directory === "" || hasStopped) this.read();
    this.#follow(directoriesOf(this.#server.options).find((path) => existsSync(path)));
    if (!existsSync(this.#directory)) return;
    if (this.#report !== null) this.#server.log("warn", "", this.#report);
    this.#report = null;
    const intervals = storesOf(this.#server.options).map(({ sync }) =>
      typeof sync === "number" ? sync : 0,
    );
    const sync = Math.ceil(Math.max(0, ...intervals));
    if (sync === this.#written?.sync) return;
    const started = (this.#started ||= Math.floor(date()));
    const run = { version: VERSION, unclean_stops: this.uncleanStops, started, sync };
    this.#change((path) => {
      // This start may have created the directory.
      syncDirectorySync(dirname(this.#directory));
      writeRun(path, run);
      this.#written = run;
    });
  }

  /** Call it when the stores are closed. It writes no data, so that it works on a full disk. */
  stopped(): void {
    if (this.#started === 0) return;
    this.#change((path) => {
      if (!existsSync(path)) return;
      if (this.uncleanStops === 0) return removeDurably(path);
      renameSync(path, join(this.#directory, STOPPED));
      syncDirectorySync(this.#directory);
    });
  }

  /** Moves the record to the stores' directory, and leaves no file in the former one. */
  #follow(directory = this.#directory): void {
    if (directory === this.#directory) return;
    if (this.#directory !== "")
      this.#change((path) => {
        rmSync(join(this.#directory, STOPPED), { force: true });
        removeDurably(path, { force: true });
      });
    this.#directory = directory;
    this.#written = null;
  }

  #change(change: (path: string) => void): void {
    const path = join(this.#directory, RUNNING);
    try {
      change(path);
    } catch (error) {
      const text = `Cannot update ${path}, so unclean_stops may be wrong: ${messageOf(error)}`;
      this.#server.log("notice", "", text);
    }
  }
}

/** The places for the record, best first. A relative path is omitted if the working directory is gone. */
function directoriesOf(options: Options): string[] {
  return storesOf(options).flatMap(({ folder }) => querySystem(() => [resolve(folder)], []));
}

const hasRecord = (directory: string): boolean =>
  [RUNNING, STOPPED].some((name) => existsSync(join(directory, name)));

/** On a full disk it overwrites the last record, or leaves an empty file, which also marks a run. */
function writeRun(path: string, run: Run): void {
  const text = `${JSON.stringify(run)}\n`;
  try {
    writeAtomicallySync(path, text, { keepsOwner: true });
  } catch {
    rmSync(`${path}.part`, { force: true });
    const stopped = join(dirname(path), STOPPED);
    if (!existsSync(path) && existsSync(stopped)) renameSync(stopped, path);
    const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
    try {
      keepOwner(path);
      syncDirectorySync(dirname(path));
      writeFileSync(fd, text.padEnd(fstatSync(fd).size));
      syncDescriptor(fd);
    } finally {
      closeSync(fd);
    }
  }
}

/** The folders that hold messages. Only with a duration in `sync` can an acknowledged one be unsynced. */
function storesOf({
  storeDir,
  jetstream,
  leafnodes,
  serverMetadata,
}: Options): { folder: string; sync: Millis | "auto" | "always" }[] {
  const spools = [...leafnodes.remotes.map(({ spool }) => spool), ...leafnodes.spools];
  const streams = jetstream.enabled && storeDir !== null ? join(storeDir, "jetstream") : "";
  const mode = streamSync({ serverMetadata, jetstream });
  const interval = jetstream.syncInterval ?? DEFAULT_SYNC_INTERVAL;
  return [
    { folder: streams, sync: mode === "interval" ? interval : mode },
    ...spools.flatMap((spool) =>
      spool?.store === "file" ? { folder: spoolDirectory(spool, storeDir), sync: spool.sync } : [],
    ),
    ...leafnodes.remotes.map(({ fleet }) => ({ folder: queueDirectory(fleet, storeDir), sync: 0 })),
  ].filter(({ folder }) => folder !== "");
}

/** Null if the file is missing, damaged or of another version. */
function readRun(path: string): Run | null {
  const read = json.readStruct(
    querySystem(() => readFileSync(path, "utf8"), ""),
    RECORD,
  );
  return read.ok && read.value.version === VERSION ? read.value : null;
}

/** The time of the stop is unknown, but it lies between the last surviving write and now. */
function lossOf(last: Run | null, folders: readonly string[]): string {
  if (last === null) return "If the power failed, the messages since its last sync may be missing";
  if (last.sync === 0)
    return "The stores on disk had synced all acknowledged messages. Any messages in memory are lost, and the newest unacknowledged ones may be missing";
  const from = Math.max(last.started, lastWriteIn(folders) - last.sync);
  const period =
    from < date()
      ? `between ${dateText(from)} and ${dateText(date() + 999)}`
      : `after ${dateText(from)}`;
  return `If the power failed, the messages of its last ${formatDuration(last.sync)} may be missing, ${period}`;
}

const dateText = (time: number): string =>
  querySystem(() => new Date(time).toISOString().replace(/\.\d+/, ""), "an unknown date");

function lastWriteIn(folders: readonly string[]): number {
  const paths = new Set(folders);
  let last = 0;
  for (const path of paths) {
    if (path.endsWith(".log"))
      last = Math.max(
        last,
        querySystem(() => lstatSync(path).mtimeMs, 0),
      );
    else if (paths.size < MAX_SEARCHED_FILES) {
      for (const name of querySystem(() => readdirSync(path), [])) paths.add(join(path, name));
    }
  }
  return last;
}
