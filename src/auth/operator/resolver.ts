/**
 * The resolvers that provide account JWTs: from memory, from an HTTP server, or from a directory
 * that servers synchronize over the system account. The caller supplies network access and timers.
 */
import { redactedUrl } from "../../core/index.ts";
import { isKeyId } from "../keys/nkeys.ts";
import { DELETED_JWT, type JwtStore, pushAgain } from "./jwt-store.ts";

export type Fetched =
  | { readonly ok: true; readonly jwt: string; readonly undoesDeletion?: true }
  | { readonly ok: false; readonly error: string; readonly thrown?: unknown };

/** Turns an exception into a failed fetch, which the lookup logs. */
function caught<T>(fetch: () => T): T | Fetched {
  try {
    return fetch();
  } catch (thrown) {
    return { ok: false, error: "internal error", thrown };
  }
}

export interface AccountResolver {
  readonly kind: "memory" | "url" | "full" | "cache";
  /** Returns the result, or returns null and calls `later` once, asynchronously. */
  fetch(account: string, later: (fetched: Fetched) => void): Fetched | null;
  /** Stores a JWT that was pushed to this server. Returns an error text or null. */
  store(account: string, jwt: string): string | null;
}

/** Holds the preloaded JWTs, and those pushed later, in memory only. */
export class MemoryResolver implements AccountResolver {
  readonly kind = "memory";
  #jwts: Map<string, string>;

  constructor(preload: Iterable<readonly [account: string, jwt: string]>) {
    this.#jwts = new Map(preload);
  }

  /** Replaces all JWTs with a new preload, and returns the previous ones. */
  replace(preload: Iterable<readonly [account: string, jwt: string]>): ReadonlyMap<string, string> {
    const before = this.#jwts;
    this.#jwts = new Map(preload);
    return before;
  }

  fetch(account: string): Fetched {
    const jwt = this.#jwts.get(account);
    return jwt === undefined ? { ok: false, error: "account missing" } : { ok: true, jwt };
  }

  store(account: string, jwt: string): string | null {
    this.#jwts.set(account, jwt);
    return null;
  }
}

/** An HTTP GET; `done` is called later: with the body of a 200, else with the reason. */
export type HttpGet = (
  url: string,
  done: (answer: { readonly body: string } | { readonly reason: string }) => void,
) => void;

/** A read-only resolver that fetches `<url>/<account>`. */
export class UrlResolver implements AccountResolver {
  readonly kind = "url";
  readonly #base: string;
  /** A reload replaces it, because it holds the TLS settings. */
  get: HttpGet;

  constructor(url: string, get: HttpGet) {
    this.#base = url.endsWith("/") ? url : `${url}/`;
    this.get = get;
  }

  /** Requests the base URL once. The server does not start if that fails. */
  probe(done: (error: string | null) => void): void {
    this.#ask("", (fetched) => done(fetched.ok ? null : fetched.error));
  }

  fetch(account: string, later: (fetched: Fetched) => void): Fetched | null {
    this.#ask(account, later);
    return null;
  }

  store(): string {
    return "store operation not supported for URL Resolver";
  }

  #ask(account: string, later: (fetched: Fetched) => void): void {
    const url = this.#base + account;
    this.get(url, (answer) => {
      if ("body" in answer) later({ ok: true, jwt: answer.body });
      else later({ ok: false, error: `could not fetch <"${redactedUrl(url)}">: ${answer.reason}` });
    });
  }
}

/** Requests an account's JWT from the other servers. `later` receives the JWT or an error. */
export type RemoteLookup = (account: string, later: (fetched: Fetched) => void) => void;

/** Resolves from a directory (full: all JWTs, cache: those in use), then from other servers. */
export class StoreResolver implements AccountResolver {
  readonly kind: "full" | "cache";
  readonly jwts: JwtStore;
  readonly #remote: RemoteLookup;

  constructor(kind: "full" | "cache", jwts: JwtStore, remote: RemoteLookup) {
    this.kind = kind;
    this.jwts = jwts;
    this.#remote = remote;
  }

  fetch(account: string, later: (fetched: Fetched) => void): Fetched | null {
    const jwt = this.jwts.lookUp(account);
    if (jwt !== null) return { ok: true, jwt };
    const fault = this.jwts.readFault(account);
    if (fault !== null) return { ok: false, error: fault };
    this.#remote(account, (fetched) => later(caught(() => this.#save(account, fetched))));
    return null;
  }

  #save(account: string, fetched: Fetched): Fetched {
    if (!fetched.ok) return fetched.error === DELETED_JWT ? this.#deleted(account) : fetched;
    const source = fetched.undoesDeletion === true ? "restore" : "update";
    const error = this.jwts.saveIfNewer(account, fetched.jwt, source);
    const current = error === null ? this.jwts.current(account) : { fault: error };
    // Only what the store has accepted counts. It may know of a newer JWT, or of a deletion.
    if ("fault" in current) return { ok: false, error: current.fault };
    if (current.jwt === null) return this.#deleted(account);
    return { ok: true, jwt: current.jwt };
  }

  #deleted(account: string): Fetched {
    const isRecorded = this.jwts.deletedAt(account) > -Infinity;
    return {
      ok: false,
      error: isRecorded ? `jwt was deleted: ${pushAgain(account)}` : DELETED_JWT,
    };
  }

  store(account: string, jwt: string): string | null {
    return this.jwts.saveIfNewer(account, jwt);
  }
}

/** The subject that asks the other servers for an account. */
export function lookupSubject(account: string): string {
  return `$SYS.REQ.ACCOUNT.${account}.CLAIMS.LOOKUP`;
}

/** `resolver.fetch` for valid keys only: nothing else ever reaches a resolver. */
export function fetchAccount(
  resolver: AccountResolver,
  account: string,
  later: (fetched: Fetched) => void,
): Fetched | null {
  if (isKeyId(account, "account")) return caught(() => resolver.fetch(account, later));
  return { ok: false, error: "will only fetch valid account keys" };
}
