/** MQTT across accounts, leaf links, routes and gateways. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { start as startLogged, until } from "../peers.ts";
import { isMesh, member } from "../routes/members.ts";
import { Client, CONNACK, connectPacket, start } from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const REMOTE_STORE = { mqtt: { port: -1, jsDomain: "store" } };
const account = (user: string) => ({ jetstream: true, users: [{ user, password: "pw" }] });

/** Publishes at QoS 0 until the subscriber's interest has reached the publisher's server. */
async function reaches(publisher: Client, subscriber: Client, topic: string): Promise<void> {
  await until(
    "the subscription",
    () => (void publisher.publish(topic, "probe"), subscriber.received.includes("probe")),
  );
}

/** The QoS and the payload of each message before the one that says "end". */
async function untilEnd(subscriber: Client): Promise<string[]> {
  const seen: string[] = [];
  for (;;) {
    const { payload, qos } = await subscriber.message();
    if (payload === "end") return seen;
    if (payload !== "probe") seen.push(`${qos} ${payload}`);
  }
}

for (const [kind, to] of [
  ["stream", "t"],
  ["stream", "renamed"],
  ["service", "t"],
] as const) {
  test(`a ${kind} import to "${to}" reaches a QoS 1 subscriber behind a leaf link`, async (t) => {
    const sharing =
      kind === "stream"
        ? [
            { exports: [{ stream: "t" }] },
            { imports: [{ stream: { account: "A", subject: "t" }, to }] },
          ]
        : [
            { imports: [{ service: { account: "B", subject: "t" } }] },
            { exports: [{ service: "t" }] },
          ];
    const accounts = {
      A: { ...account("a"), ...sharing[0] },
      B: { ...account("b"), ...sharing[1] },
    };
    const jetstream = { domain: "hub" };
    const hub = await start(t, { ...MQTT, accounts, jetstream, leafnodes: { port: -1 } });
    const remotes = [{ url: hub.leafUrl.replace("//", "//b:pw@") }];
    const leaf = await start(t, { ...MQTT, jetstream: { domain: "leaf" }, leafnodes: { remotes } });
    const subscribers = [await Client.connect(leaf), await Client.connect(hub, { user: "b" })];
    const publisher = await Client.connect(hub, { user: "a" });
    for (const subscriber of subscribers) await subscriber.subscribe(to, 1);
    for (const subscriber of subscribers) await reaches(publisher, subscriber, "t");
    const large = "x".repeat(100_000);
    for (const payload of ["small", large, "end"]) await publisher.publish("t", payload, 1);
    for (const subscriber of subscribers)
      assert.deepEqual(await untilEnd(subscriber), ["1 small", `1 ${large}`]);
  });
}

test("an imported will reaches a QoS 1 subscriber", async (t) => {
  const accounts = {
    A: { ...account("a"), exports: [{ stream: "t" }] },
    B: { ...account("b"), imports: [{ stream: { account: "A", subject: "t" } }] },
  };
  const server = await start(t, { ...MQTT, accounts });
  const subscriber = await Client.connect(server, { user: "b" });
  await subscriber.subscribe("t", 1);
  (await Client.connect(server, { user: "a", will: { topic: "t", payload: "w", qos: 1 } })).drop();
  assert.deepEqual(await subscriber.payloads(), ["w"]);
});

test("a Sparkplug certificate has the retain flag for a present subscriber", async (t) => {
  const client = await Client.connect(await start(t, MQTT));
  await client.subscribe("$sparkplug/#");
  await client.subscribe("spBv1.0/#");
  await client.publish("spBv1.0/g/NBIRTH/n", "birth");
  await client.publish("$sparkplug/certificates/other", "x");
  assert.deepEqual(
    (await client.drain()).map(({ topic, retain }) => [topic, retain]),
    [
      ["spBv1.0/g/NBIRTH/n", false],
      ["$sparkplug/certificates/spBv1.0/g/NBIRTH/n", true],
      ["$sparkplug/certificates/other", false],
    ],
  );
});

/** Checks QoS 1, a retained message and a session that moves, with one store for both servers. */
async function shareStore(one: Server, other: Server): Promise<void> {
  const session = { id: "s", resume: true, user: "a" };
  const subscriber = await Client.connect(one, session);
  assert.equal(await subscriber.subscribe("t", 1), 1);
  const publisher = await Client.connect(other, { user: "a" });
  await reaches(publisher, subscriber, "t");
  await publisher.publish("r", "kept", 1, true);
  for (const payload of ["once", "end"]) await publisher.publish("t", payload, 1);
  assert.deepEqual(await untilEnd(subscriber), ["1 once"]);
  await subscriber.subscribe("r");
  await until("the retained message", () => subscriber.received.includes("kept"));
  const moved = await Client.connect(other, session);
  assert.ok(moved.isPresent);
  await until("the takeover", () => subscriber.isClosed);
  await publisher.publish("t", "moved", 1);
  await until("the next message", () => moved.received.includes("moved"));
}

const CLUSTERED = {
  ...REMOTE_STORE,
  accounts: { A: { users: [{ user: "a", password: "pw" }] }, SYS: {} },
  systemAccount: "SYS",
  leafnodes: { port: -1 },
};
const storeAt = ({ leafUrl }: Server) => ({
  jetstream: { domain: "store" },
  leafnodes: { remotes: [{ url: leafUrl.replace("//", "//a:pw@") }] },
});

test("cluster members use the JetStream of a leaf node", async (t) => {
  const one = await member(t, "one", [], CLUSTERED);
  const other = await member(t, "other", [one], CLUSTERED);
  await isMesh(one, other);
  await start(t, storeAt(other.server));
  await shareStore(one.server, other.server);
});

test("gateway servers use the JetStream of a leaf node", async (t) => {
  const one = await start(t, {
    ...CLUSTERED,
    serverName: "one",
    gateway: { name: "ONE", port: -1 },
  });
  const gateways = [
    { name: "ONE", url: `nats://127.0.0.1:${one.inner.listeners.port("gateways")}` },
  ];
  const gateway = { name: "OTHER", port: -1, gateways };
  const other = await start(t, { ...CLUSTERED, serverName: "other", gateway });
  await start(t, storeAt(other));
  await shareStore(one, other);
});

for (const block of ["cluster", "gateway"]) {
  test(`a ${block} server that reaches no JetStream refuses CONNECT and logs why`, async (t) => {
    const mqtt = { port: -1, jsApiTimeout: 50 };
    const options = { serverName: "one", mqtt, [block]: { name: "C", port: -1 } };
    const { server, log } = await startLogged(t, options);
    const client = Client.open(server, true);
    client.send(connectPacket({ v5: true }));
    assert.equal((await client.next(CONNACK)).charCodeAt(1), 0x88);
    assert.match(
      log.join("\n"),
      /MQTT store: .*(no JetStream is reachable|timeout waiting for JetStream)/,
    );
  });
}

for (const [hubDomain, leafDomain] of [
  ["", ""],
  ["hub", "leaf"],
] as const) {
  test(`an empty default_js_domain selects the hub's store for an account without JetStream (domain "${hubDomain}")`, async (t) => {
    const hub = await start(t, {
      ...MQTT,
      jetstream: { domain: hubDomain },
      accounts: { A: account("a") },
      defaultJsDomain: { A: "" },
      leafnodes: { port: -1 },
    });
    const remote = { url: hub.leafUrl.replace("//", "//a:pw@"), account: "A" };
    const options = (disabled: boolean) => ({
      ...MQTT,
      jetstream: { domain: leafDomain },
      accounts: { A: { users: account("a").users }, OWN: account("own") },
      defaultJsDomain: { A: "", OWN: "" },
      leafnodes: { remotes: [{ ...remote, disabled }] },
    });
    const leaf = await start(t, options(true));
    // This client connects before the link does, and an account with JetStream needs no link.
    const early = Client.connect(leaf, { user: "a", id: "early", resume: true });
    await (await Client.connect(leaf, { user: "own" })).publish("t", "local", 1);
    await leaf.reload(options(false));
    const subscribers = [await early, await Client.connect(hub, { user: "a" })];
    for (const subscriber of subscribers) await subscriber.subscribe("t", 1);
    const publisher = await Client.connect(leaf, { user: "a" });
    for (const payload of ["reading", "end"]) await publisher.publish("t", payload, 1);
    for (const subscriber of subscribers)
      assert.deepEqual(await untilEnd(subscriber), ["1 reading"]);
    // The leaf node needs the hub to store its sessions.
    await leaf.stop();
  });
}
