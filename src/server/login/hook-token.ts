/**
 * The user JWT of a login that the `authenticate` hook decides. An Ed25519 JWT names its issuer's
 * key, and is verified before the hook runs. An ML-DSA JWT names only that key's ID, so anybody can
 * write any issuer into it, and only the hook can supply the key.
 */
import {
  type Crypto,
  decodeAs,
  decoratedJwt,
  idOfKey,
  isPublicKey,
  type KeysById,
  peekClaims,
  readAccount,
  readUser,
  VERIFIED_LATER,
} from "../../auth/index.ts";
import { isRevoked } from "../../auth/claims/activation.ts";
import { timeIssues } from "../../auth/claims/validation-issues.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";

interface Issuer {
  readonly signers: readonly string[];
  readonly keys: KeysById | undefined;
  readonly revocations: ReadonlyMap<string, number>;
}

export class HookToken {
  readonly #crypto: Crypto;
  readonly #jwt: string;
  #isRead = false;
  #isVerified = false;

  constructor(crypto: Crypto, jwt: string) {
    this.#crypto = crypto;
    this.#jwt = jwt;
  }

  /** The public key that must have signed the nonce. Throws if the JWT is invalid. */
  userKey(): string {
    const decoded = decodeAs(this.#crypto, this.#jwt, readUser, VERIFIED_LATER);
    if (!decoded.ok) throw new Error(`User JWT not valid: ${decoded.error}`);
    const { keys, subject } = decoded.claims;
    return keys?.get(subject) ?? subject;
  }

  read(): string {
    this.#isRead = true;
    return this.#jwt;
  }

  /** Throws if `account` is neither an account's JWT nor a public key. */
  isIssuedBy(account: string): boolean {
    const { signers, keys, revocations } = this.#issuerOf(account.trim());
    const decoded = decodeAs(this.#crypto, this.#jwt, readUser, keys);
    if (!decoded.ok || !signers.includes(decoded.claims.issuer)) return false;
    const { subject, issuedAt } = decoded.claims;
    if (timeIssues(decoded.claims, this.#crypto.now()).length > 0) return false;
    if (isRevoked(revocations, subject, issuedAt)) return false;
    this.#isVerified = true;
    return true;
  }

  /** Throws if the hook may have relied on claims whose signature nobody has checked. */
  requireVerified(): void {
    if (!this.#isRead || this.#isVerified) return;
    const algorithm = algorithmOfNkey(peekClaims(this.#jwt).issuer);
    if (algorithm === "ed25519") return;
    throw new Error(
      `the hook has read a JWT whose ${algorithm} signature is not verified: admit it only if request.isIssuedBy(accountJwt) is true`,
    );
  }

  #issuerOf(account: string): Issuer {
    if (isPublicKey(account, "account")) {
      const id = idOfKey(this.#crypto, account);
      return { signers: [id], keys: new Map([[id, account]]), revocations: new Map() };
    }
    // The program vouches for this JWT, so its own issuer does not matter.
    const decoded = decodeAs(this.#crypto, decoratedJwt(account), readAccount, VERIFIED_LATER);
    if (!decoded.ok)
      throw new Error(
        `isIssuedBy needs an account's JWT or its whole public key: ${decoded.error}`,
      );
    const { principal, strictSigningKeyUsage, signingKeys, keys, revocations } = decoded.claims;
    return {
      signers: [...(strictSigningKeyUsage ? [] : [principal]), ...signingKeys.keys()],
      keys,
      revocations,
    };
  }
}
