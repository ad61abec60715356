/** dpkg sorts 1.0.0-rc.1 above 1.0.0, so a device with that candidate would never take the release. */
import { equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { repoUrl } from "../support/root.ts";

const manifest = JSON.parse(readFileSync(repoUrl("package.json"), "utf8"));

/** What the release script says in a checkout with this version. A wrong tag stops it before it builds. */
function refusalOf(version: string): string {
  const dir = directory();
  cpSync(repoUrl("scripts"), join(dir, "scripts"), { recursive: true });
  symlinkSync(repoUrl("node_modules"), join(dir, "node_modules"), "junction");
  writeFileSync(join(dir, "package.json"), JSON.stringify({ ...manifest, version }));
  const script = join(dir, "scripts/release.mjs");
  const { status, stderr } = spawnSync(process.execPath, [script, "wrong"], { encoding: "utf8" });
  equal(status, 2, stderr);
  return stderr;
}

test("the release script refuses a version with a suffix", () => {
  for (const version of ["1.0.0-rc.1", "1.0.0+build.5"])
    match(refusalOf(version), /has a suffix: use three numbers/);
});

test("the release script accepts the version of this checkout, and goes on to check the tag", () => {
  match(refusalOf(manifest.version), /the tag "wrong" does not match/);
});
