/** Authenticates incoming routes by the cluster's user and password, or by their certificate. */
import { type Crypto, checkPassword, subjectNames } from "../../auth/index.ts";
import type { ClusterOptions, ServerUrl } from "../../config/index.ts";
import type { RouteCredentials, RouteOptions } from "../../core/index.ts";

/** Returns null if routes need no authentication. */
export function routeAuthorizer(
  cluster: Pick<ClusterOptions, "authorization" | "tls" | "routes" | "previousPassword">,
  crypto: Crypto,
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
  return (asked: RouteCredentials, later) => {
    if (asked.user !== user) return false;
    const isPrevious = (): boolean | null =>
      previousPassword !== "" && checkPassword(crypto, previousPassword, asked.pass, asked, later);
    const isCurrent = checkPassword(crypto, password, asked.pass, asked, (isAllowed) => {
      const verdict = isAllowed || isPrevious();
      if (verdict !== null) later(verdict);
    });
    return isCurrent === false ? isPrevious() : isCurrent;
  };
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
