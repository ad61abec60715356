/**
 * The credentials that a leaf remote sends to its hub: a credentials file (read at each attempt),
 * an nkey seed, the user, password or token in its URL, and what a program's functions return.
 */
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { mlDsaOf, parseCredentials, publicKeyOfSeed, signNonce } from "../../auth/index.ts";
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { type Credentials, messageOf } from "../../core/index.ts";
import type { LeafPlatform } from "../platform.ts";
import type { SecretFunctions, SecretName } from "../../config/secret-function.ts";
import { Timer } from "../timer.ts";

/** What a remote's functions returned for one attempt. `credentials` is the text of a file. */
export type Secrets = { [Name in SecretName]?: string };

const SECRET_TIMEOUT = 30_000;

/** Calls a remote's functions. Rejects with an error for the log, which never repeats a result. */
export async function fetchSecrets(
  functions: SecretFunctions,
  { clock, files }: LeafPlatform,
  signal: AbortSignal,
): Promise<Secrets> {
  const secrets: Secrets = {};
  for (const [name, fetchOne] of Object.entries(functions)) {
    const { promise: timeout, reject } = Promise.withResolvers<never>();
    const giveUp = (): void => reject(new Error(`no result after ${SECRET_TIMEOUT / 1000}s`));
    const timer = new Timer(giveUp, { clock }).after(SECRET_TIMEOUT);
    signal.addEventListener("abort", giveUp);
    try {
      const value: unknown = await Promise.race([fetchOne(), timeout]);
      if (typeof value !== "string") throw new Error("it did not return a string");
      secrets[name as SecretName] = name === "credentials" ? credentialsText(value, files) : value;
    } catch (cause) {
      throw new Error(`The ${name} function failed: ${messageOf(cause)}`, { cause });
    } finally {
      timer.cancel();
      signal.removeEventListener("abort", giveUp);
    }
  }
  return secrets;
}

function credentialsText(textOrPath: string, files: LeafPlatform["files"]): string {
  let text = textOrPath;
  try {
    if (!text.includes("\n")) text = files.readCredentials(textOrPath);
  } catch {
    // The error would name the path, which may be a secret that was returned by mistake.
    throw new Error("it returned neither the text of a .creds file nor a readable path");
  }
  const parsed = parseCredentials(text);
  if (typeof parsed === "string")
    throw new Error(`expected a .creds file, but the result ${parsed}`);
  return text;
}

/** The credentials for one CONNECT. Throws an error whose message is fit for the log. */
export function remoteCredentials(
  remote: LeafRemoteOptions,
  url: ServerUrl,
  nonce: string,
  { crypto, files }: LeafPlatform,
  fetched: Secrets,
): Partial<Credentials> {
  // `rotate` may have replaced a function since it was called.
  const current = (name: SecretName): string | undefined => remote.secrets?.[name] && fetched[name];
  const [token, pass] = [current("token"), current("password")];
  const path = remote.credentials;
  const text = path === null ? current("credentials") : files.readCredentials(path);
  const signing = text === undefined ? {} : fromFile(path ?? "", text, nonce, crypto);
  const proof =
    remote.nkey === null ? signing : { ...signing, ...fromSeed(remote.nkey, nonce, crypto) };
  return {
    ...credentialsInUrl(remote, url),
    ...(token !== undefined && { user: token, authToken: token }),
    ...(pass !== undefined && { pass }),
    ...proof,
  };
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
  const sig = signNonce(crypto, seed, nonce, "leaf");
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
  return { jwt: parsed.jwt, sig: signNonce(crypto, parsed.seed, nonce, "leaf") ?? "" };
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
  { crypto, files }: LeafPlatform,
): string | null {
  if (credentials === null) return null;
  try {
    const parsed = parseCredentials(files.readCredentials(credentials));
    if (typeof parsed !== "string") {
      // This throws if the platform cannot sign with the seed.
      if (algorithmOfNkey(parsed.seed) !== "ed25519") mlDsaOf(crypto);
      return null;
    }
    const fault = parsed === "has malformed seed" ? parsed : `malformed: it ${parsed}`;
    return `LeafNode Remote Credentials file "${credentials}" ${fault}`;
  } catch (error) {
    const reason = messageOf(error);
    return `Error reading LeafNode Remote Credentials file "${credentials}": ${reason}`;
  }
}
