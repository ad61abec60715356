/**
 * Limits how much the thread compresses in one event loop iteration. A message to many connections
 * is compressed once for each, which would delay all other work. Output over the budget is sent
 * uncompressed, which both S2 and WebSocket allow.
 */
import { setImmediate } from "../timers.ts";

/** The budget per iteration, in bytes of S2 input. */
const ROUND_BYTES = 8 * 1024 * 1024;
/** The relative cost of one byte in each format. */
const COSTS = { s2: 1, deflate: 4 } as const;
/** Less than this carries over, because a reset costs each small write one more iteration. */
const CARRIED_BYTES = 64 * 1024;

let spent = 0;

/** Whether these bytes may be compressed now. If so, they are charged to the budget. */
export function mayCompress(format: keyof typeof COSTS, bytes: number): boolean {
  const cost = COSTS[format] * bytes;
  // The first write of an iteration may exceed the budget.
  const isFirst = spent < CARRIED_BYTES;
  if (isFirst ? cost > 4 * ROUND_BYTES : spent + cost > ROUND_BYTES) return false;
  spent += cost;
  if (isFirst && spent >= CARRIED_BYTES) setImmediate(() => (spent = 0));
  return true;
}
