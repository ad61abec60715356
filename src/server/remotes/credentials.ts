/**
 * The credentials that a leaf remote sends to its hub: a credentials file (read at each attempt), an
 * nkey seed, and the user, password or token in its URL.
 */
import { publicKeyOfSeed, sections, signNonce, type Crypto } from "../../auth/index.ts";
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { type Credentials, messageOf } from "../../core/index.ts";
import type { Platform } from "../platform.ts";

/** Returns null for a malformed file; no CONNECT is sent then. Throws with the text for the log. */
export function remoteCredentials(
  remote: LeafRemoteOptions,
  url: ServerUrl,
  nonce: string,
  { crypto, files }: Platform,
): Partial<Credentials> | null {
  const path = remote.credentials;
  const signing = path === null ? {} : fromFile(files.readCredentials(path), nonce, crypto);
  if (signing === null) return null;
  const proof =
    remote.nkey === null ? signing : { ...signing, ...fromSeed(remote.nkey, nonce, crypto) };
  return { ...fromUrl(remote, url), ...proof };
}

function fromUrl(remote: LeafRemoteOptions, url: ServerUrl): Partial<Credentials> {
  const named = url.user !== null ? url : remote.urls.find((other) => other.user !== null);
  if (named === undefined || named.user === null) return {};
  if (named.password !== null) return { user: named.user, pass: named.password };
  return { user: named.user, authToken: named.user };
}

function fromSeed(seed: string, nonce: string, crypto: Crypto): Partial<Credentials> {
  const nkey = publicKeyOfSeed(crypto, seed);
  const sig = signNonce(crypto, seed, nonce);
  if (nkey === null || sig === null) throw new Error("Remote nkey has malformed seed");
  return { nkey, sig };
}

function fromFile(content: string, nonce: string, crypto: Crypto): Partial<Credentials> | null {
  const [jwt, seed] = sections(content);
  if (jwt === undefined || seed === undefined) return null;
  const sig = signNonce(crypto, seed, nonce);
  if (sig === null) throw new Error("Credentials file has malformed seed");
  return { jwt, sig };
}

/** A log line if every user of the machine can read the credentials file; otherwise null. */
export function credentialsWarning(
  { credentials }: LeafRemoteOptions,
  { files }: Platform,
): string | null {
  if (credentials === null || !files.isWorldReadable(credentials)) return null;
  return `Credentials file "${credentials}" can be read by every user of this machine: chmod 600 it`;
}

/** A log line if the credentials file cannot be read now; each attempt reads it again. */
export function credentialsFault(
  { credentials }: LeafRemoteOptions,
  { files }: Platform,
): string | null {
  if (credentials === null) return null;
  try {
    files.readCredentials(credentials);
    return null;
  } catch (error) {
    const reason = messageOf(error);
    return `Error reading LeafNode Remote Credentials file "${credentials}": ${reason}`;
  }
}
