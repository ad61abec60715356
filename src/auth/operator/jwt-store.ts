/**
 * The tokens of a FULL or CACHE resolver: one per account, on files that are handed in, with an index in
 * memory. Answers are texts for replies and logs: null where all went well.
 *
 * Invariant: the index holds a row for each readable file, and `hash` is the XOR of the rows' hashes.
 */
import { messageOf, type Millis, type Task } from "../../core/index.ts";
import { latin1, utf8Bytes } from "../../core/bytes/ascii.ts";
import type { Token } from "../claims/token.ts";
import { decodeAs, stated } from "../claims/token.ts";
import type { Crypto } from "../crypto.ts";
import { isPublicKey } from "../keys/nkeys.ts";

/** The directory of `<account>.jwt` files. All calls may throw; the message goes into the answer. */
export interface JwtFiles {
  /** The accounts that have a file. */
  list(): readonly string[];
  read(account: string): string | null;
  write(account: string, jwt: string): void;
  remove(account: string): void;
  /** Renames to `<account>.jwt.deleted`. */
  setAside(account: string): void;
}

export interface JwtStoreOptions {
  /** How many tokens; -1 = unlimited. */
  readonly limit: number;
  /** At the limit: drop the least recently used token instead of refusing the new one. */
  readonly evict: boolean;
  readonly deleting: "no" | "rename" | "remove";
  /** Files unused for so long go away; 0: tokens go when they expire. */
  readonly ttl: Millis;
}

export interface JwtStoreEvents {
  /** A token was replaced or added. */
  changed(account: string): void;
  deleted(account: string): void;
  /** The token that the account runs on, which outlives its file in a cache or at its expiry. */
  inUse?(account: string): string | null;
  /** `limit` cost this account's token its place. */
  full?(account: string): void;
  /** The store goes on as if the file were gone. */
  failed?(account: string, not: "read" | "removed", fault: string): void;
}

interface Row {
  /** A character a byte: as arrays, those of a hundred thousand tokens take 30 MB more. */
  readonly hash: string;
  /** A date, from the token. With a `ttl`, a time of the monotonic clock. */
  goesAt: Millis;
  isUnreadable: boolean;
}

const HASH_BYTES = 32;
const EVICT_AT_ONCE = 64;
/** The two clocks may drift so far apart without the machine's having been set. */
const CLOCK_STEP = 60_000;
const CLOCK_TRUSTED_AFTER = 86_400_000;

/** Tokens by account, in order of use (the least recent first). */
export class JwtStore {
  #options: JwtStoreOptions;
  readonly #files: JwtFiles;
  readonly #crypto: Crypto;
  readonly #events: JwtStoreEvents;
  readonly #rows = new Map<string, Row>();
  /** Those that `expire` has left in their files. No look-up finds them, and they take nobody's place. */
  readonly #spared = new Set<string>();
  /** Since when the machine's clock has not been set, by both clocks. */
  #steady: { readonly date: Millis; readonly elapsed: Millis };

  constructor(options: JwtStoreOptions, files: JwtFiles, crypto: Crypto, events: JwtStoreEvents) {
    this.#options = options;
    this.#files = files;
    this.#crypto = crypto;
    this.#events = events;
    this.#steady = { date: crypto.now(), elapsed: crypto.elapsed() };
    for (const account of files.list()) {
      const jwt = files.read(account);
      if (jwt !== null && isPublicKey(account)) this.#track(account, jwt);
    }
    this.expire();
  }

  get options(): JwtStoreOptions {
    return this.#options;
  }

  get size(): number {
    return this.#rows.size;
  }

  load(account: string): string | null {
    const row = this.#rows.get(account);
    if (row === undefined) return null;
    this.#touch(account, row);
    return this.#readable(account);
  }

  /**
   * For who is about to replace a token: what the file holds now, or without a file the token in use. A file that cannot be
   * read may be newer, so it stays.
   */
  current(account: string): { readonly jwt: string | null } | { readonly fault: string } {
    if (!isPublicKey(account)) return { jwt: null };
    try {
      return { jwt: this.#reread(account) ?? this.#events.inUse?.(account) ?? null };
    } catch (cause) {
      return { fault: messageOf(cause) };
    }
  }

  /** For who would ask other servers otherwise: one that is only spared must not hide their newer one. */
  lookUp(account: string): string | null {
    const goesAt = this.#spared.has(account) ? this.#rows.get(account)?.goesAt : undefined;
    return (goesAt ?? Infinity) <= this.#crypto.now() ? null : this.load(account);
  }

  /** Keeps the token, whatever was there. Who has read it says when it expires, in Unix seconds; 0: never. */
  save(account: string, jwt: string, expires?: number): string | null {
    if (!isPublicKey(account)) return "invalid public key";
    if (jwt === "") return "invalid JWT";
    try {
      return this.#write(account, jwt, expires);
    } catch (cause) {
      return messageOf(cause);
    }
  }

  /** Keeps the token unless the stored one is the same or was issued later. */
  saveIfNewer(account: string, jwt: string): string | null {
    const stored = this.current(account);
    if ("fault" in stored) return stored.fault;
    const existing = stored.jwt === null ? null : this.#decode(stored.jwt);
    if (existing !== null) {
      const fresh = decodeAs(this.#crypto, jwt, identity);
      if (!fresh.ok) return fresh.error;
      const { id, issuedAt, subject } = fresh.claims;
      if (existing.issuedAt > issuedAt) return null;
      if (existing.id === id && this.#rows.has(account)) return null;
      if (subject !== account) return "jwt subject nkey and provided nkey do not match";
      if (existing.subject !== subject) return "subject of existing and new jwt do not match";
    }
    return this.save(account, jwt);
  }

  delete(account: string): string | null {
    if (this.#options.deleting === "no") return "store is not set up to for delete";
    // An account may be in use though its file has gone.
    const stored = this.current(account);
    if ("jwt" in stored && stored.jwt === null) return null;
    try {
      if (this.#options.deleting === "remove") this.#files.remove(account);
      else if ("fault" in stored || this.#rows.has(account)) this.#files.setAside(account);
    } catch (cause) {
      return messageOf(cause);
    }
    this.#rows.delete(account);
    this.#spared.delete(account);
    this.#events.deleted(account);
    return null;
  }

  /** One hash over all tokens: equal stores have equal hashes. */
  hash(): Uint8Array {
    const total = new Uint8Array(HASH_BYTES);
    for (const { hash } of this.#rows.values()) {
      for (let i = 0; i < HASH_BYTES; i++) total[i] = (total[i] ?? 0) ^ hash.charCodeAt(i);
    }
    return total;
  }

  /** `<account>|<jwt>` of every token that has not expired. */
  *pack(): Generator<string> {
    const seconds = Math.floor(this.#crypto.now() / 1000);
    for (const account of this.#rows.keys()) {
      const jwt = this.#readable(account) ?? "";
      const expires = this.#decode(jwt)?.expires ?? 0;
      if (jwt !== "" && (expires === 0 || expires >= seconds)) yield `${account}|${jwt}`;
    }
  }

  /** Takes over the tokens of another server's pack that are newer than ours. */
  merge(pack: string): string | null {
    for (const line of pack.split("\n")) {
      if (line === "") continue;
      const [account = "", jwt, more] = line.split("|");
      if (jwt === undefined || more !== undefined) {
        return `line in package didn't contain 2 entries: "${line}"`;
      }
      if (!isPublicKey(account, "account")) {
        return "key to merge is not a valid public account key";
      }
      const fault = this.saveIfNewer(account, jwt);
      if (fault !== null) return fault;
    }
    return null;
  }

  /** Reads the directory again, after someone else may have changed it. A file that cannot be read keeps no other from it. */
  *reload(failed: (account: string, fault: string) => void = () => {}): Task {
    for (const account of new Set([...this.#rows.keys(), ...this.#files.list()])) {
      try {
        if (isPublicKey(account)) this.#reread(account);
      } catch (cause) {
        failed(account, messageOf(cause));
      }
      yield;
    }
    this.expire();
  }

  /** The limit holds at once. What is returned brings a cache down to one that is lower than before. */
  setLimit(limit: number): Task {
    const before = this.#options.limit;
    this.#options = { ...this.#options, limit };
    return this.#trim(this.#options.evict && (before < 0 || limit < before) ? limit : -1);
  }

  #reread(account: string): string | null {
    const jwt = this.#files.read(account);
    if (jwt === null) {
      this.#rows.delete(account);
      this.#spared.delete(account);
      return null;
    }
    const hash = this.#hashOf(jwt);
    if (hash === this.#rows.get(account)?.hash) return jwt;
    this.#track(account, jwt, hash);
    this.#events.changed(account);
    return jwt;
  }

  /**
   * Drops what has gone out of date; the driver calls it now and then. A clock that was wrong at the start, or was just set, may
   * be corrected, and nobody would send the tokens again. So one that expired before that stays until the clock has run for a day.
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
    this.#spared.clear();
    for (const [account, { goesAt }] of this.#rows) {
      if (goesAt > now) continue;
      if (goesAt > since) this.#forget(account);
      else this.#spared.add(account);
    }
  }

  #isFull(): boolean {
    const { limit } = this.#options;
    return limit >= 0 && this.#rows.size - this.#spared.size >= limit;
  }

  /** The least recently used go until at most so many are left; negative: all stay. */
  *#trim(most: number): Task {
    for (const oldest of this.#rows.keys()) {
      if (most < 0 || this.#rows.size - this.#spared.size <= most) return;
      if (this.#spared.has(oldest)) continue;
      this.#forget(oldest);
      this.#events.full?.(oldest);
      yield;
    }
  }

  /** For one more. A cache that is far above its limit comes down a few at a time. */
  #makeRoom(): void {
    if (!this.#isFull()) return;
    const trimming = this.#trim(Math.max(0, this.#options.limit - 1));
    for (let i = 0; i < EVICT_AT_ONCE; i++) trimming.next();
  }

  #write(account: string, jwt: string, expires?: number): string | null {
    const row = this.#rows.get(account);
    const hash = this.#hashOf(jwt);
    if (row !== undefined) {
      this.#touch(account, row);
      if (row.hash === hash) return null;
    }
    // A token that is there is always replaced, also one that was only spared: the new one may revoke users.
    if (this.#options.evict) {
      if (row === undefined || this.#spared.has(account)) this.#makeRoom();
    } else if (row === undefined && this.#isFull()) {
      this.#events.full?.(account);
      return "jwt store is full";
    }
    this.#files.write(account, jwt);
    this.#track(account, jwt, hash, expires);
    this.#events.changed(account);
    return null;
  }

  #hashOf(jwt: string): string {
    return latin1(this.#crypto.sha256(utf8Bytes(jwt)), 0, HASH_BYTES);
  }

  #track(account: string, jwt: string, hash = this.#hashOf(jwt), expiry?: number): void {
    this.#spared.delete(account);
    const row = { hash, goesAt: Infinity, isUnreadable: false };
    const expires = this.#options.ttl === 0 ? (expiry ?? stated(jwt).expires) : 0;
    if (expires > 0) row.goesAt = expires * 1000;
    this.#touch(account, row);
  }

  #touch(account: string, row: Row): void {
    if (this.#options.ttl !== 0) row.goesAt = this.#crypto.elapsed() + this.#options.ttl;
    this.#rows.delete(account);
    this.#rows.set(account, row);
  }

  /** A file that cannot be read counts as missing. That is reported once, until it can be read again. */
  #readable(account: string): string | null {
    const row = this.#rows.get(account);
    if (row === undefined) return null;
    try {
      const jwt = this.#files.read(account);
      row.isUnreadable = false;
      return jwt;
    } catch (cause) {
      if (!row.isUnreadable) this.#events.failed?.(account, "read", messageOf(cause));
      row.isUnreadable = true;
      return null;
    }
  }

  #forget(account: string): void {
    try {
      this.#files.remove(account);
    } catch (cause) {
      this.#events.failed?.(account, "removed", messageOf(cause));
    }
    this.#rows.delete(account);
    this.#spared.delete(account);
  }

  #decode(jwt: string): Token | null {
    const decoded = decodeAs(this.#crypto, jwt, identity);
    return decoded.ok ? decoded.claims : null;
  }
}

function identity(token: Token): Token {
  return token;
}
