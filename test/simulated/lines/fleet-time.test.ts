/** The hub's time corrects the readings of a fleet's device, on slow lines and after many starts. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { linkHealth } from "../../../src/monitoring/link-health.ts";
import {
  DAY,
  finished,
  FleetSite,
  type FleetSiteOptions,
  MINUTE,
  MOBILE,
  SECOND,
} from "./fleet-site.ts";
import { clock, run } from "./virtual-time.ts";

const remote = 'spool { subjects: "telemetry.>", store: memory, confirm: stream, timestamp: json }';

/** `boot` publishes a reading before the link is up, and returns the error of the time that the hub gets. */
async function start(t: TestContext, line: FleetSiteOptions) {
  const site = await FleetSite.start(t, {
    ...line,
    remote: `${remote}, urgent: "telemetry.*.alarm"`,
  });
  await site.api("STREAM.CREATE.T", { name: "T", subjects: ["telemetry.>"], storage: "memory" });
  const readings: { time: string; value: number; time_uncertain?: true }[] = [];
  site.office.subscribe("telemetry.>", (m) => readings.push(m.json()));
  const boot = async (clockError: number, subject = "a"): Promise<number> => {
    site.clockError = clockError;
    readings.length = 0;
    await site.startDevice();
    const { engine, platform } = site.hub;
    site.program.publish(
      `telemetry.pump.${subject}`,
      String(engine.world.date(platform.clock.now())),
    );
    await site.until("the reading", () => readings.length > 0, 2 * MINUTE);
    const [{ time, value, time_uncertain: mark }] = readings as [(typeof readings)[0]];
    equal(mark, undefined);
    return Math.abs(Date.parse(time) - value);
  };
  return { site, boot };
}

for (const line of [MOBILE, { up: 9.6, roundTrip: 2000 }, { up: 2.4, roundTrip: 600 }])
  test(`the backlog gets the hub's time at ${line.up} kbit/s, and the list shows the wrong clock`, async (t) => {
    const { site, boot } = await start(t, line);
    const error = await boot(-3 * DAY);
    ok(error < 2 * SECOND, `${error} ms`);
    await run(MINUTE);
    deepEqual(site.problems, ["wrong_clock"]);
    match(JSON.stringify(await finished(site.manager.list())), /has a clock that is \w+ behind/);
    await site.stopDevice();
    ok((await boot(0)) < 10, "a right clock stays as it is");
    await run(MINUTE);
    deepEqual(site.problems, []);
  });

test("a device that has used up its budget of statuses still learns the time at each start", async (t) => {
  const { site, boot } = await start(t, MOBILE);
  for (let n = 1; n <= 15; n++) {
    ok((await boot(-n * DAY)) < SECOND, `start ${n}`);
    await site.stopDevice();
  }
});

test("a hub that sends no receipt still gets the readings", async (t) => {
  const { site, boot } = await start(t, MOBILE);
  await site.api("STREAM.DELETE.FLEET_STATUS");
  ok((await boot(0)) < 10);
});

const deleteStreams = async (site: FleetSite): Promise<void> => {
  for (const name of ["STATUS", "COMMANDS"]) await site.api(`STREAM.DELETE.FLEET_${name}`);
};
const beCluster = (site: FleetSite) =>
  Object.assign(site.hub.engine.options, { clusterName: "hubs" });

const WITHOUT_RECEIPT: [string, seconds: number, (site: FleetSite) => unknown][] = [
  ["is denied", 4, beCluster],
  [
    "is refused",
    4,
    (site) => beCluster(site) && site.editStream("FLEET_STATUS", { max_msg_size: 1 }),
  ],
  [
    "is stored without a receipt",
    8,
    (site) => site.editStream("FLEET_STATUS", { republish: null }),
  ],
  [
    "has no stream at a single hub",
    4,
    (site) => deleteStreams(site).then(() => site.statusWatch.unsubscribe()),
  ],
  ["has only a subscriber at a single hub", 8, deleteStreams],
];

for (const [what, seconds, prepare] of WITHOUT_RECEIPT)
  test(`a device with an empty store delivers within ${seconds} s if its status ${what}`, async (t) => {
    const { site, boot } = await start(t, { ...MOBILE, deniesStatus: what === "is denied" });
    await prepare(site);
    const before = clock.now;
    await boot(0);
    ok(clock.now - before < seconds * SECOND, `${clock.now - before} ms`);
  });

test("readings wait for a cluster that shows no status stream, and the link's health says so", async (t) => {
  const { site } = await start(t, MOBILE);
  beCluster(site);
  await deleteStreams(site);
  site.statusWatch.unsubscribe();
  await site.wake();
  await run(30 * SECOND);
  const health = () => {
    const now = new Date(0).toISOString();
    return linkHealth({ state: "up", changed: now, out: {}, fleet: site.queue } as never, now);
  };
  deepEqual(
    [health().level, health().text],
    ["up", "Up for 0 s. Readings wait for the hub's time"],
  );
  await site.init();
  await run(10 * SECOND);
  equal(health().text, "Up for 0 s");
});

/** The status stream takes nothing until the returned function is called, as during an election. */
async function withoutReceipts(site: FleetSite): Promise<() => Promise<void>> {
  await site.api("STREAM.DELETE.FLEET_STATUS");
  return () => site.init();
}

test("the backlog waits for a hub's time that comes 45 s late, also across links", async (t) => {
  const { site } = await start(t, MOBILE);
  const errors: number[] = [];
  const restore = await withoutReceipts(site);
  site.clockError = -DAY;
  await site.wake();
  const published = site.hub.engine.world.date(site.hub.platform.clock.now());
  site.office.subscribe("telemetry.>", (m) =>
    errors.push(Date.parse(m.json<{ time: string }>().time) - published),
  );
  site.program.publish("telemetry.pump.a", "1");
  await run(25 * SECOND);
  site.line.reset();
  await run(20 * SECOND);
  await restore();
  await site.until("the reading", () => errors.length > 0, 10 * SECOND);
  ok(Math.abs(errors[0] ?? NaN) < SECOND, errors.join());
});

test("lost statuses do not hide a clock error that is smaller than the wait", async (t) => {
  const { site } = await start(t, MOBILE);
  const restore = await withoutReceipts(site);
  site.clockError = -10 * SECOND;
  await site.wake();
  const published = site.hub.engine.world.date(site.hub.platform.clock.now());
  let time = 0;
  site.office.subscribe("telemetry.>", (m) => (time = Date.parse(m.json<{ time: string }>().time)));
  site.program.publish("telemetry.pump.a", "1");
  await run(40 * SECOND);
  await restore();
  await site.until("the reading", () => time > 0, 15 * SECOND);
  ok(Math.abs(time - published) < SECOND, `wrong by ${time - published} ms`);
});

test("after a start without a receipt, the next starts wait briefly until one has had a receipt", async (t) => {
  const { site, boot } = await start(t, MOBILE);
  const delay = async (): Promise<number> => {
    const before = clock.now;
    await boot(0);
    const taken = clock.now - before;
    await site.cutPower();
    return Math.floor(taken / (5 * SECOND)) * 5;
  };
  const restore = await withoutReceipts(site);
  deepEqual([await delay(), await delay(), await delay()], [60, 0, 0]);
  await restore();
  equal(await delay(), 0);
  await withoutReceipts(site);
  equal(await delay(), 60);
});

test("an alarm gets the hub's time, and waits at most 2 s for it", async (t) => {
  const { site, boot } = await start(t, MOBILE);
  ok((await boot(-DAY, "alarm")) < SECOND);
  await site.stopDevice();
  await withoutReceipts(site);
  const before = clock.now;
  await boot(0, "alarm");
  equal(Math.floor((clock.now - before) / SECOND), 2);
});

test("a device does not ask for frond fleet add while its hub's cluster may be electing leaders", async (t) => {
  const { site } = await start(t, MOBILE);
  beCluster(site);
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await withoutReceipts(site);
  const advises = (): boolean => site.log.some((line) => line.includes("frond fleet add"));
  await site.wake();
  ok((await site.until("the advice", advises, 2 * MINUTE)) > MINUTE);
});
