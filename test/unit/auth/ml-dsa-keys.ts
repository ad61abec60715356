/** ML-DSA keys and JWTs for tests, written without the code under test. */
import { createHash, generateKeyPairSync, type KeyObject, sign } from "node:crypto";
import { encodeChecked } from "../../../src/core/bytes/base32.ts";

const ROLES = { operator: 14, account: 0, user: 20 };
/** By parameter set: the base32 value of its digit, and the hash of its IDs. */
const SETS = { 44: [26, "sha256"], 65: [27, "sha384"], 87: [29, "sha512"] } as const;
const [S, P, Q] = [18, 15, 16];

/** Packs base32 digits into bytes, with `rest` as the last bits. */
function header(digits: readonly number[], rest: string): Buffer {
  const bits = digits.map((digit) => digit.toString(2).padStart(5, "0")).join("") + rest;
  return Buffer.from(bits.match(/.{8}/g)?.map((byte) => parseInt(byte, 2)) ?? []);
}

export class MlDsaKey {
  readonly algorithm: string;
  readonly public: string;
  readonly id: string;
  readonly seed: string;
  readonly #key: KeyObject;

  constructor(role: keyof typeof ROLES, set: keyof typeof SETS = 44) {
    this.algorithm = `ML-DSA-${set}`;
    this.#key = generateKeyPairSync(`ml-dsa-${set}` as "ed25519").privateKey;
    const jwk = this.#key.export({ format: "jwk" });
    const bytes = (name: string) => Buffer.from(String(Reflect.get(jwk, name)), "base64url");
    const [digit, hash] = SETS[set];
    const digits = [ROLES[role], P, Q, digit];
    const whole = Buffer.concat([header(digits, "0000"), bytes("pub")]);
    this.public = encodeChecked(whole);
    this.id = encodeChecked(
      Buffer.concat([header(digits, "1000"), createHash(hash).update(whole).digest()]),
    );
    this.seed = encodeChecked(Buffer.concat([header([S, ...digits], "0000000"), bytes("priv")]));
  }

  sign(text: string, context = ""): string {
    const key = { key: this.#key, context: Buffer.from(context) };
    return sign(null, Buffer.from(text), key).toString("base64url");
  }

  /** A JWT about `subject`. `iss` names another key as its issuer, which makes it a forgery. */
  issue(subject: MlDsaKey | string, nats: object, iss = this.id, top: object = {}): string {
    const [sub, key] = typeof subject === "string" ? [subject] : [subject.id, subject.public];
    const claims = { iat: 1, iss, sub, ...top, nats: { version: 2, public_key: key, ...nats } };
    const data = [{ typ: "JWT", alg: this.algorithm }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${data}.${this.sign(data)}`;
  }
}
