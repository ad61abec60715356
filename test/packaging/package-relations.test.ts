/** `apt-get upgrade` installs and removes no other package, so it keeps back an update that asks for one. */
import { deepEqual } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { unpackTar } from "modern-tar";
import { directory } from "../../src/testing/servers/directory.ts";
import { repoUrl } from "../support/root.ts";

/** What every device has that can update itself. Anything new belongs in `Suggests`. */
const RELEASED = new Set([
  "Depends: libc6 (>= 2.28)",
  "Depends: libstdc++6",
  "Depends: libatomic1",
  "Depends: passwd",
  "Depends: procps",
  "Recommends: ca-certificates",
]);
const RELATION = /^(Pre-Depends|Depends|Recommends|Conflicts|Breaks):(.*(?:\n .*)*)/gim;

interface Packager {
  writeDeb(arch: string, from: string, into: string): Promise<string>;
}

async function controlFile(): Promise<string> {
  const packager: Packager = await import(repoUrl("scripts/package/deb.mjs").href);
  const dir = directory();
  for (const name of ["frond-server", "LICENSES.txt", "NOTICE"]) writeFileSync(join(dir, name), "");
  const deb = readFileSync(await packager.writeDeb("x64", dir, dir));
  // In an `ar` archive, a member has a header of 60 bytes, with its size at offset 48.
  const at = deb.indexOf("control.tar.gz");
  const size = Number(deb.toString("latin1", at + 48, at + 58));
  const entries = await unpackTar(gunzipSync(deb.subarray(at + 60, at + 60 + size)));
  return new TextDecoder().decode(entries.find(({ header }) => header.name === "./control")?.data);
}

test("the Debian package needs and recommends only what it did in 1.1.0", async () => {
  const relations = [...(await controlFile()).matchAll(RELATION)].flatMap(([, field, list = ""]) =>
    list.split(",").map((relation) => `${field}: ${relation.trim()}`),
  );
  deepEqual(new Set(relations), RELEASED);
});
