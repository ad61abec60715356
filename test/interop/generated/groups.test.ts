/** A fleet's groups with a real hub and device. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { serialOf, unverifiedChange } from "../../../src/fleet/contract/change.ts";
import { DeviceConfig } from "../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { Site } from "./site.ts";

test("groups", async (t) => {
  const site = await Site.create(t);
  await site.startHub();
  site.run("frond fleet issue acme n-1 s-1; mkdir acme/groups");
  site.install("n-1");
  await site.start("n-1");
  const running = (): string => site.read("n-1/config/device.conf");
  const sent = async (): Promise<number> =>
    (await site.api("STREAM.INFO.FLEET_COMMANDS")).state.last_seq;
  const settings = (group: string, subjects: string, domain = "device"): void =>
    site.write(`acme/groups/${group}.conf`, `SUBJECTS: ["${subjects}"]\nDOMAIN: ${domain}\n`);
  site.edit("acme/device.conf", '[">"]', "$$SUBJECTS");
  site.edit("acme/device.conf", "domain: device", "domain: $$DOMAIN");
  site.write("acme/groups/north.txt", "n-1\nn-2\n");
  site.write("acme/groups/south.txt", "s-1\ns-2\n");
  settings("north", "tank.>");
  settings("south", "door.>");

  await t.test("an existing device takes its group's text, which issue packs too", () => {
    match(site.run("frond fleet push acme --names acme/groups/north.txt"), /not issued: n-2/);
    match(site.run("frond fleet issue acme n-1"), /serial 1 of device.conf for the group north/);
    equal(site.run("tar -xOf acme/devices/n-1.tar config/device.conf"), running());
    match(running(), /^SUBJECTS: \["tank.>"\]/);
  });

  await t.test("a hub cannot give it the change of another device", () => {
    const config = new DeviceConfig(FleetFolder.open(`${site.dir}/acme`), ["s-1"]);
    site.write("change", config.sign("s-1", 9, false));
    site.refuses(
      "frond --context acme fleet request n-1 frond.config --file change",
      /may not alter server_name/,
    );
  });

  await t.test("a refusal at the office writes and sends nothing", async () => {
    const before = [await sent(), site.read("acme/fleet.json"), site.run("find .data")];
    site.edit("acme/groups/south.txt", /$/, "n-1\n");
    site.refuses("frond fleet push acme '*'", /n-1 is in more than one group/);
    site.refuses("frond fleet issue acme s-2 x-1", /x-1: a device in no group/);
    site.edit("acme/groups/south.txt", "n-1\n", "");
    deepEqual([await sent(), site.read("acme/fleet.json"), site.run("find .data")], before);
  });

  await t.test("the readings are checked against each device's own group", async () => {
    await site.publish("tank.level", "1");
    await site.stored(1);
    settings("north", "other.>");
    settings("south", "tank.>");
    site.refuses("frond fleet push acme '*' --no-wait", /nothing was sent:\nn-1: none of the/);
  });

  await t.test("a refused text is not issued in its group, even after another group's edit", () => {
    settings("north", "tank.>", "other");
    site.refuses("frond fleet push acme n-1", /1 failed/);
    site.run("frond fleet issue acme s-2");
    settings("south", ">");
    site.refuses("frond fleet issue acme n-2", /n-1 has refused .* for the group north/);
  });

  await t.test("a move reaches the device, and a repeat sends nothing", async () => {
    site.write("acme/groups/north.txt", "");
    site.edit("acme/groups/south.txt", /$/, "n-1\n");
    doesNotMatch(site.run("frond fleet push acme '*' --no-wait"), /warning/);
    await site.lists("n-1", { config: 3 });
    deepEqual([running().split("\n")[0], serialOf(running())], ['SUBJECTS: [">"]', 3]);
    match(site.run("frond fleet push acme '*' --no-wait"), /to 0 devices/);
  });

  await t.test("one request carries each device's own text", async () => {
    const last = await sent();
    for (const [seq, name] of [
      [last - 1, "s-1"],
      [last, "s-2"],
    ] as const) {
      const { message } = await site.api("STREAM.MSG.GET.FLEET_COMMANDS", { seq });
      const change = unverifiedChange(Buffer.from(message.data, "base64").toString());
      match(message.subject, new RegExp(name));
      match(change?.config ?? "", new RegExp(`server_name: "${name}"\n$`));
    }
  });

  await t.test(
    "a replacement gets its group's text, and another group's fault stops nothing",
    () => {
      site.write("acme/groups/north.conf", "{{");
      site.run("frond fleet revoke acme s-1; frond fleet issue acme s-1 --replace");
      const text = site.run("tar -xOf acme/devices/s-1.tar config/device.conf");
      match(text, /^SUBJECTS: \[">"\][^]*server_name: "s-1"\n/);
    },
  );

  await t.test("create compares hub.conf with a device.conf that needs a group", () => {
    site.edit("acme/device.conf", "tls://", "wss://");
    match(site.run("frond fleet create acme"), /the hub has no websocket block/);
  });
});
