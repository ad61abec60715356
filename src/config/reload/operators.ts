/** Decides whether new operator JWTs only renew the running ones, which a reload can apply. */
import { decodeBase64Url } from "../../core/bytes/base64.ts";
import { readStruct, string, struct } from "../../core/bytes/json-struct.ts";
import { latin1 } from "../../core/index.ts";

const IDENTITY = struct("jwt.OperatorClaims", {
  iss: string,
  sub: string,
  nats: struct("jwt.Operator", { system_account: string }),
});

/** Each operator must keep its key and its system account, and sign its new JWT itself. */
export function renewsOperators(before: readonly string[], after: readonly string[]): boolean {
  const names = (jwts: readonly string[]): string =>
    jwts
      .map((jwt) => identityOf(jwt).name)
      .sort()
      .join();
  return (
    names(before) === names(after) &&
    after.every((jwt) => before.includes(jwt) || identityOf(jwt).isSelfSigned)
  );
}

/** The signature was verified when the options were loaded. */
function identityOf(jwt: string): { readonly name: string; readonly isSelfSigned: boolean } {
  const payload = decodeBase64Url(jwt.split(".")[1] ?? "") ?? new Uint8Array();
  const read = readStruct(latin1(payload, 0, payload.length), IDENTITY);
  const { iss, sub = jwt, nats } = read.ok ? read.value : {};
  return { name: `${sub} ${nats?.system_account ?? ""}`, isSelfSigned: iss === sub };
}
