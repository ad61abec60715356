/**
 * Stores the account JWTs of a full or cache resolver, one file per account, with an index in
 * memory. Methods that can fail return an error text, or null on success.
 *
 * The index has a row for each readable file, and `hash` is the XOR of the rows' hashes. An
 * unreadable file is not a missing one: it may hold a newer JWT than any that is offered in its place.
 */
import { messageOf, type Millis, type Task } from "../../core/index.ts";
import { latin1, utf8Bytes } from "../../core/bytes/ascii.ts";
import type { Jwt } from "../claims/jwt.ts";
import { decodeAs, type IssuerKeys, peekClaims } from "../claims/jwt.ts";
import type { Crypto } from "../crypto.ts";
import { isKeyId } from "../keys/nkeys.ts";

/** When a written JWT is synced. The default is `now`. */
export type JwtSync = "now" | "later" | "never";
/** Where a JWT comes from. Peers and the preload would bring a lost one again. A `restore` undoes a deletion. */
type Source = "update" | "peer" | "preload" | "restore";

/** The directory of `<account>.jwt` files. Any method may throw; the store reports the message. */
export interface JwtFiles {
  /** The accounts that have a file. */
  list(): readonly string[];
  read(account: string): string | null;
  write(account: string, jwt: string, sync?: JwtSync): void;
  /** With `isRepeatable`, the call need not wait for the disk, because a lost change would happen again. */
  remove(account: string, isRepeatable?: boolean): void;
  /**
   * Runs `work`, whose writes are synced in the background. Returns null if nothing waits for a
   * sync. Otherwise it resolves after the syncs, with an error text or null.
   */
  deferSyncs?(work: () => void): Promise<string | null> | null;
  /** Completes the deferred syncs at once. */
  flush?(): void;
  /** Renames to `<account>.jwt.deleted`. */
  setAside(account: string): void;
  /** The `.deleted` files. Each holds the request that deleted its account, or else the last JWT. */
  readonly tombstones?: Pick<JwtFiles, "list" | "read" | "write">;
  /** The dates of the deletions that leave no tombstone, by account. */
  readonly deletions?: {
    readonly atStart: ReadonlyMap<string, number>;
    write(dates: ReadonlyMap<string, number>): void;
  };
}

export interface JwtStoreOptions {
  /** The maximum number of JWTs, or -1 for unlimited. */
  readonly limit: number;
  /**
   * At the limit, whether to evict the least recently used JWT instead of rejecting the new one.
   */
  readonly evict: boolean;
  readonly deleting: "no" | "rename" | "remove";
  /** Files unused for this long are removed. With 0, a JWT is removed when it expires. */
  readonly ttl: Millis;
}

export interface JwtStoreEvents {
  /** Whether this key may sign accounts. Without this method, every key may. */
  trusts?(issuer: string): boolean;
  /** The operators' ML-DSA keys. */
  issuerKeys?(): IssuerKeys;
  /** Reports that an account's JWT was added or replaced. */
  changed(account: string): void;
  deleted(account: string): void;
  /** Reports, once for each deletion in `deletions`, that a peer still has the deleted JWT. */
  stillOffered?(account: string): void;
  /** Reports that the answers to a lookup have undone a deletion. */
  restored?(account: string): void;
  /** The JWT of a loaded account, which may still be in use after its file was removed. */
  inUse?(account: string): string | null;
  /** Reports that this account's JWT was evicted or rejected because of `limit`. */
  full?(account: string): void;
  /** Reports a file error. An unreadable JWT is reported once, until it has been read again. */
  failed?(account: string, not: "read" | "removed", fault: string): void;
  /** Reports that an unreadable JWT has been repaired or removed. The handler may store a newer one. */
  repaired?(account: string): void;
}

interface Row {
  /** The SHA-256 as a latin1 string. For 100,000 JWTs, byte arrays would take 30 MB more. */
  readonly hash: string;
  /** When to remove the JWT: its expiry in wall time or, with a `ttl`, a monotonic time. */
  removeAt: Millis;
}

export const REISSUED = "jwt was re-issued after the delete";
export const DELETED_JWT = "jwt was deleted, it must be re-issued";

/** The remedy for a deletion that has left no tombstone. */
export const pushAgain = (account: string): string =>
  `to restore account ${account}, push it again while this server is connected`;

const HASH_BYTES = 32;
const EVICT_AT_ONCE = 64;
/** A larger drift between wall time and monotonic time means that the system clock was set. */
const CLOCK_STEP = 60_000;
const CLOCK_TRUSTED_AFTER = 86_400_000;

/** JWTs by account, ordered from least to most recently used. */
export class JwtStore {
  #options: JwtStoreOptions;
  readonly #files: JwtFiles;
  readonly #crypto: Crypto;
  readonly #events: JwtStoreEvents;
  readonly #rows = new Map<string, Row>();
  /** Expired JWTs kept in case the clock is wrong. `lookUp` and the limit ignore them. */
  readonly #keptExpired = new Set<string>();
  /** The last error of each unreadable JWT. One that has never been read has no row. */
  readonly #unreadable = new Map<string, string>();
  /** The dates of the deletions that leave no tombstone file: a cache's, and those with `hard_delete`. */
  readonly #deletedAt: Map<string, number>;
  #hasUnsavedDeletions = false;
  #deleteCount = 0;
  /** The accounts that `stillOffered` has reported. */
  readonly #stillOffered = new Set<string>();
  /** Both clocks' readings at startup, or when the system clock was last set. */
  #steady: { readonly date: Millis; readonly elapsed: Millis };

  constructor(options: JwtStoreOptions, files: JwtFiles, crypto: Crypto, events: JwtStoreEvents) {
    this.#options = options;
    this.#files = files;
    this.#crypto = crypto;
    this.#events = events;
    this.#deletedAt = new Map(files.deletions?.atStart);
    this.#steady = { date: crypto.now(), elapsed: crypto.elapsed() };
    for (const account of files.list()) {
      try {
        const jwt = isKeyId(account) ? files.read(account) : null;
        if (jwt !== null) this.#track(account, jwt);
      } catch (cause) {
        this.#readFailed(account, cause);
      }
    }
    this.expire();
  }

  get options(): JwtStoreOptions {
    return this.#options;
  }

  get syncs(): Pick<JwtFiles, "deferSyncs" | "flush"> {
    return this.#files;
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Grows with each deletion, also with a repeated one. */
  get deleteCount(): number {
    return this.#deleteCount;
  }

  load(account: string): string | null {
    const row = this.#rows.get(account);
    if (row !== undefined) this.#touch(account, row);
    return this.#readable(account);
  }

  /** Why the last read of this account's JWT has failed, or null. */
  readFault(account: string): string | null {
    return this.#unreadable.get(account) ?? null;
  }

  /**
   * The JWT that an update would replace: the file's content or, without a file, the JWT in use. An
   * unreadable file is an error, because it may be newer than the update.
   */
  current(account: string): { readonly jwt: string | null } | { readonly fault: string } {
    if (!isKeyId(account)) return { jwt: null };
    try {
      return { jwt: this.#reread(account) ?? this.#events.inUse?.(account) ?? null };
    } catch (cause) {
      return { fault: this.#readFailed(account, cause) };
    }
  }

  /**
   * Like `load`, but hides an expired JWT, so that the caller asks other servers for a newer one.
   */
  lookUp(account: string): string | null {
    const removeAt = this.#keptExpired.has(account) ? this.#rows.get(account)?.removeAt : undefined;
    return (removeAt ?? Infinity) <= this.#crypto.now() ? null : this.load(account);
  }

  /**
   * Stores a JWT unconditionally. Pass `expires` (Unix seconds, 0 for never) to save parsing it.
   */
  save(account: string, jwt: string, expires?: number, source: Source = "update"): string | null {
    if (!isKeyId(account)) return "invalid public key";
    if (jwt === "") return "invalid JWT";
    try {
      return this.#write(account, jwt, source, expires);
    } catch (cause) {
      return messageOf(cause);
    }
  }

  /**
   * Stores a trusted JWT unless the stored one was issued later. From a peer, the greater text
   * of two JWTs from the same second wins, so that servers which exchange them settle on one.
   */
  saveIfNewer(account: string, jwt: string, source: Source = "update"): string | null {
    const stored = this.current(account);
    if ("fault" in stored) return stored.fault;
    if (stored.jwt === jwt && this.#rows.has(account)) return null;
    const fresh = decodeAs(this.#crypto, jwt.trim(), identity, this.#events.issuerKeys?.());
    if (!fresh.ok) return fresh.error;
    const { issuedAt, issuer, subject } = fresh.claims;
    if (subject !== account) return "jwt subject nkey and provided nkey do not match";
    if (this.#events.trusts?.(issuer) === false) return "account JWT issuer is not trusted";
    const unsaved = source === "restore" ? this.undoDeletion(account, issuedAt) : null;
    if (unsaved !== null) return unsaved;
    if (source === "restore") this.#events.restored?.(account);
    if (source === "peer" && this.deletedAt(account) >= issuedAt) this.#reportOffer(account);
    const deletion = this.deletionFault(account, issuedAt);
    if (deletion !== null) return deletion === DELETED_JWT ? null : deletion;
    const existing = stored.jwt === null ? null : this.#decode(stored.jwt);
    if (existing !== null && this.#events.trusts?.(existing.issuer) !== false) {
      if (existing.subject !== subject) return "subject of existing and new jwt do not match";
      const isTie = existing.issuedAt === issuedAt;
      if (isTie ? source === "peer" && (stored.jwt ?? "") > jwt : existing.issuedAt > issuedAt)
        return null;
    }
    return this.save(account, jwt, undefined, source);
  }

  #reportOffer(account: string): void {
    if (!this.#stillOffered.has(account)) this.#events.stillOffered?.(account);
    this.#stillOffered.add(account);
  }

  /** The date of the account's last deletion that has left no tombstone, or -Infinity. */
  deletedAt(account: string): number {
    return this.#deletedAt.get(account) ?? -Infinity;
  }

  /**
   * Returns `DELETED_JWT` if the account was deleted at or after this date, the error of a tombstone
   * that might say so, or null.
   */
  deletionFault(account: string, issuedAt: number): string | null {
    if (this.deletedAt(account) >= issuedAt) return DELETED_JWT;
    try {
      const tombstone = isKeyId(account) ? (this.#files.tombstones?.read(account) ?? null) : null;
      return tombstone !== null && peekClaims(tombstone).issuedAt >= issuedAt ? DELETED_JWT : null;
    } catch (cause) {
      // A stored JWT is newer than its tombstone, and already keeps the older ones out.
      return this.#rows.has(account) ? null : messageOf(cause);
    }
  }

  /** A push or a `restore` undoes a deletion that left no tombstone file, even with the JWT that was deleted. */
  undoDeletion(account: string, issuedAt: number): string | null {
    const before = this.deletedAt(account);
    if (before < issuedAt) return null;
    this.#setDeletedAt(account, issuedAt - 1);
    const fault = this.saveDeletions();
    if (fault !== null) this.#setDeletedAt(account, before);
    return fault;
  }

  #setDeletedAt(account: string, date: number): void {
    this.#deletedAt.set(account, date);
    this.#stillOffered.delete(account);
    this.#hasUnsavedDeletions = true;
  }

  /** Writes the dates that `delete` has changed, with one sync for a whole request. */
  saveDeletions(): string | null {
    try {
      if (this.#hasUnsavedDeletions) this.#files.deletions?.write(this.#deletedAt);
    } catch (cause) {
      return `could not record the deleted accounts: ${messageOf(cause)}`;
    }
    this.#hasUnsavedDeletions = false;
    return null;
  }

  /** Yields each deleted account with the content of its tombstone. */
  *tombstones(): Generator<readonly [account: string, request: string]> {
    for (const account of this.#files.tombstones?.list() ?? [])
      yield [account, this.#tombstone(account) ?? ""];
  }

  #tombstone(account: string): string | null {
    try {
      return isKeyId(account) ? (this.#files.tombstones?.read(account) ?? null) : null;
    } catch (cause) {
      this.#events.failed?.(account, "read", messageOf(cause));
      return null;
    }
  }

  /**
   * `request` is the operator's signed request, which then serves as the tombstone. A peer repeats
   * old requests, so it may not delete or replace a file whose date cannot be read.
   */
  delete(account: string, request?: string, source: Source = "update"): string | null {
    const { deleting } = this.#options;
    if (deleting === "no") return "store is not set up to for delete";
    this.#deleteCount++;
    // An account may be in use though its file has gone.
    const stored = this.current(account);
    const deletedAt = request === undefined ? Infinity : peekClaims(request).issuedAt;
    const jwt = "jwt" in stored ? stored.jwt : (this.#events.inUse?.(account) ?? null);
    if (peekClaims(jwt ?? "").issuedAt > deletedAt) return REISSUED;
    const earlier = this.deletionFault(account, deletedAt);
    const unread = "fault" in stored ? stored.fault : earlier;
    if (source === "peer" && jwt === null && unread !== null && unread !== DELETED_JWT)
      return unread;
    const exists = "fault" in stored || stored.jwt !== null;
    try {
      if (deleting === "remove") this.#files.remove(account);
      else {
        if ("fault" in stored || this.#rows.has(account)) this.#files.setAside(account);
        const isKnown = !exists && earlier === DELETED_JWT;
        if (request !== undefined && !isKnown) this.#files.tombstones?.write(account, request);
      }
    } catch (cause) {
      return messageOf(cause);
    }
    if (deleting === "remove" && request !== undefined && earlier !== DELETED_JWT)
      this.#setDeletedAt(account, deletedAt);
    if (!exists) return null;
    this.#untrack(account);
    this.#events.deleted(account);
    return null;
  }

  /** A hash of all JWTs, which is equal for equal stores. */
  hash(): Uint8Array {
    const total = new Uint8Array(HASH_BYTES);
    for (const { hash } of this.#rows.values()) {
      for (let i = 0; i < HASH_BYTES; i++) total[i] = (total[i] ?? 0) ^ hash.charCodeAt(i);
    }
    return total;
  }

  /** Yields `<account>|<jwt>` for every JWT that has not expired. */
  *pack(): Generator<string> {
    const seconds = Math.floor(this.#crypto.now() / 1000);
    for (const account of this.#rows.keys()) {
      const jwt = this.#readable(account) ?? "";
      const expires = this.#decode(jwt)?.expires ?? 0;
      if (jwt !== "" && (expires === 0 || expires >= seconds)) yield `${account}|${jwt}`;
    }
  }

  /**
   * Stores those JWTs from another server's pack that are newer than the local ones, and passes the
   * tombstones (`-<account>|<request>`) to `applyDeletion`. Returns the first error, after all lines.
   */
  merge(
    pack: string,
    applyDeletion?: (account: string, request: string) => string | null,
  ): string | null {
    const faults = pack.split("\n").map((line) => {
      if (line === "") return null;
      const [name = "", jwt, more] = line.split("|");
      if (jwt === undefined || more !== undefined) {
        return `line in package didn't contain 2 entries: "${line}"`;
      }
      const account = name.replace(/^-/, "");
      if (!isKeyId(account, "account")) return "key to merge is not a valid public account key";
      return account === name
        ? this.saveIfNewer(account, jwt, "peer")
        : applyDeletion?.(account, jwt);
    });
    return [...faults, this.saveDeletions()].find((fault) => typeof fault === "string") ?? null;
  }

  /**
   * Rereads the directory to pick up external changes. Unreadable files are reported and skipped.
   */
  *reload(failed: (account: string, fault: string) => void = () => {}): Task {
    for (const account of new Set([
      ...this.#rows.keys(),
      ...this.#unreadable.keys(),
      ...this.#files.list(),
    ])) {
      try {
        if (isKeyId(account)) this.#reread(account);
      } catch (cause) {
        this.#unreadable.set(account, messageOf(cause));
        failed(account, messageOf(cause));
      }
      yield;
    }
    this.expire();
  }

  /** Applies a new limit immediately. The returned task evicts a cache's excess entries. */
  setLimit(limit: number): Task {
    const before = this.#options.limit;
    this.#options = { ...this.#options, limit };
    return this.#trim(this.#options.evict && (before < 0 || limit < before) ? limit : -1);
  }

  #reread(account: string): string | null {
    const jwt = this.#files.read(account);
    const isRepaired = this.#unreadable.delete(account);
    if (jwt === null) this.#untrack(account);
    else {
      const hash = this.#hashOf(jwt);
      if (hash !== this.#rows.get(account)?.hash) {
        this.#track(account, jwt, hash);
        this.#events.changed(account);
      }
    }
    if (!isRepaired) return jwt;
    this.#events.repaired?.(account);
    return this.#files.read(account);
  }

  /**
   * Removes expired JWTs; the server calls it periodically. The clock may be wrong after startup or
   * after being set, and removed JWTs are not sent again. So a JWT that was already expired at that
   * point stays until the clock has been steady for a day.
   */
  expire(): void {
    const [date, elapsed] = [this.#crypto.now(), this.#crypto.elapsed()];
    const steady = this.#steady;
    const drift = date - steady.date - (elapsed - steady.elapsed);
    if (Math.abs(drift) > CLOCK_STEP) this.#steady = { date, elapsed };
    const isTrusted =
      this.#options.ttl !== 0 || elapsed - this.#steady.elapsed > CLOCK_TRUSTED_AFTER;
    const since = isTrusted ? -Infinity : this.#steady.date;
    const now = this.#options.ttl === 0 ? date : elapsed;
    this.#keptExpired.clear();
    for (const [account, { removeAt }] of this.#rows) {
      if (removeAt > now) continue;
      if (removeAt > since) this.#forget(account);
      else this.#keptExpired.add(account);
    }
  }

  #isFull(): boolean {
    const { limit } = this.#options;
    return limit >= 0 && this.#rows.size - this.#keptExpired.size >= limit;
  }

  /** Evicts the least recently used JWTs until `limit` remain. A negative limit evicts none. */
  *#trim(limit: number): Task {
    for (const oldest of this.#rows.keys()) {
      if (limit < 0 || this.#rows.size - this.#keptExpired.size <= limit) return;
      if (this.#keptExpired.has(oldest)) continue;
      this.#forget(oldest);
      this.#events.full?.(oldest);
      yield;
    }
  }

  /** Makes room for one JWT. A cache far above its limit shrinks by `EVICT_AT_ONCE` per call. */
  #makeRoom(): void {
    if (!this.#isFull()) return;
    const trimming = this.#trim(Math.max(0, this.#options.limit - 1));
    for (let i = 0; i < EVICT_AT_ONCE; i++) trimming.next();
  }

  #write(account: string, jwt: string, source: Source, expires?: number): string | null {
    const row = this.#rows.get(account);
    const hash = this.#hashOf(jwt);
    if (row !== undefined) {
      this.#touch(account, row);
      if (row.hash === hash) return null;
    }
    // Always replace an existing JWT, even an expired one, because the new one may revoke users.
    if (this.#options.evict) {
      if (row === undefined || this.#keptExpired.has(account)) this.#makeRoom();
    } else if (row === undefined && this.#isFull()) {
      this.#events.full?.(account);
      return "jwt store is full";
    }
    this.#files.write(account, jwt, this.#syncFor(source, row === undefined));
    this.#track(account, jwt, hash, expires);
    this.#events.changed(account);
    return null;
  }

  #syncFor(source: Source, isNew: boolean): JwtSync {
    // Each start repeats the preload, which also repairs an empty file.
    if (source === "preload") return isNew ? "never" : "later";
    // A new server or a cache gets thousands of JWTs at once, which its peers still have.
    return isNew && (source === "peer" || this.#options.evict) ? "later" : "now";
  }

  #hashOf(jwt: string): string {
    return latin1(this.#crypto.sha256(utf8Bytes(jwt)), 0, HASH_BYTES);
  }

  #track(account: string, jwt: string, hash = this.#hashOf(jwt), expiry?: number): void {
    this.#keptExpired.delete(account);
    this.#unreadable.delete(account);
    const row = { hash, removeAt: Infinity };
    const expires = this.#options.ttl === 0 ? (expiry ?? peekClaims(jwt).expires) : 0;
    if (expires > 0) row.removeAt = expires * 1000;
    this.#touch(account, row);
  }

  #untrack(account: string): void {
    this.#rows.delete(account);
    this.#keptExpired.delete(account);
    this.#unreadable.delete(account);
  }

  #touch(account: string, row: Row): void {
    if (this.#options.ttl !== 0) row.removeAt = this.#crypto.elapsed() + this.#options.ttl;
    this.#rows.delete(account);
    this.#rows.set(account, row);
  }

  /** Returns null for a missing or unreadable JWT. Each call tries an unreadable one again. */
  #readable(account: string): string | null {
    try {
      if (this.#unreadable.has(account)) return this.#reread(account);
      return this.#rows.has(account) ? this.#files.read(account) : null;
    } catch (cause) {
      this.#readFailed(account, cause);
      return null;
    }
  }

  #readFailed(account: string, cause: unknown): string {
    const fault = messageOf(cause);
    if (!this.#unreadable.has(account)) this.#events.failed?.(account, "read", fault);
    this.#unreadable.set(account, fault);
    return fault;
  }

  #forget(account: string): void {
    try {
      this.#files.remove(account, true);
    } catch (cause) {
      this.#events.failed?.(account, "removed", messageOf(cause));
    }
    this.#untrack(account);
  }

  #decode(jwt: string): Jwt | null {
    const decoded = decodeAs(this.#crypto, jwt, identity, this.#events.issuerKeys?.());
    return decoded.ok ? decoded.claims : null;
  }
}

function identity(jwt: Jwt): Jwt {
  return jwt;
}
