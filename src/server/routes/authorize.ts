/** Authenticates incoming routes by the cluster's user and password, or by their certificate. */
import { type Crypto, checkPassword, subjectNames } from "../../auth/index.ts";
import { isBcrypt } from "../../auth/users/passwords.ts";
import type { ClusterOptions, ServerUrl } from "../../config/index.ts";
import type { Engine, RouteCredentials, RouteOptions } from "../../core/index.ts";
import { logFailure } from "../../core/runtime/failure.ts";
import type { Requester } from "../../core/contract/contract.ts";

/** Returns null if routes need no authentication. */
export function routeAuthorizer(
  cluster: Pick<ClusterOptions, "authorization" | "tls" | "routes" | "previousPassword">,
  crypto: Crypto,
  engine: Engine,
): RouteOptions["authorize"] {
  const { authorization, tls, routes, previousPassword } = cluster;
  const { user = "", password = "" } = authorization ?? {};
  if (tls?.verifyAndMap === true || tls?.verifyCertAndCheckKnownUrls === true) {
    return ({ tls: state }) => {
      const [certificate] = state?.peerCertificates ?? [];
      if (certificate === undefined) return false;
      const { emails, dnsNames, uris, subject } = certificate;
      const isKnown =
        tls.verifyCertAndCheckKnownUrls && dnsNames.some((name) => namesRoute(name, routes));
      const names = [
        ...emails,
        ...dnsNames,
        ...uris,
        ...subjectNames(subject).map(({ text }) => text),
      ];
      return isKnown || (tls.verifyAndMap && user !== "" && names.includes(user));
    };
  }
  if (user === "") return null;
  const accepted = previousPassword === "" ? [password] : [password, previousPassword];
  return (asked, later) => {
    const failed = (place: string, error: unknown): void => {
      logFailure(engine, null, place, error);
      later(false);
    };
    return asked.user === user && checkPasswords(crypto, accepted, { ...asked, failed }, later);
  };
}

/**
 * `accepted` starts with the current password. An open route cannot send a new password, so one that
 * passes with the previous password counts as knowing the current one too. It therefore outlives the
 * rotation, but not the next change of the password.
 */
function checkPasswords(
  crypto: Crypto,
  accepted: readonly string[],
  asked: RouteCredentials & Requester,
  later: (isAllowed: boolean) => void,
): boolean | null {
  const known = asked.isAgain === true ? [...(asked.knownPasswords ?? [])] : [];
  const pass = (matched: string): true => {
    asked.knownPasswords?.clear();
    // Keeping the previous password lets the operator abandon a rotation.
    for (const [i, text] of accepted.entries())
      if (i === 0 || text === matched || known.includes(text)) asked.knownPasswords?.add(text);
    return true;
  };
  const unchanged = accepted.find((text) => known.includes(text));
  if (unchanged !== undefined) return pass(unchanged);
  // A reload may replace a password with its hash, or a hash with its password.
  const pairs = accepted.flatMap((text) => [
    { text, configured: text, given: asked.pass },
    ...known
      .filter((old) => isBcrypt(old) !== isBcrypt(text))
      .map((old) =>
        isBcrypt(old)
          ? { text, configured: old, given: text }
          : { text, configured: text, given: old },
      ),
  ]);
  const next = (): boolean | null => {
    const pair = pairs.shift();
    if (pair === undefined) return false;
    const conclude = (matches: boolean): boolean | null => (matches ? pass(pair.text) : next());
    const matches = checkPassword(crypto, pair.configured, pair.given, asked, (late) => {
      const verdict = conclude(late);
      if (verdict !== null) later(verdict);
    });
    return matches === null ? null : conclude(matches);
  };
  return next();
}

/**
 * Whether a certificate name matches a configured route. Only the first label may be a wildcard.
 */
function namesRoute(name: string, routes: readonly ServerUrl[]): boolean {
  const labels = name.toLowerCase().split(".");
  return routes.some(({ host }) => {
    const given = host.toLowerCase().split(".");
    const fits = (label: string, i: number): boolean =>
      label === given[i] || (i === 0 && label === "*");
    return given.length === labels.length && labels.every(fits);
  });
}
