/** Writes requests in each stored state, and a queue's `owner.json`, for the record of a release. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { headers } from "@nats-io/nats-core";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack } from "./releases.ts";
import { commandHub } from "./sample-commands.ts";

/**
 * Each request's ID, which is also its subject, and its state at the hub. The device has stored the
 * result of `answered`, and has used up the only attempt of `begun`.
 */
export const STATES = {
  done: "done",
  failed: "failed",
  timeout: "timeout",
  answered: "queued",
  begun: "queued",
  queued: "queued",
  cancelled: "cancelled",
  expired: "expired",
  waiting: "waiting",
};
export const ANSWER = Uint8Array.of(0xff, 0, 13, 10);
const FIFTY_YEARS = 50 * 365 * 86_400_000;

export async function requestHub(
  storeDir: string,
): Promise<{ hub: Server; fleet: FleetManager; stop: () => Promise<void> }> {
  const hub = await commandHub(storeDir, "fleet.result.pump.>");
  const office = await hub.connect({ user: "office", pass: "p" });
  const stop = () => office.close().then(() => hub.stop());
  return { hub, fleet: new FleetManager(office, PATIENT), stop };
}

/** Without a hub, the remote is disabled, and has the address that the sample's `owner.json` names. */
export function namedPump(
  storeDir: string,
  { hub, dir, serverName = "edge" }: { hub?: Server; dir?: string; serverName?: string } = {},
): Promise<Server> {
  const login = { url: hub?.leafUrl ?? "nats://127.0.0.1:1", user: "pump", password: "p" };
  const remotes = [{ ...login, disabled: hub === undefined, fleet: { name: "pump", dir } }];
  return startServer({ serverName, storeDir, leafnodes: { remotes } });
}

/** The rows of all requests, as JSON has them. */
export async function requestRows(fleet: FleetManager): Promise<Record<string, unknown>[]> {
  const rows = await Promise.all(Object.keys(STATES).map((id) => fleet.results(id)));
  return JSON.parse(JSON.stringify(rows.flat()));
}

export async function writeSampleRequests(folder: string): Promise<void> {
  const [streams, queue] = [join(folder, "request-streams"), join(folder, "request-queue")];
  const { hub, fleet, stop } = await requestHub(streams);
  await fleet.init({ maxAge: FIFTY_YEARS });
  await fleet.add("pump");
  const send = (id: string, options = {}) =>
    fleet.request("pump", id, `for ${id}`, { id, ...options });
  const reached = (id: keyof typeof STATES) =>
    until(`the state of ${id}`, async () => (await fleet.results(id))[0]?.state === STATES[id]);

  const device = await namedPump(queue, { hub });
  const program = await device.connect();
  const error = headers();
  error.set("Nats-Service-Error", "the valve is stuck");
  error.set("Nats-Service-Error-Code", "409");
  program.subscribe("commands.pump.done", { callback: (_, m) => void m.respond(ANSWER) });
  program.subscribe("commands.pump.failed", {
    callback: (_, m) => void m.respond("at 40 %", { headers: error }),
  });
  program.subscribe("commands.pump.timeout");
  for (const id of ["done", "failed", "timeout", "answered", "begun", "queued"] as const) {
    await send(id, { attempts: 1, answerTimeout: id === "timeout" ? 1000 : undefined });
    await reached(id);
  }
  await program.close();
  await device.stop();
  await until("the link to close", async () => (await fleet.list()).devices[0]?.state !== "online");
  await workOffline(queue);

  await send("cancelled");
  await fleet.cancel("cancelled");
  await send("expired", { ttl: 1000 });
  await reached("expired");
  await send("waiting");
  writeFileSync(`${streams}.json`, `${JSON.stringify(await requestRows(fleet))}\n`);
  await stop();
  for (const store of [streams, queue]) pack(store);
}

async function workOffline(storeDir: string): Promise<void> {
  const device = await namedPump(storeDir);
  await new Promise((resolve) => {
    device.subscribe("commands.pump.answered", (message) => resolve(message.respond(ANSWER)));
  });
  await new Promise((resolve) => void device.subscribe("commands.pump.begun", resolve));
  await device.stop();
}
