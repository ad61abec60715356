/**
 * Open requests by who made them. Where there is no room for all, whoever holds more than others gives up its own oldest
 * ones, a bounded number at a time: everybody waits for it.
 */
import { heavyFrom } from "../subject/cache-budget.ts";
import { type Place, Queue } from "./queue.ts";

/** The part that gives way in one go, and how many requests at most. */
const STEP = 1 / 16;
const STEP_MOST = 512;
/** Parts of a heavy user's weight, and of its heavy links'. All links of the heavy users go before any of a lighter one. */
const ROUNDS = [
  [1, 1],
  [1, 1 / 4],
  [1, 0],
  [1 / 4, 0],
  [1 / 16, 0],
] as const;
type Round = (typeof ROUNDS)[number];

/** One login of a link. */
export interface Asker {
  /** The same for all links of one user at one address; null once it has gone. */
  user: string | null;
}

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

/** Who of some links holds most, as it is now: by user first, and then among the links of that user. */
class Shares<Holder extends { readonly asker: Asker; readonly weight: number }> {
  readonly #holders: readonly Holder[];
  readonly #users = new Map<string | null, { weight: number; links: number[]; heavy: number }>();
  readonly #heavy: number;

  constructor(holders: readonly Holder[]) {
    this.#holders = holders;
    for (const { asker, weight } of holders) {
      let user = this.#users.get(asker.user);
      if (user === undefined)
        this.#users.set(asker.user, (user = { weight: 0, links: [], heavy: 0 }));
      user.weight += weight;
      user.links.push(weight);
    }
    const users = [...this.#users.values()];
    for (const user of users) user.heavy = heavyFrom(user.links);
    this.#heavy = heavyFrom(users.map(({ weight }) => weight));
  }

  /** Those who give way in this round, the heaviest first. */
  heavy([ofUsers, ofLinks]: Round): Holder[] {
    const userOf = ({ asker }: Holder): { weight: number; heavy: number } =>
      this.#users.get(asker.user) ?? { weight: 0, heavy: 0 };
    return this.#holders
      .filter((one) => userOf(one).weight >= this.#heavy * ofUsers)
      .filter((one) => one.weight >= userOf(one).heavy * ofLinks)
      .sort((a, b) => userOf(b).weight - userOf(a).weight || b.weight - a.weight);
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
   * Whoever has a full share, as some requester always does, loses the older half of it, until enough has gone. Each is
   * looked at once: looking for one to lose a single request costs as much. `giveUp` removes the request here too.
   *
   * Shares are those of users first, and then of a user's links: connecting again gains nothing. All who have gone are one user.
   * Of a link's requests those go that pile up at a responder, such as a listener that never answers; there too users come first.
   */
  makeRoom(giveUp: (request: T) => void): void {
    if (this.#idle > 0) this.#sweep();
    const requesters = new Shares([...this.#all.values()]);
    const most = this.weight * (1 - STEP);
    let looked = this.#all.size;
    let given = 0;
    for (const round of ROUNDS) {
      for (const { lanes } of requesters.heavy(round)) {
        looked = Math.max(looked, lanes.length);
        for (const lane of new Shares(lanes).heavy(round)) {
          const kept = lane.weight / 2;
          while (lane.weight > kept) {
            const { oldest } = lane;
            if (oldest === undefined || this.weight <= most || given++ === STEP_MOST) return;
            giveUp(oldest);
          }
        }
      }
      // Looking at all must be worth it: where the heaviest have few requests, the next ones give way too.
      if (given >= Math.floor(looked * STEP)) return;
    }
  }
}
