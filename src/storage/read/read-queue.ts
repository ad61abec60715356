/** Reads file ranges in the background, one at a time, for the readers that wait for them. */
import type { Millis } from "../../core/index.ts";
import type { StorageError } from "../disk.ts";
import type { LogState } from "../log-state.ts";
import { runSteps, type Steps } from "../steps.ts";
import { SectorReader } from "./sectors.ts";
import type { FileRange, SegmentReader } from "./segment-reader.ts";

const RETRY_DELAY: Millis = 1000;

/** Tells a reader to try again. */
export type Wake = () => void;

export class ReadQueue {
  readonly #state: LogState;
  readonly #cache: SegmentReader;
  /** In the order of arrival. A reader waits for one range at a time. */
  readonly #waiting = new Map<Wake, FileRange>();
  #isRunning = false;
  #lastError = "";

  constructor(state: LogState, cache: SegmentReader) {
    this.#state = state;
    this.#cache = cache;
  }

  get isFailing(): boolean {
    return this.#lastError !== "";
  }

  /** Calls `wake` when the range is in the cache, or some time after the read has failed. */
  add(range: FileRange, wake: Wake): void {
    this.#waiting.set(wake, range);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#state.host.defer(this.#readNext);
  }

  /** Logs a read error unless it repeats the previous one. */
  report({ message }: StorageError): void {
    const { host, options } = this.#state;
    if (message === this.#lastError) return;
    this.#lastError = message;
    host.log("error", `Storage of ${options.label} cannot be read: ${message}`);
  }

  wakeAll(): void {
    for (const wake of this.#waiting.keys()) this.#state.host.defer(wake);
    this.#waiting.clear();
  }

  readonly #readNext = (): void => {
    const { host, index } = this.#state;
    const [range] = this.#waiting.values();
    this.#isRunning = range !== undefined;
    if (range === undefined) return;
    runSteps(host, this.#read(range), (error) => {
      // Compaction may have deleted the file meanwhile.
      const isNeeded = this.#waiting.size > 0 && index.segments.includes(range.segment);
      if (error === null || !isNeeded) {
        this.#lastError = "";
        return this.#wakeReaders(range);
      }
      this.report(error);
      host.after(RETRY_DELAY, () => {
        this.wakeAll();
        host.after(0, this.#readNext);
      });
    });
  };

  *#read(range: FileRange): Steps {
    const { segment, offset, length } = range;
    const bytes = new Uint8Array(length);
    // If the file was truncated, the zeros that remain are found as damage.
    yield* new SectorReader(this.#state.disk, false).read(segment, offset, bytes);
    this.#cache.insert(range, bytes);
  }

  #wakeReaders(read: FileRange): void {
    const { host } = this.#state;
    for (const [wake, { segment, offset }] of this.#waiting) {
      const isWithin = offset >= read.offset && offset < read.offset + read.length;
      if (segment !== read.segment || !isWithin) continue;
      this.#waiting.delete(wake);
      host.defer(wake);
    }
    // The readers use the range before later ones can evict it.
    host.after(0, this.#readNext);
  }
}
