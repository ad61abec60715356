/** Mirrors and sources whose origin is a real stream of the same server, on virtual time. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { utf8Bytes } from "../../../../src/core/index.ts";
import { MessageView } from "../../../../src/jetstream/store/index.ts";
import type { Routed } from "../memory-bus.ts";
import { Harness, type Loose, SECOND } from "../harness.ts";

function withOrigin(config: Loose = {}): Harness {
  const h = new Harness();
  h.addStream({ name: "O", subjects: ["o.>"], ...config });
  return h;
}

function target(h: Harness, config: Loose): void {
  h.addStream({ name: "T", subjects: undefined, ...config });
  h.advance(100);
}

function put(h: Harness, ...bodies: string[]): void {
  for (const body of bodies) h.publish(`o.${body}`, body);
  h.advance(100);
}

const bodies = (h: Harness, name = "T"): string[] => h.messages(name).map(({ body }) => body);
const stored = (h: Harness, name: string, seq: number): Loose =>
  h.api(`STREAM.MSG.GET.${name}`, { seq }).message;

test("a mirror keeps sequences, times, headers and gaps, but no expectations", () => {
  const h = withOrigin();
  put(h, "a", "b");
  h.publish("o.c", "c", { Colour: "red" });
  h.publish("o.d", "d", { "Nats-Expected-Stream": "O" });
  h.api("STREAM.MSG.DELETE.O", { seq: 2 });
  h.advance(5000);
  target(h, { mirror: { name: "O" } });
  deepEqual(h.seqs("T"), [1, 3, 4]);
  deepEqual(stored(h, "T", 3), stored(h, "O", 3));
  equal(stored(h, "T", 4).hdrs, undefined);
  const { name, lag, error } = h.api("STREAM.INFO.T").mirror;
  deepEqual([name, lag, error], ["O", 0, undefined]);
});

test("a mirror starts where it is told to, and continues alone once it is promoted", () => {
  const h = withOrigin();
  put(h, "a", "b", "c");
  target(h, { mirror: { name: "O", opt_start_seq: 3 } });
  deepEqual([h.seqs("T"), h.state("T").first_seq], [[3], 3]);
  equal(h.updateStream({ mirror: undefined, subjects: ["t"] }, "T").error, undefined);
  put(h, "d");
  deepEqual([h.publish("t").seq, h.seqs("T")], [4, [3, 4]]);
});

test("a source names its origin in a header, and replaces that of an earlier hop", () => {
  const h = withOrigin();
  h.publish("o.a", "1", { Colour: "red" });
  const transform = { src: "o.*", dest: "t.{{wildcard(1)}}" };
  target(h, { sources: [{ name: "O", subject_transforms: [transform] }] });
  target(h, { name: "U", sources: [{ name: "T" }] });
  const [first] = h.messages("T");
  equal(first?.subject, "t.a");
  match(
    first.header,
    /^NATS\/1\.0\r\nColour: red\r\nNats-Stream-Source: O 1 o\.\* t\.\{\{wildcard\(1\)\}\} o\.a \w{8}\r\n\r\n$/,
  );
  match(
    h.messages("U")[0]?.header ?? "",
    /^NATS\/1\.0\r\nColour: red\r\nNats-Stream-Source: T 1 > > t\.a \w{8}\r\n\r\n$/,
  );
});

test("an update keeps unchanged sources, starts new ones and stops removed ones", () => {
  const h = withOrigin();
  const source = (last: string) => ({ name: "O", filter_subject: `o.${last}` });
  put(h, "a", "b");
  target(h, { sources: [source("a")] });
  h.updateStream({ sources: [source("a"), source("b")] }, "T");
  put(h, "a");
  deepEqual(bodies(h).toSorted(), ["a", "a", "b"]);
  h.updateStream({ sources: [source("b")] }, "T");
  put(h, "a", "b");
  deepEqual(bodies(h).toSorted(), ["a", "a", "b", "b"]);
});

test("a duplicate is dropped and the source moves on", () => {
  const h = withOrigin();
  target(h, { subjects: ["t"], duplicate_window: 60 * SECOND, sources: [{ name: "O" }] });
  h.publish("t", "own", { "Nats-Msg-Id": "one" });
  h.publish("o.a", "same", { "Nats-Msg-Id": "one" });
  put(h, "b");
  deepEqual(bodies(h), ["own", "b"]);
});

test("a full target takes the refused message when there is room, and the work queue keeps it", () => {
  const h = withOrigin({ retention: "workqueue" });
  target(h, { max_msgs: 2, discard: "new", sources: [{ name: "O" }] });
  put(h, "a", "b", "c");
  h.advance(30_000);
  deepEqual([bodies(h), bodies(h, "O").at(-1)], [["a", "b"], "c"]);
  h.api("STREAM.PURGE.T");
  h.advance(5000);
  deepEqual([bodies(h), bodies(h, "O")], [["c"], []]);
});

test("a missing origin is shown and logged once, and followed when it appears", () => {
  const h = new Harness();
  target(h, { sources: [{ name: "O" }] });
  h.advance(600_000);
  const { error, active } = h.api("STREAM.INFO.T").sources[0];
  deepEqual([error.code, error.err_code, active], [404, 10_059, -1]);
  equal(h.clock.lines.filter((line) => line.includes("error response")).length, 1);
  h.addStream({ name: "O", subjects: ["o.>"] });
  put(h, "a");
  h.advance(10_000);
  deepEqual([bodies(h), h.api("STREAM.INFO.T").sources[0].error], [["a"], undefined]);
});

test("a source follows a re-created origin from its beginning", () => {
  const h = withOrigin();
  target(h, { sources: [{ name: "O" }] });
  put(h, "a", "b");
  h.api("STREAM.DELETE.O");
  h.addStream({ name: "O", subjects: ["o.>"] });
  put(h, "c");
  h.advance(15_000);
  deepEqual(bodies(h), ["a", "b", "c"]);
});

for (const kill of [false, true]) {
  test(`a source copies nothing twice after ${kill ? "a crash" : "a restart"}, although its copies are gone`, () => {
    const h = withOrigin();
    target(h, { sources: [{ name: "O" }] });
    put(h, "a", "b");
    h.api("STREAM.PURGE.T");
    h.advance(100);
    h.restart({ kill });
    put(h, "c");
    deepEqual(bodies(h), ["c"]);
  });
}

test("a source that is offline for a while loses nothing while limits trim the target", () => {
  const h = new Harness();
  target(h, { subjects: ["t"], max_msgs: 2, sources: [{ name: "O" }] });
  h.addStream({ name: "O", subjects: ["o.>"] });
  put(h, "early");
  for (const body of ["1", "2", "3"]) h.publish("t", body);
  h.advance(10_000);
  deepEqual(bodies(h), ["3", "early"]);
});

test("deleting the target deletes its durable consumer at a work queue", () => {
  const h = withOrigin({ retention: "workqueue" });
  target(h, { sources: [{ name: "O" }] });
  match(h.api("CONSUMER.NAMES.O").consumers.join(), /^JS_SRC_\w{8}$/);
  h.api("STREAM.DELETE.T");
  h.advance(100);
  deepEqual(h.api("CONSUMER.NAMES.O").consumers, []);
});

test("a named consumer is reset, acknowledged by flow control, and must allow that", () => {
  const h = withOrigin();
  const push = { flow_control: true, idle_heartbeat: SECOND };
  const create = (name: string, ack_policy: string) => {
    const config = { durable_name: name, deliver_subject: `to.${name}`, ack_policy, ...push };
    equal(h.api(`CONSUMER.CREATE.O.${name}`, { stream_name: "O", config }).error, undefined);
    return { name: "O", consumer: { name, deliver_subject: config.deliver_subject } };
  };
  put(h, "a");
  target(h, { sources: [create("C", "flow_control")] });
  target(h, { name: "U", mirror: create("D", "none") });
  h.advance(3000);
  match(h.messages("T")[0]?.header ?? "", /Nats-Stream-Source: O:C=\w{8} 1 > > o\.a /);
  equal(h.api("CONSUMER.INFO.O.C").ack_floor.stream_seq, 1);
  equal(h.api("STREAM.INFO.U").mirror.error.err_code, 10_214);
});

test("a named consumer with a long heartbeat is acknowledged soon, and is not taken for silent", () => {
  const h = withOrigin({ retention: "workqueue" });
  const config = {
    durable_name: "C",
    deliver_subject: "to",
    ack_policy: "flow_control",
    idle_heartbeat: 30 * SECOND,
  };
  equal(
    h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config }).config.idle_heartbeat,
    30 * SECOND,
  );
  target(h, { sources: [{ name: "O", consumer: { name: "C", deliver_subject: "to" } }] });
  h.advance(100);
  const resets = h.subscribe("$JS.API.CONSUMER.RESET.>");
  for (const name of ["a", "b"]) {
    put(h, name);
    h.advance(1500);
    deepEqual(bodies(h, "O"), []);
    h.advance(100_000);
  }
  deepEqual([bodies(h), resets.length], [["a", "b"], 0]);
});

test("a source with an invalid filter is refused", () => {
  const config = { name: "T", sources: [{ name: "O", filter_subject: "o..a" }] };
  equal(withOrigin().api("STREAM.CREATE.T", config).error.err_code, 10_145);
});

test("a mirror answers direct gets for its origin once it has caught up", () => {
  const h = withOrigin({ allow_direct: true });
  put(h, "a");
  target(h, { mirror: { name: "O" }, mirror_direct: true, allow_direct: true });
  h.api("STREAM.DELETE.O");
  equal(h.request("$JS.API.DIRECT.GET.O", { seq: 1 }).body, "a");
});

test("a full disk is reported once, and a source continues when there is room", () => {
  const h = withOrigin({ storage: "memory" });
  target(h, { subjects: ["t"], sources: [{ name: "O" }] });
  const advisories = h.subscribe("$JS.EVENT.ADVISORY.SERVER.OUT_OF_STORAGE", "$SYS");
  h.disk.capacity = h.disk.usedBytes;
  for (const body of ["own", "refused"]) h.requestMany("t", body);
  put(h, "a", "b");
  h.advance(10_000);
  deepEqual(
    advisories.map(({ json }) => [json.stream, json.server]),
    [["T", "test"]],
  );
  h.disk.capacity = Infinity;
  h.advance(10_000);
  deepEqual(bodies(h).slice(-2), ["a", "b"]);
});

test("a position in the stored format of version 1 is continued", () => {
  const h = withOrigin();
  put(h, "a", "b", "c");
  target(h, { subjects: ["t"] });
  const note = `{"version":1,"seq":2,"identity":"","since":"","consumer":"JS_SRC_kept","written_at":0,
    "synced":{"seq":2,"at":0,"settled":0}}`;
  h.js.accounts.get("A")?.streams.get("T")?.store.setNote("source O > >", note);
  h.restart();
  const requests = h.subscribe("$JS.API.CONSUMER.CREATE.>");
  h.updateStream({ sources: [{ name: "O" }] }, "T");
  h.advance(100);
  deepEqual([bodies(h), requests[0]?.json.config.name], [["c"], "JS_SRC_kept"]);
});

test("without a note, the position comes from the headers that any nats-server wrote", () => {
  for (const header of ["O 2 > > o.b", "O 2 > >", "O 2", "$JS.ACK.O.C.1.2.2.1600000000.0"]) {
    const h = withOrigin();
    put(h, "a", "b", "c");
    target(h, { subjects: ["t"] });
    const block = utf8Bytes(`NATS/1.0\r\nNats-Stream-Source: ${header}\r\n\r\n`);
    const copy = new MessageView().set(utf8Bytes("o.b"), block, utf8Bytes("b"));
    h.js.accounts.get("A")?.streams.get("T")?.writer.storeSourced(copy);
    h.updateStream({ sources: [{ name: "O" }] }, "T");
    h.advance(100);
    deepEqual(bodies(h), ["b", "c"], header);
  }
});

test("a named consumer that is created late is noticed by its deliveries", () => {
  for (const late of [4600, 7000, 9400]) {
    const h = withOrigin({ retention: "workqueue" });
    put(h, "a", "b");
    target(h, { sources: [{ name: "O", consumer: { name: "C", deliver_subject: "to" } }] });
    h.advance(late);
    const config = { durable_name: "C", deliver_subject: "to", ack_policy: "flow_control" };
    h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
    h.advance(1500);
    deepEqual(bodies(h), ["a", "b"], `after ${late} ms`);
    h.advance(3000);
    deepEqual(bodies(h, "O"), []);
  }
});

test("a work queue that is created again with its named consumer loses nothing", () => {
  for (const pause of [3000, 60_000]) {
    const h = withOrigin({ retention: "workqueue" });
    const named = { name: "C", deliver_subject: "to" };
    const config = { ...named, durable_name: "C", ack_policy: "flow_control", max_ack_pending: 2 };
    h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
    put(h, "a", "b", "c");
    target(h, { sources: [{ name: "O", consumer: named }] });
    h.advance(5000);
    h.api("STREAM.DELETE.O");
    h.advance(pause);
    h.addStream({ name: "O", subjects: ["o.>"], retention: "workqueue" });
    put(h, "d", "e", "f", "g");
    h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
    h.advance(10_000);
    equal(bodies(h).join(""), "abcdefg", `after ${pause} ms`);
  }
});

test("a named consumer whose deliveries arrive twice is copied once, without a reset", () => {
  for (const kind of ["sources", "mirror"])
    for (const burst of [1, 3]) {
      const h = withOrigin({ retention: "workqueue" });
      const config = { durable_name: "C", deliver_subject: "out", ack_policy: "flow_control" };
      h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
      const copies: Routed[] = [];
      h.bus().listen("out", (message) => void copies.push(message));
      const origin = { name: "O", consumer: { name: "C", deliver_subject: "out" } };
      target(h, { [kind]: kind === "mirror" ? origin : [origin] });
      const resets = h.subscribe("$JS.API.CONSUMER.RESET.>");
      for (const [index, body] of ["a", "b", "c", "d", "e", "f"].entries()) {
        put(h, body);
        if ((index + 1) % burst > 0) continue;
        const deliveries = copies.filter(({ reply }) => reply.startsWith("$JS.ACK."));
        equal(deliveries.length, burst);
        for (const copy of deliveries) h.bus().route(copy, "out");
        h.advance(1000);
        copies.length = 0;
      }
      deepEqual([bodies(h).join(""), resets.length], ["abcdef", 0]);
    }
});

test("a mirror with a named consumer stops if its origin was created again", () => {
  const h = withOrigin({ retention: "workqueue" });
  const named = { name: "C", deliver_subject: "to" };
  const config = { ...named, durable_name: "C", ack_policy: "flow_control" };
  h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
  put(h, "a");
  target(h, { mirror: { name: "O", consumer: named } });
  h.advance(5000);
  h.api("STREAM.DELETE.O");
  h.addStream({ name: "O", subjects: ["o.>"], retention: "workqueue" });
  put(h, "b", "c");
  h.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
  h.advance(10_000);
  deepEqual([bodies(h), bodies(h, "O")], [["a"], ["b", "c"]]);
  equal(h.clock.lines.filter((line) => line.includes("has diverged")).length, 1);
});

test("added sources find their positions in one scan of the stream", (t) => {
  const h = withOrigin();
  put(h, "a", "b", "c", "a", "b");
  const sources = "c b a x y z"
    .split(" ")
    .map((key) => ({ name: "O", filter_subject: `o.${key}` }));
  target(h, { subjects: ["t"], sources });
  const copied = bodies(h);
  h.updateStream({ sources: [] }, "T");
  const store: Loose = h.js.accounts.get("A")?.streams.get("T")?.store;
  const load = t.mock.method(store, "load");
  h.updateStream({ sources }, "T");
  equal(load.mock.callCount(), copied.length);
  put(h, "c");
  deepEqual(bodies(h), [...copied, "c"]);
});

test("a transform cannot put white space into a subject", () => {
  const h = withOrigin();
  const errorOf = (dest: string) => {
    const sources = [{ name: "O", subject_transforms: [{ src: "o.*", dest }] }];
    return h.api("STREAM.CREATE.T", { name: "T", sources }).error?.err_code;
  };
  for (const dest of ["{{x y", "a.{{\r\nPING", "{{wildcard(1)}} x", "{{x\r\ny}}", "a b"]) {
    equal(errorOf(dest), 10_146, dest);
  }
  equal(errorOf("a.{{ wildcard( 1 ) }}"), undefined);
});

for (const origin of [{ mirror: { name: "O" } }, { sources: [{ name: "O" }] }]) {
  test(`turning on allow_msg_ttl applies to stored copies: ${Object.keys(origin).join()}`, () => {
    const h = withOrigin({ allow_msg_ttl: true });
    target(h, origin);
    for (const ttl of ["2s", "1m", "never"]) h.publish("o.a", ttl, { "Nats-TTL": ttl });
    h.advance(5000);
    deepEqual(bodies(h), ["2s", "1m", "never"]);
    h.updateStream({ allow_msg_ttl: true }, "T");
    deepEqual(bodies(h), ["1m", "never"]);
    h.advance(60_000);
    deepEqual(bodies(h), ["never"]);
  });
}

test("turning on allow_msg_schedules starts the schedules of a promoted mirror", () => {
  const h = withOrigin({ allow_msg_schedules: true });
  h.publish("o.job", "tick", { "Nats-Schedule": "@every 10s", "Nats-Schedule-Target": "o.out" });
  target(h, { mirror: { name: "O" } });
  h.api("STREAM.DELETE.O");
  h.updateStream({ mirror: undefined, subjects: ["o.>"], allow_msg_schedules: true }, "T");
  h.advance(11_000);
  deepEqual(
    h.messages("T").map(({ subject }) => subject),
    ["o.job", "o.out"],
  );
});

test("a position with a stored history finds the new messages of a restored origin", () => {
  const h = withOrigin();
  for (const body of ["a", "b", "c"]) put(h, body);
  target(h, { subjects: ["t"] });
  const timeOf = (text: string) =>
    Date.parse(text) + Number(/\.\d{3}(\d*)Z/.exec(text)?.[1]?.padEnd(6, "0") ?? 0) / 1e6;
  const [first, last] = [1, 2].map((seq) => timeOf(stored(h, "O", seq).time));
  const note = `{"version":1,"seq":9,"consumer":"JS_SRC_kept","consumer_kind":"ephemeral",
    "history":"0 0 ${last} 1 ${first} 9 ${last} 0"}`;
  h.js.accounts.get("A")?.streams.get("T")?.store.setNote("source O > >", note);
  h.updateStream({ sources: [{ name: "O" }] }, "T");
  h.advance(1000);
  // Neither a copy nor an exact time proves that "b" was copied.
  deepEqual(bodies(h), ["b", "c"]);
});
