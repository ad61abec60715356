/**
 * Records the names, options, flags and sample stores of this build in `test/release/<name>/`, where
 * the tests hold later builds to them. Run it once per release, after `npm run docs`. Then add the
 * lists of exports and routes, a `program.mts`, and a sample of each other new format.
 *
 *     node scripts/record-release.mjs [NAME]     the default name is the package's version
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = new URL("..", import.meta.url);
/** @type {{ version: string }} */
const { version } = JSON.parse(readFileSync(new URL("package.json", root), "utf8"));
/** @type {{ SURFACE: Record<string, () => string[]> }} */
const { SURFACE } = await import(new URL("dist/test/release/surface.js", root).href);

const folder = new URL(`test/release/${process.argv[2] ?? version}/`, root);
mkdirSync(folder, { recursive: true });
for (const [list, names] of Object.entries(SURFACE)) {
  const lines = [...new Set(names())].toSorted();
  // "wx": the record of a release is never replaced.
  writeFileSync(new URL(`${list}.txt`, folder), `${lines.join("\n")}\n`, { flag: "wx" });
}
/** @type {{ writeSampleStores(folder: string): Promise<void> }} */
const samples = await import(new URL("dist/test/release/sample-stores.js", root).href);
await samples.writeSampleStores(fileURLToPath(folder));
