/** The `history/` and the note `no-copies` that a release wrote keep their meaning. */
import { equal, notEqual } from "node:assert/strict";
import { test } from "node:test";
import { connectAsync } from "mqtt";
import type { StreamDevice } from "../../../src/office/manager/index.ts";
import { DeviceConfig } from "../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { LATER_PAYLOAD, mqttPump, NORTH_LIMIT } from "./sample-devices.ts";

for (const release of releasesWith("history"))
  test(`${release}: an office knows the configuration of each serial`, async () => {
    const config = new DeviceConfig(FleetFolder.open(copyOf(release, "history")));
    const payloadOf = async (serial: number) =>
      (await config.runningOn({ name: "pump", config: serial } as StreamDevice))?.options
        .maxPayload;
    equal(await payloadOf(1), LATER_PAYLOAD);
    notEqual((await payloadOf(0)) ?? LATER_PAYLOAD, LATER_PAYLOAD);
    equal(await payloadOf(2), undefined);
  });

for (const release of releasesWith("groups"))
  test(`${release}: an office knows each device's group and its text`, async () => {
    const folder = FleetFolder.open(copyOf(release, "groups"));
    const config = new DeviceConfig(folder, ["pump"]);
    const pump = { name: "pump", config: 0, config_hash: config.textHashOf("pump") };
    equal(config.serial, 0);
    equal((await config.runningOn(pump as StreamDevice))?.remote.spool?.maxMsgs, NORTH_LIMIT);
    folder.write("groups/north.txt", "");
    equal(new DeviceConfig(folder).serial, 1);
  });

for (const release of releasesWith("no-copies"))
  test(`${release}: an offline device still spools a retained message once`, async (t) => {
    const device = await mqttPump(copyOf(release, "no-copies"));
    t.after(() => device.stop());
    const sensor = await connectAsync(device.mqttUrl);
    await sensor.publishAsync("door", "open", { qos: 1, retain: true });
    await sensor.endAsync();
    equal(device.spools[0]?.msgs, 1);
  });
