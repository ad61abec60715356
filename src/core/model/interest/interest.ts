/**
 * The interest that an account announces to its leaf links. For each key (`subject` or `subject
 * queue`) the table records how much interest there is, where it comes from, and which links know
 * of it.
 *
 * A change marks its key dirty. Dirty keys are announced together, before the next message could
 * overtake them and at the latest at the end of the read chunk. Each link costs one bit per key,
 * not a table of its own. An isolated link gets no interest of other leaf links, so it costs nothing
 * for their keys, and they cost nothing for it.
 *
 * Invariant (checked by the simulator): after `announce`, each link has exactly the keys that a new
 * link would get.
 */
import { type Latin1, latin1Bytes } from "../../bytes/ascii.ts";
import { KIND_CLIENT, KIND_LEAF } from "../link/kinds.ts";
import { type LeafState, mayAnnounceTo } from "../link/leaf-state.ts";
import type { Link, Subscription } from "../link/link.ts";
import type { MemberInterest } from "./member-interest.ts";
import { each, type Task } from "../../contract/task.ts";
import { Slab } from "../../bytes/buffer-pool.ts";
import { hasWildcard } from "../../subject/subject.ts";
import { TextMap } from "../../subject/text-map.ts";
import { KeyedSums } from "../keyed-sums.ts";
import {
  maskOf,
  slotsOf,
  type AnnouncedWeights,
  weightOf,
  withoutAll,
  withWeight,
} from "./announced-weights.ts";
import { effort } from "../../contract/effort.ts";
import { GATEWAY_REPLIES } from "../../subject/gateway-reply.ts";
import type { GatewayInterest } from "./gateway-interest.ts";
import { FEW_ENTRIES, IsolatedInterest, SlotsByAllowList } from "./isolated-interest.ts";
import { parseRule } from "../link/permissions.ts";

const STEPS_A_KEY = 32;

/** Interest in one key, split by where it comes from. */
export class InterestEntry {
  readonly key: string;
  readonly subject: Latin1;
  readonly queue: Latin1;
  /** Whether this is a loop detection subject (`$LDS.`). A queue subscription never is. */
  readonly isLds: boolean;
  /** Our own clients, internal subscriptions and the account's imports and mappings. */
  local = 0;
  /** Interest from leaf links on which this server is the hub (`down`) or the spoke (`up`). */
  down = 0;
  up = 0;
  leaves: KeyedSums<Link> | null = null;
  /** The part of `down` and `up` that comes from importing accounts. */
  imported = 0;
  /**
   * Interest from other cluster members: of their clients, and of their leaf nodes by cluster name.
   */
  near = 0;
  routed: KeyedSums<string> | null = null;
  /** The interest of leaf links, summed by their cluster name. */
  clusters: KeyedSums<string> | null = null;
  /** The weight announced to each link slot; 1 for plain interest. */
  announced: AnnouncedWeights | null = null;
  dirty = false;
  /** The `LS+` line, cached on first use because every new link needs it. */
  line: Slab | null = null;

  constructor(key: string, subject: Latin1, queue: Latin1) {
    this.key = key;
    this.subject = subject;
    this.queue = queue;
    this.isLds = queue === "" && subject.startsWith("$LDS.") && !hasWildcard(subject);
  }

  /** The weight announced to the link in this slot; 0 if none. */
  announcedTo(slot: number): number {
    return weightOf(this.announced, slot);
  }
}

export type Announce = (link: Link, entry: InterestEntry, weight: number) => void;
export type AnnounceFailed = (link: Link, error: unknown) => void;

/** The `LS+` line for `weight`, or `LS-` for 0, without CRLF. */
export function announcementText(entry: InterestEntry, weight: number): Latin1 {
  const suffix = entry.queue === "" || weight === 0 ? entry.key : `${entry.key} ${weight}`;
  return `${weight > 0 ? "LS+" : "LS-"} ${suffix}` as Latin1;
}

export function announcementLine(entry: InterestEntry, weight: number): Slab {
  const plain = entry.queue === "" && weight > 0;
  if (plain && entry.line !== null) return entry.line;
  const slab = new Slab(latin1Bytes(`${announcementText(entry, weight)}\r\n`));
  if (plain) entry.line = slab;
  return slab;
}

export class InterestTable {
  /** The account's own loop detection subject. */
  lds: Latin1;
  /** A dialled link has ended since `lds` was chosen, and its hub may still have its interest. */
  mayEcho = false;
  /** The loop detection entries that are newer than the last `renewLds`; null before the first. */
  #newerLds: WeakSet<InterestEntry> | null = null;
  /** Whether local interest changed since the last announcement. Such changes are never delayed. */
  localChanged = false;
  /** The interest announced to other cluster members; null without a cluster. */
  readonly members: MemberInterest | null;
  /** What other clusters are told. Null without gateways. */
  readonly gateways: GatewayInterest | null;
  readonly #entries = new TextMap<InterestEntry>();
  readonly #dirty: InterestEntry[] = [];
  /** Links by slot; a freed slot is used again. */
  readonly #slots: (Link | null)[] = [];
  /** Freed slots whose bits have not been cleared from all entries yet. */
  readonly #unclean = new Set<number>();
  #isSweeping = false;
  /** The slots of uplinks and of links without isolation, and whether one of them is in `#unclean`. */
  readonly #unisolated = new Set<number>();
  #needsFullSweep = false;
  /**
   * The entries that isolated links may get or have got. The first such link starts the set. All
   * links that wait for it advance one walk, `#unnoted`, which is null once the set is complete.
   */
  #forIsolated: IsolatedInterest<InterestEntry> | null = null;
  #unnoted: Iterator<InterestEntry> | null = null;
  /** By slot, what each isolated link with an allow list knows, while that is little. Its slot needs no sweep. */
  readonly #fewKnown = new Map<number, Set<InterestEntry>>();
  /** The slots that are not in `#unisolated`. Null until the first one. */
  #isolated: SlotsByAllowList | null = null;
  /** The interest of the spools of uplinks (`up`) and of other links. Null without spools. */
  #spooled: Readonly<Record<"up" | "down", KeyedSums<InterestEntry>>> | null = null;
  /** The entry of `withhold`. Any change of its counts may change what some link must know. */
  #withheld: InterestEntry | null = null;
  /**
   * Only leaf links need the interest of cluster members, so counting starts with the first leaf
   * link. `#uncounted` works through the earlier subscriptions in steps, and is null when done.
   */
  #countsRouted = false;
  #uncounted: Iterator<Subscription> | null = null;

  constructor(
    lds: Latin1,
    members: MemberInterest | null,
    gateways: GatewayInterest | null = null,
  ) {
    this.lds = lds;
    this.members = members;
    this.gateways = gateways;
    this.addLocal(lds, "", 1);
    // Leaf nodes send answers with a gateway prefix to whoever subscribes to it.
    if (gateways !== null) this.addLocal(GATEWAY_REPLIES, "", 1);
  }

  get isDirty(): boolean {
    return (
      this.#dirty.length > 0 || this.members?.isDirty === true || this.gateways?.isDirty === true
    );
  }

  get size(): number {
    return this.#entries.size;
  }

  /**
   * Sets the weight that a subscription contributes; 0 removes it. Idempotent. For a shadow
   * subscription, `from` is the link of the original.
   */
  count(sub: Subscription, weight: number, from: Link = sub.link): void {
    const before = Math.abs(sub.counted);
    const delta = weight - before;
    if (delta === 0 || (before === 0 && from.isPassive)) return;
    const patterns = equivalentPatterns(sub, from);
    if (patterns === null) this.#count(sub, sub.subject, weight, delta, from);
    else for (const subject of patterns) this.#count(sub, subject, weight, delta, from);
  }

  #count(sub: Subscription, subject: Latin1, weight: number, delta: number, from: Link): void {
    // Find and mark entries before changing any count, so that an exception leaves `counted`
    // correct.
    const member = this.members?.changing(sub, subject, delta, from) ?? null;
    this.gateways?.count(sub, subject, delta, from);
    if (from.kind.carriesManyAccounts) {
      if (!this.#countsRouted) {
        sub.counted = -weight;
        return;
      }
      const entry = this.#entry(sub.subject, sub.queue);
      this.#mark(entry);
      addRouted(entry, sub.origin, sub.counted < 0 ? weight : delta);
    } else if (from.kind === KIND_LEAF && from !== sub.link)
      this.#addImported(from, subject, sub.queue, delta);
    else if (from.kind === KIND_LEAF) this.#addLeaf(from, sub.subject, sub.queue, delta);
    else this.addLocal(subject, sub.queue, delta);
    if (member !== null) member.weight += delta;
    sub.counted = weight;
  }

  /**
   * Adds (1) or removes (0) the interest of the spool of `sub.link`. It counts as the peer's own,
   * except that isolation does not hide it between an uplink and the other leaf links.
   */
  countSpool(sub: Subscription, weight: 0 | 1): void {
    const entry = this.#entry(sub.subject, "");
    this.#mark(entry);
    const { up, down } = (this.#spooled ??= { up: new KeyedSums(), down: new KeyedSums() });
    (sub.link.leaf?.isUplink === true ? up : down).add(entry, weight - sub.counted);
    this.count(sub, weight);
  }

  /** Adds local interest; a negative `delta` removes it. */
  addLocal(subject: Latin1, queue: Latin1, delta: number): void {
    const entry = this.#entry(subject, queue);
    const local = entry.local + delta;
    // Without leaf links there is nothing to announce, so only update the count.
    if (this.#slots.length === 0) {
      entry.local = local;
      this.#noteForIsolated(entry);
      this.#dropIfEmpty(entry);
      return;
    }
    if (entry.queue !== "" || entry.local <= 0 || local <= 0 || entry === this.#withheld) {
      this.localChanged = true;
      this.#mark(entry);
    }
    entry.local = local;
  }

  /**
   * Replaces the account's loop detection subject. A hub's member keeps a dead link for minutes, and
   * the other members announce that link's subjects back to this server, which looks like a loop.
   * Only a real loop returns the new subject, so the older ones are not passed back to their owners.
   */
  renewLds(lds: Latin1): void {
    this.mayEcho = false;
    this.#newerLds = new WeakSet();
    this.addLocal(this.lds, "", -1);
    this.addLocal((this.lds = lds), "", 1);
  }

  /**
   * Hides one local subscription from a link, or shows it again. Other interest in the subject is
   * still announced. A table can do this for one subject only.
   */
  withhold(leaf: LeafState, subject: Latin1, isWithheld: boolean): void {
    this.#withheld = this.#entry(subject, "");
    leaf.withheld = isWithheld ? this.#withheld : null;
    this.localChanged = true;
    this.#mark(this.#withheld);
  }

  /**
   * Adds interest from a leaf link of an importing account. It is not attributed to the link's
   * cluster, because this account's links to that cluster must learn of it too.
   */
  #addImported({ leaf }: Link, subject: Latin1, queue: Latin1, delta: number): void {
    const entry = this.#entry(subject, queue);
    this.#mark(entry);
    entry.imported += delta;
    if (leaf?.isSpoke === true) entry.up += delta;
    else entry.down += delta;
  }

  /** Adds interest learnt from a leaf link. */
  #addLeaf(link: Link, subject: Latin1, queue: Latin1, delta: number): void {
    const leaf = link.leaf;
    if (leaf === null) return;
    const entry = this.#entry(subject, queue);
    // Plain interest that local clients share is already announced.
    if (entry.queue !== "" || entry.local <= 0 || entry === this.#withheld) this.#mark(entry);
    (entry.leaves ??= new KeyedSums()).add(link, delta);
    if (leaf.isSpoke) entry.up += delta;
    else entry.down += delta;
    if (leaf.remoteCluster !== "")
      (entry.clusters ??= new KeyedSums()).add(leaf.remoteCluster, delta);
  }

  /**
   * Gives a new link a slot. `announceSome` then sends it all interest. `subs` are the account's
   * subscriptions.
   */
  open(link: Link, subs: Iterable<Subscription>): void {
    const leaf = link.leaf;
    if (leaf === null) return;
    if (!this.#countsRouted) {
      this.#countsRouted = true;
      // Without routes and gateways there is no routed interest to count.
      if (this.members !== null || this.gateways !== null)
        this.#uncounted = subs[Symbol.iterator]();
    }
    let free = 0;
    while ((this.#slots[free] ?? null) !== null || this.#unclean.has(free)) free++;
    while (this.#slots.length < free) this.#slots.push(null);
    leaf.slot = free;
    this.#slots[free] = link;
    if (leaf.isolated && !leaf.isUplink) {
      if (this.#forIsolated === null) this.#unnoted = this.entries();
      this.#forIsolated ??= new IsolatedInterest();
      if (leaf.receiveFilter?.hasAllow === true) this.#fewKnown.set(free, new Set());
    } else this.#unisolated.add(free);
    this.#startWalk(leaf);
  }

  #startWalk(leaf: LeafState): void {
    leaf.unannounced = this.#entriesFor(leaf);
    if (this.#unisolated.has(leaf.slot)) return;
    const allow = leaf.receiveFilter?.rules.allow ?? [];
    (this.#isolated ??= new SlotsByAllowList()).set(leaf.slot, allow);
  }

  /** Iterates over the entries that may concern a link, after counting those of cluster members. */
  *#entriesFor(leaf: LeafState): Generator<InterestEntry | null> {
    yield* this.#countRouted();
    if (!leaf.isolated || leaf.isUplink) yield* this.#entries.values();
    else yield* this.#isolatedEntriesFor(leaf);
  }

  *#isolatedEntriesFor({ slot, receiveFilter }: LeafState): Generator<InterestEntry | null> {
    while (this.#unnoted !== null) {
      const next = this.#unnoted.next();
      if (next.done === true) this.#unnoted = null;
      else this.#noteForIsolated(next.value);
      yield null;
    }
    const known = this.#fewKnown.get(slot);
    const allow = receiveFilter?.rules.allow ?? [];
    if (known === undefined || allow.length === 0) yield* this.#forIsolated?.values() ?? [];
    else {
      // After a change of permissions, some of these must be withdrawn.
      yield* known;
      yield* this.#forIsolated?.overlapping(this.#announceable(allow)) ?? [];
    }
  }

  /** The patterns of `#ofLoops`, and those of an allow list. */
  *#announceable(allow: readonly string[]): Generator<Latin1> {
    yield* [this.lds, "$LDS.>" as Latin1, GATEWAY_REPLIES];
    for (const rule of allow) yield parseRule(rule).subject;
  }

  /** Returns whether the entry may concern isolated links. */
  #noteForIsolated(entry: InterestEntry): boolean {
    const entries = this.#forIsolated;
    if (entries === null) return false;
    if (entry.local > 0 || entry.near > 0 || this.#spooled?.up.of(entry)) entries.add(entry);
    else if (entry.announced === null) entries.delete(entry);
    return entries.has(entry);
  }

  *#countRouted(): Generator<null> {
    while (this.#uncounted !== null) {
      const next = this.#uncounted.next();
      if (next.done === true) this.#uncounted = null;
      else if (next.value.counted < 0) {
        const { subject, queue, origin, counted } = next.value;
        addRouted(this.#entry(subject, queue), origin, -counted);
        next.value.counted = -counted;
      }
      yield null;
    }
  }

  /**
   * Restarts the link's walk, so that `announceSome` adds and withdraws interest as now required.
   */
  reconsider({ leaf }: Link): void {
    if (leaf === null || leaf.slot < 0) return;
    leaf.isReannouncing ||= leaf.unannounced === null;
    this.#startWalk(leaf);
  }

  /** Announces up to `limit` more keys to a link. Changes in the meantime go through `announce`. */
  announceSome(link: Link, announce: Announce, limit: number): void {
    const { leaf } = link;
    if (leaf === null || leaf.unannounced === null) return;
    const { unannounced, slot } = leaf;
    // Also limit the work, since long permission lists make each key more expensive.
    const enough = effort.steps + limit * STEPS_A_KEY;
    for (let count = 0; count < limit && effort.steps < enough; count++) {
      const next = unannounced.next();
      if (next.done === true) {
        leaf.unannounced = null;
        return;
      }
      if (next.value !== null) this.#announceTo(link, slot, next.value, announce);
    }
  }

  /**
   * Removes a link. Returns a task that clears its slot, or null if none is needed or one is
   * running.
   */
  close(link: Link): Task | null {
    const slot = link.leaf?.slot ?? -1;
    if (slot < 0 || this.#slots[slot] !== link) return null;
    this.#slots[slot] = null;
    this.#isolated?.delete(slot);
    while (this.#slots.length > 0 && this.#slots.at(-1) === null) this.#slots.pop();
    if (link.leaf !== null) {
      this.mayEcho ||= link.leaf.solicited;
      link.leaf.slot = -1;
      link.leaf.announced = 0;
      link.leaf.unannounced = null;
    }
    for (const entry of this.#fewKnown.get(slot) ?? [])
      entry.announced = withWeight(entry.announced, slot, 0);
    if (this.#fewKnown.delete(slot)) return null;
    this.#unclean.add(slot);
    if (this.#unisolated.delete(slot)) this.#needsFullSweep = true;
    if (this.#isSweeping) return null;
    this.#isSweeping = true;
    return this.#sweep();
  }

  /** Clears freed slots. One pass serves all links that closed before it began. */
  *#sweep(): Task {
    try {
      while (this.#unclean.size > 0) {
        // Finish the paused iterator first: it keeps alive every table that its Map has outgrown.
        yield* each(this.#countRouted(), () => {});
        const slots = [...this.#unclean];
        const mask = maskOf(slots);
        const entries = (this.#needsFullSweep ? null : this.#forIsolated) ?? this.#entries;
        this.#needsFullSweep = false;
        yield* each(entries.values(), (entry) => {
          entry.announced = withoutAll(entry.announced, mask);
        });
        for (const slot of slots) this.#unclean.delete(slot);
      }
    } finally {
      this.#isSweeping = false;
    }
  }

  /**
   * Sends the changes since the last call to all links. A failure on one link does not affect
   * others.
   */
  announce(announce: Announce, failed: AnnounceFailed): void {
    const dirty = this.#dirty;
    this.localChanged = false;
    for (let i = 0; i < dirty.length; i++) {
      const entry = dirty[i] as InterestEntry;
      entry.dirty = false;
      if (isEmpty(entry)) {
        // A stopping hub withdraws subjects for each device, which only that device was told.
        for (const slot of slotsOf(entry.announced))
          this.#announceAt(slot, entry, announce, failed);
      } else if (this.#forIsolated === null || this.#noteForIsolated(entry)) {
        for (const slot of this.#slotsFor(entry)) this.#announceAt(slot, entry, announce, failed);
      } else for (const slot of this.#unisolated) this.#announceAt(slot, entry, announce, failed);
      this.#dropIfEmpty(entry);
    }
    dirty.length = 0;
  }

  /** The slots that know the entry or may have to. Loop detection and gateways ignore permissions. */
  #slotsFor({ subject, announced }: InterestEntry): Iterable<number> {
    const isForAll = subject.startsWith("$LDS.") || subject === GATEWAY_REPLIES;
    const slots = isForAll ? null : this.#isolated?.overlapping(subject);
    if (!slots) return this.#slots.keys();
    for (const slot of slotsOf(announced)) slots.add(slot);
    return [...this.#unisolated, ...slots];
  }

  /** The weight that the link should know for a key; 0 if none. */
  wanted(link: Link, entry: InterestEntry): number {
    const leaf = link.leaf;
    if (leaf === null) return 0;
    let n = leaf.withheld === entry ? entry.local - 1 : entry.local;
    if (!leaf.isSpoke)
      n += entry.near + (entry.routed === null ? 0 : routedFor(leaf, entry.routed));
    if (!leaf.isolated) {
      // Interest from one hub is not announced to another hub, except for loop detection.
      const includesUp = entry.isLds ? !this.#isEcho(entry, link) : !leaf.isSpoke;
      n += entry.down + (includesUp ? entry.up : 0);
      if (leaf.remoteCluster !== "") {
        n -= includesUp
          ? (entry.clusters?.of(leaf.remoteCluster) ?? 0)
          : this.#downOfCluster(entry, leaf.remoteCluster);
      } else if (!leaf.isSpoke || includesUp) n -= entry.leaves?.of(link) ?? 0;
    } else n += this.#spooled?.[leaf.isUplink ? "down" : "up"].of(entry) ?? 0;
    if (n > 0 && !mayAnnounceTo(leaf, entry.subject)) n = this.#ofLoops(entry, n);
    if (n <= 0) return 0;
    return entry.queue === "" ? 1 : n;
  }

  *entries(): IterableIterator<InterestEntry> {
    yield* this.#entries.values();
  }

  /** Whether a loop detection subject came from `to`, and an ended link may have spread it. */
  #isEcho(entry: InterestEntry, to: Link): boolean {
    return this.#newerLds?.has(entry) === false && (entry.leaves?.of(to) ?? 0) > 0;
  }

  #downOfCluster(entry: InterestEntry, cluster: string): number {
    let sum = 0;
    if (entry.leaves === null) return 0;
    for (const [link, n] of entry.leaves) {
      if (link.leaf !== null && !link.leaf.isSpoke && link.leaf.remoteCluster === cluster) sum += n;
    }
    return sum;
  }

  /**
   * The interest to announce although permissions deny it: only servers' loop detection subjects.
   */
  #ofLoops(entry: InterestEntry, n: number): number {
    if (entry.subject === this.lds) return 1;
    if (entry.subject === GATEWAY_REPLIES && this.gateways !== null) return 1;
    return entry.isLds ? n - entry.local : 0;
  }

  #announceAt(
    slot: number,
    entry: InterestEntry,
    announce: Announce,
    failed: AnnounceFailed,
  ): void {
    const link = this.#slots[slot] ?? null;
    if (link === null) return;
    try {
      this.#announceTo(link, slot, entry, announce);
    } catch (error) {
      failed(link, error);
    }
  }

  #announceTo(link: Link, slot: number, entry: InterestEntry, announce: Announce): void {
    const had = entry.announcedTo(slot);
    const want = this.wanted(link, entry);
    if (had === want) return;
    const known = this.#fewKnown.get(slot);
    if (want === 0) known?.delete(entry);
    else if (known !== undefined && known.add(entry).size > FEW_ENTRIES)
      this.#fewKnown.delete(slot);
    entry.announced = withWeight(entry.announced, slot, want);
    if (link.leaf !== null) link.leaf.announced += Number(want > 0) - Number(had > 0);
    announce(link, entry, want);
  }

  #entry(subject: Latin1, queue: Latin1): InterestEntry {
    const key = queue === "" ? subject : `${subject} ${queue}`;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#entries.add(key, (entry = new InterestEntry(key, subject, queue)));
      if (entry.isLds) this.#newerLds?.add(entry);
    }
    return entry;
  }

  #mark(entry: InterestEntry): void {
    if (entry.dirty) return;
    this.#dirty.push(entry);
    entry.dirty = true;
  }

  #dropIfEmpty(entry: InterestEntry): void {
    if (entry.dirty || !isEmpty(entry)) return;
    this.#entries.delete(entry.key);
    this.#forIsolated?.delete(entry);
  }
}

function isEmpty({ local, near, imported, routed, leaves }: InterestEntry): boolean {
  if (local > 0 || near > 0 || imported > 0) return false;
  return routed?.isEmpty !== false && leaves?.isEmpty !== false;
}

/** Adds interest announced by another cluster member. */
function addRouted(entry: InterestEntry, origin: string, delta: number): void {
  if (origin === "") entry.near += delta;
  else (entry.routed ??= new KeyedSums()).add(origin, delta);
}

/** The interest of leaf nodes behind other members, without that of this link's own cluster. */
function routedFor(leaf: LeafState, routed: KeyedSums<string>): number {
  let n = 0;
  if (!leaf.isolated)
    for (const [origin, weight] of routed) if (origin !== leaf.remoteCluster) n += weight;
  return n;
}

const UNDERSCORE = 95;

/**
 * A server that announces a reply block or the gateway prefix receives matching messages regardless
 * of their senders' permissions (`routing/replies/reply-prefixes.ts`). If anyone else subscribes to
 * such a pattern, this returns equivalent patterns to announce instead; otherwise null.
 */
function equivalentPatterns(
  { subject, queue, link }: Subscription,
  from: Link,
): readonly Latin1[] | null {
  if (subject.charCodeAt(0) !== UNDERSCORE || queue !== "") return null;
  if (from.kind !== KIND_CLIENT && from === link) return null;
  if (!/^(?:_R_\.\w{6}|_GR_)\.>$/.test(subject)) return null;
  return [subject.replace(">", "*"), subject.replace(">", "*.>")] as Latin1[];
}
