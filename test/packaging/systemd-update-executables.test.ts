/**
 * Follows the recipe "Update Frond" from the previous release's real package through several updates, while a sensor
 * publishes on each device. The tests share the machines and run in order. `cp` stands in for the recipe's `scp`.
 * With `FROND_DEVICE_DEBIAN=13`, the device that meets the faults runs Debian 13. The other machines run Debian 12.
 */
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, existsSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directory } from "../../src/testing/servers/directory.ts";
import { seedsOf } from "../support/seeds.ts";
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
import { Sensors } from "./debian-sensors.ts";
import {
  BROKEN_LISTENER,
  BROKEN_UPDATER,
  changed,
  hasSameNode,
  NO_LINK,
  released,
  renumbered,
  withExecutableOf,
} from "./debian-variants.ts";
import { Owner } from "./signing.ts";
import { WebServer } from "./web-server.ts";

const RELEASED: Record<string, unknown> = JSON.parse(textOf("test/upgrade/release/releases.json"));
const OLD = Object.keys(RELEASED).findLast((release) => release !== VERSION) ?? "";
const UPDATED = `frond was updated from ${OLD} to ${VERSION}`;
const DEVICES = Object.entries({ "pump-1": device, "pump-2": sleeper });
const RECIPE =
  /^## Update Frond\n[^]*?^## /m.exec(textOf("docs/fleets/fleet-recipes.md"))?.[0] ?? "";
const ROLLBACK =
  /^### Withdraw a version\n[^]*?^```sh\n([^]*?)\n```/m.exec(
    textOf("docs/fleets/updates.md"),
  )?.[1] ?? "";
const DEBIAN = process.env["FROND_DEVICE_DEBIAN"] === "13" ? 13 : 12;
const PATIENCE = 900_000;
const CUT_AT = 10_000_000;
const PATCH_LIMIT = 4_000_000;
/** The file that appears on the device as each phase of an update begins, and the longest delay of a kill in it. */
const PHASES = [
  ["var/cache/frond-update/next", 500],
  ["var/lib/frond-update/root", 8000],
  ["usr/bin/frond-server.dpkg-new", 1000],
  ["var/lib/dpkg/tmp.ci", 6000],
  ["var/lib/frond-update/linked", 12_000],
] as const;

const [www, repository, owner] = [directory(), directory(), new Owner()];
const web = new WebServer(www);
const sensors = new Sensors(DEVICES.map(([name]) => name));
let requests = 0;
let [oldPackage, oldScript] = ["", ""];
/** The version of pump-1's package, and the one that its server reports. */
let [installed, running] = [OLD, OLD];

/** The recipe's block with these words. */
function step(words: string): string {
  const blocks = [...RECIPE.matchAll(/^```sh\n([^]*?)\n```/gm)];
  const text = blocks.find(([all]) => all.includes(words))?.[1];
  ok(text, `the recipe has no block with "${words}"`);
  return text;
}

async function publish(more = ""): Promise<void> {
  await owner.run(`${step("apt-repository")} --out ${repository} ${more}
    ${step("rsync").replace(/build\/apt\/ .*/, `${repository}/ ${www}/apt/`)}`);
}

/** Publishes a package that the test's end withdraws. */
async function publishFor(t: TestContext, file: Promise<string>): Promise<void> {
  await publish(await file);
  t.after(() => owner.run(`rm ${repository}/pool/frond_99_*`).then(() => publish()));
}

const downloads = (suffix: string) => web.sent.filter(({ path }) => path.endsWith(suffix));
const bytesOf = (parts: { bytes: number }[]) => parts.reduce((sum, { bytes }) => sum + bytes, 0);
const serverStarts = async () =>
  Number(await on(device, "journalctl --unit frond | grep -c 'Starting frond.service'"));
const serverPid = () => on(device, "systemctl show --value --property=MainPID frond");
const isOnline = (name: string, version: string) =>
  officeSees("frond --context acme fleet", new RegExp(`^${name} +${version} .*Online`, "m"));

/** The recipe's request to one device, with a new ID unless it is repeated. */
function request({ isRepeated = false, flags = "" } = {}): Promise<{ code: number; out: string }> {
  const [line = ""] = step("request pump-1").split("\n");
  if (!isRepeated) requests++;
  return hub.run(asOffice(line.replace(/--id \S+/, `--id try-${requests} ${flags}`)), PATIENCE);
}

async function assertInstalled(): Promise<void> {
  equal(await on(device, "dpkg --audit; dpkg-query --show frond"), `frond\t${installed}`);
  equal(await on(device, `readlink /proc/${await serverPid()}/exe`), "/usr/bin/frond-server");
  equal(existsSync(join(device.root, "var/lib/frond-update/frond.deb")), false);
  await isOnline("pump-1", running);
}

/** Resolves to the answer. */
async function assertUpdates(version: string, reported = VERSION): Promise<string> {
  const starts = await serverStarts();
  const { code, out } = await request();
  equal(code, 0, out);
  ok(out.split("\n").includes(`frond was updated from ${installed} to ${version}`), out);
  [installed, running] = [version, reported];
  await assertInstalled();
  equal(await serverStarts(), starts + 1);
  return out;
}

async function assertFails(cause: RegExp, isRepeated = false): Promise<void> {
  const { code, out } = await request({ isRepeated });
  equal(code, 1, out);
  ok(out.split("\n").includes(`frond stays at ${installed}: the update failed`), out);
  match(out, cause);
  await assertInstalled();
}

/** Starts an update, and kills and boots the device some time after this file has appeared on it. */
async function killDuringUpdate(file: string, delay = 0): Promise<void> {
  await request({ flags: "--no-wait" });
  await until(file, () => existsSync(join(device.root, file)));
  await sleep(delay);
  await device.kill();
  await device.boot();
}

/** Shortens the five minutes for which the updater waits for a link. */
function hurry(t: TestContext): void {
  const file = join(device.root, "usr/local/bin/sleep");
  // The pauses stay during a restart, or the rollback would begin before the new version has started.
  const script = `#!/bin/sh
[ "$1" != 5 ] || [ -n "$(systemctl list-jobs --no-legend frond.service)" ] || exit 0
exec /bin/sleep "$@"
`;
  writeFileSync(file, script, { mode: 0o755 });
  t.after(() => rmSync(file));
}

async function assertUndisturbed(cause: RegExp): Promise<void> {
  const pid = await serverPid();
  await assertFails(cause);
  equal(await serverPid(), pid);
}

async function assertFleetRuns(version: string): Promise<void> {
  const info = await on(
    hub,
    "head -n 1 </dev/tcp/127.0.0.1/4222; /proc/$(pgrep -ou frond)/exe --version",
  );
  match(info, new RegExp(`"tls_required":true.*frond-server: v${version}`, "s"));
  for (const [name] of DEVICES) await isOnline(name, version);
}

/** The fleet as the manual of the old release sets it up, with that release's maintenance script. */
async function startOldFleet(): Promise<void> {
  const file = (oldPackage = await released(owner, OLD));
  device.debian = DEBIAN;
  await bootMachines(file, device);
  match(await on(device, "cat /etc/debian_version"), new RegExp(`^${DEBIAN}\\.`));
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
  oldScript = await on(device, "cat /etc/frond/maintenance.sh");
  await on(device, "systemctl enable --now frond-maintenance@pump-1");
  sensors.start();
}

async function addSource(machine: DebianMachine): Promise<void> {
  cpSync(join(www, "apt/setup"), join(machine.root, "setup"), { recursive: true });
  await on(machine, step("frond.sources"));
}

describe("the recipe that updates Frond", { skip: cannotBoot(DEBIAN), timeout: 3_600_000 }, () => {
  before(startOldFleet);
  after(async () => {
    await sensors.stop();
    web.close();
    owner.close();
    await removeMachines();
  });

  test("one device keeps its old script, and the other gets the new one", async () => {
    await owner.run(step("--quick-generate-key"));
    await publish();
    for (const machine of machines) await addSource(machine);
    await on(sleeper, step("maintenance.sh").replaceAll("pump-1", "pump-2"));
    await sleeper.shutDown();
  });

  test("the old updater rolls back a version that cannot link, also after a kill", async (t) => {
    hurry(t);
    await publishFor(t, changed(owner, NO_LINK));
    await killDuringUpdate("var/lib/frond-update/failures");
    await assertFails(new RegExp(`frond 99 has no link to the hub: reinstalling ${OLD}`), true);
  });

  test("one device updates, and has downloaded only Frond, once", async () => {
    web.sent.length = 0;
    // The list follows only a request that is done. It exits with 1 for the sleeping device.
    const { out } = await hub.run(asOffice(step("request pump-1")), PATIENCE);
    ok(out.split("\n").includes(UPDATED), out);
    match(out, new RegExp(`^pump-1 +${VERSION} `, "m"));
    deepEqual(
      web.sent.filter(({ path }) => !path.startsWith("/apt/")),
      [],
    );
    equal(bytesOf(downloads(".deb")), statSync(PACKAGE).size);
    [installed, running] = [VERSION, VERSION];
    await assertInstalled();
    equal(await on(device, "cat /etc/frond/maintenance.sh"), oldScript);
  });

  test("a device that was asleep updates when it returns", async () => {
    await office(step("request '*'"));
    await officeSees(step("fleet result"), /1 done, 1 waiting/);
    await sleeper.boot();
    const { code, out } = await hub.run(asOffice(`${step("fleet result")} --wait`), PATIENCE);
    equal(code, 0, out);
    match(out, new RegExp(`^pump-2 +done +${UPDATED}\\b`, "m"));
    await isOnline("pump-2", VERSION);
  });

  test("the hub updates last, and keeps its configuration", async () => {
    await on(hub, step("--only-upgrade"));
    await assertFleetRuns(VERSION);
  });

  test("the fleet returns to the previous release, and its devices keep their backlog", async () => {
    await owner.run(`rm ${repository}/pool/frond_${VERSION}_*`);
    await publish(oldPackage);
    await on(hub, "systemctl stop frond");
    await sensors.nextReadings();
    // One device installs a copy of the package, as for a version that was never published.
    await on(sleeper, ROLLBACK.replace("frond=VERSION", "./frond.deb"));
    for (const machine of [device, hub]) await on(machine, ROLLBACK.replace("VERSION", OLD));
    [installed, running] = [OLD, OLD];
    await assertFleetRuns(OLD);
    await sensors.nextReadings();
    await sensors.assertHubHasReadings();
    const { code, out } = await request();
    equal(code, 0, out);
    match(out, new RegExp(`^frond stays at ${OLD}: the repository has no newer version$`, "m"));
  });

  test("the fleet updates again after its rollback", async () => {
    await publish();
    await assertUpdates(VERSION);
    const again = step("request pump-1").split("\n")[0]?.replace("pump-1", "pump-2") ?? "";
    const { out } = await hub.run(asOffice(again.replace(/--id \S+/, "--id again")), PATIENCE);
    ok(out.split("\n").includes(UPDATED), out);
    await on(hub, step("--only-upgrade"));
    await assertFleetRuns(VERSION);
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

  test("the server's user can make the report", async () => {
    const out = await office("frond --context acme fleet request pump-1 maintenance.report");
    match(
      out,
      /== frond links\n.*Up for.*== frond doctor\n.*server\.conf: (nothing found|0 errors)/s,
    );
  });

  test("maintenance.update still reads every source", async () => {
    web.sent.length = 0;
    await office("frond --context acme fleet request pump-1 maintenance.update");
    ok(web.sent.some(({ path }) => path.startsWith("/debian/")));
  });

  test("a nearly full disk fails the request before the download", async (t) => {
    const other = (await hasSameNode(owner, oldPackage)) ? oldPackage : PACKAGE;
    await publish(await withExecutableOf(owner, other, `${VERSION}.1`));
    // Without the base of a patch, the next tests download the whole package.
    await on(device, "rm /var/cache/frond-update/base.deb");
    web.sent.length = 0;
    await device.setFreeSpace(200);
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
    await assertUndisturbed(DEBIAN === 13 ? /Missing key/ : /NO_PUBKEY/);
  });

  test("a cut download fails the request", async (t) => {
    web.cutAt = CUT_AT;
    t.after(() => void (web.cutAt = Infinity));
    await assertUndisturbed(/Failed to fetch/);
  });

  test("a disk that fills while dpkg unpacks fails the request", async (t) => {
    const hook = "/etc/apt/apt.conf.d/fill";
    const fill = "fallocate -l $(($(df -k --output=avail / | tail -n 1) - 50000))K /filler";
    writeFileSync(join(device.root, hook), `DPkg::Pre-Invoke { "${fill}"; };\n`);
    t.after(() => on(device, `rm -f ${hook} /filler`));
    await assertUndisturbed(/No space left on device/);
  });

  test("the new updater has downloaded the whole package once", async (t) => {
    await assertUpdates(`${VERSION}.1`, (await hasSameNode(owner, oldPackage)) ? OLD : VERSION);
    const { size } = statSync(PACKAGE);
    const bytes = bytesOf(downloads(".deb"));
    ok(Math.abs(bytes - size) < CUT_AT / 2, `${bytes} bytes`);
    t.diagnostic(`package: ${size} bytes`);
    // debootstrap leaves Debian's own packages in apt's cache.
    const copies =
      "find /var -name 'frond*.deb' -o -name '*.deb' ! -path '/var/cache/apt/archives/*'";
    equal(await on(device, copies), "/var/cache/frond-update/base.deb");
  });

  test("the next update downloads only a patch", async (t) => {
    await publish(await renumbered(owner, `${VERSION}.2`));
    web.sent.length = 0;
    match(await assertUpdates(`${VERSION}.2`), /^downloaded a patch of \d\.\d MB$/m);
    ok(bytesOf(web.sent) <= PATCH_LIMIT, JSON.stringify(web.sent));
    t.diagnostic(JSON.stringify(web.sent));
  });

  test("a package with a broken updater is rolled back, also after a kill", async (t) => {
    await publishFor(t, changed(owner, BROKEN_UPDATER));
    await killDuringUpdate("usr/lib/frond/broken");
    await assertFails(/frond 99 has a broken updater: reinstalling/, true);
  });

  test("a version that links but cannot answer requests is rolled back", async (t) => {
    await publishFor(t, changed(owner, BROKEN_LISTENER));
    await assertFails(/frond 99 does not answer maintenance requests: reinstalling/);
  });

  test("under a policy-rc.d, a version that cannot link is rolled back, and a good one runs", async (t) => {
    const policy = join(device.root, "usr/sbin/policy-rc.d");
    writeFileSync(policy, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
    t.after(() => rmSync(policy));
    await t.test("the bad version", async (inner) => {
      hurry(inner);
      await publishFor(inner, changed(owner, NO_LINK));
      const pid = await serverPid();
      await assertFails(/frond 99 has no link to the hub: reinstalling/);
      notEqual(await serverPid(), pid);
    });
    await publish(await renumbered(owner, `${VERSION}.3`));
    await assertUpdates(`${VERSION}.3`);
  });

  for (const seed of seedsOf(PHASES.length)) {
    test(`an update finishes after a kill, with seed ${seed}`, async (t) => {
      const [file, longest] = PHASES[seed % PHASES.length] ?? PHASES[0];
      const delay =
        (createHash("sha256").update(`${seed}`).digest().readUInt16BE() / 65_536) * longest;
      const version = `${VERSION}.4.${seed}`;
      await owner.run(
        `find ${repository}/pool ${www}/apt/pool -type f ! -name 'frond_${installed}_*' -delete`,
      );
      await publish(await renumbered(owner, version));
      if (seed % 2 === 1) await on(device, "rm /var/cache/frond-update/base.deb");
      await killDuringUpdate(file, delay);
      const { code, out } = await request({ isRepeated: true });
      equal(code, 0, out);
      installed = version;
      await assertInstalled();
      t.diagnostic(`killed ${Math.round(delay)} ms after ${file}: ${out.split("\n").at(-1)}`);
    });
  }

  test("the hub has every reading that a device has acknowledged", async (t) => {
    await sensors.stop();
    await sensors.assertHubHasReadings();
    t.diagnostic(`${sensors.acknowledged.length} readings`);
  });
});
