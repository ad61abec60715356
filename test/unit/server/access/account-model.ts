/** The JWTs that an operator has issued for one account, and which of them must be in force. */
export type Resolver = "memory" | "url" | "full" | "full with hard_delete" | "cache";

export interface Version {
  readonly jwt: string;
  readonly issuedAt: number;
  /** The names of the rights that this version withdraws. */
  readonly withdrawn: readonly string[];
}

export class AccountModel {
  readonly versions: Version[];
  inForce: Version | null = null;
  preloaded: Version | null;
  /** The answer to a lookup. Its source gets each push, but misses deletions and preloads. */
  published: Version;
  readonly #resolver: Resolver;
  #deletedAt = 0;
  /** Whether the server has saved the revocation of the right `user`. */
  #isUserRevoked = false;

  constructor(resolver: Resolver, first: Version) {
    this.#resolver = resolver;
    this.versions = [first];
    this.published = first;
    this.preloaded = resolver === "url" ? null : first;
  }

  grants(...rights: string[]): boolean {
    if (this.#isUserRevoked && rights.includes("user")) return false;
    return this.inForce?.withdrawn.every((right) => !rights.includes(right)) === true;
  }

  started(): void {
    if (this.#resolver === "memory" || this.#resolver === "url") this.inForce = null;
    if (this.preloaded !== null) this.#offer(this.preloaded);
  }

  pushed(version: Version, isSkipped: boolean): void {
    if (version.issuedAt > this.published.issuedAt) this.published = version;
    if (this.#resolver !== "full")
      this.#deletedAt = Math.min(this.#deletedAt, version.issuedAt - 1);
    if (!isSkipped || (this.#resolver === "cache" && this.inForce !== null)) this.#offer(version);
  }

  /** A push to a server with `frond.save_revocations`. It comes before `pushed`. */
  saved(version: Version): void {
    const { inForce } = this;
    if (inForce !== null && version.issuedAt >= inForce.issuedAt)
      this.#isUserRevoked ||= [inForce, version].some((one) => one.withdrawn.includes("user"));
  }

  /** `frond fleet install --force` has removed the saved revocation. */
  forced(): void {
    this.#isUserRevoked = false;
  }

  preload(version: Version): void {
    if (version !== this.preloaded) this.#offer(version);
    this.preloaded = version;
  }

  deleted(at: number): void {
    this.inForce = null;
    if (this.#resolver === "memory") this.preloaded = null;
    else this.#deletedAt = at;
  }

  lookedUp(): void {
    if (this.inForce === null && this.#resolver !== "memory") this.#offer(this.published);
  }

  #offer(version: Version): void {
    if (version.issuedAt > Math.max(this.#deletedAt, this.inForce?.issuedAt ?? 0))
      this.inForce = version;
  }
}
