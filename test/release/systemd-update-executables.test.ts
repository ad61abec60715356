/**
 * Follows the recipe "Update Frond" from the real package of 0.8.0, while a sensor publishes on each
 * device. The tests share the machines and run in order. `cp` stands in for the recipe's `scp`.
 */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../support/until.ts";
import {
  asOffice,
  bootMachines,
  clone as sleeper,
  copy,
  device,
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
import { Owner } from "./signing.ts";
import { WebServer } from "./web-server.ts";

const OLD = "0.8.0";
const UPDATED = `frond was updated from ${OLD} to ${VERSION}`;
const DEVICES = Object.entries({ "pump-1": device, "pump-2": sleeper });
const RECIPE = /^## Update Frond\n[^]*?^## /m.exec(textOf("docs/fleet-recipes.md"))?.[0] ?? "";
const PATIENCE = 900_000;
const CUT_AT = 10_000_000;

const [www, owner] = [directory(), new Owner()];
const web = new WebServer(www);
const acknowledged: string[] = [];
const sensing = new AbortController();
let sensors: Promise<void>[] = [];
let requests = 0;

/** The recipe's block with these words. */
function step(words: string): string {
  const blocks = [...RECIPE.matchAll(/^```sh\n([^]*?)\n```/gm)];
  const text = blocks.find(([all]) => all.includes(words))?.[1];
  ok(text, `the recipe has no block with "${words}"`);
  return text;
}

const publish = (more = "") => owner.run(`${step("apt-repository")} --out ${www}/apt ${more}`);
const serverPid = () => on(device, "systemctl show --value --property=MainPID frond");
const isOnline = (name: string, version: string) =>
  officeSees("frond --context acme fleet", new RegExp(`^${name} +${version} .*Online`, "m"));

/** The recipe's request to one device, with a new ID. */
function request(): Promise<{ code: number; out: string }> {
  const [line = ""] = step("request pump-1").split("\n");
  return hub.run(asOffice(line.replace(/--id \S+/, `--id try-${++requests}`)), PATIENCE);
}

async function assertFails(cause: RegExp): Promise<void> {
  const { code, out } = await request();
  equal(code, 1, out);
  match(out, new RegExp(`^frond stays at ${OLD}: the update failed`, "m"));
  match(out, cause);
  equal(await on(device, "dpkg --audit; dpkg-query --show frond"), `frond\t${OLD}`);
  await isOnline("pump-1", OLD);
}

async function assertUndisturbed(cause: RegExp): Promise<void> {
  const pid = await serverPid();
  await assertFails(cause);
  equal(await serverPid(), pid);
}

async function sense(name: string): Promise<void> {
  for (let n = 0; !sensing.signal.aborted; n++, await sleep(200)) {
    const value = `${name}-reading-${n}`;
    const words = `netns exec ${namespaceOf(name)} mosquitto_pub -d -q 1 -t tank/level -m ${value}`;
    const log = await new Promise<string>((resolve) =>
      execFile("ip", words.split(" "), { timeout: 30_000 }, (_, out) => resolve(out)),
    );
    if (log.includes("received PUBACK")) acknowledged.push(value);
  }
}

/** The fleet as the manual of the old release sets it up, with that release's maintenance script. */
async function startOldFleet(): Promise<void> {
  const file = (await owner.run(`node scripts/released-package.mjs ${OLD}`)).split("\n")[0] ?? "";
  await bootMachines(file, device);
  await web.listen(namespaceOf("hub"));
  // This stands in for Debian's own repository.
  await owner.run(`mkdir ${www}/debian; touch ${www}/debian/Packages`);
  for (const machine of machines)
    await on(
      machine,
      "echo 'deb [trusted=yes] http://hub.example.com/debian ./' >/etc/apt/sources.list",
    );
  await office("frond fleet create acme --hub hub.example.com");
  copy("acme/hubs/hub.example.com.tar", hub);
  await on(hub, "frond fleet install hub.example.com.tar");
  await office("frond fleet issue acme pump-1 pump-2");
  for (const [name, machine] of DEVICES) {
    copy(`acme/devices/${name}.tar`, machine);
    await on(machine, `frond fleet install ${name}.tar`);
  }
  // The other device has no maintenance unit yet.
  await owner.run(`cd '${join(file, "../examples/fleet")}'
    cp maintenance.sh '${device.root}/etc/frond'
    cp frond-maintenance@.service '${device.root}/etc/systemd/system'`);
  await on(device, "systemctl enable --now frond-maintenance@pump-1");
  sensors = DEVICES.map(([name]) => sense(name));
}

async function addSource(machine: DebianMachine): Promise<void> {
  cpSync(join(www, "apt/setup"), join(machine.root, "setup"), { recursive: true });
  await on(machine, step("frond.sources"));
}

/** This build under a higher version. Its server takes readings, but looks for the hub on the device. */
async function packageWithoutLink(): Promise<string> {
  const dir = directory();
  await owner.run(`cd ${dir}; dpkg-deb --raw-extract '${PACKAGE}' root
    sed -i 's/^Version: .*/Version: 99/' root/DEBIAN/control
    echo '127.0.0.1 hub.example.com' >root/usr/lib/frond/hosts
    sed -i '/^User=/a BindReadOnlyPaths=/usr/lib/frond/hosts:/etc/hosts' root/usr/lib/systemd/system/frond.service
    dpkg-deb -Zgzip -z1 --build root broken.deb; rm -r root`);
  return join(dir, "broken.deb");
}

describe("the recipe that updates Frond", { skip: cannotBoot(), timeout: 2_400_000 }, () => {
  before(startOldFleet);
  after(async () => {
    sensing.abort();
    await Promise.all(sensors);
    web.close();
    owner.close();
    await removeMachines();
  });

  test("a device refuses the request until it is prepared", async () => {
    const { code, out } = await request();
    equal(code, 1, out);
    match(out, /^use maintenance\.report/m);
    await owner.run(step("--quick-generate-key"));
    await publish();
    for (const machine of machines) await addSource(machine);
    for (const [name, machine] of DEVICES)
      await on(machine, step("maintenance.sh").replaceAll("pump-1", name));
    await sleeper.shutDown();
    web.sent.length = 0;
  });

  test("a nearly full disk fails the request before the download", async (t) => {
    await device.setFreeSpace(300);
    t.after(() => device.setFreeSpace(1000));
    await assertUndisturbed(/not enough disk space/);
    deepEqual(
      web.sent.filter(({ path }) => path.endsWith(".deb")),
      [],
    );
  });

  test("a wrong signature fails the request, although the device has a valid index", async (t) => {
    await owner.run("gpg --quick-generate-key Stranger ed25519 sign never");
    await publish("--key Stranger");
    t.after(() => publish());
    await assertUndisturbed(/NO_PUBKEY/);
  });

  test("a cut download fails the request", async (t) => {
    web.cutAt = CUT_AT;
    t.after(() => void (web.cutAt = Infinity));
    await assertUndisturbed(/Failed to fetch/);
  });

  test("a disk that fills while dpkg unpacks fails the request", async (t) => {
    const hook = "/etc/apt/apt.conf.d/fill";
    const fill = "fallocate -l $(($(df -k --output=avail / | tail -n 1) - 100000))K /filler";
    writeFileSync(join(device.root, hook), `DPkg::Pre-Invoke { "${fill}"; };\n`);
    t.after(() => on(device, `rm -f ${hook} /filler`));
    await assertUndisturbed(/No space left on device/);
  });

  test("a version that cannot link is rolled back", async (t) => {
    await publish(await packageWithoutLink());
    t.after(() => owner.run(`rm ${www}/apt/pool/frond_99_*`).then(() => publish()));
    await assertFails(new RegExp(`frond 99 has no link to the hub: reinstalling ${OLD}`));
  });

  test("one device updates, and has downloaded only Frond, once", async (t) => {
    // The list follows only a request that is done. It exits with 1 for the sleeping device.
    const { out } = await hub.run(asOffice(step("request pump-1")), PATIENCE);
    ok(out.split("\n").includes(UPDATED), out);
    match(out, new RegExp(`^pump-1 +${VERSION} `, "m"));
    deepEqual(
      web.sent.filter(({ path }) => !path.startsWith("/apt/")),
      [],
    );
    const parts = web.sent.filter(({ path }) => path.includes(`frond_${VERSION}_`));
    const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
    ok(bytes < statSync(PACKAGE).size + CUT_AT / 2, `${bytes} bytes`);
    const index = web.sent.filter(({ path }) => path.includes("/dists/")).slice(-2);
    t.diagnostic(`package: ${bytes} bytes, index: ${JSON.stringify(index)}`);
    equal(await on(device, "find /var -name 'frond*.deb'"), "");
  });

  test("a device that was asleep updates when it returns", async () => {
    await office(step("request '*'"));
    await officeSees(step("fleet result"), /1 done, 1 waiting/);
    await sleeper.boot();
    const { code, out } = await hub.run(asOffice(`${step("fleet result")} --wait`), PATIENCE);
    equal(code, 0, out);
    match(out, new RegExp(`^pump-2 +done +${UPDATED}$`, "m"));
    await isOnline("pump-2", VERSION);
  });

  test("the hub updates last, and keeps its configuration", async () => {
    await on(hub, step("--only-upgrade"));
    const info = await on(
      hub,
      "head -n 1 </dev/tcp/127.0.0.1/4222; /proc/$(pgrep -ou frond)/exe --version",
    );
    match(info, new RegExp(`"tls_required":true.*frond-server: v${VERSION}`, "s"));
    for (const [name] of DEVICES) await isOnline(name, VERSION);
  });

  test("the maintenance unit leaves the old executable, and finds no newer version", async () => {
    const executable =
      "readlink /proc/$(systemctl show --value --property=MainPID frond-maintenance@pump-1)/exe";
    await until(
      "the listener's restart",
      async () => (await device.run(`sleep 1; ${executable}`)).out === "/usr/bin/frond-server",
    );
    const { code, out } = await request();
    equal(code, 0, out);
    match(out, new RegExp(`^frond stays at ${VERSION}: the repository has no newer version$`, "m"));
  });

  test("maintenance.update still reads every source", async () => {
    web.sent.length = 0;
    await office("frond --context acme fleet request pump-1 maintenance.update");
    ok(web.sent.some(({ path }) => path.startsWith("/debian/")));
  });

  test("the hub has every reading that a device has acknowledged", async (t) => {
    sensing.abort();
    await Promise.all(sensors);
    for (const [name] of DEVICES) ok(acknowledged.some((value) => value.startsWith(name)));
    let missing = acknowledged;
    await until(
      () => `the readings ${missing.join(" ")}`,
      async () => {
        const values = await office(
          "frond --context acme fleet readings '*' --csv | grep -o 'pump-.-reading-[0-9]*'",
        );
        const stored = new Set(values.split("\n"));
        missing = acknowledged.filter((value) => !stored.has(value));
        return missing.length === 0;
      },
    );
    t.diagnostic(`${acknowledged.length} readings`);
  });
});
