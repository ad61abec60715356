/** What removes a message from a spool: acknowledgements, refusals, learning and pacing. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import type { SpoolSettings } from "../../src/spool/index.ts";
import { Harness, numbers } from "./harness.ts";
import { FULL, SimulatedHub } from "./simulated-hub.ts";

function site(count: number, settings: Partial<SpoolSettings> = {}): [Harness, SimulatedHub] {
  const h = new Harness(settings, 1, 1 << 20);
  for (const body of numbers(1, count)) h.publish("t.a", body);
  return [h, new SimulatedHub(h)];
}

const withReply = (hub: SimulatedHub): number =>
  hub.arrived.filter(({ reply }) => reply !== null).length;

test("a PONG removes a stream's messages only with confirm: hub", () => {
  for (const [confirm, kept] of [
    ["auto", 5],
    ["stream", 5],
    ["hub", 0],
  ] as const) {
    const [h, hub] = site(5, { confirm });
    hub.connect();
    for (let i = 0; i < 10; i++) hub.step(Infinity, 0);
    deepEqual([hub.arrived.length, withReply(hub), h.spool.state.msgs], [5, kept, kept]);
    hub.step();
    deepEqual([h.spool.state.msgs, hub.requests.length], [0, confirm === "auto" ? 2 : 0]);
  }
});

test("messages that a leader change drops are sent again, in order", () => {
  const [h, hub] = site(3000);
  hub.subscribe("t.>");
  hub.connect();
  for (let i = 0; i < 6; i++) hub.step(Infinity, 100);
  hub.setLeader(false);
  hub.run(5000);
  match(h.spool.state.refusal, /"t.a".*no leader/);
  hub.setLeader(true);
  hub.run(5000);
  deepEqual([hub.stored, h.spool.state.msgs, h.spool.state.refusal], [numbers(1, 3000), 0, ""]);
});

test("a new spool keeps what a subscriber gets before the stream has a leader", () => {
  const [h, hub] = site(50);
  hub.setLeader(false);
  hub.subscribe("t.>");
  hub.connect();
  hub.run(60_000);
  deepEqual([hub.arrived.length, h.spool.state.msgs], [50, 50]);
  match(h.host.lines.join(), /JetStream is unavailable/);
  hub.setLeader(true);
  hub.run(10_000);
  deepEqual([hub.stored, h.spool.state.msgs], [numbers(1, 50), 0]);
});

test("auto remembers a stream across a restart, until confirm: hub clears that", () => {
  for (const api of ["lists", "hidden"] as const) {
    const [h, hub] = site(5);
    hub.api = api;
    hub.connect();
    hub.run(500);
    deepEqual([hub.stored, hub.arrived.length, withReply(hub)], [numbers(1, 5), 5, 5]);
    hub.cut();
    h.restart("kill");
    hub.hasJetStream = hub.hasLeader = false;
    hub.subscribe("t.>");
    h.publish("t.a", "6");
    hub.connect();
    hub.run(40_000);
    equal(h.spool.state.msgs, 1);
    h.reload({ confirm: "hub" });
    hub.run(4000);
    deepEqual([h.spool.state.msgs, h.spool.stored.all.list], [0, []]);
  }
});

test("trials learn a stream with many subjects, and leave the subjects beside it alone", () => {
  const [h, hub] = site(0);
  Object.assign(hub, { api: "hidden", streamSubject: "t.s.*" });
  hub.subscribe("t.>");
  for (const body of numbers(1, 100)) h.publish(`t.s.${body}`, body);
  h.publish("t.plain", "x");
  hub.connect();
  hub.run(2000);
  deepEqual([hub.stored.length, h.spool.state.msgs, h.spool.stored.all.list], [100, 0, ["t.s.*"]]);
});

test("auto notices a stream that is created or deleted beside a subscriber", () => {
  const [h, hub] = site(1);
  hub.streamSubject = "";
  hub.subscribe("t.>");
  hub.connect();
  hub.run(6000);
  hub.streamSubject = "t.>";
  h.publish("t.a", "2");
  hub.run(6000);
  deepEqual([hub.stored, h.spool.stored.all.list], [["2"], ["t.>"]]);
  hub.streamSubject = "";
  h.publish("t.a", "3");
  hub.run(20_000);
  equal(h.spool.state.msgs, 1);
  hub.run(20_000);
  deepEqual([h.spool.state.msgs, h.spool.stored.all.list], [0, []]);
});

test("without a stream that acknowledges, subscribers get each message once, and at most one reply subject", () => {
  for (const [change, replies] of [
    [{ streamSubject: "", hasJetStream: false }, 0],
    [{ streamSubject: "" }, 1],
    [{ streamSubject: "", api: "silent" }, 0],
    [{ noAck: true }, 1],
  ] as const) {
    const [h, hub] = site(100);
    Object.assign(hub, change);
    hub.subscribe("t.>");
    hub.connect();
    hub.run(2000);
    equal(hub.arrived.length, 100);
    hub.run(20_000);
    deepEqual([hub.arrived.length, withReply(hub), h.spool.state.msgs], [100, replies, 0]);
  }
});

test("a subscriber's answer confirms nothing", () => {
  const [h, hub] = site(3, { confirm: "stream" });
  hub.streamSubject = "";
  hub.subscribe("t.>");
  const answers = [
    "+OK",
    null,
    {},
    { seq: 1 },
    { stream: "T" },
    { stream: "T", seq: 0 },
    { stream: "", seq: 1 },
  ];
  hub.onArrival = ({ reply }) => answers.forEach((one) => reply?.(one));
  hub.connect();
  hub.run(10_000);
  equal(h.spool.state.msgs, 3);
});

test("a full stream holds its subject, gets few retries, and then the rest in order", () => {
  const [h, hub] = site(2000);
  hub.refuse = ({ subject }) => (subject === "t.a" && hub.stream.size >= 10 ? FULL : null);
  h.publish("t.b", "other");
  hub.connect(100);
  hub.run(60_000);
  deepEqual([hub.stored.at(-1), h.spool.state.msgs], ["other", 1990]);
  ok(hub.arrived.length < 400, `${hub.arrived.length} were sent`);
  match(h.spool.state.refusal, /"t.a": stream "T" refuses it: maximum messages exceeded/);
  equal(h.host.lines.filter((line) => line.includes("maximum messages")).length, 1);
  hub.refuse = () => null;
  hub.run(20_000);
  deepEqual(hub.stored.toSpliced(10, 1), numbers(1, 2000));
});

test("a message that is always refused is kept, and blocks no other on its subject", () => {
  for (const error of [FULL, { code: 400, err_code: 10054, description: "too large" }]) {
    const [h, hub] = site(500);
    hub.refuse = ({ body }) => (body === "1" || body === "2" ? error : null);
    hub.connect(10);
    hub.run(5000);
    h.publish("t.a", "501");
    hub.step();
    deepEqual([hub.stored, h.spool.state.msgs], [numbers(3, 501), 2]);
    hub.refuse = () => null;
    hub.run(5000);
    equal(h.spool.state.msgs, 0);
  }
});

test("a slow stream gets a limited window and no repeats", () => {
  const [h, hub] = site(12_000);
  hub.connect(100_000);
  while (h.spool.queue.count > 0) {
    hub.step(Infinity, 100);
    h.advance(1000);
    ok(hub.ingest.length <= 8192);
  }
  equal(hub.arrived.length, 12_000);
});

test("a replay follows the speed of a plain subscriber", () => {
  const [h, hub] = site(0);
  Object.assign(hub, { streamSubject: "", hasJetStream: false });
  hub.subscribe("t.>");
  for (let i = 0; i < 200; i++) h.publish("t.a", "x".repeat(50_000));
  hub.onArrival = ({ body }) => void (hub.pending += body.length);
  hub.connect();
  for (let time = 0; time < 8000; time += 20) {
    hub.run(20);
    ok(hub.pending < 4_400_000, `${hub.pending} bytes wait at the hub`);
    hub.pending = Math.max(0, hub.pending - 20_000);
  }
  equal(hub.arrived.length, 200);
});
