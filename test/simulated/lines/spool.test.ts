/**
 * The three rules of a spool, on simulated lines: a message that cannot be confirmed holds up only
 * its own subject, everything but first transmissions is cheap, and nothing is lost uncounted.
 */
import { deepEqual, equal, ifError, match, ok } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { slowTest } from "../../support/slow.ts";
import { DAY, HOUR, MINUTE, RECIPE, SECOND, Site, stopAll, users } from "./site.ts";
import { useVirtualDisk } from "./virtual-disk.ts";
import { clock, run, settled } from "./virtual-time.ts";

const { SimulatedDisk } = await import("../../../src/storage/index.ts");

const LINE = { up: 1000, roundTrip: 100 };
const FULL = { max_msgs: 1, discard: "new" };

function atMost(value: number, limit: number, what: string): void {
  ok(value <= limit, `${what}: ${value} is above ${limit}`);
}

for (const remote of ["", RECIPE]) {
  test(`messages above the account's payload limit close few links ${remote}`, async (t) => {
    const hub = users("limits { max_payload: 4000 }");
    const site = await Site.start(t, { up: 256, roundTrip: 600, hub, login: "edge:p", remote });
    for (let i = 0; i < 30; i++) {
      site.publish(10);
      site.publish(1, "t.report", site.random.between(4001, 9000));
      site.publish(1, "t.report", site.random.between(500, 3900));
    }
    await site.drain(90 * SECOND, 30);
    await run(MINUTE);
    equal(await site.stored(), 330);
    atMost(site.remote.flaps, 5, "closed links");
    match(site.spool.refusal, /"t.report".*max_payload of the link's account/);
    await site.reload("hub", { hub: users() });
    await site.drain(HOUR);
    equal(await site.stored(), 360);
  });
}

test("a subject that the hub maps away from its stream reaches its subscriber", async (t) => {
  const site = await Site.start(t, { ...LINE, hub: 'mappings { "t.debug.>": "live.>" }' });
  const live = site.atHub.subscribe("live.>");
  for (let i = 0; i < 60; i++) {
    site.publish(1, `t.debug.${i % 3}`);
    const reading = site.publish();
    await run(SECOND);
    ok(i < 3 || site.seen.arrivals.has(reading), "other subjects do not wait");
  }
  await site.drain(SECOND);
  deepEqual([live.count, site.spool.confirmed], [60, { stream: 60, hub: 60 }]);
  atMost(live.repeats, 2, "repeats");
  await site.reload("hub", { hub: "" });
  for (let i = 0; i < 3; i++) {
    site.publish(1, "t.debug.0");
    await site.drain(SECOND);
  }
  equal(site.spool.confirmed?.hub, 60, "the stream confirms the subject again");
});

for (const spool of ["", "confirm: stream"]) {
  test(`the inbox comes before the device's subscriptions at the hub's limit ${spool}`, async (t) => {
    const hub = users("limits { max_subs: 10 }");
    const site = await Site.start(t, { ...LINE, hub, login: "edge:p", spool, remote: RECIPE });
    for (let i = 0; i < 12; i++) site.atLeaf.subscribe(`other.${i}`);
    site.publish(20);
    await site.drain(15 * SECOND);
    deepEqual(site.spool.confirmed, { stream: 20, hub: 0 });
  });
}

test("a link without an inbox warns if a stream may lie beyond the hub, and names the permission to add", async (t) => {
  const only = (subjects: string): string =>
    users().replace(
      "edge, password: p",
      `edge, password: p, permissions { subscribe: [${subjects}] }`,
    );
  const hubLeafnodes = 'remotes: [{ url: "nats://10.0.0.1:7422", account: A, hub: true }]';
  const hub = only('"commands.>"');
  const site = await Site.start(t, { ...LINE, hub, hubLeafnodes, login: "edge:p" });
  await site.warmUp();
  match(site.spool.warning ?? "", /no inbox.*subscribe to "_INBOX_leaf\.>"/);
  equal(site.log.filter((line) => line.includes("no inbox")).length, 1);
  await site.reload("hub", { hub: only('"commands.>", "_INBOX_leaf.>"') });
  site.line.reset();
  await site.warmUp();
  deepEqual([site.spool.warning, site.spool.confirmed], ["", { stream: 2, hub: 0 }]);
});

test("acknowledgements behind one large download are neither refusals nor repeated", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 300 });
  site.atLeaf.subscribe("firmware");
  await site.warmUp();
  for (let i = 1; i <= 2; i++) site.atHub.publish("firmware", site.body(i, 200_000));
  for (let i = 0; i < 40; i++) {
    site.publish();
    await run(SECOND);
  }
  await site.drain(2 * MINUTE);
  deepEqual([site.spool.refused, site.seen.repeats], [0, 0]);
});

for (const more of ["", 'latest: ["t.>"]', "requests: true"]) {
  test(`a display at a site gets a machine's readings while its uplink is down ${more}`, async (t) => {
    useVirtualDisk(t);
    const dir = mkdtempSync(join(tmpdir(), "frond-chain-"));
    const options = {
      leafnodes: "port: 7422",
      spool: `store: file, dir: ${JSON.stringify(dir)}\n${more}`,
    };
    const site = await Site.start(t, {
      ...LINE,
      ...options,
      hub: "jetstream { domain: hub, max_mem: 1GB }",
    });
    t.after(() => rmSync(dir, { recursive: true, force: true }));
    await site.connect();
    const machine = await site.startMachine("requests: true");
    const answers = machine.client.subscribe("answer");
    const display = site.atLeaf.subscribe("t.>");
    for (let n = 1; n <= 100; n++) {
      if (n === 11) site.line.isOn = false;
      machine.client.publish(
        "t.a",
        site.body(n),
        more === "requests: true" && n % 20 === 0 ? "answer" : "",
      );
      await run(300);
      ok(n < 5 || display.arrivals.has(n), `reading ${n} is late`);
    }
    site.line.isOn = true;
    await site.drain(MINUTE);
    const { msgs, refused } = machine.spool();
    const stored = (await site.stored()) + site.spool.replaced;
    deepEqual([stored >= 100, display.repeats, msgs, refused], [true, 0, 0, 0]);
    ok(
      answers.messages.every(({ body }) => body.includes("stream")),
      "a publisher gets no receipt",
    );
    // The files close in real time.
    await settled(site.leaf.spools.stop());
  });
}

test("a spool that leads to no stream sends no receipt for what a stream beside it refuses", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "frond-chain-"));
  const spool = `store: file, dir: ${JSON.stringify(dir)}`;
  const site = await Site.start(t, {
    ...LINE,
    leafnodes: "port: 7422",
    spool,
    stream: null,
    leaf: "jetstream { max_mem: 1MB, domain: site }",
  });
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  site.line.isOn = false;
  const stream = { name: "S", subjects: ["t.>"], storage: "memory" };
  await site.atLeaf.api("STREAM.CREATE.S", { ...stream, ...FULL });
  const machine = await site.startMachine();
  for (let n = 1; n <= 5; n++) machine.client.publish("t.a", site.body(n));
  await run(8 * SECOND);
  await site.atLeaf.api("STREAM.UPDATE.S", stream);
  await run(MINUTE);
  deepEqual(machine.spool().confirmed, { stream: 5, hub: 0 });
  await settled(site.leaf.spools.stop());
});

test("a subscription limit that leaves no inbox is named, and the spool recovers", async (t) => {
  const hub = users("limits { max_subs: 10 }");
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p", spool: "confirm: hub" });
  for (let i = 0; i < 10; i++) site.atLeaf.subscribe(`other.${i}`);
  await site.connect();
  await site.reload("leaf", { spool: "confirm: stream" });
  site.publish(3);
  await run(10 * SECOND);
  match(site.spool.refusal, /subscription limit/);
  for (let i = 0; i < 10; i++) site.atLeaf.unsubscribe(i);
  await site.drain(MINUTE);
  equal(await site.stored(), 3);
});

test("auto asks for acknowledgements again when the subscription limit leaves room", async (t) => {
  const hub = users("limits { max_subs: 10 }");
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p", spool: "confirm: hub" });
  for (let i = 0; i < 10; i++) site.atLeaf.subscribe(`other.${i}`);
  await site.connect();
  await site.reload("leaf", { spool: "" });
  for (let i = 0; i < 60; i++) {
    if (i === 20) for (let sid = 0; sid < 10; sid++) site.atLeaf.unsubscribe(sid);
    site.publish();
    await run(2 * SECOND);
  }
  deepEqual([await site.stored(), site.spool.msgs, site.seen.repeats], [60, 0, 0]);
  atMost(site.spool.confirmed?.hub ?? Infinity, 45, "messages that only the hub confirmed");
});

test("a message that fits the account's payload limit only without its ID is stored", async (t) => {
  const hub = users("limits { max_payload: 4000 }");
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p" });
  for (const size of [9000, 4001, 4000, 3960, 100]) site.publish(1, "t.report", size);
  await site.drain(MINUTE, 2);
  equal(await site.stored(), 3);
});

test("a full stream is probed after lookups have used up the budget", async (t) => {
  const site = await Site.start(t, { ...LINE, stream: { ...FULL, subjects: ["t.a"] } });
  for (let i = 0; i < 100; i++) {
    const stream = { name: `S${i}`, subjects: [`t.site${i}.>`], storage: "memory" };
    await site.atHub.api(`STREAM.CREATE.S${i}`, stream);
    site.publish(1, `t.site${i}.a`);
    await site.drain(MINUTE);
  }
  site.publish(3);
  await site.drain(MINUTE, 2);
  await site.updateStream({ subjects: ["t.a"] });
  await site.drain(5 * MINUTE);
});

test("a lifted denial is noticed at the account's leaf limit, in a pause of live traffic", async (t) => {
  const allowed = users("limits { max_leafnodes: 1 }");
  const denied = allowed.replace("edge,", 'edge, permissions { publish { deny: "t.secret" } },');
  const site = await Site.start(t, { ...LINE, hub: denied, login: "edge:p" });
  const live = site.atHub.subscribe("live");
  await site.connect();
  site.publish(1, "t.secret");
  for (let i = 1; i <= 60; i++) {
    await run(SECOND);
    site.atLeaf.publish("live", site.body(i));
  }
  await run(500);
  deepEqual([live.count, site.line.dials.length], [60, 1]);
  await site.reload("hub", { hub: allowed });
  await site.drain(MINUTE);
});

slowTest("a lasting denial costs no more than the budget", async (t) => {
  const hub = users().replace("edge,", 'edge, permissions { publish { deny: "t.secret" } },');
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p" });
  site.publish(1, "t.secret");
  await run(DAY / 8);
  atMost(site.line.bytes, 330_000, "the bytes of three hours");
});

for (const [name, hub] of [
  ["with the API", users()],
  ["without the API", users().replace("edge,", 'edge, permissions { publish: "t.>" },')],
] as const) {
  test(`a message that fits max_msg_size only without its ID is stored, ${name}`, async (t) => {
    const site = await Site.start(t, {
      ...LINE,
      hub,
      login: "edge:p",
      stream: { max_msg_size: 1000 },
    });
    site.publish(20, "t.a", 990);
    site.publish(1, "t.a", 1001);
    site.publish(1);
    await site.drain(MINUTE, 1);
    equal(await site.stored(), 21);
    match(site.spool.refusal, /message size exceeds/);
  });

  slowTest(`photos for a full stream cost no more than the budget, ${name}`, async (t) => {
    const site = await Site.start(t, { ...LINE, hub, login: "edge:p", stream: FULL });
    await site.warmUp();
    site.publish(8, "t.photo", 100_000);
    await run(MINUTE);
    atMost(site.line.bytes, 1_200_000, "the bytes of a minute");
    await run(DAY / 8);
    atMost(site.line.bytes, 1_400_000, "the bytes of three hours");
    await site.updateStream({});
    await site.drain(name === "with the API" ? 3 * MINUTE : DAY / 4);
    equal(await site.stored(), 9);
  });
}

for (const stream of [
  FULL,
  { max_bytes: 250, discard: "new" },
  { max_msgs_per_subject: 1, discard: "new", discard_new_per_subject: true },
]) {
  test(`subscribers get no retries while a stream is full: ${JSON.stringify(stream)}`, async (t) => {
    const site = await Site.start(t, { ...LINE, stream });
    await site.warmUp();
    site.publish(6);
    await run(MINUTE);
    // The spool does not send a held subject again on a new link.
    site.line.reset();
    await run(MINUTE);
    deepEqual([site.seen.messages.length, site.spool.msgs], [7, 6]);
    await site.updateStream({});
    await site.drain(MINUTE);
    equal(await site.stored(), 7);
  });
}

test("a full stream holds up no other stream", async (t) => {
  const site = await Site.start(t, { ...LINE, stream: { ...FULL, subjects: ["t.full.>"] } });
  await site.atHub.api("STREAM.CREATE.U", { name: "U", subjects: ["t.a"], storage: "memory" });
  for (let i = 0; i < 2000; i++)
    for (const subject of ["t.full.a", "t.a"]) site.publish(1, subject);
  await site.drain(20 * SECOND, 1999);
});

test("lookups do not depend on the number of streams or subjects", async (t) => {
  const site = await Site.start(t, { ...LINE, stream: { subjects: ["t.own.*"] } });
  for (let i = 0; i < 300; i++) {
    const stream = { name: `S${i}`, subjects: [`t.site${i}.>`], storage: "memory" };
    await site.atHub.api(`STREAM.CREATE.S${i}`, stream);
  }
  for (let i = 0; i < 500; i++)
    for (const subject of [`t.own.${i}`, `t.plain.${i}`, `state.${i}.a`]) site.publish(1, subject);
  await site.drain(20 * SECOND);
  deepEqual([site.spool.confirmed, site.seen.repeats], [{ stream: 500, hub: 1000 }, 0]);
  atMost(site.spool.overheadBytes ?? Infinity, 10_000, "the overhead");
});

for (const stream of [{}, null]) {
  const name = stream === null ? "a subscriber" : "a stream";
  slowTest(`a reading every five minutes for ${name} costs under 200 KB a day`, async (t) => {
    const pings = 'ping_interval: "10m"';
    const site = await Site.start(t, {
      ...LINE,
      stream,
      leafnodes: pings,
      hub: pings,
      remote: RECIPE,
    });
    await site.warmUp();
    const before = site.line.bytes;
    for (let i = 0; i < 72; i++) {
      site.publish();
      await run(5 * MINUTE);
    }
    equal(site.seen.count, 73);
    atMost(
      4 * (site.line.bytes - before),
      150_000,
      "the bytes of a day, without TCP's own packets",
    );
  });
}

for (const remote of ["", RECIPE, 'urgent: ["state.>", "t.>"]']) {
  test(`a latest value that changes faster than the spool drains is sent ${remote}`, async (t) => {
    const site = await Site.start(t, {
      up: 64,
      roundTrip: 300,
      spool: 'latest: ["state.>"]',
      remote,
    });
    const states = site.atHub.subscribe("state.>");
    site.publish(30, "t.a", 1000);
    for (let i = 0; i < 90; i++) {
      site.publish(1, "state.valve");
      site.publish(9, "t.a", 1000);
      await run(SECOND);
    }
    ok(states.count >= 4, `${states.count} values arrived`);
    const last = site.publish(1, "state.valve");
    await site.drain(5 * MINUTE);
    const numbers = [...states.arrivals.keys()];
    deepEqual([numbers.at(-1), site.seen.repeats], [last, 0]);
    deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
    );
    equal(site.seen.count + site.spool.replaced, site.published);
  });
}

test("a photo that no contact is long enough for holds up only its subject", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 300 });
  site.publish(1, "t.photo", 500_000);
  site.publish(10);
  for (let i = 0; i < 8; i++) {
    await site.connect();
    await run(20 * SECOND);
    site.line.reset();
    await run(1);
  }
  deepEqual([site.spool.msgs, site.seen.count], [1, 10]);
  atMost(site.line.up.bytes, 600_000, "the bytes of eight contacts");
  await site.drain(5 * MINUTE);
});

test("a latest value keeps its place for a subscriber that appears during a replay", async (t) => {
  const site = await Site.start(t, {
    up: 64,
    roundTrip: 300,
    stream: null,
    spool: 'latest: ["state.>"]',
  });
  // The subscription to `state.>`.
  site.atHub.unsubscribe(2);
  site.publish(1, "state.valve");
  site.publish(1000, "t.a", 1000);
  site.publish(1, "state.valve");
  await site.connect();
  await run(10 * SECOND);
  const states = site.atHub.subscribe("state.>");
  await site.timeUntil("the value", () => states.count === 1, 10 * SECOND);
});

test("several subjects that the hub maps away are released together", async (t) => {
  const names = ["debug", "trace", "log", "dump"];
  const hub = `mappings { ${names.map((name) => `"t.${name}": "live.${name}"`).join(", ")} }`;
  const site = await Site.start(t, { ...LINE, hub });
  for (const name of names) site.publish(1, `t.${name}`);
  await site.drain(40 * SECOND);
});

for (const [name, count, size, limit] of [
  ["photos", 30, 100_000, { max_msgs: 1 }],
  ["photos in a stream with max_bytes", 30, 100_000, { max_bytes: 350_000 }],
  ["readings", 6000, 0, { max_msgs: 200 }],
] as const) {
  test(`a stream that gets a little room again and again takes all ${name}`, async (t) => {
    const stream = { ...limit, discard: "new" };
    const site = await Site.start(t, { up: 10_000, roundTrip: 100, stream });
    site.publish(count, "t.a", size);
    let stored = 0;
    for (let i = 0; i < 45; i++) {
      await run(10 * SECOND);
      stored += await site.stored();
      await site.atHub.api("STREAM.PURGE.T");
    }
    equal(stored, count, site.describe());
    atMost(site.seen.repeats, size > 0 ? 15 : 1500, "repeats");
  });
}

test("without the API, photos are stored soon after a stream was full for two minutes", async (t) => {
  const hub = users().replace("edge,", 'edge, permissions { publish: "t.>" },');
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p", stream: FULL });
  await site.warmUp();
  site.publish(8, "t.photo", 100_000);
  await run(2 * MINUTE);
  await site.updateStream({});
  await site.drain(2 * MINUTE);
});

test("subscribers get no retries while the account's storage is full", async (t) => {
  const limited = (bytes: number): string =>
    users().replace("jetstream: enabled", `jetstream { max_mem: ${bytes} }`);
  const site = await Site.start(t, { ...LINE, hub: limited(50_000), login: "edge:p" });
  site.publish(3, "t.photo", 100_000);
  await run(20 * MINUTE);
  deepEqual([site.spool.msgs, site.seen.repeats], [3, 0]);
  await site.reload("hub", { hub: limited(5_000_000) });
  await site.drain(5 * MINUTE);
});

slowTest("a lasting denial leaves budget for the probes of another subject", async (t) => {
  const hub = users().replace("edge,", 'edge, permissions { publish { deny: "t.secret" } },');
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p", stream: FULL });
  site.publish(1, "t.secret");
  site.publish(3);
  await run(HOUR);
  await site.updateStream({});
  await site.drain(6 * MINUTE, 1);
});

test("without the API, a full stream is found among 300 streams and several subscribers", async (t) => {
  const hub = users().replace("edge,", 'edge, permissions { publish: "t.>" },');
  const stream = { ...FULL, subjects: ["t.site150.>"] };
  const site = await Site.start(t, { ...LINE, hub, login: "edge:p", stream });
  for (let i = 0; i < 300; i++) {
    const other = { name: `S${i}`, subjects: [`t.other${i}.>`], storage: "memory" };
    await site.atHub.api(`STREAM.CREATE.S${i}`, other);
  }
  for (let i = 0; i < 6; i++) site.atHub.subscribe(`t.plain.${i}`);
  await site.connect();
  await run(SECOND);
  for (let i = 0; i < 6; i++) site.publish(1, `t.plain.${i}`);
  for (let i = 0; i < 100; i++) site.publish(1, `t.site150.${i % 5}`);
  await run(MINUTE);
  deepEqual([site.spool.msgs, site.spool.confirmed], [99, { stream: 1, hub: 6 }]);
  await site.updateStream({ subjects: stream.subjects });
  await site.drain(MINUTE);
  equal(await site.stored(), 100);
});

function after(delay: number, task: () => void): () => void {
  const alarm = clock.after(delay, task);
  return () => clock.cancel(alarm);
}

/** An empty disk, or one with the files that a crash would now leave on `source`. */
function simulatedDisk(source?: InstanceType<typeof SimulatedDisk>) {
  const disk = new SimulatedDisk({
    after,
    defer: (task) => after(0, task),
    random: Math.random,
    log() {},
  });
  for (const path of source?.paths() ?? []) {
    const bytes = new Uint8Array(source?.size(path) ?? 0);
    source?.read(path, 0, bytes);
    disk.write(path, 0, bytes, ifError);
  }
  return Object.assign(disk, { close() {} });
}

for (const [outcome, filter] of [
  ["nothing if the remote has a filter", () => "keep" as const],
  ["nothing if the remote has no filter", undefined],
] as const) {
  test(`a crash amid steady readings repeats ${outcome}`, async (t) => {
    let disk = simulatedDisk();
    const site = await Site.start(t, {
      up: 1000,
      roundTrip: 10,
      spool: 'store: file, dir: "/simulated", confirm: stream',
      filter,
      openDisk: () => Promise.resolve(disk),
    });
    await site.warmUp();
    // The readings count as steady after a second, and the crash falls between two periodic syncs.
    for (let i = 0; i < 15; i++) {
      site.publish();
      await run(100);
    }
    // The stop writes its confirmations to the old disk, and the next start reads the copy.
    disk = simulatedDisk(disk);
    await stopAll([site.leaf], site.log);
    await site.startLeaf();
    await site.warmUp();
    deepEqual([site.seen.repeats, await site.stored()], [0, site.published]);
  });
}
