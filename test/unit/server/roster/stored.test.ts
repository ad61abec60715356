/** The roster in `store_dir`: restarts, crashes, its format, and folders that cannot be used. */
import { deepEqual, match } from "node:assert/strict";
import { cpSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Server } from "../../../../src/server/index.ts";
import { openRosterFolder, writeRequest } from "../../../../src/server/roster/roster-folder.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";
import { LEAFNODES, logIn, startHub, states, visit } from "./devices.ts";
import { repoPath } from "../../../support/root.ts";

const FORMAT_1 = repoPath("test/unit/server/roster/format-1");

test("the roster survives a restart, and so does a removal", async (t) => {
  const storeDir = directory();
  const { server: first } = await startHub(t, { storeDir });
  await visit(first, { name: "retired" });
  await visit(first, { name: "gone" });
  await (await logIn(first, { name: "pump" })).send("LMSG x 2\r\nhi\r\n");
  await first.fleet.forget("retired");
  const [gone] = await first.fleet.list({ online: false });
  await first.stop();

  const { server: second } = await startHub(t, { storeDir });
  const [before, pump] = (await second.fleet.list()).sort((a, b) => a.name.localeCompare(b.name));
  deepEqual(before, gone);
  deepEqual([pump?.online, pump?.closeReason, pump?.inBytes], [false, "Server Shutdown", 2]);
  await logIn(second, { name: "pump" });
  const [again] = await second.fleet.list({ online: true });
  deepEqual([again?.firstSeen, again?.reconnects], [pump?.firstSeen, 1]);
});

test("after a crash, the devices that were online are offline", async (t) => {
  const [storeDir, copy] = [directory(), directory()];
  const { server: hub } = await startHub(t, { storeDir });
  await logIn(hub, { name: "pump" });
  await setImmediate();
  // A request to forget waits until all earlier writes are on the disk.
  await hub.fleet.forget("nobody");
  cpSync(join(storeDir, "roster/devices"), join(copy, "roster/devices"), { recursive: true });
  const { server: restarted } = await startHub(t, { storeDir: copy });
  const [pump] = await restarted.fleet.list();
  deepEqual([pump?.name, pump?.online, pump?.closeReason], ["pump", false, "Server Crashed"]);
});

test("a roster in format 1 opens whole", async (t) => {
  const storeDir = directory();
  cpSync(FORMAT_1, storeDir, { recursive: true });
  const { server: hub } = await startHub(t, { storeDir });
  deepEqual(await hub.fleet.list({ account: "AFLEET" }), [
    {
      name: "pümp-1",
      account: "AFLEET",
      accountName: "fleet",
      login: "pump-1",
      online: false,
      server: "hub-2",
      ip: "192.0.2.7",
      port: 50_123,
      version: "2.15.3",
      firstSeen: 1_790_000_000_000,
      lastSeen: 1_790_000_500_000,
      since: 1_790_000_600_000,
      closeReason: "Stale Connection",
      reconnects: 4,
      inMsgs: 5,
      inBytes: 6_000_000_000,
      outMsgs: 7,
      outBytes: 8,
      spool: null,
      jwtExpires: 1_800_000_000_000,
      certExpires: 1_810_000_000_000,
    },
  ]);
  // The fixture's third device has a request to forget it.
  const [crashed, ...others] = await hub.fleet.list({ account: "$G" });
  deepEqual([crashed?.name, crashed?.lastSeen, others], ["crashed", 1_790_000_900_000, []]);
});

test("a newer format stays untouched, and the hub runs with a roster in memory", async (t) => {
  const storeDir = directory();
  const folder = await openRosterFolder(join(storeDir, "roster"), () => {});
  folder.store.log.append(Buffer.from('{"format":2,"name":{"first":"pump"}}'));
  await new Promise((done) => folder.store.log.close(done));
  folder.close();
  for (let starts = 0; starts < 2; starts++) {
    const { server: hub, log } = await startHub(t, { storeDir });
    match(log.join("\n"), /Can't open the roster in .*: it was written by a newer Frond/);
    await visit(hub, { name: `pump-${starts}` });
    deepEqual(await states(hub), [`pump-${starts} offline`]);
    await hub.stop();
  }
});

test("a store_dir that is in use or unusable does not stop a hub", async (t) => {
  const storeDir = directory();
  await startHub(t, { storeDir });
  match((await startHub(t, { storeDir })).log.join("\n"), /roster.*in use by another server/);
  writeFileSync(join(storeDir, "file"), "");
  const { log } = await startHub(t, { storeDir: join(storeDir, "file") });
  match(log.join("\n"), /Can't open the roster/);
});

test("a server that accepts no leaf nodes writes no roster", async (t) => {
  const storeDir = directory();
  await start(t, { storeDir });
  deepEqual(readdirSync(storeDir), []);
});

test("a running hub applies a request file, unless the device is online", async (t) => {
  const storeDir = directory();
  const { server: hub } = await startHub(t, { storeDir });
  await visit(hub, { name: "gone" });
  await logIn(hub, { name: "here" });
  const files = ["gone", "here"].map((name) => writeRequest(join(storeDir, "roster"), name, ""));
  await until("both requests", () => !files.some((file) => existsSync(file)));
  deepEqual(await states(hub), ["here online"]);
});

test("forgetting the last device of a login deletes its spool, also at the next start", async (t) => {
  const storeDir = directory();
  const options = {
    storeDir,
    authorization: { users: ["own", "shared", "later"].map((user) => ({ user, password: "p" })) },
    leafnodes: { ...LEAFNODES, spools: [{ user: "*", subjects: ["cmd.{{name()}}"] }] },
  };
  const peers = (hub: Server) => hub.spools.map(({ peer }) => peer).sort();
  const { server: hub } = await startHub(t, options);
  for (const [name, user] of Object.entries({ a: "own", b: "shared", c: "shared", d: "later" }))
    await visit(hub, { name, user, pass: "p" });
  hub.publish("cmd.own", "stop");
  await hub.flush();
  deepEqual((await hub.fleet.list())[0]?.spool?.msgs, 1);
  for (const name of ["a", "b"]) await hub.fleet.forget(name);
  deepEqual(peers(hub), ["user later", "user shared"]);
  await hub.stop();

  writeRequest(join(storeDir, "roster"), "d", "");
  const { server: restarted } = await startHub(t, options);
  deepEqual([peers(restarted), await states(restarted)], [["user shared"], ["c offline"]]);
});

test("a refusal marks only the device with that login, survives a restart, and ends with a login", async (t) => {
  const storeDir = directory();
  const { server: first } = await startHub(t, { storeDir });
  await visit(first, { name: "pump" });
  const { roster } = first.inner.roster;
  const identity = roster.get("$G", "pump")?.identity ?? "";
  const lapsed = { cause: "expired", account: "$G", login: "pump", name: "pump" } as const;
  const refusals = async (hub: Server) => (await hub.fleet.list()).map(({ refusal }) => refusal);
  roster.refused({ ...lapsed, identity: "jwt:FORMER" });
  roster.refused({ ...lapsed, identity, login: "other", name: "other" });
  deepEqual(await refusals(first), [undefined]);
  roster.refused({ ...lapsed, identity });
  await first.stop();

  const { server: second } = await startHub(t, { storeDir });
  deepEqual(await refusals(second), ["expired"]);
  deepEqual(second.inner.roster.refusedLogins("$G").length, 1);
  await visit(second, { name: "pump" });
  deepEqual([await refusals(second), second.inner.roster.refusedLogins("$G")], [[undefined], []]);
});
