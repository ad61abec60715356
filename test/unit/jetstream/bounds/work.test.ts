/** Large requests give the right answers, in slices of bounded work. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { effort } from "../../../../src/core/index.ts";
import { Fixture, seen } from "../consumer/fixture.ts";
import type { Loose } from "../harness.ts";
import { backupWith, joined, receive, restore } from "../migration/transfers.ts";
import { assertReleased, assertSliced, MIB, times } from "./sizes.ts";

const GET = "$JS.API.DIRECT.GET.S";

test("a stream with 40,000 subjects", async (t) => {
  const keys = times(40_000, (i) => `s.${i}.v`);
  const f = new Fixture({ storage: "memory", allow_direct: true }, { accounts: { A: {}, B: {} } });
  for (let at = 0; at < keys.length; at += 1000) f.fill(1000, keys.slice(at, at + 1000));

  await t.test(
    "lists them in order, while later requests of both accounts are answered first",
    () => {
      const order: string[] = [];
      for (const account of ["A", "B"])
        f.bus(account).listen("r.*", ({ subject }) => order.push(subject));
      const long = f.subscribe("r.long");
      f.send("$JS.API.STREAM.INFO.S", '{"subjects_filter":"s.>"}', "", "r.long");
      f.send("$JS.API.INFO", "", "", "r.own");
      f.send("$JS.API.INFO", "", "", "r.other", "B");
      f.advance();
      deepEqual(order, ["r.other", "r.own", "r.long"]);
      deepEqual(Object.keys(long[0]?.json.state.subjects), keys.toSorted());
      assertSliced(f);
    },
  );

  await t.test("serves a consumer with a wildcard filter at the cost of its matches", () => {
    const before = effort.steps;
    equal(f.put({ filter_subject: "s.30000.>" }, "ONE").num_pending, 1);
    deepEqual(seen(f.fetch(5, "ONE")), [30_001]);
    ok(effort.steps - before < 10_000);
  });

  await t.test("takes thousands of wildcard filters in a consumer and in multi_last", () => {
    const filters = [...times(3000, (i) => `s.*.x${i}`), "s.5.*", "s.39000.*"];
    equal(f.put({ filter_subjects: filters }).num_pending, 2);
    deepEqual(seen(f.fetch(5)), [6, 39_001]);
    equal(
      f.put({ filter_subjects: filters.slice(0, -1), deliver_policy: "last" }, "LAST").delivered
        .stream_seq,
      5,
    );
    equal(f.put({ filter_subjects: [...filters, "s.1.x7"] }, "D").error.err_code, 10138);
    deepEqual(
      f.requestMany(GET, { multi_last: filters }).map(({ body }) => body),
      ["s.5.v", "s.39000.v", ""],
    );
    assertSliced(f);
  });

  await t.test("counts a watcher's initial values before it delivers any", () => {
    const inbox = f.subscribe("push");
    const config = {
      filter_subject: "s.>",
      deliver_policy: "last_per_subject",
      deliver_subject: "push",
      max_ack_pending: 2,
    };
    equal(f.put(config, "W").num_pending, 40_000);
    equal(f.api("CONSUMER.RESET.S.W").num_pending, 40_000);
    deepEqual(seen(inbox), [1, 2, 1, 2]);
    assertSliced(f);
  });

  await t.test("lists its deleted messages", () => {
    f.js.accounts.get("A")?.streams.get("S")?.store.skipTo(340_000);
    const { deleted } = f.api("STREAM.INFO.S", { deleted_details: true }).state;
    deepEqual([deleted.length, deleted[0], deleted.at(-1)], [300_000, 40_001, 340_000]);
    assertSliced(f);
  });
});

test("a page of long subjects ends early, and the next one continues it", () => {
  const f = new Fixture({ storage: "memory" }).fill(
    200,
    times(200, (i) => `s.${i}.${"x".repeat(50_000)}`),
  );
  const list = (offset: number) =>
    Object.keys(f.api("STREAM.INFO.S", { subjects_filter: ">", offset }).state.subjects);
  const { length } = list(0);
  ok(length < 200);
  equal(list(length).length, 200 - length);
});

test("a work queue compares thousands of filters without comparing every pair", () => {
  const f = new Fixture({ retention: "workqueue" });
  const filters = (name: string) => times(3000, (i) => `s.${name}${i}${i % 2 === 0 ? "" : ".*"}`);
  const before = effort.steps;
  for (const name of ["A", "B"]) f.add({ filter_subjects: filters(name) }, name);
  ok(effort.steps - before < 1e6);
  equal(f.put({ filter_subjects: [...filters("C"), "s.B2999.x"] }).error.err_code, 10100);
  assertSliced(f);
});

test("publishes wait in order while message ids are read after a restart, also through a stop", () => {
  const f = new Fixture();
  for (let i = 1; i <= 15_000; i++) f.send("s.x", "", { "Nats-Msg-Id": i });
  f.advance(10);
  f.restart();
  const acks = f.subscribe("r");
  for (const id of [14_999, "", "new", "new"]) f.send("s.x", "", { "Nats-Msg-Id": id }, "r");
  f.advance(100);
  deepEqual(
    acks.map(({ json }) => json.seq),
    [14_999, 15_001, 15_002, 15_002],
  );
  equal(f.bus().paused, 0);
  assertSliced(f);

  f.restart();
  f.disk.readDelay = 5;
  for (const id of [9000, "last"]) f.send("s.x", "", { "Nats-Msg-Id": id });
  f.advance();
  equal(f.bus().paused, 2);
  f.restart();
  equal(f.state().last_seq, 15_003);
});

test("a large direct get waits for its requester, whose further requests wait too", () => {
  const f = new Fixture({ allow_direct: true });
  for (let i = 0; i < 20; i++) f.publish("s.x", "x".repeat(50_000));
  f.bus().setCongested(true);
  const [batch, gone] = [f.subscribe("batch"), f.subscribe("gone")];
  for (const reply of ["batch", "gone"]) f.send(GET, '{"seq":1,"batch":100}', "", reply);
  equal(f.request(`${GET}.s.x`).body.length, 50_000);
  f.advance(10);
  deepEqual([batch.length, f.bus().paused], [1, 3]);
  gone.close();
  f.bus().setCongested(false);
  f.advance(10);
  deepEqual([batch.length, batch.at(-1)?.status], [21, "204 EOB"]);
  assertReleased(f);
});

test("backups of many consumers, and of many unacknowledged messages, restore in slices", () => {
  const f = new Fixture({ storage: "memory" }).fill(12_000).add({ max_ack_pending: -1 });
  for (const message of f.fetch(12_000).slice(0, 600)) f.ack(message, "-NAK");
  f.fetch(600);
  const chunks = receive(f);
  f.api("STREAM.SNAPSHOT.S", { deliver_subject: "backup" });
  f.advance(10);
  const counts = f.counts();
  f.api("STREAM.DELETE.S");
  restore(f, joined(chunks), { name: "S" }, MIB);
  deepEqual(f.counts(), { ...counts, unacked: 12_000, redelivered: 600 });
  const config = { name: "T", storage: "memory" };
  equal(restore(f, backupWith(times(400, () => "{}")), config).state.consumer_count, 400);
  assertReleased(f);
  assertSliced(f);
});

test("a stream with many sources starts in slices, and still opens and updates under a lower limit", () => {
  const f = new Fixture();
  const sources = times(400, (i) => ({ name: "O", external: { api: `$JS.site${i}.API` } }));
  equal(f.updateStream({ sources }).sources.length, 400);
  assertSliced(f);
  f.restart();
  f.js.options = { ...f.js.options, bounds: { ...f.js.options.bounds, streamInputs: 10 } };
  equal(f.updateStream({ max_msgs: 5 }).sources.length, 400);
  match(f.updateStream({ subjects: ["a", "b"] }).error.description, /bounds\.stream_inputs/);
});

test("oversized lists and schedules are refused with the name of the limit", () => {
  const f = new Fixture({ allow_direct: true, allow_msg_schedules: true }).add();
  const bounds = { ...f.js.options.bounds, requestValues: 50_000, schedulePattern: 1024 };
  f.js.options = { ...f.js.options, bounds };
  const many = times(60_000, String);
  match(f.put({ filter_subjects: many }).error.description, /bounds\.request_values/);
  match(f.request(GET, { multi_last: many }).status, /^413 .*bounds\.request_values/);
  match(f.pull({ many })[0]?.status ?? "", /^400 .*bounds\.request_values/);
  const schedule = (list: string): Loose =>
    f.publish("s.a", "", {
      "Nats-Schedule": `${list} ${list} * * * *`,
      "Nats-Schedule-Target": "s.b",
    });
  match(schedule("*,".repeat(9000)).error.description, /bounds\.schedule_pattern/);
  equal(schedule(times(60, String).join(",")).seq, 1);
  assertSliced(f);
});

test("an account that overflows the API queue loses only its own requests", () => {
  const f = new Fixture({}, { accounts: { A: {}, B: {} }, infoQueueLimit: 10 });
  const [own, other] = [f.subscribe("r"), f.subscribe("r", "B")];
  for (const account of "BAAAAAAAAB") f.send("$JS.API.INFO", "", "", "r", account);
  f.advance();
  deepEqual([own.length, other.length], [0, 2]);
  assertReleased(f);
});
