/**
 * A round-robin queue. Items wait in arrival order under a key (an account, a user, an address),
 * and the keys take turns, so a key with many items cannot delay the others.
 */
import { type Place, LinkedQueue } from "./linked-queue.ts";

/** The items of one key. */
interface Lane<K, T> {
  readonly key: K;
  readonly items: LinkedQueue<T>;
  size: number;
}

/** An item can be queued only once. Adding, removing and rotating take constant time. */
export class FairQueue<K, T> {
  /** The lane that is served next comes first. Empty lanes are removed. */
  readonly #order = new LinkedQueue<Lane<K, T>>();
  readonly #lanes = new Map<K, Place<Lane<K, T>>>();
  readonly #entries = new Map<T, { readonly lane: Lane<K, T>; readonly place: Place<T> }>();

  /** The number of items under all keys. */
  get size(): number {
    return this.#entries.size;
  }

  /** The key that is served next. */
  get firstKey(): K | undefined {
    return this.#order.oldest?.key;
  }

  /** The key that is served last. */
  get lastKey(): K | undefined {
    return this.#order.newest?.key;
  }

  has(key: K): boolean {
    return this.#lanes.has(key);
  }

  sizeOf(key: K): number {
    return this.#lanes.get(key)?.item.size ?? 0;
  }

  /** The keys that have items, in the order in which they are served. */
  keys(): K[] {
    return [...this.#order].map(({ key }) => key);
  }

  /** A copy of the items of one key, oldest first. */
  itemsOf(key: K): T[] {
    return [...(this.#lanes.get(key)?.item.items ?? [])];
  }

  /** Appends an item to its key. A new key is served last. A queued item keeps its place. */
  add(key: K, item: T): void {
    if (this.#entries.has(item)) return;
    let lane = this.#lanes.get(key)?.item;
    if (lane === undefined) {
      lane = { key, items: new LinkedQueue(), size: 0 };
      this.#lanes.set(key, this.#order.add(lane));
    }
    lane.size++;
    this.#entries.set(item, { lane, place: lane.items.add(item) });
  }

  /** Removes an item, if it is queued. Its key keeps its turn. */
  delete(item: T): void {
    const entry = this.#entries.get(item);
    if (entry === undefined) return;
    const { lane, place } = entry;
    this.#entries.delete(item);
    lane.items.remove(place);
    if (--lane.size === 0) this.#removeLane(lane.key);
  }

  /** The item that `shift` would return. */
  peek(): T | undefined {
    return this.#order.oldest?.items.oldest;
  }

  /** Removes the oldest item of the first key, and moves that key to the back. */
  shift(): T | undefined {
    const lane = this.#order.oldest;
    const item = lane?.items.oldest;
    if (lane === undefined || item === undefined) return undefined;
    this.delete(item);
    this.rotate(lane.key);
    return item;
  }

  /** Moves a key to the back. */
  rotate(key: K): void {
    const lane = this.#removeLane(key);
    if (lane !== undefined) this.#lanes.set(key, this.#order.add(lane));
  }

  clear(): void {
    for (const item of this.#entries.keys()) this.delete(item);
  }

  #removeLane(key: K): Lane<K, T> | undefined {
    const place = this.#lanes.get(key);
    if (place === undefined) return undefined;
    this.#lanes.delete(key);
    this.#order.remove(place);
    return place.item;
  }
}
