/** `frond fleet push`, and its serial together with `issue` and `install`. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { serialOf } from "../../../src/fleet/contract/change.ts";
import { Site, stop } from "./site.ts";

test("push", async (t) => {
  const site = await Site.create(t);
  await site.startHub();
  site.run("frond fleet issue acme pump-1 pump-2; cp acme/fleet.json backup.json");
  site.install("pump-1");
  let device = await site.start("pump-1");
  const sent = async () => (await site.api("STREAM.INFO.FLEET_COMMANDS")).state.last_seq;
  const running = () => serialOf(site.read("pump-1/config/device.conf"));
  const original = site.read("acme/device.conf");

  await t.test("sends nothing for the same text, however it is saved", async () => {
    site.write("acme/device.conf", `\uFEFF${original.replaceAll("\n", "\r\n")}`);
    match(site.run("frond fleet push acme '*'"), /2 done/);
    equal(await sent(), 0);
  });

  await t.test("refuses at the office what it can check there", async () => {
    for (const [from, to, reason] of [
      ["linger", "lingre", /acme\/device.conf:13:.*lingre/],
      ["ca.pem", "other.pem", /other.pem, which is not in acme/],
      ["ca.pem", "ca-key.pem", /not a certificate/],
      ["device.creds", "office.creds", /each has its own login/],
      [/config_keys.*/, "", /config_keys/],
    ] as const) {
      site.write("acme/device.conf", original.replace(from, to));
      site.refuses("frond fleet push acme '*'", reason);
    }
    site.write("acme/device.conf", original);
    site.refuses("frond fleet push acme pump-1 pump-9", /no device matches "pump-9"/);
    equal(await sent(), 0);
  });

  await t.test("a refusal stops the stages, and a repeat asks the device again", async () => {
    site.edit("acme/device.conf", "domain: device", "domain: other");
    for (const count of [1, 2]) {
      site.refuses("frond fleet push acme pump-1 && frond fleet push acme '*'", /1 failed/);
      deepEqual([await sent(), running()], [count, 0]);
    }
    site.refuses("frond fleet issue acme pump-3", /pump-1 has refused this device.conf/);
  });

  await t.test("a repeat sends only what is missing", async () => {
    site.write("acme/device.conf", original.replace('[">"]', '["tank.>"]'));
    site.run("frond fleet push acme pump-1");
    for (let i = 0; i < 2; i++)
      match(site.run("frond fleet push acme '*' --no-wait"), /1 done, 1 waiting/);
    deepEqual([await sent(), running()], [4, 2]);
    await site.publish("door", "open");
    await site.publish("tank.level", "1");
    deepEqual(await site.stored(1), { "telemetry.pump-1.tank.level": 1 });
  });

  await t.test("an older archive does not undo it, and a new device has its serial", () => {
    site.run(
      "frond fleet install acme/devices/pump-1.tar --dir pump-1 --force; frond fleet issue acme pump-3",
    );
    equal(running(), 2);
    equal(
      site.run("tar -xOf acme/devices/pump-3.tar config/device.conf"),
      site.read("pump-1/config/device.conf"),
    );
  });

  await t.test("a device with a new disk and an older archive gets it again", async () => {
    await stop(device);
    site.run("rm -r pump-1");
    site.install("pump-1");
    device = await site.start("pump-1");
    await site.lists("pump-1", { config: 0 });
    site.run("frond fleet push acme pump-1");
    await site.lists("pump-1", { config: 2 });
  });

  await t.test("an older copy of the folder needs --serial", () => {
    site.run("cp backup.json acme/fleet.json");
    for (const verb of ["issue", "push"])
      site.refuses(`frond fleet ${verb} acme pump-1`, /--serial 3/);
    site.run("frond fleet push acme pump-1 --serial 3");
    equal(running(), 3);
  });

  await t.test(
    "an edited file that misses a new address and authority keeps the old ones alive",
    () => {
      match(
        site.run("frond fleet create acme --hub 127.0.0.1 --authority 2"),
        /Installed devices dial tls:..localhost/,
      );
      match(
        site.run(`frond fleet push acme pump-1 -s localhost:${site.ports.port}`),
        /former address.*former authority/s,
      );
      site.refuses("rm acme/ca.pem; frond fleet create acme", /devices still trust only/);
    },
  );
});
