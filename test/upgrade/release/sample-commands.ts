/** Writes a fleet's streams and a device's command queue for the record of a release. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { headers } from "@nats-io/nats-core";
import { type Server, startServer } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack, ROOT } from "./releases.ts";

/** The device has acknowledged the `queued` commands. The `waiting` ones are only at the hub. */
export const COMMANDS = { queued: ["valve", "light", "valve"], waiting: ["valve", "fan"] };

/** The permissions that 0.3.0 put into credentials, which stay on the devices for years. */
const PERMISSIONS = {
  publish: [
    "telemetry.pump.>",
    "fleet.status.pump",
    "$JS.ACK.FLEET_COMMANDS.pump.>",
    "$JS.ACK._.*.FLEET_COMMANDS.pump.>",
  ],
  subscribe: ["fleet.deliver.pump", "_INBOX.pump.>"],
};

/** `alsoPublish` has the permissions that later releases have added. */
export function commandHub(storeDir: string, ...alsoPublish: string[]): Promise<Server> {
  const publish = [...PERMISSIONS.publish, ...alsoPublish];
  const users = [
    { user: "office", password: "p" },
    { user: "pump", password: "p", permissions: { ...PERMISSIONS, publish } },
  ];
  return startServer({
    serverName: "hub",
    // A recorded store grows older each day, and the list would report the delay as a problem.
    serverMetadata: { "frond.expiry_delay": "0" },
    jetstream: { storeDir },
    accounts: { FLEET: { jetstream: true, users } },
    leafnodes: { port: -1 },
  });
}

/** Without a hub, the device's remote is disabled. */
export function pump(storeDir: string, hub?: Server): Promise<Server> {
  const login = { url: hub?.leafUrl ?? "nats://127.0.0.1:1", user: "pump", password: "p" };
  const remotes = [{ ...login, disabled: hub === undefined, fleet: true }];
  return startServer({ storeDir, leafnodes: { remotes } });
}

export function frondFleet(hub: Server, ...args: string[]): Promise<{ code: number; out: string }> {
  const login = ["-s", hub.clientUrl, "--user", "office", "--password", "p", "--timeout", "2m"];
  const command = [join(ROOT, "dist/bin/frond.js"), ...login, "fleet", ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, command, (error, out) =>
      resolve({ code: Number(error?.code ?? 0), out }),
    );
  });
}

export async function writeSampleCommands(folder: string): Promise<void> {
  const [streams, queue] = [join(folder, "fleet-streams"), join(folder, "command-queue")];
  const hub = await commandHub(streams);
  await frondFleet(hub, "init", "--max-age", "18250d", "pump", "spare");
  const office = await hub.connect({ user: "office", pass: "p" });
  const unit = headers();
  unit.set("Unit", "bar");
  const send = async (kind: keyof typeof COMMANDS) => {
    const options = { ...PATIENT, headers: unit };
    for (const [i, part] of COMMANDS[kind].entries())
      await office.request(`commands.pump.${part}`, `${kind} ${i}`, options);
  };
  const list = async () => JSON.parse((await frondFleet(hub, "--json")).out) as ListRow[];
  const row = async () => (await list()).find(({ name }) => name === "pump");
  await send("queued");
  const device = await pump(queue, hub);
  await until("the acknowledgements", async () => (await row())?.waiting === 0);
  await device.stop();
  await until("the link to close", async () => (await row())?.state === "offline");
  await send("waiting");
  // A hub forgets the time of the last acknowledgement when it restarts.
  const rows = (await list()).map((one) => Object.assign(one, { last_seen: undefined }));
  writeFileSync(`${streams}.json`, `${JSON.stringify(rows)}\n`);
  await office.close();
  await hub.stop();
  for (const store of [streams, queue]) pack(store);
}

export interface ListRow {
  readonly name: string;
  readonly state: string;
  readonly waiting: number;
}
