/**
 * The interest that one account announces to other clusters: that of the whole local cluster and
 * its leaf nodes. All inbound gateways are told the same, and queue groups carry no weight.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import { TextMap } from "../../subject/text-map.ts";
import { KIND_GATEWAY } from "../link/kinds.ts";
import type { Link, Subscription } from "../link/link.ts";

/** For this long after a subscription is made, other clusters may not know of it. */
export const PROPAGATION_TIME: Millis = 2000;
/** Subscriptions made within this time share one timestamp. */
const BATCH_TIME: Millis = 100;

export interface GatewayEntry {
  /** `subject` or `subject queue`. */
  readonly key: string;
  readonly isQueue: boolean;
  weight: number;
  isAnnounced: boolean;
  isDirty: boolean;
}

export class GatewayInterest {
  readonly #entries = new TextMap<GatewayEntry>();
  readonly #dirty: GatewayEntry[] = [];
  /** The first subscription id of each recent batch, oldest first. */
  readonly #batches: { readonly at: Millis; readonly firstId: number }[] = [];

  get isDirty(): boolean {
    return this.#dirty.length > 0;
  }

  /** Adds `delta` to the interest of `sub`, announced as `subject`, which is behind `from`. */
  count(sub: Subscription, subject: Latin1, delta: number, from: Link): void {
    if (from.kind === KIND_GATEWAY || from.leaf?.isSpoke === true) return;
    // Each cluster resolves its own service imports.
    if (sub.receiver?.isLocal === true) return;
    const isQueue = sub.queue !== "";
    const key = isQueue ? `${subject} ${sub.queue}` : subject;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      entry = { key, isQueue, weight: 0, isAnnounced: false, isDirty: false };
      this.#entries.add(key, entry);
    }
    entry.weight += delta;
    if (entry.isDirty || entry.weight > 0 === entry.isAnnounced) return;
    entry.isDirty = true;
    this.#dirty.push(entry);
  }

  /** Calls `tell` for each entry whose `isAnnounced` has changed. */
  announce(tell: (entry: GatewayEntry) => void): void {
    for (const entry of this.#dirty.splice(0)) {
      entry.isDirty = false;
      if (entry.weight <= 0) this.#entries.delete(entry.key);
      if (entry.weight > 0 === entry.isAnnounced) continue;
      entry.isAnnounced = !entry.isAnnounced;
      tell(entry);
    }
  }

  entries(): IterableIterator<GatewayEntry> {
    return this.#entries.values();
  }

  /** Notes the time of a new subscription. Subscription ids only grow. */
  subscribed({ id, link }: Subscription, now: Millis): void {
    if (link.kind.carriesManyAccounts) return;
    this.#expire(now);
    const last = this.#batches.at(-1);
    if (last === undefined || now - last.at >= BATCH_TIME)
      this.#batches.push({ at: now, firstId: id });
  }

  /** The lowest id of a subscription that other clusters may not know yet; Infinity if none. */
  firstRecentId(now: Millis): number {
    this.#expire(now);
    return this.#batches[0]?.firstId ?? Infinity;
  }

  #expire(now: Millis): void {
    const batches = this.#batches;
    while (now - (batches[0]?.at ?? now) > PROPAGATION_TIME + BATCH_TIME) batches.shift();
  }
}
