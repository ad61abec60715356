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

const PATIENCE: Millis = 2000;

interface Question {
  readonly id: string;
  readonly accounts: readonly string[];
  readonly done: (isConfirmed: boolean) => void;
  answers: number;
}

export class Pinning {
  readonly #timer: Timer;
  readonly #engine: LinksHost;
  #open: Question | null = null;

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
    const question: Question = { id, accounts, done, answers: 0 };
    for (const name of accounts) {
      for (const member of cluster.members) {
        const account = known.get(name);
        const link =
          account === undefined || options.route === null || member.isAlone
            ? null
            : member.routeOf(account, options.route);
        if (link === null) continue;
        question.answers++;
        ask(link, name);
      }
    }
    if (question.answers === 0) {
      done(true);
      return;
    }
    this.#open = question;
    this.#timer.set(now + PATIENCE);
  }

  answered(id: string): void {
    if (this.#open?.id === id && --this.#open.answers === 0) this.#end(true);
  }

  #end(isConfirmed: boolean): void {
    const question = this.#open;
    if (question === null) return;
    this.#open = null;
    const { cluster } = this.#engine;
    this.#timer.cancel();
    if (isConfirmed) {
      for (const account of question.accounts)
        for (const member of cluster.members)
          if (!member.isAlone) forgetPooled(this.#engine, member, account);
    }
    question.done(isConfirmed);
  }
}

/** Removes the interest that a member announced for the account over its pooled routes. */
export function forgetPooled(engine: LinksHost, member: Member | undefined, account: string): void {
  for (const link of member?.pool ?? []) {
    for (const sub of link?.subs?.values() ?? [])
      if (sub.account.name === account) removeSubscription(engine, sub);
  }
}
