/**
 * Measures work without a clock, by counting the elements that iterators, array methods and
 * `JSON.stringify` visit.
 */
type Method = (this: unknown, ...args: unknown[]) => unknown;
type Methods = Record<string, Method>;

const iterators: readonly object[] = [[].values(), new Map().values(), new Set().values()];
const generators = Object.getPrototypeOf(
  Object.getPrototypeOf((function* (): Generator<void> {})()),
) as object;
const NEXT = [generators, ...iterators.map((one) => Object.getPrototypeOf(one) as object)];
const LISTS = ["map", "filter", "some", "every", "find", "flatMap", "forEach", "reduce"] as const;
const MORE_LISTS = ["sort", "toSorted", "includes", "indexOf"] as const;
/** This many characters of JSON count as one element. */
const TEXT = 64;

/** Counts the elements that `run` visits. */
export function countWork(run: () => void): number {
  let work = 0;
  const undo: (() => void)[] = [];
  const replace = (on: object, name: string, count: (self: unknown, made: unknown) => number) => {
    const methods = on as Methods;
    const original = methods[name] as Method;
    methods[name] = function (this: unknown, ...args) {
      const made = original.apply(this, args);
      work += count(this, made);
      return made;
    };
    undo.push(() => (methods[name] = original));
  };
  for (const iterator of NEXT) replace(iterator, "next", () => 1);
  for (const name of [...LISTS, ...MORE_LISTS])
    replace(Array.prototype, name, (self) => (self as readonly unknown[]).length);
  replace(JSON, "stringify", (_, made) => (typeof made === "string" ? made.length / TEXT : 0));
  try {
    run();
  } finally {
    for (const one of undo) one();
  }
  return work;
}

/** Runs a task to its end. `maxWork` is the largest number of elements that one step visited. */
export function measureSteps<T>(task: Generator<void, T, void>): {
  readonly made: T;
  maxWork: number;
} {
  let maxWork = 0;
  for (;;) {
    let step: IteratorResult<void, T> | null = null;
    maxWork = Math.max(
      maxWork,
      countWork(() => (step = task.next())),
    );
    const { done, value } = step as unknown as IteratorResult<void, T>;
    if (done === true) return { made: value, maxWork };
  }
}
