/**
 * Compares the syncs, written bytes, link bytes and round trips of the workloads in `test/counts` between
 * two builds, and then the generated links of `test/counts/links`. By default the builds are the previous
 * release and this checkout.
 *
 *     node scripts/counts.mjs [--before BUILD] [--after BUILD] [--rounds N] [WORD…]
 *
 * A BUILD is a built folder, or a version or commit, which is built from the git history once.
 * A WORD chooses the workloads that have it in their name. The word `generated-links` chooses the links,
 * which follow `FROND_SEED` and `FROND_SCALE`.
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
const LINKS = "generated-links";
/** Earlier releases lack a part of the harness that the links use. */
const FIRST_WITH_LINKS = "0.10.0";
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

/** @param {Build} before @param {Build} after @returns {boolean} whether no link has a fault */
function compareLinks(before, after) {
  console.log(`generated links, ${before.version} to ${after.version}`);
  if ([before, after].some(({ version }) => order.compare(version, FIRST_WITH_LINKS) < 0)) {
    console.log(`  not run: both builds must be ${FIRST_WITH_LINKS} or later`);
    return true;
  }
  const args = [join(checkout, "dist/test/counts/links/main.js"), before.root, after.root];
  return spawnSync(process.execPath, args, { stdio: "inherit" }).status === 0;
}

const rounds = Number(values.rounds ?? 3);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds must be a positive integer");
const after = buildOf(values.after ?? checkout);
const before = buildOf(
  values.before ?? releaseBefore(after.version, (values.after ?? "") in releases),
);
const isAll = positionals.length === 0;
const words = positionals.filter((word) => word !== LINKS);
if ((isAll || words.length > 0) && !(await compare(before, after, rounds, words)))
  process.exitCode = 1;
if ((isAll || positionals.includes(LINKS)) && !compareLinks(before, after)) process.exitCode = 1;
