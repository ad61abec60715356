/**
 * Compares the syncs, written bytes, link bytes and round trips of the workloads in `test/counts` between
 * two builds. By default these are the previous release and this checkout.
 *
 *     node scripts/counts.mjs [--before BUILD] [--after BUILD] [--rounds N] [WORD…]
 *
 * A BUILD is a built folder, or a version or commit, which is built from the git history once.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { commitSide } from "../bench/lib/servers.mjs";

/** @typedef {{ root: string, version: string }} Build */
/** @type {{ COMMITS: Record<string, string>, compare: (a: Build, b: Build, rounds: number, words: string[]) => Promise<boolean> }} */
const { COMMITS, compare } = await import(
  new URL("../dist/test/counts/compare.js", import.meta.url).href
);
const checkout = fileURLToPath(new URL("..", import.meta.url));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { before: { type: "string" }, after: { type: "string" }, rounds: { type: "string" } },
});

/** @param {string} name @returns {Build} */
function buildOf(name) {
  const root = existsSync(name)
    ? resolve(name)
    : commitSide(COMMITS[name] ?? name, process.execPath, []).root;
  return { root, version: JSON.parse(readFileSync(join(root, "package.json"), "utf8")).version };
}

/** The newest release in `test/release` below a version. @param {string} version */
function releaseBefore(version) {
  const order = new Intl.Collator("en", { numeric: true });
  const earlier = readdirSync(join(checkout, "test/release")).filter(
    (name) => order.compare(name, version) < 0,
  );
  const release = earlier.toSorted((a, b) => order.compare(a, b)).at(-1) ?? "";
  if (!(release in COMMITS))
    throw new Error(`add the commit of ${release} to test/counts/compare.ts`);
  return release;
}

const rounds = Number(values.rounds ?? 3);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds must be a positive integer");
const after = buildOf(values.after ?? checkout);
const before = buildOf(values.before ?? releaseBefore(after.version));
if (!(await compare(before, after, rounds, positionals))) process.exitCode = 1;
