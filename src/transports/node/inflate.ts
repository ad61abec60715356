/**
 * Inflates the messages of permessage-deflate. What a message costs goes by its packed length: one of empty blocks gives
 * nothing, and takes 0.12 ms for each KB. So long ones go to another thread.
 */
import { constants, createInflateRaw, inflateRaw, inflateRawSync } from "node:zlib";
import { memberOf } from "./tcp-handle.ts";

/** A longer message may take more than a turn. */
export const INFLATE_HERE_MOST = 32 * 1024;
/** The usual buffer costs more than all that is in a small message. */
const FACTOR = 8;
const SHORT = 1024;
const BUFFER = 16 * 1024;
/** Each buffer is a trip to the other thread. */
const BUFFER_ELSEWHERE = 1024 * 1024;
/** Half of Node's threads: the others check signatures, read files and look up names. */
const AT_ONCE = 2;

export type Inflated = Uint8Array | "too large" | "invalid";

function faultOf(error: unknown): Inflated {
  return memberOf(error, "code") === "ERR_BUFFER_TOO_LARGE" ? "too large" : "invalid";
}

function optionsFor(input: Uint8Array, limit: number, bufferMost: number): object {
  const chunkSize = Math.min(FACTOR * input.length + constants.Z_MIN_CHUNK, bufferMost);
  return { maxOutputLength: Math.max(1, limit), chunkSize };
}

/** The bytes are good until the next call. */
export function inflateHere(input: Uint8Array, limit: number): Inflated {
  const short = input.length <= SHORT ? (inflateShort ??= keptInflater())(input) : null;
  if (short !== null) return short.length > limit ? "too large" : short;
  try {
    return inflateRawSync(input, optionsFor(input, limit, BUFFER));
  } catch (error) {
    return faultOf(error);
  }
}

let inflateShort: ((input: Uint8Array) => Uint8Array | null) | undefined;

/** A new inflater takes ten times as long as a short message. Null: it is for the usual way to say. */
function keptInflater(): (input: Uint8Array) => Uint8Array | null {
  const stream = createInflateRaw();
  // Neither is in node's types.
  const [handle, state] = [memberOf(stream, "_handle"), memberOf(stream, "_writeState")];
  const write = memberOf(handle, "writeSync");
  if (typeof write !== "function" || !(state instanceof Uint32Array)) return () => null;
  const output = Buffer.allocUnsafeSlow(BUFFER);
  let isBad = false;
  Reflect.set(handle as object, "onerror", () => (isBad = true));
  return (input) => {
    isBad = false;
    stream.reset();
    write.call(handle, constants.Z_FINISH, input, 0, input.length, output, 0, output.length);
    const [left = 0] = state;
    return isBad || left === 0 ? null : output.subarray(0, output.length - left);
  };
}

interface Job {
  readonly input: Uint8Array;
  readonly limit: number;
  readonly done: (inflated: Inflated) => void;
  /** The lowest goes first: when it would end if all parties had the same number of bytes inflated side by side. */
  readonly due: number;
}

const waiting = new Set<Job>();
const dueOf = new WeakMap<object, number>();
let running = 0;
let lastDue = 0;

/**
 * Calls `done` later, once. Parties take turns, and a party's messages keep their order. What is returned takes a message back
 * that has not begun.
 */
export function inflateElsewhere(
  party: object,
  input: Uint8Array,
  limit: number,
  done: Job["done"],
): () => void {
  const job = { input, limit, done, due: Math.max(lastDue, dueOf.get(party) ?? 0) + input.length };
  dueOf.set(party, job.due);
  waiting.add(job);
  runNext();
  return () => void waiting.delete(job);
}

function runNext(): void {
  if (running === AT_ONCE || waiting.size === 0) return;
  const job = [...waiting].reduce((first, one) => (one.due < first.due ? one : first));
  waiting.delete(job);
  running++;
  lastDue = job.due;
  inflateRaw(job.input, optionsFor(job.input, job.limit, BUFFER_ELSEWHERE), (error, output) => {
    running--;
    runNext();
    job.done(error === null ? output : faultOf(error));
  });
}
