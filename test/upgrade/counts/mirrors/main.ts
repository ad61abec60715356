/**
 * Plays the fixed and the generated mirrors and sources on two built checkouts, and exits with 1 if one
 * of them has a fault with the newer. It needs a process of its own, because it replaces the timers.
 *
 *     node dist/test/upgrade/counts/mirrors/main.js OLDER NEWER
 */
import { seedsOf } from "../../../support/seeds.ts";
import { loadBuilds } from "../links/harness.ts";
import { planOf } from "./plan.ts";
import { play } from "./play.ts";
import { FIXED, type Scenario, scenarioOf } from "./scenarios.ts";
import { faultsOf } from "./verdict.ts";

const SEEDS = 100;
const LOG_LINES = 8;

const { older, newer } = await loadBuilds();
const totals = { due: 0, finishedBefore: 0, finished: 0, bytesBefore: 0, bytes: 0, failures: 0 };

/** Prints the scenario's faults under the title, if it has any. */
async function check(title: string, scenario: Scenario): Promise<void> {
  const { mustFinish, messages, displaced } = planOf(scenario);
  const { log: _, ...before } = await play(scenario, { origin: older, target: older });
  const origin = scenario.upgraded === "both" ? newer : older;
  const { log, ...after } = await play(scenario, { origin, target: newer });
  totals.due += Number(mustFinish);
  totals.finishedBefore += Number(before.seconds !== null);
  totals.finished += Number(after.seconds !== null);
  totals.bytesBefore += before.bytes;
  totals.bytes += after.bytes;
  const faults = faultsOf(before, after, mustFinish, displaced);
  if (faults.length === 0) return;
  totals.failures++;
  console.log(`  FAULT   ${title}, ${messages.length} messages: ${faults.join("; ")}`);
  for (const [name, value] of Object.entries({ scenario, before, after }))
    console.log(`    ${name}: ${JSON.stringify({ ...value, warnings: undefined })}`);
  for (const line of log.slice(-LOG_LINES)) console.log(`    ${line}`);
}

const generated = seedsOf(SEEDS).map(scenarioOf);
for (const [index, scenario] of FIXED.entries()) await check(`fixed case ${index + 1}`, scenario);
for (const scenario of generated)
  await check(`FROND_SEED=${scenario.seed} FROND_SCALE=0`, scenario);
const megabytes = (bytes: number): number => Math.round(bytes / 1e6);
console.log(`  finished: ${totals.finishedBefore} -> ${totals.finished}, and ${totals.due} must`);
console.log(`  MB on the line: ${megabytes(totals.bytesBefore)} -> ${megabytes(totals.bytes)}`);
console.log(
  `${FIXED.length} fixed and ${generated.length} generated mirrors and sources: ${totals.failures} with faults`,
);
process.exit(totals.failures === 0 ? 0 : 1);
