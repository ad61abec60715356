/**
 * Decides one account lookup from its responses. The first JWT wins, and the lookup fails when every
 * known server has sent an empty response.
 *
 * A cache may have recorded a deletion that the hub has refused, or undone since. A JWT that such a
 * record keeps out therefore takes these steps:
 *
 * 1. It must come from the hub or, without one, from another server. Any empty response confirms
 *    the deletion, and ends the lookup.
 * 2. The lookup waits for its whole timeout, because the number of servers behind a leaf link is unknown.
 * 3. It asks again, so that a deletion or a push during that wait counts. A second JWT restores the account.
 */
import { peekClaims } from "../claims/jwt.ts";
import { DELETED_JWT } from "./jwt-store.ts";
import type { Fetched } from "./resolver.ts";

export class LookupAnswers {
  readonly #servers: number;
  readonly #isDeleted: (jwt: string) => boolean;
  #denials = 0;
  #hasDeletedJwt = false;
  /** The newest deleted JWT that may restore the account. */
  #offered: string | null = null;
  #isAskedAgain = false;

  constructor(servers: number, isDeleted: (jwt: string) => boolean = () => false) {
    this.#servers = servers;
    this.#isDeleted = isDeleted;
  }

  /** Takes one response. Returns the result, or null to keep waiting. */
  take(payload: string, mayRestore = false): Fetched | null {
    if (payload === "") this.#denials++;
    else if (this.#isDeleted(payload)) this.#hasDeletedJwt = true;
    else return { ok: true, jwt: payload };
    if (!this.#hasDeletedJwt)
      return this.#denials < this.#servers ? null : { ok: false, error: "account jwt not found" };
    if (this.#denials > 0 || this.#servers === 0) return { ok: false, error: DELETED_JWT };
    if (!mayRestore) return null;
    const offered = this.#offered ?? payload;
    this.#offered = peekClaims(offered).issuedAt > peekClaims(payload).issuedAt ? offered : payload;
    return this.#isAskedAgain ? { ok: true, jwt: this.#offered, undoesDeletion: true } : null;
  }

  /** Returns the result at a timeout, or null if the caller must ask again. */
  timedOut(): Fetched | null {
    if (this.#offered === null || this.#isAskedAgain)
      return { ok: false, error: this.#hasDeletedJwt ? DELETED_JWT : "fetching jwt timed out" };
    this.#isAskedAgain = true;
    return null;
  }
}
