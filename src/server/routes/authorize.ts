/** Authenticates incoming routes by the cluster's user and password, or by their certificate. */
import { type Crypto, subjectNames } from "../../auth/index.ts";
import type { ClusterOptions, ServerUrl } from "../../config/index.ts";
import type { Engine, RouteCredentials, RouteOptions } from "../../core/index.ts";
import { logFailure } from "../../core/runtime/failure.ts";
import { RoutePasswords } from "./passwords.ts";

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
  const inUrls = routes.flatMap((url) => url.password ?? []);
  const seen = (): string[] => [...inUrls, ...routeLogins(engine).map(({ pass }) => pass)];
  const passwords = new RoutePasswords(crypto, { password, previousPassword, seen });
  return (asked, later) => {
    const failed = (place: string, error: unknown): void => {
      logFailure(engine, null, place, error);
      later(false);
    };
    return asked.user === user && passwords.check({ ...asked, failed }, later);
  };
}

/** The credentials with which the routes of the members have logged in. */
export function routeLogins({ cluster }: Engine): RouteCredentials[] {
  const links = [...cluster.members].flatMap(({ routes }) => routes);
  return links.flatMap(({ route }) => route?.credentials ?? []);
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
