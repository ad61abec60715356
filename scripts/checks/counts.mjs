/**
 * Compares the syncs, written bytes, link bytes and round trips of the workloads in `test/upgrade/counts` between
 * two builds, and then runs the simulations of `test/upgrade/counts/links` and `test/upgrade/counts/mirrors` on both. By
 * default the builds are the previous release and this checkout.
 *
 *     node scripts/checks/counts.mjs [--before BUILD] [--after BUILD] [--rounds N] [WORD…]
 *
 * A BUILD is a built folder, or a version or commit, which is built from the git history once.
 * A WORD chooses the workloads that have it in their name, or one simulation: `generated-links` or
 * `generated-mirrors`, which follow `FROND_SEED` and `FROND_SCALE`, or `idle-sources`.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { checkout, twoBuilds } from "./builds.mjs";

/** @typedef {import("./builds.mjs").Build} Build */
/** @type {{ compare: (a: Build, b: Build, rounds: number, words: string[]) => Promise<boolean> }} */
const { compare } = await import(
  new URL("../../dist/test/upgrade/counts/compare.js", import.meta.url).href
);
/** The program of each simulation, in `dist/test/upgrade/counts`. */
const SIMULATIONS = {
  "generated-links": "links/main.js",
  "generated-mirrors": "mirrors/main.js",
  "idle-sources": "mirrors/idle.js",
};
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { before: { type: "string" }, after: { type: "string" }, rounds: { type: "string" } },
});

/**
 * @param {string} name @param {string} program @param {Build} before @param {Build} after
 * @returns {boolean} whether it found no fault
 */
function simulate(name, program, before, after) {
  console.log(`${name}, ${before.version} to ${after.version}`);
  const args = [join(checkout, "dist/test/upgrade/counts", program), before.root, after.root];
  return spawnSync(process.execPath, args, { stdio: "inherit" }).status === 0;
}

const rounds = Number(values.rounds ?? 3);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds must be a positive integer");
const { before, after } = twoBuilds(values);
const isAll = positionals.length === 0;
const words = positionals.filter((word) => !Object.hasOwn(SIMULATIONS, word));
if ((isAll || words.length > 0) && !(await compare(before, after, rounds, words)))
  process.exitCode = 1;
for (const [name, program] of Object.entries(SIMULATIONS))
  if ((isAll || positionals.includes(name)) && !simulate(name, program, before, after))
    process.exitCode = 1;
