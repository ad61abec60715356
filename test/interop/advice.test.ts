/** The advice of the office and of a device fits the command and the cause. */
import { doesNotMatch, match } from "node:assert/strict";
import { test } from "node:test";
import { type Device, eventually, FrontedFleet, type Machine } from "./fronts/site.ts";
import { Site } from "./generated/site.ts";
import { natsServer, skipWithout } from "./servers.ts";

test("a hub's refusal names only the flags that the command has", async (t) => {
  const site = await Site.create(t);
  site.edit("acme/hub.conf", "domain: hub", "domain: hub, max_file: 1MB");
  site.run(`${site.createCommand()} --force`);
  await site.startHub();
  const { text } = site.shell("frond fleet issue acme pump-1");
  match(text, /Raise the account's limit on disk storage$/m);
  doesNotMatch(text, /--\w/);
  site.refuses(
    "frond --context acme fleet init --max-bytes 1GB",
    /on disk storage, or give a lower --max-bytes or --replicas$/m,
  );
});

test(
  "not_added names the consumer's member as a cause",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const fleet = await FrontedFleet.start(t, { fronts: [], devices: [] });
    const { site, members } = fleet;
    site.refuses(
      "frond --context acme fleet init --replicas 5",
      /Start all members of the hub's cluster, or give a lower --replicas$/m,
    );
    await fleet.run("frond --context acme fleet init --replicas 3");
    await fleet.run("frond --context acme fleet add pump-1 --replicas 1");
    await fleet.addDevices("pump-1");
    const device = fleet.devices[0] as Device;
    const { leader } = (await site.api("CONSUMER.INFO.FLEET_COMMANDS.pump-1")).cluster;
    const holder = members.find((_, i) => leader === `acme-hub-${i + 1}`) as Machine;
    await holder.stop();
    const cause = /finds no consumer at the hub, or the consumer's cluster member is down/;
    await eventually(
      () => `the cause in ${device.running.text}`,
      async () => cause.test(device.running.text),
    );
    let text = "";
    await eventually(
      () => `the cause in ${text}`,
      async () =>
        cause.test(({ text } = await fleet.shell("frond --context acme fleet --json")).text),
    );
  },
);
