/** Streams, spools and MQTT state that a release wrote open with all their content. */
import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { connect, type IClientOptions, type IPublishPacket } from "mqtt";
import { startServer } from "../../src/server/index.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { PERSISTENT, readStreams, SPOOLED, spoolingLeaf, STREAM_FOLDERS } from "./sample-stores.ts";

const LIMIT = { timeout: 120_000 };

/** Connects a device. `received` resolves with its first `count` messages. */
function device(t: TestContext, url: string, options: IClientOptions, count: number) {
  const client = connect(url, { ...options, reconnectPeriod: 0 });
  t.after(() => client.end(true));
  const packets: IPublishPacket[] = [];
  const received = new Promise<IPublishPacket[]>((resolve) => {
    client.on("message", (_topic, _payload, packet) => {
      if (packets.push(packet) === count) resolve(packets);
    });
  });
  return { client, received };
}

for (const [folder, options] of Object.entries(STREAM_FOLDERS)) {
  for (const release of releasesWith(folder)) {
    test(`${release}: ${folder} keep their messages, deletions and consumers`, async () => {
      const expected = JSON.parse(readFileSync(copyOf(release, `${folder}.json`), "utf8"));
      const store = { ...options, storeDir: copyOf(release, folder) };
      deepEqual(await readStreams(store), expected);
      deepEqual(await readStreams(store), expected, "after this build has written to the store");
    });
  }
}

for (const release of releasesWith("spool")) {
  test(`${release}: a spool sends its messages in order, with their headers`, LIMIT, async (t) => {
    const hub = await startServer({ leafnodes: { port: -1 } });
    t.after(() => hub.stop());
    const client = await hub.connect();
    t.after(() => client.close());
    const messages = client.subscribe("telemetry.>", { max: SPOOLED });
    await client.flush();
    const leaf = await spoolingLeaf(copyOf(release, "spool"), hub.leafUrl);
    t.after(() => leaf.stop());
    const got = [];
    for await (const m of messages) got.push([m.subject, m.string(), m.headers?.get("Unit")]);
    const sent = Array.from({ length: SPOOLED }, (_, i) => [
      `telemetry.${i % 3}`,
      `reading ${i}`,
      i % 2 === 0 ? "bar" : "",
    ]);
    deepEqual(got, sent);
  });
}

for (const release of releasesWith("mqtt")) {
  test(`${release}: MQTT sessions, queued and retained messages are kept`, LIMIT, async (t) => {
    const storeDir = copyOf(release, "mqtt");
    const server = await startServer({ jetstream: { storeDir }, mqtt: { port: -1 } });
    t.after(() => server.stop());
    for (const options of Object.values(PERSISTENT)) {
      const queued = await device(t, server.mqttUrl, options, 2).received;
      deepEqual(
        queued.map(({ topic, payload, qos }) => [topic, String(payload), qos]),
        [
          ["commands/valve", "open", 1],
          ["commands/v1.0/pump", "start", 2],
        ],
      );
    }
    const { client, received } = device(t, server.mqttUrl, { protocolVersion: 5 }, 1);
    client.subscribe("state/+");
    deepEqual(
      (await received).map((p) => [
        p.topic,
        String(p.payload),
        p.retain,
        p.properties?.contentType,
      ]),
      [["state/living room", "warm", true, "text/plain"]],
    );
  });
}
