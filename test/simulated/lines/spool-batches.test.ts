/** `spool { batch: true }` on simulated lines, counted at the hub's stream and at a plain subscriber. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { HOUR, MINUTE, RECIPE, SECOND, Site, type SiteOptions } from "./site.ts";
import { clock, run, runUntil } from "./virtual-time.ts";

const FAST = { allow_batched: true };

const start = (t: TestContext, options: Partial<SiteOptions> = {}) =>
  Site.start(t, { up: 10_000, roundTrip: 80, spool: "batch: true", stream: FAST, ...options });

const batched = (site: Site) => site.spool.batches?.confirmed ?? 0;

for (const [name, options] of Object.entries({
  defaults: {},
  "confirm: stream": { spool: "batch: true, confirm: stream" },
  "a rate": { spool: "batch: true, rate: 40" },
  "a rate and a long linger": {
    up: 64,
    roundTrip: 200,
    spool: "batch: true, rate: 20",
    remote: "linger: 30s",
  },
  timestamps: { spool: "batch: true, confirm: stream, timestamp: json", remote: "linger: 1s" },
  "linger and urgent subjects": { remote: RECIPE },
  "9.6 kbit/s and a round trip of 2 s": { up: 9.6, roundTrip: 2000 },
})) {
  test(`a backlog is confirmed in batches and arrives once, with ${name}`, async (t) => {
    const site = await start(t, options);
    for (let i = 0; i < 1500; i++) site.publish(1, `t.${i % 300}`);
    await site.drain(HOUR);
    deepEqual([await site.stored(), site.seen.repeats, site.spool.batches?.problem], [1500, 0, ""]);
    deepEqual(site.spool.confirmed, { stream: 1500, hub: 0 });
    ok(batched(site) > 1400, site.describe());
    const before = batched(site);
    site.publish(1000);
    await site.drain(HOUR);
    equal(batched(site), before, "live readings go one by one");
  });
}

test("urgent messages, latest values and messages without a stream stay out of batches", async (t) => {
  const stream = { ...FAST, subjects: ["t.a", "alarm.>", "state.>"] };
  const site = await start(t, { stream, remote: RECIPE, spool: 'batch: true, latest: "state.>"' });
  for (let i = 0; i < 300; i++)
    for (const subject of ["t.a", "t.plain", "alarm.a", `state.${i}`]) site.publish(1, subject);
  await site.drain(MINUTE);
  deepEqual([await site.stored(), site.seen.count, site.seen.repeats], [900, 1200, 0]);
  ok(batched(site) > 250 && batched(site) <= 300, site.describe());
});

test("contacts of 20 s on a slow line empty a backlog about as fast as without batches", async () => {
  const times = [];
  for (const spool of ["batch: false", "batch: true"]) {
    const site = await Site.start(null, { up: 9.6, roundTrip: 600, spool, stream: FAST });
    site.publish(2000);
    let time = 0;
    do {
      await site.connect(HOUR);
      const start = clock.now;
      await runUntil(() => site.spool.msgs === 0, 20 * SECOND);
      time += clock.now - start;
      site.line.reset();
      await run(SECOND);
    } while (site.spool.msgs > 0 && time < HOUR);
    equal(await site.stored(), 2000);
    await site.stop();
    times.push(time);
  }
  const [single = 0, inBatches = 0] = times;
  ok(inBatches <= 1.25 * single, times.join());
});

test("a stream that fills up during a batch gets the rest once it has room", async (t) => {
  const site = await start(t, { stream: { ...FAST, max_msgs: 700, discard: "new" } });
  site.publish(2000);
  await site.drain(MINUTE, 1300);
  await run(10 * SECOND);
  match(site.spool.refusal, /maximum messages/);
  await site.updateStream(FAST);
  await site.drain(10 * MINUTE);
  deepEqual([await site.stored(), site.spool.confirmed?.stream], [2000, 2000]);
});

test("a reload that turns batches off during a backlog loses nothing", async (t) => {
  const site = await start(t, { up: 64 });
  site.publish(2000);
  await site.timeUntil("some batches", () => batched(site) > 200, MINUTE);
  await site.reload("leaf", { spool: "" });
  await site.drain(10 * MINUTE);
  deepEqual([await site.stored(), site.spool.batches], [2000, undefined]);
});

/** The stream republishes what it stores, in the order of storing. */
const REPUBLISHING = { ...FAST, republish: { src: "t.>", dest: "stored.>" } };

const limiting = (batch: string) => `jetstream { max_mem: 1GB, limits { batch { ${batch} } } }`;

for (const [batch, isForgotten] of [
  ["", false],
  ["timeout: 10s", true],
  ["max_inflight_total: 100", true],
] as const)
  test(`a stall of 12 s ${isForgotten ? `ends a batch with ${batch}` : "ends no batch by default"}`, async (t) => {
    const site = await start(t, { up: 9.6, roundTrip: 2000, hub: limiting(batch) });
    for (let i = 0; i < 600; i++) site.publish(1, `t.${i % 20}`);
    await site.timeUntil("a part of the backlog", () => site.seen.count > 200, HOUR);
    site.line.isOn = false;
    await run(12 * SECOND);
    site.line.isOn = true;
    await site.drain(HOUR);
    deepEqual([await site.stored(), site.seen.repeats > 0], [600, isForgotten]);
  });

for (const [up, roundTrip, count] of [
  [256, 80, 6000],
  [9.6, 2000, 1500],
  [2.4, 600, 600],
] as const)
  test(`a backlog keeps its order through stalls of 12 s at ${up} kbit/s`, async (t) => {
    const site = await start(t, {
      up,
      roundTrip,
      stream: REPUBLISHING,
      hub: limiting("timeout: 10s"),
    });
    const stored = site.atHub.subscribe("stored.>");
    const all = Array.from({ length: count }, (_, i) => site.publish(1, `t.${i % 20}`));
    for (const part of [0.2, 0.55, 0.7]) {
      await site.timeUntil("a part of the backlog", () => stored.count > part * count, HOUR);
      site.line.isOn = false;
      await run(12 * SECOND);
      site.line.isOn = true;
    }
    await site.drain(HOUR);
    deepEqual([[...stored.arrivals.keys()], stored.repeats], [all, 0]);
    ok(batched(site) > 0, site.describe());
  });

const withHeader = (site: Site, subject: string): void =>
  site.atLeaf.publishWithHeader(
    subject,
    "Nats-Expected-Stream: T",
    "",
    site.body(++site.published),
  );

/** How every 200th message is published, and the share of all messages that batches must confirm. */
const EXCEPTIONS: Record<string, [(site: Site, i: number) => unknown, number]> = {
  "a header, on its own subject": [(site) => withHeader(site, "t.event"), 0.95],
  "a growing size, on its own subject": [(site, i) => site.publish(1, "t.log", 200 + i), 0.95],
  "a header, on one of 20 subjects": [(site) => withHeader(site, "t.0"), 0.9],
  "a header, on each subject in turn": [(site, i) => withHeader(site, `t.${(i / 200) % 20}`), 0],
};

for (const [name, [publish, share]] of Object.entries(EXCEPTIONS))
  test(`a backlog stays fast at a round trip of 600 ms if one message in 200 has ${name}`, async (t) => {
    const site = await start(t, { roundTrip: 600 });
    for (let i = 1; i <= 6000; i++)
      if (i % 200 === 0) publish(site, i);
      else site.publish(1, `t.${i % 20}`);
    await site.connect();
    const time = await site.drain(15 * SECOND);
    t.diagnostic(`${batched(site)} in batches, ${Math.round(time)} ms`);
    deepEqual([await site.stored(), site.seen.repeats], [6000, 0]);
    ok(batched(site) > share * 6000, site.describe());
  });
