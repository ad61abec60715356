/** What a browser can run: everything but the folders that are made for Node. */
import { deepEqual, equal } from "node:assert/strict";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { rolldown, type OutputChunk } from "rolldown";
import { filesBelow, ROOT } from "./tree.ts";
import { slowTest } from "../support/slow.ts";

/** The places that need Node: sockets, stream storage, the roster of a hub, a device's commands, the official Node client, and the composition root. */
const FOR_NODE =
  /^src\/(transports\/node|server\/(node|listen|roster|fleet|routes|gateways|jetstream|monitor\/monitor|lifecycle\.ts|server\.ts|index\.ts))/;

const PORTABLE = filesBelow(
  [
    "src/core",
    "src/config",
    "src/auth",
    "src/monitoring",
    "src/transports",
    "src/runtime",
    "src/server",
  ],
  [".ts"],
).filter((file) => !FOR_NODE.test(file));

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

slowTest("core, config, auth, monitoring and most of the server need nothing of Node", async () => {
  const { imports } = await bundled(PORTABLE);
  deepEqual(imports.filter(isBuiltin), []);
});
