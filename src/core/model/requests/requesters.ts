/**
 * Open requests by who made them. Where there is no room for all, whoever holds more than others gives up its own oldest
 * ones, a bounded number at a time: everybody waits for it.
 */
import { type CacheShare, ceilingOf, STEP } from "../../subject/cache-budget.ts";
import { type Place, LinkedQueue } from "../../contract/linked-queue.ts";

/** How many requests give way in one step at most, unless it took longer to find them. */
const STEP_MOST = 512;

/** One login of a link. */
export interface RequesterId {
  readonly account?: string;
  /** Its account's caches. A route has none: it speaks for all accounts. */
  readonly share?: CacheShare | null;
  readonly user: string;
  readonly network?: string;
  isGone?: boolean;
}

/** How shares are split, level by level; below them come links. A user's links that have gone are at one place. */
const LEVELS: readonly ((asker: RequesterId) => unknown)[] = [
  ({ account }) => account,
  ({ user }) => user,
  ({ network, isGone }) => isGone === true || network,
];

/** The requests of one requester that one responder holds, the oldest first. */
class Lane<T> extends LinkedQueue<T> {
  /** The responder's login. */
  readonly asker: RequesterId;
  weight = 0;

  constructor(responder: RequesterId) {
    super();
    this.asker = responder;
  }
}

/** For requests whose responders are not told apart. */
const ANYBODY: RequesterId = { user: "" };

interface Holder {
  readonly asker: RequesterId;
  readonly weight: number;
}

interface Group<T> {
  readonly members: T[];
  weight: number;
}

/** The heaviest first. */
function grouped<T extends Holder>(holders: readonly T[], level: number): Group<T>[] {
  const keyOf = LEVELS[level];
  const groups = new Map<unknown, Group<T>>();
  for (const holder of holders) {
    const key = keyOf === undefined ? holder : keyOf(holder.asker);
    let group = groups.get(key);
    if (group === undefined) groups.set(key, (group = { members: [], weight: 0 }));
    group.members.push(holder);
    group.weight += holder.weight;
  }
  return [...groups.values()].toSorted((a, b) => b.weight - a.weight);
}

/**
 * Frees `bytes` by cutting the heaviest down to a common weight, level by level (max-min fairness): anyone below it loses nothing.
 * `take` frees at least so many bytes of one holder and says how many; Infinity ends it all.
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
  readonly asker: RequesterId;
  weight = 0;
  count = 0;
  readonly #lane = new Lane<T>(ANYBODY);
  #lanes: Map<RequesterId, Lane<T>> | null = null;

  constructor(asker: RequesterId) {
    this.asker = asker;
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

  /** Empty lanes stay until they are the majority. */
  tidy(): void {
    const lanes = this.#lanes;
    if (lanes === null || lanes.size <= 2 * this.count + 1) return;
    for (const [responder, { isEmpty }] of lanes) if (isEmpty) lanes.delete(responder);
  }
}

/** An open request, as its requester holds it. */
export interface Claim<T> {
  readonly by: Requester<T>;
  readonly lane: Lane<T>;
  readonly place: Place<T>;
  weight: number;
}

export class Requesters<T> {
  /** Bytes of all requests. */
  weight = 0;
  /** Those without a request stay until they are the majority: V8 is slow with a key that comes and goes (`long-text-map.ts`). */
  readonly #all = new Map<RequesterId, Requester<T>>();
  #idle = 0;

  /** Returns what `remove` takes, once. */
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

  /** A request holds so many bytes more. */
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
    for (const { asker, count } of this.#all.values()) if (count === 0) this.#all.delete(asker);
    this.#idle = 0;
  }

  /**
   * Frees a part of all, the oldest requests of whoever holds most. `giveUp` removes the request here too.
   *
   * Shares are those of accounts first, then of users, networks and links: connecting again, or from elsewhere, gains nothing.
   * Of a link's requests those go that pile up at a responder, such as a listener that never answers; there too by these levels.
   */
  makeRoom(giveUp: (request: T) => void): void {
    if (this.#idle > 0) this.#sweep();
    let looked = this.#all.size;
    let given = 0;
    const fromLane = (lane: Lane<T>, bytes: number): number => {
      const before = lane.weight;
      while (before - lane.weight < bytes && !lane.isEmpty) {
        if (given++ >= Math.max(STEP_MOST, 4 * looked * STEP)) return Infinity;
        giveUp(lane.oldest as T);
      }
      return before - lane.weight;
    };
    cut([...this.#all.values()], this.weight * STEP, ({ lanes }, bytes) => {
      looked = Math.max(looked, lanes.length);
      return cut(lanes, bytes, fromLane);
    });
  }
}
