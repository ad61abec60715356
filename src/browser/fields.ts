/**
 * Reads the members of an options object and checks their types. The option tables do this in
 * Node, but they are too large for a page.
 */
import { ConfigError, problemAt } from "../config/config-error.ts";
import { nearestName } from "../config/nearest-name.ts";
import { isValidSubject, type Millis, parseBytes, parseRate, parseTime } from "../core/index.ts";

/** `read` returns undefined for a value that is not what `expected` describes. */
export interface Kind<T> {
  readonly expected: string;
  read(value: unknown): T | undefined;
}

export const TEXT: Kind<string> = {
  expected: "a string",
  read: (value) => (typeof value === "string" ? value : undefined),
};

export const FLAG: Kind<boolean> = {
  expected: "true or false",
  read: (value) => (typeof value === "boolean" ? value : undefined),
};

export const COUNT: Kind<number> = {
  expected: "a whole number of at least 0",
  read: (value) => (Number.isSafeInteger(value) && Number(value) >= 0 ? Number(value) : undefined),
};

export const SIZE: Kind<number> = {
  expected: 'a number of bytes or a size such as "10MB"',
  read: (value) => COUNT.read(typeof value === "string" ? parseBytes(value) : value),
};

export const RATE: Kind<number> = {
  expected: 'bytes per second, such as 20000 or "64kbit/s"',
  read: (value) => COUNT.read(typeof value === "string" ? parseRate(value) : value),
};

export const DURATION: Kind<Millis> = {
  expected: 'milliseconds or a duration such as "2m"',
  read(value) {
    const time = typeof value === "string" ? parseTime(value) : value;
    return typeof time === "number" && time >= 0 && time < Infinity ? time : undefined;
  },
};

/** Narrows a kind of number. */
export const where = (
  kind: Kind<number>,
  also: string,
  test: (n: number) => boolean,
): Kind<number> => ({
  expected: `${kind.expected}, ${also}`,
  read(value) {
    const number = kind.read(value);
    return number !== undefined && test(number) ? number : undefined;
  },
});

export const word = <T extends string>(...words: readonly T[]): Kind<T> => ({
  expected: words.map((one) => `"${one}"`).join(" or "),
  read: (value) => words.find((one) => one === TEXT.read(value)?.toLowerCase()),
});

export const either = <A, B>(a: Kind<A>, b: Kind<B>): Kind<A | B> => ({
  expected: `${a.expected} or ${b.expected}`,
  read: (value) => a.read(value) ?? b.read(value),
});

/** One item or an array of them. */
export const list = <T>(item: Kind<T>): Kind<T[]> => ({
  expected: `${item.expected}, or an array of them`,
  read(value) {
    const items = [value].flat().map((one) => item.read(one));
    return items.every((one) => one !== undefined) ? items : undefined;
  },
});

export const callback = <T>(): Kind<T> => ({
  expected: "a function",
  read: (value) => (typeof value === "function" ? (value as T) : undefined),
});

export const OBJECT: Kind<object> = {
  expected: "an object",
  read: (value) =>
    typeof value === "object" && value && !Array.isArray(value) ? value : undefined,
};

export const SUBJECTS = list<string>({
  expected: "a subject",
  read: (value) => (typeof value === "string" && isValidSubject(value) ? value : undefined),
});

/** The members of one object. Errors never repeat a value, because it may be a secret. */
export class Fields {
  readonly #object: object;
  readonly #path: string;
  readonly #known = new Set<string>();

  constructor(input: unknown, path: string) {
    this.#path = path;
    this.#object = OBJECT.read(input) ?? this.fail("", "expected an object");
  }

  /** Returns null for a member that is absent. */
  get<T>(name: string, kind: Kind<T>): T | null {
    this.#known.add(name);
    const value: unknown = Reflect.get(this.#object, name);
    if (value === undefined || value === null) return null;
    return kind.read(value) ?? this.fail(name, `expected ${kind.expected}`);
  }

  /** Reads the members that `kinds` names. All others, and the absent ones, keep their defaults. */
  over<T extends object>(defaults: T, kinds: { readonly [K in keyof T]?: Kind<T[K]> }): T {
    const given = Object.entries(kinds as Record<string, Kind<unknown>>)
      .map(([name, kind]) => [name, this.get(name, kind)] as const)
      .filter(([, value]) => value !== null);
    return { ...defaults, ...Object.fromEntries(given) };
  }

  /** Rejects the members that were not read. */
  end(): void {
    for (const [name, value] of Object.entries(this.#object)) {
      if (this.#known.has(name) || value === undefined) continue;
      const nearest = nearestName(name, this.#known);
      const hint = nearest === null ? "" : ` (did you mean "${nearest}"?)`;
      this.fail(name, `frond/browser has no such option${hint}`);
    }
  }

  pathOf(name: string): string {
    return [this.#path, name].filter((part) => part !== "").join(".");
  }

  fail(name: string, message: string): never {
    const place = { file: "", line: 0, column: 0, path: this.pathOf(name) };
    throw new ConfigError([problemAt(place, message)]);
  }
}
