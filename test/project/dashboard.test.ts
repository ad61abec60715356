/** The dashboard in the built package: it is served by every build, and only loaded on request. */
import { deepEqual, match } from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { rolldown } from "rolldown";
import { slowTest } from "../support/slow.ts";
import { ROOT, textOf } from "./tree.ts";

/** Prints the status of the page's script and of its data. `loaded` runs before and after. */
const program = (load: string, loaded = "") => `${load}.then(async ({ startServer }) => {
  const server = await startServer({ httpPort: -1 });
  ${loaded}
  for (const path of ["main.js", "api/status"])
    console.log(String((await fetch(server.monitoringUrl + "/ui/" + path)).status));
  ${loaded}
  await server.stop();
})`;

async function output(cwd: string, ...args: string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd });
  return stdout.trim().split("\n");
}

test("the CommonJS build loads the dashboard on its first request", async () => {
  const count =
    "console.log(String(Object.keys(require.cache).some((path) => /cjs.(dashboard|assets)-/.test(path))));";
  const lines = await output(ROOT, "-e", program('Promise.resolve(require("frond"))', count));
  deepEqual(lines, ["false", "200", "200", "true"]);
});

slowTest("the dashboard works in a user's single-file bundle of the ES modules", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "frond-dashboard-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const code = program(`import(${JSON.stringify(join(ROOT, "dist/esm/frond.js"))})`);
  const bundle = await rolldown({
    input: "app",
    platform: "node",
    logLevel: "silent",
    plugins: [
      {
        name: "app",
        resolveId: (id) => (id === "app" ? id : null),
        load: (id) => (id === "app" ? code : null),
      },
    ],
  });
  await bundle.write({ file: join(folder, "app.mjs"), codeSplitting: false });
  await bundle.close();
  deepEqual(await output(folder, "app.mjs"), ["200", "200"]);
});

test("the package has the licences of the page's libraries", () => {
  for (const name of [/^preact \d/m, /^uplot \d/m]) match(textOf("dist/cjs/LICENSES.txt"), name);
});
