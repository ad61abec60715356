/**
 * Builds the page of `src/dashboard` into one module of file contents. The server imports that
 * module on the first request for the page, so it also works inside a user's own bundle.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Returns the paths of the files that it has read. The package must include their licences. */
export async function buildDashboard() {
  const inputs = [fileURLToPath(import.meta.url)];
  const read = (/** @type {string} */ path) => {
    inputs.push(root + path);
    return readFileSync(root + path, "utf8");
  };
  const bundle = await rolldown({
    input: `${root}/src/dashboard/main.tsx`,
    platform: "browser",
    tsconfig: false,
    transform: { jsx: { runtime: "automatic", importSource: "preact" } },
  });
  const postBanner = "/*! Contains Preact and uPlot (MIT). See dist/cjs/LICENSES.txt in Frond. */";
  const [script] = (await bundle.generate({ format: "esm", minify: true, postBanner })).output;
  inputs.push(...(await bundle.watchFiles));
  await bundle.close();
  const assets = {
    "index.html": read("src/dashboard/index.html"),
    "icon.svg": read("src/dashboard/icon.svg"),
    "style.css": `${read("node_modules/uplot/dist/uPlot.min.css")}\n${read("src/dashboard/style.css")}`,
    "main.js": script.code,
  };
  mkdirSync(`${root}/dist/src/server/dashboard`, { recursive: true });
  writeFileSync(
    `${root}/dist/src/server/dashboard/assets.js`,
    `export const ASSETS = ${JSON.stringify(assets)};\n`,
  );
  // The bundler's own modules start with a zero byte.
  return inputs.filter((id) => !id.startsWith("\0"));
}
