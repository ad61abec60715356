/** MQTT.js with both protocol versions: the features that MQTT 3.1.1 and MQTT 5 have in common. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import type { IClientOptions } from "mqtt";
import { until } from "../servers.ts";
import {
  type Case,
  certificates,
  killAndRestart,
  onOneBroker,
  skipUnless,
  startBroker,
  VERSIONS,
} from "./brokers.ts";
import { Device, EVERY_QOS, numbers, persistent } from "./clients.ts";

/** Sends a binary payload larger than a TCP segment or a TLS record, at every QoS. */
async function echoes(t: TestContext, url: string, id: string, options: IClientOptions) {
  const device = await Device.connect(t, url, options);
  await device.subscribe(id, 2);
  for (const qos of EVERY_QOS) {
    const payload = randomBytes(100_000);
    await device.publish(id, payload, { qos });
    const message = await device.messages.next();
    equal(message.qos, qos);
    ok(payload.equals(message.payload as Buffer));
  }
}

function messageCases(protocolVersion: 4 | 5): Case[] {
  const options = { protocolVersion };
  return [
    ...EVERY_QOS.map<Case>((granted) => ({
      name: `a subscription at QoS ${granted} receives each QoS in order, at the lower of the two`,
      async run({ t, broker, id }) {
        const subscriber = await Device.connect(t, broker.port, options);
        const publisher = await Device.connect(t, broker.port, options);
        equal(await subscriber.subscribe(`${id}/+`, granted), granted);
        for (const qos of EVERY_QOS) {
          const sent = numbers(10);
          await Promise.all(sent.map((text) => publisher.publish(`${id}/a`, text, { qos })));
          const expected = sent.map((text) => `${id}/a ${text} qos=${Math.min(qos, granted)}`);
          deepEqual(await subscriber.summaries(sent.length), expected);
        }
      },
    })),
    {
      name: "# matches its parent level, and UNSUBSCRIBE ends the subscription",
      async run({ t, broker, id }) {
        const device = await Device.connect(t, broker.port, options);
        await device.subscribe(`${id}/a/#`);
        await device.subscribe(`${id}/end`);
        const topics = ["a", "a/b/c", "a//b", "a/", "a/v1.0"].map((rest) => `${id}/${rest}`);
        for (const topic of [`${id}/other`, ...topics]) await device.publish(topic, "x");
        const received = await device.messages.take(topics.length);
        deepEqual(
          received.map(({ topic }) => topic),
          topics,
        );
        await device.client.unsubscribeAsync(`${id}/a/#`);
        await device.publish(`${id}/a/b`, "late");
        await device.publish(`${id}/end`, "end");
        deepEqual(await device.payloadsBeforeEnd(), []);
      },
    },
    {
      name: "a new subscriber receives the last retained message, until it is cleared",
      async run({ t, broker, id }) {
        const publisher = await Device.connect(t, broker.port, options);
        await publisher.subscribe(`${id}/+`, 1);
        const changes = { a: ["old", "new"], b: ["cleared", ""] };
        for (const [level, payloads] of Object.entries(changes)) {
          for (const payload of payloads) {
            await publisher.publish(`${id}/${level}`, payload, { qos: 1, retain: true });
            deepEqual(await publisher.summaries(1), [`${id}/${level} ${payload} qos=1`]);
          }
        }
        await publisher.flush();
        const late = await Device.connect(t, broker.port, options);
        await late.subscribe(`${id}/+`, 2);
        deepEqual(await late.summaries(1), [`${id}/a new qos=1 retained`]);
        await publisher.publish(`${id}/c`, "end", { qos: 1 });
        deepEqual(await late.payloadsBeforeEnd(), []);
      },
    },
    {
      name: "topics with spaces work in publishes, filters and retained messages",
      needs: ["topics with spaces"],
      async run({ t, broker, id }) {
        const device = await Device.connect(t, broker.port, options);
        const topic = `${id}/Küche Lampe 1.2/ set `;
        await device.subscribe(`${id}/Küche Lampe 1.2/+`, 1);
        await device.publish(`${id}/Küche_Lampe_1.2/ set `, "another device", { qos: 1 });
        await device.publish(topic, "on", { qos: 1, retain: true });
        deepEqual(await device.summaries(1), [`${topic} on qos=1`]);
        const late = await Device.connect(t, broker.port, options);
        await late.subscribe(`${id}/#`);
        deepEqual(await late.summaries(1), [`${topic} on qos=0 retained`]);
      },
    },
    {
      name: "WebSocket carries every QoS",
      run: ({ t, broker, id }) =>
        echoes(t, `ws://127.0.0.1:${broker.websocketPort}/mqtt`, id, options),
    },
  ];
}

function sessionCases(protocolVersion: 4 | 5): Case[] {
  const options = { protocolVersion };
  return [
    {
      name: "a lost connection publishes its will, and DISCONNECT discards it",
      async run({ t, broker, id }) {
        const watcher = await Device.connect(t, broker.port, options);
        await watcher.subscribe(`${id}/+`, 1);
        const withWill = (name: string) =>
          Device.connect(t, broker.port, {
            ...options,
            will: { topic: `${id}/${name}`, payload: "offline", qos: 1, retain: true },
          });
        await (await withWill("orderly")).disconnect();
        await (await withWill("lost")).drop();
        deepEqual(await watcher.summaries(1), [`${id}/lost offline qos=1`]);
        const late = await Device.connect(t, broker.port, options);
        await late.subscribe(`${id}/+`, 1);
        deepEqual(await late.summaries(1), [`${id}/lost offline qos=1 retained`]);
      },
    },
    ...([1, 2] as const).map<Case>((qos) => ({
      name: `a persistent session queues QoS ${qos} messages, and a clean start erases it`,
      async run({ t, broker, id }) {
        const resume = () => Device.connect(t, broker.port, persistent(id, protocolVersion));
        const first = await resume();
        equal(first.connack.sessionPresent, false);
        await first.subscribe(`${id}/+`, qos);
        await first.disconnect();
        const publisher = await Device.connect(t, broker.port, options);
        for (const text of numbers(5)) await publisher.publish(`${id}/a`, text, { qos });
        const second = await resume();
        equal(second.connack.sessionPresent, true);
        deepEqual(await second.payloads(5), numbers(5));
        await second.disconnect();
        const clean = await Device.connect(t, broker.port, { ...options, clientId: id });
        equal(clean.connack.sessionPresent, false);
        await clean.subscribe(`${id}/end`, qos);
        await publisher.publish(`${id}/a`, "for the old session", { qos });
        await publisher.publish(`${id}/end`, "end", { qos });
        deepEqual(await clean.payloadsBeforeEnd(), []);
      },
    })),
    {
      name: "a second connection with the same client ID closes the first and keeps its session",
      async run({ t, broker, id }) {
        const first = await Device.connect(t, broker.port, persistent(id, protocolVersion));
        await first.subscribe(id, 1);
        const second = await Device.connect(t, broker.port, persistent(id, protocolVersion));
        await first.closed;
        await second.publish(id, "mine", { qos: 1 });
        deepEqual(await second.payloads(1), ["mine"]);
      },
    },
    ...([0, 1] as const).map<Case>((qos) => ({
      name: `each shared subscription group receives a QoS ${qos} message once`,
      needs: ["shared subscriptions"],
      async run({ t, broker, id }) {
        const join = async (group: string) => {
          const member = await Device.connect(t, broker.port, options);
          equal(await member.subscribe(`$share/${group}/${id}/+`, qos), qos);
          return member;
        };
        const publisher = await Device.connect(t, broker.port, options);
        const workers = [await join("workers"), await join("workers")];
        const audit = await join("audit");
        const sent = numbers(40);
        for (const text of sent) await publisher.publish(`${id}/job`, text, { qos });
        deepEqual(await audit.payloads(sent.length), sent);
        const shares = () => workers.map(({ messages }) => messages.items);
        await until(
          () => "every job",
          () => shares().flat().length >= sent.length,
        );
        await Promise.all(workers.map((worker) => worker.flush()));
        const received = shares().flatMap((share) => share.map(({ payload }) => String(payload)));
        deepEqual(received.toSorted(), sent.toSorted());
        ok(shares().every((share) => share.length > 0));
      },
    })),
    {
      name: "a shared subscription receives no retained message",
      needs: ["shared subscriptions", "strict conformance"],
      async run({ t, broker, id }) {
        const device = await Device.connect(t, broker.port, options);
        await device.publish(id, "retained", { qos: 1, retain: true });
        await device.subscribe(`$share/workers/${id}`, 1);
        await device.publish(id, "end", { qos: 1 });
        deepEqual(await device.payloadsBeforeEnd(), []);
      },
    },
  ];
}

for (const { name, protocolVersion, needs } of VERSIONS) {
  onOneBroker(`MQTT.js, ${name}`, { skip: skipUnless(...needs) }, [
    ...messageCases(protocolVersion),
    ...sessionCases(protocolVersion),
  ]);

  const skip = skipUnless(...needs, "a durable store");
  test(`MQTT.js, ${name}: acknowledged messages survive kill -9`, { skip }, async (t) => {
    const broker = await startBroker(t);
    const before = await Device.connect(t, broker.port, persistent("meter", protocolVersion));
    await before.subscribe("orders/+", 2);
    await before.disconnect();
    const publisher = await Device.connect(t, broker.port, { protocolVersion });
    await publisher.publish("state", "on", { qos: 1, retain: true });
    await publisher.publish("orders/a", "first", { qos: 1 });
    await publisher.publish("orders/b", "second", { qos: 2 });
    const { port } = await killAndRestart(t, broker);
    const after = await Device.connect(t, port, persistent("meter", protocolVersion));
    equal(after.connack.sessionPresent, true);
    deepEqual(await after.summaries(2), ["orders/a first qos=1", "orders/b second qos=2"]);
    await after.subscribe("state", 1);
    deepEqual(await after.summaries(1), ["state on qos=1 retained"]);
  });

  const cleared = { skip: skip || skipUnless("Frond's extensions") };
  test(`MQTT.js, ${name}: a cleared topic stays cleared after kill -9`, cleared, async (t) => {
    const broker = await startBroker(t);
    const publisher = await Device.connect(t, broker.port, { protocolVersion });
    for (const topic of ["state/cleared", "state/kept"])
      await publisher.publish(topic, "on", { qos: 1, retain: true });
    await publisher.publish("state/cleared", "", { qos: 1, retain: true });
    const { port } = await killAndRestart(t, broker);
    const after = await Device.connect(t, port, { protocolVersion });
    await after.subscribe("state/+", 1);
    await after.publish("state/last", "end", { qos: 1 });
    deepEqual(await after.summaries(2), ["state/kept on qos=1 retained", "state/last end qos=1"]);
  });
}

onOneBroker(
  "MQTT.js with TLS",
  { tls: true },
  VERSIONS.flatMap(({ name, protocolVersion, needs }): Case[] => {
    const options = { protocolVersion, ca: readFileSync(certificates.ca) };
    return [
      {
        name: `${name} over TLS`,
        needs,
        run: ({ t, broker, id }) => echoes(t, `mqtts://127.0.0.1:${broker.port}`, id, options),
      },
      {
        name: `${name} over WebSocket with TLS`,
        needs,
        run: ({ t, broker, id }) =>
          echoes(t, `wss://127.0.0.1:${broker.websocketPort}/mqtt`, id, options),
      },
    ];
  }),
);
