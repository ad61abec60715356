/**
 * Compares the syncs, written bytes, link bytes and round trips of the workloads in `test/counts` between
 * two builds, and then runs the simulations of `test/counts/links` and `test/counts/mirrors` on both. By
 * default the builds are the previous release and this checkout.
 *
 *     node scripts/counts.mjs [--before BUILD] [--after BUILD] [--rounds N] [WORD…]
 *
 * A BUILD is a built folder, or a version or commit, which is built from the git history once.
 * A WORD chooses the workloads that have it in their name, or one simulation: `generated-links` or
 * `generated-mirrors`, which follow `FROND_SEED` and `FROND_SCALE`, or `idle-sources`.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { commitSide } from "../bench/lib/servers.mjs";

/** @typedef {{ root: string, version: string }} Build */
/** @type {{ compare: (a: Build, b: Build, rounds: number, words: string[]) => Promise<boolean> }} */
const { compare } = await import(new URL("../dist/test/counts/compare.js", import.meta.url).href);
/** The program of each simulation, in `dist/test/counts`. */
const SIMULATIONS = {
  "generated-links": "links/main.js",
  "generated-mirrors": "mirrors/main.js",
  "idle-sources": "mirrors/idle.js",
};
/** Earlier releases lack a part of the harness that the simulations use. */
const FIRST_WITH_HARNESS = "0.10.0";
const order = new Intl.Collator("en", { numeric: true });
const checkout = fileURLToPath(new URL("..", import.meta.url));
/** @type {Record<string, { commit: string }>} */
const releases = JSON.parse(readFileSync(join(checkout, "test/release/releases.json"), "utf8"));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { before: { type: "string" }, after: { type: "string" }, rounds: { type: "string" } },
});

/** @param {string} name @returns {Build} */
function buildOf(name) {
  const root = existsSync(name)
    ? resolve(name)
    : commitSide(releases[name]?.commit ?? name, process.execPath, []).root;
  return { root, version: JSON.parse(readFileSync(join(root, "package.json"), "utf8")).version };
}

/**
 * The newest release up to a build's version. A checkout keeps the version of its last release until
 * the next one, so only a named release is compared with an earlier version.
 * @param {string} version @param {boolean} isRelease
 */
function releaseBefore(version, isRelease) {
  const earlier = Object.keys(releases).filter(
    (name) => order.compare(name, version) < (isRelease ? 0 : 1),
  );
  const release = earlier.toSorted((a, b) => order.compare(a, b)).at(-1);
  if (release === undefined) throw new Error(`no release precedes ${version}: use --before`);
  return release;
}

/**
 * @param {string} name @param {string} program @param {Build} before @param {Build} after
 * @returns {boolean} whether it found no fault
 */
function simulate(name, program, before, after) {
  console.log(`${name}, ${before.version} to ${after.version}`);
  if ([before, after].some(({ version }) => order.compare(version, FIRST_WITH_HARNESS) < 0)) {
    console.log(`  not run: both builds must be ${FIRST_WITH_HARNESS} or later`);
    return true;
  }
  const args = [join(checkout, "dist/test/counts", program), before.root, after.root];
  return spawnSync(process.execPath, args, { stdio: "inherit" }).status === 0;
}

const rounds = Number(values.rounds ?? 3);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds must be a positive integer");
const after = buildOf(values.after ?? checkout);
const before = buildOf(
  values.before ?? releaseBefore(after.version, (values.after ?? "") in releases),
);
const isAll = positionals.length === 0;
const words = positionals.filter((word) => !Object.hasOwn(SIMULATIONS, word));
if ((isAll || words.length > 0) && !(await compare(before, after, rounds, words)))
  process.exitCode = 1;
for (const [name, program] of Object.entries(SIMULATIONS))
  if ((isAll || positionals.includes(name)) && !simulate(name, program, before, after))
    process.exitCode = 1;
