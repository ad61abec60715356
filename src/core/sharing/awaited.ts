/** The importer's side of pending responses: ends those whose subscriber or import has gone. */
import { latin1, type Latin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import { effort } from "../contract/effort.ts";
import { each, type Task } from "../contract/task.ts";
import type { Timer } from "../contract/timer-queue.ts";
import type { Account } from "../model/account/account.ts";
import type { Subscription } from "../model/link/link.ts";
import {
  type OpenRequest,
  type OpenRequests,
  openRequestsOf,
} from "../model/requests/open-requests.ts";
import type { Claim, RequesterId } from "../model/requests/requesters.ts";
import { LongTextMap } from "../subject/long-text-map.ts";
import type { SharingHost } from "./host.ts";
import { RemovedWildcards } from "./removed-wildcards.ts";

/** The replies checked after a wildcard unsubscribe: immediately, and in each later round. */
const CHECKS_AT_ONCE = 64;
const CHECKS_PER_ROUND = 512;
/**
 * The average step budget for checking whether a reply still has a subscriber. A round ends when
 * its budget is spent.
 */
const STEPS_PER_CHECK = 64;
export const NEXT_TURN: Millis = 2;
const SLOW_TURN: Millis = 250;
/**
 * Each request earns this many fast checks. Beyond that, checking slows down, because a client can
 * trigger a full scan with twenty bytes of input.
 */
const CHECKS_PER_REQUEST = 2;

interface Pending<Self> extends OpenRequest {
  /** The requester's reply subject. */
  readonly bytes: Uint8Array;
  readonly from: RequesterId;
  readonly weight: number;
  readonly isRevoked: boolean;
  claim: Claim<Self> | null;
}

/** Several pending requests with the same reply subject. */
class ResponseSet<Response extends Pending<Response>> extends Set<Response> {
  readonly bytes: Uint8Array;
  readonly from: RequesterId;

  constructor(first: Response) {
    super([first]);
    this.bytes = first.bytes;
    this.from = first.from;
  }
}

/**
 * The responses that an account's requesters wait for, by reply subject. Only a limited number of
 * replies is checked at once, so an unsubscribe costs the same however many are pending.
 */
export class Awaited<Response extends Pending<Response>> {
  #timer: Timer | null = null;
  readonly #account: Account;
  /** Most reply subjects have a single response. */
  readonly #responses = new LongTextMap<Response | ResponseSet<Response>>();
  readonly #open: OpenRequests;
  /**
   * Cycles through the replies, of which `#left` remain to be checked. Null between rounds, because
   * a paused iterator keeps alive every table that its Map has outgrown.
   */
  #round: Iterator<Response | ResponseSet<Response>> | null = null;
  #left = 0;
  #credit = 0;
  #lost = new RemovedWildcards();
  #engine: SharingHost | null = null;

  constructor(account: Account) {
    this.#account = account;
    this.#open = openRequestsOf(account.caches);
  }

  get size(): number {
    return this.#responses.size;
  }

  add(reply: Latin1, response: Response): void {
    const known = this.#responses.get(reply);
    if (known === undefined) this.#responses.set(reply, response);
    else if (known instanceof ResponseSet) known.add(response);
    else this.#responses.set(reply, new ResponseSet(known).add(response));
    this.#credit = Math.min(this.#credit + CHECKS_PER_REQUEST, this.size * CHECKS_PER_REQUEST);
    response.claim = this.#open.claim(response.from, response);
    this.grew(response, response.weight);
  }

  /** Charges more bytes to a response. */
  grew({ claim }: Response, bytes: number): void {
    if (claim !== null) this.#open.grow(claim, bytes);
  }

  remove(reply: Latin1, response: Response): void {
    const known = this.#responses.get(reply);
    if (known instanceof ResponseSet) known.delete(response);
    if (known === response || (known instanceof ResponseSet && known.size === 0))
      this.#responses.delete(reply);
    const { claim } = response;
    if (claim === null) return;
    response.claim = null;
    this.#open.release(claim);
  }

  /** The pending responses for this reply subject. */
  on(reply: Latin1): Response[] {
    const known = this.#responses.get(reply);
    if (known === undefined) return [];
    return known instanceof ResponseSet ? [...known] : [known];
  }

  /** Abandons the responses whose import has gone, in steps. A chain of imports ends with them. */
  *dropRevoked(): Task {
    yield* each(this.#each(), (response) => {
      if (response.isRevoked) response.evict();
    });
  }

  *#each(): Generator<Response> {
    for (const known of this.#responses.values())
      yield* known instanceof ResponseSet ? known : [known];
  }

  /** After an unsubscribe, abandons the replies that have no subscriber left, now or in steps. */
  lost(engine: SharingHost, sub: Subscription, isLiteral: boolean): void {
    if (isLiteral) {
      this.#check(engine, sub.subject);
      return;
    }
    this.#engine = engine;
    if (this.#left === 0) this.#lost = new RemovedWildcards();
    this.#lost.add(sub);
    this.#left = this.size;
    // A round in progress continues on its timer.
    if ((this.#timer?.at ?? 0) === 0) this.#checkSome(Math.min(CHECKS_AT_ONCE, this.#credit));
  }

  #scheduleChecks({ scheduler, now }: SharingHost): void {
    this.#timer ??= scheduler.timers.create("lost reply", () => this.#checkSome(CHECKS_PER_ROUND));
    if (this.#timer.at === 0) this.#timer.set(now + (this.#credit > 0 ? NEXT_TURN : SLOW_TURN));
  }

  #checkSome(limit: number): void {
    const engine = this.#engine;
    if (engine === null) return;
    const enough = effort.steps + limit * STEPS_PER_CHECK;
    for (let i = 0; i < limit && this.#left > 0 && this.size > 0 && effort.steps < enough; i++) {
      let next = (this.#round ??= this.#responses.values()).next();
      if (next.done === true) next = (this.#round = this.#responses.values()).next();
      this.#left--;
      this.#credit = Math.max(0, this.#credit - 1);
      if (next.done === true) continue;
      const { bytes, from } = next.value;
      const reply = latin1(bytes, 0, bytes.length);
      if (this.#lost.concerns(reply, from)) this.#check(engine, reply);
    }
    if (effort.steps >= enough) this.#credit = 0;
    if (this.#left === 0 || this.size === 0) this.#round = null;
    else this.#scheduleChecks(engine);
  }

  #check(engine: SharingHost, reply: Latin1): void {
    const known = this.#responses.get(reply);
    if (known === undefined || this.#account.sublist.buckets(reply).length > 0) return;
    // Many requests may share the reply subject, so a job abandons them in steps.
    this.#responses.delete(reply);
    const all = known instanceof ResponseSet ? known : [known];
    engine.scheduler.jobs.add(
      this.#account,
      each(all, (response) => response.evict()),
    );
  }
}
