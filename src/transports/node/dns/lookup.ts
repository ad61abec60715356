/**
 * Host name lookups that have their own timeout and do not block each other.
 *
 * `getaddrinfo` cannot be cancelled, and libuv runs it on at most half of its thread pool: two
 * stuck names would block every lookup of the process. So names are resolved directly (`direct-resolver.ts`)
 * where the system would only use the hosts file and DNS. Elsewhere (macOS, Windows, other name
 * services) `getaddrinfo` comes first, one call at a time, and a name that finds it busy is
 * resolved directly. A name that DNS does not know always gets a turn at `getaddrinfo`.
 */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { isIP, type LookupFunction } from "node:net";
import { errorOf } from "../../../core/bytes/error-text.ts";
import { withCause } from "../../../core/contract/dial-cause.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { poolThreads } from "../threads.ts";
import {
  isQueryTimeout,
  lookUpDirectly,
  matchesSystem,
  type ResolverFiles,
  SYSTEM_FILES,
} from "./direct-resolver.ts";

/** Long enough for a slow name server and a few search domains. */
const LOOKUP_TIMEOUT_MS = 20_000;
/** How long a name waits for a busy `getaddrinfo` before it is resolved directly. */
const BUSY_WAIT_MS = 250;

/** What lookups use of the machine. Tests supply their own. */
export interface LookupSystem extends ResolverFiles {
  readonly platform: string;
  readonly timeoutMs: number;
  getaddrinfo(host: string): Promise<LookupAddress[]>;
  /** The size of libuv's thread pool. */
  threads(): number;
}

interface OpenLookup {
  readonly result: Promise<LookupAddress[]>;
  readonly cancel: AbortController;
  callers: number;
}

export class HostResolver {
  readonly #system: LookupSystem;
  readonly #open = new Map<string, OpenLookup>();
  /** Calls of `getaddrinfo` by name. They outlive the lookups that started them. */
  readonly #calls = new Map<string, Promise<LookupAddress[]>>();
  /** Lookups that wait for one of those calls to end. */
  readonly #queue = new Set<() => void>();

  constructor(system: LookupSystem) {
    this.#system = system;
  }

  /** All addresses of a name. Concurrent callers share one lookup, which ends with the last one. */
  lookUp(host: string, signal?: AbortSignal): Promise<LookupAddress[]> {
    if (isIP(host) !== 0) return Promise.resolve([{ address: host, family: isIP(host) }]);
    if (signal?.aborted === true) return Promise.reject(abortError());
    const name = host.toLowerCase();
    const open = this.#open.get(name) ?? this.#start(name);
    open.callers++;
    return new Promise((resolve, reject) => {
      let isOver = false;
      const finish = (settle: () => void): void => {
        if (isOver) return;
        isOver = true;
        clearTimeout(timer);
        signal?.removeEventListener("abort", onAbort);
        if (--open.callers === 0) {
          this.#open.delete(name);
          open.cancel.abort();
        }
        settle();
      };
      const fail = (error: Error): void => finish(() => reject(error));
      const onAbort = (): void => fail(abortError());
      const timer = setTimeout(() => fail(timeoutError(host)), this.#system.timeoutMs);
      signal?.addEventListener("abort", onAbort);
      open.result.then(
        (found) => finish(() => resolve(found)),
        (error: unknown) => fail(lookupError(host, error)),
      );
    });
  }

  #start(name: string): OpenLookup {
    const cancel = new AbortController();
    const open = { result: this.#resolve(name, cancel.signal), cancel, callers: 0 };
    this.#open.set(name, open);
    return open;
  }

  async #resolve(name: string, signal: AbortSignal): Promise<LookupAddress[]> {
    const system = this.#system;
    const isPlain = system.platform === "linux" && matchesSystem(name, system);
    // With a single thread, a stuck call would also block file I/O and signature checks.
    if (!isPlain && system.threads() > 1) {
      const found = await this.#callSystem(name, 1, signal, BUSY_WAIT_MS);
      if (found !== null) return found;
    }
    try {
      return await lookUpDirectly(name, system, signal);
    } catch (error) {
      if (signal.aborted || isQueryTimeout(error) || system.threads() === 0) throw error;
      const found = await this.#callSystem(name, Math.ceil(system.threads() / 2), signal);
      if (found === null) throw error;
      return found;
    }
  }

  /** Calls `getaddrinfo` once fewer than `maxCalls` calls are open. Null if the wait ends first. */
  #callSystem(
    name: string,
    maxCalls: number,
    signal: AbortSignal,
    waitMs = this.#system.timeoutMs,
  ): Promise<LookupAddress[] | null> {
    return new Promise((resolve) => {
      const leave = (result: Promise<LookupAddress[]> | null): void => {
        clearTimeout(timer);
        this.#queue.delete(attempt);
        resolve(result);
      };
      const attempt = (): void => {
        const known = this.#calls.get(name);
        if (known !== undefined) leave(known);
        else if (this.#calls.size < maxCalls) leave(this.#call(name));
      };
      const timer = setTimeout(() => leave(null), waitMs);
      signal.addEventListener("abort", () => leave(null));
      this.#queue.add(attempt);
      attempt();
    });
  }

  #call(name: string): Promise<LookupAddress[]> {
    const call = this.#system.getaddrinfo(name).finally(() => {
      this.#calls.delete(name);
      for (const attempt of this.#queue) attempt();
    });
    this.#calls.set(name, call);
    return call;
  }
}

/** All servers share one resolver, because they share the thread pool. */
const resolver = new HostResolver({
  ...SYSTEM_FILES,
  platform: process.platform,
  timeoutMs: LOOKUP_TIMEOUT_MS,
  getaddrinfo: async (host) => lookup(host, { all: true }),
  threads: poolThreads,
});

/** All addresses of a name. Errors have Go's text, such as `lookup x: no such host`. */
export function lookUp(host: string, signal?: AbortSignal): Promise<LookupAddress[]> {
  return resolver.lookUp(host, signal);
}

/** A value for the `lookup` option of a socket. An exception in `done` fails that socket. */
export function socketLookup(signal?: AbortSignal): LookupFunction {
  return (host, { all }, done) => {
    lookUp(host, signal)
      .then((found) =>
        all === true ? done(null, found) : done(null, found[0]?.address ?? "", found[0]?.family),
      )
      .catch((error: unknown) => done(errorOf(error), ""))
      // A socket that cannot take the error ends at its caller's timeout.
      .catch(() => {});
  };
}

export function abortError(): Error {
  return Object.assign(new Error("operation was canceled"), { code: "ABORT_ERR" });
}

function timeoutError(host: string): Error {
  return lookupError(host, Object.assign(new Error("i/o timeout"), { code: "ETIMEOUT" }));
}

const LOOKUP_TEXTS: Readonly<Record<string, string>> = {
  ENOTFOUND: "no such host",
  ENODATA: "no such host",
  ETIMEOUT: "i/o timeout",
};

function lookupError(host: string, thrown: unknown): Error {
  const cause: NodeJS.ErrnoException = errorOf(thrown);
  const { code = "" } = cause;
  const error = new Error(`lookup ${host}: ${LOOKUP_TEXTS[code] ?? cause.message}`, { cause });
  return Object.assign(withCause(error, "lookup"), {
    code,
    syscall: "getaddrinfo",
    hostname: host,
  });
}
