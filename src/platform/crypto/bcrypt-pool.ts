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
import { now } from "../../runtime/clock.ts";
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
  readonly spawn?: () => Worker;
  readonly later?: (work: () => void, ms: number) => unknown;
}

interface Waiting extends BcryptJob {
  readonly from: string;
  readonly done: (ok: boolean) => void;
  readonly isWaiting: () => boolean;
}

/** Queued logins, by address. */
type LoginQueue = FairQueue<string, Waiting>;

interface BusyWorker {
  readonly worker: Worker;
  job: Waiting | null;
}

/**
 * The order in which the queues are served. An attacker in any one of them cannot starve the
 * others.
 */
const QUEUE_ORDER = ["known", "fresh", "known", "tried"] as const;
const MAX_KNOWN = 4096;
/** After a failure the main thread hashes for this long, before another worker is tried. */
const WORKER_RETRY_MS = 60_000;
/**
 * The pause between two hashes on the main thread, in ms. Node accepts only one connection per
 * event loop iteration, so new logins need this time to arrive.
 */
const PAUSE_MS = 10;

export class BcryptPool {
  /** Called once per worker failure, with the reason why the main thread now hashes. */
  warn: (text: string) => void = () => {};
  /** Called for each login that is rejected because the queue is full. */
  full: () => void = () => {};
  readonly options: BcryptPoolOptions;
  readonly #workers: BusyWorker[] = [];
  /** Logins from addresses that sent a correct password before, new addresses, and the rest. */
  readonly #queues = {
    known: new FairQueue<string, Waiting>(),
    fresh: new FairQueue<string, Waiting>(),
    tried: new FairQueue<string, Waiting>(),
  };
  /**
   * The callbacks of connected clients that share a recheck, by the digest of password and hash.
   */
  readonly #rechecks = new Map<string, ((ok: boolean) => void)[]>();
  readonly #recheckQueue: Waiting[] = [];
  #isRecheckDue = false;
  readonly #known = new Set<string>();
  /** Addresses that have had their first turn. */
  readonly #tried = new Set<string>();
  /** Keyed digests of passwords that matched their hash. They reveal nothing without the key. */
  readonly #verified = new Set<string>();
  readonly #key = randomBytes(32);
  readonly #scheduleSweep = sweeper(() => this.#sweep());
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
    if (!this.#isClosed && this.#verified.has(this.#digest(plain, hash))) {
      queueMicrotask(() => done(true));
      return;
    }
    this.#scheduleSweep();
    const { waitingMax } = this.options;
    const from = networkOf(address);
    const queue = this.#queueOf(from);
    const own = queue.sizeOf(from);
    const isFull = own >= waitingMax / 4 || (this.#waiting >= waitingMax && !this.#makeRoom(own));
    if (this.#isClosed || isFull) {
      if (!this.#isClosed) this.full();
      queueMicrotask(() => done(false));
      return;
    }
    queue.add(from, { id: ++this.#lastId, plain, hash, from, done, isWaiting });
    this.#dispatch();
  }

  /** Like `compare`, for a connected client that is checked again after a reload. */
  compareAgain(plain: string, hash: string, address: string, done: (ok: boolean) => void): void {
    const digest = this.#digest(plain, hash);
    if (this.#isClosed || this.#verified.has(digest)) {
      queueMicrotask(() => done(!this.#isClosed));
      return;
    }
    const callbacks = this.#rechecks.get(digest) ?? [];
    if (callbacks.push(done) > 1) return;
    this.#rechecks.set(digest, callbacks);
    const notifyAll = (ok: boolean): void => {
      this.#rechecks.delete(digest);
      for (const callback of callbacks) callback(ok);
    };
    const from = networkOf(address);
    this.#recheckQueue.push({
      id: ++this.#lastId,
      plain,
      hash,
      from,
      done: notifyAll,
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
    const { known, fresh, tried } = this.#queues;
    return known.size + fresh.size + tried.size;
  }

  /** Removes the logins of closed connections, which frees their places and their memory. */
  #sweep(): void {
    for (const queue of Object.values(this.#queues)) {
      for (const job of queue.keys().flatMap((from) => queue.itemsOf(from))) {
        if (job.isWaiting()) continue;
        queue.delete(job);
        queueMicrotask(() => job.done(false));
      }
    }
  }

  /** Evicts the last login of the longest queue beyond `length`, of unknown addresses first. */
  #makeRoom(length: number): boolean {
    const { known, fresh, tried } = this.#queues;
    const found = longest([tried, fresh], length) ?? longest([known], length + 1);
    if (found === null) return false;
    const [round, from] = found;
    const job = round.itemsOf(from).pop() as Waiting;
    round.delete(job);
    this.full();
    queueMicrotask(() => job.done(false));
    return true;
  }

  #queueOf(from: string): LoginQueue {
    const { known, fresh, tried } = this.#queues;
    if (this.#known.has(from)) return known;
    return this.#tried.has(from) ? tried : fresh;
  }

  #next(): Waiting | null {
    this.#isRecheckDue = !this.#isRecheckDue;
    const again =
      this.#isRecheckDue || this.#waiting === 0 ? this.#recheckQueue.shift() : undefined;
    return again ?? this.#nextLogin();
  }

  /** The oldest job of the address whose turn it is. */
  #nextLogin(): Waiting | null {
    const { known, fresh, tried } = this.#queues;
    const due = this.#queues[QUEUE_ORDER[this.#turns++ % QUEUE_ORDER.length] ?? "known"];
    const queue = [due, known, fresh].find(({ size }) => size > 0) ?? tried;
    if (queue === fresh) this.#isLatestFirst = !this.#isLatestFirst;
    const from = queue === fresh && this.#isLatestFirst ? queue.lastKey : queue.firstKey;
    if (from === undefined) return null;
    // After its turn, the address may belong to another queue.
    remember(this.#tried, from);
    const later = this.#queueOf(from);
    if (later === queue) return queue.shift() ?? null;
    const jobs = queue.itemsOf(from);
    for (const job of jobs) queue.delete(job);
    for (const job of jobs.slice(1)) later.add(from, job);
    return jobs[0] ?? null;
  }

  #nextWaiting(): Waiting | null {
    for (;;) {
      const job = this.#next();
      if (job === null) return null;
      // A fleet that reconnects at once sends the same password, so check the cache again.
      const isRight = this.#verified.has(this.#digest(job.plain, job.hash));
      if (job.isWaiting() && !isRight) return job;
      queueMicrotask(() => job.done(isRight));
    }
  }

  #digest(plain: string, hash: string): string {
    return createHmac("sha256", this.#key).update(`${hash} ${plain}`).digest("base64");
  }

  #dispatch(): void {
    if (this.#waiting + this.#recheckQueue.length === 0) return;
    const slot = this.#workers.find((each) => each.job === null) ?? this.#spawn();
    if (slot === null) {
      if (this.#workers.length === 0) this.#hashHere();
      return;
    }
    slot.job = this.#nextWaiting();
    if (slot.job === null) return;
    const { id, plain, hash } = slot.job;
    slot.worker.postMessage({ id, plain, hash } satisfies BcryptJob);
  }

  #spawn(): BusyWorker | null {
    if (this.#workers.length >= this.options.workersMax || now() < this.#workersAgainAt)
      return null;
    let worker: Worker;
    try {
      worker = this.options.spawn?.() ?? new Worker(new URL("bcrypt-worker.js", import.meta.url));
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
    this.#workersAgainAt = now() + WORKER_RETRY_MS;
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
    const compared = compareHash(job.plain, job.hash).catch((error: unknown) => {
      this.warn(`Cannot check a password: ${messageOf(error)}`);
      return false;
    });
    void compared.then((ok) => {
      this.#pause(2 * now() - began);
      this.#conclude(job, ok);
    });
  }

  /** Pauses hashing while new logins keep arriving, for at most as long as the last hash took. */
  #pause(until: number): void {
    const seen = this.#lastId;
    const { later = setTimeout } = this.options;
    later(() => {
      if (this.#lastId !== seen && now() < until) return this.#pause(until);
      this.#isHashing = false;
      if (!this.#isClosed) this.#dispatch();
    }, PAUSE_MS);
  }

  #finish(slot: BusyWorker, ok: boolean): void {
    const { job } = slot;
    slot.job = null;
    if (job !== null) this.#conclude(job, ok);
  }

  #conclude(job: Waiting, ok: boolean): void {
    if (ok) {
      remember(this.#known, job.from);
      remember(this.#verified, this.#digest(job.plain, job.hash));
    }
    job.done(ok);
    if (!this.#isClosed) this.#dispatch();
  }
}

/** The queue and address with the most logins, if it has more than `least`. */
function longest(queues: readonly LoginQueue[], least: number): [LoginQueue, string] | null {
  let found: [LoginQueue, string] | null = null;
  let size = least;
  for (const queue of queues) {
    for (const from of queue.keys())
      if (queue.sizeOf(from) > size) [found, size] = [[queue, from], queue.sizeOf(from)];
  }
  return found;
}

function remember(known: Set<string>, one: string): void {
  known.delete(one);
  known.add(one);
  const [oldest] = known;
  if (known.size > MAX_KNOWN && oldest !== undefined) known.delete(oldest);
}
