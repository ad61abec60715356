/**
 * Accounts that have connections of their own here, but not at another member, as their `cluster { accounts }` differ. The
 * interest of such an account is announced on the pool, like that of all others; `nats-server` does not announce it, and
 * messages go one way only.
 */
import type { Millis } from "../../contract/contract.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { Account } from "../../model/account/account.ts";
import type { Member } from "../../model/link/members.ts";
import { takeBack, tellEverything } from "../../runtime/output/route-interest.ts";
import type { LinksHost } from "../host.ts";
import type { Timer } from "../../contract/timer-queue.ts";

/** How long both sides have to set up the account's own connection. */
const PATIENCE: Millis = 2000;

export class OneSidedAccounts {
  readonly #timer: Timer;
  readonly #engine: LinksHost;

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("one-sided account", (now) =>
      this.#checkMembers(now),
    );
  }

  /** A connection of a pool has come. */
  watch(): void {
    const { now, options } = this.#engine;
    if (this.#timer.at === 0 && (options.route?.accounts.length ?? 0) > 0)
      this.#timer.set(now + PATIENCE);
  }

  #checkMembers(now: Millis): void {
    const { options, cluster } = this.#engine;
    if (options.route === null) return;
    for (const member of cluster.members) {
      const isNew = member.pool.some((link) => link !== null && link.opened + PATIENCE > now);
      if (isNew) this.watch();
      else if (!member.isAlone) this.#check(member, options.route);
    }
  }

  #check(member: Member, route: RouteOptions): void {
    const engine = this.#engine;
    for (const name of route.accounts) {
      const account = engine.accounts.get(name);
      // All servers have a system account of their own; none is told of another's.
      if (account === undefined || name === engine.options.systemAccount) continue;
      if (member.dedicated.has(name) || member.onPool.has(name)) continue;
      member.onPool.add(name);
      const link = member.routeOf(account, route);
      if (link === null) continue;
      const text = `Account "${name}" has no connection of its own to "${member.name}"`;
      engine.log("warn", link, `${text}: list it in the cluster's accounts there too`);
      tellEverything(engine, link, account);
    }
  }
}

/** The account's own connection is there after all: what was told on the pool moves to it. */
export function leavePool(engine: LinksHost, member: Member, account: Account): void {
  const { route } = engine.options;
  if (route === null || !member.onPool.has(account.name)) return;
  const link = member.routeOf(account, route);
  if (link !== null) takeBack(engine, link, account);
  member.onPool.delete(account.name);
}
