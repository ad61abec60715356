/**
 * What a published subject leads to in one account, worked out once per change and then only read:
 * who gets a frame of its own, who shares one, which leaf links, which queue groups.
 */
import type { SubjectFilter } from "../link/permissions.ts";
import { KIND_CLIENT } from "../link/kinds.ts";
import type { Link, Subscription } from "../link/link.ts";
import type { Latin1 } from "../../bytes/ascii.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import { Batch } from "../flow/outbox.ts";
import { effort } from "../../contract/effort.ts";
import type { MatchCache, Sized } from "../../subject/match-cache.ts";

/** Subscriptions of different links whose frames are byte-equal: same subject, same sid. */
export interface Fan {
  readonly batch: Batch;
  /** All of them understand headers; else none does, and only messages without are shared. */
  readonly headers: boolean;
  readonly subs: readonly Subscription[];
}

export interface QueueGroup {
  readonly name: Latin1;
  /** First those of clients, here and at other members of the cluster; then those behind leaf links. */
  readonly subs: readonly Subscription[];
  readonly weight: number;
  /** How many of them are of clients, and their weight. */
  readonly near: number;
  readonly nearWeight: number;
  /** Some member is behind another server. */
  readonly remote: boolean;
}

/** `members` must not change afterwards. */
export function queueGroup(name: Latin1, members: readonly Subscription[]): QueueGroup {
  let weight = 0;
  let near = 0;
  let nearWeight = 0;
  let remote = false;
  for (const sub of members) {
    weight += sub.weight;
    remote ||= sub.link.kind.isServer;
    if (!isNear(sub)) continue;
    near++;
    nearWeight += sub.weight;
  }
  const isMixed = near > 0 && near < members.length;
  const subs = isMixed ? [...members.filter(isNear), ...members.filter(isFar)] : members;
  return { name, subs, weight, near, nearWeight, remote };
}

const isFar = (sub: Subscription): boolean => !isNear(sub);

function isNear({ link, origin }: Subscription): boolean {
  return !link.kind.isQueueFallback && origin === "";
}

/** What one of them takes besides its subscriptions: a group or fan with its arrays, a subscription's place. */
const RESULT_BYTES = 400;
const GROUP_BYTES = 250;
const PLACE_BYTES = 8;
const MATCH_BYTES = 72;
const ANSWER_BYTES = 48;

/** More frames than this for one message are made in turns. */
export const FRAMES_AT_ONCE = 4096;

export class MatchResult {
  readonly singles: readonly Subscription[];
  readonly fans: readonly Fan[];
  /** One subscription, the first that matched, for each other server with plain interest. */
  readonly servers: readonly Subscription[];
  /** The frame that several leaf links can share. */
  readonly leafBatch: Batch | null;
  readonly queues: readonly QueueGroup[];
  /** The one fan, or subscription of a client or another member of the cluster, that gets everything; null if there are others. */
  readonly sole: Subscription | Fan | null;
  /** Some leaf link asks its filters about each message. */
  readonly isFiltered: boolean;
  /** The cached value of all its subjects about which no filter is asked. */
  readonly shared: Match;
  readonly weight: number;
  /** The subscriptions that a message may have to look at. */
  readonly count: number;
  /** The generation of a cache that counts it already. */
  countedBy: object | null = null;

  constructor(
    singles: readonly Subscription[],
    fans: readonly Fan[],
    servers: readonly Subscription[],
    leafBatch: Batch | null,
    queues: readonly QueueGroup[],
  ) {
    this.singles = singles;
    this.fans = fans;
    this.servers = servers;
    this.leafBatch = leafBatch;
    this.queues = queues;
    this.shared = new Match(this, null);
    this.count = singles.length + servers.length + sizes(fans) + sizes(queues);
    this.weight =
      RESULT_BYTES + GROUP_BYTES * (fans.length + queues.length) + PLACE_BYTES * this.count;
    this.isFiltered =
      servers.some(isFiltered) ||
      queues.some((group) => group.remote && group.subs.some(isFiltered));
    const others = servers.length + queues.length;
    const [single] = singles;
    const [fan] = fans;
    this.sole = null;
    if (others === 0 && singles.length === 1 && fans.length === 0 && single !== undefined) {
      this.sole = single.link.kind === KIND_CLIENT ? single : null;
    } else if (others === 0 && singles.length === 0 && fans.length === 1 && fan !== undefined) {
      this.sole = fan;
    } else if (others === 1 && singles.length === 0 && fans.length === 0) {
      const [server] = servers;
      if (server !== undefined && server.link.route !== null) this.sole = server;
    }
  }

  get isEmpty(): boolean {
    return (
      this.singles.length === 0 &&
      this.fans.length === 0 &&
      this.servers.length === 0 &&
      this.queues.length === 0
    );
  }
}

/**
 * The cached value of a subject: the result, and what filters said of the subject. Subjects that have the same result
 * and about which no filter is asked share one, which keeps a hundred thousand of them near the processor.
 */
export class Match implements Sized {
  readonly result: MatchResult;
  /** Where it stands for one subject; null if for many: then no answer of a filter is kept. */
  readonly #cache: MatchCache<Match> | null;
  /** The key of the filter that asked last, and its answer: one publisher's case without a look into the map. */
  lastFilter: object | null = null;
  lastAllowed = true;
  #answers: Map<object, boolean> | null = null;

  constructor(result: MatchResult, cache: MatchCache<Match> | null) {
    this.result = result;
    this.#cache = cache;
  }

  get isShared(): boolean {
    return this.#cache === null;
  }

  sizeIn(generation: object): number {
    const { result } = this;
    let weight = this.isShared ? 0 : MATCH_BYTES + ANSWER_BYTES * (this.#answers?.size ?? 0);
    if (result.countedBy !== generation) {
      result.countedBy = generation;
      weight += result.weight;
    }
    return weight;
  }

  /** What `filter` says of this subject; `subject` is made only when nobody asked before. */
  allows(filter: SubjectFilter, subject: () => Latin1): boolean {
    if (filter.key === this.lastFilter) return this.lastAllowed;
    if (this.#cache === null) return filter.allows(subject());
    let answer = this.#answers?.get(filter.key);
    if (answer === undefined) {
      answer = filter.allows(subject());
      this.#answers ??= new Map();
      // A bound: a subject asked for by thousands of users keeps no more than this.
      if (this.#answers.size >= 1024) this.#answers.clear();
      this.#answers.set(filter.key, answer);
      this.#cache.grow(ANSWER_BYTES);
    }
    this.lastFilter = filter.key;
    this.lastAllowed = answer;
    return answer;
  }
}

function sizes(parts: readonly { readonly subs: readonly Subscription[] }[]): number {
  return parts.reduce((sum, part) => sum + part.subs.length, 0);
}

function isFiltered({ link }: Subscription): boolean {
  return link.kind.isServer && link.checksDelivery;
}

/** What the subscriptions of one pattern add to the results of all subjects that match it. */
export interface MatchPart {
  readonly plain: readonly Subscription[];
  readonly groups: readonly QueueGroup[];
  /** Made when `plainOf` first asks. */
  byLink?: Map<Link, Subscription>;
  /** Made when `serversOf` first asks. */
  servers?: readonly Subscription[];
}

/** The plain interest of other servers among them. */
export function serversOf(part: MatchPart): readonly Subscription[] {
  return (part.servers ??= part.plain.filter(({ link }) => link.kind.isServer));
}

/** The first plain subscription of a link among them. */
export function plainOf(part: MatchPart, link: Link): Subscription | undefined {
  if (part.byLink === undefined) {
    part.byLink = new Map();
    for (const sub of part.plain)
      if (!sub.closed && !part.byLink.has(sub.link)) part.byLink.set(sub.link, sub);
  }
  return part.byLink.get(link);
}

export function partOf(subs: Iterable<Subscription>): MatchPart {
  const plain: Subscription[] = [];
  const queues = new Map<Latin1, Subscription[]>();
  for (const sub of subs) {
    effort.steps++;
    if (sub.queue === "") plain.push(sub);
    else addTo(queues, sub.queue, sub);
  }
  const groups: QueueGroup[] = [];
  for (const [name, members] of queues) groups.push(queueGroup(name, members));
  return { plain, groups };
}

/**
 * Many clients that get the same have few sids between them. One client may have a hundred thousand for one subject, and
 * this is worked out anew whenever it adds one.
 */
const MAX_SIDS = 1024;

/** Puts the parts of all patterns that match together. A group that is in one of them alone is not looked at again. */
export function buildResult(parts: readonly MatchPart[], pool: BufferPool): MatchResult {
  const singles: Subscription[] = [];
  const bySid = [new Map<Latin1, Subscription[]>(), new Map<Latin1, Subscription[]>()] as const;
  /** One link to each server: a member of the cluster may be told of on two while an account moves. */
  const servers = new Map<Link | string, Subscription>();
  for (const { plain } of parts) {
    effort.steps += plain.length;
    let last: Link | null = null;
    for (let i = 0; i < plain.length; i++) {
      const sub = plain[i] as Subscription;
      const { link } = sub;
      if (link.kind.isServer) {
        const server = link.route?.remoteId ?? link;
        // What a link that is gone had asked for is taken back little by little, and the server may be back already.
        if (!sub.closed && !servers.has(server)) servers.set(server, sub);
        continue;
      }
      const found = bySid[link.headers ? 1 : 0];
      // What one client subscribes to again and again, nobody else has in that way.
      if (link !== last && shareable(sub) && (found.size < MAX_SIDS || found.has(sub.sid)))
        addTo(found, sub.sid, sub);
      else singles.push(sub);
      last = link;
    }
  }
  const fans: Fan[] = [];
  // All of different links: a sid is one subscription of its client.
  for (const found of bySid) {
    for (const subs of found.values()) {
      const [first] = subs;
      if (first === undefined) continue;
      if (subs.length === 1) singles.push(first);
      else fans.push({ batch: new Batch(pool), headers: first.link.headers, subs });
    }
  }
  const targets = [...servers.values()];
  return new MatchResult(
    singles,
    fans,
    targets,
    targets.length > 1 ? new Batch(pool) : null,
    groupsOf(parts),
  );
}

function groupsOf(parts: readonly MatchPart[]): readonly QueueGroup[] {
  const [first, second] = parts.filter(({ groups }) => groups.length > 0);
  if (second === undefined) return first?.groups ?? [];
  const named = new Map<Latin1, QueueGroup[]>();
  for (const group of parts.flatMap(({ groups }) => groups)) addTo(named, group.name, group);
  return [...named].map(([name, groups]) => joined(name, groups));
}

/** No member is looked at: a large group may be joined anew for every subject. */
function joined(name: Latin1, groups: readonly QueueGroup[]): QueueGroup {
  const [only] = groups;
  if (only !== undefined && groups.length === 1) return only;
  const subs: Subscription[] = [];
  let [weight, nearWeight, remote] = [0, 0, false];
  for (const group of groups) {
    weight += group.weight;
    nearWeight += group.nearWeight;
    remote ||= group.remote;
    for (let i = 0; i < group.near; i++) subs.push(group.subs[i] as Subscription);
  }
  const near = subs.length;
  for (const group of groups)
    for (let i = group.near; i < group.subs.length; i++) subs.push(group.subs[i] as Subscription);
  return { name, subs, weight, near, nearWeight, remote };
}

function shareable(sub: Subscription): boolean {
  const link = sub.link;
  return link.kind === KIND_CLIENT && !link.checksDelivery && sub.max === 0;
}

function addTo<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
