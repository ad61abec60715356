/**
 * Handles the system account requests that exchange account JWTs (`$SYS.REQ.CLAIMS.*` and
 * `$SYS.REQ.ACCOUNT.*.CLAIMS.*`). It maps requests to reply payloads; the server does the
 * messaging.
 */
import { utf8Text } from "../../core/bytes/ascii.ts";
import type { AccountClaims } from "../claims/account.ts";
import { accountIssues } from "../claims/account-check.ts";
import { mappingFault } from "../claims/account-view.ts";
import { isBlocking, listIssues } from "../claims/validation-issues.ts";
import { decodeWhole, type WholeJwt } from "../claims/jwt.ts";
import type { AuthLog, Crypto } from "../crypto.ts";
import { type JwtStore, REISSUED } from "./jwt-store.ts";
import { isKeyId } from "../keys/nkeys.ts";
import { OLDER_JWT, type OperatorAccounts } from "./operator-accounts.ts";
import { StoreResolver } from "./resolver.ts";

/** A payload for the reply subject: text, or nothing (an empty message). */
export type ClaimsReply = string;

/** A subject to subscribe in the system account, with its queue group ("" = none). */
export interface ClaimsSubscription {
  readonly subject: string;
  readonly queue: string;
}

const UPDATE = "$SYS.REQ.CLAIMS.UPDATE";
const PACK = "$SYS.REQ.CLAIMS.PACK";
const LIST = "$SYS.REQ.CLAIMS.LIST";
const DELETE = "$SYS.REQ.CLAIMS.DELETE";
const UNTRUSTED = "account JWT issuer is not trusted";
/** Added to the answer, so that `frond fleet revoke` can tell that the push will last. */
const SAVED = { revocations_saved: true };
const NAMED_UPDATE = /^\$SYS\.(?:REQ\.)?ACCOUNT\.([^.]+)\.CLAIMS\.UPDATE$/;
const LOOKUP = /^\$SYS\.REQ\.ACCOUNT\.([^.]+)\.CLAIMS\.LOOKUP$/;
const NAMED_UPDATES = ["$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE", "$SYS.ACCOUNT.*.CLAIMS.UPDATE"];

export interface ClaimsServiceOptions {
  readonly systemAccount: string;
  /** The `server` member of replies, as of now. */
  readonly serverInfo: () => object;
}

export class ClaimsService {
  readonly #options: ClaimsServiceOptions;
  readonly #accounts: OperatorAccounts;
  readonly #crypto: Crypto;
  readonly #log: AuthLog;

  constructor(
    options: ClaimsServiceOptions,
    accounts: OperatorAccounts,
    crypto: Crypto,
    log: AuthLog,
  ) {
    this.#options = options;
    this.#accounts = accounts;
    this.#crypto = crypto;
    this.#log = log;
  }

  /** The subjects that the server must subscribe to for its kind of resolver. */
  subscriptions(): readonly ClaimsSubscription[] {
    const subjects = [...NAMED_UPDATES];
    const { kind } = this.#accounts.resolver;
    if (kind === "full" || kind === "cache") subjects.push(UPDATE, LIST, DELETE);
    if (kind === "full") subjects.push(LOOKUP_ALL);
    const plain = subjects.map((subject) => ({ subject, queue: "" }));
    return kind === "full" ? [...plain, { subject: PACK, queue: "responder" }] : plain;
  }

  /**
   * The payloads to send to the reply subject, in order; none where the request is not answered.
   */
  handle(subject: string, payload: Uint8Array): readonly ClaimsReply[] {
    const store = this.#store();
    const account = NAMED_UPDATE.exec(subject)?.[1];
    if (account !== undefined) return [this.#update(utf8Text(payload), account)];
    if (store === null) return [];
    const wanted = LOOKUP.exec(subject)?.[1];
    if (wanted !== undefined) return this.#lookup(store, wanted);
    switch (subject) {
      case UPDATE:
        return [this.#update(utf8Text(payload), null)];
      case PACK:
        return this.#pack(store, payload);
      case LIST:
        return [this.#list(store)];
      case DELETE:
        return [this.#delete(store, utf8Text(payload))];
      default:
        return [];
    }
  }

  /** Replaces the reply to an update whose JWT could not be synced. Null for any other request. */
  syncFailed(subject: string, fault: string): readonly ClaimsReply[] | null {
    const account = subject === UPDATE ? "" : NAMED_UPDATE.exec(subject)?.[1];
    return account === undefined
      ? null
      : [this.#status(account, "jwt update resulted in error", fault)];
  }

  #store(): JwtStore | null {
    const { resolver } = this.#accounts;
    return resolver instanceof StoreResolver ? resolver.jwts : null;
  }

  #update(jwt: string, named: string | null): ClaimsReply {
    const { kind } = this.#accounts.resolver;
    if (kind === "full") return this.#updateStore(jwt, named, "jwt update", "jwt updated");
    if (kind === "cache") {
      return this.#updateStore(jwt, named, "jwt update cache", "jwt updated cache");
    }
    return this.#updateLoaded(jwt, named ?? "");
  }

  /** Updates an account for a resolver without a store. The JWT itself is not persisted. */
  #updateLoaded(jwt: string, named: string): ClaimsReply {
    if (jwt === "") return this.#status(named, "jwt update error", "request body is empty");
    const decoded = this.#accounts.decode(jwt);
    const failed = (error: string): ClaimsReply =>
      this.#status(named, "jwt update resulted in error", error);
    if (!decoded.ok) return failed(decoded.error);
    if (decoded.claims.subject !== named) return failed("subject does not match jwt content");
    if (this.#accounts.savesRevocations) {
      const fault = this.#accounts.updateAndSave(named, jwt);
      return fault === null ? this.#status(named, "jwt updated", null, SAVED) : failed(fault);
    }
    if (this.#accounts.loaded(named) === null) return this.#status(named, "jwt update skipped");
    const fault = this.#accounts.update(named, jwt);
    return fault === null ? this.#status(named, "jwt updated") : failed(fault);
  }

  #updateStore(jwt: string, named: string | null, what: string, done: string): ClaimsReply {
    const cache = this.#accounts.resolver.kind === "cache";
    const decoded = this.#accounts.decode(jwt);
    const failed = (account: string, error: string): ClaimsReply =>
      this.#status(account, `${what} resulted in error`, error);
    if (!decoded.ok) return failed((cache ? named : null) ?? "n/a", decoded.error);
    const { subject, issuer, issuedAt, expires } = decoded.claims;
    if (named !== null && subject !== named) {
      return failed(named, "subject does not match jwt content");
    }
    if (!this.#accounts.isTrusted(issuer)) return failed(subject, UNTRUSTED);
    const invalid = this.#invalid(decoded.claims);
    const store = this.#store();
    const unsaved = invalid === null ? store?.undoDeletion(subject, issuedAt) : null;
    if (typeof unsaved === "string") return failed(subject, unsaved);
    if (cache && this.#accounts.loaded(subject) === null) {
      // The next login would read a file from the preload or from before a restart.
      const isCached =
        invalid === null &&
        store !== null &&
        (store.load(subject) ?? store.readFault(subject)) !== null;
      const fault = isCached ? store.saveIfNewer(subject, jwt) : null;
      return fault === null ? this.#status(subject, `${what} skipped`) : failed(subject, fault);
    }
    if (invalid !== null) {
      const validation = cache ? "jwt update cache validation failed" : "jwt validation failed";
      return this.#status(subject, validation, invalid);
    }
    const fault = this.#rejectionOf(decoded.claims) ?? store?.save(subject, jwt, expires) ?? null;
    return fault === null ? this.#status(subject, done) : failed(subject, fault);
  }

  /** Rejects an expired or outdated JWT, which would disable an account or roll it back. */
  #rejectionOf({ subject, issuedAt, expires }: AccountClaims): string | null {
    const expired = expires > 0 && expires * 1000 <= this.#crypto.now();
    if (expired && this.#accounts.loaded(subject) !== null) return "account validation failed";
    const deletion = this.#store()?.deletionFault(subject, issuedAt) ?? null;
    if (deletion !== null) return deletion;
    const current = this.#store()?.current(subject) ?? { jwt: null };
    if ("fault" in current) return current.fault;
    const stored = this.#accounts.decode(current.jwt ?? "");
    const counts = stored.ok && this.#accounts.isTrusted(stored.claims.issuer);
    return counts && stored.claims.issuedAt > issuedAt ? OLDER_JWT : null;
  }

  #invalid(claims: AccountClaims): string | null {
    const issues = accountIssues(this.#crypto, claims, this.#crypto.now());
    if (!isBlocking(issues, false)) return mappingFault(claims);
    const errors = issues.filter((issue) => issue.level === "error");
    return `validation errors: [${listIssues(errors)}]`;
  }

  #lookup(store: JwtStore, account: string): readonly ClaimsReply[] {
    if (isKeyId(account)) {
      const jwt = store.lookUp(account);
      // An empty answer would say that the account does not exist.
      if (jwt === null && store.readFault(account) !== null) return [];
      if (jwt === null)
        this.#log("debug", null, `DirResolver - Could not find account "${account}"`);
      return [jwt ?? ""];
    }
    const text = `DirResolver - Error looking up account "${account}": invalid public key`;
    this.#log("error", null, text);
    return [];
  }

  #pack(store: JwtStore, theirs: Uint8Array): readonly ClaimsReply[] {
    if (this.#crypto.timingSafeEqual(theirs, store.hash())) return [""];
    // The tombstones let a server that missed a deletion apply it.
    const deletions = [...store.tombstones()]
      .filter(([account, request]) => this.#deletionFault(account, request) === null)
      .map(([account, request]) => `-${account}|${request}`);
    return [...store.pack(), ...deletions, ""];
  }

  /** Applies another server's pack. Returns an error text or null. */
  merge(store: JwtStore, pack: string): string | null {
    return store.merge(pack, (account, request) => {
      if (store.options.deleting === "no") return null;
      const fault = this.#deletionFault(account, request) ?? store.delete(account, request, "peer");
      return fault === REISSUED ? null : fault;
    });
  }

  /** Checks that a tombstone holds a request to delete this account. It may have expired since. */
  #deletionFault(account: string, request: string): string | null {
    const decoded = decodeWhole(this.#crypto, request, this.#accounts.operatorKeys);
    const accounts = decoded.ok ? this.#deletable(decoded.claims) : decoded.error;
    if (typeof accounts === "string") return accounts;
    return accounts.includes(account) ? null : `delete claim does not include account "${account}"`;
  }

  #list(store: JwtStore): ClaimsReply {
    const data = [...store.pack()].map((line) => line.slice(0, line.indexOf("|")));
    this.#log("debug", null, `list request responded with ${data.length} account ids`);
    return JSON.stringify({ data, server: this.#options.serverInfo() });
  }

  #delete(store: JwtStore, jwt: string): ClaimsReply {
    const decoded = decodeWhole(this.#crypto, jwt, this.#accounts.operatorKeys);
    const by = decoded.ok ? decoded.claims.subject : "";
    const accounts = decoded.ok
      ? (this.#refusalOf(store, decoded.claims) ?? this.#deletable(decoded.claims))
      : decoded.error;
    if (typeof accounts === "string") {
      return this.#status("", `delete accounts request by ${by} failed`, accounts);
    }
    const faults = accounts.map((account) => store.delete(account, jwt)).filter((f) => f !== null);
    const deleted = `deleted ${accounts.length - faults.length} accounts`;
    const unsaved = store.saveDeletions();
    if (faults.length === 0) return this.#status("", deleted, unsaved);
    return this.#status("", `${deleted}, failed for ${faults.length}`, faults.join("\n"));
  }

  #refusalOf(store: JwtStore, { expires }: WholeJwt): string | null {
    if (store.options.deleting === "no") return "delete must be enabled in server config";
    return expires > 0 && expires * 1000 <= this.#crypto.now() ? "delete claim is expired" : null;
  }

  /** The accounts that a request may delete, or why it may not. */
  #deletable(request: WholeJwt): readonly string[] | string {
    const { systemAccount } = this.#options;
    const accounts = request.nats["accounts"];
    if (request.subject !== request.issuer) return "not self signed";
    if (!this.#accounts.isTrusted(request.issuer)) return "not trusted";
    if (request.notBefore * 1000 > this.#crypto.now()) return "delete claim is not yet valid";
    if (!isKeyList(accounts)) return "malformed request";
    return accounts.includes(systemAccount) ? "not allowed to delete system account" : accounts;
  }

  #status(account: string, message: string, error: string | null = null, more = {}): ClaimsReply {
    const parts = [message, account, error].filter((part) => part !== null && part !== "");
    this.#log(error === null ? "debug" : "error", null, parts.join(" - "));
    const named = account === "" ? {} : { account };
    const server = this.#options.serverInfo();
    return JSON.stringify(
      error === null
        ? { server, data: { ...named, code: 200, message, ...more } }
        : { server, error: { ...named, code: 500, description: `${message} - ${error}` } },
    );
  }
}

const LOOKUP_ALL = "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP";

/**
 * The subject on which full resolvers synchronize. A request carries the hash of the sender's
 * store.
 */
export const PACK_SUBJECT = PACK;

function isKeyList(value: unknown): value is readonly string[] {
  return (
    Array.isArray(value) &&
    value.every((item) => typeof item === "string" && isKeyId(item, "account"))
  );
}
