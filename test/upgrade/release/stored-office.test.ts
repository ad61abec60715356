/** The office that a release has made keeps its keys, and the store of its killed server opens whole. */
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { startServer } from "../../../src/server/index.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { fleetIn, START_AHEAD } from "./sample-office.ts";

for (const sample of ["office", "office-fronts"])
  for (const release of releasesWith(sample))
    test(`${release}: create renews an ${sample}, and keeps its account, authority and key`, () => {
      const home = copyOf(release, sample);
      const text = (name: string): string => readFileSync(join(home, "acme", name), "utf8");
      const identity = () => [
        JSON.parse(text("fleet.json")).account,
        JSON.parse(text("fleet.json")).fronts,
        text("ca.pem"),
        text("config.key"),
      ];
      const before = identity();
      fleetIn(home, "create", "acme");
      deepEqual(identity(), before);
    });

for (const release of releasesWith("killed"))
  test(`${release}: a killed server keeps the changes and the start of its consumers, and counts the stop`, async (t) => {
    const storeDir = copyOf(release, "killed");
    const server = await startServer({ jetstream: { storeDir }, http: "127.0.0.1:-1" });
    const client = await server.connect();
    t.after(() => client.close().then(() => server.stop()));
    const { consumers } = await jetstreamManager(client);
    for (let seq = 4; seq <= START_AHEAD; seq++) await jetstream(client).publish("orders.new");
    equal((await consumers.info("ORDERS", "changed")).num_pending, 2);
    equal((await consumers.info("ORDERS", "ahead")).num_pending, 1);
    const links = await (await fetch(`${server.monitoringUrl}/linkz`)).json();
    equal((links as { unclean_stops: number }).unclean_stops, 1);
  });
