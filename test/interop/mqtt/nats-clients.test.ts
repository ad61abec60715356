/** Messages between MQTT.js and the NATS client on one server. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { until } from "../servers.ts";
import { type Case, onOneBroker, type Scene, skipUnless, VERSIONS } from "./brokers.ts";
import {
  Device,
  EVERY_QOS,
  natsClient,
  natsHeaders,
  natsInbox,
  numbers,
  persistent,
  userProperties,
} from "./clients.ts";

const QOS_HEADER = ["Nmqtt-QoS", "1"] as const;
const RETAIN_HEADER = ["Nmqtt-Retain", "1"] as const;

async function both({ t, broker }: Scene, protocolVersion: 4 | 5) {
  const device = await Device.connect(t, broker.port, { protocolVersion });
  return { device, nc: await natsClient(t, broker.natsPort) };
}

function commonCases(protocolVersion: 4 | 5): Case[] {
  return [
    {
      name: "a NATS subscriber receives each MQTT message once, with its QoS in a header",
      async run(scene) {
        const { id } = scene;
        const { device, nc } = await both(scene, protocolVersion);
        const inbox = await natsInbox(nc, `${id}.>`);
        for (const qos of EVERY_QOS) await device.publish(`${id}/v1.0//a`, `at ${qos}`, { qos });
        await device.publish(`${id}/end`, "end");
        deepEqual(
          (await inbox.take(4)).map((m) => [m.subject, m.string(), m.headers?.get("Nmqtt-Pub")]),
          [
            ...EVERY_QOS.map((qos) => [`${id}.v1//0./.a`, `at ${qos}`, String(qos)]),
            [`${id}.end`, "end", "0"],
          ],
        );
      },
    },
    {
      name: "an MQTT subscriber receives a NATS message at QoS 0",
      async run(scene) {
        const { id } = scene;
        const { device, nc } = await both(scene, protocolVersion);
        await device.subscribe(`${id}/#`, 1);
        nc.publish(`${id}.v1//0.a`, "on", { headers: natsHeaders(["Trace", "7"]) });
        deepEqual(await device.summaries(1), [`${id}/v1.0/a on qos=0`]);
      },
    },
    {
      name: "a NATS client reaches a topic with spaces on the subject that it received",
      needs: ["topics with spaces"],
      async run(scene) {
        const { device, nc } = await both(scene, protocolVersion);
        const topic = `${scene.id}/Living room lamp`;
        const inbox = await natsInbox(nc, `${scene.id}.*`);
        await device.publish(topic, "off");
        const { subject } = await inbox.next();
        await device.subscribe(topic);
        nc.publish(subject, "on");
        deepEqual(await device.summaries(1), [`${topic} on qos=0`]);
      },
    },
    {
      name: "headers make a NATS message queue at QoS 1, or retain it",
      needs: ["Frond's extensions"],
      async run({ t, broker, id }) {
        const away = await Device.connect(t, broker.port, persistent(id, protocolVersion));
        await away.subscribe(`${id}/command`, 1);
        await away.disconnect();
        const nc = await natsClient(t, broker.natsPort);
        nc.publish(`${id}.state`, "on", { headers: natsHeaders(RETAIN_HEADER) });
        nc.publish(`${id}.command`, "reboot", { headers: natsHeaders(QOS_HEADER) });
        await nc.flush();
        const back = await Device.connect(t, broker.port, persistent(id, protocolVersion));
        deepEqual(await back.summaries(1), [`${id}/command reboot qos=1`]);
        await back.subscribe(`${id}/state`);
        deepEqual(await back.summaries(1), [`${id}/state on qos=0 retained`]);
      },
    },
    {
      name: "a shared subscription and a NATS queue group of the same name share the messages",
      needs: ["shared subscriptions"],
      async run(scene) {
        const { device, nc } = await both(scene, protocolVersion);
        await device.subscribe(`$share/workers/${scene.id}`);
        const inbox = await natsInbox(nc, scene.id, "workers");
        const sent = numbers(60);
        for (const text of sent) nc.publish(scene.id, text);
        await nc.flush();
        const received = () => [
          ...inbox.items.map((message) => message.string()),
          ...device.messages.items.map(({ payload }) => String(payload)),
        ];
        await until(
          () => "every message",
          () => received().length >= sent.length,
        );
        await device.flush();
        deepEqual(received().toSorted(), sent.toSorted());
        ok(inbox.items.length > 0 && device.messages.items.length > 0);
      },
    },
  ];
}

const mqtt5Cases: Case[] = [
  {
    name: "user properties become headers, except those with the server's prefix",
    async run(scene) {
      const { device, nc } = await both(scene, 5);
      const inbox = await natsInbox(nc, scene.id);
      const properties = { userProperties: { unit: "°C", Tag: ["b", "a"], "Nmqtt-Pub": "2" } };
      await device.publish(scene.id, "21", { qos: 1, properties });
      const { headers } = await inbox.next();
      deepEqual(
        ["unit", "Tag", "Nmqtt-Pub"].map((name) => headers?.values(name)),
        [["°C"], ["b", "a"], ["1"]],
      );
    },
  },
  {
    name: "headers become user properties, except those with the server's prefix",
    async run(scene) {
      const { device, nc } = await both(scene, 5);
      await device.subscribe(scene.id);
      const headers = natsHeaders(["unit", "°C"], ["Tag", "b"], ["Tag", "a"], ["Nmqtt-Other", "x"]);
      nc.publish(scene.id, "21", { headers });
      deepEqual(userProperties(await device.messages.next()), { unit: "°C", Tag: ["b", "a"] });
    },
  },
  {
    name: "a NATS service answers MQTT requests, each with its own correlation data",
    async run(scene) {
      const { id } = scene;
      const { device, nc } = await both(scene, 5);
      const requests = await natsInbox(nc, `${id}.ask`);
      await device.subscribe(`${id}/answer`);
      for (const qos of EVERY_QOS) {
        const properties = { responseTopic: `${id}/answer`, correlationData: Buffer.of(qos, 255) };
        await device.publish(`${id}/ask`, String(qos), { qos, properties });
      }
      for (const request of (await requests.take(3)).toReversed()) request.respond(request.data);
      deepEqual(
        (await device.messages.take(3)).map((m) => [
          String(m.payload),
          m.properties?.correlationData,
        ]),
        EVERY_QOS.toReversed().map((qos) => [String(qos), Buffer.of(qos, 255)]),
      );
    },
  },
  {
    name: "an MQTT service answers a NATS request on its response topic",
    async run(scene) {
      const { device, nc } = await both(scene, 5);
      await device.subscribe(scene.id, 1);
      const answer = nc.request(scene.id, "6 x 7", { timeout: 60_000 });
      const { properties } = await device.messages.next();
      await device.publish(properties?.responseTopic ?? "", "42");
      equal((await answer).string(), "42");
    },
  },
];

for (const { name, protocolVersion, needs } of VERSIONS) {
  onOneBroker(`NATS clients and ${name}`, { skip: skipUnless("NATS clients", ...needs) }, [
    ...commonCases(protocolVersion),
    ...(protocolVersion === 5 ? mqtt5Cases : []),
  ]);
}
