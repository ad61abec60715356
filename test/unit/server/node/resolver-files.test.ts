/** The directory of a resolver beside another one that somebody else keeps. */
import { deepEqual, equal, match } from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { JwtDirectory } from "../../../../src/server/accounts/resolver-files.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";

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

test("a deferred JWT is readable at once, and replaces its file after the sync", async () => {
  const files = new JwtDirectory(directory());
  const onDisk = new JwtDirectory(files.path);
  files.write("A0", "old");
  const synced = files.deferSyncs(() => {
    for (let i = 0; i < 40; i++) files.write(`A${i}`, "new");
  });
  deepEqual([files.read("A0"), files.list().length, onDisk.read("A0")], ["new", 40, "old"]);
  equal(await synced, null);
  deepEqual([onDisk.read("A0"), onDisk.list().length], ["new", 40]);
});

test("a deferred JWT undoes no later change, and a flush stores it", async () => {
  const files = new JwtDirectory(directory());
  const synced = files.deferSyncs(() => {
    for (const account of "ABCD") files.write(account, "1");
  });
  files.write("A", "2");
  files.remove("B");
  files.setAside("C");
  files.flush();
  deepEqual(readdirSync(files.path).sort(), ["A.jwt", "C.jwt.deleted", "D.jwt"]);
  deepEqual([await synced, files.read("A"), files.read("B")], [null, "2", null]);
});

test("a deferred JWT that cannot be synced reports the error and keeps the old file", async () => {
  const files = new JwtDirectory(directory());
  files.write("A", "1");
  const synced = files.deferSyncs(() => files.write("A", "2"));
  rmSync(join(files.path, "A.jwt.part"));
  match(String(await synced), /ENOENT/);
  equal(files.read("A"), "1");
});
