/** A spool that answers JetStream publishers: when it answers, when it refuses, and what it leaves to streams. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { MINUTE, SECOND, Site, type SiteOptions } from "./site.ts";
import { clock, run } from "./virtual-time.ts";

const { SimulatedDisk } = await import("../../../src/storage/index.ts");
const { Client } = await import("./client.ts");

const [SPOOL, REPLY] = ["spool:192.0.2.1:7422", "_INBOX.app.1"];

interface Ack {
  readonly stream: string;
  readonly seq: number;
  readonly error?: { readonly err_code: number; readonly description: string };
}

function after(delay: number, task: () => void): () => void {
  const alarm = clock.after(delay, task);
  return () => clock.cancel(alarm);
}

/** A connected site. `acks` waits, and returns the publisher's answers since its last call. */
async function start(t: TestContext, spool = "", options: Partial<SiteOptions> = {}) {
  const disk = new SimulatedDisk({
    after,
    defer: (task) => after(0, task),
    random: () => 1,
    log() {},
  });
  const site = await Site.start(t, {
    up: 10_000,
    roundTrip: 100,
    spool: `store: file, dir: "/simulated", acknowledge: true\n${spool}`,
    openDisk: () => Promise.resolve(Object.assign(disk, { close() {} })),
    ...options,
  });
  const { messages } = site.atLeaf.subscribe("_INBOX.app.>");
  await site.connect();
  await run(SECOND);
  const publish = (count = 1, size = 0): void => {
    for (let n = 0; n < count; n++)
      site.atLeaf.publish("t.a", site.body(++site.published, size), REPLY);
  };
  const acks = async (wait = SECOND): Promise<Ack[]> => {
    await run(wait);
    return messages.splice(0).map(({ body }) => JSON.parse(body) as Ack);
  };
  const cut = async (): Promise<void> => {
    site.line.reset();
    site.line.isOn = false;
    await run(SECOND);
  };
  return { site, disk, publish, acks, cut };
}

const streamsOf = (acks: readonly Ack[]): string[] => acks.map(({ stream }) => stream);

for (const setting of ["confirm: auto", "confirm: hub", "requests: true", "store: memory"]) {
  test(`each publish gets one acknowledgement and arrives once, with the link up or down (${setting})`, async (t) => {
    const { site, publish, acks, cut } = await start(t, setting);
    const local = site.atLeaf.subscribe("t.>");
    const group = site.atHub.subscribe("t.> workers");
    await run(SECOND);
    publish();
    deepEqual(await acks(), [{ stream: SPOOL, seq: 1 }]);
    await cut();
    publish(2);
    deepEqual(
      await acks(),
      [2, 3].map((seq) => ({ stream: SPOOL, seq })),
    );
    site.line.isOn = true;
    await site.drain(5 * MINUTE);
    const counts = [local, group, site.seen].map(({ messages }) => messages.length);
    deepEqual([await acks(), await site.stored(), counts], [[], 3, [3, 3, 3]]);
  });
}

for (const [sync, delay] of [
  ["2m", "writeDelay"],
  ["always", "syncDelay"],
] as const) {
  test(`the acknowledgement waits for the disk (sync: ${sync})`, async (t) => {
    const { disk, publish, acks } = await start(t, `sync: "${sync}"`);
    publish();
    await acks();
    disk[delay] = 3 * SECOND;
    publish();
    deepEqual([await acks(2 * SECOND), await acks(MINUTE)], [[], [{ stream: SPOOL, seq: 2 }]]);
  });
}

test("an acknowledged message gets its timestamp", async (t) => {
  const { site, acks } = await start(t, "timestamp: json");
  site.atLeaf.publish("t.a", "4.20", REPLY);
  deepEqual(streamsOf(await acks()), [SPOOL]);
  match(site.seen.messages[0]?.body ?? "", /^\{"time":"[^"]+",.*"value":4\.20/);
});

test("a message above a limit gets a JetStream error", async (t) => {
  const { site, publish, acks, cut } = await start(t, "max_msgs: 1, max_bytes: 64KB, discard: new");
  await cut();
  publish(1, 100_000);
  publish(2);
  const outcomes = (await acks()).map(({ error, seq }) => error?.err_code ?? seq);
  deepEqual([outcomes, site.spool.msgs], [[10_077, 1, 10_077], 1]);
});

for (const [setting, outcomes, atHub] of [
  ["", [1, 2, 10_077], [2, 4]],
  ["discard: old", [1, 2, 3], [3, 4]],
] as const)
  test(`a full spool evicts for a plain publish, and for an acknowledged one only if told (${setting})`, async (t) => {
    const { site, publish, acks, cut } = await start(t, `max_msgs: 2\n${setting}`);
    await cut();
    publish(3);
    deepEqual(
      (await acks()).map(({ error, seq }) => error?.err_code ?? seq),
      outcomes,
    );
    site.atLeaf.publish("t.a", site.body(4, 0));
    await run(SECOND);
    site.line.isOn = true;
    await run(5 * MINUTE);
    deepEqual([...site.seen.arrivals.keys()], atHub);
  });

for (const [sync, fault] of [
  ["2m", "isReadOnly"],
  ["always", "failsSyncs"],
] as const) {
  test(`a failing disk causes errors until it works again (${fault})`, async (t) => {
    const { site, disk, publish, acks } = await start(t, `sync: "${sync}"`);
    disk[fault] = true;
    for (let n = 0; n < 2; n++) {
      publish();
      match((await acks(100))[0]?.error?.description ?? "", /cannot be written/);
    }
    disk[fault] = false;
    await run(MINUTE);
    publish();
    deepEqual(
      [await acks(), [...site.seen.arrivals.keys()]],
      [[{ stream: SPOOL, seq: 2 }], [1, 3]],
    );
  });
}

test("a slow fsync pauses a publisher that does not wait for its acknowledgements", async (t) => {
  const { site, disk, acks, cut } = await start(t, "sync: always");
  await cut();
  disk.syncDelay = 5 * SECOND;
  for (let n = 0; n < 2000; n++) site.atLeaf.publish("t.a", "1", REPLY + "x".repeat(3000));
  await run(SECOND);
  ok(site.spool.msgs < 1500, `${site.spool.msgs} messages`);
  disk.syncDelay = 1;
  equal((await acks(MINUTE)).length, 2000);
});

for (const [what, header, reply] of [
  ["a condition", "Nats-Expected-Last-Sequence: 7", REPLY],
  ["an atomic batch", "Nats-Batch-Id: b", REPLY],
  ["a fast batch", "Name: value", "_INBOX.app.b.10.fail.1.0.$FI"],
] as const) {
  test(`only the hub's stream answers ${what}`, async (t) => {
    const { site, acks, cut } = await start(t);
    site.atLeaf.publishWithHeader("t.a", header, reply);
    deepEqual(streamsOf(await acks()), ["T"]);
    await cut();
    site.atLeaf.publishWithHeader("t.a", header, reply);
    deepEqual([await acks(), site.spool.msgs], [[], 0]);
  });
}

test("only a local stream answers the messages that it stores", async (t) => {
  const { site, publish, acks, cut } = await start(t, "", { leaf: "jetstream { domain: edge }" });
  await cut();
  await site.atLeaf.api("STREAM.CREATE.L", { name: "L", subjects: ["t.a"], storage: "memory" });
  publish();
  deepEqual([streamsOf(await acks()), site.spool.msgs], [["L"], 0]);
  await site.atLeaf.api("STREAM.DELETE.L");
  publish();
  deepEqual(streamsOf(await acks()), [SPOOL]);
});

test("a leaf node below gets no acknowledgement for its spool or its clients", async (t) => {
  const { site, cut } = await start(t, "", { leafnodes: "port: 7422" });
  const machine = await site.startMachine("confirm: stream");
  await cut();
  const answers = machine.client.subscribe(REPLY);
  for (const reply of ["", REPLY]) machine.client.publish("t.a", "1", reply);
  await run(2 * SECOND);
  deepEqual([answers.count, machine.spool().msgs, site.spool.msgs], [0, 1, 1]);
});

test("a publish on a mapped subject is acknowledged, and only to its publisher", async (t) => {
  const { site, acks } = await start(t, "", { leaf: 'mappings { level: "t.level" }' });
  const others = [new Client(site.leaf), site.atHub].map((client) => client.subscribe(REPLY));
  await run(SECOND);
  site.atLeaf.publishWithHeader("level", "Nats-Msg-Id: a", REPLY);
  deepEqual(
    [streamsOf(await acks()), others.map(({ count }) => count), await site.stored()],
    [[SPOOL], [0, 0], 1],
  );
});

test("a reload turns the option off, and a waiting publisher still gets its answer", async (t) => {
  const { site, disk, publish, acks } = await start(t);
  disk.writeDelay = SECOND;
  publish();
  await run(10);
  await site.reload("leaf", { spool: 'store: file, dir: "/simulated"' });
  deepEqual(streamsOf(await acks(MINUTE)), [SPOOL]);
  publish();
  deepEqual(streamsOf(await acks()), ["T"]);
});
