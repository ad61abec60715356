/** What an update of a stream or consumer must not do. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { Fixture, MS } from "../consumer/fixture.ts";

test("no update removes a message of a sealed stream", () => {
  const h = new Fixture({ max_msgs_per_subject: 9 }).fill(5);
  match(h.updateStream({ sealed: true, max_msgs_per_subject: 1 }).error.description, /sealed/);
  equal(h.updateStream({ sealed: true }).error, undefined);
  for (const change of [
    { max_msgs_per_subject: 1 },
    { retention: "interest" },
    { allow_msg_ttl: true },
  ])
    match(h.updateStream(change).error.description, /of a sealed stream/);
  const harmless = { description: "books", max_msgs_per_subject: 20, max_msgs: 1, max_bytes: 1 };
  equal(
    h.updateStream({ ...harmless, discard: "old", max_age: 200 * MS, duplicate_window: 100 * MS })
      .error,
    undefined,
  );
  h.advance(1000);
  equal(h.state().messages, 5);
});

test("an update cannot make a push consumer deliver into its own stream", () => {
  const h = new Fixture().add({ deliver_subject: "out.c" });
  for (const subject of ["out.c", "out.*", "out.>"])
    equal(h.updateStream({ subjects: [subject] }).error.err_code, 10081);
  equal(h.updateStream({ subjects: ["s.>", "out.d"] }).error, undefined);
});

test("an update cannot remove a consumer's durable name", () => {
  const h = new Fixture().add();
  match(h.put({ name: "C", durable_name: undefined }).error.description, /durable name/);
  deepEqual([h.put({ name: "C" }).error, h.info().config.durable_name], [undefined, "C"]);
});

test("the delay of a nak replaces the backoff", () => {
  const backoff = [1000 * MS, 20_000 * MS];
  const h = new Fixture().fill(1);
  const got = h.subscribe("out");
  h.add({ deliver_subject: "out", backoff, max_deliver: 9 });
  h.advance(1100);
  h.send(got[1]?.reply ?? "", `-NAK {"delay": ${2000 * MS}}`);
  const after = (time: number): number => (h.advance(time), got.length);
  deepEqual([after(1900), after(200), after(19_000), after(2000)], [2, 3, 3, 4]);
});

test("a batch of direct gets without headers counts the messages that remain", () => {
  const h = new Fixture({ allow_direct: true }).fill(3);
  const end = h.requestMany("$JS.API.DIRECT.GET.S", { seq: 1, batch: 2, no_hdr: true }).at(-1);
  equal(end?.headers["Nats-Num-Pending"], "1");
});
