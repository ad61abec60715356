/** The rules of a spool: IDs, limits, interest, pacing, clocks, faults and the stored format. */
import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { utf8Bytes } from "../../../src/core/index.ts";
import { assign, readFolders, type SpoolOwner, SpoolQueue } from "../../../src/spool/index.ts";
import { folderName, MemoryDisk, SimulatedDisk } from "../../../src/storage/index.ts";
import { VirtualHost } from "../storage/virtual-host.ts";
import { Harness, numbers } from "./harness.ts";
import { repoUrl } from "../../support/root.ts";

const HOUR = 3_600_000;

function filled(settings: ConstructorParameters<typeof Harness>[0], count: number): Harness {
  const h = new Harness(settings);
  for (const body of numbers(1, count)) h.publish("a", body);
  h.advance();
  return h;
}

function drain(h: Harness): string[] {
  const peer = h.connect("a");
  h.confirm();
  h.confirm();
  return peer.bodies;
}

test("a message keeps its publisher's ID and headers, or gets an ID", () => {
  const h = new Harness();
  const own = "NATS/1.0\r\nNats-Msg-Id: mine\r\n\r\n";
  for (const header of ["", own, "NATS/1.0\r\nX-Nats-Msg-Id: 1\r\n\r\n", "broken"]) {
    h.publish("a", "", header);
  }
  drain(h);
  const [bare = "", kept, added = "", broken] = h.peer.sent.map(({ header }) => header);
  match(bare, /^NATS\/1.0\r\nNats-Msg-Id: ~\w{9}1\r\n\r\n$/);
  match(added, /^NATS\/1.0\r\nX-Nats-Msg-Id: 1\r\nNats-Msg-Id: ~\w{9}3\r\n\r\n$/);
  deepEqual([kept, broken], [own, "broken"]);
});

test("unconfirmed messages are sent again before newer ones, and counted", () => {
  const h = filled({}, 3);
  h.connect("a");
  h.confirm();
  equal(h.spool.state.inFlight, 3);
  h.spool.disconnect();
  h.publish("a", "4");
  deepEqual(drain(h), numbers(1, 4));
  deepEqual([h.spool.state.resent, h.spool.state.msgs], [3, 0]);
  deepEqual(h.events, [{ type: "spool.drained" }]);
});

test("a new message is sent at once only if the link has room and nothing waits before it", () => {
  const h = new Harness();
  const peer = h.connect("a");
  h.confirm();
  peer.window = 2;
  for (const body of ["1", "2", "3"]) h.publish("a", body);
  deepEqual(peer.bodies, ["1", "2"]);
  h.confirm();
  h.confirm();
  peer.window = 10;
  h.publish("b", "4");
  h.advance();
  peer.wanted.add("b");
  h.publish("b", "5");
  h.subscribe("b");
  deepEqual(peer.bodies, ["1", "2", "3", "4", "5"]);
});

test("a full spool discards old or new messages, counts each, and logs once", () => {
  for (const discard of ["old", "new"] as const) {
    const h = filled({ maxMsgs: 3, discard }, 10);
    deepEqual([h.spool.state.discarded.maxMsgs, h.spool.state.isFull], [7, true]);
    equal(h.host.lines.filter((line) => line.includes("max_msgs of 3")).length, 1);
    deepEqual(drain(h), discard === "old" ? numbers(8, 10) : numbers(1, 3));
    equal(h.spool.state.isFull, false);
  }
  const h = filled({ maxBytes: 1000 }, 50);
  const { msgs, bytes, discarded } = h.spool.state;
  ok(bytes <= 1000 && bytes > 900 && msgs + discarded.maxBytes === 50);
  equal(h.publish("a", "x".repeat(1000)), false);
  equal(h.spool.state.msgs, msgs, "an oversized message evicts nothing");
});

test("a message that is evicted in flight counts as discarded only if the link is lost", () => {
  for (const isLost of [false, true]) {
    const h = new Harness({ maxMsgs: 2 });
    drain(h);
    for (const body of numbers(1, 5)) h.publish("a", body);
    h.advance();
    deepEqual(h.peer.bodies, numbers(1, 5));
    if (isLost) h.spool.disconnect();
    else h.confirm();
    equal(h.spool.state.discarded.maxMsgs, isLost ? 3 : 0);
  }
});

test("max_age counts downtime, but not a clock that jumps", () => {
  const h = filled({ maxAge: HOUR }, 2);
  h.epoch += 1000 * HOUR;
  h.advance(2000);
  match(h.host.lines.join(), /clock jumped forward/);
  h.restart("kill", 1000);
  deepEqual([h.spool.state.msgs, h.spool.state.oldestAge], [2, 3000]);
  h.restart("stop", -5000 * HOUR);
  equal(h.spool.state.msgs, 2);
  h.restart("stop", 2 * HOUR);
  deepEqual([h.spool.state.msgs, h.spool.state.discarded.maxAge], [0, 2]);
});

test("boots with the right date, 1970 and the right date discard no fresh message", () => {
  const h = filled({ maxAge: HOUR }, 2);
  const to1970 = -h.epoch;
  h.restart("kill", to1970);
  h.publish("a", "3");
  h.advance(1000);
  h.restart("kill", -to1970);
  h.advance(2000);
  deepEqual([h.spool.state.msgs, h.spool.state.discarded.maxAge], [3, 0]);
  h.advance(HOUR);
  equal(h.spool.state.discarded.maxAge, 3);
});

test("no_interest applies only while the link is up, and wanted subjects pass", () => {
  const cases = [
    ["keep", 0, 0],
    [1000, 0, 2],
    ["drop", 2, 2],
  ] as const;
  for (const [noInterest, atOnce, later] of cases) {
    const h = new Harness({ noInterest });
    for (const subject of ["b", "a", "b"]) h.publish(subject, subject);
    h.advance(HOUR);
    deepEqual(drain(h), ["a"]);
    h.advance(900);
    equal(h.spool.state.discarded.noInterest, atOnce);
    h.advance(200);
    equal(h.spool.state.discarded.noInterest, later);
    h.subscribe("b");
    equal(h.peer.sent.length, 3 - later);
  }
});

test("rate paces the backlog, and not what is published after it", () => {
  const h = filled({ rate: 100 }, 200);
  drain(h);
  h.advance(1000);
  ok(Math.abs(h.peer.sent.length - 100) < 8);
  h.advance(1100);
  for (const body of numbers(201, 700)) h.publish("a", body);
  h.advance();
  deepEqual(h.peer.bodies, numbers(1, 700));
});

test("a full disk loses nothing, and sync: always confirms nothing meanwhile", () => {
  const h = filled({ sync: "always" }, 5);
  h.advance(10);
  h.disk.capacity = h.disk.usedBytes;
  h.publish("a", "6");
  h.advance(2000);
  deepEqual([h.spool.isCommitted(6), h.spool.state.error], [false, "no space left on device"]);
  h.disk.capacity = Infinity;
  h.advance(2000);
  deepEqual([h.spool.isCommitted(6), h.spool.state.error], [true, ""]);
  h.restart("powerOff");
  deepEqual(drain(h), numbers(1, 6));
});

test("a spool that has filled the disk frees it once its messages are delivered", () => {
  const h = new Harness();
  h.advance(10);
  h.disk.capacity = 8192;
  // The messages that wait in memory span several segments.
  for (const body of numbers(1, 300)) h.publish("a", body);
  h.advance(2000);
  equal(h.spool.state.error, "no space left on device");
  deepEqual(drain(h), numbers(1, 300));
  h.advance(5000);
  equal(h.spool.state.error, "");
  h.spool.disconnect();
  h.publish("a", "301");
  h.advance(10);
  h.restart("kill");
  deepEqual(drain(h), ["301"]);
});

test("delivered messages leave the memory while the disk stays full", () => {
  const h = new Harness();
  const peer = h.connect("a");
  h.confirm();
  h.disk.capacity = 0;
  for (const body of numbers(1, 500)) {
    h.publish("a", body);
    h.confirm();
    h.advance(100);
  }
  h.confirm();
  deepEqual(peer.bodies, numbers(1, 500));
  ok(h.spool.queue.log.pendingBytes < 8192, `${h.spool.queue.log.pendingBytes} bytes wait`);
  h.disk.capacity = Infinity;
  h.spool.disconnect();
  h.publish("a", "501");
  h.advance(2000);
  h.restart("kill");
  deepEqual([drain(h), h.spool.state.damaged], [["501"], 0]);
});

test("a read-only disk stops no forwarding, even while unwanted messages occupy the memory", () => {
  const h = new Harness({}, 1, 1 << 20);
  const peer = h.connect("a");
  h.confirm();
  h.disk.isReadOnly = true;
  peer.send = () => {
    peer.sent.push({ subject: "a", header: "", body: "" });
    return true;
  };
  const bytes = new Uint8Array(1 << 20).fill(97);
  const ranges = { subjectStart: 0, subjectEnd: 1, replyStart: 0, replyEnd: 0, headerLength: 0 };
  for (let i = 0; i < 80; i++) {
    h.publish("b", "unwanted");
    h.spool.add({ bytes, ...ranges, payloadStart: 0, size: bytes.length }, "");
    h.confirm();
    h.advance(100);
  }
  h.confirm();
  const { msgs, discarded } = h.spool.state;
  deepEqual([peer.sent.length, msgs + discarded.maxBytes], [80, 80]);
  ok(h.spool.queue.log.pendingBytes < 70 << 20);
});

test("an unreadable sector costs only its messages, also at a start", () => {
  for (const how of ["kill", "stop"] as const) {
    const h = filled({}, 200);
    h.disk.breakSector(h.disk.paths().filter((one) => one.endsWith(".log"))[2] ?? "", 0);
    h.restart(how);
    const arrived = drain(h).length;
    ok(arrived > 150 && arrived < 200);
    deepEqual([arrived + h.spool.state.damaged, h.spool.state.msgs], [200, 0]);
  }
});

test("a replay does not block on a slow disk", () => {
  const h = filled({ maxAge: HOUR, latest: ["b"] }, 200);
  h.restart("stop");
  h.advance(5000);
  h.disk.readDelay = 5;
  drain(h);
  h.advance(1000);
  deepEqual([h.peer.bodies, h.disk.counts.blockingReads], [numbers(1, 200), 0]);
});

test("a full spool is still full after a restart", () => {
  const h = filled({ maxBytes: 950, discard: "new" }, 20);
  h.restart("stop");
  ok(h.spool.state.isFull);
});

test("a torn file loses only its incomplete message", () => {
  const h = filled({}, 5);
  const path = h.disk.paths().find((one) => one.endsWith(".log")) ?? "";
  h.restart("kill", 0, () => h.disk.truncate(path, h.disk.size(path) - 3));
  match(h.host.lines.join(), /incomplete write/);
  equal(h.spool.state.damaged, 1);
  deepEqual(drain(h), numbers(1, 4));
});

test("a spool follows its remote through new credentials and a new address", () => {
  const owner = (peer: string, more: Partial<SpoolOwner> = {}): { owner: SpoolOwner } => {
    const base = {
      server: "",
      config: "/a.conf",
      account: "A",
      kind: "remote",
      login: "",
      removed: false,
    } as const;
    return { owner: { ...base, peers: [peer], ...more } };
  };
  const [x, y] = [owner("h:1", { login: "x" }), owner("h:1", { login: "y" })];
  const [renamed, moved] = [owner("h:1", { login: "z" }), owner("h:2")];
  const pairs = assign([renamed, x], [x, y]);
  deepEqual([pairs.get(x), pairs.get(renamed)], [x, y]);
  equal(assign([moved], [x]).get(moved), x);
  equal(assign([moved], [x, y]).size, 0);
  equal(assign([moved], [owner("h:1", { removed: true })]).size, 0);
  equal(assign([x], [owner("h:1", { account: "B" })]).size, 0);
  for (const config of ["/b.conf", ""]) {
    const other = owner("h:1", { login: "x", config });
    deepEqual(
      [x, renamed, moved].map((one) => assign([one], [other]).size),
      [1, 0, 0],
    );
    equal(assign([moved], [{ ...other, isOpen: true }]).size, 1);
  }
  const named = owner("h:1", { server: "edge", config: "" });
  equal(assign([owner("h:2", { server: "edge" })], [named]).size, 1);
});

test("a folder of a newer version is refused", () => {
  const disk = new MemoryDisk();
  disk.write(`${folderName("x")}/spool.json`, 0, utf8Bytes('{"version":2}'), () => {});
  throws(() => readFolders(disk), /format version 2, written by a newer Frond/);
});

test("files of format version 1 open", () => {
  const fixture = repoUrl("test/unit/spool/format-1.json");
  const clock = new VirtualHost();
  const disk = new SimulatedDisk(clock);
  for (const [path, data] of Object.entries<string>(JSON.parse(readFileSync(fixture, "utf8")))) {
    disk.write(path, 0, Buffer.from(data, "base64"), () => {});
  }
  const [entry] = readFolders(disk);
  deepEqual([entry?.owner?.server, entry?.owner?.peers], ["edge", ["127.0.0.1:1"]]);
  const host = { defer() {}, after: () => () => {}, random: () => 0, log() {} };
  const queue = new SpoolQueue(
    { ...host, now: () => 0, date: () => 0 },
    { disk, folder: entry?.folder ?? "", label: "fixture" },
  );
  const messages = queue.peek(10);
  deepEqual(
    messages.map(({ subject, reply, payload }) => [
      subject,
      reply,
      String.fromCharCode(...payload),
    ]),
    [
      ["t.plain", "", "one"],
      ["t.request", "answers", "two"],
    ],
  );
  match(messages[1]?.header ?? "", /Colour: red\r\nNats-Msg-Id: /);
});

test("a backlog for a nats-server stream that cannot acknowledge is paced, unless rate is set", () => {
  const sentIn100Millis = (rate: number): number => {
    const h = filled({ rate }, 2000);
    Object.assign(h.connect("a"), { isNatsServer: true, hasJetStream: true, window: 2000 });
    h.confirm();
    h.advance(100);
    return Math.round(h.peer.sent.length / 500);
  };
  deepEqual([0, 5000].map(sentIn100Millis), [2, 1]);
});
