/**
 * What subscriptions weigh, and who may have more. A count does not bound that: a pattern has a node for each token, and
 * a subscription has a shadow for each stream import that it takes. A full heap would end the process.
 *
 * The less is free, the less one may hold. So nobody takes all: one link stops at four fifths of what others leave, one
 * account at eight ninths, and whoever holds little still finds room.
 */
import type { Task } from "../../contract/task.ts";
import type { Account } from "../../model/account/account.ts";
import {
  isOpen,
  type Link,
  type Subscription,
  type SubscriptionNames,
} from "../../model/link/link.ts";
import { nodeBytes } from "../../subject/sublist.ts";
import type { OutputHost } from "../host.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";

/** Measured on V8 with 64-bit pointers; `held-memory.test.ts` compares it with the heap. */
const SUBSCRIPTION_BYTES = 640;
/** A link and its account together may hold so many times what is free. */
export const TIMES_FREE = 8;
/** For subscriptions, and again for connections, where their option is not set. */
const HEAP_PART = 1 / 3;
/** Every heap has room for so much: most servers never have to ask for its size. */
export const LITTLE = 1024 * 1024;

/** Bytes that a subscription takes in all tables, without its shadows. */
export function bytesOf({ subject, queue, sid, origin = "" }: SubscriptionNames): number {
  const names = subject.length + queue.length + sid.length + origin.length;
  return SUBSCRIPTION_BYTES + 2 * names + nodeBytes(subject);
}

/** Returns the default limit: a part of the heap, whose size is asked for only once. */
function heapPartOf(engine: OutputHost): () => number {
  let bytes: number | null = null;
  return () => (bytes ??= Math.floor((engine.world.heapLimit?.() ?? Infinity) * HEAP_PART));
}

export class SubscriptionMemory extends MemoryBudget {
  /** The number of links whose subscriptions are being removed. */
  leaving = 0;
  /** The limit where no option sets one; infinite if the heap size is unknown. */
  readonly defaultLimit: () => number;
  readonly #engine: OutputHost;

  constructor(engine: OutputHost) {
    super(
      () => engine.options.maxSubscriptionMemory || this.defaultLimit(),
      (account) => engine.limits.report("max_subscription_memory", account),
    );
    this.#engine = engine;
    this.defaultLimit = heapPartOf(engine);
  }

  /** Replaces the charge of a subscription, shadows included; 0 once it is removed. */
  setSize(sub: Subscription, bytes: number): void {
    const more = bytes - sub.bytes;
    sub.bytes = bytes;
    sub.link.subscriptionBytes += more;
    this.count(sub.account, more);
  }

  /** An account holds so many bytes more. */
  count(account: Account, bytes: number): void {
    account.subscriptionBytes += bytes;
    this.charge(bytes);
  }

  /**
   * Whether a link may have one more in this account, or so many bytes `more` at once. If not, the log and `/linkz` tell of it.
   */
  admits(link: Link, account: Account, more = 0): boolean {
    if (this.#hasShare(link, account, more)) return true;
    if (this.leaving === 0) return this.#refuse(account);
    // Who reconnects must not be refused for what its last link held: it gets this one, and waits.
    if (!this.admitsChange(account, more)) return false;
    this.#engine.scheduler.jobs.addFor(link, this.#wait(link, account));
    return true;
  }

  /** The same for what is there when imports or rules change. It gets more room: it works, and is to go on. */
  admitsChange(account: Account, more = 0): boolean {
    const spare = (account.subscriptionBytes + more) / TIMES_FREE ** 2;
    return this.#hasRoom(more + spare) || this.#refuse(account);
  }

  *#wait(link: Link, account: Account): Task {
    while (this.leaving > 0 && isOpen(link) && !this.#hasShare(link, account, 0)) yield;
  }

  #hasShare(link: Link, account: Account, more: number): boolean {
    // A route speaks for many clients of many accounts.
    const own = link.kind.carriesManyAccounts ? 0 : link.subscriptionBytes;
    return this.#hasRoom(more + (own + account.subscriptionBytes + 2 * more) / TIMES_FREE);
  }

  #hasRoom(bytes: number): boolean {
    const all = this.used + bytes;
    return (all < LITTLE && this.#engine.options.maxSubscriptionMemory <= 0) || all < this.limit;
  }

  #refuse({ name }: Account): false {
    this.report(name);
    return false;
  }
}
