/** The hub's time corrects the readings of a fleet's device, on slow lines and after many starts. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  DAY,
  finished,
  FleetSite,
  type FleetSiteOptions,
  MINUTE,
  MOBILE,
  SECOND,
} from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const remote = 'spool { subjects: "telemetry.>", store: memory, confirm: stream, timestamp: json }';

/** `boot` publishes a reading before the link is up, and returns the error of the time that the hub gets. */
async function start(t: TestContext, line: FleetSiteOptions) {
  const site = await FleetSite.start(t, { ...line, remote });
  await site.api("STREAM.CREATE.T", { name: "T", subjects: ["telemetry.>"], storage: "memory" });
  const readings: { time: string; value: number; time_uncertain?: true }[] = [];
  site.office.subscribe("telemetry.>", (m) => readings.push(m.json()));
  const boot = async (clockError: number): Promise<number> => {
    site.clockError = clockError;
    readings.length = 0;
    await site.startDevice();
    const { engine, platform } = site.hub;
    site.program.publish("telemetry.pump.a", String(engine.world.date(platform.clock.now())));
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
