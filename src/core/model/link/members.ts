/**
 * The other cluster members and the routes to them. An account uses one route to each member: its
 * dedicated route if it has one, otherwise the route at its pool index.
 */
import { utf8Bytes } from "../../bytes/ascii.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { Account } from "../account/account.ts";
import type { Link } from "./link.ts";
import { shortHash } from "../../subject/gateway-reply.ts";

export class Member {
  readonly id: string;
  /** Stands for the member in gateway reply prefixes. */
  readonly hash: string;
  name = "";
  /** The pooled routes by index. A member without pooling has a single one. */
  readonly pool: (Link | null)[] = [];
  isAlone = false;
  /** The dedicated routes, by account name. */
  readonly dedicated = new Map<string, Link>();
  /** Accounts that use the pool because only this server wants a dedicated route for them. */
  readonly onPool = new Set<string>();
  /** Accounts that this member moved to a dedicated route. Their interest on the pool is stale. */
  readonly leftPool = new Set<string>();

  constructor(id: string) {
    this.id = id;
    this.hash = shortHash(id);
  }

  get routes(): Link[] {
    return [...this.pool.filter((link) => link !== null), ...this.dedicated.values()];
  }

  /** Whether the account has a dedicated route; for "", whether there is a pooled route. */
  isJoinedFor(account: string): boolean {
    return account === "" ? this.pool.some((link) => link !== null) : this.dedicated.has(account);
  }

  /** The route that an account uses, or null if it is not connected yet. */
  routeOf(account: Account, options: RouteOptions): Link | null {
    const own = this.dedicated.get(account.name);
    if (own !== undefined) return own;
    if (this.isAlone) return this.pool[0] ?? null;
    if (options.accounts.includes(account.name) && !this.onPool.has(account.name)) return null;
    return this.pool[poolIndexOf(account.name, options.poolSize)] ?? null;
  }

  /** Whether all pooled and dedicated routes are connected. */
  isComplete({ poolSize, accounts }: RouteOptions): boolean {
    const connections = this.pool.filter((link) => link !== null).length;
    if (this.isAlone) return connections > 0;
    return connections >= poolSize && accounts.every((name) => this.dedicated.has(name));
  }

  remove(link: Link): void {
    const place = this.pool.indexOf(link);
    if (place >= 0) {
      this.pool[place] = null;
      this.leftPool.clear();
    }
    for (const [name, route] of this.dedicated) {
      if (route !== link) continue;
      this.dedicated.delete(name);
      this.leftPool.delete(name);
    }
  }
}

export class Members {
  readonly #byId = new Map<string, Member>();

  get size(): number {
    return this.#byId.size;
  }

  get(id: string): Member | undefined {
    return this.#byId.get(id);
  }

  /** Returns the member with this id, creating it if necessary. */
  of(id: string): Member {
    let member = this.#byId.get(id);
    if (member === undefined) this.#byId.set(id, (member = new Member(id)));
    return member;
  }

  /** Returns whether it was the last route to its member. */
  remove(link: Link): boolean {
    const member = this.#byId.get(link.route?.remoteId ?? "");
    if (member === undefined || !member.routes.includes(link)) return false;
    member.remove(link);
    return member.routes.length === 0 && this.#byId.delete(member.id);
  }

  [Symbol.iterator](): IterableIterator<Member> {
    return this.#byId.values();
  }

  /** The route to each member that carries this account. */
  routesOf(account: Account, options: RouteOptions | null): Link[] {
    if (options === null) return [];
    return [...this.#byId.values()].flatMap((member) => member.routeOf(account, options) ?? []);
  }
}

const FNV_OFFSET = 2166136261;
const FNV_PRIME = 16777619;

/** The account's pool index. All members compute the same one (FNV-1a). */
function poolIndexOf(account: string, poolSize: number): number {
  if (poolSize <= 1) return 0;
  let hash = FNV_OFFSET;
  for (const byte of utf8Bytes(account)) hash = Math.imul(hash ^ byte, FNV_PRIME);
  return (hash >>> 0) % poolSize;
}
