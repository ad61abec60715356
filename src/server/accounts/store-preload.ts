/** Writes `resolver_preload` into the store of a full or cache resolver, at a start and at each reload. */
import type { AuthLog, JwtStore } from "../../auth/index.ts";
import type { Task } from "../../core/index.ts";

/** Up to this many accounts are synced at once. The next start repairs what a larger preload has lost. */
const MAX_SYNCED = 4;

export class StorePreload {
  readonly #systemAccount: string;
  readonly #log: AuthLog;
  /** An unchanged entry is not written again, as it would replace a push from the same second. */
  readonly #written = new Map<string, string>();

  constructor(systemAccount: string, log: AuthLog) {
    this.#systemAccount = systemAccount;
    this.#log = log;
  }

  /** Stores one new or changed entry per step. The next call retries an entry that has failed. */
  *write(store: JwtStore, preload: Readonly<Record<string, string>>): Task {
    for (const account of this.#written.keys())
      if (!(account in preload)) this.#written.delete(account);
    const changed = Object.entries(preload).filter(([key, jwt]) => this.#written.get(key) !== jwt);
    const source = changed.length > MAX_SYNCED ? "preload" : "update";
    // Store the system account first: if the store fills up, it is needed to fetch the others.
    const rank = (account: string): number => (account === this.#systemAccount ? 0 : 1);
    for (const [account, jwt] of changed.toSorted(([a], [b]) => rank(a) - rank(b))) {
      this.#save(store, account, jwt, source);
      yield;
    }
  }

  /** Stores the entry that an unreadable file has kept out. It may revoke users whom that file admits. */
  retry(store: JwtStore, account: string, jwt: string | undefined): void {
    if (jwt !== undefined && this.#written.get(account) !== jwt)
      this.#save(store, account, jwt, "update");
  }

  #save(store: JwtStore, account: string, jwt: string, source: "preload" | "update"): void {
    const fault = store.saveIfNewer(account, jwt, source);
    if (fault === null) this.#written.set(account, jwt);
    else this.#log("warn", null, `Account ${account} not stored: ${fault}`);
  }
}
