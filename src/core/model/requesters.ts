/**
 * Open requests by who made them. Where there is no room for all, whoever holds more than others gives up its own oldest
 * ones, a bounded number at a time: everybody waits for it.
 */
import { type CacheShare, heavyFrom } from "../subject/cache-budget.ts";
import { Holdings } from "../subject/holdings.ts";
import { type Place, Queue } from "./queue.ts";

/** The part that gives way in one go, and how many requests at most, unless it took longer to find them. */
const STEP = 1 / 16;
const STEP_MOST = 512;
/** So many bytes of requests pay for a look at one requester. */
const LOOK_BYTES = 64;

/** One login of a link. */
export interface Asker {
  readonly account?: string;
  /** Its account's caches. A route has none: it speaks for all accounts. */
  readonly share?: CacheShare | null;
  readonly user: string;
  readonly network?: string;
  isGone?: boolean;
}

/** How shares are split, level by level; below them come links. A user's links that have gone are at one place. */
const LEVELS: readonly ((asker: Asker) => unknown)[] = [
  ({ account }) => account,
  ({ user }) => user,
  ({ network, isGone }) => isGone === true || network,
];
/** For each level, the part of a heavy weight from which one gives way. All of a heavy one goes before any of a lighter one. */
const ROUNDS: readonly (readonly number[])[] = [
  [1, 1, 1, 1],
  [1, 1, 1, 1 / 4],
  [1, 1, 1],
  [1, 1, 1 / 4],
  [1, 1],
  [1, 1 / 4],
  [1],
  [1 / 4],
  [1 / 16],
];

/** The requests of one requester that one responder holds, the oldest first. */
class Lane<T> extends Queue<T> {
  /** The responder's login. */
  readonly asker: Asker;
  weight = 0;

  constructor(responder: Asker) {
    super();
    this.asker = responder;
  }
}

/** For requests whose responders are not told apart. */
const ANYBODY: Asker = { user: "" };

interface Holder {
  readonly asker: Asker;
  readonly weight: number;
}

/** Who of some links holds most. Each level is as it was when it was first looked at. */
class Shares<T extends Holder> {
  readonly #holders: T[];
  readonly #level: number;
  readonly weight: number;
  /** The heaviest first. */
  #parts: readonly (Shares<T> | T)[] | null = null;
  #heavy = 0;

  constructor(holders: T[], level = 0) {
    this.#holders = holders;
    this.#level = level;
    this.weight = holders.reduce((sum, { weight }) => sum + weight, 0);
  }

  /** Those who give way in this round, the heaviest first. */
  *heavy(round: readonly number[]): Generator<T> {
    if (this.#parts === null) {
      this.#parts = this.#split().sort((a, b) => b.weight - a.weight);
      this.#heavy = heavyFrom(this.#parts.map(({ weight }) => weight));
    }
    const least = this.#heavy * (round[this.#level] ?? 0);
    for (const part of this.#parts) {
      if (part.weight < least) continue;
      if (part instanceof Shares) yield* part.heavy(round);
      else yield part;
    }
  }

  #split(): (Shares<T> | T)[] {
    const keyOf = LEVELS[this.#level];
    if (keyOf === undefined || this.#holders.length === 1) return this.#holders;
    const groups = new Map<unknown, T[]>();
    for (const holder of this.#holders) {
      const key = keyOf(holder.asker);
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [holder]);
      else group.push(holder);
    }
    return [...groups.values()].map((group) => new Shares(group, this.#level + 1));
  }
}

class Requester<T> {
  readonly asker: Asker;
  weight = 0;
  count = 0;
  readonly #lane = new Lane<T>(ANYBODY);
  #lanes: Map<Asker, Lane<T>> | null = null;

  constructor(asker: Asker) {
    this.asker = asker;
  }

  get lanes(): Lane<T>[] {
    return [this.#lane, ...(this.#lanes?.values() ?? [])].filter(({ isEmpty }) => !isEmpty);
  }

  laneOf(responder: Asker | null): Lane<T> {
    if (responder === null) return this.#lane;
    const lanes = (this.#lanes ??= new Map<Asker, Lane<T>>());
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
  readonly #all = new Map<Asker, Requester<T>>();
  #idle = 0;
  /** As it was last worked out, and the bytes that have come and gone since. */
  #holdings: Holdings | null = null;
  #changed = 0;

  /** Who holds how much, about. Looking at all is paid for by what has come and gone since. */
  get holdings(): Holdings {
    if (this.#holdings !== null && this.#changed < this.#all.size * LOOK_BYTES)
      return this.#holdings;
    this.#changed = 0;
    return (this.#holdings = new Holdings(this.#all.values()));
  }

  /** Returns what `remove` takes, once. */
  add(from: Asker, request: T, weight: number, responder: Asker | null = null): Claim<T> {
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
    this.#changed += Math.abs(bytes);
  }

  remove(claim: Claim<T>): void {
    const { by, lane, place } = claim;
    this.grew(claim, -claim.weight);
    lane.remove(place);
    by.count--;
    by.tidy();
    if (this.weight === 0) this.#holdings = null;
    if (by.count === 0 && ++this.#idle * 2 > this.#all.size) this.#sweep();
  }

  #sweep(): void {
    for (const { asker, count } of this.#all.values()) if (count === 0) this.#all.delete(asker);
    this.#idle = 0;
  }

  /**
   * Whoever has a full share, as some requester always does, loses the older half of it, until enough has gone. Each is
   * looked at once: looking for one to lose a single request costs as much. `giveUp` removes the request here too.
   *
   * Shares are those of accounts first, then of users, networks and links: connecting again, or from elsewhere, gains nothing.
   * Of a link's requests those go that pile up at a responder, such as a listener that never answers; there too by these levels.
   * `account`: it is known to hold most, with what it has elsewhere.
   */
  makeRoom(giveUp: (request: T) => void, account?: string): void {
    if (this.#idle > 0) this.#sweep();
    const all = [...this.#all.values()];
    const named = account === undefined ? [] : all.filter(({ asker }) => asker.account === account);
    const held = named.reduce((sum, { weight }) => sum + weight, 0);
    // It has given way since all were last looked at, and may be light by now.
    const isStale =
      account !== undefined && held < (this.#holdings?.of(account).all ?? 0) * (3 / 4);
    if (isStale) this.#holdings = null;
    const asked = named.length > 0 && !isStale ? named : all;
    const requesters = new Shares(asked);
    const most = this.weight * (1 - STEP);
    let looked = asked.length;
    let given = 0;
    for (const round of ROUNDS) {
      for (const { lanes } of requesters.heavy(round)) {
        looked = Math.max(looked, lanes.length);
        for (const lane of new Shares(lanes).heavy(round)) {
          const kept = lane.weight / 2;
          while (lane.weight > kept) {
            const { oldest } = lane;
            if (oldest === undefined || this.weight <= most) return;
            if (given++ >= Math.max(STEP_MOST, 4 * looked * STEP)) return;
            giveUp(oldest);
          }
        }
      }
      // Looking at all must be worth it: where the heaviest have few requests, the next ones give way too.
      if (given >= Math.floor(looked * STEP)) return;
    }
  }
}
