/** The office's side of a configuration change: its key file, and signing. */
import { existsSync, statSync } from "node:fs";
import { basename } from "node:path";
import {
  decodeSeed,
  decoratedJwt,
  encodeSeed,
  publicKeyOfSeed,
  signNonce,
  unverifiedClaims,
} from "../../auth/index.ts";
import {
  CHANGE_VERSION,
  checkChange,
  checkChangeSize,
  isCredentialsName,
} from "../../fleet/contract/change.ts";
import { NodeCrypto } from "../../platform/crypto/crypto.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { nodeHost } from "../../platform/host.ts";
import { SetupError } from "./errors.ts";

const CRYPTO = new NodeCrypto();

export interface ConfigKey {
  readonly seed: string;
  /** The value for `config_keys`. */
  readonly publicKey: string;
}

/** A `.creds` file is refused, because a hub chooses what a login signs. */
export function readConfigKey(path: string): ConfigKey {
  const seed = readChangeFile(path).trim();
  const publicKey = decodeSeed(seed) && publicKeyOfSeed(CRYPTO, seed);
  if (publicKey === null) throw new SetupError(`${path} is not a key from "frond fleet key"`);
  return { seed, publicKey };
}

/** Creates the key file unless it exists. */
export function ensureConfigKey(path: string): ConfigKey {
  if (!existsSync(path)) {
    const seed = encodeSeed("user", CRYPTO.randomBytes(32));
    writeAtomicallySync(path, `${seed}\n`);
  }
  return readConfigKey(path);
}

/** Reads UTF-8 or UTF-16, and drops a byte order mark. */
export function readChangeFile(path: string): string {
  checkChangeSize(statSync(path, { throwIfNoEntry: false })?.size ?? 0);
  return nodeHost().readFile(path);
}

/** Returns the payload of a `frond.config` request. Equal input gives equal output. */
export function signChange(
  { seed, publicKey: key }: ConfigKey,
  serial: number,
  config: string,
  paths: readonly string[],
  guard = false,
): string {
  const texts = new Map<string, string>();
  for (const path of new Set(paths)) {
    const [name, text] = [basename(path), readChangeFile(path)];
    if (texts.has(name)) throw new SetupError(`two files have the name ${name}`);
    texts.set(name, isCredentialsName(name) ? withoutSeed(path, text) : text);
  }
  const files = Object.fromEntries([...texts].sort(([a], [b]) => (a < b ? -1 : 1)));
  const change = { version: CHANGE_VERSION, serial, key, config, files, ...(guard && { guard }) };
  checkChange(change);
  const line = JSON.stringify(change);
  const payload = `${line}\n${signNonce(CRYPTO, seed, line)}\n`;
  checkChangeSize(Buffer.byteLength(payload));
  return payload;
}

function withoutSeed(path: string, credentials: string): string {
  const jwt = decoratedJwt(credentials);
  if (unverifiedClaims(jwt) === null) throw new SetupError(`${path} has no JWT`);
  return jwt;
}
