/** The engine's `World` on Node: real randomness, memory that is not zeroed, the server's log. */
import { randomBytes, randomFillSync } from "node:crypto";
import { uptime } from "node:os";
import type { LogLevel, Millis, World } from "../../core/index.ts";
import { setImmediate } from "../../transports/timers.ts";
import { date, now } from "../clock.ts";
import { querySystem } from "./system-query.ts";

/** How long one connection's input may keep the others waiting. */
const TURN_MS = 5;
/** Once it did, others that send much get no more than this until everybody's input was looked at. */
const REST_MS = 0.2;

/** Read at once: a nonce for each connection would be a system call each. */
const RANDOM_POOL_BYTES = 4096;
const MAX_RANDOM = 64;
const randomPool = new Uint8Array(RANDOM_POOL_BYTES);
let randomUsed = RANDOM_POOL_BYTES;

/** With the time that the machine slept; 0 where a sandbox does not tell. */
export function machineUptime(): Millis {
  return querySystem(uptime, 0) * 1000;
}

export function nodeWorld(
  log: (level: LogLevel, label: string, text: string) => void,
  wantsDebug: () => boolean,
): World {
  return {
    random: () => Math.random(),
    randomBytes: unpredictable,
    // Not from Node's shared slab: a kept slice must not keep strangers' memory.
    allocate: (length) => Buffer.allocUnsafeSlow(length),
    date,
    isTurnOver: turns(now),
    // Loading the module takes 5 ms, which a start is spared.
    heapLimit: () => process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit,
    log,
    wantsDebug,
  };
}

/** Turns of input that came in one round of the event loop: one of them may be long. */
export function turns(
  clock: () => Millis,
  later: (work: () => void) => unknown = setImmediate,
): (began: Millis) => boolean {
  let isSpent = false;
  return (began) => {
    const taken = clock() - began;
    if (isSpent || taken <= TURN_MS) return isSpent && taken > REST_MS;
    isSpent = true;
    later(() => (isSpent = false));
    return true;
  };
}

/** Every byte is given out once and then forgotten. */
function unpredictable(length: number): Uint8Array {
  if (length > MAX_RANDOM) return new Uint8Array(randomBytes(length));
  if (randomUsed + length > RANDOM_POOL_BYTES) {
    randomFillSync(randomPool);
    randomUsed = 0;
  }
  const bytes = randomPool.slice(randomUsed, randomUsed + length);
  randomPool.fill(0, randomUsed, (randomUsed += length));
  return bytes;
}
