/**
 * The interest that an account announces to other cluster members: that of local clients (origin
 * "") and that of leaf nodes, by their cluster name. Interest from members or from a hub is left
 * out, because every member receives it directly.
 *
 * All members get the same announcements, so one number per key records what they know.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import { utf8ToLatin1 } from "../../bytes/ascii.ts";
import { TextMap } from "../../subject/text-map.ts";
import type { Link, Subscription } from "../link/link.ts";

/** The origin of leaf nodes that belong to no cluster. */
export const NO_CLUSTER = "_";
/**
 * The origin of queue members behind isolated links. Other servers must not choose them for a leaf
 * node's message, because this server would drop it. nats-server reads it as a cluster name.
 */
export const ISOLATED = "_isolated";

export interface MemberEntry {
  /** "", the cluster of a leaf node, `NO_CLUSTER` or `ISOLATED`. */
  readonly origin: Latin1;
  readonly subject: Latin1;
  /** "" for plain interest. */
  readonly queue: Latin1;
  weight: number;
  /** The weight last announced; 1 for plain interest. */
  announced: number;
  isDirty: boolean;
}

function originOf({ link, queue }: Subscription, from: Link): Latin1 {
  if (from.leaf === null) return "";
  if (queue !== "" && from.leaf.isolated) return utf8ToLatin1(ISOLATED);
  // Imported interest has no origin cluster, since this account's links to that cluster need it too.
  return utf8ToLatin1((from === link && from.leaf.remoteCluster) || NO_CLUSTER);
}

export class MemberInterest {
  readonly #byOrigin = new Map<Latin1, TextMap<MemberEntry>>([["", new TextMap()]]);
  readonly #dirty: MemberEntry[] = [];

  get isDirty(): boolean {
    return this.#dirty.length > 0;
  }

  /** The number of origins: leaf clusters with interest, plus one for local clients. */
  get origins(): number {
    return this.#byOrigin.size;
  }

  /**
   * Returns the entry for `sub`, marked dirty if `delta` changes it. The caller then adds `delta`.
   * Returns null if this interest is not announced to members.
   */
  changing(sub: Subscription, subject: Latin1, delta: number, from: Link): MemberEntry | null {
    if (!from.kind.isAnnouncedToCluster) return null;
    if (from.leaf?.isSpoke === true || sub.receiver?.isLocal === true) return null;
    const entry = this.#entry(originOf(sub, from), subject, sub.queue);
    if (entry.isDirty || wanted(entry, delta) === entry.announced) return entry;
    this.#dirty.push(entry);
    entry.isDirty = true;
    return entry;
  }

  /** Calls `send` for each key whose announced weight must change. */
  announce(send: (entry: MemberEntry, weight: number) => void): void {
    for (const entry of this.#dirty) {
      entry.isDirty = false;
      const weight = wanted(entry, 0);
      if (weight !== entry.announced) {
        send(entry, weight);
        entry.announced = weight;
      }
      if (entry.weight === 0) this.#forget(entry);
    }
    this.#dirty.length = 0;
  }

  /** Deletes an entry, and its origin once empty, because leaf nodes can invent cluster names. */
  #forget(entry: MemberEntry): void {
    const entries = this.#byOrigin.get(entry.origin);
    entries?.delete(keyOf(entry));
    if (entries?.size === 0 && entry.origin !== "") this.#byOrigin.delete(entry.origin);
  }

  /** The entries that members currently know of. */
  *announced(): IterableIterator<MemberEntry> {
    for (const entries of this.#byOrigin.values())
      for (const entry of entries.values()) if (entry.announced > 0) yield entry;
  }

  /** The total announced weight of a key over the origins that `isMerged` selects. */
  announcedWeight(key: MemberEntry, isMerged: (origin: Latin1) => boolean): number {
    let sum = 0;
    for (const [origin, entries] of this.#byOrigin)
      if (isMerged(origin)) sum += entries.get(keyOf(key))?.announced ?? 0;
    return sum;
  }

  #entry(origin: Latin1, subject: Latin1, queue: Latin1): MemberEntry {
    let entries = this.#byOrigin.get(origin);
    if (entries === undefined) this.#byOrigin.set(origin, (entries = new TextMap()));
    const key = keyOf({ subject, queue });
    let entry = entries.get(key);
    if (entry === undefined) {
      entry = { origin, subject, queue, weight: 0, announced: 0, isDirty: false };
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
