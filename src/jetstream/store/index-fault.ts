/** What a store does while the disk fails to provide the pages of its index. */
import type { Millis } from "../../core/index.ts";
import { type LogIndex, StorageError, type StorageHost, type Wake } from "../../storage/index.ts";

const RETRY_DELAY: Millis = 1000;

export class IndexFault {
  readonly #host: StorageHost;
  readonly #label: string;
  /** Null unless a read has failed within the retry delay. */
  #waiting: Set<Wake> | null = null;
  #lastError = "";

  constructor(host: StorageHost, label: string) {
    this.#host = host;
    this.#label = label;
  }

  get isRecent(): boolean {
    return this.#waiting !== null;
  }

  /** Logs an error of the disk, and throws any other. Calls `wake` when it is time to try again. */
  note(error: unknown, wake?: Wake): StorageError {
    if (!(error instanceof StorageError)) throw error;
    if (error.message !== this.#lastError)
      this.#host.log("error", `Storage of ${this.#label} cannot be read: ${error.message}`);
    this.#lastError = error.message;
    if (this.#waiting === null) {
      const waiting = (this.#waiting = new Set<Wake>());
      this.#host.after(RETRY_DELAY, () => {
        this.#waiting = null;
        for (const waiter of waiting) waiter();
      });
    }
    if (wake !== undefined) this.#waiting.add(wake);
    return error;
  }
}

/** The lowest sequence from `from` on that may exist, found without reading. */
export function nextPossible({ segments }: LogIndex, from: number): number {
  for (const { live, base, count, firstLive, last, paged } of segments) {
    const end = paged?.isSparse === false ? base + count - 1 : last;
    if (live > 0 && end >= from) return Math.max(from, base + firstLive);
  }
  return 0;
}
