/** Subscribe permissions and isolation on the ways in that the property test does not take. */
import { deepEqual, doesNotMatch, equal, match, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { monitor } from "../jetstream/client.ts";
import { Client, natsClient } from "../mqtt/client.ts";
import { dialPlain, logged, start, until } from "../peers.ts";
import { Hub } from "../spool/fleet.ts";
import { PATIENT } from "../../../support/until.ts";

const NOT_AUTHORIZED = 0x87;
const LOCAL = { host: "127.0.0.1", port: -1 };

const withRules = (subscribe: object) => ({
  authorization: {
    users: [
      { user: "admin", password: "pw" },
      { user: "limited", password: "pw", permissions: { subscribe } },
    ],
  },
});

test("an MQTT user that may read orders/+ is refused orders/#", async (t) => {
  const { server } = await start(t, { mqtt: LOCAL, ...withRules({ allow: ["orders.*"] }) });
  const admin = await Client.connect(server, { user: "admin" });
  await admin.publish("orders/eu/retained", "secret", 1, true);
  const limited = await Client.connect(server, { user: "limited", v5: true });
  for (const filter of ["orders/#", "$share/g/orders/#", "#"])
    for (const qos of [0, 1]) equal(await limited.subscribe(filter, qos), NOT_AUTHORIZED);
  equal(await limited.subscribe("orders/+", 1), 1);
  await admin.publish("orders/eu/live", "secret", 1);
  await admin.publish("orders/eu", "open", 1);
  equal((await limited.message()).payload, "open");
});

test("an MQTT user that is denied orders/+ gets the rest of orders/#", async (t) => {
  const { server } = await start(t, { mqtt: LOCAL, ...withRules({ deny: ["orders.*"] }) });
  const admin = await Client.connect(server, { user: "admin" });
  await admin.publish("orders/retained", "secret", 1, true);
  const limited = await Client.connect(server, { user: "limited" });
  equal(await limited.subscribe("orders/#", 1), 1);
  await admin.publish("orders/live", "secret", 1);
  await admin.publish("orders/eu/live", "open", 1);
  equal((await limited.message()).payload, "open");
});

test("a stored MQTT session loses a filter that its new permissions do not cover", async (t) => {
  const { server } = await start(t, { mqtt: LOCAL, ...withRules({ allow: ["orders.>"] }) });
  const login = { user: "limited", id: "device", resume: true };
  const before = await Client.connect(server, login);
  equal(await before.subscribe("orders/#", 1), 1);
  equal(await before.subscribe("orders/last", 1), 1);
  before.drop();
  const admin = await Client.connect(server, { user: "admin" });
  await admin.publish("orders/eu/stored", "secret", 1);
  await admin.publish("orders/last", "open", 1);
  await server.update(withRules({ allow: ["orders.*"] }));
  equal((await (await Client.connect(server, login)).message()).payload, "open");
});

test("a consumer's deliveries do not reach a subscription that is wider than its permission", async (t) => {
  const jetstream = { storeDir: directory() };
  const { server } = await start(t, { ...LOCAL, jetstream, ...withRules({ allow: ["push.*"] }) });
  const [admin, limited] = [natsClient(t, server, "admin"), natsClient(t, server)];
  match(await limited("SUB push.> 1\r\n"), /Permissions Violation for Subscription to "push\.>"/);
  await admin("SUB push.eu.x 1\r\n");
  await server.request(
    "$JS.API.STREAM.CREATE.S",
    JSON.stringify({ name: "S", subjects: ["s"] }),
    PATIENT,
  );
  await server.request("s", "secret", PATIENT);
  const config = { deliver_subject: "push.eu.x", ack_policy: "none" };
  await server.request(
    "$JS.API.CONSUMER.CREATE.S",
    JSON.stringify({ stream_name: "S", config }),
    PATIENT,
  );
  await until("the delivery", async () => (await admin()).includes("secret"));
  doesNotMatch(await limited(), /secret/);
});

test("the spool of an isolated device takes no message of another device", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("b");
  const device = dialPlain(t, hub.server.inner.leafPort);
  const publish = async (): Promise<void> => {
    device.received = "";
    device.send("LMSG commands.b.set 6\r\nforged\r\nPING\r\n");
    await device.until(/PONG/);
  };
  device.send('CONNECT {"name":"a","server_id":"NA","user":"a","pass":"p"}\r\n');
  await publish();
  const online = await hub.logIn("b");
  await publish();
  await hub.command("b", "from the hub");
  deepEqual(await online.bodies(1), ["from the hub"]);
});

test("a hub with no_advertise sends an empty leafnode_urls, and only to leaf nodes", async (t) => {
  const leafnodes = { ...LOCAL, noAdvertise: true };
  const { server } = await start(t, { ...LOCAL, leafnodes, cluster: { ...LOCAL, name: "C" } });
  const { leafPort, clientPort, listeners } = server.inner;
  const peers = [leafPort, clientPort, listeners.port("routes")].map((one) => dialPlain(t, one));
  for (const peer of peers) ok(await peer.until(/INFO .*\r\n/));
  deepEqual(
    peers.map(({ info }) => info["leafnode_urls"]),
    [[], undefined, undefined],
  );
});

test("an account that only another member has is unknown until a reload adds it", async (t) => {
  const cluster = { ...LOCAL, name: "C" };
  const { server: one } = await start(t, { ...LOCAL, cluster, accounts: { X: {} } });
  const { server: two, log } = await start(t, {
    ...LOCAL,
    httpPort: -1,
    cluster: { ...cluster, routes: [one] },
    accounts: { A: {} },
  });
  const received: string[] = [];
  one.subscribe("data", ({ subject }) => void received.push(subject), { account: "X" });
  await logged(log, /Unknown account "X" for remote subject "data"/);
  const names = async (): Promise<string[]> => (await monitor(two, "/accountz")).json.accounts;
  ok(!(await names()).includes("X"));
  throws(() => two.publish("data", "", { account: "X" }), { code: "NO_ACCOUNT" });
  await two.update({ accounts: { A: {}, X: {} } });
  ok((await names()).includes("X"));
  two.publish("data", "", { account: "X" });
  await until("the message", () => received.length === 1);
});
