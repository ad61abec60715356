/** The layers that a browser runs import nothing of Node. */
import { deepEqual, equal } from "node:assert/strict";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { rolldown, type OutputChunk } from "rolldown";
import { filesBelow, ROOT } from "./tree.ts";
import { slowTest } from "../support/slow.ts";

const PORTABLE = filesBelow(
  ["src/core", "src/config", "src/auth", "src/monitoring", "src/transports", "src/runtime"],
  [".ts"],
).filter((file) => !file.startsWith("src/transports/node/"));

/** One script of these sources, as a page would load it; `page` has their exports. */
async function bundled(files: readonly string[]): Promise<OutputChunk> {
  const entry = "\0page";
  const paths = files.map((file) => join(ROOT, "dist", file.replace(/\.ts$/, ".js")));
  const bundle = await rolldown({
    input: entry,
    platform: "browser",
    // What is left outside is looked at below.
    logLevel: "silent",
    plugins: [
      {
        name: "page",
        resolveId: (id) => (id === entry ? id : null),
        load: (id) =>
          id === entry
            ? paths.map((path) => `export * from ${JSON.stringify(path)};`).join("\n")
            : null,
      },
    ],
  });
  const { output } = await bundle.generate({ format: "iife", name: "page" });
  await bundle.close();
  equal(output.length, 1);
  return output[0];
}

slowTest("core, config, auth, monitoring and the runtime need nothing of Node", async () => {
  const { imports } = await bundled(PORTABLE);
  deepEqual(imports.filter(isBuiltin), []);
});
