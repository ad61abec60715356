/**
 * Builds a release's Debian package for this machine from the git history, once, and prints its path.
 *
 *     node scripts/package/released-package.mjs VERSION
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { commitSide } from "../../bench/lib/servers.mjs";
import { DEBIAN_ARCHITECTURES } from "./deb.mjs";

/** @type {Record<string, { commit: string }>} */
const releases = JSON.parse(
  readFileSync(new URL("../../test/upgrade/release/releases.json", import.meta.url), "utf8"),
);
const version = process.argv[2] ?? "";
const commit = releases[version]?.commit;
if (commit === undefined) {
  console.error(`give one of these releases: ${Object.keys(releases).join(", ")}`);
  process.exit(2);
}
const cwd = commitSide(commit, process.execPath, []).root;
const name = `frond_${version}_${DEBIAN_ARCHITECTURES[process.arch]}.deb`;
if (!existsSync(join(cwd, name))) {
  execFileSync(process.execPath, ["scripts/package.mjs", process.arch], { cwd });
  // Only a finished build has the package in this place.
  renameSync(join(cwd, "build", name), join(cwd, name));
}
console.log(join(cwd, name));
