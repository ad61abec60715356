/**
 * Accepts, signs and serves the service's accounts. Changes to one account run in order, and each
 * is published to the servers after it is on the disk. The caller provides files, sockets and
 * timers.
 */
import { messageOf } from "../core/index.ts";
import {
  decodeAs,
  decodeWhole,
  encodeBase64Url,
  readAccount,
  peekClaims,
  type Crypto,
  type KeyPair,
  type KeysById,
  keysIfKnown,
  VERIFIED_LATER,
} from "../auth/index.ts";
import { utf8Bytes } from "../core/bytes/ascii.ts";
import { type AccountRow, type Change, closedReason, stoppedText } from "./store/account-row.ts";
import { type AccountStore, StoreError, type ServiceLog } from "./store/account-store.ts";
import { WindowedLimit } from "./http/rate-limit.ts";
import { sameName, type ServiceOptions } from "./options.ts";
import type { BackgroundPacer, Step } from "./background-pacer.ts";
import { closedLimits, type Limits, type Plan, withStorage } from "./plans/plan.ts";
import {
  hasLimits,
  readPost,
  signedLimits,
  replayed,
  signAccount,
  type OwnerClaims,
  type Post,
  ownKeyOf,
  type PostContext,
  publicKeyIn,
} from "./posted-token.ts";
import { Refusal } from "./refusal.ts";
import {
  hasOverflow,
  isTaggedClosed,
  lacksOwnerClaims,
  peekToken,
  storedClaims,
  type StoredToken,
  type TokenFault,
} from "./stored-token.ts";
import type { Delivery, Published } from "./hub/token-delivery.ts";
import { KeyedMutex } from "./keyed-mutex.ts";

/** What a reload can change. */
export interface AccountsSettings {
  readonly signer: KeyPair;
  /** Public keys whose tokens count as the service's own. */
  readonly operators: readonly string[];
  /** The ML-DSA keys among them, which a signature does not contain. */
  readonly operatorKeys?: KeysById | undefined;
  /** The system account has no plan. */
  readonly systemAccount: string;
  readonly plans: readonly Plan[];
  readonly newAccounts: ServiceOptions["newAccounts"];
}

export interface AccountsDeps {
  readonly store: AccountStore;
  readonly crypto: Crypto;
  readonly log: ServiceLog;
  readonly pace: BackgroundPacer;
  /**
   * Bytes that one account may add to the journal per day. The default allows thousands of changes.
   */
  readonly journalADay?: number;
  /**
   * Sends a new token to the servers. False if none answered in time; it is then sent again later.
   */
  publish(account: string): Promise<Published>;
}

export interface Pushed {
  readonly row: AccountRow;
  readonly plan: Plan;
  readonly isNew: boolean;
}

interface Draft {
  readonly what: Change;
  readonly by: string;
  readonly row: AccountRow;
  /** Null keeps the claims of the token that is served. */
  readonly ownerClaims: OwnerClaims | null;
}

const EMPTY_ROW: Omit<AccountRow, "account" | "plan"> = {
  name: "",
  email: "",
  postedAt: 0,
  takenAt: 0,
  signedAt: 0,
  mark: "",
  state: "active",
  blocked: "",
  pending: null,
};

/** Servers accept requests of 1 MiB, and another plan can make a token a little longer. */
const MAX_TOKEN = 1024 * 1024 - 1024;

const JOURNAL_A_DAY = 64 * 1024 * 1024;
const DAY = 24 * 60 * 60 * 1000;
/** The approximate size of a record without its token. */
const RECORD_BYTES = 700;

export class ServiceAccounts {
  settings: AccountsSettings;
  readonly #deps: AccountsDeps;
  readonly #mutex = new KeyedMutex();
  readonly #opened = new WindowedLimit();
  readonly #written = new WindowedLimit();
  readonly #unreadable = new Set<string>();
  #ended = false;
  readonly #marks = new WeakMap<Limits, { readonly signer: KeyPair; readonly mark: string }>();

  constructor(settings: AccountsSettings, deps: AccountsDeps) {
    this.settings = settings;
    this.#deps = deps;
  }

  /** Accepts a posted token from the IP `address`. Rejects with a `Refusal`. */
  async push(account: string, text: string, address: string): Promise<Pushed> {
    const pushed = await this.#mutex.take(account, async () => {
      const { store, crypto } = this.#deps;
      const row = store.row(account);
      if (row !== null) refuseStopped(row);
      const plan = this.planOf(row);
      const stored = await this.#beforePush(account, row, text);
      const { operators, signer } = this.settings;
      const context = { crypto, row, limits: plan.limits, operators, signer: signer.key };
      const post = readPost(account, text, { ...context, ...this.#keysOf(row, stored) });
      const closedAt = row === null ? await this.#closedAt(account) : 0;
      // Anybody may have a copy of a token that we signed, and an old one may lack revocations.
      if (!post.fresh && (lacksOwnerClaims(text) || (closedAt > 0 && post.issuedAt <= closedAt)))
        throw new Refusal(409, "REPLAYED", SIGN_AGAIN);
      if (row === null) this.#countNew(address);
      const before = row ?? { ...EMPTY_ROW, account, plan: plan.name, signedAt: closedAt };
      const known = !post.fresh && isKnown(post, before, this.#claimsIn(stored ?? ""));
      const ownerClaims = known ? null : post.ownerClaims;
      const draft = {
        what: "push",
        by: post.issuer,
        row: taken(before, post),
        ownerClaims,
      } as const;
      return { row: await this.#commit(draft), plan, isNew: row === null };
    });
    const published = await this.#deps.publish(account);
    if (typeof published === "boolean") return pushed;
    throw new Refusal(
      502,
      "HUB",
      `the account is stored, but the servers refuse it: ${published.reason}`,
    );
  }

  /** The token that a push replaces. Without it, only the account's own key can sign a push. */
  async #beforePush(account: string, row: AccountRow | null, text: string): Promise<string | null> {
    if (row === null) return null;
    const token = await this.#token(row);
    if (!("fault" in token)) return token.jwt;
    const { issuer } = peekClaims(text.trim());
    const own = ownKeyOf(this.#deps.crypto, account, row);
    if (issuer === own || this.settings.operators.includes(issuer)) return null;
    throw unreadable();
  }

  /** The issue date of a closed token that was copied into the store; 0 without one. */
  async #closedAt(account: string): Promise<number> {
    const token = await this.#read(account);
    if (token === null) return 0;
    // A copied file that cannot be read may be newer than the push.
    if ("fault" in token) throw unreadable();
    const { issuer, issuedAt } = peekClaims(token.jwt);
    return this.settings.operators.includes(issuer) && isTaggedClosed(token.jwt) ? issuedAt : 0;
  }

  /** The token that is served; null where there is none. Throws a `Refusal` if it is unreadable. */
  async served(account: string, isSingleHub = false): Promise<string | null> {
    const row = this.#deps.store.row(account);
    if (row?.state === "deleted") return null;
    const token = row === null ? await this.#read(account) : await this.#token(row, isSingleHub);
    if (token === null) return null;
    if ("fault" in token) throw unreadable();
    if (row !== null) return token.jwt;
    // Until a copied file is adopted, only its issuer is checked. Adoption checks its signature.
    const isOwn = this.settings.operators.includes(peekClaims(token.jwt).issuer);
    // `nsc pull` would replace the owner's claims with those of a closed token.
    return isOwn && !isTaggedClosed(token.jwt) ? token.jwt : null;
  }

  /** What the servers need for this version of an account. */
  async delivery(account: string): Promise<Delivery> {
    const { signer, operators, operatorKeys } = this.settings;
    const row = this.find(account) ?? this.known(account);
    const closed = row.state === "deleted" ? "deleted" : "closed";
    return {
      token: closedReason(row) === null ? await this.#token(row) : closed,
      limits: this.limitsOf(row),
      signedAt: row.signedAt,
      operators,
      operatorKeys,
      publicKey: row.publicKey,
      ownerClaims: async () => {
        const file = row.state === "deleted" ? null : await this.#read(account);
        const jwt = file === null || "fault" in file ? "" : file.jwt;
        const claims = this.#claimsIn(jwt);
        return claims?.account === account ? claims : null;
      },
      sign: (claims, limits) =>
        signAccount(this.#deps.crypto, signer, claims, limits, row.signedAt),
    };
  }

  async #read(account: string): Promise<{ readonly jwt: string } | TokenFault | null> {
    try {
      const jwt = await this.#deps.store.jwt(account);
      return jwt === null ? null : { jwt };
    } catch (error) {
      return { fault: messageOf(error) };
    }
  }

  /** An account's token. A fault is logged once, until the token has been read again. */
  async #token(row: AccountRow, isSingleHub = false): Promise<StoredToken | TokenFault> {
    const { account } = row;
    const read = (await this.#read(account)) ?? { fault: "its file is missing" };
    const token = "fault" in read ? read : this.#upToDate(row, read.jwt, isSingleHub ? 0 : 1);
    if (!("fault" in token)) this.#unreadable.delete(account);
    else if (this.#unreadable.size < this.#unreadable.add(account).size) {
      const remedy = "repair the file, or have its owner push the account again";
      this.#deps.log("error", `The token of ${account} cannot be read: ${token.fault}; ${remedy}`);
    }
    return token;
  }

  /**
   * A file lacks the changes of limits that were made while it was unreadable.
   *
   * `nsc pull` needs a closed account's claims, but a `URL` resolver sends the same request. So a
   * closed token whose imports or exports could reach the account's streams gets `bytes` of storage.
   * That is 0 only for a single hub: a member that starts with 0 lacks the streams even after `resume`.
   */
  #upToDate(row: AccountRow, jwt: string, bytes: number): StoredToken | TokenFault {
    const { crypto } = this.#deps;
    const token = peekToken(row.account, jwt);
    if (token === null) return DAMAGED;
    if (lacksOwnerClaims(jwt)) return { fault: `its file is ${CLOSED_COPY}` };
    const isOpen = closedReason(row) === null;
    const isCurrent = token.issuedAt >= row.signedAt && !hasOverflow(jwt);
    // Outdated claims must not get a newer date, unless the token admits nobody.
    if (isOpen && (isCurrent || token.issuedAt < row.takenAt)) return token;
    const claims = this.#claimsIn(jwt);
    if (claims === null) return DAMAGED;
    const isExposed = !isOpen && ("imports" in claims.nats || "exports" in claims.nats);
    const limits = isExposed ? withStorage(this.limitsOf(row), bytes) : this.limitsOf(row);
    const signed = signAccount(crypto, this.settings.signer, claims, limits, row.signedAt);
    return peekToken(row.account, signed) ?? DAMAGED;
  }

  async #claims(row: AccountRow): Promise<OwnerClaims | null> {
    const token = await this.#token(row);
    return "fault" in token ? null : this.#claimsIn(token.jwt);
  }

  /**
   * Edits an account's row. If that changes its token, it signs and publishes a new one. Rejects
   * with a `Refusal` if the servers refuse the new limits, unless the service made the change.
   */
  async change(
    account: string,
    by: string,
    what: Change,
    edit: (row: AccountRow) => Partial<AccountRow>,
  ): Promise<AccountRow> {
    const next = await this.#mutex.take(account, () => {
      const row = this.known(account);
      return this.#commit({ what, by, row: { ...row, ...edit(row) }, ownerClaims: null });
    });
    // An unchanged token is sent too, because the servers may have refused an earlier attempt.
    if (what === "plan asked") return next;
    const published = await this.#deps.publish(account);
    if (by !== "service") requireLimits(published);
    return next;
  }

  /** Disconnects an account, then removes its token. Its key cannot open a new account. */
  async delete(account: string): Promise<AccountRow> {
    await this.change(account, "operator", "suspend", () => ({ state: "suspended" }));
    return this.change(account, "operator", "delete", () => ({ state: "deleted", pending: null }));
  }

  /** Restores an account from a backup, and signs its token again. */
  async restore(account: string, saved: AccountRow, jwt: string): Promise<AccountRow> {
    const ownerClaims = this.#claimsIn(jwt);
    if (ownerClaims?.account !== account || saved.account !== account || lacksOwnerClaims(jwt)) {
      throw new Refusal(400, "BAD_TOKEN", "the backup contains no token for this account");
    }
    const next = await this.#mutex.take(account, () => {
      const signedAt = Math.max(saved.signedAt, this.find(account)?.signedAt ?? 0);
      return this.#commit({
        what: "restore",
        by: "operator",
        row: { ...saved, signedAt },
        ownerClaims,
      });
    });
    requireLimits(await this.#deps.publish(account));
    return next;
  }

  rows(): IterableIterator<AccountRow> {
    return this.#deps.store.rows();
  }

  find(account: string): AccountRow | null {
    return this.#deps.store.row(account);
  }

  /** The row of an account that exists. Throws a `Refusal`. */
  known(account: string): AccountRow {
    const row = this.#deps.store.row(account);
    if (row !== null && row.state !== "deleted") return row;
    const unknown = "the service knows no such account: run nsc push first";
    throw new Refusal(404, "NO_ACCOUNT", row === null ? unknown : stoppedText(row));
  }

  /** The plan by its name. Throws a `Refusal`. */
  plan(name: string): Plan {
    const plan = this.settings.plans.find((each) => sameName(each.name, name));
    if (plan !== undefined) return plan;
    const names = this.settings.plans.map((each) => each.name).join(", ");
    throw new Refusal(404, "NO_PLAN", `there is no such plan; the plans are: ${names}`);
  }

  /** An account whose plan was removed gets the default plan. */
  planOf(row: AccountRow | null): Plan {
    const { plans } = this.settings;
    const own = row === null ? undefined : plans.find(({ name }) => sameName(name, row.plan));
    const plan = own ?? plans.find((each) => each.default) ?? plans[0];
    if (plan === undefined) throw new Error("a service has at least one plan");
    return plan;
  }

  /** Signs again every account whose limits or signing key changed. Resolves with their number. */
  async refresh(): Promise<number> {
    const stale = [...this.#deps.store.rows()].filter(
      (row) => row.state !== "deleted" && row.mark !== this.#markOf(row),
    );
    await this.#inParallel(
      stale.map(({ account }) => account),
      (account) => this.change(account, "service", "sign", () => ({})),
    );
    return stale.length;
  }

  /**
   * Stops `refresh` and `adopt` after their current accounts. The next start continues the work.
   */
  end(): void {
    this.#ended = true;
  }

  /** Adopts the accounts whose JWT files were copied into the store. */
  async adopt(): Promise<number> {
    const { store, log } = this.#deps;
    let adopted = 0;
    await this.#inParallel(await store.untracked(), (account) =>
      this.#mutex.take(account, async () => {
        // A copied resolver folder also contains the system account's token.
        if (store.row(account) !== null || account === this.settings.systemAccount) return;
        const jwt = await store.jwt(account);
        const isOwn = jwt !== null && this.settings.operators.includes(peekClaims(jwt).issuer);
        const ownerClaims = isOwn ? this.#claimsIn(jwt) : null;
        if (jwt === null || ownerClaims?.account !== account) {
          log("warn", `${account}.jwt is no token of this account by this operator: left alone`);
          return;
        }
        if (isTaggedClosed(jwt)) {
          const remedy = "The account stays closed until its owner pushes it";
          log("warn", `${account}.jwt is ${CLOSED_COPY}: left alone. ${remedy}`);
          return;
        }
        const row = {
          ...EMPTY_ROW,
          account,
          plan: this.planOf(null).name,
          name: ownerClaims.name,
          ...keyMember(ownerClaims),
        };
        const asIs = this.#asSigned(row, jwt);
        await this.#commit({
          what: "adopt",
          by: "service",
          row: asIs ?? row,
          ownerClaims: asIs === null ? ownerClaims : null,
        });
        await this.#deps.publish(account);
        adopted++;
      }),
    );
    return adopted;
  }

  /** The row for a token that already has our key and limits; null if it must be signed again. */
  #asSigned(row: AccountRow, jwt: string): AccountRow | null {
    const decoded = decodeWhole(this.#deps.crypto, jwt, this.settings.operatorKeys);
    if (!decoded.ok || decoded.claims.issuer !== this.settings.signer.key) return null;
    const { issuedAt } = decoded.claims;
    const same = hasLimits(decoded.claims, this.limitsOf(row));
    return same ? { ...row, takenAt: issuedAt, signedAt: issuedAt, mark: this.#markOf(row) } : null;
  }

  #inParallel(accounts: readonly string[], work: Step): Promise<void> {
    const step: Step = (account) =>
      work(account).catch((error: unknown) => {
        this.#deps.log("error", `Account ${account} could not be signed: ${messageOf(error)}`);
      });
    return this.#deps.pace.each(accounts, step, () => this.#ended);
  }

  /** Signs the account if its claims, limits or key changed, and waits for the disk. */
  async #commit({ what, by, row, ownerClaims }: Draft): Promise<AccountRow> {
    const { store, crypto } = this.#deps;
    const mark = this.#markOf(row);
    // Tools keep the newer token, so each of ours must be newer than any that they hold.
    const signedAt = Math.max(Math.floor(crypto.now() / 1000), row.signedAt + 1, row.postedAt);
    let next: AccountRow = row.state === "deleted" ? { ...row, signedAt } : row;
    let jwt: string | undefined;
    if (row.state !== "deleted" && (ownerClaims !== null || mark !== row.mark)) {
      const claims = ownerClaims ?? (await this.#claims(store.row(row.account) ?? row));
      const takenAt = ownerClaims === null ? row.takenAt : signedAt;
      // An unreadable token stays as it is. The change still counts, so that it can close the account.
      next = { ...row, mark: claims === null ? "" : mark, signedAt, takenAt };
      const { signer } = this.settings;
      if (claims !== null) {
        jwt = signAccount(crypto, signer, claims, this.limitsOf(row), signedAt);
        const { publicKey: _former, ...rest } = next;
        next = { ...rest, ...keyMember(claims) };
      }
      if (what === "push" && jwt !== undefined) checkSigned(crypto, jwt);
    }
    if (by !== "service" && by !== "operator") this.#countWritten(row.account, jwt);
    const record = { at: crypto.now(), by, what, row: next };
    try {
      await store.commit(jwt === undefined ? record : { ...record, jwt });
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      const text = "the service cannot store anything now: nothing was changed, try again later";
      throw new Refusal(503, "STORE", text);
    }
    return next;
  }

  /** The limits in the served token, which can be stricter than the plan's. */
  async signedLimits(row: AccountRow): Promise<Limits> {
    return signedLimits(this.limitsOf(row), await this.#claims(row));
  }

  /** What the served token allows: nothing while the account is stopped. */
  limitsOf(row: AccountRow): Limits {
    const { limits } = this.planOf(row);
    return row.state === "active" && row.blocked === "" ? limits : closedLimits(limits);
  }

  /** The mark is cached per plan, because a plan can have a hundred thousand accounts. */
  #markOf(row: AccountRow): string {
    const limits = this.limitsOf(row);
    const known = this.#marks.get(limits);
    if (known?.signer === this.settings.signer) return known.mark;
    const { signer } = this.settings;
    const text = utf8Bytes(JSON.stringify([signer.key, limits]));
    const mark = encodeBase64Url(this.#deps.crypto.sha256(text)).slice(0, 12);
    this.#marks.set(limits, { signer, mark });
    return mark;
  }

  /** The keys that may change the account. A key with a role can only issue users. */
  #keysOf(
    row: AccountRow | null,
    stored: string | null,
  ): Pick<PostContext, "keys" | "signingKeys"> {
    const { crypto } = this.#deps;
    const { operatorKeys } = this.settings;
    const jwt = stored ?? "";
    const decoded = decodeAs(crypto, jwt, readAccount, keysIfKnown(operatorKeys, jwt));
    const served = decoded.ok ? decoded.claims : null;
    const keys = new Map([...(operatorKeys ?? []), ...(served?.keys ?? [])]);
    if (row?.publicKey !== undefined) keys.set(ownKeyOf(crypto, row.account, row), row.publicKey);
    const signingKeys = [...(served?.signingKeys ?? [])].flatMap(([key, role]) =>
      role === null ? [key] : [],
    );
    return { keys, signingKeys };
  }

  #claimsIn(jwt: string): OwnerClaims | null {
    return storedClaims(this.#deps.crypto, jwt, this.settings.operatorKeys);
  }

  #countWritten(account: string, jwt = ""): void {
    const { crypto, journalADay = JOURNAL_A_DAY } = this.#deps;
    const bytes = RECORD_BYTES + jwt.length;
    if (this.#written.take(account, bytes, journalADay, DAY, crypto.elapsed())) return;
    const text = "the account has changed too often today: try again tomorrow";
    throw new Refusal(429, "TOO_MANY", text);
  }

  #countNew(address: string): void {
    const { perAddress, every } = this.settings.newAccounts;
    if (this.#opened.take(address, 1, perAddress, every, this.#deps.crypto.elapsed())) return;
    const text = "too many new accounts from your address: try again later";
    throw new Refusal(429, "TOO_MANY", text);
  }
}

const DAMAGED: TokenFault = { fault: "its file is damaged" };
const CLOSED_COPY = "the servers' token of a closed account, which lacks its owner's claims";
const SIGN_AGAIN =
  "the account has been closed, and this token cannot open it: sign your own claims with the account's key";

function unreadable(): Refusal {
  const text = "the service cannot read the account's token now: ask its operator";
  return new Refusal(503, "STORE", text);
}

/** Refuses a push whose token no server could read. */
function checkSigned(crypto: Crypto, jwt: string): void {
  if (jwt.length > MAX_TOKEN) {
    throw new Refusal(413, "TOO_LARGE", "the account is too large for servers: shorten it");
  }
  const decoded = decodeAs(crypto, jwt, readAccount, VERIFIED_LATER);
  if (decoded.ok) return;
  throw new Refusal(400, "BAD_CLAIMS", `servers could not read the account: ${decoded.error}`);
}

/** Throws a `Refusal` if the servers have answered, but do not enforce the account's limits. */
function requireLimits(published: Published): void {
  if (typeof published === "boolean" || published.isLimited) return;
  const why =
    published.cause === "refused"
      ? `the servers refuse it: ${published.reason}`
      : "the servers get it only when the account's token can be read again";
  throw new Refusal(502, "HUB", `the change is stored, but ${why}`);
}

/** The row's copy of an account's ML-DSA key. */
function keyMember(claims: OwnerClaims): Pick<AccountRow, "publicKey"> {
  const publicKey = publicKeyIn(claims);
  return publicKey === undefined ? {} : { publicKey };
}

function taken(row: AccountRow, { ownerClaims, issuedAt, fresh }: Post): AccountRow {
  return { ...row, name: ownerClaims.name, postedAt: fresh ? issuedAt : row.postedAt };
}

/**
 * Whether a token that we signed came back with the claims that are served now. An older token with
 * other claims is a replay, and is refused.
 */
function isKnown(post: Post, row: AccountRow, stored: OwnerClaims | null): boolean {
  if (stored === null) return false;
  if (JSON.stringify(post.ownerClaims) === JSON.stringify(stored)) return true;
  if (post.issuedAt > row.signedAt) return false;
  throw replayed();
}

/** Throws a `Refusal` for an account that the operator has suspended or deleted. */
export function refuseStopped(row: AccountRow): void {
  if (row.state !== "active") throw new Refusal(403, "STOPPED", stoppedText(row));
}
