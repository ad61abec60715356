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

/** Returns a stably sorted copy. */
export function* sorted<T>(items: readonly T[], compare: (a: T, b: T) => number): Task<T[]> {
  let runs: T[][] = [];
  for (let at = 0; at < items.length; at += RUN) {
    runs.push(items.slice(at, at + RUN).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const longer: T[][] = [];
    for (let at = 0; at < runs.length; at += 2)
      longer.push(yield* merged(runs[at] ?? [], runs[at + 1] ?? [], compare));
    runs = longer;
  }
  return runs[0] ?? [];
}

function* merged<T>(a: readonly T[], b: readonly T[], compare: (a: T, b: T) => number): Task<T[]> {
  const all: T[] = [];
  for (let [i, j] = [0, 0]; i + j < a.length + b.length;) {
    const isFirst = j === b.length || (i < a.length && compare(a[i] as T, b[j] as T) <= 0);
    all.push((isFirst ? a[i++] : b[j++]) as T);
    if (all.length % STEP === 0) yield;
  }
  return all;
}
