/**
 * What the leaf links of one account announce to each other: for every key (`subject` or `subject queue`) how
 * much interest there is, from whom, and to which links it has been announced.
 *
 * Changes mark a key; marked keys are announced together, before the next message could overtake them and at
 * the latest at the end of the read chunk. Whether a link has a key announced is a bit per link, so that a
 * thousand links cost a thousand bits a key and not a thousand tables.
 *
 * Invariant (checked by the simulator): after `announce`, each link has exactly the keys a fresh link would get.
 */
import { type Latin1, latin1Bytes } from "../../bytes/ascii.ts";
import { KIND_CLIENT, KIND_LEAF, KIND_ROUTE } from "../link/kinds.ts";
import { type LeafState, mayBeTold } from "../link/leaf-state.ts";
import type { Link, Subscription } from "../link/link.ts";
import type { MemberInterest } from "./member-interest.ts";
import { each, type Task } from "../../contract/task.ts";
import { Slab } from "../../bytes/buffer-pool.ts";
import { hasWildcard } from "../../subject/subject.ts";
import { TextMap } from "../../subject/text-map.ts";
import { KeyedSums } from "../keyed-sums.ts";
import {
  maskOf,
  type AnnouncedWeights,
  toldTo,
  withoutAll,
  withTold,
} from "./announced-weights.ts";
import { effort } from "../../contract/effort.ts";

const STEPS_A_KEY = 32;

/** Interest in one key, split by where it comes from. */
export class InterestEntry {
  readonly key: string;
  readonly subject: Latin1;
  readonly queue: Latin1;
  /** Finds loops between servers; a queue group's interest does not. */
  readonly isLds: boolean;
  /** Our own clients, internal subscriptions and the account's imports and mappings. */
  local = 0;
  /** Through leaf links of which we are the hub, and of which we are the spoke. */
  down = 0;
  up = 0;
  leaves: KeyedSums<Link> | null = null;
  /** The part of `down` and `up` that importing accounts have. */
  imported = 0;
  /** Told by other members of the cluster: for their clients, and for leaf nodes of these clusters. */
  near = 0;
  routed: KeyedSums<string> | null = null;
  /** Sums of the links with a cluster name. */
  clusters: KeyedSums<string> | null = null;
  /** By slot of the link: what was announced (plain: 1). */
  announced: AnnouncedWeights | null = null;
  dirty = false;
  /** `LS+ subject CRLF`, made when first needed: a snapshot for a thousand links needs it a thousand times. */
  line: Slab | null = null;

  constructor(key: string, subject: Latin1, queue: Latin1) {
    this.key = key;
    this.subject = subject;
    this.queue = queue;
    this.isLds = queue === "" && subject.startsWith("$LDS.") && !hasWildcard(subject);
  }

  /** The weight that the link with this slot knows of; 0 = none. */
  announcedTo(slot: number): number {
    return toldTo(this.announced, slot);
  }
}

export type Announce = (link: Link, entry: InterestEntry, weight: number) => void;
export type AnnounceFailed = (link: Link, error: unknown) => void;

/** The `LS+` or `LS-` line that tells of `weight` (0 = none any more), without its CRLF. */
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
  /** The account's own subject that finds loops. */
  readonly #lds: Latin1;
  /** Since the last announcement our own clients changed something: that is told at once. */
  localChanged = false;
  /** What other members of the cluster are told; null: there is no cluster. */
  readonly members: MemberInterest | null;
  readonly #entries = new TextMap<InterestEntry>();
  readonly #dirty: InterestEntry[] = [];
  /** Links by slot; a freed slot is used again. */
  readonly #slots: (Link | null)[] = [];
  /** Freed, but entries still have what was announced there. */
  readonly #unclean = new Set<number>();
  #isSweeping = false;
  /**
   * What other members tell is for leaf links to hear: it is counted from the first of them on. What was told before is
   * counted little by little; null once all is.
   */
  #countsRouted = false;
  #uncounted: Iterator<Subscription> | null = null;

  constructor(lds: Latin1, members: MemberInterest | null) {
    this.#lds = lds;
    this.members = members;
    this.addLocal(lds, "", 1);
  }

  get isDirty(): boolean {
    return this.#dirty.length > 0 || this.members?.isDirty === true;
  }

  get size(): number {
    return this.#entries.size;
  }

  /**
   * A subscription adds `weight` to the interest in its subject from now on; 0 takes it back. Said twice it counts
   * once. `from`: the link behind which the interest is, where the subscription stands for another one.
   */
  count(sub: Subscription, weight: number, from: Link = sub.link): void {
    const before = Math.abs(sub.counted);
    const delta = weight - before;
    if (delta === 0) return;
    const disguises = disguisesOf(sub, from);
    if (disguises === null) this.#count(sub, sub.subject, weight, delta, from);
    else for (const subject of disguises) this.#count(sub, subject, weight, delta, from);
  }

  #count(sub: Subscription, subject: Latin1, weight: number, delta: number, from: Link): void {
    // Entries are found and marked before any number changes: an error on the way leaves `counted` true.
    const member = this.members?.changing(sub, subject, delta, from) ?? null;
    if (from.kind === KIND_ROUTE) {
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

  /** Adds (or, negative, takes off) interest of our own. */
  addLocal(subject: Latin1, queue: Latin1, delta: number): void {
    const entry = this.#entry(subject, queue);
    const local = entry.local + delta;
    // With no leaf link there is nobody to tell; the count alone matters.
    if (this.#slots.length === 0) {
      entry.local = local;
      this.#dropIfEmpty(entry);
      return;
    }
    if (entry.queue !== "" || entry.local <= 0 || local <= 0) {
      this.localChanged = true;
      this.#mark(entry);
    }
    entry.local = local;
  }

  /**
   * Interest behind a leaf link of an account that imports from this one. Its cluster does not count: links of this
   * account to the same cluster have not heard of it.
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
    // Our own clients' plain interest stands announced already, whatever other leaves add to it.
    if (entry.queue !== "" || entry.local <= 0) this.#mark(entry);
    (entry.leaves ??= new KeyedSums()).add(link, delta);
    if (leaf.isSpoke) entry.up += delta;
    else entry.down += delta;
    if (leaf.remoteCluster !== "")
      (entry.clusters ??= new KeyedSums()).add(leaf.remoteCluster, delta);
  }

  /** Gives a link its slot; `tellSome` then tells it of the whole account, whose subscriptions are `subs`. */
  open(link: Link, subs: Iterable<Subscription>): void {
    const leaf = link.leaf;
    if (leaf === null) return;
    if (!this.#countsRouted) {
      this.#countsRouted = true;
      // Without a cluster nobody else tells us anything.
      if (this.members !== null) this.#uncounted = subs[Symbol.iterator]();
    }
    let free = 0;
    while ((this.#slots[free] ?? null) !== null || this.#unclean.has(free)) free++;
    while (this.#slots.length < free) this.#slots.push(null);
    leaf.slot = free;
    this.#slots[free] = link;
    leaf.untold = this.#all();
  }

  /** First of all what other members told has to be counted. */
  *#all(): Generator<InterestEntry | null> {
    yield* this.#countRouted();
    yield* this.#entries.values();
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

  /** `tellSome` tells the link what it should know now, or takes back what it should not. */
  reconsider({ leaf }: Link): void {
    if (leaf === null || leaf.slot < 0) return;
    leaf.isToldAgain ||= leaf.untold === null;
    leaf.untold = this.#all();
  }

  /** Tells a link of `most` more keys. What changes in the meantime is told with all other changes. */
  tellSome(link: Link, announce: Announce, most: number): void {
    const { leaf } = link;
    if (leaf === null || leaf.untold === null) return;
    const { untold, slot } = leaf;
    // Long lists of permissions make a key cost more.
    const enough = effort.steps + most * STEPS_A_KEY;
    for (let told = 0; told < most && effort.steps < enough; told++) {
      const next = untold.next();
      if (next.done === true) {
        leaf.untold = null;
        return;
      }
      if (next.value !== null) this.#tell(link, slot, next.value, announce);
    }
  }

  /** Takes away a link at once. What is returned makes the entries forget it; null if such work is under way, or not needed. */
  close(link: Link): Task | null {
    const slot = link.leaf?.slot ?? -1;
    if (slot < 0 || this.#slots[slot] !== link) return null;
    this.#slots[slot] = null;
    while (this.#slots.length > 0 && this.#slots.at(-1) === null) this.#slots.pop();
    if (link.leaf !== null) {
      link.leaf.slot = -1;
      link.leaf.announced = 0;
      link.leaf.untold = null;
    }
    this.#unclean.add(slot);
    if (this.#isSweeping) return null;
    this.#isSweeping = true;
    return this.#sweep();
  }

  /** One walk serves all links that left before it began, however fast they come and go. */
  *#sweep(): Task {
    try {
      while (this.#unclean.size > 0) {
        // An iterator that rests keeps every table that its Map outgrows.
        yield* each(this.#countRouted(), () => {});
        const slots = [...this.#unclean];
        const mask = maskOf(slots);
        yield* each(this.#entries.values(), (entry) => {
          entry.announced = withoutAll(entry.announced, mask);
        });
        for (const slot of slots) this.#unclean.delete(slot);
      }
    } finally {
      this.#isSweeping = false;
    }
  }

  /** Tells every link what changed since the last call; a link that cannot be told keeps nothing from the others. */
  announce(announce: Announce, failed: AnnounceFailed): void {
    const dirty = this.#dirty;
    this.localChanged = false;
    for (let i = 0; i < dirty.length; i++) {
      const entry = dirty[i] as InterestEntry;
      entry.dirty = false;
      for (let slot = 0; slot < this.#slots.length; slot++) {
        const link = this.#slots[slot] ?? null;
        if (link === null) continue;
        try {
          this.#tell(link, slot, entry, announce);
        } catch (error) {
          failed(link, error);
        }
      }
      this.#dropIfEmpty(entry);
    }
    dirty.length = 0;
  }

  /** What a link should have been told of a key; 0 = nothing. */
  wanted(link: Link, entry: InterestEntry): number {
    const leaf = link.leaf;
    if (leaf === null) return 0;
    let n = entry.local;
    if (!leaf.isSpoke)
      n += entry.near + (entry.routed === null ? 0 : routedFor(leaf, entry.routed));
    if (!leaf.isolated) {
      // Interest learnt from an up-link is not told to other up-links, except for loop detection.
      const includesUp = !leaf.isSpoke || entry.isLds;
      n += entry.down + (includesUp ? entry.up : 0);
      if (leaf.remoteCluster !== "") {
        n -= includesUp
          ? (entry.clusters?.of(leaf.remoteCluster) ?? 0)
          : this.#downOfCluster(entry, leaf.remoteCluster);
      } else if (!leaf.isSpoke || includesUp) n -= entry.leaves?.of(link) ?? 0;
    }
    if (n > 0 && !mayBeTold(leaf, entry.subject)) n = this.#ofLoops(entry, n);
    if (n <= 0) return 0;
    return entry.queue === "" ? 1 : n;
  }

  *entries(): IterableIterator<InterestEntry> {
    yield* this.#entries.values();
  }

  #downOfCluster(entry: InterestEntry, cluster: string): number {
    let sum = 0;
    if (entry.leaves === null) return 0;
    for (const [link, n] of entry.leaves) {
      if (link.leaf !== null && !link.leaf.isSpoke && link.leaf.remoteCluster === cluster) sum += n;
    }
    return sum;
  }

  /** What is left of `n` where no list lets the subject cross: loops must be found all the same. Clients look for none. */
  #ofLoops(entry: InterestEntry, n: number): number {
    if (entry.subject === this.#lds) return 1;
    return entry.isLds ? n - entry.local : 0;
  }

  #tell(link: Link, slot: number, entry: InterestEntry, announce: Announce): void {
    const had = entry.announcedTo(slot);
    const want = this.wanted(link, entry);
    if (had === want) return;
    entry.announced = withTold(entry.announced, slot, want);
    if (link.leaf !== null) link.leaf.announced += Number(want > 0) - Number(had > 0);
    announce(link, entry, want);
  }

  #entry(subject: Latin1, queue: Latin1): InterestEntry {
    const key = queue === "" ? subject : `${subject} ${queue}`;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#entries.add(key, (entry = new InterestEntry(key, subject, queue)));
    }
    return entry;
  }

  #mark(entry: InterestEntry): void {
    if (entry.dirty) return;
    this.#dirty.push(entry);
    entry.dirty = true;
  }

  #dropIfEmpty(entry: InterestEntry): void {
    if (
      entry.dirty ||
      entry.local > 0 ||
      entry.near > 0 ||
      entry.imported > 0 ||
      entry.routed?.isEmpty === false ||
      entry.leaves?.isEmpty === false
    )
      return;
    this.#entries.delete(entry.key);
  }
}

/** Adds what another member of the cluster told. */
function addRouted(entry: InterestEntry, origin: string, delta: number): void {
  if (origin === "") entry.near += delta;
  else (entry.routed ??= new KeyedSums()).add(origin, delta);
}

/** Interest of leaf nodes behind other members that a leaf link hears of: not that of its own cluster. */
function routedFor(leaf: LeafState, routed: KeyedSums<string>): number {
  let n = 0;
  if (!leaf.isolated)
    for (const [origin, weight] of routed) if (origin !== leaf.remoteCluster) n += weight;
  return n;
}

const UNDERSCORE = 95;

/**
 * Who announces a block of answers, or a gateway's prefix, gets what looks like them past their senders' rules (`routing/replies/reply-prefixes.ts`). That is
 * for servers: such a subscription of anybody else is announced in other words that mean the same. Null: it is none of them.
 */
function disguisesOf({ subject, queue, link }: Subscription, from: Link): readonly Latin1[] | null {
  if (subject.charCodeAt(0) !== UNDERSCORE || queue !== "") return null;
  if (from.kind !== KIND_CLIENT && from === link) return null;
  if (!/^(?:_R_\.\w{6}|_GR_)\.>$/.test(subject)) return null;
  return [subject.replace(">", "*"), subject.replace(">", "*.>")] as Latin1[];
}
