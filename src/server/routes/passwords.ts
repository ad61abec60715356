/**
 * Checks a route's password at its login and after each reload.
 *
 * An open route cannot send a new password, so one that passes with `previous_password` counts as
 * knowing the current one too. It therefore outlives the rotation, but not the next change of the
 * password. A reload may also spell a known password differently, which these steps recognise:
 *
 * 1. A plain password is checked against a hash.
 * 2. Two hashes are compared through a plain password that matches either: one in a route URL, or
 *    one with which any open route has logged in, now or at the route's last check.
 *
 * Two hashes that cannot be compared count as two passwords, because the old one may have leaked.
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

/**
 * By a route's `knownPasswords`, the plain passwords at its last check. A second rotation needs them,
 * because it replaces the URLs while the route still has its first login.
 */
const seenBefore = new WeakMap<object, readonly string[]>();

export class RoutePasswords {
  readonly #crypto: Crypto;
  /** Starts with the current password. */
  readonly #accepted: readonly string[];
  readonly #seen: Configured["seen"];

  constructor(crypto: Crypto, { password, previousPassword, seen }: Configured) {
    this.#crypto = crypto;
    this.#accepted = previousPassword === "" ? [password] : [password, previousPassword];
    this.#seen = seen;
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
    const known = isAgain === true ? [...knownPasswords] : [];
    // A reload may close the other routes before this check needs their passwords.
    const seen = this.#seen();
    const plain = [...new Set([pass, ...seen, ...(seenBefore.get(knownPasswords) ?? [])])];
    const matched =
      this.#accepted.find((text) => known.includes(text)) ??
      (yield* this.#match(pass, known, plain));
    if (matched === null) return false;
    seenBefore.set(knownPasswords, seen);
    knownPasswords.clear();
    // Keeping the previous password lets the operator abandon a rotation.
    for (const [i, text] of this.#accepted.entries())
      if (i === 0 || text === matched || known.includes(text)) knownPasswords.add(text);
    return true;
  }

  /** The accepted password that a route knows, or null. */
  *#match(pass: string, known: readonly string[], plain: readonly string[]): Check<string | null> {
    for (const text of this.#accepted) if (yield [text, pass]) return text;
    for (const text of this.#accepted)
      for (const old of known) if (yield* isSame(old, text, plain)) return text;
    return null;
  }
}

/** Whether two configured texts are proved to stand for the same password. */
function* isSame(one: string, other: string, plain: readonly string[]): Check<boolean> {
  if (!isBcrypt(one)) return yield [other, one];
  if (!isBcrypt(other)) return yield [one, other];
  for (const given of plain) if (yield [one, given]) return yield [other, given];
  return false;
}
