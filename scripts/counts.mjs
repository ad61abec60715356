/**
 * Compares the syncs, written bytes, link bytes and round trips of the workloads in `test/counts` between
 * two builds. By default these are the previous release and this checkout.
 *
 *     node scripts/counts.mjs [--before BUILD] [--after BUILD] [--rounds N] [WORD…]
 *
 * A BUILD is a built folder, or a version or commit, which is built from the git history once.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { commitSide } from "../bench/lib/servers.mjs";

/** @typedef {{ root: string, version: string }} Build */
/** @type {{ compare: (a: Build, b: Build, rounds: number, words: string[]) => Promise<boolean> }} */
const { compare } = await import(new URL("../dist/test/counts/compare.js", import.meta.url).href);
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
  const order = new Intl.Collator("en", { numeric: true });
  const earlier = Object.keys(releases).filter(
    (name) => order.compare(name, version) < (isRelease ? 0 : 1),
  );
  const release = earlier.toSorted((a, b) => order.compare(a, b)).at(-1);
  if (release === undefined) throw new Error(`no release precedes ${version}: use --before`);
  return release;
}

const rounds = Number(values.rounds ?? 3);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds must be a positive integer");
const after = buildOf(values.after ?? checkout);
const before = buildOf(
  values.before ?? releaseBefore(after.version, (values.after ?? "") in releases),
);
if (!(await compare(before, after, rounds, positionals))) process.exitCode = 1;
