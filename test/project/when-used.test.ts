/** The build step that delays `require` of seldom-used modules. */
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { build } from "rolldown";
import { repoUrl } from "../support/root.ts";

const { whenUsed } = await import(repoUrl("scripts/compile/when-used.mjs").href);

const SOURCE = `
  import { gzipSync } from "node:zlib";
  import { isIP } from "node:net";
  export const run = () => [gzipSync(), isIP()];`;

async function bundled(modules: string[]) {
  const source = {
    name: "source",
    resolveId: (id: string) => id === "entry" && id,
    load: () => SOURCE,
  };
  const { output } = await build({
    input: "entry",
    platform: "node",
    plugins: [source, whenUsed(modules)],
    write: false,
    output: { format: "cjs" },
  });
  return output[0].code;
}

test("a listed module loads once, at its first use", async () => {
  const loaded: string[] = [];
  const require = (id: string) => (loaded.push(id), { gzipSync() {}, isIP() {} });
  const exports = { run() {} };
  runInNewContext(await bundled(["node:zlib"]), { exports, require });
  deepEqual(loaded, ["node:net"]);
  exports.run();
  exports.run();
  deepEqual(loaded, ["node:net", "node:zlib"]);
});

test("a bundled package loads a listed module when it reads a member", () => {
  const code = 'const dns = require("node:dns");\nexports.run = () => dns.lookup();';
  const loaded: string[] = [];
  const require = (id: string) => (loaded.push(id), { lookup: () => "found" });
  const exports = { run: () => "" };
  runInNewContext(whenUsed(["node:dns"]).transform.handler(code), { exports, require });
  deepEqual(loaded, []);
  deepEqual([exports.run(), loaded], ["found", ["node:dns"]]);
});

test("the build fails if a listed module is never matched", async () => {
  await rejects(bundled(["node:zlib", "node:tls"]), /found no require\(\) of node:tls:/);
});
