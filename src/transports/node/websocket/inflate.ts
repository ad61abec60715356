/**
 * Inflates permessage-deflate messages. The cost depends on the compressed size: a message of empty
 * blocks yields nothing but takes 0.12 ms per KB. Long messages are therefore inflated in the
 * thread pool.
 */
import { constants, createInflateRaw, inflateRaw, inflateRawSync } from "node:zlib";
import { poolThreads } from "../threads.ts";
import type { Party } from "../../wire.ts";
import { FairQueue } from "../../../core/index.ts";
import { memberOf } from "../handle.ts";
import { type KeptZlib, keptZlib } from "./kept-zlib.ts";

/** A longer message could block the event loop for too long. */
const MAX_INFLATE_HERE = 32 * 1024;
/**
 * The output buffer is this multiple of the input, because zlib's default is wasteful for small
 * messages.
 */
const FACTOR = 8;
/** The output buffer of the kept inflater, and the input that is likely to fit into it. */
const KEPT_BUFFER = 64 * 1024;
const SHORT = KEPT_BUFFER / FACTOR;
const BUFFER = 16 * 1024;
/** A large buffer, because each one costs a round trip to the thread pool. */
const POOL_BUFFER = 1024 * 1024;
/** Half of Node's thread pool. The rest is left for signatures, files and name lookups. */
const MAX_THREADS = 2;

export type Inflated = Uint8Array | "too large" | "invalid";

export function shouldInflateInPool(input: Uint8Array): boolean {
  return input.length > MAX_INFLATE_HERE && poolThreads() > MAX_THREADS;
}

function faultOf(error: unknown): Inflated {
  return memberOf(error, "code") === "ERR_BUFFER_TOO_LARGE" ? "too large" : "invalid";
}

function optionsFor(input: Uint8Array, limit: number, maxBuffer: number): object {
  const chunkSize = Math.min(FACTOR * input.length + constants.Z_MIN_CHUNK, maxBuffer);
  return { maxOutputLength: Math.max(1, limit), chunkSize };
}

/** Inflates on this thread. The result is valid until the next call. */
export function inflateHere(input: Uint8Array, limit: number): Inflated {
  inflateShort ??= keptZlib(createInflateRaw(), constants.Z_FINISH, KEPT_BUFFER);
  const short = input.length <= SHORT ? inflateShort(input) : null;
  if (short !== null) return short.length > limit ? "too large" : short;
  try {
    return inflateRawSync(input, optionsFor(input, limit, BUFFER));
  } catch (error) {
    return faultOf(error);
  }
}

let inflateShort: KeptZlib | undefined;

interface Job {
  readonly input: Uint8Array;
  readonly limit: number;
  readonly done: (inflated: Inflated) => void;
}

/** The messages of one account, which uses at most one thread. Its users take turns. */
interface InflateQueue {
  readonly waiting: FairQueue<string, Job>;
  isRunning: boolean;
}

/** By account, in the order in which accounts get a thread. Threads belong to the process. */
const queues = new Map<object, InflateQueue>();
let running = 0;

/** Calls `done` once, later. Returns a function that cancels a message that has not begun. */
export function inflateInPool(
  [account, user]: Party,
  input: Uint8Array,
  limit: number,
  done: Job["done"],
): () => void {
  const queue = queues.get(account) ?? { waiting: new FairQueue<string, Job>(), isRunning: false };
  const job = { input, limit, done };
  queues.set(account, queue);
  queue.waiting.add(user, job);
  runNext();
  return () => queue.waiting.delete(job);
}

function runNext(): void {
  for (const [account, queue] of queues) {
    if (running === MAX_THREADS) return;
    if (queue.isRunning) continue;
    const job = queue.waiting.shift();
    if (job === undefined) queues.delete(account);
    else run(account, queue, job);
  }
}

function run(account: object, queue: InflateQueue, job: Job): void {
  queue.isRunning = true;
  running++;
  inflateRaw(job.input, optionsFor(job.input, job.limit, POOL_BUFFER), (error, output) => {
    running--;
    queue.isRunning = false;
    queues.delete(account);
    queues.set(account, queue);
    runNext();
    job.done(error === null ? output : faultOf(error));
  });
}
