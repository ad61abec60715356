/** What removes a message from a spool: acknowledgements, refusals, learning and pacing. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { copyOldest, type SpoolSettings } from "../../../src/spool/index.ts";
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

test("a replay reaches its full window in three round trips", () => {
  const [, hub] = site(14_000, { confirm: "stream" });
  hub.connect(Infinity);
  while (hub.arrived.length === 0) hub.step();
  hub.step();
  hub.step();
  equal(hub.arrived.length, 1024 + 4096 + 8192);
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

test("a backlog asks for acknowledgements if a cluster's API is silent or cannot be used", () => {
  for (const change of [{ api: "silent" }, { hasJetStream: false }]) {
    const [h, hub] = site(100);
    Object.assign(hub, change);
    hub.connect();
    hub.run(2000);
    deepEqual([hub.stored, withReply(hub), h.spool.state.msgs], [numbers(1, 100), 100, 0]);
  }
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
  hub.run(15_000);
  equal(h.spool.state.msgs, 1);
  hub.run(20_000);
  deepEqual([h.spool.state.msgs, h.spool.stored.all.list], [0, []]);
});

/** A spool that has learned its stream, and a hub that also has a subscriber. */
function learned(api: SimulatedHub["api"]): [Harness, SimulatedHub] {
  const [h, hub] = site(1);
  hub.api = api;
  h.publish("t.b", "b");
  hub.subscribe("t.>");
  hub.connect();
  hub.run(500);
  return [h, hub];
}

test("auto forgets a silent stream that the API cannot verify, and learns it again", () => {
  for (const api of ["hidden", "lists"] as const) {
    const [h, hub] = learned(api);
    Object.assign(hub, { streamSubject: "", api: api === "lists" ? "silent" : api });
    for (const body of numbers(1, 40)) h.publish(Number(body) % 2 ? "t.a" : "t.b", body);
    hub.run(290_000, 200);
    equal(h.spool.state.msgs, 40);
    h.publish("t.a", "last");
    hub.run(110_000, 200);
    deepEqual([h.spool.state.msgs, hub.arrived.some(({ body }) => body === "last")], [0, true]);
    match(h.host.lines.join(), /no longer waits for a stream on "t\./);
    hub.streamSubject = "t.>";
    h.advance(300_000);
    h.publish("t.a", "again");
    hub.run(2000);
    deepEqual(h.spool.stored.all.list, ["t.a"]);
  }
});

test("a new subject of a stream on a further leaf node is kept while that node is away", () => {
  const [h, hub] = site(1);
  Object.assign(hub, { api: "hidden", domain: "far" });
  for (const subject of ["t.>", "$JS.far.API.INFO"]) hub.subscribe(subject);
  hub.connect();
  hub.run(500);
  hub.streamSubject = "";
  h.publish("t.new", "2");
  hub.run(10_000);
  hub.streamSubject = "t.>";
  hub.run(10_000);
  deepEqual(hub.stored, ["1", "2"]);
});

test("auto repeats a trial that an unlisted stream missed", () => {
  const [h, hub] = learned("hidden");
  for (const streamSubject of ["", "t.>"]) {
    hub.streamSubject = streamSubject;
    h.publish("t.new", "x");
    hub.run(6000);
  }
  ok(h.spool.stored.all.list.some((subject) => subject === "t.new"));
});

test("auto never forgets a stream that is full or has no leader", () => {
  for (const api of ["hidden", "lists"] as const) {
    for (const fault of [{ hasLeader: false }, { refuse: () => FULL }]) {
      const [h, hub] = learned(api);
      Object.assign(hub, fault);
      h.publish("t.a", "2");
      hub.run(420_000, 200);
      equal(h.spool.state.msgs, 1);
    }
  }
});

test("auto still forwards a known stream's messages when the link loses its inbox", () => {
  const [h, hub] = learned("lists");
  hub.hasInbox = false;
  hub.connect();
  h.publish("t.a", "2");
  hub.run(500);
  deepEqual([hub.stored.at(-1), hub.arrived.at(-1)?.reply, h.spool.state.msgs], ["2", null, 0]);
});

test("a run of forbidden rollups blocks no other message on their subject", () => {
  const [h, hub] = site(50);
  const error = { code: 500, err_code: 10111, description: "rollup not permitted" };
  hub.refuse = ({ body }) => (Number(body) <= 20 ? error : null);
  hub.connect(10);
  hub.run(5000);
  deepEqual([hub.stored, h.spool.state.msgs], [numbers(21, 50), 20]);
});

test("a replay continues unpaced if a subscriber's buffer never drains or cannot be seen", () => {
  for (const [change, cause] of [
    [{ pending: 50_000_000 }, /a subscriber does not catch up/],
    [{ answersConnz: false }, /CONNZ does not answer/],
    [{ hasInbox: false }, /the link may not request/],
  ] as const) {
    const [h, hub] = site(0);
    Object.assign(hub, { streamSubject: "", hasJetStream: false }, change);
    hub.subscribe("t.>");
    for (let i = 0; i < 100; i++) h.publish("t.a", "x".repeat(50_000));
    hub.connect();
    hub.run(40_000, 200);
    deepEqual([hub.arrived.length, h.spool.state.msgs], [100, 0]);
    match(h.host.lines.join(), cause);
  }
});

test("messages are kept and stored later when refusals have more causes than the spool tracks", () => {
  const [h, hub] = site(100);
  hub.refuse = ({ body }) => ({ code: 400, err_code: Number(body), description: "refused" });
  hub.connect();
  hub.run(1000);
  equal(h.spool.state.msgs, 100);
  hub.refuse = () => null;
  hub.run(5000);
  deepEqual([hub.stored.length, h.spool.state.msgs], [100, 0]);
});

test("an acknowledgement that comes after its timeout still removes the message", () => {
  const [h, hub] = site(100, { confirm: "stream" });
  hub.connect();
  while (h.spool.state.refused === 0) {
    hub.step(Infinity, 0);
    h.advance(100);
  }
  hub.step();
  deepEqual([hub.stored, hub.arrived.length, h.spool.state.msgs], [numbers(1, 100), 100, 0]);
});

test("without a stream that acknowledges, subscribers get each message once", () => {
  for (const [change, replies] of [
    [{ streamSubject: "", hasJetStream: false, isClustered: false }, 0],
    [{ streamSubject: "" }, 1],
    // Undecided messages ask for an acknowledgement.
    [{ streamSubject: "", api: "silent" }, 100],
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
  hub.run(40_000);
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
    hub.run(10_000);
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
  for (let time = 0; time < 10_000; time += 20) {
    hub.run(20);
    ok(hub.pending < 4_400_000, `${hub.pending} bytes wait at the hub`);
    hub.pending = Math.max(0, hub.pending - 20_000);
  }
  equal(hub.arrived.length, 200);
  ok(hub.requests.length <= 6, `${hub.requests.length} requests for 10 MB`);
});

test("another site's offline stream holds up nothing but its own subjects", () => {
  const [h, hub] = site(0);
  Object.assign(hub, { streamSubject: "t.own.>", offlineSubject: "t.other.>" });
  hub.subscribe("t.>");
  for (const subject of ["t.status", "t.other.a"]) h.publish(subject, subject);
  for (const body of numbers(1, 3000)) h.publish("t.own.a", body);
  hub.connect();
  hub.run(600_000, 100);
  deepEqual(
    [hub.stored.length, h.spool.queue.peek(5).map(({ subject }) => subject)],
    [3000, ["t.other.a"]],
  );
});

test("undecided messages block no others while JetStream has no leader", () => {
  const [h, hub] = site(20_000);
  hub.setLeader(false);
  hub.subscribe("t.>");
  hub.connect();
  hub.run(3000);
  deepEqual([hub.arrived.length, h.spool.state.inFlight], [20_000, 0]);
  hub.streamSubject = "";
  hub.setLeader(true);
  hub.run(10_000);
  deepEqual([hub.arrived.length, h.spool.state.msgs], [20_000, 0]);
});

test("a stream that remembers the IDs of refused messages stores each of them once", () => {
  for (const restarts of [false, true]) {
    const [h, hub] = site(300);
    hub.remembersRefusedIds = true;
    hub.refuse = () => (hub.stream.size >= 10 ? FULL : null);
    hub.connect();
    hub.run(20_000);
    hub.refuse = () => null;
    if (restarts) {
      hub.cut();
      h.restart("stop");
      hub.connect();
    }
    hub.run(60_000);
    const stored = hub.stored.toSorted((a, b) => Number(a) - Number(b));
    deepEqual([stored, h.spool.state.msgs], [numbers(1, 300), 0]);
  }
});

test("a stream that answers late gets no repeats", () => {
  const [h, hub] = site(400);
  hub.connect();
  for (let time = 0; h.spool.state.msgs > 0; time += 100) {
    hub.step(Infinity, time % 8000 === 7900 ? 50 : 0);
    h.advance(100);
  }
  equal(hub.arrived.length, 400);
});

test("no_interest does not discard a message whose stream may only lack a leader", () => {
  const [h, hub] = site(5, { noInterest: "drop" });
  hub.setLeader(false);
  hub.connect();
  hub.run(30_000);
  hub.setLeader(true);
  hub.run(10_000);
  deepEqual([hub.stored, h.spool.state.discarded.noInterest], [numbers(1, 5), 0]);
});

test("the spool forgets a deleted stream that has no subscriber beside it", () => {
  const [h, hub] = site(1, { noInterest: "drop" });
  hub.connect();
  hub.run(500);
  hub.streamSubject = "";
  hub.announce();
  hub.run(100);
  h.publish("t.a", "2");
  hub.run(20_000);
  deepEqual([h.spool.stored.all.list, h.spool.state.discarded.noInterest], [[], 1]);
});

test("a message that waited for its size is not confirmed with the ones that passed it", () => {
  const [h, hub] = site(0);
  hub.setLeader(false);
  hub.subscribe("t.>");
  h.publish("t.large", "x".repeat(8500));
  hub.connect();
  hub.run(500);
  hub.line?.hub.payloadExceeded(false);
  hub.cut();
  const bodies = ["1", "x".repeat(2000), "3"];
  for (const body of bodies) h.publish("t.a", body);
  hub.connect();
  hub.run(3000);
  hub.streamSubject = "";
  hub.setLeader(true);
  hub.run(10_000);
  const arrived = hub.arrived.filter(({ subject }) => subject === "t.a").map(({ body }) => body);
  deepEqual([new Set(arrived), h.spool.state.msgs], [new Set(bodies), 1]);
});

test("lookups that fail for hours leave budget for the probes of a known stream", () => {
  const [h, hub] = site(1);
  hub.streamSubject = "t.a";
  hub.subscribe("t.a");
  hub.subscribe("t.b");
  hub.connect();
  hub.run(500);
  hub.setLeader(false);
  h.publish("t.a", "2");
  h.publish("t.b", "plain");
  hub.run(3_600_000, 500);
  hub.setLeader(true);
  hub.run(360_000, 500);
  deepEqual([hub.stored, h.spool.state.msgs], [["1", "2"], 0]);
});

test("a subscriber that reads in bursts gets its speed, for one request in 2 MB", () => {
  for (const [burst, period] of [
    [2_000_000, 1000],
    [1_500_000, 3000],
    [3_000_000, 200],
  ] as const) {
    const [h, hub] = site(0);
    Object.assign(hub, { streamSubject: "", hasJetStream: false });
    hub.subscribe("t.>");
    for (let i = 0; i < 600; i++) h.publish("t.a", "x".repeat(50_000));
    hub.onArrival = ({ body }) => void (hub.pending += body.length);
    hub.connect();
    for (let time = 20; hub.arrived.length < 600; time += 20) {
      hub.run(20);
      ok(hub.pending < 4_400_000, `${hub.pending} bytes wait at the hub`);
      ok(time < (2 * period * 30_000_000) / burst, `${hub.arrived.length} have arrived in time`);
      if (time % period === 0) hub.pending = Math.max(0, hub.pending - burst);
    }
    ok(hub.requests.length <= 18, `${hub.requests.length} requests for 30 MB`);
  }
});

test("a stream whose queue overflows gets fewer messages at once, and all of them soon", () => {
  const h = new Harness({}, 1, 1 << 20);
  const hub = new SimulatedHub(h);
  hub.queueLimit = 100;
  for (const body of numbers(1, 5000)) h.publish("t.a", body);
  hub.connect(10_000);
  hub.run(5000);
  equal(h.spool.state.msgs, 0);
  equal(hub.stream.size, 5000);
  ok(hub.arrived.length < 7000, `${hub.arrived.length} messages were sent`);
});

test("a message that the filter drops, or that is purged, does not count as confirmed", () => {
  const h = new Harness({ confirm: "hub" });
  const peer = h.connect("t.a", "t.b");
  h.confirm();
  const send = peer.send.bind(peer);
  peer.send = (record) => record.subject !== "t.b" && send(record);
  for (const subject of ["t.a", "t.b", "t.b", "t.c", "t.a"]) h.publish(subject, "x");
  h.advance();
  equal(h.spool.purge(), 3);
  h.confirm(1);
  h.spool.disconnect();
  const { confirmed, removed } = h.spool.state;
  deepEqual(confirmed, { stream: 0, hub: 1 });
  deepEqual(removed, { filtered: 2, served: 0, unneeded: 0, purged: 2 });
});

test("messages that another spool may have sent are marked as repeats, and later ones are not", () => {
  const [closed] = site(3);
  const open = new Harness({}, 2);
  const hub = new SimulatedHub(open);
  copyOldest(closed.spool.queue, open.spool);
  open.publish("t.a", "new");
  hub.connect();
  for (let i = 0; i < 10; i++) hub.step();
  deepEqual(
    hub.arrived.map(({ isMarked }) => isMarked),
    [true, true, true, false],
  );
});
