/**
 * Brings an account's limits into force at the servers, whatever its owner has put into its token.
 *
 * 1. Send the stored token. Servers confirm a token that is outside its dates, but do not apply it.
 *    So a closed account's token goes without dates, and a token without dates precedes an open
 *    account's token if that is not valid now. A closed account's token also goes without imports
 *    from unknown accounts, because nats-server searches 2 s for each before it applies the limits.
 * 2. If the servers refuse it or it cannot be read, ask which token they hold. If that has other
 *    limits, send its claims with the right ones.
 * 3. If the limits are still too wide, close the account with a token that has no claim of its owner.
 *
 * If another server takes a refused token, the fault is one server's, such as a full disk. Only the healthy
 * servers would then apply step 3, so an open account gets its stored token again instead.
 * The store keeps the owner's claims throughout. All tokens of one change have the same issue date.
 */
import { DELETED_JWT, decodeWhole, type Crypto } from "../../auth/index.ts";
import { closedLimits, type Limits } from "../plans/plan.ts";
import {
  hasLimits,
  mayExceed,
  ownerClaimsOf,
  signedLimits,
  type OwnerClaims,
} from "../posted-token.ts";
import { storedClaims, type StoredToken, type TokenFault } from "../stored-token.ts";

/** The servers do not have the account's stored token. */
interface Undelivered {
  readonly reason: string;
  readonly cause: "refused" | "unreadable";
  /** Whether the servers enforce the account's limits nevertheless. */
  readonly isLimited: boolean;
  /** Whether a later attempt matters: the account is wrongly open or closed, or is unreadable. */
  readonly needsRetry: boolean;
}

/** True if the servers took the token, false if none answered in time. */
export type Published = boolean | Undelivered;

/** As `Published`, with a refusal as its reason. */
export type Verdict = boolean | string;

/** One version of an account. */
export interface Delivery {
  readonly account: string;
  /** Null for a deleted account. */
  readonly token: StoredToken | TokenFault | null;
  readonly limits: Limits;
  readonly isClosed: boolean;
  /** The keys whose tokens are the service's own. */
  readonly operators: readonly string[];
  sign(claims: OwnerClaims, limits: Limits): string;
}

export interface Servers {
  /** Sends a token that is known to be valid. A hub in this process does not check it. */
  give(jwt: string): Promise<Verdict>;
  /** Sends a token, and returns the first verdict. `refusedLater` reports another server's. */
  offer(jwt: string, refusedLater?: () => void): Promise<Verdict>;
  /** As `give`, but sends nothing to a single server that lacks the account. */
  replace(jwt: string): Promise<Verdict>;
  /** Whether a server has taken a token that another has refused. Waits for the later answers. */
  disagree(): Promise<boolean>;
  /** The account's token at the servers; null if they have none or do not say. */
  held(): Promise<string | null>;
  /** Whether the service has this other account, and the servers have not refused it. */
  know(account: string): boolean;
}

/** Marks the token of step 3. It has no revocations, so its claims must never get open limits. */
const CLOSED_TAG = "closed-by-service";

/** A server's clock may be this many seconds behind the service's. */
const MAX_SKEW = 24 * 60 * 60;

const undated = (claims: OwnerClaims): OwnerClaims => ({ ...claims, expires: 0, notBefore: 0 });

export const resultOf = (verdict: Verdict): Published =>
  typeof verdict === "boolean"
    ? verdict
    : { reason: verdict, cause: "refused", isLimited: false, needsRetry: true };

export class TokenDelivery {
  readonly #crypto: Crypto;
  readonly #what: Delivery;
  readonly #servers: Servers;
  /** Whether the servers hold an open account with other limits, after all steps. */
  #isOutdated = false;

  constructor(crypto: Crypto, what: Delivery, servers: Servers) {
    this.#crypto = crypto;
    this.#what = what;
    this.#servers = servers;
  }

  async run(): Promise<Published> {
    const { token, isClosed } = this.#what;
    if (token === null) return resultOf(await this.#close("replace"));
    const isUnreadable = "fault" in token;
    const first = isUnreadable ? token.fault : await this.#send(token);
    if (typeof first === "boolean") return first;
    const limited = await this.#limit();
    if (limited === false) return false;
    // A refusal to close the account matters more than the fault before it.
    if (isClosed && typeof limited === "string") return resultOf(limited);
    const cause = isUnreadable ? "unreadable" : "refused";
    const needsRetry = isUnreadable || this.#isOutdated;
    return { reason: first, cause, isLimited: limited === true, needsRetry };
  }

  /** Closes the account with a token that has no claim of its owner. */
  async #close(how: "give" | "replace" = "give"): Promise<Verdict> {
    const verdict = await this.#servers[how](this.#bare());
    return typeof verdict === "string" && verdict.endsWith(DELETED_JWT) ? true : verdict;
  }

  async #send({ jwt, expires, notBefore }: StoredToken): Promise<Verdict> {
    const { isClosed, limits } = this.#what;
    const now = this.#crypto.now() / 1000;
    const isExpired = expires > 0 && expires <= now;
    const isEarly = notBefore > 0 && notBefore > now - MAX_SKEW;
    if (!isClosed && !isExpired && !isEarly) return this.#servers.give(jwt);
    const claims = storedClaims(this.#crypto, jwt);
    if (claims === null) return "its token is damaged";
    if (isClosed) return this.#offerClosed(claims, jwt);
    // The two tokens leave together, so that no login gets between them.
    const first = isExpired ? this.#bare() : this.#what.sign(undated(claims), limits);
    const [limited] = await Promise.all([this.#servers.give(first), this.#servers.give(jwt)]);
    return limited;
  }

  #offerClosed(claims: OwnerClaims, signed?: string): Promise<Verdict> {
    const isDated = claims.expires > 0 || claims.notBefore > 0;
    const kept = this.#withKnownImports(claims);
    const jwt =
      isDated || kept !== claims || signed === undefined
        ? this.#what.sign(undated(kept), this.#what.limits)
        : signed;
    // Members of a cluster can have different versions, which refuse different claims.
    return this.#servers.offer(jwt, () => void this.#close());
  }

  /** Returns the same object if the servers know all exporters. */
  #withKnownImports(claims: OwnerClaims): OwnerClaims {
    const { imports } = claims.nats;
    if (!Array.isArray(imports)) return claims;
    const known = imports.filter((item: { readonly account?: unknown } | null) =>
      this.#servers.know(String(item?.account)),
    );
    if (known.length === imports.length) return claims;
    return { ...claims, nats: { ...claims.nats, imports: known } };
  }

  /** Steps 2 and 3. Returns true if the account's limits are in force. */
  async #limit(): Promise<Verdict> {
    const { account, token, limits, isClosed, operators } = this.#what;
    const held = decodeWhole(this.#crypto, (await this.#servers.held()) ?? "");
    const isOwn =
      held.ok && held.claims.subject === account && operators.includes(held.claims.issuer);
    if (!isOwn) return isClosed ? this.#close() : "the servers show no token of the account";
    const claims = ownerClaimsOf(held.claims);
    const isBare = held.claims.tags.includes(CLOSED_TAG);
    if (isClosed) {
      const verdict = isBare ? "" : await this.#offerClosed(claims);
      return typeof verdict === "boolean" ? verdict : this.#close();
    }
    const { expires, notBefore } = claims;
    const wanted = signedLimits(limits, claims);
    const isSame = hasLimits(held.claims, wanted);
    // The servers may have stored a token with dates without applying it.
    if (isSame && notBefore === 0 && expires === 0) return true;
    const jwt = this.#what.sign(claims, limits);
    const verdict = isBare ? "" : await this.#send({ jwt, issuedAt: 0, expires, notBefore });
    if (typeof verdict === "boolean") return verdict;
    if (!isBare && (await this.#servers.disagree())) {
      if (token !== null && !("fault" in token)) await this.#send(token);
      return verdict;
    }
    this.#isOutdated = !isSame;
    if (!isBare && mayExceed(held.claims, wanted) && (await this.#close()) === false) return false;
    return verdict;
  }

  #bare(): string {
    const { account, limits } = this.#what;
    const nats = { tags: [CLOSED_TAG] };
    const claims = { account, name: "", expires: 0, notBefore: 0, nats, disallowBearer: false };
    return this.#what.sign(claims, closedLimits(limits));
  }
}
