/** Finds the two builds that a check compares, and builds an earlier one from the git history once. */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { commitSide } from "../../bench/lib/servers.mjs";

/** @typedef {{ root: string, version: string }} Build */
export const order = new Intl.Collator("en", { numeric: true });
export const checkout = fileURLToPath(new URL("../..", import.meta.url));
/** @type {Record<string, { commit: string }>} */
const releases = JSON.parse(
  readFileSync(join(checkout, "test/upgrade/release/releases.json"), "utf8"),
);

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
 * Each name is a built folder, a version or a commit. The defaults are this checkout and the release before it.
 * @param {{ before?: string | undefined, after?: string | undefined }} names
 * @returns {{ before: Build, after: Build }}
 */
export function twoBuilds(names) {
  const after = buildOf(names.after ?? checkout);
  const isRelease = (names.after ?? "") in releases;
  return { before: buildOf(names.before ?? releaseBefore(after.version, isRelease)), after };
}
