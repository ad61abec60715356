/**
 * Moves an account to dedicated routes at run time. Each member is first asked over the pooled
 * route, and drops the account's interest from that route. The account moves once all members have
 * confirmed.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "../../model/link/link.ts";
import type { Member } from "../../model/link/members.ts";
import { removeSubscription } from "../../registry/subscriptions.ts";
import type { LinksHost } from "../host.ts";
import type { Timer } from "../../contract/timer-queue.ts";

const CONFIRM_TIMEOUT: Millis = 2000;

interface PinRequest {
  readonly id: string;
  readonly accounts: readonly string[];
  readonly done: (isConfirmed: boolean) => void;
  answers: number;
}

export class Pinning {
  readonly #timer: Timer;
  readonly #engine: LinksHost;
  #open: PinRequest | null = null;

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("dedicated route", () => this.#end(false));
  }

  /** Starts the exchange. `ask` sends the request for one account over one route. */
  begin(
    id: string,
    accounts: readonly string[],
    ask: (link: Link, account: string) => void,
    done: (isConfirmed: boolean) => void,
  ): void {
    const { accounts: known, options, now, cluster } = this.#engine;
    this.#end(false);
    const request: PinRequest = { id, accounts, done, answers: 0 };
    for (const name of accounts) {
      for (const member of cluster.members) {
        const account = known.get(name);
        const link =
          account === undefined || options.route === null || member.isAlone
            ? null
            : member.routeOf(account, options.route);
        if (link === null) continue;
        request.answers++;
        ask(link, name);
      }
    }
    if (request.answers === 0) {
      done(true);
      return;
    }
    this.#open = request;
    this.#timer.set(now + CONFIRM_TIMEOUT);
  }

  answered(id: string): void {
    if (this.#open?.id === id && --this.#open.answers === 0) this.#end(true);
  }

  #end(isConfirmed: boolean): void {
    const request = this.#open;
    if (request === null) return;
    this.#open = null;
    const { cluster } = this.#engine;
    this.#timer.cancel();
    if (isConfirmed) {
      for (const account of request.accounts)
        for (const member of cluster.members)
          if (!member.isAlone) forgetPooled(this.#engine, member, account);
    }
    request.done(isConfirmed);
  }
}

/** Removes the interest that a member announced for the account over its pooled routes. */
export function forgetPooled(engine: LinksHost, member: Member | undefined, account: string): void {
  for (const link of member?.pool ?? []) {
    for (const sub of link?.subs?.values() ?? [])
      if (sub.account.name === account) removeSubscription(engine, sub);
  }
}
