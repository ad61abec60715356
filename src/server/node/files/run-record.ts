/**
 * Notices that the last run of a server ended without a stop, as in a power cut. A file exists while a
 * server with stored messages runs. docs/formats.md describes it.
 */
import { existsSync, lstatSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type Options, queueDirectory, spoolDirectory } from "../../../config/index.ts";
import {
  formatDuration,
  json,
  type LogLevel,
  messageOf,
  type Millis,
} from "../../../core/index.ts";
import { date } from "../../../leaf/runtime/clock.ts";
import { querySystem } from "../system-query.ts";
import { writeAtomicallySync } from "./atomic-write.ts";
import { removeDurably, syncDirectorySync } from "./durable-folders.ts";

const [RUNNING, STOPPED] = ["running.json", "stopped.json"];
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
    const directory = (this.#directory = directoryOf(options));
    if (directory === "") return;
    const folders = storesOf(options).map(({ folder }) => folder);
    const last = readRun(join(directory, RUNNING));
    this.uncleanStops = (last ?? readRun(join(directory, STOPPED)))?.unclean_stops ?? 0;
    if (!existsSync(join(directory, RUNNING))) return;
    this.uncleanStops++;
    this.#report = `The last run ended in an unclean stop (${this.uncleanStops} so far). ${lossOf(last, folders)}`;
  }

  /** Call it once the stores are locked, and after each reload. */
  write(): void {
    if (this.#directory === "") this.read();
    else this.#follow(directoryOf(this.#server.options));
    if (!existsSync(this.#directory)) return;
    if (this.#report !== null) this.#server.log("warn", "", this.#report);
    this.#report = null;
    const intervals = storesOf(this.#server.options).map(({ sync }) =>
      sync === "always" ? 0 : sync,
    );
    const sync = Math.ceil(Math.max(0, ...intervals));
    if (sync === this.#written?.sync) return;
    const started = (this.#started ||= Math.floor(date()));
    const run = { version: VERSION, unclean_stops: this.uncleanStops, started, sync };
    this.#written = run;
    this.#change((path) => {
      // This start may have created the directory.
      syncDirectorySync(dirname(this.#directory));
      writeAtomicallySync(path, `${JSON.stringify(run)}\n`, { keepsOwner: true });
    });
  }

  /** Call it when the stores are closed. It writes no data, so that it works on a full disk. */
  stopped(): void {
    if (this.#written === null) return;
    this.#change((path) => {
      if (!existsSync(path)) return;
      if (this.uncleanStops === 0) return removeDurably(path);
      renameSync(path, join(this.#directory, STOPPED));
      syncDirectorySync(this.#directory);
    });
  }

  /** A reload may have moved the stores. */
  #follow(directory: string): void {
    if (directory === this.#directory || !existsSync(directory)) return;
    this.#change((path) => removeDurably(path, { force: true }));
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

/** "" without stored messages, and for a relative path whose working directory has been deleted. */
function directoryOf(options: Options): string {
  const [first] = storesOf(options);
  return first ? querySystem(() => resolve(options.storeDir ?? first.folder), "") : "";
}

/** The folders that hold messages. A command queue syncs what it has confirmed. */
function storesOf({
  storeDir,
  jetstream,
  leafnodes,
}: Options): { folder: string; sync: Millis | "always" }[] {
  const spools = [...leafnodes.remotes.map(({ spool }) => spool), ...leafnodes.spools];
  const streams = jetstream.enabled && storeDir !== null ? join(storeDir, "jetstream") : "";
  return [
    ...spools.flatMap((spool) =>
      spool?.store === "file" ? { folder: spoolDirectory(spool, storeDir), sync: spool.sync } : [],
    ),
    ...leafnodes.remotes.map(({ fleet }) => ({ folder: queueDirectory(fleet, storeDir), sync: 0 })),
    { folder: streams, sync: jetstream.syncInterval },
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
  if (last.sync === 0) return "All acknowledged messages were synced, so none is missing";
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
