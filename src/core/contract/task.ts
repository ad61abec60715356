/**
 * Tasks: long work written as generators, so that other work can run at each `yield`. Anything that
 * grows with the number of subscriptions or connections is a task. A `JobRunner` runs tasks in
 * slices, and `finish` runs one to its end.
 *
 * A task examines at most `STEP` items between two yields. A loop whose body is itself a task
 * yields once per item. Other loops over data that peers can grow use `each` or `gather`.
 */
import { effort, MUCH_EFFORT } from "./effort.ts";

export type Task<T = void> = Generator<void, T, void>;

/** The most items examined in one step. */
const STEP = 64;
/** The number of items sorted in one step. */
const RUN = 256;
/** Merging this many items takes fewer comparisons than sorting one run. */
const MERGED_PER_STEP = 4 * RUN;

/** Runs a task to completion. */
export function finish<T>(work: Task<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Wraps constant-time work as a task. */
// eslint-disable-next-line require-yield
export function* atOnce<T>(make: () => T): Task<T> {
  return make();
}

/** Whether any item passes `test`. Stops at the first that does. */
export function* some<T>(items: Iterable<T>, test: (item: T) => boolean): Task<boolean> {
  let left = STEP;
  let before = effort.steps;
  for (const item of items) {
    if (test(item)) return true;
    // Also count the effort, since one subscription may have thousands of shadows or tokens.
    left -= 1 + Math.floor((Math.max(0, effort.steps - before) * STEP) / MUCH_EFFORT);
    if (left <= 0) {
      left = STEP;
      yield;
    }
    before = effort.steps;
  }
  return false;
}

export function* each<T>(items: Iterable<T>, visit: (item: T) => void): Task {
  yield* some(items, (item) => {
    visit(item);
    return false;
  });
}

/** Maps the items with `make`, leaving out undefined results. */
export function* gather<T, R>(
  items: Iterable<T>,
  make: (item: T) => R | undefined,
): Task<Exclude<R, undefined>[]> {
  const made: Exclude<R, undefined>[] = [];
  yield* each(items, (item) => {
    const one = make(item);
    if (one !== undefined) made.push(one as Exclude<R, undefined>);
  });
  return made;
}

/** Returns a stably sorted copy. It sorts short runs, and then merges them between two arrays. */
export function* sorted<T>(items: readonly T[], compare: (a: T, b: T) => number): Task<T[]> {
  let from: T[] = [];
  for (let at = 0; at < items.length; at += RUN) {
    for (const item of items.slice(at, at + RUN).sort(compare)) from.push(item);
    yield;
  }
  const { length } = from;
  let to = length > RUN ? from.slice() : from;
  for (let width = RUN; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      const middle = Math.min(start + width, length);
      const end = Math.min(middle + width, length);
      for (let at = start, left = start, right = middle; at < end; at++) {
        const isLeft =
          right === end || (left < middle && compare(from[left] as T, from[right] as T) <= 0);
        to[at] = from[isLeft ? left++ : right++] as T;
        if (at % MERGED_PER_STEP === 0) yield;
      }
    }
    [from, to] = [to, from];
  }
  return from;
}
