/**
 * Ends the stand-ins of spools and command queues, whose folders an I/O error has kept from opening.
 * It tries all folders together:
 *
 * 1. At the start, for `START_WAIT`, before a listener or link can give a stand-in any work.
 * 2. Afterwards on a timer, whose pauses grow with the age of the fault, and at each reload.
 */
import { type LogLevel, messageOf, type Millis } from "../../core/index.ts";
import type { Clock } from "../../runtime/clock.ts";
import type { StandIns } from "../../runtime/spool/slot.ts";
import { setTimeout } from "../../transports/timers.ts";

const START_WAIT: Millis = 3000;
const START_PAUSE: Millis = 250;
const [MIN_PAUSE, MAX_PAUSE] = [2000, 60_000];
/** A pause is this share of the fault's age. */
const BACKOFF = 1 / 8;
/** An attempt may read a large backlog and block the server, so a pause is this multiple of its time. */
const REST_FACTOR = 20;

interface RetriesHost {
  readonly platform: { readonly clock: Clock };
  readonly isStopping: boolean;
  log(level: LogLevel, label: string, text: string): void;
}

export class FolderRetries {
  readonly #server: RetriesHost;
  /** Each with the last error that was logged for it. */
  readonly #owners = new Map<StandIns, string>();
  #since: Millis = 0;
  /** Null unless the timer is set or its attempt runs. */
  #cancel: (() => void) | null = null;
  #isStopped = false;

  constructor(server: RetriesHost) {
    this.#server = server;
  }

  /** Call it whenever a folder has failed. */
  watch(owner: StandIns): void {
    if (this.#owners.size === 0) this.#since = this.#server.platform.clock.now();
    if (!this.#owners.has(owner)) this.#owners.set(owner, "");
    if (this.#cancel === null) this.#schedule(MIN_PAUSE);
  }

  /** Resolves at once if no folder has failed. */
  async atStart(): Promise<void> {
    const { clock } = this.#server.platform;
    const end = clock.now() + START_WAIT;
    // The count also ends the wait where a test has stopped the clock.
    for (let left = START_WAIT / START_PAUSE; left > 0 && clock.now() < end; left--) {
      await this.tryNow();
      if (this.#failed().length === 0 || this.#server.isStopping) return;
      await new Promise((resolve) => setTimeout(resolve, START_PAUSE));
    }
  }

  /** Never rejects. A folder that is now refused, as for a newer format, keeps its stand-in. */
  async tryNow(): Promise<void> {
    for (const owner of this.#failed()) {
      await owner.reopen().catch((error: unknown) => {
        const text = messageOf(error);
        if (this.#owners.get(owner) !== text) this.#server.log("error", "", text);
        this.#owners.set(owner, text);
      });
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  /** Also forgets the owners whose folders are all open. */
  #failed(): StandIns[] {
    for (const owner of this.#owners.keys())
      if (!owner.hasFailedFolders) this.#owners.delete(owner);
    return [...this.#owners.keys()];
  }

  #schedule(pause: Millis): void {
    const { clock } = this.#server.platform;
    if (!this.#isStopped)
      this.#cancel = clock.at(clock.now() + pause, () => void this.#tick(), true);
  }

  async #tick(): Promise<void> {
    const { clock } = this.#server.platform;
    const began = clock.now();
    await this.tryNow();
    this.#cancel = null;
    const backoff = Math.min(MAX_PAUSE, BACKOFF * (began - this.#since));
    if (this.#failed().length > 0)
      this.#schedule(Math.max(MIN_PAUSE, backoff, REST_FACTOR * (clock.now() - began)));
  }
}
