/**
 * Counts work without a clock: everything that a loop, a copy or a list's own method looks at. What takes long since there
 * is much of it looks at much.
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
/** So much text is one thing. */
const TEXT = 64;

/** How many things `run` looks at. */
export function looksOf(run: () => void): number {
  let looks = 0;
  const undo: (() => void)[] = [];
  const replace = (on: object, name: string, count: (self: unknown, made: unknown) => number) => {
    const methods = on as Methods;
    const original = methods[name] as Method;
    methods[name] = function (this: unknown, ...args) {
      const made = original.apply(this, args);
      looks += count(this, made);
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
  return looks;
}

/** Does all of the work; `most`: how many things its longest step looked at. */
export function stepsOf<T>(work: Generator<void, T, void>): { readonly made: T; most: number } {
  let most = 0;
  for (;;) {
    let step: IteratorResult<void, T> | null = null;
    most = Math.max(
      most,
      looksOf(() => (step = work.next())),
    );
    const { done, value } = step as unknown as IteratorResult<void, T>;
    if (done === true) return { made: value, most };
  }
}
