/** What `install` does with the revocations that a hub has saved. */
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Service } from "../../../../src/office/setup/install/install.ts";
import { asUser } from "../../../../src/storage/node/ownership.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { Desk } from "../frond-helpers.ts";
import { install, later, TestOffice } from "./office.ts";

const USER = 61_234;
const office = new TestOffice();
const hub = await office.create();
const { account } = hub.manifest;
const [KNOWN, UNKNOWN] = [new Key("user").public, new Key("user").public];
const SAVED = { [account]: { [KNOWN]: 5, [UNKNOWN]: 5 }, ANOTHER: { [UNKNOWN]: 5 } };

async function hubWithFile(archive = hub): Promise<{ dir: string; file: string }> {
  const dir = directory();
  await install(dir, archive);
  const file = join(dir, "data/saved-revocations.json");
  fs.mkdirSync(join(dir, "data"));
  fs.writeFileSync(file, JSON.stringify({ version: 1, accounts: SAVED }));
  return { dir, file };
}

const savedIn = (file: string): unknown => JSON.parse(fs.readFileSync(file, "utf8")).accounts;

test("only --force removes the saved revocations that the archive lacks", async (t) => {
  await new Desk(t).run(["auth", "user", "revoke", KNOWN, "acme"], office.env);
  const [next, { dir, file }] = [await office.create(), await hubWithFile()];
  const warning = await install(dir, next);
  match(warning, new RegExp(`keeps saved[^]*frond auth user revoke ${UNKNOWN} acme`));
  doesNotMatch(warning, new RegExp(KNOWN));
  deepEqual(savedIn(file), SAVED);
  match(await install(dir, next, { force: true }), new RegExp(`has removed[^]*${UNKNOWN}`));
  deepEqual(savedIn(file), { ...SAVED, [account]: { [KNOWN]: 5 } });
  equal(await install(dir, next), "");
});

test("a forced older archive removes none, because its accounts are not installed", async () => {
  const { dir, file } = await hubWithFile(later(hub));
  await install(dir, hub, { force: true });
  deepEqual(savedIn(file), SAVED);
});

test("a forced archive removes no revocation that is newer than itself", async () => {
  const { dir, file } = await hubWithFile();
  const date = Math.floor(hub.manifest.packed / 1000);
  const accounts = { [account]: { [KNOWN]: date, [UNKNOWN]: date + 1 } };
  fs.writeFileSync(file, JSON.stringify({ version: 1, accounts }));
  const warning = await install(dir, hub, { force: true });
  deepEqual(savedIn(file), { [account]: { [UNKNOWN]: date + 1 } });
  match(warning, new RegExp(`keeps saved[^]*${UNKNOWN}[^]*has removed[^]*${KNOWN}`));
});

test("a forced install that is undone puts them back", async () => {
  const { dir, file } = await hubWithFile();
  const seen: unknown[] = [];
  const service: Service = {
    state: "running",
    start() {
      seen.push(savedIn(file));
      return Promise.reject(new Error("no start"));
    },
    enable() {},
    undo: () => Promise.resolve(void seen.push(savedIn(file))),
  };
  await rejects(install(dir, later(hub), { force: true, service }), /nothing was installed/);
  deepEqual(seen, [{ ANOTHER: SAVED.ANOTHER }, SAVED]);
});

test("a damaged file stays, and the warning names the remedy", async () => {
  const { dir, file } = await hubWithFile();
  fs.writeFileSync(file, "{");
  match(await install(dir, hub, { force: true }), /Cannot read.*Restore the file/);
  equal(fs.readFileSync(file, "utf8"), "{");
});

const skip = asUser(
  { uid: USER, groups: [] },
  () => false,
  () => "this needs root",
);

test("root has only the rights of the data's owner", { skip }, async () => {
  const [{ dir, file }, roots] = [await hubWithFile(), join(directory(), "own.json")];
  fs.copyFileSync(file, roots);
  execFileSync("chown", ["-R", String(USER), join(dir, "data")]);
  await install(dir, hub, { force: true });
  deepEqual([savedIn(file), fs.statSync(file).uid], [{ ANOTHER: SAVED.ANOTHER }, USER]);
  fs.rmSync(file);
  fs.chmodSync(roots, 0o600);
  fs.symlinkSync(roots, file);
  const warning = await install(dir, hub, { force: true });
  match(warning, /Cannot read.*they stay/);
  doesNotMatch(warning, new RegExp(UNKNOWN));
  deepEqual(savedIn(roots), SAVED);
});
