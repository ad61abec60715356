/** Logins for the official JavaScript client, whose own authenticators cannot sign with ML-DSA. */
import type { Authenticator } from "@nats-io/transport-node";
import { findSeed, parseCredentials } from "../../auth/keys/creds.ts";
import { publicKeyOfSeed, signNonce } from "../../auth/keys/key-pair.ts";
import { NodeSigner } from "../crypto/node-signer.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";

type FileContent = string | Uint8Array;

/**
 * Logs in with the content of a `.creds` file, whose key may be Ed25519 or ML-DSA. A function is
 * called at each connection attempt. Throws for content that is unusable.
 */
export function credsAuthenticator(creds: FileContent | (() => FileContent)): Authenticator {
  if (typeof creds === "function") return (nonce) => credsAuthenticator(creds())(nonce);
  const parsed = parseCredentials(Buffer.from(creds).toString());
  if (typeof parsed === "string") throw new Error(`the credentials file ${parsed}`);
  return seedAuthenticator(parsed.seed, parsed.jwt);
}

/** As `credsAuthenticator`, for a seed or the content of a file that has one. */
export function nkeyAuthenticator(seed: FileContent | (() => FileContent)): Authenticator {
  if (typeof seed === "function") return (nonce) => nkeyAuthenticator(seed())(nonce);
  return seedAuthenticator(findSeed(Buffer.from(seed).toString()) ?? "");
}

export function seedAuthenticator(seed: string, jwt?: string): Authenticator {
  const signer = new NodeSigner();
  const nkey = publicKeyOfSeed(signer, seed);
  if (nkey === null) throw new Error("the nkey seed is malformed");
  // A JWT holds its ML-DSA key already, and servers would log the thousands of characters.
  const isRepeated = jwt !== undefined && algorithmOfNkey(nkey) !== "ed25519";
  return (nonce) => {
    const sig = nonce ? (signNonce(signer, seed, nonce) ?? "") : "";
    return { nkey: isRepeated ? "" : nkey, sig, ...(jwt !== undefined && { jwt }) };
  };
}
