/** `urgent` and `latest` in a spool. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { StorageError } from "../../../src/storage/index.ts";
import { Harness, numbers } from "./harness.ts";
import { FULL, SimulatedHub } from "./simulated-hub.ts";

function drain(h: Harness): string[] {
  const hub = new SimulatedHub(h);
  hub.connect(10);
  hub.run(1000);
  return hub.stored;
}

test("urgent messages overtake the backlog, also after a restart or a reload", () => {
  for (const change of ["none", "restart", "reload"]) {
    const h = new Harness({ urgent: change === "reload" ? [] : ["t.alarm"] });
    for (const body of numbers(1, 100)) h.publish("t.a", body);
    h.publish("t.alarm", "first");
    if (change === "restart") h.restart("stop");
    h.reload({ urgent: ["t.alarm"] });
    h.publish("t.alarm", "second");
    deepEqual(drain(h), ["first", "second", ...numbers(1, 100)]);
  }
});

/** A backlog of many files with an alarm at its end, on a slow disk and no longer in the cache. */
function coldBacklog(): Harness {
  const h = new Harness({ urgent: ["t.alarm"] });
  for (const body of numbers(1, 500)) h.publish("t.a", body);
  h.publish("t.alarm", "alarm");
  h.advance(60_000);
  h.disk.readDelay = 5;
  return h;
}

test("a slow disk reads an urgent message before the backlog", () => {
  const h = coldBacklog();
  const peer = h.connect("t.a", "t.alarm");
  h.confirm();
  h.advance(1000);
  deepEqual(peer.bodies, ["alarm", ...numbers(1, 500)]);
});

test("an urgent message whose file cannot be read does not stop the older files", (t) => {
  const h = coldBacklog();
  const last = h.spool.queue.log.index.segments.at(-1)?.path;
  const read = h.disk.read.bind(h.disk);
  t.mock.method(h.disk, "read", (path: string, position: number, into: Uint8Array) => {
    if (path === last) throw new StorageError("io", "permission denied");
    return read(path, position, into);
  });
  const peer = h.connect("t.a", "t.alarm");
  h.confirm();
  h.advance(3000);
  deepEqual(peer.bodies.slice(0, 400), numbers(1, 400));
  t.mock.restoreAll();
  h.advance(5000);
  deepEqual(peer.bodies.toSorted(), ["alarm", ...numbers(1, 500)].toSorted());
});

test("a full spool discards urgent messages last", () => {
  for (const [discard, kept] of [
    ["old", numbers(2, 4)],
    ["new", numbers(1, 3)],
  ] as const) {
    const h = new Harness({ urgent: ["t.alarm"], maxMsgs: 3, discard });
    for (const body of numbers(1, 4)) {
      h.publish("t.alarm", body);
      for (let i = 0; i < 5; i++) h.publish("t.a", "other");
    }
    deepEqual([drain(h), h.spool.state.discarded.maxMsgs], [kept, 21]);
  }
});

test("only the newest message of a latest subject waits, and disk use follows the subjects", () => {
  const h = new Harness({ latest: ["t.s.*"], maxMsgs: 11, discard: "new" });
  h.publish("t.a", "other");
  for (const body of numbers(1, 5000)) {
    ok(h.publish(`t.s.${Number(body) % 10}`, body));
    h.advance(1);
    if (body === "4000") h.restart("kill");
  }
  h.advance(3000);
  const { msgs, replaced, discarded } = h.spool.state;
  deepEqual([msgs, replaced, discarded.maxMsgs], [11, 1000, 0]);
  ok(h.disk.usedBytes < 10_000, `${h.disk.usedBytes} bytes`);
  deepEqual(drain(h), ["other", ...numbers(4991, 5000)]);
});

test("a replacement keeps the place of the message that it replaces", () => {
  const h = new Harness({ latest: ["t.s.*"] });
  for (const [subject, body] of [
    ["t.a", "1"],
    ["t.s.x", "old x"],
    ["t.a", "2"],
    ["t.s.y", "old y"],
    ["t.a", "3"],
    ["t.s.y", "y"],
    ["t.s.x", "x"],
  ] as const)
    h.publish(subject, body);
  deepEqual(drain(h), ["1", "x", "2", "y", "3"]);
});

test("latest applies to the backlog when a reload sets it, and stops when one removes it", () => {
  const h = new Harness();
  for (const body of numbers(1, 5)) h.publish("t.a", body);
  h.reload({ latest: ["t.a"] });
  h.reload({ latest: [] });
  h.publish("t.a", "6");
  deepEqual([drain(h), h.spool.state.replaced], [["5", "6"], 4]);
});

test("a healthy link sends every latest message, and a refused one is replaced", () => {
  const h = new Harness({ latest: ["t.a"], confirm: "stream" });
  const hub = new SimulatedHub(h);
  hub.connect();
  hub.step();
  hub.refuse = ({ body }) => (body === "3" ? FULL : null);
  for (const body of numbers(1, 3)) h.publish("t.a", body);
  hub.run(1000);
  h.publish("t.a", "4");
  hub.run(1000);
  deepEqual(hub.stored, ["1", "2", "4"]);
  equal(h.spool.state.replaced, 1);
});

test("a refused latest value that goes again behind an unanswered one is in flight only once", () => {
  const h = new Harness({ latest: ["t.s.*"], confirm: "stream" });
  for (const subject of ["t.s.x", "t.s.y"]) h.publish(subject, "old");
  for (const body of numbers(1, 20)) h.publish("t.a", body);
  h.publish("t.s.x", "x");
  h.publish("t.s.y", "y");
  const hub = new SimulatedHub(h);
  const copiesOf = (body: string): number => hub.arrived.filter((one) => one.body === body).length;
  hub.drops = ({ body }) => body === "x" && copiesOf("x") === 1;
  hub.refuse = ({ body }) => (body === "y" && copiesOf("y") === 1 ? FULL : null);
  hub.connect(4);
  for (let trip = 0; trip < 2; trip++) hub.step();
  equal(h.spool.state.refused, 1);
  h.spool.review("rules");
  hub.run(30_000);
  const { msgs, confirmed } = h.spool.state;
  deepEqual([copiesOf("y"), hub.stored.length, confirmed?.stream, msgs], [2, 22, 22, 0]);
});

test("the backlog before a damaged latest value is sent on the same link", () => {
  const h = new Harness({ latest: ["t.s.*"] });
  h.publish("t.s.x", "old");
  for (const body of numbers(1, 100)) h.publish("t.a", body);
  h.publish("t.s.x", "x");
  const { path = "", size = 0 } = h.spool.queue.log.index.segments.at(-1) ?? {};
  h.advance(60_000);
  h.disk.flipBit(path, size - 1);
  deepEqual([drain(h), h.spool.state.damaged], [numbers(1, 100), 1]);
});
