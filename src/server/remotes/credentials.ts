/**
 * What a leaf link proves to its hub: a creds file (read anew at each attempt), an nkey seed, and user, password
 * or token from the URL.
 */
import { readFileSync, statSync } from "node:fs";
import { publicKeyOfSeed, sections, signNonce, type Crypto } from "../../auth/index.ts";
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { type Credentials, messageOf } from "../../core/index.ts";
import { fileErrorText } from "../node/os-error.ts";

/** Null stands for a malformed file: no CONNECT is sent. Throws with the text for the log. */
export function remoteCredentials(
  remote: LeafRemoteOptions,
  url: ServerUrl,
  nonce: string,
  crypto: Crypto,
): Partial<Credentials> | null {
  const signing = remote.credentials !== null ? fromFile(remote.credentials, nonce, crypto) : {};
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

function fromFile(path: string, nonce: string, crypto: Crypto): Partial<Credentials> | null {
  const [jwt, seed] = sections(contentOf(path));
  if (jwt === undefined || seed === undefined) return null;
  const sig = signNonce(crypto, seed, nonce);
  if (sig === null) throw new Error("Credentials file has malformed seed");
  return { jwt, sig };
}

function contentOf(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch (error) {
    throw new Error(fileErrorText("open", path, error), { cause: error });
  }
}

/** A line for the log where others than the owner's group can read the secret; null otherwise. */
export function credentialsWarning({ credentials }: LeafRemoteOptions): string | null {
  if (credentials === null || process.platform === "win32") return null;
  const mode = statSync(credentials, { throwIfNoEntry: false })?.mode ?? 0;
  if ((mode & WORLD_READABLE) === 0) return null;
  return `Credentials file "${credentials}" can be read by every user of this machine: chmod 600 it`;
}

const WORLD_READABLE = 0o004;

/** What keeps the file from being read now; it is asked again at each attempt. Null: nothing. */
export function credentialsFault({ credentials }: LeafRemoteOptions): string | null {
  if (credentials === null) return null;
  try {
    contentOf(credentials);
    return null;
  } catch (error) {
    const reason = messageOf(error);
    return `Error reading LeafNode Remote Credentials file "${credentials}": ${reason}`;
  }
}
