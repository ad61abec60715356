/**
 * Builds the page of `src/dashboard` into one module of file contents. The server imports that
 * module on the first request for the page, so it also works inside a user's own bundle.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const root = fileURLToPath(new URL("..", import.meta.url));
const read = (/** @type {string} */ path) => readFileSync(`${root}/${path}`, "utf8");

/** Returns the paths of the bundled files, whose licences the package must include. */
export async function buildDashboard() {
  const bundle = await rolldown({
    input: `${root}/src/dashboard/main.tsx`,
    platform: "browser",
    tsconfig: false,
    transform: { jsx: { runtime: "automatic", importSource: "preact" } },
  });
  const postBanner = "/*! Contains Preact and uPlot (MIT). See dist/cjs/LICENSES.txt in Frond. */";
  const [script] = (await bundle.generate({ format: "esm", minify: true, postBanner })).output;
  await bundle.close();
  const assets = {
    "index.html": read("src/dashboard/index.html"),
    "icon.svg": read("src/dashboard/icon.svg"),
    "style.css": `${read("node_modules/uplot/dist/uPlot.min.css")}\n${read("src/dashboard/style.css")}`,
    "main.js": script.code,
  };
  writeFileSync(
    `${root}/dist/src/server/node/dashboard/assets.js`,
    `export const ASSETS = ${JSON.stringify(assets)};\n`,
  );
  // The bundler's own modules start with a zero byte.
  return script.moduleIds.filter((id) => !id.startsWith("\0"));
}
