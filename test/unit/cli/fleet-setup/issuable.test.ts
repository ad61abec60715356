/** `issue` packs no `device.conf` that a device has refused, in whichever round of its change. */
import { doesNotReject, rejects } from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@nats-io/transport-node";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import type { DeviceConfig } from "../../../../src/office/setup/device-config.ts";
import { checkIssuable } from "../../../../src/office/setup/serials.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start } from "../../server/peers.ts";

test("a refusal in any round counts, until that device has accepted the change", async (t) => {
  const { server } = await start(t, { jetstream: true, storeDir: directory(), debug: false });
  const fleet = new FleetManager(await server.connect(), { timeout: 60_000 });
  await fleet.init();
  await fleet.add("pump");
  const round = async (id: string, state: string): Promise<void> => {
    await fleet.request("pump", "change", "", { id });
    const head = headers();
    head.set("Frond-State", state);
    await fleet.api.publish(`fleet.result.pump.${id}`, "", head);
  };
  const check = (serial: number): Promise<void> =>
    checkIssuable(fleet, {
      serial,
      hasChanged: false,
      chosenGroups: [{ name: "", since: serial, has: () => true }],
    } as unknown as DeviceConfig);

  await round("config-1", "expired");
  // `prune` has deleted the first two rounds of this change.
  await round("config-12-3", "failed");
  await rejects(check(12), /pump has refused/);
  await doesNotReject(check(1));
  await round("config-1-2", "failed");
  await rejects(check(1), /pump has refused/);
  await round("config-1-3", "expired");
  await rejects(check(1), /pump has refused/);
  await round("config-1-4", "done");
  await doesNotReject(check(1));
  await round("config-1-10", "failed");
  await rejects(check(1), /pump has refused/);
});
