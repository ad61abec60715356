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

let spent = 0;

/** Whether these bytes may be compressed now. If so, they are charged to the budget. */
export function mayCompress(format: keyof typeof COSTS, bytes: number): boolean {
  const cost = COSTS[format] * bytes;
  // The first write of an iteration may exceed the budget.
  if (spent + cost > (spent === 0 ? 4 * ROUND_BYTES : ROUND_BYTES)) return false;
  if (spent === 0) setImmediate(() => (spent = 0));
  spent += cost;
  return true;
}
