/** How a device's commands reach each kind of subscriber, and when they leave the queue. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Message, type Server, startServer } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Client as Mqtt, PUBACK } from "../mqtt/client.ts";
import { dialPlain, logged, start, until } from "../peers.ts";
import { fleetHub, queueHas, queueOf } from "./hub.ts";

const VALVE = "commands.pump.valve";

function collect(server: Server, subject: string, account?: string): Message[] {
  const got: Message[] = [];
  server.subscribe(subject, (message) => got.push(message), { account });
  return got;
}

/** A client that answers no PING by itself. */
async function rawSubscriber(t: TestContext, device: Server) {
  const peer = dialPlain(t, Number(new URL(device.clientUrl).port));
  peer.send(`CONNECT {"verbose":false}\r\nSUB commands.pump.> 1\r\n`);
  const text = await peer.until(/MSG .*\r\n.*\r\nPING\r\n/);
  return { peer, pongs: text.split("PING\r\n").length - 1 };
}

test("a program gets a command with its own subject and headers, and without a reply subject", async (t) => {
  const { hub, device } = await fleetHub(t);
  hub.publish(VALVE, "close", { headers: { Reason: "leak" } });
  const { server } = await device();
  const got = collect(server, "commands.pump.>");
  await queueHas(server, 0, 1);
  deepEqual(
    got.map((m) => [m.subject, m.reply, m.string(), m.headers.get("Reason")]),
    [[VALVE, "", "close", ["leak"]]],
  );
});

test("server.subscribe shows the stored subject of a consumer's delivery", async (t) => {
  const { hub } = await fleetHub(t);
  const got = collect(hub, "fleet.deliver.pump");
  hub.publish(VALVE, "close");
  equal((await until("the delivery", () => got[0] ?? null)).subject, VALVE);
});

test("a command stays until a NATS client has answered the PING behind it", async (t) => {
  const { hub, device } = await fleetHub(t);
  for (const body of ["first", "second"]) hub.publish(VALVE, body);
  const { server } = await device();
  await queueHas(server, 2, 0);
  const crashed = await rawSubscriber(t, server);
  crashed.peer.send("PONG\r\n".repeat(crashed.pongs - 1) + "CRASH\r\n");
  await crashed.peer.end();
  const { peer, pongs } = await rawSubscriber(t, server);
  match(await peer.until(/first/), /first/);
  peer.send("PONG\r\n".repeat(pongs));
  await peer.until(/second/);
  await queueHas(server, 1, 1);
});

test("a command that crosses an UNSUB goes to the next subscriber", async (t) => {
  const { hub, device } = await fleetHub(t);
  hub.publish(VALVE, "close");
  const { server } = await device();
  const { peer, pongs } = await rawSubscriber(t, server);
  peer.send(`UNSUB 1\r\n${"PONG\r\n".repeat(pongs)}PING\r\n`);
  await peer.until(/PONG/);
  const got = collect(server, VALVE);
  await queueHas(server, 0, 1);
  equal(got.length, 1);
});

test("one member of a queue group gets each command", async (t) => {
  const { hub, device } = await fleetHub(t);
  const { server } = await device();
  const got: string[] = [];
  for (const nc of [await server.connect(), await server.connect()]) {
    nc.subscribe(VALVE, { queue: "q", callback: (_, m) => void got.push(m.string()) });
    await nc.flush();
  }
  for (const n of "12345") hub.publish(VALVE, n);
  await queueHas(server, 0, 5);
  equal(got.join(""), "12345");
});

test("a stalled member of a queue group holds up only one command", async (t) => {
  const { hub, device } = await fleetHub(t);
  const { server } = await device();
  const stalled = dialPlain(t, Number(new URL(server.clientUrl).port));
  stalled.send(`CONNECT {"verbose":false}\r\nSUB commands.pump.> q 1\r\n`);
  hub.publish(VALVE, "stuck");
  await stalled.until(/stuck/);
  server.subscribe("commands.pump.>", () => {}, { queue: "q" });
  for (let n = 0; n < 20; n++) hub.publish(`commands.pump.s${n}`, "on");
  await queueHas(server, 1, 20);
});

test("an MQTT client at QoS 1 confirms a command with PUBACK, and one at QoS 0 gets it once", async (t) => {
  const { hub, device } = await fleetHub(t);
  hub.publish(VALVE, "close");
  const { server } = await device({
    serverName: "pump",
    jetstream: { domain: "pump" },
    mqtt: { port: -1 },
  });
  const client = await Mqtt.connect(server);
  await client.subscribe("commands/pump/#", 1);
  const { topic, payload, qos, id } = await client.message();
  deepEqual([topic, payload, qos, queueOf(server)?.msgs], ["commands/pump/valve", "close", 1, 1]);
  client.ack(PUBACK, id);
  await queueHas(server, 0, 1);
  await client.subscribe("commands/pump/#", 0);
  hub.publish(VALVE, "open");
  await queueHas(server, 0, 2);
  deepEqual(await client.payloads(), ["open"]);
});

test("a subscriber in an importing account, or behind a further leaf node, gets commands", async (t) => {
  const { hub, device } = await fleetHub(t);
  const accounts = {
    LINK: { exports: [{ stream: "commands.>" }] },
    APP: { imports: [{ stream: { account: "LINK", subject: "commands.>" } }] },
  };
  const leafnodes = { host: "127.0.0.1", port: -1, authorization: { account: "LINK" } };
  const { server } = await device({ accounts, leafnodes }, { account: "LINK" });
  const { server: below } = await start(t, { leafnodes: { remotes: [{ url: server.leafUrl }] } });
  for (const subject of [VALVE, "commands.pump.light"]) hub.publish(subject, "on");
  const [imported, further] = [
    collect(server, VALVE, "APP"),
    collect(below, "commands.pump.light"),
  ];
  await queueHas(server, 0, 2);
  await until("both commands", () => imported.length === 1 && further.length === 1);
});

test("a command on another subject waits until fleet.subjects covers it", async (t) => {
  const { hub, device, remote } = await fleetHub(t, "orders.pump");
  hub.publish("orders.pump", "close");
  const { server, log } = await device();
  const got = collect(server, "orders.>");
  await logged(log, /keeps a command on "orders.pump"/);
  await server.update({
    leafnodes: { remotes: [remote({ fleet: { subjects: ["orders.{{name()}}"] } })] },
  });
  await queueHas(server, 0, 1);
  hub.publish("orders.pump", "open");
  await queueHas(server, 0, 2);
  deepEqual(
    got.map((m) => m.string()),
    ["close", "open"],
  );
});

test("a remote that a program adds takes commands, and its removal releases the queue", async (t) => {
  const { hub, remote } = await fleetHub(t);
  hub.publish(VALVE, "close");
  const { server } = await start(t, { storeDir: directory() });
  const { id } = server.remotes.add(remote());
  await queueHas(server, 1, 0);
  server.remotes.remove(id);
  server.remotes.add(remote());
  collect(server, VALVE);
  await queueHas(server, 0, 1);
});

test("the name is that of the login, of fleet.name or of the server, and must fit a subject", async (t) => {
  const nameOf = async (remote: object, serverName?: string) => {
    const remotes = [
      { url: "nats://127.0.0.1:1", disabled: true, fleet: { store: "memory" as const }, ...remote },
    ];
    const server = await startServer({ serverName, leafnodes: { remotes } });
    t.after(() => server.stop());
    return queueOf(server)?.name;
  };
  equal(await nameOf({ user: "pump", password: "p" }, "box"), "pump");
  equal(
    await nameOf({ user: "pump", password: "p", fleet: { name: "p7", store: "memory" } }),
    "p7",
  );
  equal(await nameOf({ token: "secret" }, "box"), "box");
  await rejects(nameOf({ token: "secret" }), /its login has no name.*fleet \{ name/);
  await rejects(nameOf({ user: "a.b", password: "p" }), /"a.b" cannot name a device/);
  await rejects(nameOf({ fleet: { subjects: ["c.{{name}}"] } }), /only placeholder/);
});

test("a server in between warns about a leaf node that isolates itself from the hub", async (t) => {
  const { device } = await fleetHub(t);
  const { server, log } = await device(
    { leafnodes: { host: "127.0.0.1", port: -1 } },
    { fleet: false },
  );
  await start(t, { leafnodes: { remotes: [{ url: server.leafUrl, requestIsolation: true }] } });
  ok((await logged(log, /request_isolation.*hub above/)).startsWith("warn"));
});
