/** A clean stop waits briefly for the acknowledgements that are under way, and for nothing else. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { rmSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { slowTest } from "../../support/slow.ts";
import { MINUTE, SECOND, Site, type SiteOptions } from "./site.ts";
import { useVirtualDisk } from "./virtual-disk.ts";
import { clock, run, runUntil } from "./virtual-time.ts";

const { ProgramClients } = await import("../../../src/runtime/program/clients.ts");
const { frondBlock } = await import("../../../src/office/setup/templates.ts");
const { directory } = await import("../../../src/testing/servers/directory.ts");

const ROUND_TRIP = 100;

/** The hub has a fleet's settings, and forgets a message's ID after a second. */
async function start(t: TestContext, options: Partial<SiteOptions> = {}): Promise<Site> {
  const dir = directory();
  useVirtualDisk(t);
  const site = await Site.start(t, {
    up: 1000,
    roundTrip: ROUND_TRIP,
    hub: `store_dir: ${JSON.stringify(`${dir}/hub`)}\n${frondBlock()}`,
    stream: { storage: "file", allow_batched: true, duplicate_window: 1e9 },
    ...options,
    spool: `store: file, dir: ${JSON.stringify(`${dir}/leaf`)}\n${options.spool ?? "confirm: stream, batch: true"}`,
  });
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  await site.warmUp();
  return site;
}

/** Returns how long the stop has kept the remote. `meanwhile` runs every 10 ms of that time. */
async function stop(site: Site, meanwhile = (): unknown => null): Promise<number> {
  const [{ remote }, began] = [site, clock.now];
  let isStopped = false;
  void site.leaf.stop().then(() => (isStopped = true));
  while (remote.state !== "stopped" && clock.now < began + MINUTE) {
    meanwhile();
    await run(10);
  }
  const waited = clock.now - began;
  ok(await runUntil(() => isStopped, MINUTE));
  return waited;
}

async function expectEachOnce(site: Site): Promise<void> {
  await run(10 * SECOND);
  await site.startLeaf();
  await site.drain(MINUTE);
  await run(SECOND);
  deepEqual([await site.stored(), site.seen.count], [site.published, site.published]);
}

for (const [name, subject, options] of [
  ["readings that share a sync", "t.a", {}],
  ["lingering readings", "t.a", { remote: "linger: 5s" }],
  ["urgent readings", "alarm.a", { remote: 'linger: 5s, urgent: ["alarm.>"]' }],
  ["readings that a PONG confirms", "t.a", { spool: "confirm: hub" }],
] as const)
  test(`a clean stop repeats no ${name}, although the program keeps publishing`, async (t) => {
    const site = await start(t, options);
    for (let i = 0; i < 3; i++) {
      await run(30);
      site.publish(1, subject);
    }
    await run(1);
    ok((await stop(site, () => site.publish(1, subject))) < 250 + 3 * ROUND_TRIP);
    await expectEachOnce(site);
  });

slowTest(
  "a clean stop closes the batch of a backlog, and leaves the rest for the next start",
  async (t) => {
    const site = await start(t, { up: 256 });
    site.line.reset();
    await run(100);
    site.publish(3000);
    await site.timeUntil("a batch", () => (site.spool.batches?.confirmed ?? 0) > 200, MINUTE);
    await stop(site);
    ok((await site.stored()) < site.published);
    await expectEachOnce(site);
  },
);

test("a stop does not wait with nothing in flight, or without a link", async (t) => {
  const site = await start(t);
  equal(await stop(site), 0);
  site.line.isOn = false;
  await site.startLeaf();
  site.publish();
  await run(SECOND);
  equal(await stop(site), 0);
});

test("a dead line delays a stop by less than a second, and the reading is kept", async (t) => {
  const site = await start(t);
  site.line.forget();
  site.publish();
  await run(100);
  equal(site.spool.inFlight, 1);
  ok((await stop(site)) < SECOND);
  await expectEachOnce(site);
});

for (const spool of ["confirm: stream, batch: true", "confirm: stream, sync: always"])
  test(`a stop in the same turn as a reading does not repeat it (${spool})`, async (t) => {
    const site = await start(t, { spool });
    const program = new ProgramClients(site.leaf, () => true);
    program.of().publish("t.a", site.body(++site.published));
    program.sendNow();
    await stop(site);
    await expectEachOnce(site);
  });
