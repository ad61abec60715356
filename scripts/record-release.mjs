/**
 * Records the names, options and flags of this build in `test/release/<version>/`, where the tests
 * hold later builds to them. Run it once per release, after `npm run docs`. Then add the lists of
 * exports and routes, and a sample of each new stored format, as `test/release/0.1.0` has them.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";

const root = new URL("..", import.meta.url);
/** @type {{ version: string }} */
const { version } = JSON.parse(readFileSync(new URL("package.json", root), "utf8"));
/** @type {{ SURFACE: Record<string, () => string[]> }} */
const { SURFACE } = await import(new URL("dist/test/release/surface.js", root).href);

const folder = new URL(`test/release/${version}/`, root);
mkdirSync(folder, { recursive: true });
for (const [list, names] of Object.entries(SURFACE)) {
  const lines = [...new Set(names())].toSorted();
  // "wx": the record of a release is never replaced.
  writeFileSync(new URL(`${list}.txt`, folder), `${lines.join("\n")}\n`, { flag: "wx" });
}
