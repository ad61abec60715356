/** Which subscribers of a device handle a request, and how each kind answers or ends. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import type { StartOptions } from "../../../../src/server/index.ts";
import { runWatched } from "../../../../src/runtime/program/handler-watch.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";
import { Client as JetStream } from "../jetstream/client.ts";
import { Client as Mqtt, PUBACK } from "../mqtt/client.ts";
import { dialPlain, logged, start, until } from "../peers.ts";
import { fleetHub, queueHas, queueOf } from "./hub.ts";

const VALVE = "commands.pump.valve";
const MQTT = { serverName: "pump", jetstream: { domain: "pump" }, mqtt: { port: -1 } };

/** A device on which one request waits. */
async function requested(t: TestContext, options: StartOptions = {}, remote = {}) {
  const { hub, device } = await fleetHub(t);
  const manager = new FleetManager(await hub.connect(), { timeout: 60_000 });
  await manager.init();
  const { server, log } = await device(options, remote);
  hub.publish(VALVE, "close", {
    headers: { "Frond-Request": "a", "Nats-TTL": "1h", "Nats-Expected-Stream": "FLEET_COMMANDS" },
  });
  await queueHas(server, 1, 0);
  const result = async () => {
    const [row] = await manager.results("a", { wait: true });
    return `${row?.state}: ${row?.error ?? row?.answer}`;
  };
  return { server, log, result, manager };
}

for (const allowsTtl of [true, false]) {
  test(`a wildcard subscriber and a local stream get a copy that they cannot answer (allow_msg_ttl: ${allowsTtl})`, async (t) => {
    const { server, result } = await requested(t, { jetstream: { domain: "pump" } });
    const js = await JetStream.of(t, server);
    await js.ok("STREAM.CREATE.AUDIT", {
      name: "AUDIT",
      subjects: ["commands.>"],
      allow_msg_ttl: allowsTtl,
    });
    const replies: string[] = [];
    server.subscribe("*.pump.valve", (m) => replies.push(m.reply));
    await server.flush();
    server.subscribe(VALVE, (m) => void m.respond("closed"));
    deepEqual([await result(), replies], ["done: closed", [""]]);
    const stored = await js.ok("STREAM.MSG.GET.AUDIT", { seq: 1 });
    equal(atob((stored["message"] as { hdrs: string }).hdrs).includes("Nats-TTL"), allowsTtl);
  });
}

test("subscribers to > and to MQTT's # leave a request for its handler", async (t) => {
  const { server, result } = await requested(t, MQTT, { denyExports: ["$JS.API.>"] });
  const replies: string[] = [];
  server.subscribe(">", (m) => m.subject === VALVE && replies.push(m.reply));
  await server.flush();
  const observer = await Mqtt.connect(server, { v5: true });
  await observer.subscribe("#", 1);
  server.subscribe(VALVE, (m) => void m.respond("closed"));
  const { payload, properties } = await observer.acknowledged();
  await until("the copy for >", () => replies.length > 0);
  deepEqual([replies, payload, properties.includes("_INBOX")], [[""], "close", false]);
  equal(await result(), "done: closed");
});

test("an MQTT 5 client answers on the response topic", async (t) => {
  const { server, result } = await requested(t, MQTT);
  const client = await Mqtt.connect(server, { v5: true });
  await client.subscribe("commands/pump/#", 1);
  const { properties } = await client.acknowledged();
  await client.publish(/_INBOX[\w/]+/.exec(properties)?.[0] ?? "", "closed");
  equal(await result(), "done: closed");
});

test("an MQTT 3 client answers with its acknowledgement, so at QoS 0 it only observes", async (t) => {
  const { server, result, log, manager } = await requested(t, MQTT, { denyExports: ["$JS.API.>"] });
  const [observer, client] = [
    await Mqtt.connect(server, { id: "a" }),
    await Mqtt.connect(server, { id: "b" }),
  ];
  await observer.subscribe("commands/pump/#", 0);
  await logged(log, /cannot answer at QoS 0/);
  await client.subscribe("commands/pump/#", 1);
  const { id } = await client.message();
  deepEqual([await observer.payloads(), queueOf(server)?.msgs], [["close"], 1]);
  client.ack(PUBACK, id);
  equal(await result(), "done: ");
  equal((await manager.results("a"))[0]?.ack_only, true);
  deepEqual(
    log.filter((line) => /^warn.*\$JS\.API/.test(line)),
    [],
  );
});

test("a program in an importing account answers a request", async (t) => {
  const accounts = {
    LINK: { exports: [{ stream: "commands.>" }] },
    APP: { imports: [{ stream: { account: "LINK", subject: "commands.>" } }] },
  };
  const { server, result } = await requested(t, { accounts }, { account: "LINK" });
  server.subscribe(VALVE, (m) => void m.respond("closed"), { account: "APP" });
  equal(await result(), "done: closed");
});

test("a program behind a further server gets a request again after it has ended", async (t) => {
  const { server, result } = await requested(t, { leafnodes: { host: "127.0.0.1", port: -1 } });
  const { server: below } = await start(t, { leafnodes: { remotes: [{ url: server.leafUrl }] } });
  const crashing = await below.connect();
  crashing.subscribe(VALVE, { callback: () => void crashing.close() });
  await crashing.closed();
  await until(
    "the end of its interest",
    () => server.inner.engine.accounts.get("$G")?.sublist.match(VALVE as never, []).length === 1,
  );
  below.subscribe(VALVE, (m) => void m.respond("closed"));
  equal(await result(), "done: closed");
});

test("the answer of a program that has reconnected counts, and one on a guessed subject does not", async (t) => {
  const { server, result } = await requested(t);
  const nc = await server.connect();
  const reply = await new Promise<string>(
    (resolve) => void nc.subscribe(VALVE, { callback: (_, m) => resolve(m.reply ?? "") }),
  );
  await nc.close();
  server.publish(`${reply}x`, "forged");
  server.publish(reply, "closed");
  equal(await result(), "done: closed");
});

for (const [what, pings, repeats] of [
  ["drains", 2, 0],
  ["only flushes", 1, 1],
] as const) {
  test(`a plain command that crosses the UNSUB of a client that ${what} is repeated ${repeats} times`, async (t) => {
    const { hub, device } = await fleetHub(t);
    hub.publish(VALVE, "close");
    const { server } = await device();
    const peer = dialPlain(t, Number(new URL(server.clientUrl).port));
    peer.send(`CONNECT {"verbose":false}\r\nSUB ${VALVE} 1\r\n`);
    const pongs = "PONG\r\n".repeat(
      (await peer.until(/close\r\nPING\r\n/)).split("PING").length - 1,
    );
    peer.send(`UNSUB 1\r\nPING\r\n${pongs}${"PING\r\n".repeat(pings - 1)}END\r\n`);
    await peer.end();
    let got = 0;
    server.subscribe(VALVE, () => got++);
    await queueHas(server, 0, 1);
    equal(got, repeats);
  });
}

test("a handler that throws has failed, and its error stays unhandled", () => {
  const outcomes: unknown[] = [];
  try {
    runWatched(JSON.parse, "{", {
      count: 1,
      run: (handler) => handler(),
      done: (outcome) => outcomes.push(outcome),
    });
  } catch (error) {
    outcomes.push(error instanceof SyntaxError);
  }
  deepEqual(outcomes, ["failed", true]);
});

test("a stop confirms the command whose handler has called it, but no other unfinished one", async (t) => {
  const [{ hub, device }, storeDir] = [await fleetHub(t), directory()];
  for (const subject of [VALVE, "commands.pump.restart"]) hub.publish(subject, "now");
  const { server } = await device({ storeDir });
  await new Promise((resolve) => {
    const restart = () =>
      server
        .flush()
        .then(() => server.stop())
        .then(resolve);
    server.subscribe("commands.pump.>", (m): unknown =>
      m.subject === VALVE ? new Promise(() => {}) : restart(),
    );
  });
  const queue = queueOf((await device({ storeDir })).server);
  deepEqual([queue?.msgs, queue?.delivered], [1, 1]);
});

test("a lazy query that a handler returns runs once", async (t) => {
  const { hub, device } = await fleetHub(t);
  hub.publish(VALVE, "close");
  const { server } = await device();
  let runs = 0;
  // oxlint-disable-next-line unicorn/no-thenable -- It stands for a query builder.
  const query = { then: (resolve: (rows: number) => void) => resolve(++runs) };
  server.subscribe(VALVE, (): unknown => query);
  await queueHas(server, 0, 1);
  equal(runs, 1);
});

test("a client without echo gets its own command through the hub", async (t) => {
  const { server } = await (await fleetHub(t)).device();
  await server.ready({ links: true });
  const nc = await server.connect({ noEcho: true });
  const sub = nc.subscribe(VALVE);
  await nc.flush();
  nc.publish(VALVE, "close");
  await queueHas(server, 0, 1);
  equal(sub.getReceived(), 1);
});

test("two members of a site's cluster that are the same device warn of each other", async (t) => {
  const { device } = await fleetHub(t);
  const [port = 0] = await reservePorts(1);
  const cluster = { name: "site", host: "127.0.0.1" };
  const { log } = await device({ serverName: "a", cluster: { ...cluster, port } });
  await device({
    serverName: "b",
    cluster: { ...cluster, port: -1, routes: [`nats://127.0.0.1:${port}`] },
  });
  ok((await logged(log, /each command twice.*member b/)).startsWith("warn"));
});
