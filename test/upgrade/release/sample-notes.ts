/** Writes the notes `times` and `unanswered`, `advertised.json`, the request index and the journal of `prune`. */
import { rejects } from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { headers } from "@nats-io/nats-core";
import type { FleetManager } from "../../../src/office/manager/index.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack } from "./releases.ts";
import { namedPump, requestHub } from "./sample-requests.ts";

/** What the release has said about its samples. */
export interface NoteFacts {
  readonly readings: string[];
  /** The reply subject of the request `slow`, which has timed out. */
  readonly reply: string;
  readonly urls: { readonly configured: string; readonly advertised: string };
}

export const INDEXED = 500;
const FIFTY_YEARS = 50 * 365 * 86_400_000;

export async function writeSampleNotes(folder: string): Promise<void> {
  const dir = join(folder, "notes");
  const facts: NoteFacts = {
    readings: await writeTimes(join(dir, "spool")),
    urls: await writeAddress(join(dir, "moved")),
    reply: await writeFleet(dir),
  };
  writeFileSync(`${dir}.json`, `${JSON.stringify(facts)}\n`);
  pack(dir);
}

function timedLeaf(dir: string, url: string, disabled = false): Promise<Server> {
  const spool = { subjects: ["level"], dir, maxAge: 0, timestamp: "json" as const };
  return startServer({ serverName: "edge", leafnodes: { remotes: [{ url, spool, disabled }] } });
}

/** The payloads that a hub gets from the sample spool. */
export async function readingsOf(dir: string): Promise<string[]> {
  const hub = await startServer({ leafnodes: { port: -1 } });
  const readings: string[] = [];
  hub.subscribe("level", (message) => readings.push(message.string()));
  const leaf = await timedLeaf(dir, hub.leafUrl);
  await until("both readings", () => readings.length === 2).finally(() =>
    Promise.all([leaf.stop(), hub.stop()]),
  );
  return readings;
}

/** The clock is set between the two readings, so only the note has the time of the first. */
async function writeTimes(dir: string): Promise<string[]> {
  const realNow = Date.now;
  Date.now = () => realNow() - 3_600_000;
  const leaf = await timedLeaf(dir, "nats://127.0.0.1:1", true);
  for (const value of ["1", "2"]) {
    leaf.publish("level", value);
    await leaf.flush();
    Date.now = realNow;
  }
  await leaf.stop();
  const copy = directory();
  cpSync(dir, copy, { recursive: true });
  return readingsOf(copy);
}

async function writeAddress(storeDir: string): Promise<NoteFacts["urls"]> {
  const hub = await startServer({ leafnodes: { port: -1 } });
  const advertised = new URL(hub.leafUrl).host;
  const old = await startServer({ leafnodes: { port: -1, advertise: advertised } });
  const configured = old.leafUrl;
  const device = await startServer({ storeDir, leafnodes: { remotes: [{ url: configured }] } });
  await device.ready({ links: true, ...PATIENT });
  await old.stop();
  await until("the move", () =>
    device.remotes.list().some(({ state, url }) => state === "up" && url.endsWith(advertised)),
  );
  await Promise.all([device.stop(), hub.stop()]);
  return { configured, advertised };
}

async function writeFleet(dir: string): Promise<string> {
  const { hub, fleet, stop } = await requestHub(join(dir, "hub"));
  await fleet.init({ maxAge: FIFTY_YEARS });
  await fleet.add(["pump", "spare"]);
  const device = await namedPump(join(dir, "device"), { hub });
  let reply = "";
  device.subscribe("commands.pump.slow", (message) => (reply = message.reply ?? ""));
  await fleet.request("*", "slow", "", { id: "slow", answerTimeout: 1000 });
  await fleet.results("slow", { devices: ["pump"], wait: true });
  await device.stop();
  await interruptPrune(fleet);
  const foreign = headers();
  foreign.set("Frond-Request", "foreign");
  for (let i = 0; i < INDEXED; i++)
    await fleet.api.publish("commands.spare.a", "", i === 0 ? foreign : headers());
  await rejects(fleet.results("typo"), { code: "NO_REQUEST" });
  await stop();
  return reply;
}

/** Stops after the first purge of a full stream, when only the journal has the states. */
async function interruptPrune(fleet: FleetManager): Promise<void> {
  const { api } = fleet;
  const { config, state } = await api.existingStream("FLEET_RESULTS");
  await api.updateStream({ ...config, max_bytes: state.bytes + 1 });
  const purge = api.purge.bind(api);
  api.purge = async (stream, ...rest) => {
    const count = await purge(stream, ...rest);
    if (stream === config.name && count > 0) throw new Error("interrupted");
    return count;
  };
  await rejects(fleet.prune({ results: 0 }), /interrupted/);
  api.purge = purge;
  await api.updateStream(config);
}
