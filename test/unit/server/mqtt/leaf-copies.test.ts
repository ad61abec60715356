/** Which stored copies of MQTT messages cross a leaf link. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Server } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { until } from "../peers.ts";
import { Client, PUBACK, PUBCOMP, PUBREL, start } from "./client.ts";
import { PATIENT } from "../../../support/until.ts";

const MQTT = { mqtt: { port: -1 } };
const HUB = { ...MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const IN_HUB_STORE = { mqtt: { port: -1, jsDomain: "hub" } };
const OWN_STORE = { ...MQTT, jetstream: { domain: "leaf" } };
const SPOOL = { subjects: ["site.>"], store: "memory" };

const dials = (url: string, more = {}) => ({
  leafnodes: { reconnect: 10, remotes: [{ url, ...more }] },
});

/** The subjects below `$MQTT.msgs` that the peers of a server have announced to it. */
function wantedBy({ inner }: Server): string[] {
  return [...inner.engine.account("$G").leaves.values()]
    .flatMap(({ subs }) => [...(subs?.values() ?? [])].map(({ subject }) => subject))
    .filter((subject) => subject.startsWith("$MQTT.msgs."))
    .map((subject) => subject.slice("$MQTT.msgs.".length))
    .sort();
}

const learns = (server: Server, subjects: string[]) =>
  until(`interest in ${String(subjects)}`, () => String(wantedBy(server)) === String(subjects));

/** Acknowledges the messages before the one that says "end", and returns their QoS and payload. */
async function untilEnd(subscriber: Client): Promise<string[]> {
  const seen: string[] = [];
  for (;;) {
    const { payload, qos, id } = await subscriber.message();
    if (qos === 1) subscriber.ack(PUBACK, id);
    if (payload === "end") return seen;
    seen.push(`${qos} ${payload}`);
  }
}

/** A hub and a leaf that each have a store and a client, and have exchanged their filters. */
async function twoStores(t: TestContext, remote = {}, hubOptions = {}) {
  const hub = await start(t, { ...HUB, ...hubOptions });
  const line = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => line.close());
  const leaf = await start(t, { ...OWN_STORE, ...dials(`nats://127.0.0.1:${line.port}`, remote) });
  const [atHub, atLeaf] = [await Client.connect(hub), await Client.connect(leaf)];
  await atHub.subscribe("hub", 1);
  await atLeaf.subscribe("leaf", 1);
  await learns(leaf, ["hub"]);
  await learns(hub, ["leaf"]);
  return { hub, leaf, line, atHub, atLeaf };
}

test("two stores announce the filters of their sessions and shared groups", async (t) => {
  const { hub, leaf, atHub, atLeaf } = await twoStores(t);
  await atHub.subscribe("$share/g/jobs/+", 1);
  await atHub.subscribe("live", 0);
  await learns(leaf, ["hub", "jobs.*"]);
  const [link] = hub.inner.engine.account("$G").leaves.values();
  assert.ok(link);
  const before = link.inBytes;
  await atLeaf.publish("unwanted", "x".repeat(50_000), 1);
  await atLeaf.publish("jobs/1", "job", 1);
  await atLeaf.publish("hub", "end", 1);
  await until("both messages", () =>
    ["jobs/1", "end"].every((one) => atHub.received.includes(one)),
  );
  assert.ok(link.inBytes - before < 50_000);
  await atHub.subscribe("#", 1);
  await learns(leaf, [">", "jobs.*"]);
  await atHub.unsubscribe("#");
  await atHub.unsubscribe("hub");
  await learns(leaf, ["jobs.*"]);
});

test("SUBACK waits until the other store has the filter", async (t) => {
  const { atHub, atLeaf, line } = await twoStores(t);
  for (const [subscriber, publisher, topic] of [
    [atHub, atLeaf, "up"],
    [atLeaf, atHub, "down"],
  ] as const) {
    line.stall();
    const published = subscriber.subscribe(topic, 1).then(() => publisher.publish(topic, topic, 1));
    await subscriber.drain();
    line.stall(false);
    await published;
    assert.equal((await subscriber.message()).payload, topic);
  }
});

test("a silent link delays SUBACK only until a timeout, and a spool loses nothing", async (t) => {
  const { line, atHub, atLeaf } = await twoStores(t, { spool: SPOOL });
  // With the link's first keepalive PING open, the spool would wait for one more answer.
  await sleep(1300);
  line.stall();
  // The first timeout closes the hub's send window. A PONG must not overtake the second filter.
  for (const topic of ["site/a", "site/b"]) assert.equal(await atHub.subscribe(topic, 1), 1);
  for (const topic of ["site/b", "site/a"]) await atLeaf.publish(topic, topic, 1);
  // The hub answers the spool's PING before it gets the answer to its own.
  line.throttle(Infinity, 0);
  line.stall(false);
  await sleep(50);
  line.throttle(Infinity, Infinity);
  const payloads = [(await atHub.message()).payload, (await atHub.message()).payload];
  assert.deepEqual(payloads.sort(), ["site/a", "site/b"]);
});

/** Adds a leaf with its own store to a hub, and returns a client of it. */
async function secondLeaf(t: TestContext, url: string) {
  const server = await start(t, { ...MQTT, jetstream: { domain: "second" }, ...dials(url) });
  const client = await Client.connect(server);
  await client.subscribe("second", 1);
  return { server, client };
}

test("SUBACK waits until the stores behind the hub have the filter", async (t) => {
  const { hub, leaf, line, atLeaf } = await twoStores(t);
  const { server, client } = await secondLeaf(t, hub.leafUrl);
  await learns(leaf, ["hub", "second"]);
  await learns(server, ["hub", "leaf"]);
  line.stall();
  const published = client.subscribe("across", 1).then(() => atLeaf.publish("across", "x", 1));
  await learns(hub, ["across", "leaf", "second"]);
  // Gives a SUBACK that does not wait the time to arrive.
  await sleep(50);
  line.stall(false);
  await published;
  assert.equal((await client.message()).payload, "x");
});

test("a spool behind another store gets the copies while its link is down", async (t) => {
  const hub = await start(t, HUB);
  const line = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => line.close());
  const { leafnodes } = dials(`nats://127.0.0.1:${line.port}`, { spool: SPOOL });
  const middle = await start(t, { ...OWN_STORE, leafnodes: { ...leafnodes, port: -1 } });
  const atHub = await Client.connect(hub);
  await atHub.subscribe("site/a", 1);
  await (await Client.connect(middle)).subscribe("middle", 1);
  await learns(middle, ["site.a"]);
  const { server, client } = await secondLeaf(t, middle.leafUrl);
  line.refuse(true);
  line.cut();
  await learns(middle, ["second"]);
  await learns(server, ["middle", "site.>"]);
  await client.publish("site/a", "spooled", 1);
  await until("the copies", () => middle.spools[0]?.msgs === 2);
  line.refuse(false);
  assert.equal((await atHub.message()).payload, "spooled");
});

test("a disconnected session keeps its interest through a restart", async (t) => {
  const storeDir = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  const hub = await start(t, HUB);
  const options = { ...MQTT, jetstream: { domain: "leaf", storeDir }, ...dials(hub.leafUrl) };
  const session = { id: "away", resume: true };
  const first = await start(t, options);
  await (await Client.connect(first, session)).subscribe("orders", 1);
  await first.stop();
  const publisher = await Client.connect(hub);
  await learns(hub, []);
  const leaf = await start(t, options);
  t.after(() => rmSync(storeDir, { recursive: true }));
  await learns(hub, ["orders"]);
  await publisher.publish("orders", "queued", 1);
  assert.equal((await (await Client.connect(leaf, session)).message()).payload, "queued");
});

test("a spool drops the copies that the other store does not want", async (t) => {
  const { hub, leaf, line, atHub, atLeaf } = await twoStores(t, { spool: SPOOL });
  await atHub.subscribe("site/#", 0);
  await atHub.subscribe("site/wanted", 1);
  line.refuse(true);
  line.cut();
  await learns(leaf, []);
  for (const topic of ["other", "wanted"]) await atLeaf.publish(`site/${topic}`, topic, 1);
  line.refuse(false);
  const messages = [await atHub.message(), await atHub.message(), await atHub.message()];
  assert.deepEqual(messages.map(({ qos, payload }) => `${qos} ${payload}`).sort(), [
    "0 other",
    "0 wanted",
    "1 wanted",
  ]);
  await until("an empty spool", () => leaf.spools[0]?.msgs === 0);
  assert.equal(leaf.spools[0]?.discarded.noInterest, 0);

  // Without its store, the hub says nothing about its sessions, so the copies wait.
  hub.publish("$JS.API.STREAM.DELETE.$MQTT_msgs", "", { reply: "_INBOX.x" });
  await learns(leaf, []);
  await atLeaf.publish("site/wanted", "kept", 1);
  await until("the live message", () => atHub.received.includes("kept"));
  await until("the copy to remain", () => leaf.spools[0]?.inFlight === 0);
  assert.equal(leaf.spools[0]?.msgs, 1);
});

test("a peer that needs the store's answers gets the whole subject", async (t) => {
  const { hub, leaf, atHub } = await twoStores(t);
  const plain = await start(t, dials(hub.leafUrl));
  await learns(plain, [">", "hub", "leaf"]);
  const answer = await plain.request("$MQTT.msgs.unwanted", "x", {
    ...PATIENT,
    headers: { "Nmqtt-Pub": "1" },
  });
  assert.match(new TextDecoder().decode(answer.data), /"stream":"\$MQTT_msgs"/);
  assert.deepEqual(wantedBy(leaf), ["hub"]);
  await atHub.unsubscribe("hub");
  await learns(leaf, []);
});

test("a server behind a leaf with a store can keep its state at the hub", async (t) => {
  const hub = await start(t, HUB);
  const leafnodes = { ...dials(hub.leafUrl).leafnodes, port: -1 };
  const middle = await start(t, { ...OWN_STORE, leafnodes });
  await Client.connect(middle);
  await (await Client.connect(hub)).subscribe("hub", 1);
  await learns(middle, ["hub"]);
  const far = await start(t, { ...IN_HUB_STORE, ...dials(middle.leafUrl) });
  assert.equal(await (await Client.connect(far)).publish("unwanted", "x", 1), 0);
});

async function storeAtHub(t: TestContext, remote: object) {
  const hub = await start(t, HUB);
  const leaf = await start(t, { ...IN_HUB_STORE, ...dials(hub.leafUrl, remote) });
  const [atHub, atLeaf] = [await Client.connect(hub), await Client.connect(leaf)];
  for (const client of [atHub, atLeaf]) await client.subscribe("t/+", 1);
  return { hub, leaf, atHub, atLeaf };
}

/** The retained messages below `t` that a new subscriber gets. */
async function retainedAt(server: Server): Promise<string[]> {
  const client = await Client.connect(server);
  await client.subscribe("t/+");
  await client.publish("t/last", "end");
  return untilEnd(client);
}

test("deny_exports keeps the copies of a subject out of the hub's store", async (t) => {
  const { hub, leaf, atHub, atLeaf } = await storeAtHub(t, { denyExports: ["t.secret"] });
  await atLeaf.publish("t/secret", "retained", 1, true);
  await atLeaf.publish("t/secret", "exactly once", 2);
  atLeaf.ack(PUBREL, 2);
  await atLeaf.next(PUBCOMP);
  await atLeaf.publish("t/open", "end", 1);
  assert.deepEqual(await untilEnd(atLeaf), ["1 retained", "1 exactly once"]);
  assert.deepEqual(await untilEnd(atHub), []);
  assert.deepEqual(await retainedAt(hub), []);
  assert.deepEqual(await retainedAt(leaf), ["0 retained"]);
  await atLeaf.publish("t/secret", "", 1, true);
  assert.deepEqual(await retainedAt(leaf), []);
});

test("a persistent session gets the acknowledged messages that deny_exports keeps local", async (t) => {
  const { leaf, atLeaf } = await storeAtHub(t, { denyExports: ["t.local.>"] });
  const session = { id: "controller", resume: true };
  const away = await Client.connect(leaf, session);
  assert.equal(await away.subscribe("t/local/other/#", 1), 0);
  assert.equal(await away.subscribe("t/#", 1), 1);
  await atLeaf.publish("t/local/a", "unacknowledged", 1);
  const first = await away.message();
  away.drop();
  await atLeaf.publish("t/local/a", "queued", 1);
  await atLeaf.publish("t/open", "end", 1);
  const back = await Client.connect(leaf, session);
  assert.deepEqual(await back.acknowledged(), { ...first, dup: true });
  assert.deepEqual(await untilEnd(back), ["1 queued"]);
  await leaf.stop();
});

test("a message that a session's local queue cannot take is not acknowledged", async (t) => {
  const remote = dials((await start(t, HUB)).leafUrl, { denyExports: ["t.local"] });
  const leaf = await start(t, {
    ...IN_HUB_STORE,
    ...remote,
    maxPayload: 10_000,
    maxPending: 50_000,
  });
  const session = { id: "controller", resume: true };
  const [away, publisher] = [await Client.connect(leaf, session), await Client.connect(leaf)];
  await away.subscribe("t/+", 1);
  away.drop();
  let count = 0;
  await assert.rejects(async () => {
    for (; count < 100; count++) await publisher.publish("t/local", String(count).padEnd(2000), 1);
  });
  assert.ok(count > 5);
  const back = await Client.connect(leaf, session);
  for (let n = 0; n < count; n++) assert.equal(Number((await back.acknowledged()).payload), n);
  await leaf.stop();
});

test("deny_imports discards the stored messages of other servers only", async (t) => {
  const { leaf, atHub, atLeaf } = await storeAtHub(t, { denyImports: ["t.a", "t.b"] });
  const member = await Client.connect(leaf);
  await member.subscribe("$share/g/t/+", 1);
  await atHub.publish("t/a", "of the hub", 1, true);
  await atLeaf.publish("t/b", "of the leaf", 1, true);
  await atHub.publish("t/open", "end", 1);
  for (const client of [atLeaf, member])
    assert.deepEqual(await untilEnd(client), ["1 of the leaf"]);
  assert.deepEqual(await untilEnd(atHub), ["1 of the hub", "1 of the leaf"]);
  assert.deepEqual(await retainedAt(leaf), ["0 of the leaf"]);
});

test("a member behind deny_imports does not take the messages of its shared group", async (t) => {
  const { hub, leaf, atHub } = await storeAtHub(t, { denyImports: ["t.a"] });
  const other = await start(t, { ...IN_HUB_STORE, ...dials(hub.leafUrl) });
  const [allowed, denied] = [await Client.connect(other), await Client.connect(leaf)];
  for (const member of [allowed, denied]) await member.subscribe("$share/g/t/+", 1);
  // The answer to this write shows that the hub has each member's subscription.
  for (const member of [allowed, denied]) await member.publish("unwanted", "x", 1);
  const payloads = Array.from({ length: 40 }, (_, i) => String(i));
  for (const payload of payloads) await atHub.publish("t/a", payload, 1);
  for (const payload of payloads) assert.equal((await allowed.message()).payload, payload);
});

test("latest leaves one retained value of a topic in the spool", async (t) => {
  const spool = { ...SPOOL, latest: ["site.>"], noInterest: "drop" };
  const { leaf, line, atHub, atLeaf } = await twoStores(t, { spool });
  line.refuse(true);
  line.cut();
  await learns(leaf, []);
  for (let i = 1; i <= 20; i++) await atLeaf.publish("site/level", String(i), 1, true);
  // The message, its QoS 1 copy and its retained copy.
  assert.deepEqual([leaf.spools[0]?.msgs, leaf.spools[0]?.replaced], [3, 57]);
  line.refuse(false);
  await until("an empty spool", () => leaf.spools[0]?.msgs === 0);
  await atHub.subscribe("site/level", 1);
  assert.equal((await atHub.message()).payload, "20");
});
