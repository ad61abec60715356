/** `spool { timestamp }` from the publisher to the hub, in Node and in `frond/browser`. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connectAsync } from "mqtt";
import { WebSocket } from "ws";
import { type LeafRemoteInput, startLeaf } from "../../../src/browser/index.ts";
import { startServer } from "../../../src/server/index.ts";

Object.assign(globalThis, { WebSocket });

const spool = { subjects: "t.>", store: "memory", timestamp: "json" } as const;
const PLATFORMS = {
  Node: (remote: LeafRemoteInput) => startServer({ leafnodes: { remotes: [remote] } }),
  browser: (remote: LeafRemoteInput) => startLeaf({ remotes: [remote] }),
};

async function startHub(t: TestContext) {
  const hub = await startServer({ leafnodes: { port: -1 }, websocket: { port: -1, noTls: true } });
  t.after(() => hub.stop());
  const got: { time: string; value: unknown }[] = [];
  hub.subscribe("t.>", (message) => void got.push(message.json()));
  return { hub, got };
}

for (const [platform, start] of Object.entries(PLATFORMS))
  test(`${platform}: the hub gets rising publish times, and a local subscriber the original`, async (t) => {
    const { hub, got } = await startHub(t);
    const leaf = await start({ url: hub.websocketUrl, disabled: true, spool });
    t.after(() => leaf.stop());
    const local: string[] = [];
    leaf.subscribe("t.>", (message) => void local.push(message.string()));
    // A link keeps references to the large ones.
    const sent = Array.from({ length: 300 }, (_, i) => `"${i}\n`.repeat(i % 50 < 3 ? 20_000 : 1));
    const began = Date.now();
    for (const text of sent) leaf.publish("t.a", text);
    await leaf.flush();
    const ended = Date.now();
    leaf.remotes.enable(1);
    await leaf.drainSpools();
    await hub.flush();
    deepEqual([local, got.map(({ value }) => value)], [sent, sent]);
    const times = got.map(({ time }) => time);
    deepEqual([...new Set(times)].toSorted(), times);
    ok(times.map(Date.parse).every((time) => time > began - 2000 && time < ended + 2000));
  });

test("an MQTT publish gets its time at each QoS, and its retained message stays as it is", async (t) => {
  const { hub, got } = await startHub(t);
  const leaf = await startServer({
    streamsInMemory: true,
    serverName: "edge",
    jetstream: true,
    mqtt: { port: -1 },
    leafnodes: { remotes: [{ url: hub.websocketUrl, spool }] },
  });
  const sensor = await connectAsync(leaf.mqttUrl);
  t.after(() => sensor.endAsync(true).then(() => leaf.stop()));
  for (const qos of [0, 1, 2] as const)
    await sensor.publishAsync("t/a", `4.${qos}`, { qos, retain: true });
  await leaf.drainSpools();
  await hub.flush();
  deepEqual(
    got.map(({ value }) => value),
    [4, 4.1, 4.2],
  );
  const retained = new Promise((resolve) =>
    sensor.on("message", (_, body) => resolve(String(body))),
  );
  await sensor.subscribeAsync("t/a");
  equal(await retained, "4.2");
});
