/**
 * Comparing passwords with bcrypt hashes, which takes a tenth of a second each, without holding up anybody else: in
 * worker threads, address by address in turn, mostly first for addresses from which a right password came before. Then comes
 * who is new here, the latest and the earliest by turns: a crowd of strangers may come before an honest login, or after it.
 *
 * Who has gone is not served any more, and a right password that comes again is known, also where all the world comes from
 * one address: a proxy's. Clients that are asked again after a reload have every other turn and no bound: to refuse one
 * would close it. All of them with one password share a comparison.
 *
 * Where there can be no worker thread (a bundled program, Node's permissions, a container's limit), the main thread
 * hashes, and the log says why. A worker that dies loses nothing: its job is done again, by the next one.
 */
import { createHmac, randomBytes } from "node:crypto";
import { Worker } from "node:worker_threads";
import type { BcryptAnswer, BcryptJob } from "./bcrypt-worker.ts";
import { compareHash } from "./bcrypt-compare.ts";
import { now } from "../clock.ts";
import { networkOf, messageOf } from "../../core/index.ts";
import { queueMicrotask, setTimeout } from "../../transports/timers.ts";
import { sweeper } from "../../auth/index.ts";

export interface BcryptPoolOptions {
  readonly workersMax: number;
  /** Beyond this the address with most logins loses one; no address may have more than a quarter of it. */
  waitingMax: number;
  /** Makes a worker; throws where there can be none. */
  readonly hire?: () => Worker;
  readonly later?: (work: () => void, ms: number) => unknown;
}

interface Waiting extends BcryptJob {
  readonly from: string;
  readonly done: (ok: boolean) => void;
  readonly isWaiting: () => boolean;
}

/** Logins by their address. */
type Round = Map<string, Waiting[]>;

interface BusyWorker {
  readonly worker: Worker;
  job: Waiting | null;
}

/** Who goes first, turn after turn: an attacker may be in any round, and keeps none of the others waiting for ever. */
const TURNS = ["known", "fresh", "known", "tried"] as const;
const MAX_KNOWN = 4096;
/** After a failure the main thread hashes for this long, before another worker is tried. */
const WITHOUT_WORKERS = 60_000;
/** Node accepts one connection in each round of its loop. Between two hashes in the main thread it rests while logins come. */
const REST = 10;

export class BcryptPool {
  /** Told once a failure why the main thread hashes. */
  warn: (text: string) => void = () => {};
  /** Told of each login that is refused since too many wait. */
  full: () => void = () => {};
  readonly options: BcryptPoolOptions;
  readonly #workers: BusyWorker[] = [];
  /** By address; the first one is next, of those that are new also the last. */
  readonly #rounds = {
    known: new Map<string, Waiting[]>(),
    fresh: new Map<string, Waiting[]>(),
    tried: new Map<string, Waiting[]>(),
  };
  /** Connected clients that wait for the same comparison, by what it is about. */
  readonly #again = new Map<string, ((ok: boolean) => void)[]>();
  readonly #againQueue: Waiting[] = [];
  #isAgainDue = false;
  readonly #known = new Set<string>();
  /** Addresses that have had their first turn. */
  readonly #tried = new Set<string>();
  /** Right passwords with their hashes, in a form that tells nothing without the key. */
  readonly #right = new Set<string>();
  readonly #key = randomBytes(32);
  #waiting = 0;
  readonly #asked = sweeper(() => this.#sweep());
  #turns = 0;
  #isLatestFirst = false;
  #lastId = 0;
  #isClosed = false;
  #workersAgainAt = 0;
  #isHashing = false;

  constructor(options: BcryptPoolOptions) {
    this.options = options;
  }

  compare(
    plain: string,
    hash: string,
    address: string,
    done: (ok: boolean) => void,
    isWaiting: () => boolean = () => true,
  ): void {
    if (!this.#isClosed && this.#right.has(this.#sealed(plain, hash))) {
      queueMicrotask(() => done(true));
      return;
    }
    this.#asked();
    const { waitingMax } = this.options;
    const from = networkOf(address);
    const round = this.#roundOf(from);
    const own = round.get(from) ?? [];
    const isFull =
      own.length >= waitingMax / 4 || (this.#waiting >= waitingMax && !this.#makeRoom(own.length));
    if (this.#isClosed || isFull) {
      if (!this.#isClosed) this.full();
      queueMicrotask(() => done(false));
      return;
    }
    own.push({ id: ++this.#lastId, plain, hash, from, done, isWaiting });
    round.set(from, own);
    this.#waiting++;
    this.#dispatch();
  }

  /** The same for a client that is connected. */
  compareAgain(plain: string, hash: string, address: string, done: (ok: boolean) => void): void {
    const sealed = this.#sealed(plain, hash);
    if (this.#isClosed || this.#right.has(sealed)) {
      queueMicrotask(() => done(!this.#isClosed));
      return;
    }
    const askers = this.#again.get(sealed) ?? [];
    if (askers.push(done) > 1) return;
    this.#again.set(sealed, askers);
    const tellAll = (ok: boolean): void => {
      this.#again.delete(sealed);
      for (const asker of askers) asker(ok);
    };
    const from = networkOf(address);
    this.#againQueue.push({
      id: ++this.#lastId,
      plain,
      hash,
      from,
      done: tellAll,
      isWaiting: () => true,
    });
    this.#dispatch();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (let job = this.#next(); job !== null; job = this.#next()) job.done(false);
    await Promise.all(this.#workers.map((slot) => slot.worker.terminate()));
  }

  /** Logins whose connection is gone give up their place, and the memory of all that they said. */
  #sweep(): void {
    for (const round of Object.values(this.#rounds)) {
      for (const [from, own] of round) {
        const live = own.filter((job) => job.isWaiting());
        if (live.length === own.length) continue;
        for (const job of own) if (!job.isWaiting()) queueMicrotask(() => job.done(false));
        this.#waiting -= own.length - live.length;
        if (live.length === 0) round.delete(from);
        else round.set(from, live);
      }
    }
  }

  /** The longest queue loses its last login to one of this `length`; those of strangers first. */
  #makeRoom(length: number): boolean {
    const { known, fresh, tried } = this.#rounds;
    const found = longest([tried, fresh], length) ?? longest([known], length + 1);
    if (found === null) return false;
    const [round, queue] = found;
    const job = queue.pop() as Waiting;
    if (queue.length === 0) round.delete(job.from);
    this.#waiting--;
    this.full();
    queueMicrotask(() => job.done(false));
    return true;
  }

  #roundOf(from: string): Round {
    const { known, fresh, tried } = this.#rounds;
    if (this.#known.has(from)) return known;
    return this.#tried.has(from) ? tried : fresh;
  }

  #next(): Waiting | null {
    this.#isAgainDue = !this.#isAgainDue;
    const again = this.#isAgainDue || this.#waiting === 0 ? this.#againQueue.shift() : undefined;
    return again ?? this.#nextLogin();
  }

  /** The oldest job of the address whose turn it is. */
  #nextLogin(): Waiting | null {
    const { known, fresh, tried } = this.#rounds;
    const due = this.#rounds[TURNS[this.#turns++ % TURNS.length] ?? "known"];
    const round = [due, known, fresh].find(({ size }) => size > 0) ?? tried;
    if (round === fresh) this.#isLatestFirst = !this.#isLatestFirst;
    const [first] = round === fresh && this.#isLatestFirst ? [...fresh].slice(-1) : round;
    if (first === undefined) return null;
    const [from, own] = first;
    const job = own.shift() ?? null;
    round.delete(from);
    remember(this.#tried, from);
    if (own.length > 0) {
      const later = this.#roundOf(from);
      later.set(from, [...(later.get(from) ?? []), ...own]);
    }
    this.#waiting--;
    return job;
  }

  #nextWaiting(): Waiting | null {
    for (;;) {
      const job = this.#next();
      if (job === null) return null;
      // A fleet that comes back at once sends one password.
      const isRight = this.#right.has(this.#sealed(job.plain, job.hash));
      if (job.isWaiting() && !isRight) return job;
      queueMicrotask(() => job.done(isRight));
    }
  }

  #sealed(plain: string, hash: string): string {
    return createHmac("sha256", this.#key).update(`${hash} ${plain}`).digest("base64");
  }

  #dispatch(): void {
    if (this.#waiting + this.#againQueue.length === 0) return;
    const slot = this.#workers.find((each) => each.job === null) ?? this.#hire();
    if (slot === null) {
      if (this.#workers.length === 0) this.#hashHere();
      return;
    }
    slot.job = this.#nextWaiting();
    if (slot.job === null) return;
    const { id, plain, hash } = slot.job;
    slot.worker.postMessage({ id, plain, hash } satisfies BcryptJob);
  }

  #hire(): BusyWorker | null {
    if (this.#workers.length >= this.options.workersMax || now() < this.#workersAgainAt)
      return null;
    let worker: Worker;
    try {
      worker = this.options.hire?.() ?? new Worker(new URL("bcrypt-worker.js", import.meta.url));
    } catch (error) {
      this.#fail(error);
      return null;
    }
    const slot: BusyWorker = { worker, job: null };
    this.#workers.push(slot);
    worker.on("message", (answer: BcryptAnswer) => this.#finish(slot, answer.ok));
    worker.on("error", (error) => this.#fail(error));
    worker.on("exit", () => this.#lost(slot));
    // After the listeners: adding one would hold the process again.
    worker.unref();
    return slot;
  }

  #fail(error: unknown): void {
    this.#workersAgainAt = now() + WITHOUT_WORKERS;
    const why = messageOf(error);
    this.warn(`Passwords are hashed in the main thread, since a worker thread failed: ${why}`);
  }

  /** Its job is done again here, so that what kills workers cannot go round. */
  #lost(slot: BusyWorker): void {
    this.#workers.splice(this.#workers.indexOf(slot), 1);
    const { job } = slot;
    slot.job = null;
    if (!this.#isClosed && now() >= this.#workersAgainAt) this.#fail("it has ended");
    if (this.#isClosed) job?.done(false);
    else if (job !== null) this.#hash(job);
    else this.#dispatch();
  }

  #hashHere(): void {
    if (this.#isHashing) return;
    const job = this.#nextWaiting();
    if (job !== null) this.#hash(job);
  }

  #hash(job: Waiting): void {
    this.#isHashing = true;
    const began = now();
    void compareHash(job.plain, job.hash).then((ok) => {
      this.#rest(2 * now() - began);
      this.#conclude(job, ok);
    });
  }

  /** For no longer than the last hash took. */
  #rest(until: number): void {
    const seen = this.#lastId;
    const { later = setTimeout } = this.options;
    later(() => {
      if (this.#lastId !== seen && now() < until) return this.#rest(until);
      this.#isHashing = false;
      if (!this.#isClosed) this.#dispatch();
    }, REST);
  }

  #finish(slot: BusyWorker, ok: boolean): void {
    const { job } = slot;
    slot.job = null;
    if (job !== null) this.#conclude(job, ok);
  }

  #conclude(job: Waiting, ok: boolean): void {
    if (ok) {
      remember(this.#known, job.from);
      remember(this.#right, this.#sealed(job.plain, job.hash));
    }
    job.done(ok);
    if (!this.#isClosed) this.#dispatch();
  }
}

/** The longest queue with more than `least` logins, and its round. */
function longest(rounds: readonly Round[], least: number): [Round, Waiting[]] | null {
  let found: [Round, Waiting[]] | null = null;
  for (const round of rounds)
    for (const queue of round.values())
      if (queue.length > (found?.[1].length ?? least)) found = [round, queue];
  return found;
}

function remember(known: Set<string>, one: string): void {
  known.delete(one);
  known.add(one);
  const [oldest] = known;
  if (known.size > MAX_KNOWN && oldest !== undefined) known.delete(oldest);
}
