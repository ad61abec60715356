/** The keys of the claims fuzzer. They are fixed, so that a seed replays with the same names. */
import { createHash, createPrivateKey, createPublicKey, sign, type KeyObject } from "node:crypto";
import { encodePublicKey, type KeyKind } from "../../../../src/auth/index.ts";
import { writeJson, type Json } from "../../../../src/core/bytes/json.ts";

const PKCS8 = Buffer.from("302e020100300506032b657004220420", "hex");

const encode = (value: Json): string => Buffer.from(writeJson(value)).toString("base64url");

export class Signer {
  readonly id: string;
  readonly #key: KeyObject;

  constructor(kind: KeyKind, name: string) {
    const key = Buffer.concat([PKCS8, createHash("sha256").update(name).digest()]);
    this.#key = createPrivateKey({ key, format: "der", type: "pkcs8" });
    const der = createPublicKey(this.#key).export({ format: "der", type: "spki" });
    this.id = encodePublicKey(kind, der.subarray(-32));
  }

  sign(text: string): string {
    return sign(null, Buffer.from(text), this.#key).toString("base64url");
  }

  /** The signature of a version 1 JWT does not cover its header. */
  jwt(claims: Json, version = 2): string {
    const header = encode({ typ: "JWT", alg: version === 1 ? "ed25519" : "ed25519-nkey" });
    const body = encode(claims);
    return `${header}.${body}.${this.sign(version === 1 ? body : `${header}.${body}`)}`;
  }
}

export const OPERATOR = new Signer("operator", "operator");
export const SYSTEM = new Signer("account", "system");
/** The account whose claims are fuzzed. */
export const TENANT = new Signer("account", "tenant");
/** The tenant's scoped signing key. */
export const ROLE = new Signer("account", "role");
/** An account with fixed claims that imports from the tenant and exports to it. */
export const PARTNER = new Signer("account", "partner");
/** The account of the callout service. */
export const CALLOUT = new Signer("account", "callout");
export const USER = new Signer("user", "user");
export const SERVICE = new Signer("user", "service");
