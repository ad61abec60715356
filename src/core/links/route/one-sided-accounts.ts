/**
 * Handles accounts that have dedicated routes here but not on another member, because their
 * `cluster { accounts }` lists differ. Frond announces their interest over the pool. nats-server
 * does not, so its messages flow in one direction only.
 */
import type { Millis } from "../../contract/contract.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { Account } from "../../model/account/account.ts";
import type { Member } from "../../model/link/members.ts";
import { withdrawAll, announceAll } from "../../runtime/output/route-interest.ts";
import type { LinksHost } from "../host.ts";
import type { Timer } from "../../contract/timer-queue.ts";

/** How long both sides have to set up the account's dedicated route. */
const SETUP_TIMEOUT: Millis = 2000;

export class OneSidedAccounts {
  readonly #timer: Timer;
  readonly #engine: LinksHost;
  /** Accounts that returned to the pool since the last check. */
  readonly #returned = new Set<string>();

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("one-sided account", (now) =>
      this.#checkMembers(now),
    );
  }

  /** These accounts no longer have dedicated routes: those close, and the pool takes over. */
  returnToPool(names: readonly string[]): void {
    const engine = this.#engine;
    for (const name of names) {
      for (const member of engine.cluster.members) {
        const link = member.dedicated.get(name);
        if (link !== undefined) engine.close(link, "Route Removed");
        if (!member.onPool.delete(name)) this.#announce(member, name);
      }
      // A member ignores that interest until it has seen the close, so the next check repeats it.
      this.#returned.add(name);
      this.#timer.set(engine.now + SETUP_TIMEOUT);
    }
  }

  #announce(member: Member, name: string): void {
    const { accounts, options } = this.#engine;
    const account = accounts.get(name);
    if (account === undefined || options.route === null || member.isAlone) return;
    const link = member.routeOf(account, options.route);
    if (link !== null) announceAll(this.#engine, link, account);
  }

  /** Call when a pool connection has opened or a dedicated route has closed. */
  watch(): void {
    const { now, options } = this.#engine;
    if (this.#timer.at === 0 && (options.route?.accounts.length ?? 0) > 0)
      this.#timer.set(now + SETUP_TIMEOUT);
  }

  #checkMembers(now: Millis): void {
    const { options, cluster } = this.#engine;
    if (options.route === null) return;
    for (const member of cluster.members) {
      for (const name of this.#returned) this.#announce(member, name);
      const isNew = member.pool.some((link) => link !== null && link.opened + SETUP_TIMEOUT > now);
      if (isNew) this.watch();
      else if (!member.isAlone) this.#check(member, options.route);
    }
    this.#returned.clear();
  }

  #check(member: Member, route: RouteOptions): void {
    const engine = this.#engine;
    for (const name of route.accounts) {
      const account = engine.accounts.get(name);
      // Every server has its own system account, whose interest never falls back to the pool.
      if (account === undefined || name === engine.options.systemAccount) continue;
      if (member.dedicated.has(name) || member.onPool.has(name)) continue;
      member.onPool.add(name);
      const link = member.routeOf(account, route);
      if (link === null) continue;
      const text = `Account "${name}" has no connection of its own to "${member.name}"`;
      engine.log("warn", link, `${text}: list it in the cluster's accounts there too`);
      announceAll(engine, link, account);
    }
  }
}

/** Withdraws an account's interest from the pool once its dedicated route is up after all. */
export function leavePool(engine: LinksHost, member: Member, account: Account): void {
  const { route } = engine.options;
  if (route === null || !member.onPool.has(account.name)) return;
  const link = member.routeOf(account, route);
  if (link !== null) withdrawAll(engine, link, account);
  member.onPool.delete(account.name);
}
