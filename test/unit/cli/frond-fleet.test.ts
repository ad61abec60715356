/** `frond fleet`: filters, exit codes, clusters, and who may forget a device. */
import { deepEqual, equal, match } from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { mergeReports, select } from "../../../src/cli/frond/commands/fleet/select.ts";
import { renderFleet } from "../../../src/cli/frond/commands/fleet/table.ts";
import { hasProblem, renderLinks } from "../../../src/cli/frond/commands/links/table.ts";
import { until } from "../server/peers.ts";
import {
  failDeletions,
  get,
  LEAFNODES,
  logIn,
  startHub,
  states,
  visit,
} from "../server/roster/devices.ts";
import { isMesh, member } from "../server/routes/members.ts";
import { Hub } from "../server/spool/fleet.ts";
import { slowTest } from "../../support/slow.ts";
import { Desk } from "./frond-helpers.ts";

const names = (devices: readonly { name: string }[]) => devices.map(({ name }) => name).join();

test("devices are filtered, sorted and escaped", async (t) => {
  const { server: hub } = await startHub(t);
  await logIn(hub, { name: "pump-2", version: "2.9.10" });
  for (const name of ["pump-10", "pump-10", "valve\u001b[2J"]) await visit(hub, { name });
  const report = mergeReports([await get(hub, "/fleetz")]);
  equal(names(select(report, ["PUMP"], {})), "pump-10,pump-2");
  equal(names(select(report, ["pump"], { sort: "name" })), "pump-2,pump-10");
  equal(names(select(report, ["pump"], { sort: "reconnects", reverse: true })), "pump-2,pump-10");
  equal(names(select(report, ["pump", "2.9"], {})), "pump-2");
  equal(names(select(report, [], { online: true })), "pump-2");
  equal(names(select(report, [], { expiring: 1e12 })), "");
  const table = renderFleet(report, select(report, [], { offline: true }));
  match(table, /^hub: 1 online, 2 offline\n.*\npump-10 .* Offline for .*\nvalve\\x1b\[2J .*$/);

  const linkz = await get(hub, "/linkz");
  match(renderLinks([linkz]), /^incoming +pump-10 .* Offline for /m);
  equal(hasProblem(linkz), false);
});

slowTest("a misplaced or incomplete verb fails, and only ls filters by it", async (t) => {
  const { server: hub } = await startHub(t);
  await logIn(hub, { name: "revoke-north" });
  const desk = new Desk(t);
  const fleet = (words: string) => desk.run(`fleet ${words} -s ${hub.monitoringUrl}`.split(" "));
  for (const [words, error] of [
    ["revoke acme pump-1", /acme is not a fleet's folder/],
    ["revoke north", /north is not a fleet's folder/],
    ["revoke acme pump-1 --json", /unknown option/],
    ["--json revoke acme pump-1", /nothing was done: "revoke" must follow/],
    ["--json revoke", /nothing was done: "revoke" must follow/],
    ["acme revoke pump-1", /nothing was done: "revoke" must follow/],
    ["acme push", /nothing was done: "push" must follow/],
    ["revoke", /missing required argument/],
  ] as const) {
    const { code, out, err } = await fleet(words);
    deepEqual([code === 0, out], [false, ""], words);
    match(err, error);
  }
  for (const words of ["ls revoke north --json", "list revoke --json", "north --json"]) {
    const { code, out, err } = await fleet(words);
    deepEqual([code, err, names(JSON.parse(out))], [0, "", "revoke-north"], words);
  }
});

slowTest("the system account combines a cluster's rosters, and alone may forget", async (t) => {
  const accounts = {
    SYS: { users: [{ user: "sys", password: "p" }] },
    APP: { users: [{ user: "app", password: "p" }] },
  };
  const options = { httpPort: -1, leafnodes: LEAFNODES, accounts, systemAccount: "SYS" };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await isMesh(one, two);
  await until("the other roster", () => one.server.inner.roster.otherHubs.length === 1);
  const login = { user: "app", pass: "p" };
  for (const { server } of [one, two]) await visit(server, { name: "dead", ...login });
  await visit(one.server, { name: "moved", ...login });
  await logIn(two.server, { name: "moved", ...login });

  const desk = new Desk(t);
  const as = (user: string, ...args: string[]) =>
    desk.run([
      "fleet",
      ...args,
      "-s",
      one.server.clientUrl,
      "--user",
      user,
      "--password",
      "p",
      "--timeout",
      "60s",
    ]);
  const all = await as("sys", "--json");
  equal(all.code, 1);
  deepEqual(
    JSON.parse(all.out).map((row: Record<string, unknown>) => [
      row["name"],
      row["state"],
      row["server"],
      row["reconnects"],
    ]),
    [
      ["dead", "offline", "n2", 1],
      ["moved", "online", "n2", 1],
    ],
  );
  const refused = await Promise.all([
    as("app", "forget", "dead"),
    desk.run(["fleet", "forget", "dead", "-s", one.server.monitoringUrl]),
    as("sys", "forget", "moved"),
    as("sys", "forget", "nobody"),
  ]);
  const causes = [/system account/, /monitoring port cannot/, /is online/, /no device is named/];
  for (const [i, { code, err }] of refused.entries()) {
    equal(code, 1);
    match(err, causes[i] ?? /^$/);
  }
  equal((await as("sys", "forget", "dead")).out, "Forgot dead\n");
  for (const { server } of [one, two]) deepEqual(await states(server), ["moved online"]);
  equal((await desk.run(["fleet", "-s", one.server.monitoringUrl])).code, 0);
});

const SYSTEM = {
  systemAccount: "SYS",
  accounts: Object.fromEntries(
    ["SYS", "north", "south"].map((user) => [user, { users: [{ user, password: "p" }] }]),
  ),
};
const asSystem = ({ clientUrl }: { clientUrl: string }) =>
  `-s ${clientUrl} --user SYS --password p --timeout 60s`.split(" ");

slowTest("a name that is online at one server is forgotten at no other", async (t) => {
  const spools = [{ user: "*", subjects: ["cmd.{{name()}}"], store: "memory" as const }];
  const options = { ...SYSTEM, leafnodes: { ...LEAFNODES, spools } };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await until("the other roster", () => one.server.inner.roster.otherHubs.length === 1);
  await visit(one.server, { name: "pump", user: "south", pass: "p" });
  await logIn(two.server, { name: "pump", user: "north", pass: "p" });
  one.server.publish("cmd.south", "stop", { account: "south" });
  const desk = new Desk(t);
  const forget = (...more: string[]) =>
    desk.run(["fleet", "forget", "pump", ...more, ...asSystem(one.server)]);
  match((await forget()).err, /is online/);
  deepEqual([await states(one.server), one.server.spools[0]?.msgs], [["pump offline"], 1]);
  equal((await forget("-A", "south")).out, "Forgot pump and discarded 1 waiting messages\n");
});

slowTest("the devices of a dead member are unknown until it is forgotten", async (t) => {
  const options = { ...SYSTEM, leafnodes: LEAFNODES };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await until("the other roster", () => one.server.inner.roster.roster.members.names.length === 1);
  await visit(two.server, { name: "pump", user: "south", pass: "p" });
  await two.server.stop();
  await isMesh(one);
  const desk = new Desk(t);
  const fleet = (...args: string[]) => desk.run(["fleet", ...args, ...asSystem(one.server)]);
  const { code, out, err } = await fleet();
  deepEqual([code, out], [1, "n1: 0 online, offline unknown\n"]);
  match(err, /unknown: n2\./);
  equal((await fleet("forget", "n2")).code, 0);
  equal((await fleet()).code, 0);
});

slowTest("a deletion that fails in the hub is the command's error", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  failDeletions(t);
  const { code, err } = await new Desk(t).run([
    "fleet",
    "forget",
    "a",
    "--store-dir",
    hub.storeDir,
  ]);
  equal(code, 1);
  match(err, /cannot delete .*user_a/);
  deepEqual(readdirSync(join(hub.storeDir, "roster/forget")), []);
});

slowTest("access to the files forgets a device, whether the hub runs or not", async (t) => {
  const desk = new Desk(t);
  const storeDir = join(desk.home, "data");
  writeFileSync(join(desk.home, "hub.conf"), 'store_dir: "data"');
  const { server: hub } = await startHub(t, { storeDir });
  for (const name of ["a", "b", "c"]) await visit(hub, { name });
  equal((await desk.run(["fleet", "forget", "a", "-c", "hub.conf"])).code, 0);
  await until("the removal", () => hub.inner.roster.roster.get("$G", "a") === undefined);
  await hub.stop();
  match(
    (await desk.run(["fleet", "forget", "b", "--store-dir", "data"])).out,
    /when it runs again/,
  );
  match((await desk.run(["fleet", "forget", "a", "-c", "hub.conf"])).err, /no device is named "a"/);
  deepEqual(await states((await startHub(t, { storeDir })).server), ["c offline"]);
});

slowTest("access to the files deletes the spool of a device's former login", async (t) => {
  const hub = await Hub.start(t);
  for (const user of ["a", "b"]) await (await hub.logIn(user, { name: "pump" })).leave();
  const desk = new Desk(t);
  const forget = (name: string) => desk.run(["fleet", "forget", name, "--store-dir", hub.storeDir]);
  match((await forget("b")).err, /no device is named "b"/);
  equal((await forget("a")).code, 0);
  await until("the removal", () => hub.server.spools.length === 1);
  deepEqual(hub.waiting, { "user b": 0 });
});

test("the roster sorts by what the devices' spools have discarded", async (t) => {
  const spools = ["a", "b"].map((user) => ({
    user,
    subjects: [`cmd.${user}`],
    store: "memory" as const,
    maxMsgs: 1,
    discard: "old" as const,
  }));
  const authorization = { users: spools.map(({ user }) => ({ user, password: "p" })) };
  const { server } = await startHub(t, { authorization, leafnodes: { ...LEAFNODES, spools } });
  for (const { user } of spools) await visit(server, { name: user, user, pass: "p" });
  for (const to of "aabbb") server.publish(`cmd.${to}`, "x");
  await server.flush();
  equal(names(select(await get(server, "/fleetz"), [], { sort: "discarded" })), "b,a");
});
