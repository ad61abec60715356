/**
 * Brings an account's limits into force at the servers, whatever its owner has put into its token.
 *
 * A closed account is sent with only its signing keys and the restrictions of its logins. If those
 * cannot be read, or any member refuses them, it is sent as the bare token, which has no claim of its
 * owner. Any other token counts as delivered if one member takes it. An open account takes these steps:
 *
 * 1. Send the stored token. Servers confirm a token that is outside its dates, but do not apply it.
 *    So a token without dates precedes it if it is not valid now.
 * 2. If all servers refuse it or it cannot be read, ask which tokens they hold. If the newest has
 *    other limits, send its claims with the right ones.
 * 3. If the limits are still too wide, close the account.
 *
 * The store keeps the owner's claims throughout. All tokens of one change have the same issue date.
 */
import {
  accountIssues,
  decodeAs,
  decodeWhole,
  DELETED_JWT,
  readAccount,
  type Crypto,
  type KeysById,
  VERIFIED_LATER,
} from "../../auth/index.ts";
import { printable } from "../../core/index.ts";
import { bareClaims, claimsWithKeys, CLOSED_TAG } from "../closed-token.ts";
import { closedLimits, type Limits, withStorage } from "../plans/plan.ts";
import {
  hasLimits,
  mayExceed,
  ownerClaimsOf,
  signedLimits,
  type OwnerClaims,
} from "../posted-token.ts";
import { peekToken, storedClaims, type StoredToken, type TokenFault } from "../stored-token.ts";
import type { HubRequests } from "./hub-requests.ts";

/** The servers do not have the account's stored token. */
interface Undelivered {
  readonly reason: string;
  readonly cause: "refused" | "unreadable";
  /** Whether the servers enforce the account's limits nevertheless. */
  readonly isLimited: boolean;
  /** Whether a later attempt matters: the account is wrongly open or closed, or is unreadable. */
  readonly needsRetry: boolean;
}

/** True if a server took the token, false if none answered in time. */
export type Published = boolean | Undelivered;

/** As `Published`, with a refusal as its reason. */
type Verdict = boolean | string;

/** One version of an account. */
export interface Delivery {
  readonly token: StoredToken | TokenFault | "closed" | "deleted";
  readonly limits: Limits;
  /** The issue date of its tokens. */
  readonly signedAt: number;
  /** The keys whose tokens are the service's own. */
  readonly operators: readonly string[];
  readonly operatorKeys: KeysById | undefined;
  /** The account's own key, if that is an ML-DSA key. */
  readonly publicKey: string | undefined;
  /** The claims of the account's file; null if it is unreadable or the account is deleted. */
  ownerClaims(): Promise<OwnerClaims | null>;
  sign(claims: OwnerClaims, limits: Limits): string;
}

export interface DeliveryDeps {
  readonly crypto: Crypto;
  readonly hub: HubRequests;
  /** False once the account has another state. The delivery then sends nothing more. */
  isCurrent(): boolean;
  /** Gives a valid token to a hub in this process, which does not check it. False without one. */
  handOver(jwt: string): Promise<boolean>;
  /** Reports a refusal that does not make the delivery fail. */
  refused(reason: string): void;
}

/** A server's clock may be this many seconds behind the service's. */
const MAX_SKEW = 24 * 60 * 60;

/** A server's reason can quote the owner's claims. */
const MAX_REASON = 500;

const undated = (claims: OwnerClaims): OwnerClaims => ({ ...claims, expires: 0, notBefore: 0 });

const resultOf = (verdict: Verdict): Published =>
  typeof verdict === "boolean"
    ? verdict
    : { reason: verdict, cause: "refused", isLimited: false, needsRetry: true };

export class TokenDelivery {
  readonly #account: string;
  readonly #deps: DeliveryDeps;
  /** Each server's token of the account, or "" if that server has none. */
  #held: Promise<readonly string[]> | null = null;
  /** Whether the servers hold an open account with other limits, after all steps. */
  #isOutdated = false;

  constructor(account: string, deps: DeliveryDeps) {
    this.#account = account;
    this.#deps = deps;
  }

  /** A string is sent as it is. `isRepeated` says that the change may have been sent long ago. */
  async run(what: Delivery | string, isRepeated: boolean): Promise<Published> {
    if (typeof what === "string") return resultOf(await this.#give(what));
    const { token } = what;
    if (token === "deleted" && isRepeated) return resultOf(await this.#deleteAgain(what));
    if (typeof token === "string") return resultOf(await this.#close(what));
    const isUnreadable = "fault" in token;
    const first = isUnreadable ? token.fault : await this.#send(what, token);
    if (typeof first === "boolean") return first;
    const limited = await this.#limit(what);
    if (limited === false) return false;
    const cause = isUnreadable ? "unreadable" : "refused";
    const needsRetry = isUnreadable || this.#isOutdated;
    return { reason: first, cause, isLimited: limited === true, needsRetry };
  }

  async #close(what: Delivery): Promise<Verdict> {
    const owner = await what.ownerClaims();
    const claims = owner === null ? null : claimsWithKeys(owner);
    const jwt = claims === null ? "" : what.sign(claims, closedLimits(what.limits));
    // A hub in this process reports no refusal, and an imported account's claims were not checked.
    const verdict = await (isValid(this.#deps.crypto, jwt)
      ? this.#closeWithKeys(what, jwt)
      : this.#give(this.#bare(what)));
    return typeof verdict === "string" && verdict.endsWith(DELETED_JWT) ? true : verdict;
  }

  /** A member that refuses the token is still open, so even a late refusal sends the bare token. */
  async #closeWithKeys(what: Delivery, jwt: string): Promise<Verdict> {
    let bare: Promise<Verdict> | undefined;
    const sendBare = (reason: string): Promise<Verdict> => {
      if (bare === undefined) this.#deps.refused(`${reason}; closing it without its signing keys`);
      return (bare ??= this.#give(this.#bare(what)));
    };
    const verdict = await this.#give(jwt, (answers) => {
      const refusal = refusalIn(answers);
      // If the connection or the hub's thread has ended, the next connect sends the account again.
      if (refusal !== undefined) sendBare(refusal).catch(() => undefined);
      // An open account waits for all members, or a late bare token could undo its owner's next push.
      return refusal !== undefined || (what.token === "closed" && verdictOfAll(answers) === true);
    });
    return typeof verdict === "string" ? sendBare(verdict) : (bare ?? verdict);
  }

  /** A token that is newer than the deletion is the operator's own, and stays. */
  async #deleteAgain(what: Delivery): Promise<Verdict> {
    const held = await this.#newest();
    if (held !== undefined) return held.issuedAt > what.signedAt || this.#close(what);
    if ((await this.#lookUp()).length === 0) return this.#close(what);
    // The hub of this process read the token from the service's file, and may still have it loaded.
    await this.#deps.handOver(this.#bare(what));
    return true;
  }

  async #send(what: Delivery, { jwt, expires, notBefore }: StoredToken): Promise<Verdict> {
    const now = this.#deps.crypto.now() / 1000;
    const isExpired = expires > 0 && expires <= now;
    const isEarly = notBefore > 0 && notBefore > now - MAX_SKEW;
    if (!isExpired && !isEarly) return this.#give(jwt);
    const claims = storedClaims(this.#deps.crypto, jwt, what.operatorKeys);
    if (claims === null) return "its token is damaged";
    // The two tokens leave together, so that no login gets between them.
    const first = isExpired ? this.#bare(what) : what.sign(undated(claims), what.limits);
    const [limited] = await Promise.all([this.#give(first), this.#give(jwt)]);
    return limited;
  }

  /** Steps 2 and 3. Returns true if the account's limits are in force. */
  async #limit(what: Delivery): Promise<Verdict> {
    const held = decodeWhole(
      this.#deps.crypto,
      (await this.#newest())?.jwt ?? "",
      what.operatorKeys,
    );
    if (!held.ok || !what.operators.includes(held.claims.issuer))
      return "the servers show no token of the account";
    const claims = ownerClaimsOf(held.claims);
    const { expires, notBefore } = claims;
    const wanted = signedLimits(what.limits, claims);
    const isSame = hasLimits(held.claims, wanted);
    // The servers may have stored a token with dates without applying it.
    if (isSame && notBefore === 0 && expires === 0) return true;
    const token = { jwt: what.sign(claims, what.limits), issuedAt: 0, expires, notBefore };
    const verdict = held.claims.tags.includes(CLOSED_TAG) ? "" : await this.#send(what, token);
    if (typeof verdict === "boolean") return verdict;
    this.#isOutdated = !isSame;
    if (mayExceed(held.claims, wanted) && (await this.#close(what)) === false) return false;
    return verdict;
  }

  #bare(what: Delivery): string {
    const claims = bareClaims(this.#account, what.publicKey);
    if (what.token !== "deleted") return what.sign(claims, closedLimits(what.limits));
    // nats-server, which any cluster may contain, fails `/healthz` for files without JetStream.
    const { go = "", cluster } = this.#deps.hub.connection.info ?? {};
    return what.sign(claims, withStorage(what.limits, go.startsWith("go") || cluster ? 1 : 0));
  }

  async #give(jwt: string, isEnough = this.#isTaken): Promise<Verdict> {
    if (await this.#deps.handOver(jwt)) return true;
    // Older servers keep the token that arrives last, and newer ones refuse an outdated one.
    if (!this.#deps.isCurrent()) return false;
    const max = this.#deps.hub.connection.info?.max_payload ?? Infinity;
    if (jwt.length > max) return `its ${jwt.length} bytes exceed their max_payload of ${max}`;
    return verdictOfAll(await this.#deps.hub.ask(`${this.#account}.CLAIMS.UPDATE`, jwt, isEnough));
  }

  readonly #isTaken = (answers: readonly string[]): boolean => {
    const [refusal, verdict] = [refusalIn(answers), verdictOfAll(answers)];
    // Step 2 may need the lookup, whose wait then overlaps with this one.
    if (verdict !== true) void this.#lookUp();
    else if (refusal !== undefined) this.#deps.refused(refusal);
    return verdict === true;
  };

  #lookUp(): Promise<readonly string[]> {
    return (this.#held ??= this.#deps.hub.ask(`${this.#account}.CLAIMS.LOOKUP`, "", () => false));
  }

  async #newest(): Promise<StoredToken | undefined> {
    const tokens = (await this.#lookUp()).flatMap((jwt) => peekToken(this.#account, jwt) ?? []);
    return tokens.toSorted((one, other) => other.issuedAt - one.issuedAt)[0];
  }
}

function isValid(crypto: Crypto, jwt: string): boolean {
  const decoded = decodeAs(crypto, jwt, readAccount, VERIFIED_LATER);
  if (!decoded.ok) return false;
  return accountIssues(crypto, decoded.claims, crypto.now()).every(
    ({ level }) => level !== "error",
  );
}

const refusalIn = (answers: readonly string[]): string | undefined =>
  answers.map(verdictOf).find((verdict) => typeof verdict === "string");

/** True if any server has taken the token, or else the first verdict. */
function verdictOfAll(answers: readonly string[]): Verdict {
  // A cache skips an account that it has not loaded, without checking the token.
  const isTaken = answers.some((one) => verdictOf(one) === true && !one.includes(' skipped"'));
  return isTaken || verdictOf(answers[0] ?? "");
}

function verdictOf(answer: string): Verdict {
  try {
    const { error } = JSON.parse(answer) as { error?: { description?: string } };
    return (
      error === undefined || printable((error.description ?? "no reason").slice(0, MAX_REASON))
    );
  } catch {
    return false;
  }
}
