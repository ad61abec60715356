/** A persistent session's QoS 2 messages reach the hub's stream exactly once through a spool. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { HOUR, MINUTE, SECOND, type Site } from "../site.ts";
import { run } from "../virtual-time.ts";
import { missingAtHub, mqtt, PUBLISH, QOS_2, sensorOf, start, SYNC_TIME } from "./machines.ts";

type Sensor = Awaited<ReturnType<typeof sensorOf>>;

const has = (sensor: Sensor, first: number, id: number): boolean =>
  sensor.received.includes(mqtt.packet(first, mqtt.u16(id)));

async function hold(sensor: Sensor, id: number): Promise<void> {
  sensor.send(mqtt.packet(PUBLISH | QOS_2, mqtt.field(`t/${id}`) + mqtt.u16(id)));
  await run(SECOND);
  equal(has(sensor, 0x50, id), true, "PUBREC");
}

async function release(sensor: Sensor, id: number): Promise<void> {
  sensor.ack(mqtt.PUBREL, id);
  await run(10 * SECOND);
  equal(has(sensor, 0x70, id), true, "PUBCOMP");
}

async function expectOnce(site: Site, count: number): Promise<void> {
  site.line.isOn = true;
  await site.drain(HOUR);
  const all = Array.from({ length: count }, (_, i) => i + 1);
  const { state } = await site.atHub.api("STREAM.INFO.T");
  deepEqual([await missingAtHub(site, all), state.messages], [[], count]);
}

for (const spool of ["", "batch: true"])
  for (const isOnline of [true, false])
    test(`a power cut at any step of a release (${spool || "no batches"}, line ${isOnline ? "up" : "down"})`, async (t) => {
      const { site, cutPower } = await start(t, 1, spool);
      site.line.isOn = isOnline;
      const delays = [1, 10, 20, 30, 40, 50, 60, 80, 100];
      let sensor = await sensorOf(site);
      for (const [i, delay] of delays.entries()) {
        await run(5 * SECOND);
        await hold(sensor, i + 1);
        sensor.ack(mqtt.PUBREL, i + 1);
        await run(delay);
        await cutPower("leaf");
        // The first copy leaves the hub's duplicate window.
        await run(3 * MINUTE);
        await release((sensor = await sensorOf(site)), i + 1);
      }
      await expectOnce(site, delays.length);
    });

test("the held message stays while only the spool's sync is slow", async (t) => {
  const { site, disks, cutPower } = await start(t, 1);
  site.line.isOn = false;
  const sensor = await sensorOf(site);
  await hold(sensor, 1);
  const sync = disks.leaf.sync.bind(disks.leaf);
  const slow = t.mock.method(disks.leaf, "sync", (path: string, done: () => void) => {
    if (!path.includes("/spool/")) sync(path, done);
  });
  sensor.ack(mqtt.PUBREL, 1);
  await run(20 * SYNC_TIME);
  equal((await site.atLeaf.api("STREAM.INFO.$MQTT_sess")).state.messages, 2);
  slow.mock.restore();
  await cutPower("leaf");
  await release(await sensorOf(site), 1);
  await expectOnce(site, 1);
});

test("a reconnect during a release repeats nothing for local subscribers", async (t) => {
  const { site, disks } = await start(t, 1);
  site.line.isOn = false;
  const { messages } = site.atLeaf.subscribe("t.>");
  const first = await sensorOf(site);
  await hold(first, 1);
  const sync = disks.leaf.sync.bind(disks.leaf);
  const held: (() => void)[] = [];
  const slow = t.mock.method(disks.leaf, "sync", (path: string, done: () => void) => {
    if (path.includes("/spool/")) held.push(() => sync(path, done));
    else sync(path, done);
  });
  first.ack(mqtt.PUBREL, 1);
  await run(SYNC_TIME);
  const second = await sensorOf(site);
  second.ack(mqtt.PUBREL, 1);
  await run(SECOND);
  equal(has(second, 0x70, 1), false);
  slow.mock.restore();
  for (const resume of held) resume();
  await run(SECOND);
  deepEqual([has(second, 0x70, 1), messages.length], [true, 1]);
  await expectOnce(site, 1);
});
