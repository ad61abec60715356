/** Loads a roster from its folder, and writes its changes there in batches. */
import { internalErrorText, type LogLevel, messageOf, type Millis } from "../../core/index.ts";
import { date } from "../../runtime/clock.ts";
import { openRosterFolder, type RosterFolder } from "./roster-folder.ts";
import { Timer } from "../../runtime/timer.ts";
import type { RosterEntry } from "./entry.ts";
import type { Roster } from "./roster.ts";

/** The entries that are written in one turn of the event loop. */
const BATCH = 256;
const RETRY_DELAY: Millis = 10_000;
/** While devices are online, the date is written this often, once for all of them. */
const RUNNING_INTERVAL: Millis = 300_000;

export interface PersistenceHost {
  log(level: LogLevel, text: string): void;
  /** Forgets the offline devices of this name. */
  forget(name: string, account: string): Promise<unknown>;
}

export class RosterPersistence {
  readonly #roster: Roster;
  readonly #folder: RosterFolder;
  readonly #host: PersistenceHost;
  readonly #changed = new Set<RosterEntry>();
  readonly #writer = new Timer(() => this.#write(BATCH));
  readonly #running = new Timer(() => this.#noteRunning(), { unref: true });
  /** The files of the requests that have failed. They are tried again at the next start. */
  readonly #failed = new Set<string>();
  #requests: Promise<void> = Promise.resolve();
  #isClosed = false;

  /** Returns null, and logs why, if the folder cannot be used. The roster then stays in memory. */
  static async open(
    roster: Roster,
    path: string,
    host: PersistenceHost,
  ): Promise<RosterPersistence | null> {
    let folder: RosterFolder | undefined;
    try {
      folder = await openRosterFolder(path, (level, text) => host.log(level, text));
      return new RosterPersistence(roster, folder, host);
    } catch (error) {
      await new Promise<void>((done) => (folder ? folder.store.log.abandon(done) : done()));
      folder?.close();
      const effect = "the list of devices will not survive a restart";
      host.log("warn", `Can't open the roster in ${path}: ${messageOf(error)}; ${effect}`);
      return null;
    }
  }

  private constructor(roster: Roster, folder: RosterFolder, host: PersistenceHost) {
    this.#roster = roster;
    this.#folder = folder;
    this.#host = host;
    const stored = [...folder.store.read()];
    // These devices logged in while the folder was being opened.
    for (const entry of roster.devices()) this.changed(entry);
    for (const entry of stored.toReversed()) {
      if (roster.get(entry.account, entry.name) === undefined) roster.restore(entry);
      else folder.store.remove(entry);
    }
    roster.members.restore(folder.store.readMembers());
  }

  /** Applies the requests of `frond fleet forget`: those that wait now, and later ones. */
  serveRequests(): Promise<void> {
    const failed = (error: unknown): void =>
      this.#host.log("error", internalErrorText("the roster", error));
    const serve = (): Promise<void> =>
      (this.#requests = this.#requests.then(() => this.#serve()).catch(failed));
    if (!this.#isClosed) this.#folder.watch(() => void serve());
    return serve();
  }

  changed(entry: RosterEntry): void {
    this.#changed.add(entry);
    if (!this.#writer.isSet && !this.#isClosed) this.#writer.soon();
  }

  removed(entry: RosterEntry): void {
    this.#changed.delete(entry);
    if (!this.#isClosed) this.#folder.store.remove(entry);
  }

  membersChanged(): void {
    if (!this.#isClosed) this.#folder.store.writeMembers(this.#roster.members.names);
  }

  /** Resolves when the removals so far are on the disk, with the error that prevents it. */
  synced(): Promise<Error | null> {
    if (this.#isClosed) return Promise.resolve(null);
    return new Promise((done) => this.#folder.store.log.sync(done));
  }

  async close(): Promise<void> {
    this.#write(Infinity);
    this.#isClosed = true;
    this.#writer.cancel();
    this.#running.cancel();
    const error = await new Promise<Error | null>((done) => this.#folder.store.log.close(done));
    if (error !== null) this.#host.log("error", `Cannot write the roster: ${error.message}`);
    this.#folder.close();
  }

  async #serve(): Promise<void> {
    for (const request of this.#folder.requests()) {
      if (this.#isClosed) return;
      if (this.#failed.has(request.file)) continue;
      try {
        await this.#host.forget(request.name, request.account);
        request.remove();
      } catch (error) {
        this.#failed.add(request.file);
        request.fail(messageOf(error));
      }
    }
  }

  #write(limit: number): void {
    const { store } = this.#folder;
    // The log would queue records in memory without a limit. The set has each entry only once.
    if (store.log.failure !== null) return void this.#writer.after(RETRY_DELAY);
    if (this.#changed.size === 0) return;
    let left = limit;
    for (const entry of this.#changed) {
      if (left-- === 0) break;
      this.#changed.delete(entry);
      store.write(entry);
    }
    if (this.#changed.size > 0) this.#writer.soon();
    if (!this.#running.isSet) this.#noteRunning();
  }

  #noteRunning(): void {
    if (this.#roster.connected === 0) return;
    const { store } = this.#folder;
    if (store.log.failure === null) store.noteRunning(Math.floor(date()));
    this.#running.after(RUNNING_INTERVAL);
  }
}
