/** The accounts of an engine. Each is created on first use. */
import { type Latin1, nuidOf, utf8ToLatin1 } from "../bytes/ascii.ts";
import { Account } from "../model/account/account.ts";
import { InterestTable } from "../model/interest/interest.ts";
import { PermissionsCache } from "../model/link/permissions.ts";
import type { OutputHost } from "../runtime/host.ts";
import { CacheBudget } from "../subject/cache-budget.ts";
import { HASH_KEY_BYTES, type HashKey, hashKey } from "../subject/hash.ts";
import { MappedReplies } from "../model/requests/mapped-replies.ts";

/** The account of clients that the configuration assigns to no other. */
export const GLOBAL = "$G";

/** A unique loop detection subject. */
export const newLds = (world: OutputHost["world"]): Latin1 =>
  utf8ToLatin1(`$LDS.${nuidOf(world.randomBytes(22))}`);

export class Accounts extends Map<string, Account> {
  readonly hashKey: HashKey;
  readonly caches: CacheBudget;
  /** Compiled permissions, shared among users. */
  readonly permissions = new PermissionsCache();
  readonly #host: OutputHost;
  /** The accounts that exist only to hold the interest of cluster members. */
  readonly #placeholders = new Set<string>();

  constructor(host: OutputHost) {
    super();
    this.#host = host;
    this.caches = new CacheBudget(
      () => host.options.maxCacheSize,
      (account) => host.limits.report("max_cache_size", account),
      () => host.now,
    );
    this.hashKey = hashKey(host.world.randomBytes(HASH_KEY_BYTES));
  }

  get global(): Account {
    return this.of(GLOBAL);
  }

  /** Whether this server has the account for a reason other than a member's interest. */
  isKnown(name: string): boolean {
    return this.has(name) && !this.#placeholders.has(name);
  }

  /** Creates an account for a member's interest. It becomes known at the first call of `of`. */
  addPlaceholder(name: string): Account {
    const account = this.of(name);
    this.#placeholders.add(name);
    return account;
  }

  of(name: string): Account {
    if (this.#placeholders.size > 0) this.#placeholders.delete(name);
    let account = this.get(name);
    if (account === undefined) {
      const { cluster, clustering, observer, options, output, scheduler, world } = this.#host;
      const members = options.route && clustering && clustering.memberInterest();
      const gateways = options.gateway && clustering && clustering.gatewayInterest();
      const table = new InterestTable(newLds(world), members, gateways);
      account = new Account(name, this.hashKey, this.caches.share(name), output.pool, table);
      this.set(name, account);
      account.mappedReplies =
        options.gateway && new MappedReplies(account.caches, scheduler.timers);
      observer.accountCreated?.(account);
      cluster.gateways.onAccount?.(account);
    }
    return account;
  }
}
