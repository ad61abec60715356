/** Writes the implicit spool of a site for the record of a release. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type Server, startServer } from "../../../src/server/index.ts";
import { until } from "../../support/until.ts";
import { pack } from "./releases.ts";

/** What the site has taken over. The second is urgent. */
export const AT_SITE = ["telemetry.reading", "telemetry.alarm"] as const;

export const startSite = (storeDir: string, url: string): Promise<Server> =>
  startServer({ serverName: "site", storeDir, leafnodes: { port: -1, remotes: [{ url }] } });

export async function writeSampleSite(folder: string): Promise<void> {
  const hub = await startServer({ leafnodes: { port: -1 } });
  const site = await startSite(join(folder, "site"), hub.leafUrl);
  const clients = [await hub.connect(), await site.connect()];
  for (const client of clients) client.subscribe("telemetry.>");
  const spool = { subjects: ["telemetry.>"], store: "memory" } as const;
  const remotes = [{ url: site.leafUrl, spool, urgent: [AT_SITE[1]] }];
  const machine = await startServer({ serverName: "machine", leafnodes: { remotes } });
  machine.publish("telemetry.first", "");
  await until("the first message at the hub", () => clients[0]?.stats().inMsgs === 1);
  await site.drainSpools();
  await hub.stop();
  for (const subject of AT_SITE) {
    machine.publish(subject, "");
    await machine.drainSpools();
  }
  await Promise.all(clients.map((client) => client.close()));
  await Promise.all([machine.stop(), site.stop()]);
  rmSync(join(folder, "site", "roster"), { recursive: true });
  pack(join(folder, "site"));
}
