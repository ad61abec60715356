/** Writes a spool with a list of losses and kept messages, for the record of a release and for a rollback. */
import { deepEqual, equal } from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Server, startServer } from "../../../src/server/index.ts";
import { until } from "../../support/until.ts";
import { pack } from "./releases.ts";

type Start = typeof startServer;

export const KEPT = 40;
export const PURGED = 3;
/** With this, the messages close a segment. A record would then be too large. */
const PADDING = " ".repeat(20_000);

export function keepingLeaf(dir: string, url: string, start: Start = startServer): Promise<Server> {
  const configFile = join(dir, "leaf.conf");
  const spool = `subjects: "telemetry.>", dir: ${JSON.stringify(join(dir, "spool"))}, timestamp: header
    # frond 3: keep_delivered: 36500d\n`;
  writeFileSync(
    configFile,
    `server_name: edge, port: -1, leafnodes { remotes: [{ url: "${url}", spool { ${spool} } }] }`,
  );
  return start({ configFile });
}

/** Collects the numbers that a hub gets. */
export async function countingHub(): Promise<{ hub: Server; got: number[] }> {
  const [hub, got] = [await startServer({ leafnodes: { port: -1 } }), [] as number[]];
  hub.subscribe("telemetry.kept", (message) => void got.push(Number(message.string())));
  await hub.flush();
  return { hub, got };
}

async function fill(dir: string, hub: Server, padding: string): Promise<void> {
  mkdirSync(dir, { recursive: true });
  const leaf = await keepingLeaf(dir, hub.leafUrl);
  for (let n = 0; n < PURGED; n++) leaf.publish("telemetry.unwanted", "");
  await leaf.flush();
  equal(leaf.spools[0]?.purge(), PURGED);
  for (let n = 0; n < KEPT; n++) leaf.publish("telemetry.kept", n + padding);
  await leaf.drainSpools();
  if (padding !== "") await until("a kept file", () => (leaf.spools[0]?.keptBytes ?? 0) > 0);
  await leaf.stop();
}

export async function writeSampleKept(folder: string): Promise<void> {
  const { hub } = await countingHub();
  await fill(join(folder, "kept"), hub, "");
  await hub.stop();
  writeFileSync(join(folder, "kept", "leaf.conf"), "");
  pack(join(folder, "kept"));
}

/** An earlier release starts with the same files and sends only its own message. This one can then resend again. */
export async function rollBackKept(dir: string, startEarlier: Start): Promise<void> {
  const { hub, got } = await countingHub();
  const all = Array.from({ length: KEPT }, (_, n) => n);
  await fill(dir, hub, PADDING);
  const earlier = await keepingLeaf(dir, hub.leafUrl, startEarlier);
  earlier.publish("telemetry.kept", String(KEPT));
  await earlier.drainSpools();
  await Promise.all([earlier.stop(), hub.flush()]);
  deepEqual(got.splice(0), [...all, KEPT]);
  const leaf = await keepingLeaf(dir, hub.leafUrl);
  equal(leaf.spools[0]?.losses?.[0]?.count, PURGED);
  await leaf.spools[0]?.resend({ since: new Date(0) });
  await leaf.drainSpools();
  await hub.flush();
  await Promise.all([leaf.stop(), hub.stop()]);
  deepEqual(got.slice(0, KEPT), all);
}
