/**
 * Creates a service folder: an operator with a signing key, a system account with a user, and a
 * configuration. A failure leaves nothing behind.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { messageOf } from "../../core/index.ts";
import { encodeJwt, type Crypto, newKey, publicKeyClaim } from "../../auth/index.ts";
import { nodeHost } from "../../platform/host.ts";
import { syncDirectorySync, tryMakeFolders } from "../../platform/files/durable-folders.ts";
import { writeSynced } from "../../platform/files/atomic-write.ts";
import { isUnused, ownNames } from "./unused-folder.ts";
import { credsText } from "../../auth/keys/creds-text.ts";
import { FILES, hostInUrl } from "./folder.ts";
import { serviceConfText } from "./init-config.ts";
import { readPlans } from "../options.ts";
import { DEFAULT_PLANS, type Plan } from "../plans/plan.ts";
import { freePorts } from "../../platform/free-ports.ts";
import type { KeyAlgorithm } from "../../core/bytes/ml-dsa-nkey.ts";

export interface InitOptions {
  readonly name: string;
  readonly host: string;
  readonly nats: number;
  readonly leafnodes: number;
  readonly http: number;
  readonly publicUrl: string | null;
  readonly tls: { readonly cert: string; readonly key: string } | null;
  /** A file from which to copy the `plans`. */
  readonly plans: string | null;
  readonly algorithm?: KeyAlgorithm;
}

export interface Initialised {
  readonly dir: string;
  readonly accountServerUrl: string;
  readonly operatorKey: string;
}

/** Creates the folder. On failure it removes what it wrote and rejects with a one-line error. */
export async function initService(
  dir: string,
  options: InitOptions,
  crypto: Crypto,
): Promise<Initialised> {
  const root = resolve(dir);
  const ports = await choosePorts(options);
  const plans = options.plans === null ? DEFAULT_PLANS : readPlans(nodeHost(), options.plans);
  if (options.tls !== null) checkCertificate(options.tls);
  const made = firstMissing(root);
  if (made === null && !isUnused(root)) throw new Error(`${root} is not empty`);
  const fault = tryMakeFolders(root);
  try {
    if (fault !== null) throw new Error(fault);
    chmodSync(root, 0o700);
    return writeFolder(root, { ...options, ...ports }, plans, crypto);
  } catch (error) {
    if (made !== null) rmSync(made, { recursive: true, force: true });
    else for (const name of ownNames(root)) rmSync(join(root, name), { recursive: true });
    throw error;
  }
}

function checkCertificate({ cert, key }: NonNullable<InitOptions["tls"]>): void {
  try {
    createSecureContext({ cert: readFileSync(cert), key: readFileSync(key) });
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`--tls-cert and --tls-key: ${reason}`, { cause: error });
  }
}

/** The topmost directory of the path that does not exist; null if the path exists. */
function firstMissing(path: string): string | null {
  if (existsSync(path)) return null;
  return firstMissing(dirname(path)) ?? path;
}

type Ports = Pick<InitOptions, "nats" | "leafnodes" | "http">;

async function choosePorts({ host, nats, leafnodes, http }: InitOptions): Promise<Ports> {
  for (const [flag, port] of Object.entries({ nats, leafnodes, http })) {
    if (port === -1 || (port >= 1 && port <= 65_535)) continue;
    throw new Error(`--${flag} must be a port from 1 to 65535, or -1 for any free one`);
  }
  const given = [nats, leafnodes, http].filter((port) => port !== -1);
  if (new Set(given).size < given.length) throw new Error("each port can be used only once");
  if (given.length === 3) return { nats, leafnodes, http };
  const free = (await freePorts(3, host)).filter((port) => !given.includes(port));
  const chosen = (port: number): number => (port === -1 ? (free.pop() ?? port) : port);
  return { nats: chosen(nats), leafnodes: chosen(leafnodes), http: chosen(http) };
}

function writeFolder(
  root: string,
  options: InitOptions,
  plans: readonly Plan[],
  crypto: Crypto,
): Initialised {
  const [operator, signing] = [
    newKey(crypto, "operator", options.algorithm),
    newKey(crypto, "operator", options.algorithm),
  ];
  // A hub admits the service before it has the system account's JWT, which an ML-DSA key would need.
  const [system, user] = [newKey(crypto, "account"), newKey(crypto, "user")];
  const { name, host, nats, http, publicUrl, tls } = options;
  const secure = tls !== null;
  const base = publicUrl ?? `${secure ? "https" : "http"}://${hostInUrl(host)}:${http}`;
  // A wildcard address cannot be dialled, so users get the host of the account service.
  const advertisedHost = ["0.0.0.0", "::"].includes(host) ? new URL(base).hostname : host;
  const accountServerUrl = `${base.replace(/\/+$/, "")}/jwt/v1`;
  const iat = Math.floor(crypto.now() / 1000);
  const operatorJwt = encodeJwt(crypto, operator.seed, operator.key, {
    iat,
    name,
    sub: operator.key,
    nats: {
      ...publicKeyClaim(operator),
      signing_keys: [signing.publicKey],
      account_server_url: accountServerUrl,
      operator_service_urls: [`${secure ? "tls" : "nats"}://${hostInUrl(advertisedHost)}:${nats}`],
      system_account: system.key,
      type: "operator",
      version: 2,
    },
  });
  const userJwt = encodeJwt(crypto, system.seed, system.key, {
    iat,
    name: "sys",
    sub: user.key,
    nats: { pub: {}, sub: {}, subs: -1, data: -1, payload: -1, type: "user", version: 2 },
  });
  const keys = join(root, FILES.keys);
  mkdirSync(keys, { mode: 0o700 });
  writeSynced(join(keys, "operator.nk"), `${operator.seed}\n`);
  writeSynced(join(keys, "signing.nk"), `${signing.seed}\n`);
  writeSynced(join(keys, "system.nk"), `${system.seed}\n`);
  writeSynced(join(root, FILES.creds), credsText(userJwt, user.seed));
  writeSynced(join(root, FILES.operator), `${operatorJwt}\n`, { mode: 0o644 });
  const text = serviceConfText({ ...options, publicUrl: base, system: system.key }, plans);
  writeSynced(join(root, FILES.config), text);
  syncDirectorySync(keys);
  syncDirectorySync(root);
  return { dir: root, accountServerUrl, operatorKey: operator.key };
}
