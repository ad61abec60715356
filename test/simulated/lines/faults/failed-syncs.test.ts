/** No answer lets a sender forget a message that a failed sync may have dropped. */
import { deepEqual } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { HOUR, MINUTE, SECOND } from "../site.ts";
import { run } from "../virtual-time.ts";
import { missingAtHub, mqtt, PUBLISH, QOS_1, sensorOf, start } from "./machines.ts";

/** The line is down, and each sync of the leaf node fails. Message 1 awaits a PONG, and 2 a PUBACK. */
async function failing(t: TestContext) {
  const machines = await start(t, 1);
  const { site, disks } = machines;
  site.line.isOn = false;
  const sensor = await sensorOf(site);
  site.atLeaf.publish("t.0", "");
  sensor.send(mqtt.packet(PUBLISH | QOS_1, mqtt.field("t/0") + mqtt.u16(9)));
  await run(3 * MINUTE);
  const answered = new Set<string>();
  disks.leaf.failsSyncs = true;
  site.atLeaf.publish("t.1", "");
  site.atLeaf.flush(() => answered.add("PONG"));
  sensor.send(mqtt.packet(PUBLISH | QOS_1, mqtt.field("t/2") + mqtt.u16(2)));
  const answers = async (wait: number): Promise<string[]> => {
    await run(wait);
    if (sensor.received.includes(mqtt.packet(0x40, mqtt.u16(2)))) answered.add("PUBACK");
    return [...answered];
  };
  return { ...machines, answers };
}

test("a flush and a PUBACK outlast one failed sync", async (t) => {
  const { site, disks, cutPower, answers } = await failing(t);
  deepEqual(await answers(200), []);
  disks.leaf.failsSyncs = false;
  deepEqual(await answers(SECOND), ["PONG", "PUBACK"]);
  await cutPower("leaf");
  site.line.isOn = true;
  await site.drain(HOUR);
  deepEqual(await missingAtHub(site, [1, 2]), []);
});

test("while syncs keep failing, a PUBACK waits for the delivery and a flush does not", async (t) => {
  const { site, disks, answers } = await failing(t);
  deepEqual(await answers(20 * SECOND), ["PONG"]);
  site.line.isOn = true;
  await site.drain(HOUR);
  deepEqual([await answers(SECOND), await missingAtHub(site, [1, 2])], [["PONG", "PUBACK"], []]);
  disks.leaf.failsSyncs = false;
});

test("a message whose dropped pages are evicted gets no answer", async (t) => {
  const { site, disks, answers } = await failing(t);
  await run(200);
  disks.leaf.evictDropped();
  disks.leaf.failsSyncs = false;
  // The third is the copy for MQTT sessions.
  deepEqual([await answers(10 * SECOND), site.spool.damaged], [[], 3]);
});
