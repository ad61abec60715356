/** How a command on the same machine reaches the server that runs with given options. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { ConnectionOptions } from "node:tls";
import type { Options } from "../config/index.ts";
import { normalBasePath } from "../monitoring/index.ts";
import { isWildcard, joinHostPort } from "../transports/address-format.ts";

/** The address to dial for a listener on `host`. */
export const reachableHost = (host: string): string => (isWildcard(host) ? "127.0.0.1" : host);

export const reachable = (host: string, port: number): string =>
  joinHostPort(reachableHost(host), port);

/** Null if the options have no fixed monitoring port. */
export function monitoringUrl(options: Options): string | null {
  const { host, httpHost, httpPort, httpsPort, httpBasePath } = options;
  const [scheme, port] = httpPort > 0 ? ["http", httpPort] : ["https", httpsPort];
  if (port <= 0) return null;
  return `${scheme}://${reachable(httpHost || host, port)}${normalBasePath(httpBasePath)}`;
}

export function certFilesOf({ tls }: Options): string[] {
  const files = [tls?.certFile, ...(tls?.certs ?? []).map(({ certFile }) => certFile)];
  return files.flatMap((file) => (file ? [resolve(file)] : []));
}

/** Trusts only the certificate in the server's own configuration, under any host name. */
export const ownCertificate = (options: Options): ConnectionOptions =>
  trustOnly(certFilesOf(options));

export function trustOnly(certFiles: readonly string[]): ConnectionOptions {
  const ca = certFiles.map((file) => readFileSync(file, "utf8"));
  const own = { ca, allowPartialTrustChain: true, checkServerIdentity: () => undefined };
  return ca.length === 0 ? {} : own;
}
