/** Searches and reads of a store for long work, which neither a filter nor the disk may block. */
import { effort, finish, type Task } from "../../core/index.ts";
import type { LogClock } from "../../storage/index.ts";
import { parseTime } from "../base/time.ts";
import type { Work } from "../base/worker.ts";
import type { MessageStore, StoreFilter } from "./message-store.ts";
import { MessageView } from "./message-view.ts";

export interface DatedStore {
  readonly store: MessageStore;
  readonly clock: LogClock;
}

/** Runs work that waits only in this file's functions. Its reads then block the thread. */
export function* withBlockingReads<T>(work: Work<T>): Task<T> {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
    if (step.value === undefined) yield;
  }
}

export const finishBlocking = <T>(work: Work<T>): T => finish(withBlockingReads(work));

/** The nearest match from `from` on, forwards (1) or backwards (-1); 0 if there is none or the disk fails. */
export function* findMessage(
  store: MessageStore,
  filter: StoreFilter | null,
  from: number,
  direction: 1 | -1,
): Task<number> {
  try {
    let seq = store.search(filter, from, direction);
    while (seq < 0) {
      yield;
      seq = store.search(filter, -seq, direction);
    }
    return seq;
  } catch (error) {
    store.whenReadable(error, ignore);
    return 0;
  }
}

const ignore = (): void => {};

/** Loads a message if that needs no wait. A loop that tries this first saves a generator per message. */
export function loadCached(store: MessageStore, seq: number, into: MessageView): boolean {
  effort.steps += store.sizeAt(seq) >> 6;
  return store.load(seq, into, ignore);
}

/**
 * False if the message does not exist, or with `isWaiting` set if the device fails. It does not
 * yield after filling the view.
 */
export function* loadMessage(store: MessageStore, seq: number, into: MessageView): Work<boolean> {
  let resume: (() => void) | undefined;
  const wake = (): void => resume?.();
  effort.steps += 8 + (store.sizeAt(seq) >> 6);
  while (!store.load(seq, into, wake)) {
    if (!store.isWaiting) return false;
    yield (next) => (resume = next);
    // `withBlockingReads` continues without waiting.
    if (resume === undefined) return store.load(seq, into);
    if (store.isReadFailing) return loadCached(store, seq, into);
  }
  return true;
}

const ignoreWake = (): void => {};

/** Loads a message unless that would have to wait. After false, only `loadMessage` can tell why. */
export function loadAtOnce(store: MessageStore, seq: number, into: MessageView): boolean {
  return seq !== 0 && store.load(seq, into, ignoreWake);
}

/** Lets the next `firstTime` answer from memory. */
export function* loadFirstTime(store: MessageStore): Work {
  if (store.knowsFirstTime) return;
  if (yield* loadMessage(store, store.firstSeq, new MessageView())) store.firstTime();
}

/** Bisects `[from, to]` for the first message that is not older. Otherwise the result is above `to`. */
export function* findFirst(
  store: MessageStore,
  from: number,
  to: number,
  isOlder: (message: MessageView) => boolean,
): Work<number> {
  const view = new MessageView();
  let [low, high] = [Math.max(from, store.firstSeq), to + 1];
  // The end comes first, because a range is often older as a whole.
  for (let middle = to; low < high; middle = low + Math.floor((high - low) / 2)) {
    const isFound = yield* loadNearest(store, null, middle, 1, view);
    if (isFound && view.seq <= to && isOlder(view)) low = view.seq + 1;
    else high = middle;
  }
  return store.nextSeq(null, low) || store.lastSeq + 1;
}

/** The first message that is stamped at or after an RFC 3339 time, or `lastSeq + 1`. */
export function* findByTime({ store, clock }: DatedStore, rfc3339 = ""): Work<number> {
  const at = parseTime(rfc3339);
  if (at === null) return store.firstSeq;
  const isOlder = ({ time, nanos }: MessageView): boolean =>
    time < at.time || (time === at.time && nanos < at.nanos);
  let seq = 0;
  // Stamps ascend only between two jumps of the date.
  for (const last of [...clock.jumps, store.lastSeq]) {
    seq = yield* findFirst(store, seq, last, isOlder);
    if (seq <= last) break;
  }
  return seq;
}

/**
 * Loads the nearest match. One that is removed while it is being read is passed over. A match that
 * was stored meanwhile is still in the page cache and is read at once, so that a frequently updated
 * key cannot delay the result for ever.
 */
export function* loadNearest(
  store: MessageStore,
  filter: StoreFilter | null,
  from: number,
  direction: 1 | -1,
  into: MessageView,
): Work<boolean> {
  const { lastSeq } = store;
  for (;;) {
    const seq = yield* findMessage(
      store,
      filter,
      direction > 0 ? from : Math.min(from, store.lastSeq),
      direction,
    );
    if (seq === 0) return false;
    if (seq > lastSeq ? store.load(seq, into) : yield* loadMessage(store, seq, into)) return true;
    if (store.has(seq)) return false;
  }
}
