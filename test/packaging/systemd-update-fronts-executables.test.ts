/**
 * Follows "Update the fronts and members" of docs/fleets/large-fleets.md from the last release's real package, and rolls it
 * back, while a sensor publishes on each device. The tests share the machines and run in order. The office is on the
 * first member's machine.
 */
import { deepEqual, doesNotMatch, equal, match, notEqual, ok, rejects } from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { referencePath } from "../support/reference.ts";
import {
  addMachine,
  addressOf,
  bootMachines,
  copy,
  HOSTS,
  hub,
  machines,
  namespaceOf,
  office,
  officeSees,
  on,
  PACKAGE,
  removeMachines,
  textOf,
  VERSION,
} from "./debian-fleet.ts";
import { cannotBoot, type DebianMachine } from "./debian-machine.ts";
import { Sensors } from "./debian-sensors.ts";
import { released, renumbered } from "./debian-variants.ts";
import { Owner } from "./signing.ts";
import { WebServer } from "./web-server.ts";

interface Host {
  readonly name: string;
  readonly machine: DebianMachine;
}

const OLD = Object.keys(JSON.parse(textOf("test/upgrade/release/releases.json"))).at(-1) ?? "";
/** Until this checkout gets its own version, apt needs a higher one to install it. */
const NEW = OLD === VERSION ? `${VERSION}.1` : VERSION;
const LIST = "frond --context acme fleet";

const nats = referencePath("nats-server 2.15.4");
const added = (name: string): Host => ({ name, machine: addMachine(name) });
const members = HOSTS.map((name, i): Host => ({ name, machine: machines[i] ?? hub }));
const fronts = [added("front-1"), added("front-2")] as const;
const devices = [added("pump-8"), added("pump-9")] as const;
const [www, owner] = [directory(), new Owner()];
const web = new WebServer(www);
const sensors = new Sensors(devices.map(({ name }) => name));
let spares = 0;

/** The page's first block that has these words. */
function block(page: string, words: string): string {
  const blocks = [...textOf(`docs/${page}.md`).matchAll(/^```.*\n([^]*?)\n```/gm)];
  const text = blocks.find(([all]) => all.includes(words))?.[1];
  ok(text, `${page} has no block with "${words}"`);
  return text;
}

const CREATE = block("fleets/large-fleets", "after the office's update");
const UPDATE_FRONT = block("fleets/large-fleets", "members=5");
const UPDATE_MEMBER = block("fleets/large-fleets", "restart nats-server");
const UPGRADE = block("fleets/fleet-recipes", "--only-upgrade");
const DOWNGRADE = block("fleets/updates", "frond=VERSION").replace("VERSION", OLD);
const INSTALL = UPDATE_FRONT.replace(/^[^]*(?=^sudo frond fleet install)/m, "");

const domainOf = (machine: DebianMachine): Promise<string> =>
  on(machine, "sed -n '/^jetstream/p' /etc/frond/server.conf");
const mainPid = (machine: DebianMachine, unit: string): Promise<string> =>
  on(machine, `systemctl show --value --property=MainPID ${unit}`);

/** Runs a block with the machine's newest archive. The machines have no `curl`, so this one's joins their network. */
async function follow({ name, machine }: Host, text: string): Promise<string> {
  copy(`acme/hubs/${name}.example.com.tar`, machine, "own.tar");
  let out = "";
  for (const line of text.replace(/\S+\.tar/, "own.tar").split("\n"))
    out += line.startsWith("curl")
      ? await owner.run(`ip netns exec ${namespaceOf(name)} env no_proxy='*' ${line}`)
      : `${await on(machine, line)}\n`;
  return out;
}

/** A changed domain needs a restart, and anything else only a reload. Readings must then flow again. */
async function followOnFront(front: Host, text: string): Promise<void> {
  const former = await domainOf(front.machine);
  const out = await follow(front, text);
  const domain = await domainOf(front.machine);
  match(out, domain === former ? /Reloaded frond/ : /Restarted frond/);
  if (domain !== "") {
    const request = `frond --context acme --server tls://${front.name}.example.com:4222 request`;
    await officeSees(`${request} '$JS.hub.API.STREAM.NAMES' ''`, /READINGS/);
  }
  await assertFlows();
}

/** The server must run the installed executable, and not a replaced one. */
async function assertRuns({ machine }: Host, version: string): Promise<void> {
  equal(await on(machine, "dpkg-query --show frond"), `frond\t${version}`);
  const executable = await on(machine, `readlink /proc/${await mainPid(machine, "frond")}/exe`);
  equal(executable, "/usr/bin/frond-server");
}

async function assertFlows(): Promise<void> {
  for (const { name } of devices) await officeSees(LIST, new RegExp(`^${name} .*Online`, "m"));
  await sensors.nextReadings();
  await sensors.assertHubHasReadings();
}

/** The list has no problem, each device answers, and both fronts save a revocation. */
async function assertOfficeWorks(): Promise<void> {
  await assertFlows();
  const spare = `spare-${++spares}`;
  await office(`frond fleet issue acme ${spare}; frond fleet revoke acme ${spare}`);
  await office(`${LIST} forget ${spare}`);
  for (const { name } of devices)
    match(await office(`${LIST} request ${name} valve close`), /closed/);
  await officeSees(`${LIST} 2>&1 >/dev/null; echo "exit $?"`, /^exit 0$/);
}

async function serveBothPackages(old: string): Promise<void> {
  const next = NEW === VERSION ? PACKAGE : await renumbered(owner, NEW);
  await owner.run(`cd ${www}; cp '${old}' old.deb; cp '${next}' new.deb
    apt-ftparchive packages . | sed 's|^Filename: ./|Filename: |' >Packages`);
  await web.listen(namespaceOf("hub"));
  for (const machine of machines)
    await on(machine, "echo 'deb [trusted=yes] http://apt.example.com ./' >/etc/apt/sources.list");
}

async function startOldFleet(): Promise<void> {
  const old = await released(owner, OLD);
  await bootMachines(old);
  await serveBothPackages(old);
  const names = (hosts: readonly Host[]) =>
    hosts.map(({ name }) => `${name}.example.com`).join(" ");
  await office(`frond fleet create acme --hub ${names(members)} --front ${names(fronts)}`);
  for (const { machine } of members) {
    for (const path of ["usr/bin/nats-server", "nats-server"])
      copyFileSync(String(nats), join(machine.root, path));
    await on(machine, "systemctl disable --now frond");
  }
  for (const host of [...members, ...fronts]) await follow(host, "frond fleet install own.tar");
  await officeSees("frond fleet issue acme pump-8 pump-9", /Wrote 2 archives/);
  for (const { name, machine } of devices) {
    copy(`acme/devices/${name}.tar`, machine);
    await on(machine, `frond fleet install ${name}.tar`);
    await on(machine, "systemd-run --property=Restart=always frond reply valve closed");
  }
  sensors.start();
  await assertOfficeWorks();
}

const skip = cannotBoot() || (nats === null && "nats-server is missing");

describe("the update of a fleet with fronts", { skip, timeout: 2_400_000 }, () => {
  const [[first, second], [device]] = [fronts, devices];
  before(startOldFleet);
  after(async () => {
    await sensors.stop();
    web.close();
    owner.close();
    await removeMachines();
  });

  test("a new office and a new device work with the old fronts", async () => {
    for (const machine of [device.machine, hub]) await on(machine, UPGRADE);
    await assertRuns(device, NEW);
    equal(await on(hub, "dpkg-query --show frond"), `frond\t${NEW}`);
    await assertOfficeWorks();
    doesNotMatch(await office(CREATE), /warning/i);
  });

  test("one front updates, keeps the members' domain, and works beside an old one", async () => {
    await followOnFront(first, UPDATE_FRONT);
    await assertRuns(first, NEW);
    match(await domainOf(first.machine), /domain: hub/);
    await assertOfficeWorks();
  });

  test("an old front takes the new office's archive, and then updates", async () => {
    await office(CREATE);
    await followOnFront(second, INSTALL);
    await assertRuns(second, OLD);
    await followOnFront(second, UPDATE_FRONT);
    await assertRuns(second, NEW);
  });

  test("the members update in turn, and Frond's own unit stays off there", async () => {
    for (const member of members) {
      const pid = await mainPid(member.machine, "nats-server");
      await follow(member, UPDATE_MEMBER);
      notEqual(await mainPid(member.machine, "nats-server"), pid);
      equal(await mainPid(member.machine, "frond"), "0");
    }
    await assertOfficeWorks();
  });

  test("install restarts a front to open its monitoring port to a balancer, and to close it", async () => {
    const line = block("fleets/large-fleets", "http: ");
    const probe = `ip netns exec ${namespaceOf("hub")} curl -fs --noproxy '*' http://${addressOf(first.name)}:8222/healthz`;
    await office(`sed -i.before 's/^http: .*/${line}/' acme/front.conf; ${CREATE}`);
    match(await follow(first, INSTALL), /Restarted frond/);
    match(await owner.run(probe), /"ok"/);
    await office(`mv acme/front.conf.before acme/front.conf; ${CREATE}`);
    match(await follow(first, INSTALL), /Restarted frond/);
    // curl exits with 7 if the connection is refused.
    await rejects(owner.run(probe), { code: 7 });
  });

  test("the old office works with the new fronts", async () => {
    await on(hub, DOWNGRADE);
    equal(await on(hub, "dpkg-query --show frond"), `frond\t${OLD}`);
    await assertOfficeWorks();
  });

  test("the fronts take the old office's archives, and return to the old package", async () => {
    for (const front of fronts) {
      await office(CREATE);
      await followOnFront(front, INSTALL);
      await assertRuns(front, NEW);
      await on(front.machine, DOWNGRADE);
      await assertRuns(front, OLD);
      await assertOfficeWorks();
    }
    await on(device.machine, DOWNGRADE);
    await assertRuns(device, OLD);
    await assertFlows();
  });

  test("the stream has each reading that a device has acknowledged, once", async (t) => {
    await sensors.stop();
    const stored = await sensors.assertHubHasReadings();
    deepEqual(
      stored.filter((value, i) => stored.indexOf(value) !== i),
      [],
    );
    t.diagnostic(`${sensors.acknowledged.length} readings`);
  });
});
