/** Mirrors and sources across a line: slow messages, and links that come and go. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { MINUTE, SECOND, Site, stopAll } from "./site.ts";
import { run } from "./virtual-time.ts";

const [COUNT, SIZE] = [3, 200_000];

for (const retention of ["limits", "workqueue"]) {
  for (const kind of ["mirror", "sources"]) {
    test(`large messages cross a thin line once: ${kind}, ${retention}`, async (t) => {
      const leaf = "jetstream { max_mem: 1GB, domain: leaf }";
      const site = await Site.start(t, { up: 64, roundTrip: 600, leaf, spool: null, stream: null });
      await site.connect();
      const stream = { name: "O", subjects: ["o"], storage: "memory", retention };
      await site.atLeaf.api("STREAM.CREATE.O", stream);
      for (let n = 1; n <= COUNT; n++) site.atLeaf.publish("o", site.body(n, SIZE));
      await run(5 * SECOND);
      const origin = { name: "O", external: { api: "$JS.leaf.API" } };
      const copies = site.atHub.subscribe("copy");
      await site.atHub.api("STREAM.CREATE.C", {
        name: "C",
        storage: "memory",
        republish: { src: "o", dest: "copy" },
        [kind]: kind === "mirror" ? origin : [origin],
      });
      await site.timeUntil("all copies", () => copies.count === COUNT, 2 * MINUTE);
      await run(MINUTE);
      deepEqual([[...copies.arrivals.keys()], copies.repeats], [[1, 2, 3], 0]);
      ok(site.line.bytes < 1.1 * COUNT * SIZE, `${site.line.bytes} bytes`);
      deepEqual(
        site.log.filter((line) => /permissions|stalled/.test(line)),
        [],
      );
    });
  }
}

test("an idle mirror whose heartbeats linger sends no request when other leaf nodes connect", async (t) => {
  const site = await Site.start(t, {
    up: 64,
    roundTrip: 600,
    hub: "jetstream { max_mem: 1GB, domain: hub }",
    hubLeafnodes: "linger: 5s",
    leaf: "jetstream { max_mem: 1GB, domain: leaf }",
    leafnodes: "port: 7422",
    spool: null,
  });
  await site.connect();
  const mirror = { name: "T", external: { api: "$JS.hub.API" } };
  await site.atLeaf.api("STREAM.CREATE.C", { name: "C", storage: "memory", mirror });
  await run(20 * SECOND);
  const requests = site.atLeaf.subscribe("$JS.hub.API.>");
  for (let visit = 0; visit < 5; visit++) {
    await site.startMachine();
    await run(SECOND);
  }
  site.atHub.publish("t.a", site.body(1));
  await run(5 * SECOND);
  equal((await site.atLeaf.api("STREAM.INFO.C")).state.messages, 1);
  deepEqual(requests.messages, []);
});

test("a source resumes within two seconds although the hub still holds the dead link", async (t) => {
  const leaf = "jetstream { max_mem: 1GB, domain: leaf }";
  const options = { up: 1000, roundTrip: 100, leaf, spool: null, stream: null, isNamed: false };
  const site = await Site.start(t, options);
  const copies = site.atHub.subscribe("copy");
  await site.atHub.api("STREAM.CREATE.C", {
    name: "C",
    storage: "memory",
    republish: { src: "o", dest: "copy" },
    sources: [{ name: "O", external: { api: "$JS.leaf.API" } }],
  });
  await run(5 * SECOND);
  for (const n of [1, 2]) {
    await site.atLeaf.api("STREAM.CREATE.O", { name: "O", subjects: ["o"], storage: "memory" });
    site.atLeaf.publish("o", site.body(n));
    await site.connect();
    await site.timeUntil("the copy", () => copies.count === n, n === 1 ? MINUTE : 2 * SECOND);
    site.line.reset(false);
    await stopAll([site.leaf], site.log);
    await site.startLeaf();
  }
});

test("a link that denies flow control responses is reported, and its source still advances", async (t) => {
  const leaf = "jetstream { max_mem: 1GB, domain: leaf }";
  const remote = 'deny_imports: ["$JS.FC.>"]';
  const options = { up: 100_000, roundTrip: 20, leaf, remote, spool: null, stream: null };
  const site = await Site.start(t, options);
  await site.connect();
  await site.atLeaf.api("STREAM.CREATE.O", { name: "O", subjects: ["o"], storage: "memory" });
  for (let n = 1; n <= 15; n++) site.atLeaf.publish("o", `{"n":${n},`.padEnd(SIZE));
  const copies = site.atHub.subscribe("copy");
  await site.atHub.api("STREAM.CREATE.C", {
    name: "C",
    storage: "memory",
    republish: { src: "o", dest: "copy" },
    sources: [{ name: "O", external: { api: "$JS.leaf.API" } }],
  });
  await site.timeUntil("all copies", () => copies.count === 15, 20 * SECOND);
  equal(site.log.filter((line) => line.includes("stalled on flow control")).length, 1);
});
