/** The engine's `World` on Node: real randomness, memory that is not zeroed, the server's log. */
import { randomBytes, randomFillSync } from "node:crypto";
import { uptime } from "node:os";
import type { LogLevel, Millis, World } from "../core/index.ts";
import { date, now } from "../runtime/clock.ts";
import { turnLimiter } from "../runtime/turn-limiter.ts";
import { querySystem } from "./system-query.ts";

/** Random bytes are read in bulk, to avoid one system call for each connection's nonce. */
const RANDOM_POOL_BYTES = 4096;
const MAX_RANDOM = 64;
const randomPool = new Uint8Array(RANDOM_POOL_BYTES);
let randomUsed = RANDOM_POOL_BYTES;

/** The machine's uptime, including sleep; 0 if a sandbox blocks the query. */
export function machineUptime(): Millis {
  return querySystem(uptime, 0) * 1000;
}

export function nodeWorld(
  log: (level: LogLevel, label: string, text: string) => void,
  wantsDebug: () => boolean,
): World {
  return {
    random: () => Math.random(),
    randomBytes: secureRandom,
    // Avoid Node's shared pool: a retained slice would keep unrelated buffers alive.
    allocate: (length) => Buffer.allocUnsafeSlow(length),
    date,
    isTurnOver: turnLimiter(now),
    // Loaded lazily, because the module would add 5 ms to the start.
    heapLimit: () => process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit,
    log,
    wantsDebug,
  };
}

/** Returns secure random bytes, and erases them from the pool. */
function secureRandom(length: number): Uint8Array {
  if (length > MAX_RANDOM) return new Uint8Array(randomBytes(length));
  if (randomUsed + length > RANDOM_POOL_BYTES) {
    randomFillSync(randomPool);
    randomUsed = 0;
  }
  const bytes = randomPool.slice(randomUsed, randomUsed + length);
  randomPool.fill(0, randomUsed, (randomUsed += length));
  return bytes;
}
