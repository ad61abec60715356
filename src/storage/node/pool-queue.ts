/** Limits the operations of one kind in Node's thread pool. Each holds a thread and a descriptor. */
import type { Millis } from "../../core/index.ts";
import { StorageError } from "../index.ts";
import { freeDescriptor, isOutOfFiles } from "./open-files.ts";

/** An operation that found no free descriptor is tried again after this delay. */
const RETRY_DELAY: Millis = 100;
/** After this many failures in a row, operations fail at once, so that a stop cannot hang. */
const MAX_RETRIES = 20;

/** Receives null or any error. */
export type Finished = (error: unknown) => void;

interface Operation {
  readonly path: string;
  start: (finished: Finished) => void;
  readonly done: Finished;
}

export class PoolQueue {
  readonly #waiting = new Set<Operation>();
  readonly #running = new Set<Operation>();
  readonly #limit: number;
  #retries = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** `start` may throw, and may be called again. */
  add(path: string, start: Operation["start"], done: Finished): void {
    this.#waiting.add({ path, start, done });
    this.#startNext();
  }

  /** Fails the operations that have not opened their file, which would create it again. */
  cancel(matches: (path: string) => boolean): void {
    for (const operation of [...this.#waiting, ...this.#running]) {
      if (!matches(operation.path)) continue;
      operation.start = (finished) => finished(new StorageError("io", "the file was removed"));
    }
  }

  #startNext(): void {
    const [operation] = this.#waiting;
    if (operation === undefined || this.#running.size === this.#limit) return;
    this.#waiting.delete(operation);
    this.#running.add(operation);
    this.#attempt(operation);
  }

  #attempt(operation: Operation): void {
    const finished: Finished = (error) => {
      if (error === null || !isOutOfFiles(error)) this.#retries = 0;
      else if (freeDescriptor()) return this.#attempt(operation);
      else if (this.#retries++ < MAX_RETRIES) {
        return void setTimeout(() => this.#attempt(operation), RETRY_DELAY);
      }
      // Always later, so that a queue of operations that fail at once does not nest.
      process.nextTick(() => {
        this.#running.delete(operation);
        this.#startNext();
        operation.done(error);
      });
    };
    try {
      operation.start(finished);
    } catch (error) {
      finished(error);
    }
  }
}
