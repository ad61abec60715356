/**
 * An account authenticates by signing a challenge that names the action, the account and an expiry.
 * The service seals each challenge, so it stores only those that were used, until they expire.
 */
import { encodeBase64Url, signatureFault, type Crypto } from "../../auth/index.ts";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { Refusal } from "../refusal.ts";

export const ACTIONS = ["show", "usage", "edit", "admin"] as const;
export type Action = (typeof ACTIONS)[number];

export interface Challenge {
  readonly challenge: string;
  /** Unix seconds. */
  readonly expires: number;
}

const LIFETIME = 300;
const PREFIX = "frond";

export class Challenges {
  readonly #crypto: Crypto;
  /** New at each start. That voids older challenges, because the list of used ones is lost. */
  readonly #secret: Uint8Array;
  readonly #used = new Map<string, number>();

  constructor(crypto: Crypto) {
    this.#crypto = crypto;
    this.#secret = crypto.randomBytes(32);
  }

  make(account: string, action: Action): Challenge {
    const expires = Math.floor(this.#crypto.now() / 1000) + LIFETIME;
    const salt = encodeBase64Url(this.#crypto.randomBytes(12));
    const text = [PREFIX, action, account, expires, salt].join(".");
    return { challenge: `${text}.${this.#seal(text)}`, expires };
  }

  /** Takes `<challenge>.<signature>` once. Throws a `Refusal`. */
  redeem(proof: string, account: string, action: Action, publicKey = account): void {
    const end = proof.lastIndexOf(".");
    const challenge = proof.slice(0, Math.max(end, 0));
    const refuse = (why: string): Refusal => new Refusal(401, "BAD_PROOF", why);
    const [prefix, forAction, forAccount, until, salt, seal = "", more] = challenge.split(".");
    const text = [prefix, forAction, forAccount, until, salt].join(".");
    const sealed = this.#crypto.timingSafeEqual(utf8Bytes(seal), utf8Bytes(this.#seal(text)));
    if (!sealed || more !== undefined) throw refuse("the challenge was not issued by this service");
    const now = Math.floor(this.#crypto.now() / 1000);
    if (Number(until) < now) throw refuse("the challenge has expired: ask for a new one");
    if (forAction !== action) throw refuse(`the challenge is for ${forAction}, not for ${action}`);
    if (forAccount !== account) throw refuse("the challenge is for another account");
    const fault = signatureFault(this.#crypto, publicKey, proof.slice(end + 1), {
      nonce: challenge,
      kind: "client",
    });
    if (fault !== null) throw refuse("the challenge is not signed by the account's own key");
    if (this.#used.has(challenge)) throw refuse("the challenge was used before: ask for a new one");
    this.#forget(now);
    this.#used.set(challenge, Number(until));
  }

  /** Challenges expire roughly in the order of their insertion. */
  #forget(now: number): void {
    for (const [challenge, until] of this.#used) {
      if (until >= now) return;
      this.#used.delete(challenge);
    }
  }

  #seal(text: string): string {
    // The five parts fix the length of the text, and the secret on both sides prevents extension.
    const secret = encodeBase64Url(this.#secret);
    return encodeBase64Url(this.#crypto.sha256(utf8Bytes(`${secret}.${text}.${secret}`)));
  }
}
