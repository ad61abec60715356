/** A busy spool shares writes by default, and nothing but its readings for a stream waits. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SECOND, Site, type SiteOptions } from "./site.ts";
import { clock, run } from "./virtual-time.ts";

const ROUND_TRIP = 80;
const URGENT = 'urgent: ["alarm.>"]';

async function start(t: TestContext, options: Partial<SiteOptions> = {}): Promise<Site> {
  const site = await Site.start(t, { up: 1e6, roundTrip: ROUND_TRIP, ...options });
  await site.warmUp();
  return site;
}

/** Publishes readings `gap` ms apart. Returns how long each has waited, in whole milliseconds. */
async function waitsOf(
  site: Site,
  count: number,
  gap: number,
  { roundTrip = ROUND_TRIP, finish = (): void => {} } = {},
): Promise<number[]> {
  const sent: [number, number][] = [];
  for (let i = 0; i < count; i++) {
    sent.push([site.publish(), clock.now]);
    await run(gap);
  }
  finish();
  await site.drain(10 * SECOND);
  equal(site.seen.repeats, 0);
  return sent.map(([n, at]) => Math.floor(Number(site.seen.arrivals.get(n)) - at - roundTrip / 2));
}

for (const remote of ["", URGENT]) {
  for (const [roundTrip, most] of [
    [2, 0],
    [40, 10],
    [2000, 20],
  ] as const) {
    test(`readings wait up to ${most} ms at a round trip of ${roundTrip} ms ${remote}`, async (t) => {
      const waits = await waitsOf(await start(t, { roundTrip, remote }), 14, 2, { roundTrip });
      equal(waits[0], 0);
      ok(Math.abs(Math.max(...waits) - most) <= Math.min(1, most), String(waits));
    });
  }

  test(`lone readings do not wait ${remote}`, async (t) => {
    deepEqual(await waitsOf(await start(t, { remote }), 3, 30), [0, 0, 0]);
  });

  for (const [subject, reply] of [
    ["t.request", "_INBOX.a"],
    ["live", "_INBOX.a"],
    ["live", ""],
  ] as const) {
    test(`a message on "${subject} ${reply}" sends the batch and follows it ${remote}`, async (t) => {
      const site = await start(t, { remote, spool: "requests: true" });
      site.atHub.subscribe("live", site.seen);
      await run(SECOND);
      const finish = (): void => site.atLeaf.publish(subject, site.body(0), reply);
      deepEqual(await waitsOf(site, 3, 2, { finish }), [0, 4, 2]);
      const [reading, last] = site.seen.messages.slice(-2);
      deepEqual([last?.subject, last?.at], [subject, reading?.at]);
    });
  }
}

test("urgent messages do not wait, however often they come", async (t) => {
  deepEqual(await waitsOf(await start(t, { remote: 'urgent: ["t.>"]' }), 3, 2), [0, 0, 0]);
});

test("readings without a stream do not wait", async (t) => {
  deepEqual(await waitsOf(await start(t, { stream: null }), 3, 2), [0, 0, 0]);
});

test("an explicit linger decides alone, also after a reload", async (t) => {
  const site = await start(t, { remote: "linger: 0" });
  for (const [remote, most] of [
    ["linger: 0", 0],
    ["", 20],
    ["linger: 0", 0],
    ["linger: 5ms", 5],
    ["", 20],
  ] as const) {
    await site.reload("leaf", { remote });
    await run(SECOND);
    const waits = await waitsOf(site, 5, 2);
    ok(Math.abs(Math.max(...waits) - most) <= 1, `${remote}: ${String(waits)}`);
  }
  equal(site.remote.flaps, 0);
});

test("the default halves the bytes of 500 readings a second", async (t) => {
  const bytesWith = async (linger: string): Promise<number> => {
    const hubLeafnodes = "compression: s2_fast";
    const site = await start(t, { hubLeafnodes, remote: `${hubLeafnodes}\n${linger}` });
    const before = site.line.bytes;
    await waitsOf(site, 300, 2);
    equal(await site.stored(), 301);
    return site.line.bytes - before;
  };
  const [batched, single] = [await bytesWith(""), await bytesWith("linger: 0")];
  ok(batched < single / 2, `${batched} against ${single}`);
});

test("a batch that a lost link has not sent arrives once on the next link", async (t) => {
  const site = await start(t);
  await waitsOf(site, 5, 2, { finish: () => site.line.reset() });
  equal(await site.stored(), 6);
});
