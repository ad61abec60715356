/** The directory of a resolver beside another one that somebody else keeps. */
import { deepEqual, equal } from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { JwtDirectory } from "../../../src/server/node/files/resolver-files.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

test("JWTs in the shared directory are not copied, and differing ones are stored in the resolver's own", () => {
  const root = directory();
  const own = join(root, "own");
  const shared = join(root, "shared");
  mkdirSync(shared);
  const theirs = (account: string, jwt: string): void =>
    writeFileSync(join(shared, `${account}.jwt`), jwt);
  const files = new JwtDirectory(own, shared);
  theirs("A", "1");
  files.write("A", "1");
  files.write("B", "1");
  deepEqual(readdirSync(own), ["B.jwt"]);
  deepEqual([...files.list()].sort(), ["A", "B"]);
  equal(files.read("A"), "1");
  // Somebody else told us of a newer one, and then the keeper of the other directory did.
  files.write("A", "2");
  equal(files.read("A"), "2");
  theirs("A", "3");
  equal(files.read("A"), "2");
  files.write("A", "3");
  equal(files.read("A"), "3");
  deepEqual(readdirSync(own), ["B.jwt"]);
  // It is not ours to delete.
  files.remove("A");
  files.setAside("A");
  files.setAside("B");
  deepEqual(readdirSync(shared), ["A.jwt"]);
  deepEqual(files.list(), ["A"]);
  equal(new JwtDirectory(own).read("A"), null);
});

test("writes persist when the resolver's own directory is also the shared one", () => {
  const dir = directory();
  const files = new JwtDirectory(dir, dir);
  files.write("A", "1");
  files.write("A", "1");
  equal(files.read("A"), "1");
});
