/** Reads a remote's JWT, and explains a refusal that its dates account for. */
import { decodeBase64Url } from "../../core/bytes/base64.ts";
import { latin1, latin1ToUtf8 } from "../../core/index.ts";
import { WIRE_ERRORS } from "../../core/protocol/errors.ts";

/** Dates in milliseconds. `expires` is infinite if it is not known, and the others are NaN. */
export interface Validity {
  readonly issued: number;
  readonly starts: number;
  readonly expires: number;
}

type Claims = Readonly<Partial<Record<"name" | "sub" | "iat" | "nbf" | "exp" | "nats", unknown>>>;

/** Checks no signature and no type, because a token need not be a NATS JWT. Null if it is no JWT. */
export function claimsOf(jwt: string): Claims | null {
  const bytes = decodeBase64Url(jwt.split(".")[1] ?? "") ?? new Uint8Array();
  try {
    const claims: unknown = JSON.parse(latin1ToUtf8(latin1(bytes, 0, bytes.length)));
    return typeof claims === "object" ? claims : null;
  } catch {
    return null;
  }
}

export function validityOf(jwt: string): Validity {
  const { iat, nbf, exp } = claimsOf(jwt) ?? {};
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
