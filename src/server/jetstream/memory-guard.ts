/**
 * Keeps streams in memory from exhausting a small machine or container. Their default limit is a
 * share of the total memory, which leaves too little for the process if the total is small. A lower
 * limit would refuse streams that fit, so the guard measures the process instead.
 */

const MIB = 2 ** 20;
/** What Node, the server and a small index need at most. Streams get the rest without a check. */
const PROCESS_MEMORY = 104 * MIB;
/** Room for garbage, connections and removed messages after the streams have stopped growing. */
const RESERVE = 16 * MIB;
/** How much the streams may grow between two measurements. */
const STEP = MIB / 4;

/**
 * Returns a function that tells whether streams may hold `used` bytes. A size that it has allowed
 * stays allowed, because the process reuses the memory of removed messages and may not return it.
 */
export function memoryGuard(total: number): (used: number) => boolean {
  let allowed = Math.max(total - PROCESS_MEMORY, total / 8);
  let largest = 0;
  return (used) => {
    if (used <= largest) return true;
    if (used > allowed) {
      // A restore asks for its whole size before it stores anything.
      if (residentBytes() + (used - largest) + RESERVE > total) return false;
      allowed = used + STEP;
    }
    largest = used;
    return true;
  };
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // Linux needs `/proc` and a free file descriptor. Without them, only the limit applies.
    return 0;
  }
}
