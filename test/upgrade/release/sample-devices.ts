/** Writes an office's `history/` and groups, and a device's spool with the note `no-copies`. */
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DeviceConfig } from "../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack } from "./releases.ts";
import { commandHub } from "./sample-commands.ts";
import { fleetIn } from "./sample-office.ts";

/** Serial 0 has the generated text, and serial 1 adds this `max_payload`. */
export const LATER_PAYLOAD = 4096;

export async function writeSampleDevices(folder: string): Promise<void> {
  writeHistory(join(folder, "history"));
  writeGroups(join(folder, "groups"));
  const hub = await commandHub(directory(), "telemetry.pump.>");
  hub.subscribe("telemetry.>", () => {}, { account: "FLEET" });
  const device = await mqttPump(join(folder, "no-copies"), hub);
  await device.ready({ links: true, ...PATIENT });
  device.publish("first", "1");
  await device.flush();
  await until("the first reading", () => device.spools[0]?.msgs === 0);
  await device.stop();
  await hub.stop();
  pack(join(folder, "no-copies"));
}

function writeHistory(dir: string): void {
  const home = directory();
  fleetIn(home, "create", "acme", "--hub", "localhost");
  const office = FleetFolder.open(join(home, "acme"));
  new DeviceConfig(office).commit();
  office.write("device.conf", `${office.read("device.conf")}max_payload: ${LATER_PAYLOAD}\n`);
  new DeviceConfig(office).commit();
  mkdirSync(dir);
  cpSync(office.dir, dir, { recursive: true });
  rmSync(join(dir, "hubs"), { recursive: true });
  pack(dir);
}

/** Serial 0 has `pump` in the group `north`, with this `max_msgs`. */
export const NORTH_LIMIT = 100;

function writeGroups(dir: string): void {
  const home = directory();
  fleetIn(home, "create", "acme", "--hub", "localhost");
  const office = FleetFolder.open(join(home, "acme"));
  office.write("device.conf", office.read("device.conf").replace("max_age: 0", "max_msgs: $$KEEP"));
  mkdirSync(office.path("groups"));
  office.write("groups/north.txt", "pump\n");
  office.write("groups/north.conf", `KEEP: ${NORTH_LIMIT}\n`);
  new DeviceConfig(office, ["pump"]).commit();
  cpSync(office.dir, dir, { recursive: true });
  rmSync(join(dir, "hubs"), { recursive: true });
  pack(dir);
}

/** Without a hub, the remote is disabled. */
export function mqttPump(storeDir: string, hub?: Server): Promise<Server> {
  const login = { url: hub?.leafUrl ?? "nats://127.0.0.1:1", user: "pump", password: "p" };
  const spool = { subjects: [">"], prefix: "telemetry.pump", dir: join(storeDir, "spool") };
  return startServer({
    serverName: "edge",
    storeDir,
    jetstream: { domain: "device" },
    mqtt: { port: -1 },
    leafnodes: {
      remotes: [{ ...login, disabled: hub === undefined, fleet: { name: "pump" }, spool }],
    },
  });
}
