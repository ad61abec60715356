/** Whole servers with the `frond.` settings that `frond fleet create` writes. Their syncs take virtual time. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { DAY, MINUTE, SECOND, Site, startSimulated, stopAll } from "./site.ts";
import { useVirtualDisk } from "./virtual-disk.ts";
import { clock, run } from "./virtual-time.ts";

const { frondBlock } = await import("../../../src/office/setup/templates.ts");
const { directory } = await import("../../../src/testing/servers/directory.ts");
const { FeaturePort } = await import("../../../src/core/index.ts");
const { Client } = await import("./client.ts");

const ROOT = directory();
after(() => rmSync(ROOT, { recursive: true, force: true }));

const SYNC_TIME = 20;
const STREAM = { storage: "file", allow_batched: true };
const SPOOL = "confirm: stream, batch: true";

const without = (key: string): string =>
  frondBlock().replace(new RegExp(`^ *"frond\\.${key}":.*`, "m"), "");

/** Returns the hub's `store_dir` line, and the count of its syncs. */
function slowDisk(t: TestContext) {
  const dir = mkdtempSync(join(ROOT, "hub-"));
  return { store: `store_dir: ${JSON.stringify(dir)}`, syncs: useVirtualDisk(t, SYNC_TIME) };
}

async function start(t: TestContext, settings: string, line = { up: 100_000, roundTrip: 2 }) {
  const { store, syncs } = slowDisk(t);
  const hub = `${store}\n${settings}`;
  const site = await Site.start(t, { ...line, hub, stream: STREAM, spool: SPOOL });
  await site.warmUp();
  return { site, syncs };
}

/** Sends 20 readings a second. */
async function sendLive(site: Site, time: number): Promise<void> {
  for (let left = time; left > 0; left -= 50) {
    site.publish();
    await run(50);
  }
}

for (const [name, settings, waits] of [
  ["waits for the disk with frond.sync", frondBlock(), true],
  ["waits for the disk by default", "", true],
  ['does not wait with "interval"', frondBlock().replace(': "always"', ': "interval"'), false],
] as const)
  test(`an acknowledgement ${name}`, async (t) => {
    const { site } = await start(t, settings);
    const acks = site.atHub.subscribe("ack");
    site.atHub.publish("t.a", "1", "ack");
    equal((await site.timeUntil("an ack", () => acks.count === 1, SECOND)) >= SYNC_TIME, waits);
  });

for (const [name, settings, least, most] of [
  ["with frond.sync_delay", frondBlock(), 18, 24],
  ["without it", without("sync_delay"), 100, 105],
] as const)
  test(`100 live readings in 5 s take ${least} to ${most} syncs ${name}`, async (t) => {
    const { site, syncs } = await start(t, settings);
    const before = syncs();
    await sendLive(site, 5 * SECOND);
    equal(site.seen.count, site.published, "a plain subscriber does not wait");
    await site.drain(250 + SYNC_TIME + 10);
    const count = syncs() - before;
    ok(count >= least && count <= most, `${count} syncs`);
    equal(await site.stored(), site.published);
  });

test("a device's PINGs start no sync", async (t) => {
  const { site, syncs } = await start(t, frondBlock());
  const link = site.leaf.remotes.all[0]?.link;
  ok(link);
  const port = new FeaturePort(site.leaf.engine, "a test");
  const [before, answered] = [syncs(), link.paced?.window.answered ?? Number.NaN];
  for (let n = 0; n < 100; n++) {
    site.publish();
    await run(25);
    port.confirmMessages(link, true);
    await run(25);
  }
  ok((link.paced?.window.answered ?? 0) - answered >= 100, "a PONG waits for no sync");
  await site.drain(250 + SYNC_TIME + 10);
  ok(syncs() - before <= 24, `${syncs() - before} syncs`);
  equal(await site.stored(), site.published);
});

test("the acknowledgements of 400 readings cause few PINGs from the hub", async (t) => {
  const { site } = await start(t, frondBlock());
  const [link] = [...site.hub.engine.links.values()].filter(({ leaf }) => leaf !== null);
  const pongs = () => link?.paced?.window.answered ?? Number.NaN;
  const before = pongs();
  await sendLive(site, 20 * SECOND);
  ok(pongs() - before <= 8, `${pongs() - before} PONGs`);
});

/** The times of what must not wait, while other readings do. */
async function timesWith(t: TestContext, settings: string): Promise<Record<string, number>> {
  const { site } = await start(t, settings, { up: 1000, roundTrip: 40 });
  const times: Record<string, number> = {};
  await sendLive(site, SECOND);
  const acks = site.atLeaf.subscribe("_INBOX.program");
  const began = clock.now;
  for (let n = 1; n <= 10; n++) {
    site.atLeaf.publish("t.a", site.body(++site.published), "_INBOX.program");
    await site.timeUntil("an ack", () => acks.messages.length === n, SECOND);
  }
  times["a program that awaits its acknowledgements"] = clock.now - began;
  for (const count of [10, 2000]) {
    await site.drain(SECOND);
    site.line.isOn = false;
    site.line.reset();
    await run(SECOND);
    site.publish(count);
    site.line.isOn = true;
    await site.connect();
    times[`a backlog of ${count}`] = await site.drain(MINUTE);
  }
  await sendLive(site, SECOND);
  site.publish(2000);
  times["a burst"] = await site.drain(MINUTE);
  equal(await site.stored(), site.published);
  return times;
}

test("backlogs and a program that awaits each acknowledgement get no slower", async (t) => {
  const runs: Record<string, number>[] = [];
  for (const settings of [without("sync_delay"), frondBlock()])
    await t.test(`run ${runs.length + 1}`, async (one) => {
      runs.push(await timesWith(one, settings));
    });
  const [before = {}, delayed = {}] = runs;
  for (const [what, time] of Object.entries(before))
    ok((delayed[what] ?? Infinity) <= time + SYNC_TIME, `${what}: ${time} -> ${delayed[what]} ms`);
});

for (const line of [
  { up: 100_000, roundTrip: 1 },
  { up: 200, roundTrip: 2000 },
])
  test(`at a round trip of ${line.roundTrip} ms, a device takes the delay for no fault`, async (t) => {
    const { site } = await start(t, frondBlock(), line);
    site.log.length = 0;
    await sendLive(site, 10 * SECOND);
    await site.drain(MINUTE);
    deepEqual([site.remote.flaps, site.seen.repeats, site.log], [0, 0, []]);
  });

for (const [name, settings, kept] of [
  ["by default", without("expiry_delay"), 1],
  ["without a delay", 'server_metadata { "frond.expiry_delay": "0" }', 0],
] as const)
  test(`a corrected date brings back ${kept} expired messages ${name}`, async (t) => {
    const config = `jetstream {}\n${slowDisk(t).store}\n${settings}`;
    const log: string[] = [];
    const boot = () =>
      startSimulated(config, { log, listen() {}, connect: () => Promise.reject(new Error("no")) });
    const first = await boot();
    const client = new Client(first);
    await client.api("STREAM.CREATE.T", { name: "T", max_age: 30 * DAY * 1e6 });
    client.publish("T", "reading");
    await run(SECOND);
    await stopAll([first], log);
    let later = Date.now() + 40 * DAY - clock.now;
    t.mock.method(Date, "now", () => Math.floor(later + clock.now));
    const second = await boot();
    await run(SECOND);
    const count = async () => (await new Client(second).api("STREAM.INFO.T")).state.messages;
    equal(await count(), 0);
    later -= 40 * DAY;
    await run(MINUTE);
    equal(await count(), kept);
    await stopAll([second], log);
  });
