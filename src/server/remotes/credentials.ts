/**
 * The credentials that a leaf remote sends to its hub: a credentials file (read at each attempt),
 * an nkey seed, and the user, password or token in its URL.
 */
import { parseCredentials, publicKeyOfSeed, signNonce } from "../../auth/index.ts";
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { type Credentials, messageOf } from "../../core/index.ts";
import type { LeafPlatform } from "../platform.ts";

/** The credentials for one CONNECT. Throws an error whose message is fit for the log. */
export function remoteCredentials(
  remote: LeafRemoteOptions,
  url: ServerUrl,
  nonce: string,
  { crypto, files }: LeafPlatform,
): Partial<Credentials> {
  const path = remote.credentials;
  const signing = path === null ? {} : fromFile(path, files.readCredentials(path), nonce, crypto);
  const proof =
    remote.nkey === null ? signing : { ...signing, ...fromSeed(remote.nkey, nonce, crypto) };
  return { ...credentialsInUrl(remote, url), ...proof };
}

/** The user and password, or the token, of this URL or else of another URL of the remote. */
export function credentialsInUrl(remote: LeafRemoteOptions, url: ServerUrl): Partial<Credentials> {
  const named = url.user !== null ? url : remote.urls.find((other) => other.user !== null);
  if (named === undefined || named.user === null) return {};
  if (named.password !== null) return { user: named.user, pass: named.password };
  return { user: named.user, authToken: named.user };
}

function fromSeed(
  seed: string,
  nonce: string,
  crypto: LeafPlatform["crypto"],
): Partial<Credentials> {
  const nkey = publicKeyOfSeed(crypto, seed);
  const sig = signNonce(crypto, seed, nonce);
  if (nkey === null || sig === null) throw new Error("Remote nkey has malformed seed");
  return { nkey, sig };
}

function fromFile(
  path: string,
  content: string,
  nonce: string,
  crypto: LeafPlatform["crypto"],
): Partial<Credentials> {
  const parsed = parseCredentials(content);
  if (parsed === "has malformed seed") throw new Error(`Credentials file ${parsed}: "${path}"`);
  if (typeof parsed === "string")
    throw new Error(`Credentials file malformed: "${path}" ${parsed}`);
  return { jwt: parsed.jwt, sig: signNonce(crypto, parsed.seed, nonce) ?? "" };
}

/** A log line if every user of the machine can read the credentials file; otherwise null. */
export function credentialsWarning(
  { credentials }: LeafRemoteOptions,
  { files }: LeafPlatform,
): string | null {
  if (credentials === null || !files.isWorldReadable(credentials)) return null;
  return `Credentials file "${credentials}" can be read by every user of this machine: chmod 600 it`;
}

/** A log line if the credentials file is unusable now; each attempt reads it again. */
export function credentialsFault(
  { credentials }: LeafRemoteOptions,
  { files }: LeafPlatform,
): string | null {
  if (credentials === null) return null;
  try {
    const parsed = parseCredentials(files.readCredentials(credentials));
    if (typeof parsed !== "string") return null;
    const fault = parsed === "has malformed seed" ? parsed : `malformed: it ${parsed}`;
    return `LeafNode Remote Credentials file "${credentials}" ${fault}`;
  } catch (error) {
    const reason = messageOf(error);
    return `Error reading LeafNode Remote Credentials file "${credentials}": ${reason}`;
  }
}
