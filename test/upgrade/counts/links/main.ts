/**
 * Plays the fixed and the generated leaf links on two built checkouts, and exits with 1 if one of them
 * has a fault with the newer. It needs a process of its own, because it replaces the timers.
 *
 *     node dist/test/upgrade/counts/links/main.js OLDER NEWER
 */
import { seedsOf } from "../../../support/seeds.ts";
import { loadBuilds } from "./harness.ts";
import { play } from "./play.ts";
import { FIXED, type Scenario, scenarioOf } from "./scenarios.ts";
import { faultsOf } from "./verdict.ts";

const SEEDS = 30;
const LOG_LINES = 8;

const { older, newer } = await loadBuilds();

/** Returns whether the scenario has no fault. Otherwise it prints the faults under the title. */
async function check(title: string, scenario: Scenario): Promise<boolean> {
  const { log: _, ...before } = await play(scenario, { hub: older, leaf: older });
  const { log, ...after } = await play(scenario, {
    hub: scenario.upgraded === "leaf" ? older : newer,
    leaf: scenario.upgraded === "hub" ? older : newer,
  });
  const faults = faultsOf(before, after);
  if (faults.length === 0) return true;
  console.log(`  FAULT   ${title}: ${faults.join("; ")}`);
  for (const [name, value] of Object.entries({ scenario, before, after }))
    console.log(`    ${name}: ${JSON.stringify(value)}`);
  for (const line of log.slice(-LOG_LINES)) console.log(`    ${line}`);
  return false;
}

const generated = seedsOf(SEEDS).map(scenarioOf);
let failures = 0;
for (const [index, scenario] of FIXED.entries())
  if (!(await check(`fixed case ${index + 1}`, scenario))) failures++;
for (const scenario of generated)
  if (!(await check(`FROND_SEED=${scenario.seed} FROND_SCALE=0`, scenario))) failures++;
console.log(
  `${FIXED.length} fixed and ${generated.length} generated links: ${failures} with faults`,
);
process.exit(failures === 0 ? 0 : 1);
