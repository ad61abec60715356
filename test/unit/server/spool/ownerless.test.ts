/** Device spools whose `spool.json` could not be written at the first login. */
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { StorageError } from "../../../../src/storage/index.ts";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { querySystem } from "../../../../src/platform/system-query.ts";
import { until } from "../peers.ts";
import { Hub, TEMPLATE } from "./fleet.ts";

test("the owner of a first login on a full disk is written when there is room", async (t) => {
  const hub = await Hub.start(t);
  const { mock } = t.mock.method(NodeDisk.prototype, "write", (...args: unknown[]) =>
    (args[3] as (error: Error) => void)(new StorageError("full", "no space left on device")),
  );
  await hub.visit("a", "b");
  const ownerOf = (user: string) =>
    querySystem(
      () => JSON.parse(readFileSync(join(hub.spool(user).path, "spool.json"), "utf8")),
      null,
    );
  equal(ownerOf("a"), null);
  mock.restore();
  for (const user of ["a", "b"])
    deepEqual((await until("the owner", () => ownerOf(user))).peers, [`user ${user}`]);
});

for (const [way, user] of [
  ["its name", "pump-1"],
  ["the roster", "pümp@site"],
] as const) {
  test(`after a crash, a folder without an owner is recognised by ${way}`, async (t) => {
    const hub = await Hub.start(t, [TEMPLATE], [user]);
    await hub.visit(user);
    await hub.command(user, "before");
    const { path } = hub.spool(user);
    await hub.server.stop();
    writeFileSync(join(path, "spool.json"), "");
    if (way === "its name") rmSync(join(hub.storeDir, "roster"), { recursive: true });
    await hub.restart();
    await hub.command(user, "after");
    deepEqual(await (await hub.logIn(user)).bodies(2), ["before", "after"]);
  });
}
