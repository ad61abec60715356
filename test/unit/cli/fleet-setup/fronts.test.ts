/** The files of a fleet with fronts, and the changes of its fronts that `create` accepts. */
import {
  deepEqual,
  doesNotMatch,
  equal,
  fail,
  match,
  ok,
  rejects,
  throws,
} from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { addAccount } from "../../../../src/cli/frond/commands/auth/account.ts";
import { placeOfFleet } from "../../../../src/cli/frond/commands/fleet/setup/key-store.ts";
import { checkNatsVersion } from "../../../../src/cli/frond/commands/fleet/setup/unit.ts";
import type { StreamDevice } from "../../../../src/fleet/contract/rows.ts";
import { isFront, readArchive } from "../../../../src/office/setup/archive.ts";
import { DeviceConfig } from "../../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../../src/office/setup/folder.ts";
import { optionsOf } from "../../../../src/office/setup/install/install.ts";
import {
  type CreateFlags,
  deviceUrls,
  hubName,
  planOf,
} from "../../../../src/office/setup/plan.ts";
import { ROOT } from "../../../support/root.ts";
import { filesIn, install, PORTS, TestOffice } from "./office.ts";

const hub = ["a.invalid", "b.invalid", "c.invalid"];
const hosts = (letters: string) => letters.split("").map((letter) => `${letter}.invalid`);

class Office extends TestOffice {
  static async with(fronts: string): Promise<Office> {
    const office = new Office();
    await office.change(fronts);
    return office;
  }

  change(fronts: string, flags: CreateFlags = {}) {
    return this.create({ hub, ...(fronts && { front: hosts(fronts) }), ...flags });
  }

  archive(letter: string) {
    return readArchive(join(this.dir, `hubs/${letter}.invalid.tar`));
  }

  async options(letter: string) {
    return optionsOf(await this.archive(letter));
  }

  /** Records the folder's device.conf as `issue` and `push` do, and returns the row of a device that runs it. */
  send(name: string): StreamDevice {
    const config = new DeviceConfig(FleetFolder.open(this.dir), [name]);
    config.commit();
    const status = { config: config.serial, config_hash: config.textHashOf(name) };
    return { name, state: "offline", problems: [], status_time: "2027-01-01T00:00:00Z", ...status };
  }

  async refuses(fronts: string, flags: CreateFlags, reason: RegExp): Promise<void> {
    const before = filesIn(this.dir);
    await rejects(this.change(fronts, flags), reason);
    deepEqual(filesIn(this.dir), before);
  }
}

test("members get the streams and no limit on consumers, and fronts get the devices", async () => {
  const office = await Office.with("xy");
  equal(office.warnings, "");
  const [member, front] = [await office.options("a"), await office.options("y")];
  ok((front.cluster?.connectRetries ?? 0) > 0, "a route to another front is dialled only once");
  const { defaultMaxConsumers, batch } = member.jetstream.limits;
  deepEqual(
    [member.leafnodes.port, defaultMaxConsumers, batch.maxInflightPerStream],
    [0, -1, 50_000],
  );
  deepEqual(
    [front.serverName, front.leafnodes.port, front.jetstream.enabled, front.cluster?.noAdvertise],
    ["acme-front-2", PORTS.leafPort, false, true],
  );
  equal(front.jetstream.domain, member.jetstream.domain);
  // nats-server takes the number of its routes for the size of the JetStream cluster.
  for (const { cluster } of [member, front])
    deepEqual(
      cluster?.routes.map(({ host }) => host),
      hub,
    );
  const [remote] = optionsOf(office.device()).leafnodes.remotes;
  deepEqual(
    remote?.urls.map(({ host }) => host),
    hosts("xy"),
  );
  equal(JSON.parse(office.read("fleet.json")).version, 2);
});

test("a front's archive is not taken for a single hub's or a member's", async () => {
  const office = await Office.with("xy");
  const [member, front] = [await office.archive("a"), await office.archive("x")];
  const single = await new TestOffice().create();
  deepEqual(
    [front, member, single].map(({ manifest }) => isFront(manifest)),
    [true, false, false],
  );
  doesNotMatch(front.files["nats-server.service"] ?? "", /ExecStart/);
  const dir = join(office.home, "machine");
  await install(dir, single);
  await rejects(install(dir, front), /the front acme-front-1/);
});

test("install needs nats-server 2.15 only for a member behind fronts", async () => {
  const [behind, plain] = [
    await (await Office.with("xy")).options("a"),
    await (await Office.with("")).options("a"),
  ];
  for (const version of ["2.15.0-RC.1", "2.15.3", "2.16.0", "3.0.0"])
    checkNatsVersion(`nats-server: v${version}`, behind);
  throws(
    () => checkNatsVersion("nats-server: v2.14.11", behind),
    /2\.15 or newer.*default_max_consumers/,
  );
  checkNatsVersion("nats-server: v2.12.0", plain);
  throws(() => checkNatsVersion("nats-server: v2.11.16", plain), /2\.12 or newer/);
  throws(() => checkNatsVersion(null, plain), /found none$/);
});

test("a front keeps its number, and a removed one loses its archive", async () => {
  const office = await Office.with("xyz");
  const names = async (letters: string) =>
    (await Promise.all(letters.split("").map((one) => office.archive(one)))).map(
      ({ manifest }) => manifest.name,
    );
  await office.change("wzx");
  deepEqual(await names("xzw"), ["acme-front-1", "acme-front-3", "acme-front-4"]);
  deepEqual(
    readdirSync(join(office.dir, "hubs")).toSorted(),
    hosts("abcwxz").map((host) => `${host}.tar`),
  );
  await office.change("xy");
  await office.change("");
  deepEqual(await names("xy"), ["acme-front-1", "acme-front-2"]);
  // The machine of a former front becomes a member.
  await office.change("", { hub: hosts("abz") });
  deepEqual(await names("z"), ["acme-hub-3"]);
});

test("a single front may be a name that machines share, so it gets a warning", async () => {
  const warned = async (fronts: string) => (await Office.with(fronts)).warnings;
  match(await warned("f"), /one machine only/);
  doesNotMatch(await warned("fg"), /one machine only/);
});

test("wrong fronts are refused with their cause", () => {
  const fronted = planOf("acme", { hub, front: ["x"] });
  throws(() => planOf("acme", { hub: ["a"], front: ["x"] }), /needs a cluster/);
  throws(() => planOf("acme", { hub: ["a"] }, fronted), /cannot change to one hub/);
  throws(() => planOf("acme", { hub, front: ["x", "X."] }), /names x twice/);
  throws(() => planOf("acme", { front: ["A.invalid"] }, fronted), /both a member and a front/);
  throws(() => planOf("acme", { hub, frontsOnly: true }), /needs a fleet with fronts/);
});

test("a fault in front.conf is reported under that name", async () => {
  const office = await Office.with("xy");
  const original = office.read("front.conf");
  office.write("front.conf", original.replace(', ca_file: "ca.pem"', ""));
  await rejects(office.change(""), /front\.conf:\d+:\d+: .*route port .* is open/);
  for (const [line, warning] of [
    ["no_advertise: true", /front\.conf: .*no_advertise/],
    ['"frond.front": "true"', /front\.conf: .*frond\.front/],
    [/"frond.confine".*/, /front\.conf: .*frond\.confine/],
    ['"frond.save_revocations": "true"', /front\.conf: .*frond\.save_revocations/],
  ] as const) {
    office.write("front.conf", original.replace(line, ""));
    await office.change("");
    match(office.warnings, warning);
    doesNotMatch(office.warnings, /hub\.conf/);
  }
});

test("a cluster's members keep their port until every device knows a front", async () => {
  const office = await Office.with("");
  const sleeper = office.send("sleeper");
  office.listed = () => [sleeper];
  await office.refuses("xy", { frontsOnly: true }, /sleeper: dials only a\.invalid/);
  for (const fronts of ["xy", ""]) {
    await office.change(fronts);
    equal(office.warnings, "");
    equal((await office.options("a")).leafnodes.port, PORTS.leafPort);
  }
  const awake = office.send("awake");
  const boxed: StreamDevice = { name: "boxed", state: "offline", problems: [] };
  office.listed = () => [awake, sleeper, boxed];
  await office.refuses(
    "",
    { frontsOnly: true },
    /^ {2}sleeper: dials only.*\n {2}boxed: has not reported/m,
  );
  office.listed = () => [awake, { ...sleeper, config_hash: "edited on the device" }];
  await office.refuses("", { frontsOnly: true }, /sleeper: has not reported/);
  office.listed = () => fail("the hub is down");
  await office.refuses("", { frontsOnly: true }, /the hub is down/);
  office.listed = () => [awake, { ...awake, name: "sleeper" }];
  for (const frontsOnly of [true, false]) {
    await office.change("", { frontsOnly });
    equal(office.warnings, "");
    equal((await office.options("a")).leafnodes.port, 0);
  }
});

test("a cluster without devices needs no last step", async () => {
  const office = await Office.with("");
  await office.change("xy");
  equal((await office.options("a")).leafnodes.port, 0);
});

test("the devices of a further account keep their addresses", async () => {
  const office = await Office.with("");
  office.send("pump-1");
  const { store, operator } = placeOfFleet(FleetFolder.open(office.dir));
  addAccount(store, operator, "billing", {});
  addAccount(store, operator, "acme-2", { fleet: true });
  const reason = /the devices of acme-2, and/;
  await office.refuses("xy", {}, reason);
  await office.change("xy", { force: true });
  await office.change("xyz");
  equal(office.warnings, "");
  await office.refuses("", { frontsOnly: true }, reason);
});

test("a front may go if every device knows one that stays", async () => {
  const office = await Office.with("xy");
  const sleeper = office.send("sleeper");
  office.listed = () => [sleeper];
  await office.refuses("vw", {}, /sleeper: dials only x\.invalid, y\.invalid/);
  office.listed = () => fail("every device.conf so far names y");
  await office.change("yz");
  const awake = office.send("awake");
  office.listed = () => [awake, sleeper];
  await office.refuses("z", {}, /^ {2}sleeper: dials only/m);
  office.listed = () => [awake];
  await office.change("z");
  equal(office.warnings, "");
  await office.change("w", { force: true });
  match(office.warnings, /awake: dials only y\.invalid, z\.invalid/);
});

test("the addresses of each group count, and a lost history proves nothing", async () => {
  const office = await Office.with("xyz");
  office.write("device.conf", office.read("device.conf").replace(/urls: .*/, "urls: $URLS"));
  mkdirSync(join(office.dir, "groups"));
  for (const [group, letters] of Object.entries({ north: "xz", south: "yz" })) {
    const urls = hosts(letters).map((host) => `tls://${host}:${PORTS.leafPort}`);
    office.write(`groups/${group}.conf`, `URLS: ${JSON.stringify(urls)}`);
    office.write(`groups/${group}.txt`, `${group}-1`);
  }
  const devices = [office.send("north-1"), office.send("south-1")];
  office.listed = () => devices;
  await office.refuses("x", {}, /links.*\n {2}south-1: dials only y\.invalid, z\.invalid\nKeep/);
  office.listed = () => fail("asked");
  await office.change("xz");
  rmSync(join(office.dir, "history/0.conf"));
  await office.refuses("z", {}, /asked/);
});

test("edited files keep their text, and the warnings name each line to change", async () => {
  const office = await Office.with("");
  for (const name of ["hub.conf", "device.conf"])
    office.write(name, `${office.read(name)}# mine\n`);
  office.send("pump-1");
  const before = [office.read("hub.conf"), office.read("device.conf")];
  await office.change("xy");
  deepEqual([office.read("hub.conf"), office.read("device.conf")], before);
  for (const line of ["default_max_consumers: -1", "max_inflight_per_stream: 50000", "server_tags"])
    match(office.warnings, new RegExp(`hub\\.conf: .*${line}`));
  ok(office.warnings.includes(/urls: .*/.exec(office.read("device.conf.new"))?.[0] ?? "none"));
  for (const name of ["hub.conf", "device.conf"])
    office.write(name, `${office.read(`${name}.new`)}# mine\n`);
  await office.change("");
  equal(office.warnings, "");
  await office.change("", { frontsOnly: true });
  match(office.warnings, /hub\.conf: .*Delete the leafnodes block/);
});

test("a record of version 2 is read, and a damaged or later one is refused", () => {
  const office = new TestOffice();
  mkdirSync(office.dir);
  const text = readFileSync(join(ROOT, "test/unit/cli/fleet-format-2/fleet.json"), "utf8");
  office.write("fleet.json", text);
  const { record } = FleetFolder.open(office.dir);
  deepEqual(deviceUrls(record), ["tls://x.test:7422", "tls://z.test:7422"]);
  equal(record.membersTakeLinks, true);
  const next = planOf("acme", { front: ["w.test", "y.test", "z.test"] }, record);
  deepEqual(
    next.fronts?.map((front) => hubName(next, front)),
    ["acme-front-2", "acme-front-3", "acme-front-4"],
  );
  for (const [change, reason] of [
    [{ fronts: ["x.test"] }, /is damaged/],
    [{ version: 3 }, /newer release/],
  ] as const) {
    office.write("fleet.json", JSON.stringify({ ...JSON.parse(text), ...change }));
    throws(() => FleetFolder.open(office.dir), reason);
  }
});
