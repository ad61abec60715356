/** NTP corrects the hub's clock while a device is connected. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { DAY, FleetSite, HOUR, MINUTE, MOBILE, SECOND } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const remote = 'spool { subjects: "telemetry.>", store: memory, timestamp: json }';

async function belowWrongHub(t: TestContext, error: number, line = MOBILE): Promise<FleetSite> {
  const site = await FleetSite.start(t, { ...line, remote });
  site.hubClockError = error;
  await site.wake();
  return site;
}

for (const [error, after, within] of [
  [2 * HOUR, 10 * SECOND, 20 * SECOND],
  [-2 * HOUR, MINUTE, MINUTE],
  [2 * HOUR, 3 * MINUTE, 3 * MINUTE],
] as const)
  test(`readings are right ${within} ms after a hub's error of ${error} ms ends at ${after} ms`, async (t) => {
    const site = await belowWrongHub(t, error);
    const readings: { time: string; value: number }[] = [];
    site.office.subscribe("telemetry.>", (m) => readings.push(m.json()));
    await run(after);
    deepEqual(site.problems, ["wrong_clock"]);
    site.hubClockError = 0;
    await run(within);
    const { engine, platform } = site.hub;
    site.program.publish("telemetry.pump.a", String(engine.world.date(platform.clock.now())));
    await run(MINUTE);
    deepEqual(
      readings.map(({ time, value }) => Math.abs(Date.parse(time) - value) < SECOND),
      [true],
    );
    deepEqual(site.problems, []);
  });

for (const line of [MOBILE, { up: 9.6, roundTrip: 2000 }])
  test(`a request runs right after a late correction, at ${line.up} kbit/s`, async (t) => {
    const site = await belowWrongHub(t, 2 * HOUR, line);
    let runs = 0;
    site.program.subscribe("commands.pump.valve", (m) => void m.respond(String(++runs)));
    await site.request("valve", "before");
    await run(3 * HOUR);
    site.hubClockError = 0;
    await site.request("valve", "after", { ttl: 10 * MINUTE });
    await run(15 * SECOND);
    deepEqual(await site.states("after"), ["done"]);
    equal(runs, 2);
  });

test("a lasting difference costs a few statuses, and delays no hourly one", async (t) => {
  const site = await belowWrongHub(t, 2 * HOUR);
  await run(DAY / 4);
  const times = site.statuses.map(({ at }) => at);
  ok(times.length >= 9 && times.length <= 12, `${times.length} statuses`);
  ok(times.every((at, i) => at - (times[i - 1] ?? at) < HOUR + MINUTE));
});

for (const [what, interrupt] of [
  ["link", (site: FleetSite) => site.line.reset()],
  ["run", (site: FleetSite) => site.stopDevice().then(() => site.wake())],
] as const)
  test(`a late receipt for a status of an earlier ${what} moves no reading's time`, async (t) => {
    const site = await FleetSite.start(t, { ...MOBILE, remote });
    // The stream's receipts wait here, as they do in a cluster that has stalled.
    const republish = { src: "fleet.status.*", dest: "held", headers_only: true };
    await site.editStream("FLEET_STATUS", { republish });
    const held: (() => void)[] = [];
    site.office.subscribe("held", ({ headers }) =>
      held.push(() =>
        site.office.publish(`_INBOX.pump.fleet.${7 * DAY}`, "", {
          headers: Object.fromEntries(headers),
        }),
      ),
    );
    await site.wake();
    await run(20 * SECOND);
    const earlier = held.length;
    await interrupt(site);
    await site.until("the next status", () => held.length > earlier, MINUTE);
    for (const release of held) release();
    await run(SECOND);
    const errors: number[] = [];
    site.office.subscribe("telemetry.>", (m) => {
      const { time, value } = m.json<{ time: string; value: number }>();
      errors.push(Math.abs(Date.parse(time) - value));
    });
    const { engine, platform } = site.hub;
    site.program.publish("telemetry.pump.a", String(engine.world.date(platform.clock.now())));
    await run(10 * SECOND);
    ok(errors.length === 1 && errors.every((error) => error < 10), errors.join());
    deepEqual(site.problems, []);
  });
