/** A hub's long interest on a thin line: a spool waits for all of it, and the link stays usable. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Client } from "./client.ts";
import { MINUTE, RECIPE, SECOND, Site, type SiteOptions } from "./site.ts";
import { clock, run } from "./virtual-time.ts";

const THIN = { up: 64, roundTrip: 600, stream: null };
const PLAIN = "compression: off";

/** Subjects that compress badly, of about 40 bytes each. */
function subscribeMany(site: Site, client: Client, count: number): void {
  for (let n = 0; n < count; n++)
    client.subscribe(`orders.${Buffer.from(site.random.bytes(14)).toString("hex")}`);
}

const SITES: Record<string, Partial<SiteOptions>> = {
  "default settings": {},
  "no compression": { remote: PLAIN },
  "linger and urgent": { remote: RECIPE },
  "a hub with max_bandwidth": { hubLeafnodes: "max_bandwidth: 4KB" },
};

for (const [name, options] of Object.entries(SITES)) {
  for (const atLeaf of [0, 2000]) {
    test(`no_interest: drop keeps wanted readings, ${atLeaf} subjects at the leaf: ${name}`, async (t) => {
      const spool = "no_interest: drop";
      const site = await Site.start(t, { ...THIN, ...options, spool });
      for (const number of [0, 1, 2]) site.atHub.unsubscribe(number);
      subscribeMany(site, site.atHub, 2000);
      subscribeMany(site, site.atLeaf, atLeaf);
      const wanted = site.atHub.subscribe("t.a");
      site.publish(40);
      await site.drain(MINUTE);
      await run(10 * SECOND);
      deepEqual([wanted.count, wanted.repeats, site.remote.flaps], [40, 0, 0], site.describe());
    });
  }
}

test("an interest that takes many ping intervals closes no link, and live messages pass", async (t) => {
  const pings = 'ping_interval: "5s", ping_max: 2';
  const options = { ...THIN, up: 9.6, remote: PLAIN, hub: pings, leaf: pings };
  const site = await Site.start(t, options);
  const live = site.atHub.subscribe("live");
  subscribeMany(site, site.atHub, 4000);
  site.publish(5);
  await site.connect();
  await run(20 * SECOND);
  for (let n = 0; n < 300; n++) {
    site.atLeaf.publish("live", site.body(n));
    await run(200);
  }
  await run(5 * SECOND);
  deepEqual([live.count, site.seen.count], [300, 0], "while the interest arrives");
  await site.drain(3 * MINUTE);
  deepEqual([site.seen.count, site.remote.flaps], [5, 0], site.describe());
  ok(!site.log.some((line) => /stale|suspect/i.test(line)), site.log.join("\n"));
});

test("a returning device's first reading follows the hub's answer to its login", async (t) => {
  const roundTrip = 2 * SECOND;
  const site = await Site.start(t, { up: 100_000, roundTrip });
  await site.warmUp();
  site.line.reset();
  await site.timeUntil("the link's end", () => site.remote.state !== "up", MINUTE);
  const number = site.publish();
  await site.connect();
  const connectedAt = clock.now;
  await site.drain(MINUTE);
  const time = (site.seen.arrivals.get(number) ?? Infinity) - connectedAt;
  equal(Math.round((10 * time) / roundTrip) / 10, 0.5);
});

test("a backlog is compressed from its start on a long line, and not on a local one", async (t) => {
  const modes: unknown[] = [];
  for (const roundTrip of [2, 80]) {
    const site = await Site.start(t, { up: 100_000, roundTrip, stream: null });
    site.publish();
    await site.timeUntil("a reading", () => site.seen.count > 0, MINUTE);
    modes.push(site.remote.link?.leaf?.compression);
  }
  deepEqual(modes, ["s2_uncompressed", "s2_better"]);
});
