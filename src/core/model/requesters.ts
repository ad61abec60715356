/**
 * Open requests by who made them. Where there is no room for all, whoever holds more than others gives up its own oldest
 * ones, a bounded number at a time: everybody waits for it.
 */
import { heavyFrom } from "../subject/cache-budget.ts";
import { type Place, Queue } from "./queue.ts";

/** The part that gives way in one go, and how many requests at most. */
const STEP = 1 / 16;
const STEP_MOST = 512;
const SPARED_MOST = 4096;
/** Parts of a heavy user's weight, and of its heavy links'. All links of the heavy users go before any of a lighter one. */
const ROUNDS = [
  [1, 1],
  [1, 1 / 4],
  [1, 0],
  [1 / 4, 0],
  [1 / 16, 0],
] as const;

/** One login of a link. */
export interface Asker {
  /** The same for all links of one user at one address; null once it has gone. */
  user: string | null;
}

class Requester<T> {
  readonly asker: Asker;
  readonly requests = new Queue<T>();
  weight = 0;

  constructor(asker: Asker) {
    this.asker = asker;
  }
}

/** An open request, as its requester holds it. */
export interface Claim<T> {
  readonly by: Requester<T>;
  place: Place<T>;
  weight: number;
}

export class Requesters<T> {
  /** Bytes of all requests. */
  weight = 0;
  /** Those without a request stay until they are the majority: V8 is slow with a key that comes and goes (`long-text-map.ts`). */
  readonly #all = new Map<Asker, Requester<T>>();
  #idle = 0;

  /** Returns what `remove` takes, once. */
  add(from: Asker, request: T, weight: number): Claim<T> {
    let by = this.#all.get(from);
    if (by === undefined) this.#all.set(from, (by = new Requester(from)));
    else if (by.requests.isEmpty) this.#idle--;
    const claim = { by, place: by.requests.add(request), weight: 0 };
    this.grew(claim, weight);
    return claim;
  }

  /** A request holds so many bytes more. */
  grew(claim: Claim<T>, bytes: number): void {
    claim.weight += bytes;
    claim.by.weight += bytes;
    this.weight += bytes;
  }

  remove(claim: Claim<T>): void {
    const { by, place } = claim;
    this.grew(claim, -claim.weight);
    by.requests.remove(place);
    if (by.requests.isEmpty && ++this.#idle * 2 > this.#all.size) this.#sweep();
  }

  #sweep(): void {
    for (const { asker, requests } of this.#all.values())
      if (requests.isEmpty) this.#all.delete(asker);
    this.#idle = 0;
  }

  /** A request goes behind all others of its requester. */
  putOff(claim: Claim<T>): void {
    const { by, place } = claim;
    by.requests.remove(place);
    claim.place = by.requests.add(place.item);
  }

  /**
   * Whoever has a full share, as some requester always does, loses the older half of it, until enough has gone. Each is
   * looked at once: looking for one to lose a single request costs as much. `giveUp` removes the request here too, unless `spares` has put it off.
   *
   * Shares are those of users first, and then of a user's links: connecting again gains nothing. All who have gone are one user.
   */
  makeRoom(giveUp: (request: T) => void, spares?: (request: T) => boolean): void {
    if (this.#idle > 0) this.#sweep();
    const users = new Map<string | null, { weight: number; links: number[] }>();
    for (const [{ user }, { weight }] of this.#all) {
      let sum = users.get(user);
      if (sum === undefined) users.set(user, (sum = { weight: 0, links: [] }));
      sum.weight += weight;
      sum.links.push(weight);
    }
    const heavyUser = heavyFrom([...users.values()].map(({ weight }) => weight));
    const heavyLinks = new Map([...users].map(([user, { links }]) => [user, heavyFrom(links)]));
    const most = this.weight * (1 - STEP);
    // Looking at all must be worth it: where the heaviest have few requests, the next ones give way too.
    const least = Math.min(STEP_MOST, Math.floor(this.#all.size * STEP));
    let [given, spared] = [0, 0];
    for (const [ofUsers, ofLinks] of ROUNDS) {
      for (const own of this.#all.values()) {
        const { user } = own.asker;
        if ((users.get(user)?.weight ?? 0) < heavyUser * ofUsers) continue;
        if (own.weight < (heavyLinks.get(user) ?? Infinity) * ofLinks) continue;
        const half = own.weight / 2;
        while (own.weight > half) {
          const { oldest } = own.requests;
          if (oldest === undefined || this.weight <= most) return;
          if (spared < SPARED_MOST && spares?.(oldest) === true) {
            spared++;
            continue;
          }
          if (given++ === STEP_MOST) return;
          giveUp(oldest);
        }
      }
      if (given >= least) return;
    }
  }
}
