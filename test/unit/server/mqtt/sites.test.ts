/** Sites with MQTT and stores of their own, below a hub without MQTT. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { until } from "../peers.ts";
import { Client, natsClient, start } from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const HUB = { leafnodes: { port: -1 } };
const SPOOL = { subjects: ["farm.>"], store: "memory" };

const dials = (url: string, more = {}) => ({
  leafnodes: { reconnect: 10, remotes: [{ url, ...more }] },
});

const linksOf = ({ inner }: Server) => [...inner.engine.account("$G").leaves.values()];

/** The subjects that the peers of a server have announced to it. */
const interestAt = (server: Server): string[] =>
  linksOf(server).flatMap(({ subs }) => [...(subs?.values() ?? [])].map(({ subject }) => subject));

const learns = (server: Server, subject: string, isThere = true) =>
  until(`interest in ${subject}`, () => interestAt(server).includes(subject) === isThere);

/** Starts a site and a client, which creates the site's store. */
async function site(t: TestContext, url: string, domain: string, remote = {}) {
  const server = await start(t, { ...MQTT, jetstream: { domain }, ...dials(url, remote) });
  await server.ready({ links: true });
  return { server, client: await Client.connect(server) };
}

async function lineTo(t: TestContext, hub: Server) {
  const line = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => line.close());
  return { line, url: `nats://127.0.0.1:${line.port}` };
}

/** Waits until the spool has sent what it can, and has exactly this many messages left. */
const keeps = (server: Server, count: number) =>
  until(`${count} messages in the spool`, () => {
    const [spool] = server.spools;
    return spool?.msgs === count && spool.inFlight === 0;
  });

for (const [name, domains] of [
  ["domains", ["east", "west"]],
  ["no domain", ["", ""]],
] as const) {
  test(`a site gets only the readings that its sessions want, with ${name}`, async (t) => {
    const hub = await start(t, HUB);
    const [east, west] = [
      await site(t, hub.leafUrl, domains[0]),
      await site(t, hub.leafUrl, domains[1]),
    ];
    const session = { id: "away", resume: true };
    const away = await Client.connect(west.server, session);
    await away.subscribe("alarm", 1);
    away.drop();
    await west.client.subscribe("end", 1);
    await learns(east.server, "$MQTT.msgs.end");
    const [link] = linksOf(west.server);
    assert.ok(link);
    const before = link.inBytes;
    await east.client.publish("level", "x".repeat(50_000), 1);
    for (const topic of ["alarm", "end"]) await east.client.publish(topic, topic, 1);
    assert.equal((await west.client.message()).payload, "end");
    assert.ok(link.inBytes - before < 50_000);
    assert.equal((await (await Client.connect(west.server, session)).message()).payload, "alarm");
  });
}

test("retained messages reach a later subscriber, unless its site denies the copies", async (t) => {
  const hub = await start(t, HUB);
  const [east, west] = [await site(t, hub.leafUrl, "east"), await site(t, hub.leafUrl, "west")];
  const metered = await site(t, hub.leafUrl, "metered", { denyImports: ["$MQTT.rmsgs.>"] });
  await west.client.subscribe("end");
  await metered.client.subscribe("end");
  await metered.client.subscribe("metered");
  await west.client.subscribe("west");
  for (const subject of ["metered", "west"]) await learns(east.server, subject);
  const [link] = linksOf(metered.server);
  assert.ok(link);
  const before = link.inBytes;
  await east.client.publish("state", "x".repeat(50_000), 1, true);
  await east.client.publish("end", "end");
  for (const { client } of [west, metered]) await client.message();
  assert.ok(link.inBytes - before < 50_000);
  await west.client.subscribe("state");
  assert.equal((await west.client.message()).payload.length, 50_000);
});

test("an isolating hub passes no copies between its sites", async (t) => {
  const hub = await start(t, { leafnodes: { port: -1, isolateLeafnodeInterest: true } });
  const [east, west] = [await site(t, hub.leafUrl, "east"), await site(t, hub.leafUrl, "west")];
  await west.client.subscribe("#", 1);
  await learns(hub, "$MQTT.msgs.>");
  await natsClient(t, hub)("SUB marker 1\r\n");
  await learns(east.server, "marker");
  assert.deepEqual(
    interestAt(east.server).filter((subject) => subject.startsWith("$MQTT.")),
    [],
  );
});

test("a site does not announce all copies when its store or its link starts", async (t) => {
  const hub = await start(t, HUB);
  const announced: string[] = [];
  hub.inner.engine.hooks.leafInterest = (_, subject) => void announced.push(subject);
  const { line, url } = await lineTo(t, hub);
  const { client } = await site(t, url, "east");
  await client.subscribe("wanted", 1);
  await learns(hub, "$MQTT.msgs.wanted");
  line.cut();
  const copies = () => announced.filter((subject) => subject.startsWith("$MQTT.msgs."));
  await until("the second link", () => copies().length >= 2);
  assert.deepEqual(copies(), ["$MQTT.msgs.wanted", "$MQTT.msgs.wanted"]);
});

for (const [name, remote] of [
  ["says so", {}],
  ["may not say so", { denyImports: ["$MQTT.uses.>"] }],
] as const) {
  test(`a site's store answers a server behind the hub that uses it and ${name}`, async (t) => {
    const hub = await start(t, HUB);
    const { server } = await site(t, hub.leafUrl, "east");
    const mqtt = { port: -1, jsDomain: "east" };
    const user = await start(t, { mqtt, ...dials(hub.leafUrl, remote) });
    assert.equal(await (await Client.connect(user)).publish("unwanted", "x", 1), 0);
    await user.stop();
    await learns(hub, "$MQTT.msgs.>", false);
    assert.equal(linksOf(server).length, 1);
  });
}

for (const [name, hubOptions, login] of [
  ["has no MQTT", {}, ""],
  [
    "allows only the site's own subjects",
    {
      authorization: {
        users: [
          { user: "limited", password: "pw" },
          { user: "site", password: "pw", permissions: { publish: ["farm.>"] } },
        ],
      },
    },
    "site:pw@",
  ],
] as const) {
  test(`a spool keeps no copies for a hub that ${name}`, async (t) => {
    const hub = await start(t, { ...HUB, ...hubOptions });
    const backend = natsClient(t, hub);
    await backend("SUB farm.> 1\r\n");
    const url = hub.leafUrl.replace("//", `//${login}`);
    const { server, client } = await site(t, url, "east", { spool: SPOOL });
    await client.publish("farm/level", "queued", 1);
    await client.publish("farm/state", "retained", 1, true);
    await keeps(server, 0);
    assert.equal((await backend()).match(/HMSG farm\./g)?.length, 2);
    assert.deepEqual(new Set(Object.values(server.spools[0]?.discarded ?? {})), new Set([0]));
  });
}

test("copies in the spool's files leave it when their live messages do", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  const hub = await start(t, HUB);
  const remote = { spool: { subjects: ["farm.>"], dir } };
  const first = await site(t, hub.leafUrl, "east", remote);
  await first.client.publish("farm/state", "on", 1, true);
  await first.server.stop();
  const { server } = await site(t, hub.leafUrl, "east", remote);
  t.after(() => rmSync(dir, { recursive: true }));
  await keeps(server, 3);
  await natsClient(t, hub)("SUB farm.> 1\r\n");
  await keeps(server, 0);
});

test("a copy leaves the spool although its live message's subscriber leaves at once", async (t) => {
  const hub = await start(t, HUB);
  const { server, client } = await site(t, hub.leafUrl, "east", { spool: SPOOL });
  await client.publish("farm/level", "4.1", 1);
  await keeps(server, 2);
  await natsClient(t, hub)("SUB farm.> 1\r\nUNSUB 1 1\r\n");
  await keeps(server, 0);
});

/** A site whose spool has one reading of an outage, which also cut off the session that wants it. */
async function afterOutage(t: TestContext) {
  const hub = await start(t, HUB);
  const backend = natsClient(t, hub);
  await backend("SUB farm.> 1\r\n");
  const [first, second] = [await lineTo(t, hub), await lineTo(t, hub)];
  const east = await site(t, first.url, "east", { spool: SPOOL });
  const west = await site(t, second.url, "west");
  await west.client.subscribe("farm/#", 1);
  await learns(east.server, "$MQTT.msgs.farm.>");
  for (const { line } of [first, second]) {
    line.refuse(true);
    line.cut();
  }
  await until("the outage", () => linksOf(east.server).length + linksOf(hub).length === 0);
  await east.client.publish("farm/level", "of the outage", 1);
  first.line.refuse(false);
  await keeps(east.server, 1);
  // The answer to the spool's next PING is the one after which it would drop the copy.
  await east.client.publish("farm/level", "later");
  await keeps(east.server, 1);
  return { east, west, line: second.line };
}

test("a copy waits for a store that reconnects after the spool has", async (t) => {
  const { east, west, line } = await afterOutage(t);
  line.refuse(false);
  const { payload, qos } = await west.client.message();
  assert.deepEqual([payload, qos], ["of the outage", 1]);
  await keeps(east.server, 0);
});

test("a copy leaves the spool when its store has stayed away for five minutes", async (t) => {
  const { server } = (await afterOutage(t)).east;
  const { engine } = server.inner;
  // Advancing the whole engine would also time out the link, so only MQTT's timers are made due.
  const timers = engine.scheduler.timers.pending.filter(
    ({ name, at }) => name === "MQTT" && at <= engine.now + 300_000,
  );
  server.inner.drive(() => timers.forEach((timer) => timer.set(engine.now)));
  await keeps(server, 0);
});
