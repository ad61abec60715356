/** A spool below a real nats-server. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { join, resolve } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { FaultProxy, Random } from "../../src/testing/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { CASES, type Hub, HUB_CONFIG, liftedDenial } from "../unit/runtime/spool/against-hub.ts";
import { NATS_SERVER_CASES, STREAM_CASES } from "../unit/runtime/spool/against-streams.ts";
import { drained, Inbox, numbers, Site, spoolOf } from "../unit/server/spool/site.ts";
import { Device } from "./mqtt/clients.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";
import { reservePorts } from "../support/ports.ts";
import { FIRST_SEED, scaled } from "../support/seeds.ts";

const random = new Random(FIRST_SEED);
const skip = skipWithout(natsServer);
const SOAK_SECONDS = scaled(8);

async function startHub(t: TestContext, more = "", base = HUB_CONFIG): Promise<Hub> {
  const config = `listen: "127.0.0.1:-1"\n${base}\n${more}`;
  const hub = await ServerUnderTest.start(t, natsServer, config);
  const nc = await connect({ port: await hub.clientPort(), user: "app", pass: "p" });
  t.after(() => nc.close());
  const reload: Hub["reload"] = async (edit) => {
    writeFileSync(resolve(hub.dir, hub.child.spawnargs.at(-1) ?? ""), edit(config));
    hub.child.kill("SIGHUP");
    await hub.said(/Reloaded server configuration/);
  };
  return { leafPort: await hub.leafPort(), nc, reload };
}

for (const [name, run] of Object.entries(CASES)) {
  test(`below nats-server: ${name}`, { skip }, async (t) => run(t, await startHub(t)));
}

for (const [name, run] of Object.entries({ ...STREAM_CASES, ...NATS_SERVER_CASES })) {
  test(`below nats-server: ${name}`, { skip }, (t) => run(t, (config) => startHub(t, "", config)));
}

test(
  "below nats-server, denied messages are sent after the denial is lifted",
  { skip },
  async (t) => liftedDenial(t, await startHub(t)),
);

test("below nats-server, a replay waits for the stream's queue", { skip }, async (t) => {
  const count = 30_000;
  // The queue holds a little more than the spool may send without acknowledgements.
  const hub = await startHub(t, 'jetstream { store_dir: "js", max_buffered_msgs: 10000 }');
  const api = async (subject: string, body = "") =>
    JSON.parse((await hub.nc.request(`$JS.API.${subject}`, body, { timeout: 60_000 })).string());
  await api("STREAM.CREATE.T", JSON.stringify({ name: "T", subjects: ["t.>"] }));
  const inbox = await Inbox.open(hub.nc, "t.seen");
  const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
  await site.publish("t.seen", numbers(1, 5000));
  await site.publish("t.a", numbers(5001, count));
  await site.up();
  await drained(site.server);
  // The stream acknowledges this message after all earlier ones.
  equal(
    JSON.parse((await hub.nc.request("t.end", "", { timeout: 60_000 })).string()).seq,
    count + 1,
  );
  deepEqual(await inbox.bodies(5000), numbers(1, 5000), "a subscriber sees no repeat");
  equal(spoolOf(site.server).refused, 0);
});

test(
  "below nats-server, a replay waits for a subscriber that does not read",
  { skip },
  async (t) => {
    const config = HUB_CONFIG.replace(
      "max_payload: 1000",
      'max_pending: 6MB, write_deadline: "2m"',
    );
    const hub = await startHub(t, "", config);
    const reader = createConnection(hub.nc.info?.port ?? 0, "127.0.0.1");
    t.after(() => reader.destroy());
    reader.write('CONNECT {"user":"app","pass":"p","verbose":false}\r\nSUB t.a 1\r\n');
    const requests = await Inbox.open(hub.nc, "$SYS.REQ.ACCOUNT.PING.CONNZ");
    const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
    await site.publish(
      "t.a",
      Array.from({ length: 300 }, () => "x".repeat(100_000)),
    );
    await site.up();
    // The later requests are those of a spool that has stopped sending.
    await requests.bodies(6);
    let bytes = 0;
    reader.on("data", (chunk) => (bytes += chunk.length));
    await until(
      () => `all messages, not ${bytes} bytes`,
      () => bytes > 30_000_000,
    );
  },
);

for (const [field, config] of Object.entries({
  server_name: "server_name: centre",
  cluster: 'cluster { name: centre, listen: "127.0.0.1:-1" }',
})) {
  test(`a replay's CONNZ request selects only the hub, by ${field}`, { skip }, async (t) => {
    const hub = await startHub(t, config, 'leafnodes { listen: "127.0.0.1:-1" }');
    hub.nc.subscribe("t.a", { callback() {} });
    const requests = await Inbox.open(hub.nc, "$SYS.REQ.ACCOUNT.PING.CONNZ");
    const site = await Site.start(t, hub.leafPort);
    await site.publish("t.a", Array<string>(80).fill("x".repeat(100_000)));
    await site.up();
    const [body = ""] = await requests.bodies(1);
    // Without this filter, every leaf node of the account answers over its own link.
    const filter = Object.entries(JSON.parse(body)).filter(([key]) =>
      ["server_name", "cluster", "exact_match"].includes(key),
    );
    deepEqual(Object.fromEntries(filter), { [field]: "centre", exact_match: true });
  });
}

for (const [name, hubSide, leafSide] of [
  ["a Frond hub replays to a nats-server leaf", "frond", "nats"],
  ["a Frond remote with hub: true replays to nats-server", "nats", "frond"],
] as const) {
  test(`${name} at the speed of its subscriber`, { skip }, async (t) => {
    const spool = `subjects: ["t.>"], dir: ${JSON.stringify(directory())}`;
    const limits = 'max_pending: 8MB, write_deadline: "2m"';
    const listens = `leafnodes { listen: "127.0.0.1:-1", spools: [{ name: device, ${spool} }] }`;
    const start = (side: string, more: string): Promise<ServerUnderTest> =>
      ServerUnderTest.start(
        t,
        side === "nats" ? natsServer : frondServer,
        `listen: "127.0.0.1:-1"\n${more}`,
      );
    const isFromHub = hubSide === "frond";
    const hub = await start(
      hubSide,
      isFromHub ? listens : `${limits}\nleafnodes { listen: "127.0.0.1:-1" }`,
    );
    const remote = `url: "nats://127.0.0.1:${await hub.leafPort()}"`;
    const dials = isFromHub
      ? `${limits}\nleafnodes { remotes: [{ ${remote} }] }`
      : `leafnodes { remotes: [{ ${remote}, hub: true, spool { ${spool} } }] }`;
    const leaf = await start(leafSide, `server_name: device\n${dials}`);
    const [from, to] = isFromHub ? [hub, leaf] : [leaf, hub];
    const publisher = await connect({ port: await from.clientPort() });
    const watcher = await connect({ port: await to.clientPort() });
    t.after(() => Promise.all([publisher.close(), watcher.close()]));
    for (let i = 0; i < 300; i++) publisher.publish("t.a", "x".repeat(100_000));
    await publisher.flush();
    const requests = await Inbox.open(watcher, "$SYS.REQ.ACCOUNT.PING.CONNZ");
    const reader = createConnection(await to.clientPort(), "127.0.0.1");
    t.after(() => reader.destroy());
    reader.write('CONNECT {"verbose":false}\r\nSUB t.a 1\r\n');
    await requests.bodies(6);
    let bytes = 0;
    reader.on("data", (chunk) => (bytes += chunk.length));
    await until(
      () => `all messages, not ${bytes} bytes`,
      () => bytes > 30_000_000,
    );
  });
}

test(
  "below a 2.10 cluster, refused messages are stored once the stream has room",
  { skip: skipWithout(natsServer210) },
  async (t) => {
    const ports = await reservePorts(2);
    const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
    const members = await Promise.all(
      ports.map((port) =>
        ServerUnderTest.start(
          t,
          natsServer210,
          `listen: "127.0.0.1:-1", server_name: m${port}, jetstream { store_dir: "js" }
        cluster { name: hub, listen: "127.0.0.1:${port}", routes: ${routes} }
        leafnodes { listen: "127.0.0.1:-1", no_advertise: true }`,
        ),
      ),
    );
    const hub = members[0] as ServerUnderTest;
    const nc = await connect({ port: await hub.clientPort() });
    t.after(() => nc.close());
    const stream = {
      name: "T",
      subjects: ["t.>"],
      num_replicas: 2,
      retention: "workqueue",
      discard: "new",
    };
    /** Repeats a request until the cluster has a leader for it. Returns the stream's state. */
    const api = (subject: string, body?: object) =>
      until(`an answer to ${subject}`, async () => {
        const request = nc.request(`$JS.API.STREAM.${subject}.T`, body && JSON.stringify(body));
        return (
          (await request.catch(() => null))?.json<{ state?: { messages: number } }>().state ?? null
        );
      });
    await api("CREATE", { ...stream, max_msgs: 10 });
    const site = await Site.start(t, await hub.leafPort());
    await site.publish("t.a", numbers(1, 100));
    await site.up();
    await until(
      () => "a refusal",
      () => spoolOf(site.server).refused > 0,
    );
    await api("UPDATE", stream);
    await drained(site.server);
    equal((await api("INFO")).messages, 100);
  },
);

test("a nats-server without JetStream gets no requests", { skip }, async (t) => {
  const hub = await startHub(t);
  const inbox = await Inbox.open(hub.nc, ">");
  const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
  await site.publish("t.a", numbers(1, 5000));
  await site.up();
  deepEqual(await inbox.bodies(5000), numbers(1, 5000), "a subscriber to all sees nothing else");
  ok(inbox.messages.every(({ reply }) => !reply));
});

test("an MQTT subscriber of a nats-server hub gets each message once", { skip }, async (t) => {
  const config = `listen: "127.0.0.1:-1", server_name: hub, jetstream { store_dir: "js" }
    mqtt { listen: "127.0.0.1:-1" }, leafnodes { listen: "127.0.0.1:-1" }`;
  const hub = await ServerUnderTest.start(t, natsServer, config);
  const device = await Device.connect(t, Number((await hub.said(/mqtt:\/\/.*:(\d+)/))[1]));
  await device.client.subscribeAsync("t/#");
  const site = await Site.start(t, await hub.leafPort());
  await site.publish("t.a", numbers(1, 3000));
  await site.up();
  const bodies = (await device.messages.take(3000)).map(({ payload }) => String(payload));
  deepEqual(bodies, numbers(1, 3000));
});

/** Publishes rising numbers until the connection ends, and lists those that a flush confirmed. */
async function publish(nc: NatsConnection, next: () => number, flushed: number[]): Promise<void> {
  try {
    for (;;) {
      const batch = Array.from({ length: 10 }, next);
      for (const number of batch) nc.publish(`t.${number % 3}`, String(number));
      const isFlushed = await Promise.race([nc.flush().then(() => true), nc.closed()]);
      if (isFlushed !== true) return;
      flushed.push(...batch);
      await sleep(50);
    }
  } catch {
    // The leaf node was killed.
  }
}

test("below nats-server, kills and cuts lose no flushed message", { skip }, async (t) => {
  const hub = await startHub(t, 'jetstream { store_dir: "js" }');
  const api = async (subject: string, body = "") =>
    JSON.parse((await hub.nc.request(`$JS.API.${subject}`, body, { timeout: 60_000 })).string());
  const stream = { name: "T", subjects: ["t.>"], duplicate_window: 3600e9 };
  await api("STREAM.CREATE.T", JSON.stringify(stream));
  const inbox = await Inbox.open(hub.nc, "t.>");
  const line = await FaultProxy.start({ port: hub.leafPort, delay: 20 });
  t.after(() => line.close());
  const dir = directory();
  const remote = `url: "nats://edge:p@127.0.0.1:${line.port}", reconnect_max: "200ms"`;
  writeFileSync(
    join(dir, "leaf.conf"),
    `listen: "127.0.0.1:-1", server_name: edge
    leafnodes { reconnect: "100ms", remotes: [ { ${remote}, spool { subjects: "t.>" } } ] }`,
  );
  const startLeaf = async (): Promise<[ServerUnderTest, NatsConnection]> => {
    const leaf = new ServerUnderTest(t, [...frondServer.command, "-c", "leaf.conf"], dir);
    return [leaf, await connect({ port: await leaf.clientPort(), reconnect: false })];
  };
  const flushed: number[] = [];
  let [published, kills, cuts] = [0, 0, 0];
  for (const end = Date.now() + SOAK_SECONDS * 1000; Date.now() < end; kills++) {
    const [leaf, nc] = await startLeaf();
    const publishing = publish(nc, () => ++published, flushed);
    do {
      await sleep(200 + random.next() * 1500);
      if (random.next() < 0.5) line.stall();
      await sleep(random.next() * 400);
      line.refuse(random.next() < 0.3);
      line.cut();
      cuts++;
    } while (random.next() < 0.7 && Date.now() < end);
    await sleep(random.next() * 800);
    leaf.child.kill("SIGKILL");
    await Promise.all([leaf.ended(), publishing]);
  }
  line.refuse(false);
  const [, nc] = await startLeaf();
  nc.publish("t.end", String(++published));
  await nc.flush();
  await nc.close();
  await until(
    () => "the last message",
    () => inbox.messages.at(-1)?.subject === "t.end",
  );
  const arrived = new Set((await inbox.bodies(0)).map(Number));
  const missing = flushed.filter((number) => !arrived.has(number));
  deepEqual(missing, []);
  ok(flushed.length > 0);
  const inOrder = [...arrived].toSorted((a, b) => a - b);
  deepEqual([...arrived], inOrder, "first arrivals are in order");
  let stored = 0;
  for (let tries = 0; tries < 600 && stored < arrived.size; tries++, await sleep(100)) {
    stored = (await api("STREAM.INFO.T")).state.messages;
  }
  equal(stored, arrived.size, "the stream has each message once");
  const repeats = inbox.messages.length - arrived.size;
  t.diagnostic(`${kills} kills, ${cuts} cuts, ${arrived.size} messages, ${repeats} repeats`);
});
