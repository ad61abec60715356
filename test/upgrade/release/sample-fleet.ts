/** Writes a hub's roster and a device's `spool-dirs` for the record of a release. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Device, type Server, startServer } from "../../../src/server/index.ts";
import { writeRequest } from "../../../src/server/roster/roster-folder.ts";
import { pack } from "./releases.ts";

/** The sample has a request to forget each of these: one names an account, the other does not. */
const TO_FORGET = { retired: "", twin: "south" };
/** The account, login and `server_name` of each device. */
const DEVICES = [
  ["north", "north-1", "pümp-1"],
  ["north", "north-2", "twin"],
  ["south", "south-1", "twin"],
  ["south", "south-2", "retired"],
] as const;

export function fleetHub(storeDir: string): Promise<Server> {
  const usersOf = (account: string) => ({
    users: DEVICES.filter(([own]) => own === account).map(([, user]) => ({ user, password: "p" })),
  });
  const spools = [{ user: "*", subjects: ["commands.{{name()}}"], maxAge: "0s" }];
  return startServer({
    serverName: "hub",
    storeDir,
    accounts: { north: usersOf("north"), south: usersOf("south") },
    leafnodes: { port: -1, spools },
  });
}

export const sortedDevices = async (hub: Server): Promise<Device[]> =>
  (await hub.fleet.list()).sort((a, b) => a.login.localeCompare(b.login));

/** Starts a device from `device.conf` in `home`, with its state directory there too. */
export async function deviceIn(home: string, storeDir: string): Promise<Server> {
  const configFile = join(home, "device.conf");
  const spool = 'spool { subjects: "telemetry.>", max_age: "0s" }';
  writeFileSync(
    configFile,
    `server_name: edge, listen: "127.0.0.1:-1", store_dir: ${JSON.stringify(join(home, storeDir))}
     leafnodes { remotes: [{ url: "nats://127.0.0.1:1", disabled: true, ${spool} }] }`,
  );
  const { env } = process;
  process.env = { ...env, STATE_DIRECTORY: join(home, "state") };
  return startServer({ configFile }).finally(() => (process.env = env));
}

export async function writeSampleFleet(folder: string): Promise<void> {
  const devices = await writeRoster(join(folder, "roster"));
  writeFileSync(join(folder, "roster.json"), `${JSON.stringify(devices)}\n`);
  await writeSpoolDirs(join(folder, "spool-dirs"));
  for (const name of ["roster", "spool-dirs"]) pack(join(folder, name));
}

/** Returns the devices as this build lists them after a restart, before it has forgotten any. */
async function writeRoster(storeDir: string): Promise<Device[]> {
  const hub = await fleetHub(storeDir);
  for (const [account, user, serverName] of DEVICES) {
    const url = hub.leafUrl.replace("://", `://${user}:p@`);
    const device = await startServer({ serverName, leafnodes: { remotes: [{ url }] } });
    await device.ready({ links: true });
    await device.stop();
    while ((await hub.fleet.list({ online: true })).length > 0) await sleep(10);
    hub.publish(`commands.${user}`, `for ${user}`, { account });
  }
  await hub.flush();
  await hub.stop();
  const restarted = await fleetHub(storeDir);
  const devices = await sortedDevices(restarted);
  await restarted.stop();
  for (const [name, account] of Object.entries(TO_FORGET))
    writeRequest(join(storeDir, "roster"), name, account);
  return devices;
}

/** A backlog of three messages in `first`, which only the record in `state` names. */
async function writeSpoolDirs(target: string): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "frond-"));
  const device = await deviceIn(home, "first");
  for (const text of ["1", "2", "3"]) device.publish("telemetry.level", text);
  await device.flush();
  await device.stop();
  mkdirSync(target);
  for (const name of ["first", "state"])
    cpSync(join(home, name), join(target, name), { recursive: true });
  rmSync(home, { recursive: true });
}
