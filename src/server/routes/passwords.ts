/**
 * Checks a route's password at its login and after each reload.
 *
 * An open route cannot send a new password, so one that passes with `previous_password` counts as
 * knowing the current one too. It therefore outlives the rotation, but not the next change of the
 * password. A reload may also spell a known password differently, which these steps recognise:
 *
 * 1. A plain password is checked against a hash.
 * 2. Two hashes are compared through a plain password that matches either: one in a route URL, or
 *    one with which any open route has logged in.
 * 3. Without such a password, they count as equal only where a rotation expects that: in
 *    `previous_password`, and in `password` when the reload removes `previous_password`.
 * 4. The next login with the current password settles that assumption, and closes the route if it was wrong.
 */
import { type Crypto, checkPassword } from "../../auth/index.ts";
import { isBcrypt } from "../../auth/users/passwords.ts";
import type { RouteCredentials } from "../../core/index.ts";
import type { Requester } from "../../core/contract/contract.ts";

interface Configured {
  readonly password: string;
  /** "" outside a rotation. */
  readonly previousPassword: string;
  /** The passwords with which this server dials, and those with which its routes have logged in. */
  readonly seen: () => readonly string[];
}

/** Yields the comparisons that it needs, and receives their results. */
type Check<T> = Generator<readonly [configured: string, given: string], T, boolean>;

/** The `knownPasswords` of the routes whose last check was during a rotation. */
const rotating = new WeakSet<object>();

/** By `knownPasswords`, the two hashes that a route's check has assumed to be of one password. */
const assumptions = new WeakMap<object, readonly [old: string, text: string]>();

/** Whether this route must be checked again when another one has logged in. */
export const isAssumed = ({ knownPasswords }: RouteCredentials): boolean =>
  knownPasswords !== undefined && assumptions.has(knownPasswords);

const ASSUMED =
  "Routes stay open: the new bcrypt hash of the route password is assumed to be that of the rotated password. " +
  "If the password has been replaced instead, restart this server to close them";

export class RoutePasswords {
  readonly #crypto: Crypto;
  /** Starts with the current password. */
  readonly #accepted: readonly string[];
  readonly #seen: Configured["seen"];
  readonly #warn: (text: string) => void;
  #hasWarned = false;

  constructor(crypto: Crypto, configured: Configured, warn: (text: string) => void) {
    const { password, previousPassword, seen } = configured;
    this.#crypto = crypto;
    this.#accepted = previousPassword === "" ? [password] : [password, previousPassword];
    this.#seen = seen;
    this.#warn = warn;
  }

  /** Returns the verdict, or returns null and calls `later` once. */
  check(asked: RouteCredentials & Requester, later: (isAllowed: boolean) => void): boolean | null {
    const steps = this.#check(asked);
    const results = new Map<string, boolean>();
    const advance = (last: boolean): boolean | null => {
      const step = steps.next(last);
      if (step.done === true) return step.value;
      const key = JSON.stringify(step.value);
      const resume = (matches: boolean): boolean | null => {
        results.set(key, matches);
        return advance(matches);
      };
      const matches =
        results.get(key) ??
        checkPassword(this.#crypto, ...step.value, asked, (late) => {
          const verdict = resume(late);
          if (verdict !== null) later(verdict);
        });
      return matches === null ? null : resume(matches);
    };
    return advance(false);
  }

  *#check({ pass, isAgain, knownPasswords = new Set() }: RouteCredentials): Check<boolean> {
    let known = isAgain === true ? [...knownPasswords] : [];
    // A reload may close the other routes before this check needs their passwords.
    const plain = known.length === 0 ? [] : [...new Set([pass, ...this.#seen()])];
    const assumed = assumptions.get(knownPasswords);
    const isRight = assumed === undefined ? null : yield* compare(...assumed, plain);
    if (isRight === true) assumptions.delete(knownPasswords);
    if (isRight === false) known = [];
    const matched =
      this.#accepted.find((text) => known.includes(text)) ??
      (yield* this.#match(pass, known, plain, knownPasswords));
    if (matched === null) return false;
    knownPasswords.clear();
    // Keeping the previous password lets the operator abandon a rotation.
    for (const [i, text] of this.#accepted.entries())
      if (i === 0 || text === matched || known.includes(text)) knownPasswords.add(text);
    if (this.#accepted.length > 1) rotating.add(knownPasswords);
    else rotating.delete(knownPasswords);
    return true;
  }

  /** The accepted password that a route knows, or null. `known` starts with the last current password. */
  *#match(
    pass: string,
    known: readonly string[],
    plain: readonly string[],
    route: object,
  ): Check<string | null> {
    const wasRotating = rotating.has(route);
    for (const text of this.#accepted)
      if (yield [text, pass]) {
        assumptions.delete(route);
        return text;
      }
    const isRotating = this.#accepted.length > 1;
    let assumed: readonly [old: string, text: string] | null = null;
    for (const [i, text] of this.#accepted.entries())
      for (const old of known) {
        const isEqual = yield* compare(old, text, plain);
        if (isEqual === true) return text;
        const isExpected = isRotating ? i > 0 : wasRotating && old === known[0];
        if (isEqual === null && isExpected) assumed ??= [old, text];
      }
    if (assumed === null) return null;
    assumptions.set(route, assumed);
    if (!this.#hasWarned) this.#warn(ASSUMED);
    this.#hasWarned = true;
    return assumed[1];
  }
}

/** Whether two configured texts stand for the same password. Null if nothing in `plain` tells. */
function* compare(one: string, other: string, plain: readonly string[]): Check<boolean | null> {
  if (!isBcrypt(one)) return yield [other, one];
  if (!isBcrypt(other)) return yield [one, other];
  for (const given of plain) {
    const [isOne, isOther] = [yield [one, given], yield [other, given]];
    if (isOne || isOther) return isOne && isOther;
  }
  return null;
}
