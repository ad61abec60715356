/** Reads the dates of a remote's JWT, and explains a refusal that they account for. */
import { unverifiedClaims } from "../../auth/keys/creds.ts";
import { WIRE_ERRORS } from "../../core/protocol/errors.ts";

/** Dates in milliseconds. `expires` is infinite if it is not known, and the others are NaN. */
export interface Validity {
  readonly issued: number;
  readonly starts: number;
  readonly expires: number;
}

export function validityOf(jwt: string): Validity {
  const { iat, nbf, exp } = unverifiedClaims(jwt) ?? {};
  const expires = Number(exp) * 1000 || Infinity;
  return { issued: Number(iat) * 1000, starts: Number(nbf) * 1000, expires };
}

/**
 * A hub never says why it refuses a login. If `error` is such a refusal and `jwt` is not valid at
 * the date `now`, returns the error with that cause appended. Otherwise returns null.
 */
export function datedRefusal(error: string, jwt: string, now: number): string | null {
  if (error !== WIRE_ERRORS.authorization.text) return null;
  const { starts, expires } = validityOf(jwt);
  if (expires <= now) return `${error}: the credentials expired at ${dateText(expires)}`;
  return starts > now ? `${error}: the credentials are not valid before ${dateText(starts)}` : null;
}

/** `toJSON` returns null, and does not throw, for a date that is out of range. */
function dateText(date: number): string {
  return (new Date(date).toJSON() as string | null)?.replace(".000", "") ?? String(date / 1000);
}
