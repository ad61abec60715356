/**
 * Enforces `max_subscription_memory`. A limit on the count would not protect the heap: a pattern
 * needs a trie node per token, and a subscription has a shadow for each matching stream import.
 *
 * What a link may hold shrinks with the free memory. One link stops at 4/5 of what others leave and
 * one account at 8/9, so small users still find room.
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
/** A link and its account together may hold this many times the free memory. */
export const TIMES_FREE = 8;
/**
 * The default limit as a fraction of the heap, for subscriptions and separately for connections.
 */
const HEAP_PART = 1 / 3;
/** Usage below this fits any heap, so most servers never need to query the heap size. */
export const ALWAYS_FITS = 1024 * 1024;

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

  /** Adds `bytes` to the account's charge. */
  count(account: Account, bytes: number): void {
    account.subscriptionBytes += bytes;
    this.charge(bytes);
  }

  /**
   * Whether the link may add a subscription, or `more` bytes, in this account. Reports the limit if
   * not.
   */
  admits(link: Link, account: Account, more = 0): boolean {
    if (this.#hasShare(link, account, more)) return true;
    if (this.leaving === 0) return this.#refuse(account);
    // A reconnecting link must not be refused because its old subscriptions are still being
    // removed. Admit this one, and pause the link until there is room.
    if (!this.admitsChange(account, more)) return false;
    this.#engine.scheduler.jobs.addFor(link, this.#wait(link, account));
    return true;
  }

  /**
   * Like `admits`, for existing subscriptions when imports or permissions change. The threshold is
   * higher, so that what already works keeps working.
   */
  admitsChange(account: Account, more = 0): boolean {
    const spare = (account.subscriptionBytes + more) / TIMES_FREE ** 2;
    return this.#hasRoom(more + spare) || this.#refuse(account);
  }

  *#wait(link: Link, account: Account): Task {
    while (this.leaving > 0 && isOpen(link) && !this.#hasShare(link, account, 0)) yield;
  }

  #hasShare(link: Link, account: Account, more: number): boolean {
    // A route carries many accounts, so it has no per-link share.
    const own = link.kind.carriesManyAccounts ? 0 : link.subscriptionBytes;
    return this.#hasRoom(more + (own + account.subscriptionBytes + 2 * more) / TIMES_FREE);
  }

  #hasRoom(bytes: number): boolean {
    const all = this.used + bytes;
    return (
      (all < ALWAYS_FITS && this.#engine.options.maxSubscriptionMemory <= 0) || all < this.limit
    );
  }

  #refuse({ name }: Account): false {
    this.report(name);
    return false;
  }
}
