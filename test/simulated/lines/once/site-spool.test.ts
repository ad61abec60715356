/** The spool of a site's uplink: when it opens, what it takes and refuses, and what it passes on. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { linkHealth } from "../../../../src/monitoring/link-health.ts";
import type { RemoteEntry } from "../../../../src/monitoring/link-status.ts";
import type { FrondServer } from "../../../../src/server/server.ts";
import { slowTest } from "../../../support/slow.ts";
import { MINUTE, SECOND } from "../site.ts";
import { run, runUntil } from "../virtual-time.ts";
import { Chain, type Name } from "./chain.ts";

const { validateOptions, loadConfigText } = await import("../../../../src/config/index.ts");
const { answer } = await import("../../../../src/monitoring/endpoints.ts");

function healthOf(chain: Chain, name: Name): string {
  const state = (chain.servers.get(name) as FrondServer).monitorState();
  const task = answer(state, "/linkz", new URLSearchParams());
  let step = task.next();
  while (step.done !== true) step = task.next();
  const report = JSON.parse([...step.value.body].join("")) as {
    now: string;
    remotes: [RemoteEntry];
  };
  return linkHealth(report.remotes[0], report.now).text;
}

const viewOf = (chain: Chain, name: Name) => chain.servers.get(name)?.spools.service?.views()[0];
const counts = (chain: Chain) =>
  (["device", "site"] as const).map((name) => chain.spoolOf(name)?.queue.count);
const withoutRemotes = (text: string) => text.replace(/remotes: \[.*\]/s, "");

test("a site whose links bring no spool opens none, and writes no file", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  ok(existsSync(`${chain.copy("site")}/spool`));
  await chain.reload("device", (text) => text.replace(/spool \{.*?\}/s, ""));
  await chain.restart("site", SECOND, "no files");
  await run(MINUTE);
  ok(chain.servers.get("device")?.remotes.all[0]?.link?.isRegistered);
  equal(chain.servers.get("site")?.spools.service, null);
  equal(existsSync(`${chain.copy("site")}/spool`), false);
});

test("a site that has never reached its hub stores none of a machine's own requests", async (t) => {
  const chain = await Chain.start(t, { site: "queue", siteFile: "jetstream: enabled" });
  chain.cut();
  await chain.restart("site", SECOND, "no files");
  chain.at("site").subscribe("t.>");
  await chain.restart("device", SECOND, "no files");
  await run(10 * SECOND);
  chain.publish(20);
  await run(10 * SECOND);
  deepEqual(counts(chain), [0, 20]);
});

test("a site sends its backlog after a restart, although no machine connects", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(50);
  await run(5 * SECOND);
  deepEqual(counts(chain), [0, 50]);
  chain.cut(chain.lan);
  await chain.crash("site", SECOND);
  chain.wan.isOn = true;
  await run(MINUTE);
  equal((await chain.stored()).count, 50);
});

for (const isSiteVolatile of [false, true])
  test(`a machine learns of an uplink that is added later (in memory: ${isSiteVolatile})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", isSiteVolatile });
    await chain.reload("site", withoutRemotes);
    chain.lan.reset();
    await run(MINUTE);
    const link = chain.servers.get("device")?.remotes.all[0]?.link;
    const local = chain.at("site").subscribe("t.>");
    chain.cut();
    await chain.reload("site", (text) => text);
    await run(SECOND);
    chain.publish(50);
    await run(5 * SECOND);
    equal(chain.servers.get("device")?.remotes.all[0]?.link, link);
    await chain.expectAllOnce();
    deepEqual([local.count, local.repeats], [50, 0]);
  });

test("a site without a store_dir repeats nothing after a reset, and may lose its memory", async (t) => {
  const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true });
  const [both, localOnly] = ["t.>", "u.>"].map((subject) => chain.at("site").subscribe(subject));
  const worker = chain.at("site").subscribe("t.> workers");
  chain.cut();
  await run(SECOND);
  chain.publish(100, ["t.a", "u.a"]);
  for (const fault of [async () => chain.lan.reset(), () => chain.crash("device", SECOND)]) {
    await run(20 * SECOND);
    await fault();
  }
  await run(MINUTE);
  deepEqual([counts(chain), viewOf(chain, "site")?.path], [[100, 50], ""]);
  for (const tally of [both, localOnly, worker]) deepEqual([tally?.count, tally?.repeats], [50, 0]);
  match(healthOf(chain, "site"), /Give the site a store_dir/);
  await chain.crash("site", SECOND);
  chain.at("site").subscribe("u.>");
  await chain.drain();
  const { count, repeats } = await chain.stored();
  deepEqual([count, repeats], [50, 0]);
});

test("a spool in memory does not confirm a message without a reply subject before the hub has it", async (t) => {
  const siteRemote = 'spool { subjects: ["t.>"], store: memory }';
  const chain = await Chain.start(t, { site: "queue", siteRemote, spool: "confirm: hub" });
  chain.cut();
  chain.publish(10);
  await run(MINUTE);
  deepEqual(counts(chain), [10, 10]);
  await chain.crash("site", SECOND);
  await chain.expectAllOnce();
});

test("a repeat still reaches the site's stream that has refused the first copy", async (t) => {
  const chain = await Chain.start(t, { site: "queue", siteFile: "jetstream { domain: site }" });
  const site = chain.at("site");
  const stream = { name: "L", subjects: ["t.>"], discard: "new" };
  await site.api("STREAM.CREATE.L", { ...stream, max_msgs: 10 });
  const local = site.subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(50);
  await run(MINUTE);
  chain.lan.reset();
  await run(MINUTE);
  await site.api("STREAM.UPDATE.L", stream);
  await run(2 * MINUTE);
  equal((await site.api("STREAM.INFO.L")).state.messages, 50);
  deepEqual([counts(chain), local.count, local.repeats], [[0, 50], 50, 0]);
  await chain.expectAllOnce();
});

test("a new subscriber does not stop the others while a site without a store_dir has no hub", async (t) => {
  const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true });
  const local = chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(20, ["t.a", "u.a"]);
  await run(5 * SECOND);
  const late = chain.at("site").subscribe("u.>");
  await run(SECOND);
  chain.publish(10);
  await run(SECOND);
  deepEqual([late.count, local.count], [10, 20]);
  await chain.drain();
  deepEqual([(await chain.stored()).count, late.repeats, local.repeats], [20, 0, 0]);
});

for (const lateAt of ["hub", "site"] as const)
  test(`a spool in memory returns what the hub no longer wants, for a later subscriber at the ${lateAt}`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true, up: 9.6 });
    const early = chain.at("hub").subscribe("u.>");
    await run(5 * SECOND);
    chain.publish(2000, ["u.a"]);
    await run(3 * SECOND);
    // The subscription 0 has got the answer to the creation of the stream.
    chain.at("hub").unsubscribe(1);
    chain.publish(10);
    await run(5 * MINUTE);
    const [waiting = 0, atSite] = counts(chain);
    deepEqual([(await chain.stored()).count, atSite], [10, 0]);
    ok(early.count > 0 && waiting > 0 && waiting < 2000, `${waiting} wait`);
    const late = chain.at(lateAt).subscribe("u.>");
    await chain.drain();
    deepEqual([late.count, late.repeats], [waiting, 0]);
  });

for (const [spool, isLocal] of [
  ["", false],
  ["", true],
  ["confirm: hub", false],
] as const)
  test(`a written spool in memory confirms past a subject that the hub does not want (local subscriber: ${isLocal}) ${spool}`, async (t) => {
    const siteRemote = 'spool { subjects: ["t.>", "u.>"], store: memory }';
    const chain = await Chain.start(t, { site: "queue", siteRemote, spool });
    const local = chain.at("site").subscribe(isLocal ? "u.>" : "other");
    chain.publish(5, ["u.a"]);
    chain.publish(100);
    await run(MINUTE);
    deepEqual(counts(chain), isLocal || spool !== "" ? [0, 5] : [5, 0]);
    const late = chain.at("hub").subscribe("u.>");
    await chain.drain();
    deepEqual([late.count, late.repeats, local.count, local.repeats], [5, 0, isLocal ? 5 : 0, 0]);
    equal((await chain.stored()).count, 100);
  });

for (const limit of ["max_msg_size", "max_payload"])
  for (const isLocal of [false, true])
    test(`a spool in memory returns a message above the hub's ${limit} (local subscriber: ${isLocal})`, async (t) => {
      const hub = limit === "max_payload" ? "max_payload: 20000" : "";
      const stream = limit === "max_msg_size" ? { max_msg_size: 20_000 } : {};
      const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true, hub, stream });
      const local = chain.at("site").subscribe(isLocal ? "t.>" : "other");
      chain.publish(10);
      chain.at("device").publish("t.a", `{"n":${++chain.published},"v":"${"v".repeat(30_000)}"}`);
      for (let round = 0; round < 2; round++) {
        chain.publish(50);
        await run(MINUTE);
      }
      // The machine tries the message once without its ID, by which the site knows a repeat.
      deepEqual([counts(chain)[0], local.count, local.repeats], isLocal ? [1, 111, 1] : [1, 0, 0]);
      await chain.crash("site", SECOND);
      await chain.reload("hub", (text) => text.replace(hub, ""));
      await chain.configure("UPDATE");
      chain.wan.reset();
      await chain.expectAllOnce();
    });

for (const [limit, options] of [
  ["max_payload", { hub: "max_payload: 20000" }],
  ["max_msg_size", { stream: { max_msg_size: 20_000 } }],
  ["max_payload, with confirm: stream", { hub: "max_payload: 20000", spool: "confirm: stream" }],
  ["max_msg_size, in memory", { stream: { max_msg_size: 20_000 }, isSiteVolatile: true }],
] as const)
  test(`a site omits a machine's generated ID to fit the hub's ${limit}`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", ...options });
    const local = chain.at("site").subscribe("t.>");
    chain.publish(5);
    chain.at("device").publish("t.a", `{"n":${++chain.published}}`.padEnd(20_000));
    chain.publish(5);
    await chain.expectAllOnce();
    deepEqual([local.count, local.repeats], [11, 0]);
  });

test("a site that loses its uplink in a reload leaves the unconfirmed messages to the machine", async (t) => {
  const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true });
  chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(50);
  await run(5 * SECOND);
  chain.at("site").unsubscribe(0);
  await chain.reload("site", withoutRemotes);
  await run(MINUTE);
  equal(counts(chain)[0], 50);
  await chain.reload("site", (text) => text);
  await chain.expectAllOnce();
});

for (const [settings, isLocal, atHub] of [
  ["", false, 100],
  ["discard: new", true, 100],
  ["store: memory", true, 100],
  ["", true, 20],
  ["discard: old", false, 20],
] as const)
  test(`a full spool in an outage passes on ${atHub} of 100 (${settings}, local subscriber: ${isLocal})`, async (t) => {
    const subjects = isLocal ? "" : 'subjects: ["t.>"]';
    const siteRemote = `spool { max_msgs: 20\n${subjects}\n${settings}\n}`;
    const chain = await Chain.start(t, { site: "queue", siteRemote });
    const local = chain.at("site").subscribe(isLocal ? "t.>" : "other");
    chain.cut();
    await run(SECOND);
    chain.publish(100);
    await run(MINUTE);
    equal(chain.spoolOf("site")?.state.discarded.maxMsgs, 100 - atHub);
    if (atHub < 100 && isLocal) equal(local.count, 100);
    await chain.drain();
    const { count, repeats } = await chain.stored();
    deepEqual([count, repeats, local.count, local.repeats], [atHub, 0, isLocal ? 100 : 0, 0]);
  });

test("a spool block without subjects stays in memory unless a folder is written", async (t) => {
  const options = {
    site: "queue",
    isSiteVolatile: true,
    siteRemote: "spool { max_age: 1h }",
  } as const;
  const view = viewOf(await Chain.start(t, options), "site");
  deepEqual([view?.path, view?.limits.maxAge], ["", 60 * MINUTE]);
});

test("a spool without subjects needs a site", async (t) => {
  const chain = await Chain.start(t, { site: "queue" });
  const files = (chain.servers.get("site") as FrondServer).platform.files.config;
  for (const [port, hub, faults] of [
    [7422, false, 0],
    [7422, true, 1],
    [0, false, 1],
  ] as const) {
    const text = `leafnodes { port: ${port}, remotes: [{ url: "nats://h", hub: ${hub}, spool {} }] }`;
    equal(validateOptions(loadConfigText(files, text).options).length, faults);
  }
  await rejects(chain.reload("device", (text) => text.replace(/subjects: \[.*?\]/, "prefix: p")));
});

test("a site's prefix and timestamp apply only to its own subjects", async (t) => {
  const siteRemote = 'spool { subjects: ["u.>"], prefix: "site", timestamp: json }';
  const chain = await Chain.start(t, { site: "queue", siteRemote });
  const seen = chain.at("hub").subscribe("site.u.>");
  chain.at("hub").subscribe("t.>", seen);
  await run(5 * SECOND);
  chain.publish(2, ["t.a", "u.a"]);
  await chain.drain();
  deepEqual(
    seen.messages.map(({ subject, body }) => [subject, body.includes('"time"')]),
    [
      ["t.a", false],
      ["site.u.a", true],
    ],
  );
});

for (const restarts of [false, true])
  test(`a machine's urgent message overtakes the site's backlog (restart: ${restarts})`, async (t) => {
    const options = { site: "queue", up: 9.6, deviceRemote: 'urgent: ["t.alarm"]' } as const;
    const chain = await Chain.start(t, options);
    const [alarms, all] = ["t.alarm", "t.>"].map((one) => chain.at("hub").subscribe(one));
    chain.at("site").subscribe("t.>");
    await run(5 * SECOND);
    if (restarts) chain.cut();
    chain.publish(3000);
    await run(10 * SECOND);
    chain.publish(1, ["t.alarm"]);
    if (restarts) {
      await run(SECOND);
      await chain.crash("site", SECOND);
      chain.wan.isOn = true;
      ok(await runUntil(() => all?.count !== 0, MINUTE));
    }
    await run(5 * SECOND);
    ok(alarms?.count === 1 && (all?.count ?? 0) < 2000, `${alarms?.count} among ${all?.count}`);
    await chain.expectAllOnce();
  });

for (const [wait, stored] of [
  [5 * SECOND, 10],
  [10 * MINUTE, 0],
] as const)
  test(`${wait / SECOND} s after the hub has lost interest, the site stores ${stored} of 10`, async (t) => {
    const chain = await Chain.start(t, { site: "queue" });
    chain.at("site").subscribe("u.>");
    chain.at("hub").subscribe("u.>");
    await run(5 * SECOND);
    chain.at("hub").unsubscribe(1);
    await run(wait);
    chain.cut();
    await chain.restart("site", SECOND);
    chain.at("site").subscribe("u.>");
    await run(MINUTE);
    chain.publish(10, ["u.a"]);
    await run(5 * SECOND);
    deepEqual(counts(chain), [0, stored]);
  });

slowTest("a machine that can send no more names the site's store_dir", async (t) => {
  const chain = await Chain.start(t, { site: "queue", isSiteVolatile: true, up: 100_000 });
  const local = chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(135_000);
  await run(MINUTE);
  equal(local.count, 131_072);
  match(healthOf(chain, "device"), /Give the site a store_dir/);
  await chain.drain();
  equal((await chain.at("hub").api("STREAM.INFO.T")).state.messages, 135_000);
  deepEqual([local.count, local.repeats], [135_000, 0]);
});

test("a site sends its machines' backlog in batches", async (t) => {
  const chain = await Chain.start(t, { site: "queue", siteRemote: "spool { batch: true }" });
  chain.at("site").subscribe("t.>");
  chain.cut();
  await run(SECOND);
  chain.publish(500);
  await run(5 * SECOND);
  await chain.expectAllOnce();
  const confirmed = chain.spoolOf("site")?.state.batches?.confirmed ?? 0;
  ok(confirmed > 400, `${confirmed} in batches`);
});

for (const [spool, atHub] of [
  ["", 0],
  ["spool { max_msgs: 5 }", 0],
  ['spool { subjects: ["t.>"] }', 10],
] as const)
  test(`an isolated uplink gets only the subjects of a written spool (${spool})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", siteRemote: `isolate: true\n${spool}` });
    const local = chain.at("site").subscribe("*.a");
    const far = chain.at("hub").subscribe("*.a");
    await run(5 * SECOND);
    chain.publish(20, ["t.a", "u.a"]);
    await chain.drain();
    deepEqual([local.count, far.count, (await chain.stored()).count], [20, atHub, atHub]);
  });
