/**
 * The receivers of a subject in one account, grouped for delivery: single subscriptions, fans that
 * share a frame, other servers and queue groups. A result is built once per change and is then
 * read-only.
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
  /** Whether all of them support headers. If not, none does, and only plain messages are shared. */
  readonly headers: boolean;
  readonly subs: readonly Subscription[];
}

export interface QueueGroup {
  readonly name: Latin1;
  /** Clients of this cluster come first, then members behind leaf links. */
  readonly subs: readonly Subscription[];
  readonly weight: number;
  /** The number and total weight of the members that are clients of this cluster. */
  readonly near: number;
  readonly nearWeight: number;
  /** Some member is behind another server. */
  readonly remote: boolean;
  /** The members in other clusters, which are not in `subs`. */
  readonly gateways: readonly Subscription[];
}

/** `members` must not change afterwards. */
export function queueGroup(name: Latin1, all: readonly Subscription[]): QueueGroup {
  const gateways = all.some(isOfGateway) ? all.filter(isOfGateway) : NONE;
  const members = gateways === NONE ? all : all.filter((sub) => !isOfGateway(sub));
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
  return { name, subs, weight, near, nearWeight, remote, gateways };
}

const NONE: readonly Subscription[] = [];
const isOfGateway = ({ link }: Subscription): boolean => link.gateway !== null;

const isFar = (sub: Subscription): boolean => !isNear(sub);

function isNear({ link, origin }: Subscription): boolean {
  return !link.kind.isQueueFallback && origin === "";
}

/** Estimated sizes of the objects in a result, without the subscriptions themselves. */
const RESULT_BYTES = 400;
const GROUP_BYTES = 250;
const PLACE_BYTES = 8;
const MATCH_BYTES = 72;
const ANSWER_BYTES = 48;

/** A message that needs more frames than this is delivered by a job, in steps. */
export const MAX_FRAMES_AT_ONCE = 4096;

export class MatchResult {
  readonly singles: readonly Subscription[];
  readonly fans: readonly Fan[];
  /** One subscription, the first that matched, for each other server with plain interest. */
  readonly servers: readonly Subscription[];
  /** The frame that several leaf links can share. */
  readonly leafBatch: Batch | null;
  readonly queues: readonly QueueGroup[];
  /**
   * The only receiver, if it is one fan, one client or one server; else null. Enables the fast path.
   */
  readonly sole: Subscription | Fan | null;
  /** Whether any receiving leaf link has to check its permissions for each message. */
  readonly isFiltered: boolean;
  /** The `Match` shared by all subjects that have this result and need no permission check. */
  readonly shared: Match;
  readonly weight: number;
  /** The total number of subscriptions in the result. */
  readonly count: number;
  /** The cache generation that has already been charged for this result. */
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
    for (const { gateways } of queues) this.count += gateways.length;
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
      this.sole = single.link.kind === KIND_CLIENT && single.link.codec === null ? single : null;
    } else if (others === 0 && singles.length === 0 && fans.length === 1 && fan !== undefined) {
      this.sole = fan;
    } else if (others === 1 && singles.length === 0 && fans.length === 0) {
      this.sole = servers[0] ?? null;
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
 * The match cache's value for a subject: its receivers and its cached permission checks. Subjects
 * with the same receivers and no checks share one instance, which keeps large caches within the CPU
 * cache.
 */
export class Match implements Sized {
  readonly result: MatchResult;
  /** The cache that holds this match for one subject. Null if it is shared and caches no checks. */
  readonly #cache: MatchCache<Match> | null;
  /** The last filter checked and its result, which saves a map lookup for a single publisher. */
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

  /** Whether `filter` allows this subject. `subject` is called only on a cache miss. */
  allows(filter: SubjectFilter, subject: () => Latin1): boolean {
    if (filter.key === this.lastFilter) return this.lastAllowed;
    if (this.#cache === null) return filter.allows(subject());
    let answer = this.#answers?.get(filter.key);
    if (answer === undefined) {
      answer = filter.allows(subject());
      this.#answers ??= new Map();
      // Limit the memory of a subject that thousands of different users publish to.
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
  /** Built on the first call of `plainOf`. */
  byLink?: Map<Link, Subscription>;
  /** Built on the first call of `serversOf`. */
  servers?: readonly Subscription[];
}

/** The part's plain subscriptions that belong to other servers. */
export function serversOf(part: MatchPart): readonly Subscription[] {
  return (part.servers ??= part.plain.filter(({ link }) => link.kind.isServer));
}

/** The link's first plain subscription in the part. */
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
 * The most distinct sids considered for fans. Clients that can share frames use few sids, while one
 * client may have 100,000 on a subject, and each new one rebuilds the result.
 */
const MAX_SIDS = 1024;

/** Combines the parts of all matching patterns. A queue group found in only one part is reused. */
export function buildResult(parts: readonly MatchPart[], pool: BufferPool): MatchResult {
  const singles: Subscription[] = [];
  const bySid = [new Map<Latin1, Subscription[]>(), new Map<Latin1, Subscription[]>()] as const;
  /** One entry per server. A cluster member may appear on two routes while an account moves. */
  const servers = new Map<Link | string, Subscription>();
  for (const { plain } of parts) {
    effort.steps += plain.length;
    let last: Link | null = null;
    for (let i = 0; i < plain.length; i++) {
      const sub = plain[i] as Subscription;
      const { link } = sub;
      if (link.kind.isServer) {
        const server = link.route?.remoteId ?? link;
        // A closed link's interest is removed gradually, and its server may have reconnected
        // already.
        if (!sub.closed && !servers.has(server)) servers.set(server, sub);
        continue;
      }
      const found = bySid[link.headers ? 1 : 0];
      // Repeated subscriptions of one client are unlikely to share a sid with other clients.
      if (link !== last && shareable(sub) && (found.size < MAX_SIDS || found.has(sub.sid)))
        addTo(found, sub.sid, sub);
      else singles.push(sub);
      last = link;
    }
  }
  const fans: Fan[] = [];
  // The subscriptions of a fan belong to different links, since a client uses a sid only once.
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

/** Merges queue groups of one name from their totals, as this may run for every new subject. */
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
  const gateways = groups.flatMap((group) => group.gateways);
  return { name, subs, weight, near, nearWeight, remote, gateways };
}

function shareable(sub: Subscription): boolean {
  const link = sub.link;
  return link.kind === KIND_CLIENT && link.codec === null && !link.checksDelivery && sub.max === 0;
}

function addTo<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
