/**
 * Groups pending requests by requester for fair eviction. When memory is short, the largest
 * requesters lose their oldest requests. Each step evicts a limited number, because it blocks the
 * server.
 */
import { type CacheShare, ceilingOf, STEP } from "../../subject/cache-budget.ts";
import { type Place, LinkedQueue } from "../../contract/linked-queue.ts";

/** The most evictions in one step. A step that had to scan many requesters may make more. */
const MAX_EVICTIONS = 512;

/** Identifies one login of a link. */
export interface RequesterId {
  readonly account?: string;
  /** The cache budget of the link's account. Null for a route, which carries all accounts. */
  readonly share?: CacheShare | null;
  readonly user: string;
  readonly network?: string;
  isGone?: boolean;
}

/** The levels of fair sharing, above single links. A user's closed links count as one network. */
const LEVELS: readonly ((id: RequesterId) => unknown)[] = [
  ({ account }) => account,
  ({ user }) => user,
  ({ network, isGone }) => isGone === true || network,
];

/** The requests of one requester that one responder holds, the oldest first. */
class Lane<T> extends LinkedQueue<T> {
  /** The responder's login. */
  readonly id: RequesterId;
  weight = 0;

  constructor(responder: RequesterId) {
    super();
    this.id = responder;
  }
}

/** The responder of requests whose responders are not distinguished. */
const ANYBODY: RequesterId = { user: "" };

interface Holder {
  readonly id: RequesterId;
  readonly weight: number;
}

interface Group<T> {
  readonly members: T[];
  weight: number;
}

/** Groups the holders by their key at `level`, largest group first. */
function grouped<T extends Holder>(holders: readonly T[], level: number): Group<T>[] {
  const keyOf = LEVELS[level];
  const groups = new Map<unknown, Group<T>>();
  for (const holder of holders) {
    const key = keyOf === undefined ? holder : keyOf(holder.id);
    let group = groups.get(key);
    if (group === undefined) groups.set(key, (group = { members: [], weight: 0 }));
    group.members.push(holder);
    group.weight += holder.weight;
  }
  return [...groups.values()].toSorted((a, b) => b.weight - a.weight);
}

/**
 * Frees `bytes` by reducing the largest holders to a common size, level by level (max-min
 * fairness). Smaller holders lose nothing. `take` frees at least the given bytes from one holder
 * and returns the amount, or Infinity to stop.
 */
function cut<T extends Holder>(
  holders: readonly T[],
  bytes: number,
  take: (holder: T, bytes: number) => number,
  level = 0,
): number {
  if (holders.length === 1) return take(holders[0] as T, bytes);
  const groups = grouped(holders, level);
  const ceiling = ceilingOf(
    groups.map(({ weight }) => weight),
    bytes,
  );
  let freed = 0;
  for (const { members, weight } of groups) {
    if (freed >= bytes || weight <= ceiling) break;
    freed += cut(members, Math.min(weight - ceiling, bytes - freed), take, level + 1);
  }
  return freed;
}

class Requester<T> {
  readonly id: RequesterId;
  weight = 0;
  count = 0;
  readonly #lane = new Lane<T>(ANYBODY);
  #lanes: Map<RequesterId, Lane<T>> | null = null;

  constructor(id: RequesterId) {
    this.id = id;
  }

  get lanes(): Lane<T>[] {
    return [this.#lane, ...(this.#lanes?.values() ?? [])].filter(({ isEmpty }) => !isEmpty);
  }

  laneOf(responder: RequesterId | null): Lane<T> {
    if (responder === null) return this.#lane;
    const lanes = (this.#lanes ??= new Map<RequesterId, Lane<T>>());
    let lane = lanes.get(responder);
    if (lane === undefined) lanes.set(responder, (lane = new Lane(responder)));
    return lane;
  }

  /** Deletes the empty lanes once they are the majority. */
  tidy(): void {
    const lanes = this.#lanes;
    if (lanes === null || lanes.size <= 2 * this.count + 1) return;
    for (const [responder, { isEmpty }] of lanes) if (isEmpty) lanes.delete(responder);
  }
}

/** The accounting record of one pending request. */
export interface Claim<T> {
  readonly by: Requester<T>;
  readonly lane: Lane<T>;
  readonly place: Place<T>;
  weight: number;
}

export class Requesters<T> {
  /** Bytes of all requests. */
  weight = 0;
  /**
   * Idle requesters stay until they are the majority, because V8 maps are slow when one key is
   * repeatedly added and deleted (see `long-text-map.ts`).
   */
  readonly #all = new Map<RequesterId, Requester<T>>();
  #idle = 0;

  /** Adds a request. Pass the returned claim to `remove` exactly once. */
  add(
    from: RequesterId,
    request: T,
    weight: number,
    responder: RequesterId | null = null,
  ): Claim<T> {
    let by = this.#all.get(from);
    if (by === undefined) this.#all.set(from, (by = new Requester(from)));
    else if (by.count === 0) this.#idle--;
    by.count++;
    const lane = by.laneOf(responder);
    const claim = { by, lane, place: lane.add(request), weight: 0 };
    this.grew(claim, weight);
    return claim;
  }

  /** Adds `bytes` to the size of a request. */
  grew(claim: Claim<T>, bytes: number): void {
    claim.weight += bytes;
    claim.lane.weight += bytes;
    claim.by.weight += bytes;
    this.weight += bytes;
  }

  remove(claim: Claim<T>): void {
    const { by, lane, place } = claim;
    this.grew(claim, -claim.weight);
    lane.remove(place);
    by.count--;
    by.tidy();
    if (by.count === 0 && ++this.#idle * 2 > this.#all.size) this.#sweep();
  }

  #sweep(): void {
    for (const { id, count } of this.#all.values()) if (count === 0) this.#all.delete(id);
    this.#idle = 0;
  }

  /**
   * Evicts the oldest requests of the largest requesters. `evict` must also call `remove`.
   *
   * Memory is shared by account, then by user, network and link, so opening more connections gains
   * nothing. Within one link, the same levels select the responder at which most requests pile up,
   * such as a subscriber that never replies.
   */
  makeRoom(evict: (request: T) => void): void {
    if (this.#idle > 0) this.#sweep();
    let scanned = this.#all.size;
    let given = 0;
    const fromLane = (lane: Lane<T>, bytes: number): number => {
      const before = lane.weight;
      while (before - lane.weight < bytes && !lane.isEmpty) {
        if (given++ >= Math.max(MAX_EVICTIONS, 4 * scanned * STEP)) return Infinity;
        evict(lane.oldest as T);
      }
      return before - lane.weight;
    };
    cut([...this.#all.values()], this.weight * STEP, ({ lanes }, bytes) => {
      scanned = Math.max(scanned, lanes.length);
      return cut(lanes, bytes, fromLane);
    });
  }
}
