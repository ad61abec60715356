/**
 * Long work in small steps. What grows with the number of subscriptions or connections is a generator: at each `yield`
 * others may have their turn. Whoever runs it decides how many steps a turn has (`server/slices.ts`), or that nobody
 * else is there (`finish`).
 *
 * Rule: between two `yield`s no more than `STEP` things are looked at. A loop whose body is work itself yields once for
 * each item; all other loops over what peers can make long go through `each` and `gather`.
 */
import { effort, MUCH_EFFORT } from "./effort.ts";

export type Task<T = void> = Generator<void, T, void>;

/** How many things one step looks at. */
const STEP = 64;
/** So many are sorted at once. */
const RUN = 256;

/** All of it now. */
export function finish<T>(work: Task<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** What takes the same time however much there is. */
// eslint-disable-next-line require-yield
export function* atOnce<T>(make: () => T): Task<T> {
  return make();
}

/** Whether `test` holds of one of the items; those behind it are not looked at. */
export function* some<T>(items: Iterable<T>, test: (item: T) => boolean): Task<boolean> {
  let left = STEP;
  let before = effort.steps;
  for (const item of items) {
    if (test(item)) return true;
    // One subscription may have thousands of shadows or tokens, and finding it may have cost as much.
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

/** A list of what `make` makes of the items; those of which it makes nothing are left out. */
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

/** A new list in this order; equal items stay as they are. */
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
