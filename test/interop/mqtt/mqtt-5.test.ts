/** The features that MQTT 5 adds, as MQTT.js sees them. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { IClientOptions } from "mqtt";
import { type Case, onOneBroker, type Scene, skipUnless } from "./brokers.ts";
import { Device, numbers, persistent, Queue, userProperties } from "./clients.ts";

const connect = ({ t, broker }: Scene, options: IClientOptions = {}) =>
  Device.connect(t, broker.port, { protocolVersion: 5, ...options });

const PROPERTIES = {
  contentType: "application/json",
  payloadFormatIndicator: true,
  responseTopic: "replies/to me",
  correlationData: Buffer.from([0, 13, 10, 255]),
  userProperties: { unit: "°C", tag: ["b", "a"], "odd: name": " padded " },
};

const propertyCases: Case[] = [
  ...(["live", "queued", "retained", "a will"] as const).map<Case>((way) => ({
    name: `properties arrive unchanged when the message is ${way}`,
    async run(scene) {
      const { id } = scene;
      let subscriber = await connect(scene, persistent(id, 5));
      if (way !== "retained") await subscriber.subscribe(id, way === "live" ? 0 : 1);
      if (way === "queued") await subscriber.disconnect();
      const message = { qos: 1, retain: way === "retained", properties: PROPERTIES } as const;
      if (way === "a will") {
        await (await connect(scene, { will: { topic: id, payload: "{}", ...message } })).drop();
      } else {
        await (await connect(scene)).publish(id, "{}", message);
      }
      if (way === "queued") subscriber = await connect(scene, persistent(id, 5));
      if (way === "retained") await subscriber.subscribe(id, 1);
      const packet = await subscriber.messages.next();
      deepEqual({ ...packet.properties, userProperties: userProperties(packet) }, PROPERTIES);
    },
  })),
  {
    name: "a user property may contain CR and LF, which a NATS header cannot hold",
    needs: ["Frond's extensions"],
    async run(scene) {
      const device = await connect(scene);
      await device.subscribe(scene.id, 1);
      const properties = { userProperties: { note: "two\r\nlines: here" } };
      await device.publish(scene.id, "x", { qos: 1, properties });
      deepEqual(userProperties(await device.messages.next()), properties.userProperties);
    },
  },
  {
    name: "an MQTT 3.1.1 subscriber receives the payload of a message with properties",
    async run(scene) {
      const old = await connect(scene, { protocolVersion: 4 });
      await old.subscribe(scene.id, 1);
      await (await connect(scene)).publish(scene.id, "{}", { qos: 1, properties: PROPERTIES });
      deepEqual(await old.summaries(1), [`${scene.id} {} qos=1`]);
    },
  },
  {
    name: "a topic alias stands for its topic, until it is reassigned",
    async run(scene) {
      const { id } = scene;
      const [subscriber, publisher] = [await connect(scene), await connect(scene)];
      ok((publisher.connack.properties?.topicAliasMaximum ?? 0) > 0);
      await subscriber.subscribe(`${id}/+`);
      for (const topic of [`${id}/a`, "", `${id}/b`, ""]) {
        await publisher.publish(topic, "x", { properties: { topicAlias: 1 } });
      }
      deepEqual(
        (await subscriber.messages.take(4)).map((one) => [one.topic, one.properties?.topicAlias]),
        ["a", "a", "b", "b"].map((level) => [`${id}/${level}`, undefined]),
      );
    },
  },
  {
    name: "a client without an ID is assigned one",
    async run(scene) {
      const { connack } = await connect(scene, { clientId: "" });
      ok(connack.properties?.assignedClientIdentifier);
    },
  },
];

const expiryCases: Case[] = [
  {
    name: "queued and retained messages expire, and the others carry their remaining time",
    async run(scene) {
      const { id } = scene;
      const away = await connect(scene, persistent(id, 5));
      await away.subscribe(`${id}/+`, 1);
      await away.disconnect();
      const publisher = await connect(scene);
      for (const [level, messageExpiryInterval] of Object.entries({ short: 1, long: 3600 })) {
        const properties = { messageExpiryInterval };
        await publisher.publish(`${id}/${level}`, level, { qos: 1, retain: true, properties });
      }
      await sleep(2100);
      const [back, late] = [await connect(scene, persistent(id, 5)), await connect(scene)];
      await late.subscribe(`${id}/+`, 1);
      for (const device of [back, late]) {
        const { payload, properties } = await device.messages.next();
        equal(String(payload), "long");
        const left = properties?.messageExpiryInterval ?? 0;
        ok(left > 3000 && left < 3600, `${left} s are left`);
      }
      await publisher.publish(`${id}/end`, "end", { qos: 1 });
      deepEqual(await late.payloadsBeforeEnd(), []);
    },
  },
  {
    name: "a session expires, which also publishes a will with a longer delay",
    async run(scene) {
      const { id } = scene;
      const watcher = await connect(scene);
      await watcher.subscribe(id);
      const device = await connect(scene, {
        ...persistent(id, 5),
        properties: { sessionExpiryInterval: 1 },
        will: { topic: id, payload: "expired", properties: { willDelayInterval: 3600 } },
      });
      await device.subscribe(`${id}/commands`, 1);
      await device.drop();
      deepEqual(await watcher.payloads(1), ["expired"]);
      equal((await connect(scene, persistent(id, 5))).connack.sessionPresent, false);
    },
  },
  {
    name: "a session without an expiry interval ends with its connection",
    async run(scene) {
      const options = { clientId: scene.id, clean: false };
      const device = await connect(scene, options);
      await device.subscribe(scene.id, 1);
      await device.disconnect();
      equal((await connect(scene, options)).connack.sessionPresent, false);
    },
  },
  {
    name: "a will waits for its delay, and a reconnect cancels it",
    async run(scene) {
      const { id } = scene;
      const watcher = await connect(scene);
      await watcher.subscribe(id);
      const withWill = (payload: string, willDelayInterval: number) =>
        connect(scene, {
          ...persistent(`${id}-${payload}`, 5),
          will: { topic: id, payload, properties: { willDelayInterval } },
        });
      await (await withWill("returns", 3600)).drop();
      await (await withWill("returns", 3600)).disconnect();
      const gone = await withWill("gone", 2);
      const dropped = performance.now();
      await gone.drop();
      deepEqual(await watcher.payloads(1), ["gone"]);
      // A broker may count in whole seconds.
      ok(performance.now() - dropped >= 1000);
    },
  },
  {
    name: "DISCONNECT with reason code 0x04 publishes the will",
    async run(scene) {
      const watcher = await connect(scene);
      await watcher.subscribe(scene.id);
      const device = await connect(scene, { will: { topic: scene.id, payload: "bye" } });
      await device.client.endAsync(false, { reasonCode: 0x04 });
      deepEqual(await watcher.payloads(1), ["bye"]);
    },
  },
];

const subscriptionCases: Case[] = [
  {
    name: "the broker sends no more unacknowledged messages than the receive maximum",
    async run(scene) {
      const acknowledgements = new Queue<() => void>();
      const slow = await connect(scene, { properties: { receiveMaximum: 2 } });
      await slow.subscribe(scene.id, 1);
      // MQTT.js has no manual acknowledgement that lets it read on, so its PUBACKs are held here.
      const client = slow.client as unknown as { _sendPacket(...args: unknown[]): void };
      const send = client._sendPacket.bind(client);
      client._sendPacket = (packet, done, ...rest) => {
        if ((packet as { cmd: string }).cmd !== "puback") return send(packet, done, ...rest);
        acknowledgements.push(() => send(packet));
        return (done as () => void)();
      };
      const publisher = await connect(scene);
      for (const text of numbers(4)) await publisher.publish(scene.id, text, { qos: 1 });
      deepEqual(await slow.payloads(2), ["0", "1"]);
      await slow.flush();
      equal(slow.messages.items.length, 0);
      for (const next of ["2", "3"]) {
        (await acknowledgements.next())();
        deepEqual(await slow.payloads(1), [next]);
        await slow.flush();
        if (!skipUnless("strict conformance")) equal(slow.messages.items.length, 0);
      }
    },
  },
  {
    name: "a message above the client's maximum packet size is skipped",
    async run(scene) {
      const small = await connect(scene, { properties: { maximumPacketSize: 200 } });
      await small.subscribe(scene.id, 1);
      const publisher = await connect(scene);
      for (const qos of [0, 1] as const) {
        await publisher.publish(scene.id, "x".repeat(300), { qos });
        await publisher.publish(scene.id, "end", { qos });
        deepEqual(await small.payloadsBeforeEnd(), []);
      }
    },
  },
  {
    name: "no local keeps a client's own messages from it",
    async run(scene) {
      const [bridge, other] = [await connect(scene), await connect(scene)];
      await bridge.client.subscribeAsync(scene.id, { qos: 1, nl: true });
      for (const qos of [0, 1] as const) {
        await bridge.publish(scene.id, "own", { qos });
        await bridge.flush();
        await other.publish(scene.id, "end", { qos });
        deepEqual(await bridge.payloadsBeforeEnd(), []);
      }
    },
  },
  {
    name: "retain as published keeps the flag on live messages",
    async run(scene) {
      const { id } = scene;
      const device = await connect(scene);
      await device.client.subscribeAsync(id, { qos: 1, rap: true });
      for (const qos of [0, 1] as const) {
        await device.publish(id, "a", { qos, retain: true });
        await device.publish(id, "b", { qos });
        deepEqual(await device.summaries(2), [`${id} a qos=${qos} retained`, `${id} b qos=${qos}`]);
      }
    },
  },
  ...[2, 1, 0].map<Case>((copies, rh) => ({
    name: `retain handling ${rh} sends the retained message for ${copies} of two SUBSCRIBEs`,
    async run(scene) {
      // With `resubscribe`, MQTT.js does not send a SUBSCRIBE that it has sent before.
      const device = await connect(scene, { resubscribe: false });
      await device.publish(scene.id, "state", { qos: 1, retain: true });
      await device.client.subscribeAsync(scene.id, { qos: 0, rh });
      await device.client.subscribeAsync(scene.id, { qos: 0, rh });
      deepEqual(await device.payloads(copies), Array(copies).fill("state"));
      await device.publish(scene.id, "end");
      deepEqual(await device.payloadsBeforeEnd(), []);
    },
  })),
  {
    name: "live, retained and queued messages carry the subscription identifier",
    async run(scene) {
      const { id } = scene;
      const publisher = await connect(scene);
      await publisher.publish(`${id}/a`, "retained", { qos: 1, retain: true });
      const identify = async (device: Device) => {
        const { payload, properties } = await device.messages.next();
        return [String(payload), properties?.subscriptionIdentifier];
      };
      const first = await connect(scene, persistent(id, 5));
      for (const [level, subscriptionIdentifier] of Object.entries({ a: 7, b: 268_435_455 })) {
        const properties = { subscriptionIdentifier };
        await first.client.subscribeAsync(`${id}/${level}`, { qos: 1, properties });
      }
      deepEqual(await identify(first), ["retained", 7]);
      await publisher.publish(`${id}/b`, "live");
      deepEqual(await identify(first), ["live", 268_435_455]);
      await first.disconnect();
      await publisher.publish(`${id}/a`, "queued", { qos: 1 });
      deepEqual(await identify(await connect(scene, persistent(id, 5))), ["queued", 7]);
    },
  },
  {
    name: "UNSUBACK has reason code 0x11 for a filter without a subscription",
    async run(scene) {
      const device = await connect(scene);
      await device.subscribe(scene.id);
      await device.client.unsubscribeAsync([scene.id, `${scene.id}/other`]);
      deepEqual((await device.packet("unsuback")).granted, [0, 0x11]);
    },
  },
];

onOneBroker("MQTT 5", { skip: skipUnless("MQTT 5") }, [
  ...expiryCases,
  ...propertyCases,
  ...subscriptionCases,
]);

const LOGIN = { username: "meter", password: "s3cr3t" };
const RESTRICTED = `max_payload: 1024
  authorization { users: [ { user: meter, password: s3cr3t,
    permissions { publish { deny: "secret.>" }, subscribe { deny: "secret.>" } } } ] }`;

onOneBroker("MQTT 5 reason codes", { skip: skipUnless("Frond's extensions"), config: RESTRICTED }, [
  {
    name: "0x86 for a wrong password",
    run: (scene) => rejects(connect(scene, { ...LOGIN, password: "wrong" }), { code: 0x86 }),
  },
  {
    name: "0x8C for an unknown authentication method",
    run: (scene) =>
      rejects(connect(scene, { ...LOGIN, properties: { authenticationMethod: "SCRAM-SHA-1" } }), {
        code: 0x8c,
      }),
  },
  {
    name: "0x87 for a forbidden publish or filter, and the connection stays open",
    async run(scene) {
      const device = await connect(scene, LOGIN);
      for (const qos of [1, 2] as const) {
        await rejects(device.publish("secret/a", "x", { qos }), { code: 0x87 });
      }
      device.client.subscribe(["secret/a", scene.id], { qos: 1 }, () => {});
      deepEqual((await device.packet("suback")).granted, [0x87, 1]);
      await device.publish(scene.id, "allowed", { qos: 1 });
      deepEqual(await device.payloads(1), ["allowed"]);
    },
  },
  {
    name: "0x95 for a packet above the maximum size that CONNACK announces",
    async run(scene) {
      const device = await connect(scene, LOGIN);
      const limit = device.connack.properties?.maximumPacketSize ?? 0;
      ok(limit > 0);
      // MQTT.js refuses to send such a packet, so the test writes it to the socket.
      const body = Buffer.concat([Buffer.from("\0\x01a\0"), Buffer.alloc(limit)]);
      device.client.stream.write(Buffer.of(0x30, (body.length & 127) | 128, body.length >> 7));
      device.client.stream.write(body);
      equal((await device.packet("disconnect")).reasonCode, 0x95);
    },
  },
  {
    name: "0x8E when another connection takes over the session",
    async run(scene) {
      const first = await connect(scene, { ...LOGIN, clientId: scene.id });
      await connect(scene, { ...LOGIN, clientId: scene.id });
      equal((await first.packet("disconnect")).reasonCode, 0x8e);
    },
  },
]);
