/** Judges the outcome of a generated link, by itself and against the older build's. */

const MAX_RATIO = 2;
/** Live messages go once a second, and the pause before a dial is random. */
const MIN_DELAY_SECONDS = 5;

export interface Outcome {
  /** For each flow, the seconds from the first dial to its first message, or null if none came. */
  readonly firstSeconds: Readonly<Record<string, number | null>>;
  /** The flows that never delivered, that stopped, or that left spooled messages undelivered. */
  readonly stuck: readonly string[];
  /** The live messages that did not arrive, although an earlier one of their flow did. */
  readonly lost: number;
  /** The IP bytes in both directions. */
  readonly bytes: number;
  readonly dials: number;
}

/** One phrase for each fault of `after`. A stuck flow is a fault whatever the older build did. */
export function faultsOf(before: Outcome, after: Outcome): string[] {
  const faults = after.stuck.map((flow) => `a message of ${flow} never arrives`);
  for (const [flow, seconds] of Object.entries(after.firstSeconds)) {
    const old = before.firstSeconds[flow] ?? Infinity;
    if (seconds !== null && seconds > Math.max(MAX_RATIO * old, old + MIN_DELAY_SECONDS))
      faults.push(`the first message of ${flow} takes ${seconds} s instead of ${old}`);
  }
  // A link that is stuck has no totals to compare with.
  if (before.stuck.length > 0) return faults;
  if (after.lost > before.lost) faults.push(`${after.lost} are lost instead of ${before.lost}`);
  if (after.bytes > MAX_RATIO * before.bytes)
    faults.push(`the link carries ${after.bytes} bytes instead of ${before.bytes}`);
  return faults;
}
