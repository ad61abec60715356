/** Reads operator claims: the keys that may sign accounts, and the requirements on servers. */
import { parseVersion } from "../../core/protocol/versions.ts";
import { isKeyId } from "../keys/nkeys.ts";
import { ClaimsError, type CommonClaims, type Jwt } from "./jwt.ts";
import { idAmong } from "./ml-dsa-claims.ts";

export interface OperatorClaims extends CommonClaims {
  readonly signingKeys: readonly string[];
  readonly accountServerUrl: string;
  readonly serviceUrls: readonly string[];
  readonly systemAccount: string;
  /** `major.minor.update`, or "". */
  readonly assertServerVersion: string;
  /** Accounts must be signed by a signing key, never by the operator's own. */
  readonly strictSigningKeyUsage: boolean;
}

export function readOperator(jwt: Jwt): OperatorClaims {
  if (jwt.kind !== "operator") throw new ClaimsError("not operator claim");
  const { kind: _kind, version: _version, issuerAccount: _account, nats, ...common } = jwt;
  return {
    ...common,
    signingKeys: (nats.signing_keys ?? []).map((key) => idAmong(jwt.keys, key)),
    accountServerUrl: nats.account_server_url ?? "",
    serviceUrls: nats.operator_service_urls ?? [],
    systemAccount: nats.system_account ?? "",
    assertServerVersion: nats.assert_server_version ?? "",
    strictSigningKeyUsage: nats.strict_signing_key_usage ?? false,
  };
}

/** The keys whose signature makes an account trusted. */
export function trustedKeys(operators: readonly OperatorClaims[]): readonly string[] {
  return operators.flatMap((operator) =>
    operator.strictSigningKeyUsage
      ? operator.signingKeys.filter((key) => key !== operator.subject)
      : [operator.subject, ...operator.signingKeys],
  );
}

/** The keys of strict operators: accounts that these sign may not sign users with their own key. */
export function strictKeys(operators: readonly OperatorClaims[]): readonly string[] {
  return trustedKeys(operators.filter((operator) => operator.strictSigningKeyUsage));
}

/** Why none of these operators is valid at the date `now`; null if one is, or if there are none. */
export function lapseOf(operators: readonly OperatorClaims[], now: number): string | null {
  const date = (seconds: number): string => new Date(seconds * 1000).toJSON()?.replace(".000", "");
  const faults = operators.map(({ subject, expires, notBefore }) => {
    const which = `trusted operator "${subject}" JWT`;
    if (expires > 0 && expires * 1000 <= now) return `${which} expired at ${date(expires)}`;
    return notBefore * 1000 > now ? `${which} is not valid before ${date(notBefore)}` : null;
  });
  return faults.includes(null) ? null : (faults[0] ?? null);
}

/** Checks the operators' keys and required server versions. Returns an error text or null. */
export function operatorFault(
  operators: readonly OperatorClaims[],
  serverVersion: string,
): string | null {
  const mine = parseVersion(serverVersion) ?? [0, 0, 0];
  for (const { subject, assertServerVersion } of operators) {
    if (assertServerVersion === "") continue;
    const asked = parseVersion(assertServerVersion);
    if (asked === null) {
      const cause = "asserted server version must be of the form <major>.<minor>.<update>";
      return `operator ${subject} expects version ${assertServerVersion} got error instead: ${cause}`;
    }
    for (const [i, part] of (["major", "minor", "update"] as const).entries()) {
      const [want = 0, have = 0] = [asked[i], mine[i]];
      if (want > have) {
        return `operator ${subject} expected ${part} version ${want} > server ${part} version ${have}`;
      }
      if (want < have) break;
    }
  }
  const trusted = trustedKeys(operators);
  if (operators.length > 0 && trusted.length === 0)
    return "trusted operators produced no usable signing keys";
  const bad = trusted.find((key) => !isKeyId(key, "operator"));
  if (bad === undefined) return null;
  return `trusted Keys "${bad}" are required to be a valid public operator nkey`;
}
