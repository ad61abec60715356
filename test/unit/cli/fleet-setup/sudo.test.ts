/** Root gives nothing to a user who can write the folder in which it works. */
import { deepEqual, doesNotMatch, equal, match, throws } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { DEVICE_CONF, DEVICE_CREDS } from "../../../../src/office/setup/archive.ts";
import { Layout } from "../../../../src/office/setup/install/layout.ts";
import { MachineConfig } from "../../../../src/office/setup/install/machine-config.ts";
import { asUser, openKeepingOwner } from "../../../../src/storage/node/ownership.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { tryLogins } from "../doctor-logins.ts";
import { filesIn, install, later, TestOffice } from "./office.ts";

const USER = 61_234;
const SECRET = "only for root";
const office = new TestOffice();
await office.create({ hub: ["127.0.0.1"] });
const device = office.device();
const next = later(device, { [DEVICE_CREDS]: "new", "server.conf": "debug: true" });

/** An installed device, and a folder whose `ca.pem` root's group may read and write. */
async function volume(script: string, share = `chown -R ${USER} .`): Promise<[string, string]> {
  process.setgroups?.([0]);
  const [dir, roots] = [join(directory(), "volume"), directory()];
  await install(dir, device);
  const setUp = `echo ${SECRET} > $R/ca.pem; chmod 775 $R; chmod 660 $R/ca.pem; ${share}; ${script}
    find . -type l -exec chown -h ${USER} {} +`;
  execFileSync("sh", ["-ec", setUp], { cwd: dir, env: { ...process.env, R: roots } });
  return [dir, roots];
}

const skip = asUser(
  { uid: USER, groups: [] },
  () => false,
  () => "this needs root",
);

describe("as root in another user's folder", { skip }, () => {
  for (const script of [
    "ln -sf $R/ca.pem config/ca.pem",
    "ln -f $R/ca.pem config/ca.pem",
    "ln -sf $R/ca.pem server.conf",
    "ln -s $R/ca.pem config/device.creds.part; ln -s $R/new server.conf.old-1",
    "rm -r config; ln -s $R config",
    "ln -s $R .previous",
    "rm config/ca.pem; mkfifo config/ca.pem",
  ])
    test(`install neither copies nor changes root's file after ${script}`, async () => {
      for (const share of [undefined, "chmod 777 . config"]) {
        const [dir, roots] = await volume(script, share);
        await install(dir, next, { force: true }).catch((error) =>
          match(String(error), /cannot (read|remove)/),
        );
        deepEqual(
          [filesIn(roots), fs.statSync(join(roots, "ca.pem")).uid],
          [{ "ca.pem": `${SECRET}\n` }, 0],
        );
        fs.writeFileSync(join(roots, "ca.pem"), "");
        doesNotMatch(JSON.stringify(filesIn(dir)), new RegExp(SECRET));
      }
    });

  test("install works in a volume whose owner cannot search the folder above", async () => {
    const [dir] = await volume("chmod 700 ..");
    await install(dir, next);
    deepEqual(
      [filesIn(dir)[DEVICE_CREDS], fs.statSync(join(dir, DEVICE_CREDS)).uid],
      [next.files[DEVICE_CREDS], USER],
    );
  });

  test("no trial login reads root's file, which the user has named in device.conf", async () => {
    const [dir, roots] = await volume(`sed -i "s|device.creds|$R/ca.pem|" ${DEVICE_CONF}`);
    throws(() => new MachineConfig(new Layout(dir)).read(join(roots, "ca.pem")), /EACCES/);
    fs.writeFileSync(join(roots, "ca.pem"), office.read("ca.pem"));
    fs.writeFileSync(
      join(dir, DEVICE_CONF),
      (device.files[DEVICE_CONF] ?? "").replace("ca.pem", `${roots}/ca.pem`),
    );
    match((await tryLogins(join(dir, "server.conf")))[0]?.reason ?? "", /permission denied/);
  });

  test("a server does not write through the user's link", async () => {
    const [dir, roots] = await volume("chmod 755 ..; ln -s $R/ca.pem log");
    const { O_CREAT, O_TRUNC, O_WRONLY } = fs.constants;
    throws(() => openKeepingOwner(join(dir, "log"), O_CREAT | O_TRUNC | O_WRONLY, 0o600), /EACCES/);
    equal(filesIn(roots)["ca.pem"], `${SECRET}\n`);
  });
});
