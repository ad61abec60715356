/** When a client of MQTT 3 gets an unacknowledged message again. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { MqttSite } from "./mqtt-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { run } from "./virtual-time.ts";

const { devicePortsConf } = await import("../../src/office/setup/templates.ts");

const GENERATED = /^server_metadata.*/m.exec(devicePortsConf({ ports: {} } as never))?.[0];
const SESSION = { id: "worker", resume: true };

test("by default, a connected client gets an open message again every 30 s", async (t) => {
  const site = await MqttSite.start(t, []);
  const worker = await site.worker("hub", "job", Infinity);
  await site.publish(2);
  await run(65 * SECOND);
  deepEqual(worker.got, [1, 2, 1, 2, 1, 2]);
});

test("on a generated device, a slow client gets its backlog once", async (t) => {
  const site = await MqttSite.start(t, [], "", GENERATED);
  const worker = await site.worker("hub", "job", 10 * SECOND);
  const jobs = await site.publish(20);
  await run(5 * MINUTE);
  deepEqual([worker.got, worker.done], [jobs, jobs]);
});

test("on a generated device, a reconnect repeats what is open", async (t) => {
  const site = await MqttSite.start(t, [], "", GENERATED);
  const first = await site.worker("hub", "job", 10 * SECOND, SESSION);
  await site.publish(10);
  await run(65 * SECOND);
  first.leave();
  const second = await site.worker("hub", "job", 0, SESSION);
  deepEqual(second.got, [7, 8, 9, 10]);
});

test("the generated line does not delay the jobs of a member that leaves or is cut off", async (t) => {
  const site = await MqttSite.start(t, ["a", "b"], "", GENERATED);
  const leaver = await site.worker("a", "$share/g/job", Infinity);
  const lost = await site.worker("b", "$share/g/job", Infinity);
  const jobs = await site.publish(20);
  const other = await site.worker("hub", "$share/g/job", 0);
  await run(MINUTE);
  ok(leaver.got.length > 0 && lost.got.length > 0);
  leaver.leave();
  await run(SECOND);
  deepEqual(other.got, leaver.got);
  site.lineOf("b").isOn = false;
  await run(31 * SECOND);
  deepEqual(
    other.got.toSorted((a, b) => a - b),
    jobs,
  );
});
