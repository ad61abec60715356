/** Writes a command queue with the note `postponed`, and a hub whose device has reported a stand-in for that queue. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Server, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { until } from "../../support/until.ts";
import { filesIn, pack } from "./releases.ts";
import { requestHub } from "./sample-requests.ts";

/** What the release has said about its samples. */
export interface FullQueueFacts {
  /** When the device stopped. The delays in its note run from about then. */
  readonly date: number;
}

const FIFTY_YEARS = 50 * 365 * 86_400_000;
const MAX_BYTES = 2000;

function smallPump(storeDir: string, hub: Server): Promise<Server> {
  const fleet = { name: "pump", maxBytes: MAX_BYTES };
  const remotes = [{ url: hub.leafUrl, user: "pump", password: "p", fleet }];
  return startServer({ serverName: "edge", storeDir, leafnodes: { remotes } });
}

export async function writeSampleFullQueue(folder: string): Promise<void> {
  const dir = join(folder, "full-queue");
  const { hub, fleet, stop } = await requestHub(join(dir, "hub"));
  await fleet.init({ maxAge: FIFTY_YEARS });
  await fleet.add("pump");
  const has = async (problem: string) =>
    (await fleet.list()).devices[0]?.problems.some(({ code }) => code === problem) === true;
  const stateOf = async (id: string) => (await fleet.results(id))[0]?.state;

  // The first request fills the queue, so the device postpones it until a program answers.
  const device = await smallPump(join(dir, "device"), hub);
  await fleet.request("pump", "postponed", "x".repeat(MAX_BYTES), { id: "postponed" });
  await until("the full queue", () => has("queue_full"));
  device.subscribe("commands.pump.postponed", (message) => void message.respond("done"));
  await fleet.request("pump", "kept", "", { id: "kept" });
  await until("the next request", async () => (await stateOf("kept")) === "queued");
  await device.stop();
  const facts: FullQueueFacts = { date: Date.now() };

  const standIn = await smallPump(damagedCopyOf(join(dir, "device")), hub);
  await until("the stand-in's status", () => has("store_failed"));
  await standIn.stop();
  await stop();
  writeFileSync(`${dir}.json`, `${JSON.stringify(facts)}\n`);
  pack(dir);
}

/** A folder in the place of a segment keeps the queue from opening. */
function damagedCopyOf(storeDir: string): string {
  const copy = directory();
  cpSync(storeDir, copy, { recursive: true });
  for (const path of filesIn(copy).filter((one) => one.endsWith(".log"))) {
    rmSync(join(copy, path));
    mkdirSync(join(copy, path));
  }
  return copy;
}
