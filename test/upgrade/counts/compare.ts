/** Runs the workloads on two builds, and judges each count. */
import { BEFORE_STOP, type Counts, REDIAL, Site } from "./site.ts";
import { WORKLOADS } from "./workloads.ts";

const MAX_RATIO = 1.5;
/** Syncs on a timer fall before or after the stop by chance. The total has no such allowance. */
const TIMED_SYNCS = 3;
/** The pause before a dial is random. */
const JITTER_SECONDS = 2;

interface Rise {
  /** The release to which the count is compared. */
  readonly since: string;
  readonly workload: string;
  readonly count: string;
  /** A higher count fails, so that the reason cannot hide a further rise. */
  readonly upTo: number;
  readonly reason: string;
}

/** An entry applies only to the release that it names, so delete it after the next one. */
const INTENDED_RISES: readonly Rise[] = [];

interface Build {
  readonly root: string;
  readonly version: string;
}

/** A line for each count. It starts with `ok`, `listed` or `RISE`. Each list has one entry for each round. */
export function judge(
  before: readonly Counts[],
  after: readonly Counts[],
  rises: readonly Pick<Rise, "count" | "upTo" | "reason">[],
): string[] {
  return Object.keys({ ...before[0], ...after[0] }).map((count) => {
    const median = (rounds: readonly Counts[]): number =>
      rounds.map((counts) => counts[count] ?? 0).toSorted((a, b) => a - b)[rounds.length >> 1] ?? 0;
    const [old, present] = [median(before), median(after)];
    const text = `${count}: ${old} -> ${present}`;
    const chance = count.endsWith(BEFORE_STOP)
      ? TIMED_SYNCS
      : count === REDIAL
        ? JITTER_SECONDS
        : 0;
    if (present <= Math.max(MAX_RATIO * old, old + chance)) return `ok      ${text}`;
    const listed = rises.find((rise) => rise.count === count && present <= rise.upTo);
    return listed === undefined ? `RISE    ${text}` : `listed  ${text}. ${listed.reason}`;
  });
}

/** Prints the counts of the workloads whose name has one of the words. Returns whether all rises are listed. */
export async function compare(
  previous: Build,
  current: Build,
  rounds: number,
  words: readonly string[],
): Promise<boolean> {
  const chosen = Object.entries(WORKLOADS).filter(
    ([name]) => words.length === 0 || words.some((word) => name.includes(word)),
  );
  if (chosen.length === 0) throw new Error(`no workload matches ${words.join(" or ")}`);
  let failures = 0;
  for (const [name, workload] of chosen) {
    console.log(name);
    const [before, after]: [Counts[], Counts[]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      // Side by side, both builds meet the same load. A failed run lets the other stop its servers.
      const runs = [
        Site.measure(previous.root, workload),
        Site.measure(current.root, workload),
      ] as const;
      await Promise.allSettled(runs);
      before.push(await runs[0]);
      after.push(await runs[1]);
    }
    const rises = INTENDED_RISES.filter(
      (one) => one.since === previous.version && one.workload === name,
    );
    for (const line of judge(before, after, rises)) {
      console.log(`  ${line}`);
      if (line.startsWith("RISE")) failures++;
    }
  }
  const what = `${previous.version} to ${current.version}, ${chosen.length} workloads, medians of ${rounds}`;
  console.log(
    `${what}: ${failures} rises of more than half that test/upgrade/counts/compare.ts does not list`,
  );
  return failures === 0;
}
