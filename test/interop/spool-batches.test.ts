/** `spool { batch: true }` below real servers. Each test reads back what the stream has stored. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { jetstream } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { directory } from "../../src/testing/servers/directory.ts";
import { drained, Inbox, numbers, Site, spoolOf } from "../unit/server/spool/site.ts";
import { KILLS, haproxy, startFleet } from "./fleet-cluster.ts";
import { natsServer, natsServer210, ServerUnderTest, skipWithout, until } from "./servers.ts";

const skip = skipWithout(natsServer);
const BATCH = { batch: true };
const FAST = { allow_batched: true };

interface Info {
  state?: { messages: number };
  cluster?: { leader?: string };
}

/** Repeats a request until the stream has a leader. */
function api(nc: NatsConnection, verb: string, body?: object): Promise<Info> {
  return until(`an answer to ${verb}`, async () => {
    const request = nc.request(`$JS.API.STREAM.${verb}`, body && JSON.stringify(body));
    const info = (await request.catch(() => null))?.json<Info>();
    return info?.state ? info : null;
  });
}

async function startHub(t: TestContext, stream: object, kind = natsServer, limits = "") {
  const config = `listen: "127.0.0.1:-1", leafnodes { listen: "127.0.0.1:-1" }, jetstream { domain: hub, store_dir: js\n${limits} }`;
  const hub = await ServerUnderTest.start(t, kind, config);
  const nc = await connect({ port: await hub.clientPort() });
  t.after(() => nc.close());
  await api(nc, "CREATE.T", { name: "T", subjects: ["t.>"], ...stream });
  return { nc, port: await hub.leafPort() };
}

async function stored(nc: NatsConnection, stream = "T"): Promise<string[]> {
  const bodies = [];
  const create = () => jetstream(nc, { timeout: 60_000 }).consumers.get(stream);
  // A nats-server cluster may not answer this request just after a member's restart.
  const consumer = await create().catch(create);
  for await (const message of await consumer.consume({ max_messages: 5000 })) {
    bodies.push(message.string());
    if (message.info.pending === 0) break;
  }
  return bodies;
}

/** Sends the backlog, and returns what `/linkz` then shows of batches. */
async function replay(site: Site, left = 0): Promise<{ confirmed: number; problem?: string }> {
  await site.up();
  await drained(site.server, left);
  const linkz = JSON.parse(await (await fetch(`${site.server.monitoringUrl}/linkz`)).text());
  return linkz.remotes[0].spool.batches;
}

test(
  "a backlog in batches is stored in order, and a subscriber gets it once",
  { skip },
  async (t) => {
    const { nc, port } = await startHub(t, FAST);
    const inbox = await Inbox.open(nc, "t.a");
    const site = await Site.start(t, port, BATCH);
    await site.publish("t.a", numbers(1, 10_000));
    ok((await replay(site)).confirmed > 5000);
    deepEqual(await stored(nc), numbers(1, 10_000));
    deepEqual(await inbox.bodies(10_000), numbers(1, 10_000));
  },
);

for (const [name, kind, cause] of [
  ["a stream without the flag", natsServer, /10205.*--allow-fast/],
  ["nats-server 2.10", natsServer210, /answers each message/],
] as const) {
  test(`${name} gets the backlog in order, one by one`, { skip: skipWithout(kind) }, async (t) => {
    const { nc, port } = await startHub(t, {}, kind);
    const site = await Site.start(t, port, BATCH);
    await site.publish("t.a", numbers(1, 2000));
    match((await replay(site)).problem ?? "", cause);
    deepEqual(await stored(nc), numbers(1, 2000));
    equal(spoolOf(site.server).refused, 0);
  });
}

for (const confirm of ["auto", "stream"]) {
  test(`two streams each keep their order, with confirm: ${confirm}`, { skip }, async (t) => {
    const { nc, port } = await startHub(t, { ...FAST, subjects: ["t.a"] });
    await api(nc, "CREATE.U", { ...FAST, name: "U", subjects: ["t.b"] });
    const site = await Site.start(t, port, { ...BATCH, confirm });
    const all = numbers(1, 2000);
    for (const body of all)
      for (const subject of ["t.a", "t.b"]) site.server.publish(subject, body);
    await site.server.flush();
    match((await replay(site)).problem ?? "", /only to stream "T"/);
    deepEqual([await stored(nc), await stored(nc, "U")], [all, all]);
    equal(spoolOf(site.server).resent, 0);
  });
}

test("messages that the stream refuses do not reorder the others", { skip }, async (t) => {
  const { nc, port } = await startHub(t, { ...FAST, max_msg_size: 500 });
  const site = await Site.start(t, port, BATCH);
  await site.publish("t.a", [...numbers(1, 1000), "x".repeat(600), ...numbers(1001, 2000)]);
  site.server.publish("t.a", "0", { headers: { "Nats-TTL": "1m" } });
  await site.publish("t.a", numbers(2001, 4000));
  await replay(site, 2);
  deepEqual(await stored(nc), numbers(1, 4000));
});

test(
  "more devices than the stream has open batches store their readings once and in order",
  { skip },
  async (t) => {
    const limits = "limits { batch { max_inflight_per_stream: 2 } }";
    const { nc, port } = await startHub(t, FAST, natsServer, limits);
    const sites = [];
    for (let i = 0; i < 20; i++) {
      const site = await Site.start(t, port);
      await site.server.stop();
      // The rate keeps each batch open for two seconds.
      await site.run({
        ...site.options({ ...BATCH, rate: 200, dir: directory() }),
        serverName: `d${i}`,
      });
      await site.publish(`t.${i}`, numbers(500 * i + 1, 500 * i + 500));
      sites.push(site);
    }
    const results = await Promise.all(sites.map((site) => replay(site)));
    ok(results.some(({ problem }) => problem?.includes("10211")));
    const deviceOf = (body: string): number => Math.ceil(Number(body) / 500);
    deepEqual(
      (await stored(nc)).toSorted((a, b) => deviceOf(a) - deviceOf(b)),
      numbers(1, 10_000),
    );
  },
);

test(
  "a batch with repeated IDs is confirmed, and no message is sent twice",
  { skip },
  async (t) => {
    const { nc, port } = await startHub(t, FAST);
    const inbox = await Inbox.open(nc, "t.a");
    const site = await Site.start(t, port, BATCH);
    const bodies = [...numbers(1000, 1999), ...numbers(1000, 1999)];
    for (const id of bodies) site.server.publish("t.a", id, { headers: { "Nats-Msg-Id": id } });
    await site.server.flush();
    ok((await replay(site)).confirmed > 0);
    deepEqual([await stored(nc), await inbox.bodies(2000)], [numbers(1000, 1999), bodies]);
  },
);

test("a site takes over a machine's backlog, and sends it in batches", { skip }, async (t) => {
  const { nc, port } = await startHub(t, FAST);
  const site = await Site.start(t, port);
  await site.server.stop();
  const options = site.options({ ...BATCH, confirm: "stream" });
  await site.run({ ...options, serverName: "site", leafnodes: { ...options.leafnodes, port: -1 } });
  await site.up();
  const machine = await Site.start(t, Number(new URL(site.server.leafUrl).port), BATCH);
  await machine.publish("t.a", ["1"]);
  await replay(machine);
  await drained(site.server);
  await Promise.all([site.down(), machine.down()]);
  await machine.publish("t.a", numbers(2, 1000));
  equal((await replay(machine)).confirmed, 0);
  equal(spoolOf(site.server).msgs, 999);
  ok((await replay(site)).confirmed > 900);
  deepEqual(await stored(nc), numbers(1, 1000));
});

test(
  "under a fleet's permissions, batches keep the order through kills of the leader",
  { skip: skipWithout(natsServer, haproxy) },
  async (t) => {
    const dir = directory();
    const { members, leaves, office } = await startFleet(t, dir);
    const subjects = ["telemetry.pump-1.>"];
    await api(office, "CREATE.T", {
      ...FAST,
      name: "T",
      subjects,
      num_replicas: 3,
      duplicate_window: 3600e9,
    });
    const site = await Site.start(t, leaves);
    await site.server.stop();
    const spool = { ...BATCH, subjects, confirm: "stream", rate: 5000 };
    await site.run(site.options(spool, "", { credentials: `${dir}/pump-1.creds` }));
    const rounds = Math.ceil(KILLS / 2);
    for (let round = 0; round < rounds; round++) {
      const leader = await until(
        "a leader",
        async () => (await api(office, "INFO.T")).cluster?.leader ?? null,
      );
      await site.publish("telemetry.pump-1.a", numbers(10_000 * round + 1, 10_000 * (round + 1)));
      await site.up();
      await until("some progress", () => spoolOf(site.server).msgs < 8000);
      if (round === 0) ok(spoolOf(site.server).batches?.confirmed);
      const victim = members[Number(leader.slice(1))];
      await victim?.kill();
      await victim?.start();
      await drained(site.server);
      await site.down();
    }
    equal((await api(office, "INFO.T")).state?.messages, 10_000 * rounds);
    deepEqual(await stored(office), numbers(1, 10_000 * rounds));
  },
);
