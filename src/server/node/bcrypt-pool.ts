/**
 * Compares passwords with bcrypt hashes in worker threads. A comparison takes about 0.1 s, so the
 * order matters under a flood of logins.
 *
 * Addresses take turns. Those that sent a correct password before get half of the turns. New
 * addresses are served newest and oldest first in alternation, because a flood may come before or
 * after an honest login. Closed connections are skipped. A correct password is remembered, which
 * also helps when all clients come through one proxy.
 *
 * Clients that are checked again after a reload get every second turn and are never refused, since
 * that would close them. Those with the same password share one comparison.
 *
 * Where no worker can start (a bundled program, Node's permissions, a container's limit), the main
 * thread hashes and the log says why. The job of a worker that dies is done again.
 */
import { createHmac, randomBytes } from "node:crypto";
import { Worker } from "node:worker_threads";
import type { BcryptAnswer, BcryptJob } from "./bcrypt-worker.ts";
import { compareHash } from "./bcrypt-compare.ts";
import { now } from "../clock.ts";
import { FairQueue, networkOf, messageOf } from "../../core/index.ts";
import { queueMicrotask, setTimeout } from "../../transports/timers.ts";
import { sweeper } from "../../auth/index.ts";

export interface BcryptPoolOptions {
  readonly workersMax: number;
  /**
   * The limit on queued logins. When it is reached, the address with the most logins loses one. One
   * address may use at most a quarter of it.
   */
  waitingMax: number;
  /** Starts a worker; throws if that is not possible. */
  readonly hire?: () => Worker;
  readonly later?: (work: () => void, ms: number) => unknown;
}

interface Waiting extends BcryptJob {
  readonly from: string;
  readonly done: (ok: boolean) => void;
  readonly isWaiting: () => boolean;
}

/** Queued logins, by address. */
type Round = FairQueue<string, Waiting>;

interface BusyWorker {
  readonly worker: Worker;
  job: Waiting | null;
}

/**
 * The order in which the queues are served. An attacker in any one of them cannot starve the
 * others.
 */
const TURNS = ["known", "fresh", "known", "tried"] as const;
const MAX_KNOWN = 4096;
/** After a failure the main thread hashes for this long, before another worker is tried. */
const WITHOUT_WORKERS = 60_000;
/**
 * The pause between two hashes on the main thread, in ms. Node accepts only one connection per
 * event loop iteration, so new logins need this time to arrive.
 */
const REST = 10;

export class BcryptPool {
  /** Called once per worker failure, with the reason why the main thread now hashes. */
  warn: (text: string) => void = () => {};
  /** Called for each login that is rejected because the queue is full. */
  full: () => void = () => {};
  readonly options: BcryptPoolOptions;
  readonly #workers: BusyWorker[] = [];
  /** Logins from addresses that sent a correct password before, new addresses, and the rest. */
  readonly #rounds = {
    known: new FairQueue<string, Waiting>(),
    fresh: new FairQueue<string, Waiting>(),
    tried: new FairQueue<string, Waiting>(),
  };
  /**
   * The callbacks of connected clients that share a recheck, by the digest of password and hash.
   */
  readonly #again = new Map<string, ((ok: boolean) => void)[]>();
  readonly #againQueue: Waiting[] = [];
  #isAgainDue = false;
  readonly #known = new Set<string>();
  /** Addresses that have had their first turn. */
  readonly #tried = new Set<string>();
  /** Keyed digests of passwords that matched their hash. They reveal nothing without the key. */
  readonly #right = new Set<string>();
  readonly #key = randomBytes(32);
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
    const own = round.sizeOf(from);
    const isFull = own >= waitingMax / 4 || (this.#waiting >= waitingMax && !this.#makeRoom(own));
    if (this.#isClosed || isFull) {
      if (!this.#isClosed) this.full();
      queueMicrotask(() => done(false));
      return;
    }
    round.add(from, { id: ++this.#lastId, plain, hash, from, done, isWaiting });
    this.#dispatch();
  }

  /** Like `compare`, for a connected client that is checked again after a reload. */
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

  /** The number of logins that wait. */
  get #waiting(): number {
    const { known, fresh, tried } = this.#rounds;
    return known.size + fresh.size + tried.size;
  }

  /** Removes the logins of closed connections, which frees their places and their memory. */
  #sweep(): void {
    for (const round of Object.values(this.#rounds)) {
      for (const job of round.keys().flatMap((from) => round.itemsOf(from))) {
        if (job.isWaiting()) continue;
        round.delete(job);
        queueMicrotask(() => job.done(false));
      }
    }
  }

  /** Evicts the last login of the longest queue beyond `length`, of unknown addresses first. */
  #makeRoom(length: number): boolean {
    const { known, fresh, tried } = this.#rounds;
    const found = longest([tried, fresh], length) ?? longest([known], length + 1);
    if (found === null) return false;
    const [round, from] = found;
    const job = round.itemsOf(from).pop() as Waiting;
    round.delete(job);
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
    const from = round === fresh && this.#isLatestFirst ? round.lastKey : round.firstKey;
    if (from === undefined) return null;
    // After its turn, the address may belong to another queue.
    remember(this.#tried, from);
    const later = this.#roundOf(from);
    if (later === round) return round.shift() ?? null;
    const jobs = round.itemsOf(from);
    for (const job of jobs) round.delete(job);
    for (const job of jobs.slice(1)) later.add(from, job);
    return jobs[0] ?? null;
  }

  #nextWaiting(): Waiting | null {
    for (;;) {
      const job = this.#next();
      if (job === null) return null;
      // A fleet that reconnects at once sends the same password, so check the cache again.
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
    // This must follow the listeners, because adding one would keep the process alive again.
    worker.unref();
    return slot;
  }

  #fail(error: unknown): void {
    this.#workersAgainAt = now() + WITHOUT_WORKERS;
    const why = messageOf(error);
    this.warn(`Passwords are hashed in the main thread, since a worker thread failed: ${why}`);
  }

  /**
   * Handles a worker's exit. The main thread redoes its job, so one job cannot kill every worker.
   */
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

  /** Pauses hashing while new logins keep arriving, for at most as long as the last hash took. */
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

/** The queue and address with the most logins, if it has more than `least`. */
function longest(rounds: readonly Round[], least: number): [Round, string] | null {
  let found: [Round, string] | null = null;
  let size = least;
  for (const round of rounds) {
    for (const from of round.keys())
      if (round.sizeOf(from) > size) [found, size] = [[round, from], round.sizeOf(from)];
  }
  return found;
}

function remember(known: Set<string>, one: string): void {
  known.delete(one);
  known.add(one);
  const [oldest] = known;
  if (known.size > MAX_KNOWN && oldest !== undefined) known.delete(oldest);
}
