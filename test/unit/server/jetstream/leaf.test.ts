/** JetStream across a leaf link: domains, mirrors and sources through outages and restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { slowTest } from "../../../support/slow.ts";
import { logged, start } from "../peers.ts";
import { Client, external, monitor, numbers, pair } from "./client.ts";
import { PATIENT, until } from "../../../support/until.ts";

test("each end has its own API, and reaches the other's by its domain", async (t) => {
  const { atHub, atLeaf } = await pair(t);
  await atHub.via("$JS.leaf.API").stream("S", { subjects: ["s.*"] });
  assert.deepEqual(
    [await atLeaf.code("STREAM.INFO.S"), await atHub.code("STREAM.INFO.S")],
    [0, 10_059],
  );
  assert.deepEqual(await atHub.put("s.a", "1"), { stream: "S", domain: "leaf", seq: 1 });
  await atLeaf.consumer("S", "C");
  const [pulled] = await atHub.via("$JS.leaf.API").pull("S", "C", 1);
  assert.equal(pulled?.subject, "s.a");
  await atHub.nc.request(pulled.reply ?? "", "", PATIENT);
  assert.equal((await atLeaf.ok("CONSUMER.INFO.S.C"))["num_ack_pending"], 0);
});

slowTest("a work queue at the leaf keeps its messages until the hub has them", async (t) => {
  const { atHub, atLeaf, link } = await pair(t);
  await atLeaf.stream("OUT", { retention: "workqueue" });
  await atHub.stream("IN", { sources: [{ name: "OUT", ...external("leaf") }] });
  await atLeaf.fill("OUT", 1, 20);
  await atHub.holds("IN", 20);
  await link.break();
  await atLeaf.fill("OUT", 21, 50);
  assert.equal((await atLeaf.state("OUT")).last_seq, 50);
  assert.ok((await atLeaf.state("OUT")).first_seq <= 21);
  await link.mend();
  await atLeaf.holds("OUT", 0);
  assert.deepEqual(await atHub.texts("IN"), numbers(1, 50));
});

test("a mirror at the leaf continues after an outage, and /linkz tells its state", async (t) => {
  const { atHub, atLeaf, leaf, link } = await pair(t, { httpPort: -1 });
  const entry = async (state: string) =>
    until(state, async () => {
      const [one] = (await monitor(leaf, "/linkz")).json.sourcing;
      return one.state === state && one;
    });
  await atHub.stream("CONFIG");
  await atHub.fill("CONFIG", 1, 3);
  await atLeaf.stream("COPY", { mirror: { name: "CONFIG", ...external("hub") } });
  await atLeaf.holds("COPY", 3);
  await link.break();
  const down = await entry("unreachable");
  assert.deepEqual(
    [down.stream, down.kind, down.origin, down.origin_seq, down.lag],
    ["COPY", "mirror", "CONFIG", 3, 0],
  );
  assert.match(down.last_error, /no server answers on "\$JS\.hub\.API"/);
  assert.match(down.hint, /no leaf link that is up/);
  await atHub.fill("CONFIG", 4, 6);
  await atHub.ok("STREAM.MSG.DELETE.CONFIG", { seq: 4 });
  await link.mend();
  await atLeaf.holds("COPY", 5);
  assert.equal((await entry("active")).origin_seq, 6);
  assert.deepEqual(await atLeaf.get("COPY", 5), await atHub.get("CONFIG", 5));
});

slowTest("a wildcard subscriber at the origin does not keep a mirror from starting", async (t) => {
  const { atHub, atLeaf } = await pair(t);
  await atHub.stream("S");
  await atHub.fill("S", 1, 5);
  atHub.nc.subscribe(">");
  await atLeaf.stream("COPY", { mirror: { name: "S", ...external("hub") } });
  await atLeaf.holds("COPY", 5);
});

test("a source continues after a restart, although its copies were purged", async (t) => {
  const options = { jetstream: { storeDir: directory() } };
  const first = (await start(t, options)).server;
  const before = await Client.of(t, first);
  await before.stream("O");
  await before.stream("T", { sources: [{ name: "O" }] });
  await before.fill("O", 1, 3);
  await before.holds("T", 3);
  await before.ok("STREAM.PURGE.T");
  await first.stop();
  const after = await Client.of(t, (await start(t, options)).server);
  await after.fill("O", 4, 5);
  await after.holds("T", 2);
  assert.deepEqual(await after.texts("T"), ["4", "5"]);
});

test("a wrong domain is explained", async (t) => {
  const { atLeaf, leaf } = await pair(t, { httpPort: -1 });
  const notes = (subject: string) => leaf.explain(subject).notes.join("\n");
  assert.match(notes("$JS.cloud.API.INFO"), /no link leads to the domain "cloud".*"hub"/);
  assert.match(notes("$JS.API.INFO"), /"\$JS\.hub\.API\.INFO"/);
  assert.match(notes("$KV.bucket.key"), /"\$JS\.hub\.API\.\$KV\.bucket\.key"/);
  assert.match(notes("$JS.leaf.API.INFO"), /own domain/);
  assert.doesNotMatch(notes("$JS.hub.API.INFO"), /domain/);
  await atLeaf.stream("COPY", { mirror: { name: "S", ...external("cloud") } });
  const hint = await until(
    "a hint",
    async () => (await monitor(leaf, "/linkz")).json.sourcing[0].hint ?? false,
  );
  assert.match(hint, /"cloud".*"hub"/);
});

test("two ends with one domain are warned", async (t) => {
  const jetstream = { domain: "same" };
  const hub = await start(t, { jetstream, leafnodes: { port: -1 } });
  const leaf = await start(t, { jetstream, leafnodes: { remotes: [{ url: hub.server.leafUrl }] } });
  for (const { log } of [hub, leaf])
    await logged(log, /^warn .*Both ends of the link use the JetStream domain "same"/);
});
