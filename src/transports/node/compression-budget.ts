/**
 * How much the thread compresses in one round of its event loop. One message to many connections is compressed for each of them,
 * and everybody else would wait for that: what is beyond the budget goes out as it is, which both formats allow.
 */
import { setImmediate } from "../timers.ts";

/** Bytes of S2. */
const ROUND_BYTES = 8 * 1024 * 1024;
/** What a byte counts for. */
const COSTS = { s2: 1, deflate: 4 } as const;

let spent = 0;

/** Whether so many bytes are compressed now; they are taken from the budget then. */
export function mayPack(format: keyof typeof COSTS, bytes: number): boolean {
  const cost = COSTS[format] * bytes;
  // The first write of a round may be a larger one.
  if (spent + cost > (spent === 0 ? 4 * ROUND_BYTES : ROUND_BYTES)) return false;
  if (spent === 0) setImmediate(() => (spent = 0));
  spent += cost;
  return true;
}
