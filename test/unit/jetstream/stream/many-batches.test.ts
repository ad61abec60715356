/** Many open fast batches on one stream: their acknowledgements, their limits and the stream's buffer. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { DEFAULT_OPTIONS } from "../../../../src/jetstream/index.ts";
import { Harness, type HarnessOptions } from "../harness.ts";

function hub(
  options: HarnessOptions = {},
  { canPause = true, sharesLink = false, isSpool = true, body = "21.5" } = {},
) {
  const h = new Harness(options);
  h.addStream({ allow_batched: true });
  const bus = Object.assign(h.bus(), { canPause, isLeafLinked: !canPause });
  const links: object[] = [];
  // Each batch has its own link, unless they share one.
  const send = (id: number, flow: number, seq: number, operation = Math.min(seq - 1, 1)): void => {
    bus.leafLink = links[sharesLink ? 0 : id] ??= {};
    // A program's ID may look like a spool's, as a process ID and a time do.
    const batchId = `${isSpool ? "~Token12345." : ""}0${id}-Token12345`;
    h.send("s.a", body, "", `in.${id}.${batchId}.${flow}.fail.${seq}.${operation}.$FI`);
    if (seq === 1) h.advance();
  };
  /** Sends a whole batch with the ID 0, and returns its answers. */
  const batch = (flow: number, count: number) => {
    const answers = h.subscribe("in.0.>");
    for (let seq = 1; seq < count; seq++) {
      send(0, flow, seq);
      h.advance();
    }
    send(0, flow, count, 2);
    h.advance(10);
    answers.close();
    return answers.map(({ json }) => json);
  };
  return { h, send, batch };
}

test("beside 1,100 open batches, the readings of a link keep their flow", () => {
  const { send, batch } = hub({}, { canPause: false });
  for (let id = 1; id <= 1100; id++) send(id, 46, 1);
  deepEqual(
    batch(46, 100).map(({ type, seq, msgs, count }) => (type === "ack" ? [seq, msgs] : count)),
    [[0, 46], [46, 46], [92, 46], 100],
  );
});

test("a batch is answered at least once in 500 messages", () => {
  deepEqual(
    hub()
      .batch(65_535, 1001)
      .map(({ seq }) => seq),
    [0, 500, 1000, 1001],
  );
});

for (const [sender, isSpool, places] of [
  ["a spool is answered after a second, although its flow is not complete", true, [0, 3, 5]],
  ["a program is answered only after whole intervals", false, [0]],
] as const)
  test(sender, () => {
    const { h, send } = hub({}, { canPause: false, isSpool });
    const answers = h.subscribe("in.0.>");
    for (let seq = 1; seq <= 6; seq++) {
      send(0, 64, seq);
      h.advance(550);
    }
    deepEqual(
      answers.map(({ json }) => json.seq),
      places,
    );
  });

test("configured limits of a stream and of the server apply to fast batches", () => {
  for (const limit of [{ maxBatchesPerStream: 2 }, { maxBatchesTotal: 2 }]) {
    const { send, batch } = hub({ limits: { ...DEFAULT_OPTIONS.limits, ...limit } });
    for (const id of [1, 2]) send(id, 10, 1);
    equal(batch(10, 2)[0].error.err_code, 10211);
    send(1, 10, 2, 2);
    equal(batch(10, 2).at(-1).count, 2);
  }
});

test("large messages over a link do not overflow the stream's buffer", () => {
  const [publishers, count, body] = [20, 60, "x".repeat(1000)];
  const options = { syncInterval: "always", maxBufferedSize: 200_000 } as const;
  const { h, send, batch } = hub(options, { canPause: false, body });
  const answers = h.subscribe("in.>");
  // Like the official clients, each publisher stays two intervals ahead of its last answer.
  const states = Array.from({ length: publishers }, () => ({ sent: 0, allowed: 1 }));
  for (let round = 0; round < 100; round++) {
    for (const [id, state] of states.entries())
      while (state.sent < Math.min(count, state.allowed))
        send(id, 100, ++state.sent, state.sent === count ? 2 : undefined);
    h.advance(1);
    for (const { subject, json } of answers.splice(0)) {
      equal(json.error, undefined);
      const state = states[Number(subject.split(".")[1])];
      if (state !== undefined && json.type === "ack") state.allowed = json.seq + 2 * json.msgs;
    }
  }
  equal(h.state().messages, publishers * count);
  // The closed batches have released their bytes.
  equal(batch(40, 2)[0].msgs, 40);
});

test("an idle batch that has reserved the whole budget does not hold back another", () => {
  const { send, batch } = hub(
    { maxBufferedSize: 400_000 },
    { canPause: false, body: "x".repeat(997) },
  );
  send(1, 500, 1);
  const intervals = batch(500, 120).flatMap(({ msgs }) => msgs ?? []);
  deepEqual(intervals, [1, 2, 4, 8, 16, 32, 50, 50]);
});

for (const [senders, kind] of [
  ["clients", { isSpool: false }],
  ["spools on one link", { canPause: false, sharesLink: true }],
  ["programs on separate links", { canPause: false, isSpool: false }],
] as const) {
  const intervals = (others: number, count: number) => {
    const { send, batch } = hub({}, kind);
    for (let id = 1; id <= others; id++) send(id, 46, 1);
    return batch(46, count).flatMap(({ msgs }) => msgs ?? []);
  };

  test(`the batches of ${senders} share 500 messages, so the queue of their line stays short`, () => {
    deepEqual(intervals(0, 100), [46, 46, 46]);
    deepEqual(intervals(49, 42), [1, 2, 4, 8, 10, 10, 10]);
    deepEqual(intervals(1100, 4), [1, 1, 1, 1]);
  });
}

for (const [sender, canPause] of [
  ["a client", true],
  ["a program behind a link", false],
] as const)
  test(`${sender} shares 500 messages with the spools of other links`, () => {
    const { h, send } = hub({}, { canPause: false });
    for (let id = 1; id <= 49; id++) send(id, 46, 1);
    Object.assign(h.bus(), { canPause, isLeafLinked: !canPause, leafLink: {} });
    const answers = h.subscribe("own.>");
    for (let seq = 1; seq <= 42; seq++) {
      h.send("s.a", "1", "", `own.batch.46.fail.${seq}.${Math.min(seq - 1, 1)}.$FI`);
      h.advance();
    }
    h.advance(10);
    deepEqual(
      answers.map(({ json }) => json.msgs),
      [1, 2, 4, 8, 10, 10, 10],
    );
  });

for (const [sender, kind, timeout] of [
  ["a client", { isSpool: false }, 10_000],
  ["a program behind a link", { canPause: false, isSpool: false }, 10_000],
  ["a spool", { canPause: false }, 60_000],
] as const)
  test(`an idle batch of ${sender} is forgotten after ${timeout} ms`, () => {
    const { h, send } = hub({}, kind);
    const open = () => h.js.accounts.get("A")?.openBatches.fast;
    send(1, 10, 1);
    h.advance(timeout - 100);
    equal(open(), 1);
    h.advance(200);
    equal(open(), 0);
  });

test("abandoned batches hold the shares of their link for only 10 s", () => {
  const { h, send, batch } = hub({}, { canPause: false, sharesLink: true });
  for (let id = 1; id <= 50; id++) send(id, 46, 1);
  h.advance(10_100);
  const intervals = batch(46, 70).flatMap(({ msgs }) => msgs ?? []);
  deepEqual(intervals, [1, 2, 4, 8, 16, 32, 46]);
});

test("an open batch does not keep its reply subject in memory", () => {
  const { h } = hub();
  setFlagsFromString("--expose-gc");
  const held = (): number => {
    runInNewContext("gc()");
    return process.memoryUsage().heapUsed;
  };
  const [count, prefix, before] = [40, "p".repeat(100_000), held()];
  for (let id = 0; id < count; id++) {
    h.send("s.a", "1", "", `${prefix}.${String(id).padStart(22, "0")}.10.fail.1.0.$FI`);
    h.advance();
  }
  const bytes = (held() - before) / count;
  ok(bytes < prefix.length / 2, `${bytes} bytes for each batch`);
  equal(h.js.accounts.get("A")?.openBatches.fast, count);
});
