/** Devices that share a name, and cluster members whose roster is missing. */
import { deepEqual, equal, match } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { mergeReports } from "../../../../src/cli/frond/commands/fleet/select.ts";
import { openRosterFolder } from "../../../../src/server/roster/roster-folder.ts";
import { KnownMembers } from "../../../../src/server/roster/known-members.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { until } from "../peers.ts";
import { isMesh, member } from "../routes/members.ts";
import { get, LEAFNODES, logIn, startHub, states, untilStates, visit } from "./devices.ts";

const authorization = { users: ["a", "b"].map((user) => ({ user, password: "p" })) };
const pump = (user: string) => ({ name: "pump", user, pass: "p" });

test("a clone with another login does not make a dead device look online", async (t) => {
  const options = { authorization, storeDir: directory() };
  const { server: first, log } = await startHub(t, options);
  await visit(first, pump("a"));
  await logIn(first, pump("b"));
  deepEqual(await states(first), ["pump offline", "pump@b online"]);
  match(log.join("\n"), /"pump" belongs to a device with the login "a".* "pump@b"/);
  await first.stop();

  const { server: hub } = await startHub(t, options);
  const clone = await logIn(hub, pump("b"));
  deepEqual(await states(hub), ["pump offline", "pump@b online"]);
  equal(await hub.fleet.forget("pump"), true);
  await clone.leave();
  await logIn(hub, pump("b"));
  const devices = await hub.fleet.list();
  deepEqual(
    devices.map(({ name, login, reconnects }) => [name, login, reconnects]),
    [["pump", "b", 2]],
  );
});

test("a device stays one entry if it gets its first login, or a new one while it runs", async (t) => {
  const { server: hub } = await startHub(t);
  await visit(hub, { name: "pump" });
  await hub.update({ authorization });
  await visit(hub, { ...pump("a"), server_id: "NRUNNING" });
  await logIn(hub, { ...pump("b"), server_id: "NRUNNING" });
  deepEqual(await states(hub), ["pump online"]);
});

test("a clone at another cluster member does not hide a dead device", async (t) => {
  const options = { httpPort: -1, leafnodes: LEAFNODES, authorization };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await until("the other roster", () => one.server.inner.roster.otherHubs.length === 1);
  const moved = { ...pump("a"), name: "moved" };
  for (const login of [pump("a"), moved]) await visit(one.server, login);
  for (const login of [pump("b"), moved]) await logIn(two.server, login);
  await untilStates(one.server, "moved online", "pump offline");
  const merged = mergeReports([await get(one.server, "/fleetz"), await get(two.server, "/fleetz")]);
  deepEqual(merged.devices.map(({ name, login, state }) => `${name} ${login} ${state}`).sort(), [
    "moved a online",
    "pump a offline",
    "pump b online",
  ]);
  equal(await one.server.fleet.forget("pump@a"), true);
});

test("a dead member with a roster is missing, also after a restart, until it returns", async (t) => {
  const options = { httpPort: -1, leafnodes: LEAFNODES };
  const stored = { ...options, storeDir: directory() };
  const first = await member(t, "n1", [], stored);
  const others = [await member(t, "n2", [first], options), await member(t, "plain", [first])];
  await isMesh(first, ...others);
  await until("the other roster", () => first.server.inner.roster.roster.members.names.length > 0);
  for (const { server } of others) await server.stop();
  await isMesh(first);
  deepEqual((await get(first.server, "/fleetz")).missing_members, ["n2"]);
  deepEqual((await get(first.server, "/ui/api/devices")).missingMembers, ["n2"]);
  const metrics = await (await fetch(`${first.server.monitoringUrl}/metrics`)).text();
  match(metrics, /^frond_roster_missing_members\S* 1$/m);
  await first.server.stop();

  const again = await member(t, "n1", [], stored);
  deepEqual((await get(again.server, "/fleetz")).missing_members, ["n2"]);
  await member(t, "n2", [again], options);
  await until("its return", async () => !(await get(again.server, "/fleetz")).missing_members);
});

test("the note of members in format 1 opens, and counts only in a cluster", async (t) => {
  const storeDir = directory();
  const folder = await openRosterFolder(join(storeDir, "roster"), () => {});
  folder.store.log.setNote("members", '{"format":1,"names":["hub-2","hub-3"]}');
  await new Promise((done) => folder.store.log.close(done));
  folder.close();
  const { server: alone } = await startHub(t, { storeDir });
  equal((await get(alone, "/fleetz")).missing_members, undefined);
  await alone.stop();
  const { server } = await member(t, "n1", [], { httpPort: -1, leafnodes: LEAFNODES, storeDir });
  equal(await server.fleet.forget("hub-3"), true);
  deepEqual((await get(server, "/fleetz")).missing_members, ["hub-2"]);
});

test("a member without a name is no longer missing when it returns with a new ID", () => {
  const members = new KnownMembers(() => {});
  const [before, after] = ["A", "B"].map((letter) => `N${letter.repeat(55)}`) as [string, string];
  members.update([before, "named"]);
  members.update([]);
  deepEqual(members.missing, [before, "named"]);
  members.update([after]);
  deepEqual(members.missing, ["named"]);
});
