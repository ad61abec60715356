/** When a client of MQTT 3 gets an unacknowledged message again. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { MqttSite, type Worker } from "./mqtt-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { run } from "./virtual-time.ts";

const { devicePortsConf } = await import("../../../src/office/setup/templates.ts");

const GENERATED = /^server_metadata.*/m.exec(devicePortsConf({ ports: {} } as never))?.[0];
const SESSION = { id: "worker", resume: true };
const WINDOW = "max_ack_pending: 8";
/** With that window, the oldest open message and the 263 after it fill a session's feed. */
const FEED = 264;
const WARNING = "gets no more messages";

const repeatsOf = ({ got }: Worker): number[] => got.filter((job, at) => got.indexOf(job) < at);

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

for (const [place, qos, login] of [
  ["hub", 1, {}],
  ["hub", 2, SESSION],
  ["a", 1, SESSION],
] as const)
  test(`a skipped message at QoS ${qos} is repeated only once it blocks the feed at ${place}`, async (t) => {
    const site = await MqttSite.start(t, [place], WINDOW, GENERATED);
    const worker = await site.worker(place, "job", 0, login, qos);
    for (const job of [1, 2, 20, 100]) worker.failing.add(job);
    const jobs = await site.publish(FEED - 1, 0, "job", qos);
    await run(MINUTE + 5 * SECOND);
    deepEqual(worker.got, jobs);
    jobs.push(...(await site.publish(30, 0, "job", qos)));
    await run(35 * SECOND);
    deepEqual([worker.held, repeatsOf(worker), worker.open], [jobs, [1, 2, 20], [100]]);
    await run(MINUTE + 5 * SECOND);
    deepEqual([repeatsOf(worker), site.logged(WARNING)], [[1, 2, 20], []]);
  });

test("a message that is skipped on one subscription does not stop another", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW, GENERATED);
  const worker = await site.worker("hub", "rare/job", 0);
  worker.subscribe("job");
  worker.skips = 1;
  const jobs = [...(await site.publish(1, 0, "rare/job")), ...(await site.publish(FEED))];
  await run(35 * SECOND);
  deepEqual([worker.held, worker.open], [jobs, []]);
});

test("a skipped message is repeated when large ones after it fill the feed's memory", async (t) => {
  const site = await MqttSite.start(t, [], "", `${GENERATED}, max_payload: 8KB, max_pending: 64KB`);
  const worker = await site.worker("hub", "job", 0);
  worker.skips = 1;
  const jobs = await site.publish(20, 4000);
  await run(35 * SECOND);
  deepEqual([worker.held, repeatsOf(worker)], [jobs, [1]]);
});

test("a message that is skipped again after a reconnect is repeated", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW, GENERATED);
  const first = await site.worker("hub", "job", 0, SESSION);
  first.skips = 1;
  await site.publish(FEED + 1);
  await run(SECOND);
  first.leave();
  const second = await site.worker("hub", "job", Infinity, SESSION);
  second.pace = 0;
  await run(35 * SECOND);
  deepEqual(second.got, [1, 1, FEED + 1]);
});

test("a slow client whose feed is full gets no repeat and causes no warning", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW, GENERATED);
  const inOrder = await site.worker("hub", "job", 70 * SECOND);
  // It has skipped a message, but still has work.
  const busy = await site.worker("hub", "job", 20 * SECOND);
  busy.failing.add(2);
  await site.publish(FEED + 10);
  await run(3 * MINUTE);
  deepEqual([inOrder.done, busy.done.length], [[1, 2], 8]);
  deepEqual([repeatsOf(inOrder), repeatsOf(busy), site.logged(WARNING)], [[], [], []]);
});

test("a pause with a full feed does not repeat the backlog of a client with two queues", async (t) => {
  const site = await MqttSite.start(t, [], "", GENERATED);
  const worker = await site.worker("hub", "job", 45 * SECOND);
  await site.publish(1);
  worker.pace = SECOND;
  await site.publish(50);
  worker.pace = Infinity;
  const [urgent = 0] = await site.publish(1);
  worker.acknowledge(urgent);
  worker.pace = SECOND;
  await site.publish(1400);
  await run(2 * MINUTE);
  deepEqual(repeatsOf(worker), [1]);
});

test("a client gets no repeat while it has unread output", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW, `${GENERATED}\nwrite_deadline: "10m"`);
  const worker = await site.worker("hub", "job", 0);
  worker.skips = 1;
  const jobs = await site.publish(FEED - 1);
  await run(SECOND);
  const resume = worker.stall();
  jobs.push(...(await site.publish(1)));
  await run(65 * SECOND);
  resume();
  await run(SECOND);
  deepEqual([worker.got, site.logged(WARNING)], [jobs, []]);
  jobs.push(...(await site.publish(1)));
  await run(35 * SECOND);
  deepEqual([worker.held, repeatsOf(worker)], [jobs, [1]]);
});

test("an MQTT 3 client that also skips the repeat gets further ones, and the log names it once", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW, GENERATED);
  const worker = await site.worker("hub", "job", 0, SESSION);
  worker.skips = 1;
  const jobs = await site.publish(FEED + 1);
  await run(SECOND);
  worker.skips = 3;
  await run(125 * SECOND);
  deepEqual([worker.held, repeatsOf(worker)], [jobs, [1, 1, 1, 1]]);
  equal(site.logged(WARNING).length, 1);
});

test("an MQTT 5 client gets no repeat, and the log names it once", async (t) => {
  const site = await MqttSite.start(t, [], WINDOW);
  const worker = await site.worker("hub", "job", 0, { id: "logger", v5: true });
  worker.skips = 1;
  const jobs = await site.publish(FEED + 1);
  await run(95 * SECOND);
  deepEqual([worker.got, site.logged(WARNING).length], [jobs.slice(0, FEED), 1]);
  match(site.logged(WARNING).join(), /"logger" .* on "job"\. Make it acknowledge every message/);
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
