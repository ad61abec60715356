/** Forgetting a device: a refusal changes nothing, and a failure is reported. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import fs, { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readFailure, writeRequest } from "../../../../src/server/roster/roster-folder.ts";
import { until } from "../peers.ts";
import { Hub } from "../spool/fleet.ts";
import { failDeletions, LEAFNODES, logIn, startHub, states, visit } from "./devices.ts";
import { PATIENT } from "../../../support/until.ts";

const accounts = Object.fromEntries(
  ["north", "south", "SYS"].map((user) => [user, { users: [{ user, password: "p" }] }]),
);
const spools = [{ user: "*", subjects: ["cmd.{{name()}}"], store: "memory" as const }];
const OPTIONS = { accounts, systemAccount: "SYS", leafnodes: { ...LEAFNODES, spools } };

test("a name that is online in one account is forgotten in no other", async (t) => {
  const { server: hub } = await startHub(t, OPTIONS);
  await visit(hub, { name: "pump", user: "south", pass: "p" });
  await logIn(hub, { name: "pump", user: "north", pass: "p" });
  hub.publish("cmd.south", "stop", { account: "south" });
  await hub.flush();
  const before = await hub.fleet.list({ online: false });
  equal(before[0]?.spool?.msgs, 1);
  equal(await hub.fleet.forget("pump"), false);
  deepEqual(await hub.fleet.list({ online: false }), before);
  equal(await hub.fleet.forget("pump", { account: "south" }), true);
  deepEqual([await states(hub), hub.spools.length], [["pump online"], 1]);
});

test("a check counts what a request would forget, and deletes nothing", async (t) => {
  const { server: hub } = await startHub(t, OPTIONS);
  await visit(hub, { name: "gone", user: "south", pass: "p" });
  await logIn(hub, { name: "here", user: "north", pass: "p" });
  const check = async (name: string) => {
    const body = JSON.stringify({ check: name });
    const answer = await hub.request("$SYS.REQ.SERVER.PING.FORGET", body, {
      ...PATIENT,
      account: "SYS",
    });
    const { forgotten, online } = JSON.parse(answer.string()).data;
    return [forgotten, online];
  };
  deepEqual([...(await check("gone")), ...(await check("here"))], [1, 0, 0, 1]);
  deepEqual([await states(hub), hub.spools.length], [["gone offline", "here online"], 2]);
});

test("a failed deletion is reported, keeps the device, and can be repeated", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  await hub.command("a", "stop");
  const { path } = hub.spool("a");
  const allow = failDeletions(t);
  await rejects(hub.server.fleet.forget("a"), /cannot delete .*user_a/);
  deepEqual([await states(hub.server), hub.waiting], [["a offline"], { "user a": 1 }]);
  allow();
  equal(await hub.server.fleet.forget("a"), true);
  equal(existsSync(path), false);
});

test("a deletion that fails halfway counts the messages that it has discarded", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  await hub.command("a", "1", "2");
  t.mock.method(fs.promises, "rmdir", () => Promise.reject(new Error("busy")));
  await rejects(hub.server.fleet.forget("a"), /busy; 2 messages were discarded/);
  deepEqual(hub.waiting, { "user a": 0 });
});

test("a request file that fails gets the cause, and is tried again at the next start", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  const allow = failDeletions(t);
  const request = writeRequest(join(hub.storeDir, "roster"), "a", "");
  match(await until("the failure", () => readFailure(request)), /cannot delete/);
  allow();
  await hub.restart();
  deepEqual([hub.waiting, readdirSync(join(hub.storeDir, "roster/forget"))], [{}, []]);
});
