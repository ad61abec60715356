/**
 * Runs tests under c8, and prints the line coverage of each folder of `src`. It takes the arguments of
 * `scripts/test.mjs`, and writes pages with every file's lines to `build/coverage`.
 *
 * Only the compiled modules count. The bundles have no source maps, so the code that a test runs
 * as a command, from the package or in a browser appears as not covered.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

/** @typedef {{ covered: number, total: number }} Lines */

const root = fileURLToPath(new URL("../..", import.meta.url));
const reports = join(root, "build", "coverage");
const raw = join(reports, "raw");

rmSync(reports, { recursive: true, force: true });
const c8 = [
  fileURLToPath(import.meta.resolve("c8/bin/c8.js")),
  "--all",
  "--src=dist/src",
  "--include=dist/src/**/*.js",
  "--merge-async",
  "--reporter=html",
  "--reporter=json-summary",
  `--reports-dir=${reports}`,
  `--temp-directory=${raw}`,
];
const tests = [process.execPath, "scripts/test.mjs", ...process.argv.slice(2)];
const { status } = spawnSync(process.execPath, [...c8, ...tests], { cwd: root, stdio: "inherit" });
rmSync(raw, { recursive: true, force: true });

/** @type {Record<string, { lines: Lines }>} */
const summary = JSON.parse(readFileSync(join(reports, "coverage-summary.json"), "utf8"));
/** The sums of `src` and of two levels of folders below it. @type {Map<string, Lines>} */
const folders = new Map();
for (const [file, { lines }] of Object.entries(summary)) {
  const parts = dirname(relative(root, file)).split(sep).slice(0, 3);
  if (parts[0] !== "src") continue;
  for (const depth of parts.keys()) {
    const folder = parts.slice(0, depth + 1).join("/");
    const { covered, total } = folders.get(folder) ?? { covered: 0, total: 0 };
    folders.set(folder, { covered: covered + lines.covered, total: total + lines.total });
  }
}

for (const [folder, { covered, total }] of [...folders].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
  const percent = ((100 * covered) / total).toFixed(1);
  console.log(`${folder.padEnd(30)} ${percent.padStart(5)} % of ${total} lines`);
}
console.log(`Each file's lines: ${join(reports, "index.html")}`);
process.exitCode = status ?? 1;
