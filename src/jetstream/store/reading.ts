/** Searches and reads of a store for long work, which neither a filter nor the disk may block. */
import { effort, type Task } from "../../core/index.ts";
import type { Work } from "../worker.ts";
import type { MessageStore, StoreFilter } from "./message-store.ts";
import type { MessageView } from "./message-view.ts";

/** The nearest match from `from` on, forwards (1) or backwards (-1); 0 if there is none. */
export function* findMessage(
  store: MessageStore,
  filter: StoreFilter | null,
  from: number,
  direction: 1 | -1,
): Task<number> {
  let seq = store.search(filter, from, direction);
  while (seq < 0) {
    yield;
    seq = store.search(filter, -seq, direction);
  }
  return seq;
}

/** False if the message does not exist or cannot be read. It does not yield after filling the view. */
export function* loadMessage(store: MessageStore, seq: number, into: MessageView): Work<boolean> {
  let resume = (): void => {};
  const wake = (): void => resume();
  effort.steps += 8 + (store.sizeAt(seq) >> 6);
  while (!store.load(seq, into, wake)) {
    if (!store.isWaiting) return false;
    yield (next) => (resume = next);
  }
  return true;
}

/** Loads the nearest match. One that is removed while it is being read is passed over. */
export function* loadNearest(
  store: MessageStore,
  filter: StoreFilter | null,
  from: number,
  direction: 1 | -1,
  into: MessageView,
): Work<boolean> {
  for (;;) {
    const seq = yield* findMessage(
      store,
      filter,
      direction > 0 ? from : Math.min(from, store.lastSeq),
      direction,
    );
    if (seq === 0) return false;
    if (yield* loadMessage(store, seq, into)) return true;
    if (store.has(seq)) return false;
  }
}
