/**
 * Reads a service's folder: configuration, operator JWT and keys. It validates everything that a
 * start or reload needs, so that a broken folder changes nothing.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  decoratedJwt,
  keyPairOf,
  type Crypto,
  type OperatorClaims,
  type KeyPair,
} from "../../auth/index.ts";
import { loadConfig, type LoadedOptions } from "../../config/index.ts";
import { decodeOperator, nodeHost } from "../../platform/host.ts";
import { OPTIONS } from "../../config/tables/schema.ts";
import { refuseUnprotected } from "../../server/login/peer-ports.ts";
import { hostBelow, withPathsBelow } from "./folder-paths.ts";
import type { Certificate } from "../http/http-server.ts";
import { ServiceBlock, type ServiceOptions } from "../options.ts";

export const FILES = {
  config: "service.conf",
  operator: "operator.jwt",
  keys: "keys",
  creds: "sys.creds",
} as const;

export interface ServiceFolder {
  readonly dir: string;
  /** The hub's options. */
  readonly hub: LoadedOptions;
  readonly service: ServiceOptions;
  /** The URL that users see, without a trailing slash. */
  readonly publicUrl: string;
  readonly operatorJwt: string;
  readonly operator: OperatorClaims;
  readonly signer: KeyPair;
  readonly certificate: Certificate | null;
  readonly creds: string;
}

/** Reads a folder. Throws a `ConfigError` or an error whose message is fit to print. */
export function readServiceFolder(dir: string, crypto: Crypto): ServiceFolder {
  const root = resolve(dir);
  const block = new ServiceBlock();
  const loaded = loadConfig(hostBelow(root, nodeHost()), join(root, FILES.config), block);
  refuseUnprotected(loaded);
  const hub = { ...loaded, options: withPathsBelow(root, OPTIONS, loaded.options) };
  const { store, mail } = block.options;
  const service = {
    ...block.options,
    store: resolve(root, store),
    mail: { ...mail, dir: mail.dir === null ? null : resolve(root, mail.dir) },
  };
  const operatorJwt = decoratedJwt(readText(join(root, FILES.operator)));
  const operator = decodeOperator(operatorJwt);
  if (!operator.ok) throw new Error(`${FILES.operator}: ${operator.error}`);
  const certificate = readCertificate(hub, service);
  const { host, port } = service.listen;
  const scheme = certificate === null ? "http" : "https";
  return {
    dir: root,
    hub,
    service,
    publicUrl: service.publicUrl ?? `${scheme}://${hostInUrl(host)}:${port}`,
    operatorJwt,
    operator: operator.claims,
    signer: findSigner(join(root, FILES.keys), operator.claims, crypto),
    certificate,
    creds: readText(join(root, FILES.creds)),
  };
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const reason = error instanceof Error ? error.message : "";
    throw new Error(`${path} cannot be read: ${reason}`, { cause: error });
  }
}

export const hostInUrl = (host: string): string => (host.includes(":") ? `[${host}]` : host);

function readCertificate(
  { options }: LoadedOptions,
  { noTls }: ServiceOptions,
): Certificate | null {
  const [pair = options.tls] = options.tls?.certs ?? [];
  if (noTls || pair === null || pair.certFile === null || pair.keyFile === null) return null;
  return { cert: readText(pair.certFile), key: readText(pair.keyFile) };
}

/** The seeds in a folder, by the name of their key. */
export function seedFiles(
  dir: string,
  crypto: Crypto,
): ReadonlyMap<string, KeyPair & { path: string }> {
  const files = readdirSync(dir).filter((name) => name.endsWith(".nk"));
  return new Map(
    files.flatMap((name) => {
      const path = join(dir, name);
      const pair = keyPairOf(crypto, readText(path).trim());
      return pair === null ? [] : [[pair.key, { ...pair, path }] as const];
    }),
  );
}

/** The operator's newest signing key whose seed is in the folder. */
function findSigner(dir: string, operator: OperatorClaims, crypto: Crypto): KeyPair {
  const pairs = seedFiles(dir, crypto);
  const signer = operator.signingKeys.flatMap((key) => pairs.get(key) ?? []).at(-1);
  if (signer !== undefined) return signer;
  throw new Error(`${dir} has no seed for any of the signing keys that ${FILES.operator} names`);
}
