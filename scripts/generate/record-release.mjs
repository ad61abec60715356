/**
 * Records the checked-out commit as a release, to which the tests then hold later builds. It adds the commit to
 * `test/upgrade/release/releases.json` and its new names to `test/upgrade/release/names`, and writes its sample stores.
 *
 *     node scripts/generate/record-release.mjs [NAME]     the default name is the package's version
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const git = (/** @type {string[]} */ ...args) =>
  execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();

/** @type {{ version: string }} */
const { version } = JSON.parse(readFileSync(`${root}package.json`, "utf8"));
const name = process.argv[2] ?? version;
const heading = readFileSync(`${root}CHANGELOG.md`, "utf8")
  .split("\n")
  .find((line) => line.startsWith(`## ${name} (`));
const date = /\d{4}-\d\d-\d\d/.exec(heading ?? "")?.[0] ?? git("log", "-1", "--format=%cs");

try {
  if (git("status", "--porcelain", "src", "api") !== "")
    throw new Error("src or api has changes that are not committed");
  execFileSync(process.execPath, [`${root}scripts/build.mjs`], { stdio: "inherit" });
  /** @type {{ record: (name: string, entry: { commit: string, date: string }) => Promise<void> }} */
  const { record } = await import(
    new URL("../../dist/test/upgrade/release/record.js", import.meta.url).href
  );
  await record(name, { commit: git("rev-parse", "--short=8", "HEAD"), date });
} catch (error) {
  console.error(
    `${name} was not recorded: ${error instanceof Error ? error.message : String(error)}`,
  );
  process.exit(1);
}
