/** A `$share` group gives each job to one member, however long that member takes. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { MqttSite, type Worker } from "./mqtt-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { run } from "./virtual-time.ts";

const { Client } = await import("./client.ts");
const { bytes, u16, u32 } = await import("../../unit/server/mqtt/client.ts");

const GROUP = "$share/workers/job";
const WINDOW = "max_ack_pending: 8";
const NEVER = Infinity;
const ONE_AT_A_TIME = { v5: true, properties: bytes(0x21) + u16(1) };
const TWO_AT_A_TIME = { v5: true, properties: bytes(0x21) + u16(2) };
const SMALL_PACKETS = { v5: true, properties: bytes(0x27) + u32(100) };

const NO_REPEATS = 'server_metadata { "frond.mqtt_repeat": "false" }';
/** Each has a backlog of minutes. Only MQTT 3's repeat limits the time for one job. */
const SLOW = [
  ["MQTT 3", {}, 25 * SECOND, ""],
  ["MQTT 3 without repeats", {}, 45 * SECOND, NO_REPEATS],
  ["Receive Maximum 1", ONE_AT_A_TIME, 45 * SECOND, ""],
] as const;

const sorted = (...lists: number[][]): number[] => lists.flat().sort((a, b) => a - b);
const gotBy = (workers: Worker[]): number[] => sorted(...workers.map(({ got }) => got));
const heldBy = (workers: Worker[]): number[] => sorted(...workers.map(({ held }) => held));

async function windowOf(site: MqttSite): Promise<number> {
  const list = await new Client(site.server("hub")).api("CONSUMER.LIST.$MQTT_msgs");
  return Number(/"max_ack_pending":(\d+)/.exec(JSON.stringify(list))?.[1]);
}

for (const places of [
  ["hub", "hub", "hub"],
  ["a", "b", "b"],
  ["hub", "a", "b"],
])
  for (const [kind, login, pace, more] of SLOW)
    test(`slow members at ${places.join(", ")} get each job once (${kind})`, async (t) => {
      const site = await MqttSite.start(t, places, WINDOW, more);
      const workers: Worker[] = [];
      for (const place of places) workers.push(await site.worker(place, GROUP, pace, login));
      const jobs = await site.publish(16);
      await run(13 * MINUTE);
      deepEqual(gotBy(workers), jobs);
      equal(await windowOf(site), 8);
    });

for (const place of ["hub", "a"])
  for (const [kind, login, pace, more] of SLOW)
    test(`a single slow member at ${place} gets its backlog once and in order (${kind})`, async (t) => {
      const site = await MqttSite.start(t, [place], WINDOW, more);
      const worker = await site.worker(place, GROUP, pace, login);
      const jobs = await site.publish(20);
      await run(16 * MINUTE);
      deepEqual(worker.got, jobs);
    });

for (const [from, to] of [
  ["hub", "hub"],
  ["hub", "a"],
  ["a", "b"],
] as const)
  test(`the old jobs of a member at ${from} go to one at ${to} as soon as it leaves`, async (t) => {
    const site = await MqttSite.start(t, [from, to]);
    const leaver = await site.worker(from, GROUP, NEVER);
    const jobs = await site.publish(10);
    const other = await site.worker(to, GROUP, 0);
    await run(5 * MINUTE);
    deepEqual([leaver.held, other.got], [jobs, []]);
    leaver.leave();
    await run(SECOND);
    deepEqual(sorted(other.got), jobs);
  });

test("the jobs of a member whose server falls silent go to another within 30 s", async (t) => {
  const site = await MqttSite.start(t, ["a"]);
  const lost = await site.worker("a", GROUP, NEVER);
  const jobs = await site.publish(10);
  const other = await site.worker("hub", GROUP, 0);
  await run(2 * MINUTE);
  deepEqual([lost.held, other.got], [jobs, []]);
  site.lineOf("a").isOn = false;
  await run(31 * SECOND);
  deepEqual(sorted(other.got), jobs);
});

test("an outage of the link moves no job between the members of one server", async (t) => {
  const site = await MqttSite.start(t, ["a"]);
  const workers = [await site.worker("a", GROUP, NEVER), await site.worker("a", GROUP, NEVER)];
  const jobs = await site.publish(20);
  await run(SECOND);
  site.lineOf("a").up.stall(45 * SECOND);
  await run(3 * MINUTE);
  deepEqual(heldBy(workers), jobs);
});

for (const [stuckAt, place] of [
  [["hub"], "hub"],
  [["hub", "hub", "hub"], "hub"],
  [["hub"], "a"],
  [["a"], "hub"],
  [["a", "b"], "c"],
] as const)
  for (const [kind, login] of [
    ["MQTT 3", {}],
    ["Receive Maximum 1", ONE_AT_A_TIME],
  ] as const)
    test(`members at ${stuckAt.join(", ")} that never acknowledge do not stop one at ${place} (${kind})`, async (t) => {
      const site = await MqttSite.start(t, [...stuckAt, place], WINDOW);
      const stuck: Worker[] = [];
      for (const name of stuckAt) stuck.push(await site.worker(name, GROUP, NEVER, login));
      const jobs = await site.publish(100);
      await run(5 * MINUTE);
      const working = await site.worker(place, GROUP, 10);
      jobs.push(...(await site.publish(100)));
      await run(3 * MINUTE);
      deepEqual(heldBy([...stuck, working]), jobs);
      ok(stuck.every(({ held }) => held.length <= 8));
      for (const worker of stuck) worker.leave();
      await run(MINUTE);
      deepEqual(sorted(working.done), jobs);
      equal(await windowOf(site), 8);
    });

for (const stuckAt of [["hub"], ["hub", "a"]])
  test(`stalled members at ${stuckAt.join(", ")} do not stop one that is further from the store`, async (t) => {
    const site = await MqttSite.start(t, ["store", ...stuckAt, "b"], WINDOW);
    const stuck: Worker[] = [];
    for (const name of stuckAt) stuck.push(await site.worker(name, GROUP, NEVER));
    const jobs = await site.publish(40);
    await run(MINUTE);
    const working = await site.worker("b", GROUP, 10);
    await run(2 * MINUTE);
    deepEqual(sorted(heldBy(stuck), working.got), jobs);
  });

test("a member that has stopped acknowledging gets at most 20 jobs while another works", async (t) => {
  const site = await MqttSite.start(t, []);
  const stuck = await site.worker("hub", GROUP, NEVER);
  const jobs = await site.publish(1);
  const working = await site.worker("hub", GROUP, 10);
  await run(20 * SECOND);
  jobs.push(...(await site.publish(100)));
  await run(SECOND);
  deepEqual([stuck.got.length, gotBy([stuck, working])], [20, jobs]);
});

test("a stalled member gets jobs only up to its Receive Maximum", async (t) => {
  const site = await MqttSite.start(t, []);
  const stuck = await site.worker("hub", GROUP, NEVER, TWO_AT_A_TIME);
  const jobs = await site.publish(1);
  const working = await site.worker("hub", GROUP, 10);
  await run(20 * SECOND);
  jobs.push(...(await site.publish(40)));
  await run(SECOND);
  deepEqual([stuck.got.length, gotBy([stuck, working])], [2, jobs]);
});

test("a stalled member whose jobs fill its memory delays no other job", async (t) => {
  const site = await MqttSite.start(t, [], "", "max_payload: 64KB, max_pending: 64KB");
  const stuck = await site.worker("hub", GROUP, NEVER, { v5: true });
  const first = await site.publish(1, 40_000);
  const working = await site.worker("hub", GROUP, 10);
  await run(20 * SECOND);
  const later = await site.publish(40);
  await run(SECOND);
  deepEqual([stuck.got, sorted(working.got)], [first, later]);
});

for (const [place, block] of [
  ["hub", ""],
  ["a", ""],
  ["hub", 'ack_wait: "30s"'],
] as const)
  test(`a member at ${place} that has skipped a job keeps its turn (${block || "default"})`, async (t) => {
    const site = await MqttSite.start(t, [place], block);
    const failed = await site.worker(place, GROUP, 10, { v5: true });
    failed.skips = 1;
    await site.publish(1);
    const other = await site.worker(place, GROUP, 10);
    await run(25 * SECOND);
    const jobs = await site.publish(40);
    await run(SECOND);
    ok(failed.done.length > 0);
    deepEqual(sorted(failed.done, other.done).slice(-40), jobs);
  });

for (const [from, to] of [
  ["hub", "hub"],
  ["a", "hub"],
] as const)
  test(`a member at ${from} that unsubscribes keeps the jobs that it has received`, async (t) => {
    const site = await MqttSite.start(t, [from, to]);
    const leaver = await site.worker(from, GROUP, 50 * SECOND, TWO_AT_A_TIME);
    leaver.failing.add(2);
    await site.publish(4);
    const other = await site.worker(to, GROUP, 0);
    leaver.unsubscribe(GROUP);
    await run(SECOND);
    deepEqual(sorted(other.got), [3, 4]);
    await site.publish(1);
    await run(2 * MINUTE);
    deepEqual([leaver.got, leaver.done, sorted(other.got)], [[1, 2], [1], [3, 4, 5]]);
    leaver.leave();
    await run(SECOND);
    deepEqual(sorted(other.got), [2, 3, 4, 5]);
  });

test("the log names a member once that has been stalled for a minute, and no slow one", async (t) => {
  const site = await MqttSite.start(t, []);
  await site.worker("hub", GROUP, NEVER, { id: "hung", v5: true });
  await site.worker("hub", "$share/others/job", 45 * SECOND, { id: "slow", v5: true });
  await site.publish(5);
  await run(55 * SECOND);
  deepEqual(site.logged("ack_wait"), []);
  await run(20 * SECOND);
  equal(site.logged("ack_wait").length, 1);
  await run(3 * MINUTE);
  equal(site.logged("ack_wait").length, 1);
  match(site.logged("ack_wait").join(), /"hung" .* "\$share\/workers\/job" .* holds 5\./);
});

for (const [from, to] of [
  ["hub", "hub"],
  ["hub", "a"],
  ["a", "hub"],
] as const)
  test(`with ack_wait, an open job at ${from} moves on to ${to} after it`, async (t) => {
    const site = await MqttSite.start(t, [from, to], 'ack_wait: "40s"');
    await site.worker(from, GROUP, NEVER, { v5: true });
    const jobs = await site.publish(10);
    const other = await site.worker(to, GROUP, 0);
    await run(35 * SECOND);
    deepEqual(other.got, []);
    await run(3 * SECOND);
    deepEqual(sorted(other.got), jobs);
  });

test("an MQTT 3 member that acknowledges nothing gets its jobs again, and no other member does", async (t) => {
  const site = await MqttSite.start(t, []);
  const worker = await site.worker("hub", GROUP, NEVER);
  await site.publish(2);
  const other = await site.worker("hub", GROUP, 0);
  await run(65 * SECOND);
  deepEqual([worker.got, other.got], [[1, 2, 1, 2, 1, 2], []]);
});

for (const failing of [[1], [2, 3], [30], [60]])
  test(`a busy MQTT 3 member gets only the jobs again that it has skipped: ${failing.join(", ")}`, async (t) => {
    const site = await MqttSite.start(t, []);
    const worker = await site.worker("hub", GROUP, 400);
    for (const job of failing) worker.failing.add(job);
    const jobs = await site.publish(60);
    await run(28 * SECOND);
    deepEqual(worker.got, jobs);
    jobs.push(...(await site.publish(10)));
    await run(28 * SECOND);
    deepEqual([sorted(worker.got), sorted(worker.done)], [sorted(jobs, failing), jobs]);
  });

test("with ack_wait, a single MQTT 3 member gets an open job again", async (t) => {
  const site = await MqttSite.start(t, [], 'ack_wait: "40s"');
  const worker = await site.worker("hub", GROUP, NEVER);
  await site.publish(1);
  await run(MINUTE);
  deepEqual(worker.got, [1, 1]);
});

for (const [smallAt, place] of [
  ["hub", "a"],
  ["a", "hub"],
  ["a", "b"],
  ["a", "a"],
] as const) {
  test(`jobs that are too large for a member at ${smallAt} wait for a slow one at ${place}`, async (t) => {
    const site = await MqttSite.start(t, [smallAt, place]);
    await site.worker(smallAt, GROUP, 0, SMALL_PACKETS);
    const slow = await site.worker(place, GROUP, 25 * SECOND, ONE_AT_A_TIME);
    const jobs = await site.publish(6, 200);
    await run(10 * MINUTE);
    deepEqual(sorted(slow.held), jobs);
  });

  test(`a member at ${place} keeps its jobs again after one with a size limit has left ${smallAt}`, async (t) => {
    const site = await MqttSite.start(t, [smallAt, place]);
    const other = await site.worker(smallAt, GROUP, NEVER, { v5: true });
    const holder = await site.worker(place, GROUP, NEVER, { v5: true });
    (await site.worker(smallAt, GROUP, 0, SMALL_PACKETS)).leave();
    await run(SECOND);
    const jobs = await site.publish(10);
    await run(5 * MINUTE);
    deepEqual(gotBy([holder, other]), jobs);
  });
}

test("a stuck member does not stop one with a size limit on another server", async (t) => {
  const site = await MqttSite.start(t, ["a"], WINDOW);
  await site.worker("a", GROUP, NEVER, ONE_AT_A_TIME);
  const jobs = await site.publish(20);
  await run(MINUTE);
  const working = await site.worker("hub", GROUP, 0, SMALL_PACKETS);
  await run(2 * MINUTE);
  deepEqual(sorted(working.held), jobs);
});
