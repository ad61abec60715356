/** Judges a generated mirror or source, and a hub of idle sites, by itself and against the older build. */

const MAX_BYTES_RATIO = 2;
/** Two runs of one build differ by up to 0.02 % in their idle bytes. One further packet for each site adds 1 %. */
const MAX_IDLE_RATIO = { requests: 1, bytes: 1.001 };

export interface Outcome {
  /** The messages that the target has stored within the case's time. */
  readonly copied: number;
  /** When it had all of them, or null if it did not finish. */
  readonly seconds: number | null;
  /** Whether it then copied a further message, and a work queue became empty. */
  readonly goesOn: boolean;
  /** Copies that do not follow their predecessor, and messages that neither stream has. */
  readonly gaps: number;
  readonly repeats: number;
  readonly warnings: readonly string[];
  /** The IP bytes on the slow line in both directions, until it finished or its time was over. */
  readonly bytes: number;
}

/** One phrase for each fault of `after`, which may copy `displaced` messages fewer. */
export function faultsOf(
  before: Outcome,
  after: Outcome,
  mustFinish: boolean,
  displaced = 0,
): string[] {
  const faults = after.warnings.slice(0, 1).map((line) => `a false warning: ${line}`);
  if (after.gaps > 0) faults.push(`${after.gaps} gaps`);
  if (after.repeats > 0) faults.push(`${after.repeats} repeats`);
  if (after.copied < before.copied - displaced)
    faults.push(`${after.copied} are copied instead of ${before.copied}`);
  if (mustFinish && after.seconds === null) faults.push("it does not finish");
  else if (mustFinish && !after.goesOn) faults.push("it stops after the planned messages");
  if (before.seconds !== null && after.bytes > MAX_BYTES_RATIO * before.bytes)
    faults.push(`the line carries ${after.bytes} bytes instead of ${before.bytes}`);
  return faults;
}

/** The totals of all idle sites. */
export interface IdleCost {
  readonly requests: number;
  /** The requests that the sites have refused. Each echo is one. */
  readonly errors: number;
  readonly bytes: number;
  /** The sites whose next message did not reach the hub. */
  readonly missing: number;
}

export function idleFaultsOf(before: IdleCost, after: IdleCost): string[] {
  const faults = (["requests", "bytes"] as const)
    .filter((count) => after[count] > MAX_IDLE_RATIO[count] * before[count])
    .map((count) => `${after[count]} ${count} instead of ${before[count]}`);
  if (after.errors > 0) faults.push(`${after.errors} API errors at the sites`);
  if (after.missing > 0) faults.push(`the next message of ${after.missing} sites never arrives`);
  return faults;
}
