/** Removals of many messages run in steps, between which the server does other work. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { addConsumer, fetch, filled, seqOf } from "../faults/steps.ts";
import { type Harness, SECOND } from "../harness.ts";

const COUNT = 20_000;
const CONFIG = { allow_rollup_hdrs: true, allow_msg_ttl: true };
const purge = (request: object) => (h: Harness) => COUNT - h.api("STREAM.PURGE.S", request).purged;
const update = (changes: object) => (h: Harness) => h.updateStream(changes).state.messages;
const after = (action: (h: Harness) => void) => (h: Harness) => {
  action(h);
  return h.state().messages;
};
const ONE_SUBJECT = { subject_transform: { src: "s.*", dest: "s.one" } };

for (const [name, remove, left, config = {}] of [
  ["a purge", purge({}), 0],
  ["a purge by filter", purge({ filter: "s.*" }), 0],
  ["a purge up to a sequence", purge({ seq: COUNT - 4 }), 5],
  ["a purge that keeps some", purge({ filter: "s.*", keep: 5000 }), 5000],
  ["a lower max_msgs", update({ max_msgs: 7 }), 7],
  ["a lower max_msgs_per_subject", update({ max_msgs_per_subject: 2 }), 20],
  ["a lower max_age", update({ max_age: SECOND, duplicate_window: SECOND }), 0],
  ["a change to interest retention", update({ retention: "interest" }), COUNT / 10],
  ["expiry by TTL", after((h) => h.advance(60_000)), 0],
  ["a rollup of the stream", after((h) => h.publish("s.1", "", { "Nats-Rollup": "all" })), 1],
  [
    "a rollup of a subject",
    after((h) => h.publish("s.1", "", { "Nats-Rollup": "sub" })),
    1,
    ONE_SUBJECT,
  ],
] as [string, (h: Harness) => number, number, object?][]) {
  test(`${name} removes messages in bounded steps`, () => {
    const h = filled(
      { ...CONFIG, ...config },
      COUNT,
      0,
      name.includes("TTL") ? { "Nats-TTL": 30 } : {},
    );
    addConsumer(h, { filter_subject: "s.1" });
    h.advance(2000);
    const store = h.js.accounts.get("A")?.streams.get("S")?.store;
    ok(store);
    let [seen, largest] = [COUNT, 0];
    const look = (): void =>
      void ([seen, largest] = [store.messages, Math.max(largest, seen - store.messages)]);
    const defer = h.clock.defer.bind(h.clock);
    h.clock.defer = (task) => {
      defer(look);
      defer(task);
    };
    equal(remove(h), left);
    ok(seen === left && largest < COUNT / 2, `${largest} in one step`);
    const subjects = h.api("STREAM.INFO.S", { subjects_filter: "s.1" }).state.subjects;
    equal(h.api("CONSUMER.INFO.S.C").num_pending, subjects?.["s.1"] ?? 0);
  });
}

test("a message that arrives during a purge stays, and is the next to be delivered", () => {
  const h = filled(CONFIG, COUNT);
  addConsumer(h);
  const received = h.subscribe("inbox");
  h.send("s.1", "", { "Nats-Rollup": "all" });
  h.send("s.2");
  h.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", "", "inbox");
  h.advance(100);
  deepEqual([...received, ...fetch(h)].map(seqOf), [COUNT + 1, COUNT + 2]);
});

test("an orderly stop completes a purge, and a deletion ends it", () => {
  for (const isDeleted of [false, true]) {
    const h = filled(CONFIG, COUNT);
    const counts: number[] = [];
    h.js.accounts
      .get("A")
      ?.streams.get("S")
      ?.removals.purge({}, (count) => counts.push(count));
    equal(counts.length, 0);
    if (isDeleted) h.api("STREAM.DELETE.S");
    h.restart();
    deepEqual([counts.length, h.state()?.messages], [1, isDeleted ? undefined : 0]);
  }
});

test("stream info waits for a rollup in progress", () => {
  const h = filled(CONFIG, COUNT);
  h.send("s.1", "", { "Nats-Rollup": "all" });
  equal(h.state().messages, 1);
});

test("a waiting rollup removes all older messages even if its own has been replaced", () => {
  const h = filled(CONFIG, COUNT);
  h.send("s.a", "", { "Nats-Rollup": "all" });
  h.send("s.b", "", { "Nats-Rollup": "all" });
  h.send("s.b", "", { "Nats-Rollup": "sub" });
  h.advance(100);
  deepEqual(h.seqs(), [COUNT + 3]);
});
