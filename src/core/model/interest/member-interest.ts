/**
 * What one account tells the other members of the cluster: interest of our clients (origin "") and of the leaf nodes
 * behind us, apart by the cluster that they come from. Interest learnt from members, or from a hub of ours, is none of it:
 * every member hears of that itself.
 *
 * All members are told the same, so one number a key says what they know; a new one is told what the others know.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import { utf8ToLatin1 } from "../../bytes/ascii.ts";
import { TextMap } from "../../subject/text-map.ts";
import type { Link, Subscription } from "../link/link.ts";

/** Stands for leaf nodes that are of no cluster. */
export const NO_CLUSTER = "_";

export interface MemberEntry {
  /** "", the cluster of a leaf node, or `NO_CLUSTER`. */
  readonly origin: Latin1;
  readonly subject: Latin1;
  /** "" for plain interest. */
  readonly queue: Latin1;
  weight: number;
  /** What members know; plain interest: 1. */
  told: number;
  isDirty: boolean;
}

export class MemberInterest {
  readonly #byOrigin = new Map<Latin1, TextMap<MemberEntry>>([["", new TextMap()]]);
  readonly #dirty: MemberEntry[] = [];

  get isDirty(): boolean {
    return this.#dirty.length > 0;
  }

  /** Clusters of leaf nodes that want something, and our clients. */
  get origins(): number {
    return this.#byOrigin.size;
  }

  /** The entry of `sub`, as `subject`, behind the link `from`, to whose weight the caller adds `delta`; null: members do not hear of it. */
  changing(sub: Subscription, subject: Latin1, delta: number, from: Link): MemberEntry | null {
    if (!from.kind.isAnnouncedToCluster) return null;
    if (from.leaf?.isSpoke === true || sub.receiver?.isLocal === true) return null;
    // Interest that comes through an import is news also to the links of its own cluster in this account.
    const cluster = from === sub.link ? from.leaf?.remoteCluster : "";
    const origin = from.leaf === null ? "" : utf8ToLatin1(cluster || NO_CLUSTER);
    const entry = this.#entry(origin, subject, sub.queue);
    if (entry.isDirty || wanted(entry, delta) === entry.told) return entry;
    this.#dirty.push(entry);
    entry.isDirty = true;
    return entry;
  }

  /** Calls `tell` for each key of which members are to know something else than before. */
  announce(tell: (entry: MemberEntry, weight: number) => void): void {
    for (const entry of this.#dirty) {
      entry.isDirty = false;
      const weight = wanted(entry, 0);
      if (weight !== entry.told) {
        tell(entry, weight);
        entry.told = weight;
      }
      if (entry.weight === 0) this.#forget(entry);
    }
    this.#dirty.length = 0;
  }

  /** Leaf nodes choose the names of their clusters: nothing is kept of one that wants nothing. */
  #forget(entry: MemberEntry): void {
    const entries = this.#byOrigin.get(entry.origin);
    entries?.delete(keyOf(entry));
    if (entries?.size === 0 && entry.origin !== "") this.#byOrigin.delete(entry.origin);
  }

  /** What the members know. */
  *told(): IterableIterator<MemberEntry> {
    for (const entries of this.#byOrigin.values())
      for (const entry of entries.values()) if (entry.told > 0) yield entry;
  }

  /** What members know of a key in all the origins that `isMerged` names. */
  toldOf(key: MemberEntry, isMerged: (origin: Latin1) => boolean): number {
    let sum = 0;
    for (const [origin, entries] of this.#byOrigin)
      if (isMerged(origin)) sum += entries.get(keyOf(key))?.told ?? 0;
    return sum;
  }

  #entry(origin: Latin1, subject: Latin1, queue: Latin1): MemberEntry {
    let entries = this.#byOrigin.get(origin);
    if (entries === undefined) this.#byOrigin.set(origin, (entries = new TextMap()));
    const key = keyOf({ subject, queue });
    let entry = entries.get(key);
    if (entry === undefined) {
      entry = { origin, subject, queue, weight: 0, told: 0, isDirty: false };
      entries.add(key, entry);
    }
    return entry;
  }
}

function keyOf({ subject, queue }: { readonly subject: Latin1; readonly queue: Latin1 }): string {
  return queue === "" ? subject : `${subject} ${queue}`;
}

function wanted({ weight, queue }: MemberEntry, more: number): number {
  return queue === "" ? Math.min(weight + more, 1) : weight + more;
}
