/**
 * Delays a response until the messages that it shows are committed, so that a crash cannot lose a
 * message that a client has seen. A failing or stalled disk does not block reads.
 */
import type { Millis } from "../../core/index.ts";
import type { Host } from "../base/host.ts";
import type { Work } from "../base/worker.ts";
import type { MessageStore } from "../store/index.ts";

/** Leaves most of a client's usual 5 s timeout for the network. */
const MAX_WAIT: Millis = 1000;

export class CommitWait {
  readonly #store: MessageStore;
  readonly #host: Host;
  /** The commits that have taken longer than `MAX_WAIT` and are still in progress. */
  #overdue = 0;

  constructor(store: MessageStore, host: Host) {
    this.#store = store;
    this.#host = host;
  }

  /** Whether a response that shows the messages up to `seq` has to wait. */
  isNeeded(seq = this.#store.lastSeq): boolean {
    return seq > this.#store.committedSeq && this.#store.failure === null && this.#overdue === 0;
  }

  /** Calls back once, when all changes so far are committed, have failed or are overdue. */
  start(done: () => void): void {
    let isOverdue = false;
    const timer = this.#host.timer(() => {
      isOverdue = true;
      this.#overdue++;
      done();
    });
    timer.set(MAX_WAIT);
    this.#store.whenCommitted(() => {
      timer.clear();
      if (isOverdue) this.#overdue--;
      else done();
    });
  }
}

/** Waits for all the streams at the same time. Call it after the response has been built. */
export function* untilCommitted(streams: readonly { readonly commits: CommitWait }[]): Work {
  const waits = streams.map(({ commits }) => commits).filter((commits) => commits.isNeeded());
  if (waits.length === 0) return;
  yield (resume) => {
    let left = waits.length;
    const finished = (): void => {
      if (--left === 0) resume();
    };
    for (const wait of waits) wait.start(finished);
  };
}
