/** With `frond.sync`, nothing that a client has seen is undone by a power cut at that instant. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

const COMMANDS = { ack_policy: "explicit", max_ack_pending: 1, deliver_subject: "device" };

function addConsumer(h: Harness, name: string, config: object): void {
  const request = { stream_name: "S", config: { durable_name: name, ...config } };
  equal(h.api(`CONSUMER.CREATE.S.${name}`, request).error, undefined);
}

function start(syncsFirst = true): Harness {
  const h = new Harness({ syncsFirst, syncInterval: 5000 });
  h.addStream({ allow_batched: true });
  h.publish("s.a", "first");
  h.advance(6000);
  return h;
}

/** Advances in small steps, so that no sync can end between the response and the cut. */
function until(h: Harness, isSeen: () => boolean): void {
  h.disk.syncDelay = 50;
  for (let step = 0; !isSeen(); step++) {
    ok(step < 20_000, "no response");
    h.advance(0.1);
  }
}

function ask(h: Harness, subject: string, body = ""): void {
  const responses = h.subscribe("answer");
  h.disk.syncDelay = 50;
  h.send(subject, body, "", "answer");
  until(h, () => responses.length > 0);
}

function republish(h: Harness): ReturnType<Harness["subscribe"]> {
  h.updateStream({ allow_atomic: true, republish: { src: "s.>", dest: "copy.>" } });
  h.disk.syncDelay = 50;
  return h.subscribe("copy.>");
}

/** Each case acts until a client has seen the outcome, and returns a test of that outcome. */
const CASES: Record<string, (h: Harness) => () => boolean> = {
  "an acknowledged message"(h) {
    ask(h, "s.a", "second");
    return () => h.state().messages === 2;
  },
  "a batch's flow acknowledgement"(h) {
    const acks = h.subscribe("flow.>");
    for (let n = 1; n <= 4; n++)
      h.send("s.a", "x", "", `flow.id.4.fail.${n}.${n === 1 ? 0 : 1}.$FI`);
    until(h, () => acks.some(({ json }) => json.seq === 4));
    return () => h.state().messages === 5;
  },
  "a delivered message"(h) {
    addConsumer(h, "C", { deliver_subject: "reader", ack_policy: "none" });
    const got = h.subscribe("reader");
    h.send("s.a", "second");
    until(h, () => got.length === 2);
    return () => h.state().messages === 2;
  },
  "the delivery of a command"(h) {
    addConsumer(h, "C", COMMANDS);
    const got = h.subscribe("device");
    until(h, () => got.length === 1);
    return () => h.api("CONSUMER.INFO.S.C").delivered.stream_seq === 1;
  },
  "a confirmed acknowledgement"(h) {
    addConsumer(h, "C", { ack_policy: "explicit" });
    ask(h, h.request("$JS.API.CONSUMER.MSG.NEXT.S.C", "1").reply);
    return () => h.api("CONSUMER.INFO.S.C").ack_floor.stream_seq === 1;
  },
  "the reset of a consumer"(h) {
    addConsumer(h, "C", { ack_policy: "explicit" });
    ask(h, "$JS.API.CONSUMER.RESET.S.C", '{"seq":2}');
    return () => h.api("CONSUMER.INFO.S.C").num_pending === 0;
  },
  "a republished message"(h) {
    const copies = republish(h);
    h.send("s.a", "second");
    until(h, () => copies.length > 0);
    return () => h.state().messages === 2;
  },
  "a republished atomic batch"(h) {
    const copies = republish(h);
    h.send("s.a", "x", { "Nats-Batch-Id": "a", "Nats-Batch-Sequence": 1 });
    h.send("s.a", "y", { "Nats-Batch-Id": "a", "Nats-Batch-Sequence": 2, "Nats-Batch-Commit": 1 });
    until(h, () => copies.length > 0);
    return () => h.state().messages === 3;
  },
  "the deletion of a message"(h) {
    ask(h, "$JS.API.STREAM.MSG.DELETE.S", '{"seq":1,"no_erase":true}');
    return () => h.state().messages === 0;
  },
  "a purge"(h) {
    ask(h, "$JS.API.STREAM.PURGE.S");
    return () => h.state().messages === 0;
  },
  "the deletion of a consumer"(h) {
    addConsumer(h, "C", COMMANDS);
    ask(h, "$JS.API.CONSUMER.DELETE.S.C");
    return () => h.state().consumer_count === 0;
  },
  "the deletion of a stream"(h) {
    ask(h, "$JS.API.STREAM.DELETE.S");
    return () => h.api("STREAM.NAMES").total === 0;
  },
};

for (const [name, act] of Object.entries(CASES))
  test(`${name} survives a power cut, but only with the setting`, () => {
    const survives = (seed: number, syncsFirst: boolean): boolean => {
      const h = start(syncsFirst);
      for (let i = 0; i < seed; i++) h.clock.random();
      const holds = act(h);
      h.disk.powerOff();
      h.disk.syncDelay = 1;
      h.restart({ kill: true });
      return holds();
    };
    const seeds = Array.from({ length: 16 }, (_, seed) => seed);
    deepEqual(
      seeds.filter((seed) => !survives(seed, true)),
      [],
    );
    ok(
      seeds.some((seed) => !survives(seed, false)),
      "the control loses nothing",
    );
  });

test("a burst that is too large to hold is republished whole and in order", () => {
  const h = start();
  const copies = republish(h);
  const bodies = Array.from({ length: 5000 }, (_, n) => String(n));
  for (const body of bodies) h.send("s.a", body);
  h.advance(5000);
  deepEqual(
    copies.map(({ body }) => body),
    bodies,
  );
});

test("40 consumers share the syncs of their confirmed acknowledgements", () => {
  const h = start();
  const [got, answers] = [h.subscribe("device"), h.subscribe("answer")];
  for (let n = 0; n < 40; n++) addConsumer(h, `C${n}`, COMMANDS);
  h.advance(20_000);
  const before = h.disk.counts.syncs;
  for (const { reply } of got) h.send(reply, "", "", "answer");
  until(h, () => answers.length === 40);
  ok(h.disk.counts.syncs - before <= 4, `${h.disk.counts.syncs - before} syncs`);
});

test("commands keep their order and numbers, and one that is not acknowledged comes again", () => {
  const h = start();
  addConsumer(h, "C", COMMANDS);
  h.publish("s.a", "second");
  const got = h.subscribe("device");
  h.advance(31_000);
  h.send(got.at(-1)?.reply ?? "");
  h.advance(1000);
  deepEqual(
    got.map(({ body, reply }) => `${body} ${reply.split(".").slice(4, 7).join()}`),
    ["first 1,1,1", "first 2,1,2", "second 1,2,3"],
  );
});

test("40 devices share the syncs of a command, and their own files are synced in the background", (t) => {
  const h = start();
  for (let n = 0; n < 40; n++) addConsumer(h, `C${n}`, COMMANDS);
  h.advance(60_000);
  const [before, got] = [h.disk.counts.syncs, h.subscribe("device")];
  until(h, () => got.length === 40);
  ok(h.disk.counts.syncs - before <= 4, `${h.disk.counts.syncs - before} syncs`);
  for (const { reply } of got) h.send(reply);
  let [running, most] = [0, 0];
  const sync = h.disk.sync.bind(h.disk);
  t.mock.method(h.disk, "sync", (path: string, done: Parameters<typeof sync>[1]) => {
    most = Math.max(most, ++running);
    sync(path, (error) => {
      running--;
      done(error);
    });
  });
  h.advance(60_000);
  ok(most <= 3, `${most} syncs at a time`);
  h.disk.powerOff();
  h.disk.syncDelay = 1;
  h.restart({ kill: true });
  for (let n = 0; n < 40; n++) equal(h.api(`CONSUMER.INFO.S.C${n}`).ack_floor.stream_seq, 1);
});

test("at 50 ms for each sync, 1,000 returning publishers take less than a quarter longer", (t) => {
  const [publishers, loginTime, roundTrip, rounds] = [1000, 10, 120, 5];
  const [plain = 0, synced = 0] = [false, true].map((syncsFirst) => {
    const h = start(syncsFirst);
    const sync = t.mock.method(h.disk, "sync", (_: string, done: (error: null) => void) => {
      h.clock.after(50, () => done(null));
    });
    const began = h.clock.now;
    let finished = 0;
    const send = (left: number): void => void h.send("s.a", "x", "", `ack.${left}`);
    h.bus().listen("ack.*", ({ subject }) => {
      const left = Number(subject.slice("ack.".length)) - 1;
      if (left === 0) finished++;
      else h.clock.after(roundTrip, () => send(left));
    });
    for (let n = 0; n < publishers; n++) h.clock.after(n * loginTime, () => send(rounds));
    const isDone = (): boolean => finished === publishers || h.clock.now > began + 60_000;
    while (!isDone()) h.advance(10);
    equal(finished, publishers);
    t.diagnostic(`${h.clock.now - began} ms, ${sync.mock.callCount()} syncs`);
    return h.clock.now - began;
  });
  ok(synced < 1.25 * plain, `${synced} ms against ${plain} ms`);
});
