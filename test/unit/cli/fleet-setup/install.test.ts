/** The plan of an installation, its checks, and its undoing. `packaging/systemd-fleet-executables` has the real unit. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { mapPaths } from "../../../../src/config/path-options.ts";
import { OPTIONS } from "../../../../src/config/tables/schema.ts";
import {
  type Archive,
  DEVICE_CONF,
  DEVICE_CREDS,
  SERVER_CONF,
} from "../../../../src/office/setup/archive.ts";
import { checkInstall, type Service } from "../../../../src/office/setup/install/install.ts";
import { Layout } from "../../../../src/office/setup/install/layout.ts";
import type { LoginTrial } from "../../../../src/office/setup/install/logins.ts";
import { MachineConfig } from "../../../../src/office/setup/install/machine-config.ts";
import { planInstall } from "../../../../src/office/setup/install/plan.ts";
import { recover } from "../../../../src/office/setup/install/replacement.ts";
import { lostRevocations } from "../../../../src/office/setup/install/revocations.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Desk } from "../frond-helpers.ts";
import { filesIn, install, later, PORTS, TestOffice } from "./office.ts";

const office = new TestOffice();
const hub = await office.create();
const [device, neighbour] = [office.device(), office.device("pump-2")];
const rekeyedHub = later(await office.create({ authority: 2 }), { [SERVER_CONF]: "debug: true" });
const rekeyedDevice = later(office.device(), {
  [SERVER_CONF]: "debug: true",
  [DEVICE_CREDS]: "new",
});
const foreignHub = await new TestOffice().create();

/** A folder with an installed archive, or with a `server.conf` that was written by hand. */
async function machineWith(present: Archive | string): Promise<string> {
  const dir = directory();
  if (typeof present === "string") fs.writeFileSync(join(dir, SERVER_CONF), present);
  else await install(dir, present);
  return dir;
}

function serviceThat(
  does: "starts" | "fails",
  state: Service["state"] = "running",
): Service & { calls: string[] } {
  const calls: string[] = [];
  return {
    state,
    calls,
    start: async () => (does === "starts" ? "started" : Promise.reject(new Error("no start"))),
    enable: () => void calls.push("enable"),
    undo: async (_, mustRun) => void calls.push(mustRun ? "undo and run" : "undo"),
  };
}

const withTls = (cert: string, key: string) =>
  later(hub, {
    [SERVER_CONF]: `websocket { port: -1, tls { cert_file: ${cert}, key_file: ${key} } }`,
  });

for (const [what, present, archive, reason] of [
  ["another device", neighbour, device, /has the device pump-2/],
  [
    "the same name in another account",
    device,
    { ...device, manifest: { ...device.manifest, account: "A" } },
    /has the device pump-1/,
  ],
  ["another fleet's hub", hub, foreignHub, /Each fleet needs its own hub/],
  ["a hand-made device", "leafnodes { remotes: [{ url: $HUB }] }", device, /another device/],
  ["a hand-made device in JSON", '{ "leafnodes": { "remotes": [] } }', device, /another device/],
  ["a hand-made hub with a BOM", "\uFEFFLEAF =\r\n{ port: 1 }", hub, /another device or hub/],
  ["an include", "include links.conf", device, /another device/],
  ["a missing file", hub, withTls("own.pem", "hub-key.pem"), /needs .*own.pem/],
  ["a certificate with another key", hub, withTls("ca.pem", "hub-key.pem"), /does not match/],
] as const)
  test(`${what} needs --force, and nothing is written without it`, async () => {
    const dir = await machineWith(present);
    const before = filesIn(dir);
    await rejects(install(dir, archive), reason);
    deepEqual(filesIn(dir), before);
    await install(dir, archive, { force: true });
    equal(planInstall(archive, new Layout(dir)).changes.size, 0);
  });

const pushed = later(device, { [DEVICE_CONF]: "# serial: 7" });

for (const [what, present, archive, goesBack, changed] of [
  ["the same archive", device, device, false, []],
  ["an older archive", rekeyedHub, hub, false, []],
  ["an older archive with --force for a hub that is down", rekeyedHub, hub, true, [SERVER_CONF]],
  [
    "a new login after a push",
    pushed,
    later(device, { [DEVICE_CREDS]: "new" }),
    true,
    [DEVICE_CREDS, "archive.json"],
  ],
  [
    "a first installation",
    "port: 1 # leafnodes {",
    device,
    false,
    [...Object.keys(device.files), "archive.json"],
  ],
] as const)
  test(`the plan for ${what}`, async () => {
    const plan = planInstall(archive, new Layout(await machineWith(present)), goesBack);
    deepEqual([[...plan.changes.keys()], plan.occupant, plan.refusals], [changed, null, []]);
  });

test("a file that only the machine has is accepted", async () => {
  const dir = await machineWith(hub);
  fs.copyFileSync(join(dir, "hub.pem"), join(dir, "own.pem"));
  equal(await install(dir, withTls("own.pem", "hub-key.pem")), "");
});

test("a file that a container may mount causes a warning, and stops only a unit that runs", async () => {
  const mounted = withTls("/run/secrets/absent.pem", "hub-key.pem");
  const missing = /needs \/run\/secrets\/absent.pem/;
  for (const service of [null, serviceThat("starts", "stopped"), serviceThat("starts", "offline")])
    match(await install(await machineWith(hub), mounted, { service }), missing);
  await rejects(
    install(await machineWith(hub), mounted, { service: serviceThat("starts") }),
    missing,
  );
  const mismatch = "mqtt { port: -1, tls { cert_file: ca.pem, key_file: hub-key.pem } }";
  await rejects(
    install(directory(), later(mounted, { [SERVER_CONF]: mismatch })),
    /does not match/,
  );
});

test("a renewal needs no second --force for a file that is mounted into the folder", async () => {
  const [dir, archive] = [directory(), withTls("own.pem", "hub-key.pem")];
  await install(dir, archive, { force: true });
  match(await install(dir, later(archive, { "hub.pem": "" })), /needs .*own.pem/);
});

test("a login with a container's file is not tried", async () => {
  const text = device.files[DEVICE_CONF]?.replace('"ca.pem"', '"/run/secrets/absent.pem"') ?? "";
  const { manifest, files } = later(device);
  const archive = { manifest, files: { ...files, [DEVICE_CONF]: text } };
  const machine = {
    layout: new Layout(await machineWith(device)),
    service: null,
    tryLogins: () => Promise.reject(new Error("tried")),
    warn: () => {},
  };
  deepEqual((await checkInstall(machine, archive, false)).logins, []);
});

const accountWith = (revocations: object): string =>
  `resolver_preload { A: "e30.${Buffer.from(JSON.stringify({ sub: "A", name: "acme", nats: { revocations } })).toString("base64url")}.c2ln" }`;

for (const [installed, next, isLost] of [
  [{ U: 200 }, { U: 100 }, true],
  [{ U: 200 }, { "*": 100 }, true],
  [{ "*": 200 }, { "*": 100, U: 300 }, true],
  [{ U: 200 }, { U: 200 }, false],
  [{ U: 200 }, { U: 300 }, false],
  [{ U: 200 }, { U: 100, "*": 200 }, false],
] as const)
  test(`the revocations ${JSON.stringify(next)} ${isLost ? "may not" : "may"} replace ${JSON.stringify(installed)}`, () =>
    equal(
      lostRevocations(accountWith(installed), accountWith(next), "acme").length,
      Number(isLost),
    ));

test("a restored office cannot undo a revocation, and the printed command adds it", async (t) => {
  const [own, backup] = [new TestOffice(), directory()];
  const frond = async (line = "") => (await new Desk(t).run(line.split(" "), own.env)).out;
  await own.create();
  fs.cpSync(own.home, backup, { recursive: true });
  await frond("auth user add stolen acme");
  match(
    await frond("auth user revoke stolen acme"),
    /until you run "frond fleet create .*acme".*fleet install/,
  );
  const dir = await machineWith(await own.create());
  fs.rmSync(own.home, { recursive: true });
  fs.cpSync(backup, own.home, { recursive: true });
  const refusal = await install(dir, await own.create()).catch(String);
  match(refusal, /nothing was installed/);
  await frond(/auth user revoke.*/.exec(refusal)?.[0]);
  equal(await install(dir, await own.create()), "");
});

test("a unit's new port must be free, and a folder gets a warning", async (t) => {
  const installed = await machineWith(device);
  const broker = createServer().listen(PORTS.deviceMqttPort);
  t.after(() => broker.close());
  await once(broker, "listening");
  const advice = /--device-mqtt-port.*Beside Mosquitto/;
  await Promise.all([
    rejects(
      install(await machineWith("port: 1"), device, { service: serviceThat("starts") }),
      advice,
    ),
    rejects(install(installed, device, { service: serviceThat("starts", "stopped") }), advice),
  ]);
  match(await install(directory(), device), advice);
  equal(await install(installed, device, { service: serviceThat("starts") }), "");
});

for (const [old, next, isInstalled] of [
  ["accepted", ["accepted"], true],
  ["accepted", ["refused", "refused"], false],
  ["accepted", ["unanswered", "unanswered"], false],
  ["accepted", ["refused", "accepted"], true],
  ["unanswered", ["unanswered"], true],
  ["refused", ["refused"], true],
] as const)
  test(`the old login is ${old}, and the new one ${next.join(", then ")}`, async () => {
    const [dir, outcomes] = [await machineWith(device), [...next]];
    const tryLogins: LoginTrial = async ({ read }) => [
      {
        outcome: (read(DEVICE_CREDS)?.includes("new") && outcomes.shift()) || old,
        address: "",
        reason: "",
      },
    ];
    const result = install(dir, rekeyedDevice, { tryLogins });
    await (isInstalled ? result : rejects(result, /The installed login works/));
    equal(filesIn(dir)[DEVICE_CREDS]?.includes("new"), isInstalled);
  });

test("a failed start restores each file and enables nothing, also with --force", async () => {
  for (const [present, archive] of [
    [hub, rekeyedHub],
    [neighbour, rekeyedDevice],
    ["port: 1", device],
  ] as const) {
    const [dir, service] = [await machineWith(present), serviceThat("fails")];
    const before = filesIn(dir);
    await rejects(
      install(dir, archive, { service, force: true }),
      /nothing was installed: no start/,
    );
    deepEqual([filesIn(dir), service.calls], [before, ["undo"]]);
  }
});

/** The options of a server that starts in the folder, with the content of each file in place of its path. */
function effective(dir: string): unknown {
  const { loaded, read } = new MachineConfig(new Layout(dir));
  ok(loaded);
  return mapPaths({ schema: OPTIONS }, loaded.options, ({ path, use }) =>
    use === "input" ? String(read(path)) : path,
  );
}

for (const [old, next] of [
  [hub, rekeyedHub],
  [device, rekeyedDevice],
] as const)
  test(`a ${old.manifest.kind} has its old or its new configuration at each step of an installation and its undoing`, async (t) => {
    const dir = await machineWith(old);
    const states = [effective(dir), effective(await machineWith(next))];
    const images: string[] = [];
    const { renameSync } = fs;
    const { mock } = t.mock.method(fs, "renameSync", (from: string, to: string) => {
      images.push(directory());
      fs.cpSync(dir, images.at(-1) ?? "", { recursive: true });
      renameSync(from, to);
    });
    await rejects(install(dir, next, { service: serviceThat("fails") }));
    mock.restore();
    const found = images.map((image) =>
      states.findIndex((state) => isDeepStrictEqual(effective(image), state)),
    );
    match(found.join(""), /^0+1+0+$/);
    const switched = found.indexOf(1);
    const [interim = "", unproven = ""] = images.slice(switched - 1);
    await install(interim, next);
    deepEqual(effective(interim), states[1]);
    const service = serviceThat("fails", "stopped");
    await rejects(install(unproven, next, { service }));
    deepEqual([effective(unproven), service.calls], [states[0], ["undo and run"]]);
  });

test("the interim files of version 1 are put back", async () => {
  const dir = await machineWith(
    '# Interim file, version 1. Repeat "frond fleet install", which was interrupted.\n',
  );
  const layout = new Layout(dir);
  layout.write(".previous/server.conf", "a");
  layout.write("config/.previous/device.conf", "b");
  recover(layout);
  deepEqual(
    [SERVER_CONF, DEVICE_CONF].map((name) => String(layout.read(name))),
    ["a", "b"],
  );
});
