/**
 * Keeps the last `max_closed_clients` closed connections for `/connz?state=closed`, and the traffic
 * totals of all closed connections for varz and accstatz. The records count towards their account's
 * cache limit, which also limits long names and subscription lists.
 */
import { DEFAULT_ADVANCED_LIMITS } from "../../core/contract/limits.ts";
import {
  each,
  finish,
  heapBytes,
  KIND_CLIENT,
  IdMap,
  type Account,
  type EvictableCache,
  type ClosedState,
  type Link,
  type Millis,
  type RefusedUser,
  type Subscription,
  type Task,
} from "../../core/index.ts";
import {
  addTraffic,
  NO_TRAFFIC,
  snapshotLink,
  snapshotSubscription,
  subscriptionsOf,
  type ClosedConnections,
  type ClosedTotals,
  type ConnectionSnapshot,
  type SubscriptionSnapshot,
  type Traffic,
} from "../../monitoring/index.ts";

interface AccountTotals {
  all: Traffic;
  leafs: Traffic;
  slowConsumers: number;
}

const NO_TOTALS = { all: NO_TRAFFIC, leafs: NO_TRAFFIC, slowConsumers: 0 };
/** The estimated size of a subscription record, without its strings. */
const SUBSCRIPTION_BYTES = 100;

/** A record in the ring. `snapshot` is null after its account's cache has evicted it. */
interface ClosedRecord {
  snapshot: ConnectionSnapshot | null;
  readonly weight: number;
  readonly of: ClosedOfAccount;
}

/** The connections of one account, oldest first. */
class ClosedOfAccount implements EvictableCache {
  weight = 0;
  readonly account: Account;
  readonly #kept: ClosedRecord[] = [];

  constructor(account: Account) {
    this.account = account;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  add(snapshot: ConnectionSnapshot): ClosedRecord {
    const kept = { snapshot, weight: snapshotSize(snapshot), of: this };
    this.#kept.push(kept);
    this.weight += kept.weight;
    this.account.caches.grew(this, kept.weight);
    return kept;
  }

  age(): number {
    let dropped = 0;
    for (let n = Math.ceil(this.#kept.length / 2); n > 0; n--) dropped += this.#dropOldest();
    return dropped;
  }

  /** Drops `kept`, which is the oldest record in the ring and therefore also in this account. */
  drop(kept: ClosedRecord): void {
    if (kept.snapshot !== null) this.account.caches.shrank(this, this.#dropOldest());
  }

  #dropOldest(): number {
    const oldest = this.#kept.shift();
    if (oldest === undefined) return 0;
    oldest.snapshot = null;
    this.weight -= oldest.weight;
    return oldest.weight;
  }
}

function snapshotSize(one: ConnectionSnapshot): number {
  let weight = heapBytes({ ...one, subscriptions: null }, true);
  for (const { subject, queue, sid } of one.subscriptions) {
    weight += SUBSCRIPTION_BYTES + subject.length + queue.length + sid.length;
  }
  return weight;
}

export class ClosedRing implements ClosedConnections, ClosedTotals {
  clients: Traffic = NO_TRAFFIC;
  leafs: Traffic = NO_TRAFFIC;
  readonly totals: ClosedTotals = this;
  #max: number;
  readonly #later: (work: Task) => void;
  #ring: ClosedRecord[] = [];
  readonly #accounts = new Map<string, AccountTotals>();
  readonly #byAccount = new WeakMap<Account, ClosedOfAccount>();
  /**
   * The names of rejected users and the subscriptions of closing links, until those links close.
   */
  readonly #refused = new IdMap<{ readonly user: string }>();
  readonly #held = new IdMap<{
    readonly subs: readonly SubscriptionSnapshot[];
    readonly bytes: number;
  }>();
  #heldBytes = 0;
  #next = 0;

  /** With `max` of 0 or less, only totals are kept. `later` runs long tasks in slices. */
  constructor(max: number, later: (work: Task) => void = finish) {
    this.#max = max;
    this.#later = later;
  }

  get max(): number {
    return this.#max;
  }

  /** Changes the capacity and drops the oldest records that no longer fit. */
  set max(max: number) {
    if (max === this.#max) return;
    const kept = this.#inOrder();
    const capacity = Math.max(0, max);
    for (const one of kept.splice(0, kept.length - capacity)) one.of.drop(one);
    this.#max = max;
    this.#ring = kept;
    this.#next = kept.length === capacity ? 0 : kept.length;
  }

  /** Oldest first. */
  get entries(): Iterable<ConnectionSnapshot> {
    return snapshots(this.#inOrder());
  }

  #inOrder(): ClosedRecord[] {
    return [...this.#ring.slice(this.#next), ...this.#ring.slice(0, this.#next)];
  }

  account(name: string): AccountTotals {
    return this.#accounts.get(name) ?? NO_TOTALS;
  }

  /** Remembers the user name of a failed login. */
  refused(link: Link, verdict: RefusedUser): void {
    const user = refusedUser(verdict.who);
    if (user !== "") this.#refused.set(link.id, { user });
  }

  /**
   * Saves a link's subscriptions before it drops them. Links can take long to close, so the saved
   * subscriptions are limited to about `maxBytes` in total. Returns false if that limit prevented
   * saving them.
   */
  closing(link: Link, maxBytes = DEFAULT_ADVANCED_LIMITS.endingSubscriptions): boolean {
    if (this.#max <= 0 || link.kind.carriesManyAccounts || (link.subs?.size ?? 0) === 0)
      return true;
    if (this.#held.has(link.id)) return true;
    if (link.state !== "closing" && this.#heldBytes > maxBytes) return false;
    this.#held.set(link.id, { subs: this.#copyOf(link), bytes: link.subscriptionBytes });
    this.#heldBytes += link.subscriptionBytes;
    return true;
  }

  /**
   * Replaces the subscriptions with snapshots in slices. Until then the list holds the originals.
   */
  #copyOf(link: Link): readonly SubscriptionSnapshot[] {
    const subs = [...subscriptionsOf(link)];
    const copies: SubscriptionSnapshot[] = subs;
    this.#later(
      each(subs.keys(), (at) => {
        copies[at] = snapshotSubscription(subs[at] as Subscription);
      }),
    );
    return copies;
  }

  /** Records a closed link. */
  closed(link: Link, reason: ClosedState, now: Millis): void {
    this.#count(link, reason);
    const { subs: subscriptions = [], bytes = 0 } = this.#held.get(link.id) ?? {};
    this.#heldBytes -= bytes;
    const refusedUser = this.#refused.get(link.id)?.user ?? "";
    this.#held.delete(link.id);
    this.#refused.delete(link.id);
    if (this.#max <= 0) return;
    const snapshot = snapshotLink(link, { stop: now, reason, subscriptions, refusedUser });
    const oldest = this.#ring[this.#next];
    oldest?.of.drop(oldest);
    this.#ring[this.#next] = this.#of(link.account).add(snapshot);
    this.#next = (this.#next + 1) % this.#max;
  }

  #of(account: Account): ClosedOfAccount {
    const mine = this.#byAccount.getOrInsertComputed(account, () => new ClosedOfAccount(account));
    return mine;
  }

  #count(link: Link, reason: ClosedState): void {
    const isLeaf = link.kind !== KIND_CLIENT;
    const moved = addTraffic(NO_TRAFFIC, link);
    if (isLeaf) this.leafs = addTraffic(this.leafs, moved);
    else this.clients = addTraffic(this.clients, moved);
    const slow =
      reason === "Slow Consumer (Pending Bytes)" || reason === "Slow Consumer (Write Deadline)";
    if (!slow && moved.inMsgs + moved.outMsgs === 0) return;
    const name = link.account.name;
    const totals = this.#accounts.get(name) ?? { ...NO_TOTALS };
    totals.all = addTraffic(totals.all, moved);
    if (isLeaf) totals.leafs = addTraffic(totals.leafs, moved);
    if (slow) totals.slowConsumers++;
    this.#accounts.set(name, totals);
  }
}

function* snapshots(kept: readonly ClosedRecord[]): Generator<ConnectionSnapshot> {
  for (const { snapshot } of kept) if (snapshot !== null) yield snapshot;
}

/**
 * Extracts the name from a text like ` - User "bob"`. It has Go's quoting, with only simple
 * escapes.
 */
function refusedUser(who: string): string {
  const quoted = /"((?:[^"\\]|\\.)*)"$/.exec(who)?.[1] ?? "";
  return quoted.replace(/\\(["\\])/g, "$1");
}
