/**
 * What subscriptions weigh, and who may have more. A count does not bound that: a pattern has a node for each token, and
 * a subscription has a shadow for each stream import that it takes. A full heap would end the process.
 *
 * The less is free, the less one may hold. So nobody takes all: one link stops at four fifths of what others leave, one
 * account at eight ninths, and whoever holds little still finds room.
 */
import type { Work } from "../contract/work.ts";
import type { Account } from "../model/account.ts";
import {
  isOpen,
  type Link,
  type Subscription,
  type SubscriptionNames,
  USUAL_LOGIN,
} from "../model/link.ts";
import type { LinkPermissions } from "../model/permissions.ts";
import { nodeBytes } from "../subject/sublist.ts";
import type { OutputHost } from "./host.ts";

/** Measured on V8 with 64-bit pointers; `held-memory.test.ts` compares it with the heap. */
const SUBSCRIPTION_BYTES = 640;
/** A link and its account together may hold so many times what is free. */
const TIMES_FREE = 8;
/** Without `max_subscription_memory`. */
const HEAP_PART = 1 / 3;
/** Every heap has room for so much: most servers never have to ask for its size. */
const LITTLE = 1024 * 1024;

/** Bytes that a subscription takes in all tables, without its shadows. */
export function bytesOf({ subject, queue, sid, origin = "" }: SubscriptionNames): number {
  const names = subject.length + queue.length + sid.length + origin.length;
  return SUBSCRIPTION_BYTES + 2 * names + nodeBytes(subject);
}

function heavyRulesOf({ permissions }: Link): LinkPermissions | null {
  return permissions !== null && permissions.bytes > USUAL_LOGIN ? permissions : null;
}

/** A leaf node's filter is its own, as it may add to it. */
function ownBytesOf({ loginBytes, leaf }: Link): number {
  return loginBytes + Math.max(0, (leaf?.sendFilter?.bytes ?? 0) - USUAL_LOGIN);
}

export class SubscriptionMemory {
  used = 0;
  /** Links whose subscriptions are being taken back. */
  leaving = 0;
  readonly #engine: OutputHost;
  #heapPart: number | null = null;

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  /** In bytes; infinite where neither the options nor the world name one. */
  get limit(): number {
    const { options, world } = this.#engine;
    if (options.maxSubscriptionMemory > 0) return options.maxSubscriptionMemory;
    return (this.#heapPart ??= Math.floor((world.heapLimit?.() ?? Infinity) * HEAP_PART));
  }

  /** A subscription weighs `bytes` from now on, shadows included; 0 once it has gone. Said twice it counts once. */
  weigh(sub: Subscription, bytes: number): void {
    const more = bytes - sub.bytes;
    sub.bytes = bytes;
    sub.link.subscriptionBytes += more;
    sub.account.subscriptionBytes += more;
    this.used += more;
  }

  /**
   * What a link keeps of its login, and its rules, count as long as it is in its account: call this when they change. The
   * rules of a user count once for all its links. What is as light as a usual login is a part of any connection's cost.
   */
  weighLogin(link: Link): void {
    this.forgetLogin(link);
    const { account } = link;
    const rules = heavyRulesOf(link);
    const bytes = ownBytesOf(link);
    if (bytes === 0 && rules === null) return;
    link.weighedLogin = { bytes, rules };
    this.#count(account, bytes);
    if (rules === null) return;
    const links = account.weighedRules.get(rules) ?? 0;
    account.weighedRules.set(rules, links + 1);
    if (links === 0) this.#countRules(account, rules, 1);
    // A token's template makes a copy of them at each login.
    if (link.user !== null) link.user = { ...link.user, permissions: rules.source };
  }

  forgetLogin(link: Link): void {
    const { account, weighedLogin } = link;
    if (weighedLogin === null) return;
    link.weighedLogin = null;
    const { bytes, rules } = weighedLogin;
    this.#count(account, -bytes);
    if (rules === null) return;
    const links = (account.weighedRules.get(rules) ?? 1) - 1;
    if (links > 0) account.weighedRules.set(rules, links);
    else if (account.weighedRules.delete(rules)) this.#countRules(account, rules, -1);
  }

  /** Whether a link may come into this account with its login and rules. */
  admitsLogin(link: Link, account: Account): boolean {
    const rules = heavyRulesOf(link);
    const addsRules = rules !== null && !account.weighedRules.has(rules);
    return (!addsRules && ownBytesOf(link) === 0) || this.admits(link, account);
  }

  #countRules(account: Account, rules: LinkPermissions, more: 1 | -1): void {
    this.#count(account, more * rules.bytes);
    rules.charged(more);
  }

  #count(account: Account, bytes: number): void {
    account.subscriptionBytes += bytes;
    this.used += bytes;
  }

  /** Whether a link may have one more in this account. If not, the log and `/linkz` tell of it. */
  admits(link: Link, account: Account): boolean {
    if (this.#hasShare(link, account)) return true;
    if (this.leaving === 0) return this.#refuse(account);
    // Who reconnects must not be refused for what its last link held: it gets this one, and waits.
    if (!this.admitsShadows(account)) return false;
    this.#engine.output.chores.addFor(link, this.#wait(link, account));
    return true;
  }

  /** The same for subscriptions that are there when imports change. They get more room: they work, and are to go on. */
  admitsShadows(account: Account): boolean {
    return this.#hasRoom(account.subscriptionBytes / TIMES_FREE ** 2) || this.#refuse(account);
  }

  *#wait(link: Link, account: Account): Work {
    while (this.leaving > 0 && isOpen(link) && !this.#hasShare(link, account)) yield;
  }

  #hasShare(link: Link, account: Account): boolean {
    // A route speaks for many clients of many accounts.
    const own = link.route === null ? link.subscriptionBytes : 0;
    return this.#hasRoom((own + account.subscriptionBytes) / TIMES_FREE);
  }

  #hasRoom(spare: number): boolean {
    if (this.used < LITTLE && this.#engine.options.maxSubscriptionMemory <= 0) return true;
    return this.used + spare < this.limit;
  }

  #refuse({ name }: Account): false {
    this.#engine.output.bounds.tell("max_subscription_memory", name);
    return false;
  }
}
