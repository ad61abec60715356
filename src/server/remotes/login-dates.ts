/** Reads the dates of a remote's JWT, and explains a refusal that they account for. */
import { decodeBase64Url } from "../../core/bytes/base64.ts";
import { any, readStruct, struct } from "../../core/bytes/json-struct.ts";
import { latin1 } from "../../core/index.ts";
import { WIRE_ERRORS } from "../../core/protocol/errors.ts";

/** Dates in milliseconds. `expires` is infinite if it is not known, and the others are NaN. */
export interface Validity {
  readonly issued: number;
  readonly starts: number;
  readonly expires: number;
}

/** A token that is not a NATS JWT may have fractions of a second. */
const DATES = struct("ClaimsData", { iat: any, nbf: any, exp: any });

export function validityOf(jwt: string): Validity {
  const claims = decodeBase64Url(jwt.split(".")[1] ?? "") ?? new Uint8Array();
  const read = readStruct(latin1(claims, 0, claims.length), DATES);
  const { iat, nbf, exp } = read.ok ? read.value : {};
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
