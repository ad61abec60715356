/**
 * Revokes and replaces devices of a fleet that the previous release's package has created, under a real systemd. The tests
 * share the machines and run in order. The devices keep that release, and the office is a user on the hub's machine.
 */
import { equal, match } from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import {
  bootMachines,
  clone as successor,
  copy,
  device as stolen,
  hub,
  office,
  officeSees,
  on,
  PACKAGE,
  removeMachines,
  textOf,
} from "./debian-fleet.ts";
import { cannotBoot, type DebianMachine } from "./debian-machine.ts";
import { PREVIOUS_RELEASE, ROOT } from "../upgrade/release/releases.ts";

const RECIPE = /^## Replace a lost device\n[^]*?^## /m.exec(
  textOf("docs/fleets/fleet-recipes.md"),
)?.[0];
const lineWith = (words: string): string =>
  RECIPE?.split("\n").find((line) => line.includes(words)) ?? "false";
const SAVED = "/var/lib/frond/saved-revocations.json";
const LIST = "frond --context acme fleet";

function installHub(): Promise<string> {
  copy("acme/hubs/hub.example.com.tar", hub);
  return on(hub, lineWith("fleet install"));
}

function installDevice(machine: DebianMachine): Promise<string> {
  copy("acme/devices/pump-1.tar", machine);
  return on(machine, "frond fleet install pump-1.tar");
}

async function isAdmitted(machine: DebianMachine): Promise<boolean> {
  const { code, out } = await machine.run("frond doctor --require-login -c /etc/frond/server.conf");
  if (code !== 0) match(out, /rejected|revoked/);
  return code === 0;
}

/** The previous release's package is `/frond.deb`. */
const changeHubTo = (file: string): Promise<string> =>
  on(hub, `dpkg --force-confold --install ${file}; systemctl restart frond`);

describe("an earlier fleet under systemd", { skip: cannotBoot(), timeout: 2_400_000 }, () => {
  before(async () => {
    const script = join(ROOT, "scripts/package/released-package.mjs");
    const { stdout } = await promisify(execFile)(process.execPath, [script, PREVIOUS_RELEASE]);
    await bootMachines(stdout.trim());
    copyFileSync(PACKAGE, join(hub.root, "new.deb"));
    await office("frond fleet create acme --hub hub.example.com");
    await installHub();
    await office("frond fleet issue acme pump-1");
    await installDevice(stolen);
    await changeHubTo("/new.deb");
    await officeSees(LIST, /1 online/);
  });
  after(removeMachines);

  test("the recipe locks the device out, also after a kill, and its successor sends readings", async () => {
    await office("mkdir backup; cp -a acme .local backup");
    match(await office(lineWith("fleet revoke")), /^Revoked pump-1/);
    await officeSees(LIST, /^pump-1 .*Offline/m);
    equal(await on(hub, `stat --format='%U %a' ${SAVED}`), "frond 600");
    await hub.kill();
    await hub.boot();
    equal(await isAdmitted(stolen), false);
    await office(lineWith("--replace"));
    match(await installDevice(successor), /accepted pump-1/);
    await on(successor, "frond pub tank.level 4.2");
    await officeSees(`${LIST} readings pump-1`, /tank\.level.*4\.2/);
    equal(await isAdmitted(stolen), false);
  });

  test("install --force removes a saved revocation as the server's user", async () => {
    await office("cd backup; HOME=$PWD frond fleet create acme");
    copy("backup/acme/hubs/hub.example.com.tar", hub);
    await on(hub, "frond fleet install hub.example.com.tar; systemctl restart frond");
    equal(await isAdmitted(stolen), false);
    await on(stolen, "systemctl stop frond");
    await on(hub, "frond fleet install --force hub.example.com.tar; systemctl restart frond");
    equal(await on(hub, `stat --format='%U %a' ${SAVED}`), "frond 600");
    equal(await isAdmitted(stolen), true);
    await office("frond fleet revoke acme; frond fleet create acme");
    equal(await isAdmitted(stolen), false);
  });

  test("with the newest archive, a rollback of the hub keeps the device out", async () => {
    await installHub();
    await changeHubTo("/frond.deb");
    equal(await isAdmitted(stolen), false);
    await on(successor, "frond pub tank.level 5.3");
    await officeSees(`${LIST} readings pump-1`, /tank\.level.*5\.3/);
  });
});
