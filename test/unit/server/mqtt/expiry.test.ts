/** MQTT 5 message expiry, also between servers whose clocks disagree, and session expiry after a crash. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { cpSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { until } from "../peers.ts";
import { bytes, Client, hpub, natsClient, type Received, start, storedIn, u32 } from "./client.ts";

const HUB = { mqtt: { port: -1 }, jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const OWN_STORE = { mqtt: { port: -1 }, jetstream: { domain: "leaf" } };
const IN_HUB_STORE = { mqtt: { port: -1, jsDomain: "hub" } };
const V5 = { v5: true };
const DAY = 86_400_000;

const expiry = (seconds: number): string => bytes(2) + u32(seconds);
const session = (id: string, seconds: number) => ({
  ...V5,
  id,
  resume: true,
  properties: bytes(0x11) + u32(seconds),
});
const secondsOf = ({ properties }: Received): number =>
  Buffer.from(properties, "latin1").readUInt32BE(1);

/** A hub and a leaf whose date is `ahead` of the hub's. */
async function pair(t: TestContext, options: object, ahead: number, remote = {}) {
  const hub = await start(t, HUB);
  const leafnodes = { remotes: [{ url: hub.leafUrl, ...remote }] };
  const leaf = await start(t, { ...options, leafnodes });
  const { world } = leaf.inner.engine;
  const date = world.date.bind(world);
  t.mock.method(world, "date", (at: number) => date(at) + ahead);
  await leaf.ready({ links: true });
  for (const server of [hub, leaf]) await Client.connect(server);
  return { hub, leaf };
}

const learns = ({ inner }: Server, subject: string) =>
  until(subject, () =>
    [...inner.engine.account("$G").leaves.values()].some(({ subs }) => subs?.has(subject)),
  );

for (const [store, options] of [
  ["its own store", OWN_STORE],
  ["the hub's store", IN_HUB_STORE],
] as const) {
  for (const [clock, ahead] of [
    ["slow", -DAY],
    ["fast", DAY],
  ] as const) {
    test(`messages keep their expiry at a leaf with ${store} and a ${clock} clock`, async (t) => {
      const { hub, leaf } = await pair(t, options, ahead);
      for (const [from, to, topic] of [
        [leaf, hub, "up"],
        [hub, leaf, "down"],
      ] as const) {
        const [publisher, subscriber] = [
          await Client.connect(from, V5),
          await Client.connect(to, V5),
        ];
        await subscriber.subscribe(topic, 1);
        await learns(from, topic);
        await publisher.publish(topic, "live", 0, false, expiry(600));
        await publisher.publish(topic, "stored", 1, true, expiry(600));
        const messages = [await subscriber.message(), await subscriber.message()];
        const late = await Client.connect(to, V5);
        await late.subscribe(topic, 1);
        messages.push(await late.message());
        deepEqual(
          messages.map(({ payload }) => payload),
          ["live", "stored", "stored"],
        );
        for (const seconds of messages.map(secondsOf))
          ok(seconds > 300 && seconds <= 602, `${seconds} s are left`);
      }
    });
  }
}

test("the time in a spool counts against the expiry", async (t) => {
  const spool = { subjects: ["t"], store: "memory" };
  const { hub, leaf } = await pair(t, OWN_STORE, DAY, { spool });
  const [publisher, subscriber] = [await Client.connect(leaf, V5), await Client.connect(hub, V5)];
  await subscriber.subscribe("t", 1);
  const id = leaf.remotes.list()[0]?.id ?? 0;
  leaf.remotes.disable(id);
  await publisher.publish("t", "expired", 1, false, expiry(1));
  await publisher.publish("t", "valid", 1, false, expiry(1000));
  await sleep(1100);
  leaf.remotes.enable(id);
  const message = await subscriber.message();
  equal(message.payload, "valid");
  ok(secondsOf(message) > 500 && secondsOf(message) < 1000);
});

test("messages with only a date, as Frond 0.1 sends and stores them, still expire", async (t) => {
  const server = await start(t, HUB);
  const subscriber = await Client.connect(server, V5);
  await subscriber.subscribe("t", 1);
  const copy = (payload: string, left: number): string =>
    hpub("$MQTT.msgs.t", `Nmqtt-Pub:1\r\nNmqtt-Expires:${Date.now() + left}`, payload);
  await natsClient(t, server)(copy("expired", -1000) + copy("valid", 600_000));
  const message = await subscriber.message();
  equal(message.payload, "valid");
  ok(secondsOf(message) > 300 && secondsOf(message) <= 602);
});

test("a message has its date beside its interval", async (t) => {
  const server = await start(t, HUB);
  const backend = natsClient(t, server);
  await backend("SUB t 1\r\n");
  await (await Client.connect(server, V5)).publish("t", "x", 1, false, expiry(600));
  const [, date] = /Nmqtt-Expires:(\d+)\r\nNmqtt-Expires-In:600000\r\n/.exec(await backend()) ?? [];
  ok(Math.abs(Number(date) - Date.now() - 600_000) < 300_000);
});

test("a message whose expiry interval is 0 is delivered, queued and retained", async (t) => {
  const server = await start(t, { mqtt: { port: -1 } });
  const [reader, away] = [
    await Client.connect(server),
    await Client.connect(server, session("away", 600)),
  ];
  for (const client of [reader, away]) await client.subscribe("room/#", 1);
  away.drop();
  const will = { topic: "room/will", payload: "will", qos: 1, properties: expiry(0) };
  const writer = await Client.connect(server, { ...V5, will });
  await writer.publish("room/a", "live", 0, false, expiry(0));
  await writer.publish("room/b", "stored", 1, true, expiry(0));
  writer.drop();
  const next = async (client: Client): Promise<string> => (await client.acknowledged()).payload;
  deepEqual(
    [await next(reader), await next(reader), await next(reader)],
    ["live", "stored", "will"],
  );
  const back = await Client.connect(server, session("away", 600));
  deepEqual([await next(back), await next(back)], ["stored", "will"]);
  await reader.subscribe("room/b", 1);
  equal(await next(reader), "stored");
});

test("a session that was connected during a crash expires, and its record is removed", async (t) => {
  const [storeDir, copy] = [directory(), directory()];
  const options = (dir: string) => ({
    mqtt: { port: -1 },
    jetstream: { storeDir: dir, domain: "hub" },
    leafnodes: { port: -1 },
  });
  const before = await start(t, options(storeDir));
  const leaf = await start(t, {
    ...IN_HUB_STORE,
    leafnodes: { remotes: [{ url: before.leafUrl }] },
  });
  await leaf.ready({ links: true });
  await Client.connect(leaf, session("at the leaf", 1));
  for (const login of [session("brief", 1), session("lasting", 3600)])
    await (await Client.connect(before, login)).subscribe("valve", 1);
  cpSync(storeDir, copy, { recursive: true, filter: (path) => !/lock|\.sock/.test(path) });
  const after = await start(t, options(copy));
  const controller = await Client.connect(after);
  await until("the record is removed", () => storedIn(after.inner, "$MQTT_sess") === 2);
  await controller.publish("valve", "open", 1);
  const present = [];
  for (const id of ["brief", "at the leaf"])
    present.push((await Client.connect(after, session(id, 1))).isPresent);
  deepEqual(present, [false, true]);
  equal((await (await Client.connect(after, session("lasting", 3600))).message()).payload, "open");
});

test("a session whose record names no server does not expire on a server with links", async (t) => {
  const hub = await start(t, HUB);
  const backend = natsClient(t, hub);
  await backend("SUB $MQTT.sess.> 1\r\n");
  const client = await Client.connect(hub, session("moved", 1));
  const [, subject, record] = /MSG (\S+) [^{]*(\{.*\})/.exec(await backend()) ?? [];
  client.drop();
  while (!/"id":"moved".*"closed":\d/.test(await backend())) await sleep(5);
  // A record from before 2.0.0 has no writer, so a leaf node may have stored it.
  await backend(`PUB ${subject} ${record?.length}\r\n${record}\r\n`);
  await sleep(1500);
  equal((await Client.connect(hub, session("moved", 1))).isPresent, true);
});
