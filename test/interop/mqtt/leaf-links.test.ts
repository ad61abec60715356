/** MQTT with nats-server as the hub, as the leaf node, and as the JetStream of a cluster. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/transport-node";
import { FaultProxy } from "../../../src/testing/index.ts";
import { natsServer, type Program, ServerUnderTest, skipWithout } from "../servers.ts";
import { brokerProgram, type Feature, mqttPort, skipUnless } from "./brokers.ts";
import {
  Device,
  EVERY_QOS,
  natsClient,
  natsInbox,
  numbers,
  persistent,
  userProperties,
} from "./clients.ts";
import { reservePorts } from "../../support/ports.ts";

const MQTT = 'mqtt { listen: "127.0.0.1:-1" }';
const MQTT_IN_HUB_STORE = 'mqtt { listen: "127.0.0.1:-1", js_domain: hub }';
const store = (domain: string) => `jetstream { store_dir: "store", domain: ${domain} }`;

const options = (...needs: Feature[]) => ({
  skip: skipWithout(natsServer) || skipUnless("NATS clients", ...needs),
  timeout: 120_000,
});

interface Site {
  readonly server: ServerUnderTest;
  readonly nc: NatsConnection;
}

async function start(t: TestContext, kind: Program, config: string): Promise<Site> {
  const server = await ServerUnderTest.start(t, kind, `listen: "127.0.0.1:-1"\n${config}`);
  return { server, nc: await natsClient(t, await server.clientPort()) };
}

const startHub = (t: TestContext, kind: Program, config: string) =>
  start(t, kind, `server_name: hub\nleafnodes { listen: "127.0.0.1:-1" }\n${config}`);

const remote = (port: number, more = "") =>
  `leafnodes { reconnect: "100ms", remotes: [ { url: "nats://127.0.0.1:${port}"\n${more} } ] }`;

let leaves = 0;

async function startLeaf(t: TestContext, kind: Program, hub: Site, config: string): Promise<Site> {
  const link = remote(await hub.server.leafPort());
  const leaf = await start(t, kind, `server_name: leaf${++leaves}\n${link}\n${config}`);
  await settle(hub, leaf);
  return leaf;
}

let probes = 0;

/** Resolves when the subscriptions and messages so far have crossed the link in both directions. */
async function settle(a: Site, b: Site): Promise<void> {
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const subject = `probe.${++probes}`;
    const inbox = await natsInbox(to.nc, subject);
    const timer = setInterval(() => from.nc.isClosed() || from.nc.publish(subject), 10);
    await inbox.next().finally(() => clearInterval(timer));
  }
}

const deviceAt = async (t: TestContext, site: Site, more = {}) =>
  Device.connect(t, await mqttPort(site.server), more);

/** Checks that messages at each QoS, and a retained one, get from one site to the other once. */
async function crosses(t: TestContext, from: Site, to: Site, id: string, maxQos: 1 | 2) {
  const [publisher, subscriber] = [await deviceAt(t, from), await deviceAt(t, to)];
  await subscriber.subscribe(`${id}/+`, maxQos);
  await settle(from, to);
  for (const qos of EVERY_QOS.filter((one) => one <= maxQos)) {
    for (const text of numbers(3)) await publisher.publish(`${id}/a`, text, { qos });
    const expected = numbers(3).map((text) => `${id}/a ${text} qos=${qos}`);
    deepEqual(await subscriber.summaries(3), expected);
  }
  await publisher.publish(`${id}/state`, "on", { qos: 1, retain: true });
  await publisher.publish(`${id}/a`, "end", { qos: 1 });
  deepEqual(await subscriber.payloadsBeforeEnd(), ["on"]);
  await settle(from, to);
  const late = await deviceAt(t, to);
  await late.subscribe(`${id}/state`, 1);
  deepEqual(await late.summaries(1), [`${id}/state on qos=1 retained`]);
}

for (const [pair, hubKind, leafKind] of [
  ["nats-server as the hub", natsServer, brokerProgram],
  ["nats-server as the leaf node", brokerProgram, natsServer],
] as const) {
  test(`${pair}: a hub without MQTT exchanges messages with devices`, options(), async (t) => {
    const hub = await startHub(t, hubKind, "");
    const leaf = await startLeaf(t, leafKind, hub, `${store("leaf")}\n${MQTT}`);
    const device = await deviceAt(t, leaf);
    await device.subscribe("commands/#", 1);
    const readings = await natsInbox(hub.nc, "readings.>");
    await settle(hub, leaf);
    for (const qos of EVERY_QOS) await device.publish("readings/v1.0", "21", { qos });
    deepEqual(
      (await readings.take(3)).map((m) => [m.subject, m.string(), m.headers?.get("Nmqtt-Pub")]),
      EVERY_QOS.map((qos) => ["readings.v1//0", "21", String(qos)]),
    );
    hub.nc.publish("commands.lamp", "on");
    deepEqual(await device.summaries(1), ["commands/lamp on qos=0"]);
  });

  test(`${pair}: two stores exchange QoS 1 and retained messages`, options(), async (t) => {
    const hub = await startHub(t, hubKind, `${store("hub")}\n${MQTT}`);
    const leaf = await startLeaf(t, leafKind, hub, `${store("leaf")}\n${MQTT}`);
    await crosses(t, leaf, hub, "up", 1);
    await crosses(t, hub, leaf, "down", 1);
  });

  test(`${pair}: only wanted copies cross to Frond`, options("Frond's extensions"), async (t) => {
    const hub = await startHub(t, hubKind, `${store("hub")}\n${MQTT}`);
    const leaf = await startLeaf(t, leafKind, hub, `${store("leaf")}\n${MQTT}`);
    const [reference, own] = hubKind === natsServer ? [hub, leaf] : [leaf, hub];
    const publisher = await deviceAt(t, reference);
    await settle(reference, own);
    const before = await deviceAt(t, own, persistent("meter", 4));
    await before.subscribe("orders", 1);
    await before.disconnect();
    await settle(reference, own);
    for (const topic of ["other", "orders"]) await publisher.publish(topic, topic, { qos: 1 });
    const after = await deviceAt(t, own, persistent("meter", 4));
    deepEqual(await after.summaries(1), ["orders orders qos=1"]);
    // A copy that no consumer wants would have used up a sequence.
    const info = await own.nc.request("$JS.API.STREAM.INFO.$MQTT_msgs", "", { timeout: 60_000 });
    equal(info.json<{ state: { last_seq: number } }>().state.last_seq, 1);
  });

  test(`${pair}: the hub's store serves every QoS and outlives a leaf`, options(), async (t) => {
    const hub = await startHub(t, hubKind, `${store("hub")}\n${MQTT}`);
    const leaf = await startLeaf(t, leafKind, hub, MQTT_IN_HUB_STORE);
    await crosses(t, leaf, hub, "up", 2);
    await crosses(t, hub, leaf, "down", 2);
    const before = await deviceAt(t, leaf, persistent("meter", 4));
    await before.subscribe("orders", 1);
    await before.disconnect();
    await leaf.nc.close();
    leaf.server.child.kill("SIGKILL");
    await hub.server.said(/Leafnode connection closed/);
    await (await deviceAt(t, hub)).publish("orders", "queued", { qos: 1 });
    const replacement = await startLeaf(t, leafKind, hub, MQTT_IN_HUB_STORE);
    const after = await deviceAt(t, replacement, persistent("meter", 4));
    equal(after.connack.sessionPresent, true);
    deepEqual(await after.summaries(1), ["orders queued qos=1"]);
  });
}

test(
  "a store keeps the QoS 2 messages of two nats-server leaf nodes apart",
  options("Frond's extensions"),
  async (t) => {
    const hub = await startHub(t, brokerProgram, `${store("hub")}\n${MQTT}`);
    const subscriber = await deviceAt(t, hub);
    await subscriber.subscribe("readings", 2);
    for (const name of ["east", "west"]) {
      const leaf = await startLeaf(t, natsServer, hub, `${store(name)}\n${MQTT}`);
      await (await deviceAt(t, leaf)).publish("readings", name, { qos: 2 });
      deepEqual(await subscriber.summaries(1), [`readings ${name} qos=2`]);
    }
  },
);

test(
  "sites below a nats-server hub get the copies that they need",
  options("Frond's extensions"),
  async (t) => {
    const hub = await startHub(t, natsServer, "");
    const east = await startLeaf(t, brokerProgram, hub, `${store("east")}\n${MQTT}`);
    const west = await startLeaf(t, natsServer, hub, `${store("west")}\n${MQTT}`);
    const [subscriber, publisher] = [await deviceAt(t, east), await deviceAt(t, west)];
    await subscriber.subscribe("orders", 1);
    await settle(east, west);
    for (const topic of ["other", "orders"]) await publisher.publish(topic, topic, { qos: 1 });
    deepEqual(await subscriber.summaries(1), ["orders orders qos=1"]);
    const info = await east.nc.request("$JS.API.STREAM.INFO.$MQTT_msgs", "", { timeout: 60_000 });
    equal(info.json<{ state: { last_seq: number } }>().state.last_seq, 1);
  },
);

test("a nats-server behind the hub keeps its state in a site's store", options(), async (t) => {
  const hub = await startHub(t, natsServer, "");
  const east = await startLeaf(t, brokerProgram, hub, `${store("east")}\n${MQTT}`);
  const user = await startLeaf(t, natsServer, hub, MQTT_IN_HUB_STORE.replace("hub", "east"));
  await deviceAt(t, east);
  const publisher = await deviceAt(t, user);
  await publisher.publish("unwanted", "acknowledged", { qos: 1 });
  // Its consumer of the retained messages expires in a long outage.
  const ask = (api: string) => east.nc.request(`$JS.API.CONSUMER.${api}`, "", { timeout: 60_000 });
  for (const name of (await ask("NAMES.$MQTT_rmsgs")).json<{ consumers: string[] }>().consumers)
    await ask(`DELETE.$MQTT_rmsgs.${name}`);
  await settle(east, user);
  await publisher.publish("unwanted", "acknowledged too", { qos: 1 });
  const subscriber = await deviceAt(t, east);
  await subscriber.subscribe("orders", 1);
  await publisher.publish("orders", "new", { qos: 1 });
  deepEqual(await subscriber.summaries(1), ["orders new qos=1"]);
});

test("MQTT 5 works through a nats-server hub", options("Frond's extensions"), async (t) => {
  const hub = await startHub(t, natsServer, "");
  const [east, west] = await Promise.all([
    startLeaf(t, brokerProgram, hub, `${store("east")}\n${MQTT}`),
    startLeaf(t, brokerProgram, hub, `${store("west")}\n${MQTT}`),
  ]);
  const asker = await deviceAt(t, east, { protocolVersion: 5 });
  const watcher = await deviceAt(t, west, { protocolVersion: 5 });
  await asker.subscribe("answers/1");
  await watcher.subscribe("ask/+");
  const service = await natsInbox(hub.nc, "ask.*");
  await settle(east, west);
  const properties = {
    responseTopic: "answers/1",
    correlationData: Buffer.of(0, 255),
    contentType: "text/plain",
    userProperties: { site: "east" },
  };
  await asker.publish("ask/Living room", "6 x 7", { qos: 1, properties });
  const seen = await watcher.messages.next();
  equal(seen.topic, "ask/Living room");
  deepEqual({ ...seen.properties, userProperties: userProperties(seen) }, properties);
  const request = await service.next();
  equal(request.headers?.get("site"), "east");
  request.respond("42");
  const answer = await asker.messages.next();
  equal(String(answer.payload), "42");
  deepEqual(answer.properties?.correlationData, properties.correlationData);
});

test("a spool replays MQTT messages to nats-server", options("Frond's extensions"), async (t) => {
  const hub = await startHub(t, natsServer, "");
  const readings = await natsInbox(hub.nc, "readings.>");
  const line = await FaultProxy.start({ port: await hub.server.leafPort() });
  t.after(() => line.close());
  line.refuse(true);
  const link = remote(line.port, 'reconnect_max: "200ms", spool { subjects: "readings.>" }');
  const leaf = await start(t, brokerProgram, `${link}\n${store("leaf")}\n${MQTT}`);
  const sensor = await deviceAt(t, leaf);
  for (const qos of EVERY_QOS) await sensor.publish("readings/a", `at ${qos}`, { qos });
  line.refuse(false);
  await sensor.publish("readings/a", "end");
  deepEqual(
    (await readings.take(4)).map((message) => message.string()),
    ["at 0", "at 1", "at 2", "end"],
  );
});

test("a cluster member uses the JetStream of nats-server members", options(), async (t) => {
  const ports = await reservePorts(2);
  const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
  const member = (port: number) => `server_name: m${port}\n${MQTT}
    cluster { name: C, listen: "127.0.0.1:${port}", routes: ${routes} }`;
  const stored = (port = 0) => start(t, natsServer, `${member(port)}\njetstream { store_dir: s }`);
  const [reference] = await Promise.all([stored(ports[0]), stored(ports[1])]);
  await reference.server.said(/JetStream cluster (new )?metadata leader/);
  const own = await start(t, brokerProgram, member(-1));
  await settle(own, reference);
  await crosses(t, own, own, "own", 2);
  await crosses(t, own, reference, "out", 1);
  await crosses(t, reference, own, "in", 1);
});

for (const [what, config, api] of [
  ["JetStream for other accounts", `${store("leaf")}\n${MQTT}`, "$JS.API"],
  ["JetStream without a domain", `jetstream { store_dir: "store" }\n${MQTT}`, "$JS.API"],
  ["no JetStream", MQTT, "$JS.API"],
  ["another name for the domain", MQTT_IN_HUB_STORE.replace("hub", "cloud"), "$JS.cloud.API"],
] as const)
  test(`mappings lead a leaf node with ${what} to the hub's store`, options(), async (t) => {
    const hub = await startHub(t, natsServer, `${store("hub")}\n${MQTT}`);
    const account = `accounts { A { users: [{ user: a, password: p }], mappings { "${api}.>": "$JS.hub.API.>" } } }`;
    const link = remote(await hub.server.leafPort(), "account: A");
    const leaf = await start(
      t,
      brokerProgram,
      `server_name: leaf, no_auth_user: a\n${account}\n${link}\n${config}`,
    );
    await settle(hub, leaf);
    await crosses(t, leaf, hub, "up", 2);
    await crosses(t, hub, leaf, "down", 2);
  });
