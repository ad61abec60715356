/** The steps of the build that keep a device's memory and disk use small. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { isAscii } from "node:buffer";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { repoPath, repoUrl } from "../support/root.ts";

const SHELL = { skip: process.platform === "win32" && "the programs are shell scripts" };

test("the files that every server loads take one byte for each character", () => {
  const folder = repoPath("dist/cjs");
  const names = readdirSync(folder).filter((name) => /^(base|server-cli)-/.test(name));
  equal(names.length, 2);
  for (const name of names) ok(isAscii(readFileSync(join(folder, name))), name);
});

/** Returns the chosen file and the warnings, with only these programs on the PATH. */
function stripWith(exitCodes: Record<string, number>): [string, string] {
  const folder = directory();
  for (const [name, code] of Object.entries(exitCodes))
    writeFileSync(join(folder, name), `#!/bin/sh\nexit ${code}\n`, { mode: 0o755 });
  const script = `const { stripped } = await import("${repoUrl("scripts/package/strip.mjs").href}");
    process.stdout.write(stripped("original", "arm64", "copy"));`;
  const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", script], {
    env: { PATH: folder },
    encoding: "utf8",
  });
  return [stdout, stderr];
}

test("the target's own strip or a plain one that knows the target makes the copy", SHELL, () => {
  deepEqual(stripWith({ "aarch64-linux-gnu-strip": 0, strip: 1 }), ["copy", ""]);
  deepEqual(stripWith({ strip: 0 }), ["copy", ""]);
});

test("without a strip for the target, the build warns and uses Node as it is", SHELL, () => {
  for (const programs of [{}, { strip: 1 }]) {
    const [file, warning] = stripWith(programs);
    equal(file, "original");
    match(warning, /^warning: .*binutils-aarch64-linux-gnu/);
  }
});
