/** Creating, updating, listing, purging and deleting streams. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { type Completion, StorageError } from "../../../../src/storage/index.ts";
import { Harness, SECOND } from "../harness.ts";

test("a new stream has the defaults of nats-server, in its order", () => {
  equal(
    JSON.stringify(new Harness().api("STREAM.CREATE.S", { name: "S", placement: {} }).config),
    '{"name":"S","subjects":["S"],"retention":"limits","max_consumers":-1,"max_msgs":-1,' +
      '"max_bytes":-1,"max_age":0,"max_msgs_per_subject":-1,"max_msg_size":-1,"discard":"old",' +
      '"storage":"file","num_replicas":1,"duplicate_window":120000000000,"compression":"none",' +
      '"allow_direct":false,"mirror_direct":false,"sealed":false,"deny_delete":false,' +
      '"deny_purge":false,"allow_rollup_hdrs":false,"consumer_limits":{},"allow_msg_ttl":false,' +
      '"metadata":{"_nats.level":"5","_nats.req.level":"0","_nats.ver":"2.15.4"}}',
  );
});

const external = (api: string, deliver = "") => ({ name: "O", external: { api, deliver } });

const INVALID: readonly (readonly [config: object, code: number, description?: RegExp])[] = [
  [{ sealed: true }, 10052, /sealed/],
  [{ num_replicas: 3 }, 10074],
  [{ max_age: SECOND, duplicate_window: 2 * SECOND }, 10052, /larger then max age/],
  [{ max_msgs: -2, pedantic: true }, 10157, /max_msgs must be set to -1/],
  [{ first_seq: 2 ** 60 }, 10052, /first sequence/],
  [{ subjects: ["a.*.c", "x", "a.b.>"] }, 10052, /"a.\*.c" overlaps with "a.b.>"/],
  [{ subjects: ["*.>"] }, 10052, /no-ack/],
  [{ subjects: ["*.x"] }, 10052, /jetstream api/],
  [{ subjects: ["o.x.>"] }, 10065],
  [{ allow_msg_counter: true, retention: "interest" }, 10052, /only use limits/],
  [{ subject_delete_marker_ttl: SECOND, pedantic: true }, 10052, /TTLs are disabled/],
  [{ mirror: { name: "O" }, allow_atomic: true }, 10198],
  [{ mirror: { name: "O" }, max_msg_size: 10 }, 10030],
  [{ mirror: { name: "O", filter_subject: "a b" } }, 10049],
  [{ mirror: external("$JS.API") }, 10021],
  [{ mirror: external("", "d.*") }, 10024],
  [{ sources: [{ name: "O" }, { name: "O", filter_subject: ">" }] }, 10140],
  [{ sources: [{ name: "O", subject_transforms: [{ src: "a.*" }, { src: "a.b" }] }] }, 10147],
  [{ sources: [{ name: "S" }] }, 10052, /cycle/],
  [{ subject_transform: { src: "s.*", dest: "{{nothing(1)}}" } }, 10156],
  [{ subjects: ["s.>"], republish: { dest: ">" } }, 10052, /forms a cycle/],
];

test("an invalid config gets the error of nats-server and creates nothing", () => {
  const h = new Harness();
  h.addStream({ name: "O", subjects: ["o.*.y"], max_msg_size: 100 });
  for (const [config, code, description = /./] of INVALID) {
    const { error } = h.api("STREAM.CREATE.S", { name: "S", ...config });
    equal(error?.err_code, code, JSON.stringify(config));
    match(error.description, description);
  }
  deepEqual(h.api("STREAM.NAMES").streams, ["O"]);
});

test("subjects that would take long to compare are refused", () => {
  const subjects = Array.from({ length: 1500 }, (_, i) => [`a.*.x${i}`, `a.k${i}.y`]).flat();
  const h = new Harness();
  match(h.api("STREAM.CREATE.S", { name: "S", subjects }).error.description, /too many subjects/);
});

test("any valid name stays inside the store and comes back after a restart", () => {
  const h = new Harness();
  const names = ["CON", "a:b", "con", "é".repeat(127), "\0"].sort();
  for (const [i, name] of names.entries()) h.addStream({ name, subjects: [`n${i}`] });
  equal(h.api("STREAM.CREATE.a/b", { name: "a/b" }).error.err_code, 10128);
  h.restart();
  deepEqual(h.api("STREAM.NAMES").streams, names);
});

test("creating a stream again succeeds only with the same config", () => {
  const h = new Harness();
  const { created, config } = h.addStream({ metadata: { a: "b" } });
  h.restart({ kill: true, downFor: 1000 });
  equal(h.api("STREAM.CREATE.S", config).created, created);
  equal(h.api("STREAM.CREATE.S", { ...config, max_msgs: 1 }).error.err_code, 10058);
});

test("an update cannot lift a stream's permanent restrictions", () => {
  const h = new Harness();
  h.addStream({ deny_delete: true, allow_msg_ttl: true });
  const changes = [
    { storage: "memory" },
    { retention: "workqueue" },
    { deny_delete: false },
    { allow_msg_ttl: false },
    { persist_mode: "async" },
  ];
  for (const change of changes) equal(h.updateStream(change).error?.err_code, 10052);
  equal(h.updateStream({ subjects: [], mirror: { name: "O" } }).error.err_code, 10055);
  h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { name: "C", ack_policy: "explicit" } });
  equal(
    h.updateStream({ consumer_limits: { max_ack_pending: 5 } }).error.description,
    "change to limits violates consumers: C",
  );
});

test("an update moves the subscriptions and survives a kill", () => {
  const h = new Harness();
  h.addStream();
  h.updateStream({ subjects: ["t"] });
  equal(h.bus().hasInterest("s.a"), false);
  h.restart({ kill: true });
  equal(h.publish("t").seq, 1);
});

test("a sealed stream can only be read", () => {
  const h = new Harness();
  h.addStream({ max_age: 200 * SECOND });
  h.publish("s.a");
  h.updateStream({ sealed: true });
  h.advance(300_000);
  const errors = [
    h.publish("s.a"),
    h.api("STREAM.PURGE.S"),
    h.api("STREAM.MSG.DELETE.S", { seq: 1 }),
  ];
  deepEqual(
    errors.map(({ error }) => error.err_code),
    [10109, 10109, 10109],
  );
  deepEqual(h.seqs(), [1]);
});

test("a purge takes a sequence, a number to keep, and a filter", () => {
  const cases = [
    [{}, []],
    [{ seq: 3 }, [3, 4]],
    [{ keep: 1 }, [4]],
    [{ filter: "s.a" }, [2, 4]],
    [{ filter: "s.b", keep: 1 }, [1, 3, 4]],
    [{ filter: "*.a", seq: 3 }, [2, 3, 4]],
  ] as const;
  for (const [request, left] of cases) {
    const h = new Harness();
    h.addStream();
    for (const subject of ["s.a", "s.b", "s.a", "s.b"]) h.publish(subject);
    equal(h.api("STREAM.PURGE.S", request).purged, 4 - left.length);
    h.restart({ kill: true });
    deepEqual(h.seqs(), left);
  }
});

test("a purge up to a future sequence makes that the next one", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.a");
  h.api("STREAM.PURGE.S", { seq: 50 });
  h.restart({ kill: true });
  equal(h.publish("s.a").seq, 50);
});

test("info lists deleted sequences and pages through subjects", () => {
  const h = new Harness();
  h.addStream();
  for (const subject of ["s.c", "s.x", "s.a", "s.b", "s.b"]) h.publish(subject);
  equal(h.api("STREAM.MSG.DELETE.S", { seq: 2 }).success, true);
  equal(h.api("STREAM.MSG.DELETE.S", { seq: 2 }).error.err_code, 10043);
  const { total, state } = h.api("STREAM.INFO.S", {
    deleted_details: true,
    subjects_filter: "s.*",
    offset: 1,
  });
  deepEqual([total, state.deleted, state.subjects], [3, [2], { "s.b": 2, "s.c": 1 }]);
});

test("a stream publishes its life cycle advisories, and leaves no subscription, timer or file", () => {
  const h = new Harness();
  const advisories = h.subscribe("$JS.EVENT.ADVISORY.STREAM.>");
  const subscriptions = h.bus().subscriptionCount;
  h.addStream({
    allow_direct: true,
    allow_atomic: true,
    allow_msg_schedules: true,
    max_age: 900 * SECOND,
  });
  h.publish("s.a", "", {
    "Nats-Msg-Id": "1",
    "Nats-Schedule": "@hourly",
    "Nats-Schedule-Target": "s.b",
  });
  h.request("s.a", "", { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1 });
  h.updateStream({});
  h.api("STREAM.DELETE.S");
  h.advance(100);
  deepEqual(
    advisories.map(({ json }) => json.action),
    ["create", "modify", "delete"],
  );
  deepEqual([h.bus().subscriptionCount, h.clock.timers, h.disk.paths()], [subscriptions, 0, []]);
});

test("a stream of a newer server is offline and keeps its data", () => {
  const h = new Harness();
  h.addStream();
  const { store } = h.js.accounts.get("A")?.streams.get("S") ?? {};
  store?.saveMeta(store.meta.replace('"_nats.req.level":"0"', '"_nats.req.level":"6"'));
  h.restart();
  match(h.api("STREAM.INFO.S").error.description, /^stream is offline: .*required API level: 6/);
  equal(h.api("STREAM.CREATE.S", { name: "S" }).error.err_code, 10194);
  deepEqual(h.api("STREAM.LIST").missing, ["S"]);
  ok(h.disk.paths().length > 0);
  equal(h.api("STREAM.DELETE.S").success, true);
  h.addStream();
});

test("a name is not used again while its old folder is being removed in place", (t) => {
  const h = new Harness();
  h.addStream();
  const remove = h.disk.remove.bind(h.disk);
  t.mock.method(h.disk, "rename", () => {
    throw new StorageError("full", "no space left on device");
  });
  t.mock.method(h.disk, "remove", (path: string, done: Completion) => {
    h.clock.after(1000, () => remove(path, done));
  });
  const answers = h.subscribe("deleted");
  h.send("$JS.API.STREAM.DELETE.S", "", "", "deleted");
  equal(h.api("STREAM.CREATE.S", { name: "S" }).error?.err_code, 10049);
  equal(answers.length, 0);
  h.advance(1100);
  equal(answers[0]?.json.success, true);
  h.addStream();
  h.publish("s.a");
  h.advance(1000);
  h.restart({ kill: true });
  deepEqual(h.seqs(), [1]);
});

test("only an empty body or an empty object deletes a stream", () => {
  const h = new Harness();
  h.addStream();
  for (const body of ["null", " ", "[]", '{"a":1}']) {
    equal(h.api("STREAM.DELETE.S", body).error?.err_code, 10038, body);
  }
  equal(h.api("STREAM.DELETE.S", " {\n}").success, true);
});

test("an update cannot allow more consumers than the account does", () => {
  const h = new Harness({ accounts: { A: { maxConsumers: 2 } } });
  h.addStream();
  equal(h.updateStream({ max_consumers: 3 }).error?.err_code, 10026);
  equal(h.updateStream({ max_consumers: 2 }).config.max_consumers, 2);
});
