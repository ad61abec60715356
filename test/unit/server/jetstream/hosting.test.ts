/** A server that hosts JetStream: start and stop, accounts, reload, imports and backpressure. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createInbox } from "@nats-io/transport-node";
import { startServer } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { slowTest } from "../../../support/slow.ts";
import { Operator, push, request, user } from "../operators.ts";
import { dialPlain, start } from "../peers.ts";
import { Client, monitor, numbers } from "./client.ts";
import { PATIENT, until } from "../../../support/until.ts";

const login = (name: string) => ({ user: name, pass: "p" });
const account = (name: string, more: object = {}) => ({
  users: [{ user: name, password: "p" }],
  ...more,
});

test("without a store_dir, a program's server keeps file streams in memory", async (t) => {
  const { server } = await start(t, { jetstream: true, httpPort: -1 });
  const client = await Client.of(t, server);
  assert.equal(client.nc.info?.jetstream, true);
  await client.stream("S", { storage: "file" });
  await client.fill("S", 1, 3);
  assert.deepEqual(await client.texts("S"), numbers(1, 3));
  assert.equal((await monitor(server, "/jsz")).json.config.store_dir, undefined);
});

test("a store_dir keeps streams and consumers across a restart, and admits one server", async (t) => {
  const options = { jetstream: { storeDir: directory() } };
  const first = (await start(t, options)).server;
  const before = await Client.of(t, first);
  await before.stream("S");
  await before.consumer("S", "C");
  await before.fill("S", 1, 3);
  const [one] = await before.pull("S", "C", 1);
  await before.nc.request(one?.reply ?? "", "", PATIENT);
  await assert.rejects(startServer(options), { code: "STORE_FAILED" });
  await first.stop();
  assert.deepEqual(readdirSync(options.jetstream.storeDir), ["jetstream"]);

  const { server, log } = await start(t, options);
  const after = await Client.of(t, server);
  assert.deepEqual(
    (await after.pull("S", "C", 2)).map((m) => m.string()),
    ["2", "3"],
  );
  assert.ok(log.some((line) => line.includes("Restored 3 messages for stream '$G > S'")));
});

test("a store_dir that is a file stops the start and frees the port", async () => {
  const storeDir = join(directory(), "file");
  writeFileSync(storeDir, "");
  await assert.rejects(startServer({ jetstream: { storeDir } }), {
    code: "STORE_FAILED",
    message: /^Can't start JetStream: /,
  });
});

test("only accounts with jetstream have it, each within its own limits", async (t) => {
  const accounts = { A: account("a", { jetstream: { maxStreams: 1 } }), B: account("b") };
  const { server } = await start(t, { jetstream: true, accounts });
  const [a, b] = [await Client.of(t, server, login("a")), await Client.of(t, server, login("b"))];
  await a.stream("S");
  assert.equal(await a.code("STREAM.CREATE.T", { name: "T" }), 10_027);
  assert.equal(await b.code("STREAM.INFO.S"), 10_039);
  await assert.rejects(a.call("CONSUMER.MSG.NEXT.S.missing"), /no responders/i);
  await assert.rejects(a.call("DIRECT.GET.S"), /no responders/i);
});

test("a reload switches JetStream for the server and for an account, and keeps the files", async (t) => {
  const storeDir = directory();
  const options = (enabled: boolean, jetstream: boolean) => ({
    jetstream: { enabled, storeDir, domain: "d" },
    accounts: { A: account("a", { jetstream }) },
  });
  const { server } = await start(t, options(false, true));
  const client = (await Client.of(t, server, login("a"))).via("$JS.d.API");
  await assert.rejects(client.call("INFO"), /no responders/i);
  await server.reload(options(true, true));
  await client.stream("S");
  await client.fill("S", 1, 2);
  await server.reload(options(true, false));
  assert.equal(await client.code("STREAM.INFO.S"), 10_039);
  await assert.rejects(client.put("S", "lost"), /no responders/i);
  await server.reload(options(true, true));
  await client.fill("S", 3, 3);
  await server.reload(options(false, true));
  await assert.rejects(client.call("INFO"), /no responders/i);
  await server.reload(options(true, true));
  assert.deepEqual(await client.texts("S"), numbers(1, 3));
});

test("a reload cannot add JetStream to a server with routes or gateways", async (t) => {
  const listener = { name: "c", host: "127.0.0.1", port: -1 };
  for (const options of [{ cluster: listener }, { gateway: listener }]) {
    const { server } = await start(t, options);
    await assert.rejects(server.reload({ ...options, jetstream: true }), /domain: edge/);
  }
});

test("a reload raises the server's limits at once", async (t) => {
  const { server } = await start(t, { jetstream: { maxMemoryStore: 1000 } });
  const client = await Client.of(t, server);
  const config = { name: "S", storage: "memory", max_bytes: 1500 };
  assert.equal(await client.code("STREAM.CREATE.S", config), 10_028);
  await server.reload({ jetstream: { maxMemoryStore: 2000 } });
  assert.equal(await client.code("STREAM.CREATE.S", config), 0);
});

test("an account's token grants, changes and ends its JetStream", async (t) => {
  const operator = new Operator();
  const key = operator.account();
  const { server } = await operator.startFull(t, directory(), { jetstream: true });
  const system = await user(t, server, operator.system);
  const grant = (limits: object) =>
    push(system, operator.token(key, { limits: { conn: -1, subs: -1, payload: -1, ...limits } }));
  await grant({});
  const peer = await user(t, server, key);
  const create = async (name: string, storage = "file") => {
    const body = JSON.stringify({ name, storage });
    return JSON.parse(await request(peer, `$JS.API.STREAM.CREATE.${name}`, body)).error?.err_code;
  };
  assert.equal(await create("S"), 10_039);
  await grant({ disk_storage: 10_000, streams: 2 });
  assert.deepEqual([await create("S"), await create("M", "memory")], [undefined, 10_028]);
  await grant({ tiered_limits: { R1: { disk_storage: -1, streams: 1 } } });
  assert.equal(await create("T"), 10_027);
  const info = JSON.parse(await request(peer, "$JS.API.INFO", ""));
  assert.equal(info.tiers.R1.limits.max_ack_pending, -1);
  await grant({ tiered_limits: { R3: { disk_storage: -1 } } });
  assert.equal(await create("T"), 10_120);
  await grant({});
  assert.equal(await create("T"), 10_039);
});

test("an operator's account with stored streams is recovered before anybody connects", async (t) => {
  const operator = new Operator();
  const key = operator.account({ limits: { conn: -1, subs: -1, payload: -1, disk_storage: -1 } });
  const options = { jetstream: { storeDir: directory() }, httpPort: -1 };
  const first = (await operator.start(t, options)).server;
  await request(await user(t, first, key), "$JS.API.STREAM.CREATE.S", '{"name":"S"}');
  await first.stop();
  const { server } = await operator.start(t, options);
  assert.equal((await monitor(server, "/jsz")).json.streams, 1);
});

test("/healthz fails while a file has the place of the streams' folder", async (t) => {
  const storeDir = directory();
  mkdirSync(join(storeDir, "jetstream/frond.store"), { recursive: true });
  writeFileSync(join(storeDir, "jetstream/frond.store/streams"), "");
  const { server } = await start(t, { jetstream: { storeDir }, httpPort: -1 });
  assert.equal((await monitor(server, "/healthz")).status, 503);
});

test("an expired account is unhealthy only when /healthz is asked for it", async (t) => {
  const operator = new Operator();
  const key = operator.account({ limits: { conn: -1, subs: -1, payload: -1, disk_storage: -1 } });
  const options = { jetstream: { storeDir: directory() }, httpPort: -1 };
  const { server } = await operator.start(t, options);
  await request(await user(t, server, key), "$JS.API.STREAM.CREATE.S", '{"name":"S"}');
  const accounts = server.inner.authentication.operator?.accounts;
  assert.ok(accounts !== undefined);
  t.mock.method(accounts, "isExpired", () => true);
  assert.equal((await monitor(server, "/healthz")).status, 200);
  const { status, json } = await monitor(server, `/healthz?account=${key.public}`);
  assert.deepEqual([status, json.error], [503, `JetStream account '${key.public}' is expired`]);
});

test("a reload that switches JetStream is announced by STATSZ", async (t) => {
  const options = { systemAccount: "SYS", accounts: { SYS: account("sys") } };
  const { server } = await start(t, options);
  const { nc } = await Client.of(t, server, login("sys"));
  const flags: unknown[] = [];
  nc.subscribe("$SYS.SERVER.*.STATSZ", {
    callback: (_, message) => void flags.push(JSON.parse(message.string()).server.jetstream),
  });
  await nc.flush();
  await server.reload({ ...options, jetstream: true });
  await server.inner.slices.caughtUp();
  await nc.flush();
  assert.equal(flags.at(-1), true);
});

const SHARED = {
  A: account("a", {
    jetstream: true,
    exports: [
      { service: "$JS.API.>", responseType: "stream" },
      { service: "$JS.ACK.>" },
      { service: "$JS.FC.>" },
      { service: "orders.>" },
      { stream: "out.>" },
    ],
  }),
  B: account("b", {
    jetstream: true,
    imports: [
      { service: { account: "A", subject: "$JS.API.>" }, to: "A.API.>" },
      { service: { account: "A", subject: "$JS.ACK.>" } },
      { service: { account: "A", subject: "$JS.FC.>" } },
      { service: { account: "A", subject: "orders.>" } },
      { stream: { account: "A", subject: "out.>" } },
    ],
  }),
};

test("another account publishes, pulls, acknowledges, mirrors and captures through imports", async (t) => {
  const { server } = await start(t, { jetstream: true, accounts: SHARED });
  const [a, b] = [await Client.of(t, server, login("a")), await Client.of(t, server, login("b"))];
  const imported = b.via("A.API");
  await imported.stream("S", { subjects: ["orders.>"] });
  assert.deepEqual(await b.put("orders.new", "1"), { stream: "S", seq: 1 });
  assert.equal((await a.get("S", 1)).header, "");
  await imported.consumer("S", "C");
  const [pulled] = await imported.pull("S", "C", 1);
  assert.equal(pulled?.subject, "orders.new");
  await b.nc.request(pulled.reply ?? "", "", PATIENT);
  assert.equal((await a.ok("CONSUMER.INFO.S.C"))["num_ack_pending"], 0);

  await b.stream("M", { mirror: { name: "S", external: { api: "A.API", deliver: "out" } } });
  await b.holds("M", 1);
  assert.deepEqual(await b.get("M", 1), await a.get("S", 1));

  await b.stream("E", { subjects: ["out.events"] });
  a.nc.publish("out.events", "seen");
  await b.holds("E", 1);
});

test("a pull through an import takes no message after its requester has left", async (t) => {
  const { server } = await start(t, { jetstream: true, accounts: SHARED });
  const [a, b] = [await Client.of(t, server, login("a")), await Client.of(t, server, login("b"))];
  await a.stream("S");
  await a.consumer("S", "C", { ack_policy: "none" });
  const inbox = b.nc.subscribe(createInbox());
  b.nc.publish("A.API.CONSUMER.MSG.NEXT.S.C", "5", { reply: inbox.getSubject() });
  await b.nc.flush();
  assert.equal((await a.ok("CONSUMER.INFO.S.C"))["num_waiting"], 1);
  await inbox.drain();
  await a.fill("S", 1, 3);
  assert.equal((await a.ok("CONSUMER.INFO.S.C"))["num_pending"], 3);
});

test("every kind of receiver of a delivery sees the stored subject", async (t) => {
  const { server } = await start(t, { jetstream: true });
  const [one, two] = [await Client.of(t, server), await Client.of(t, server)];
  await one.stream("S", { subjects: ["s.*"] });
  const large = "x".repeat(100_000);
  const subscriptions = [
    one.nc.subscribe("to"),
    two.nc.subscribe("*"),
    two.nc.subscribe("to", { queue: "q" }),
  ];
  await two.nc.flush();
  await one.consumer("S", "C", { deliver_subject: "to" });
  await one.put("s.small", "1", { Colour: "red" });
  await one.put("s.large", large);
  for (const subscription of subscriptions) {
    const seen = [];
    for await (const m of subscription) {
      assert.match(m.reply ?? "", /^\$JS\.ACK\.S\.C(\.\d+){5}$/);
      if (seen.push([m.subject, m.headers?.get("Colour"), m.string()]) === 2) break;
    }
    assert.deepEqual(seen, [
      ["s.small", "red", "1"],
      ["s.large", undefined, large],
    ]);
  }
});

test("a republished message is not an API request", async (t) => {
  const { server } = await start(t, { jetstream: true });
  const client = await Client.of(t, server);
  await client.stream("KEPT");
  await client.put("KEPT", "1");
  await client.call("STREAM.CREATE.R", {
    name: "R",
    republish: { src: "R", dest: "$JS.API.STREAM.PURGE.KEPT" },
  });
  client.nc.publish("R");
  await client.nc.flush();
  assert.equal((await client.state("KEPT")).messages, 1);
});

test("a stream reports to a trace, and stores nothing that would be traced again", async (t) => {
  const { server } = await start(t, { jetstream: true });
  const client = await Client.of(t, server);
  await client.stream("S");
  const dest = createInbox();
  const traces = client.nc.subscribe(dest, { max: 1 });
  const peer = dialPlain(t, server.inner.clientPort);
  const block = `NATS/1.0\r\nNats-Trace-Dest: ${dest}\r\nNats-Trace-Only: true\r\n\r\n`;
  await client.nc.flush();
  peer.send(`CONNECT {"headers":true}\r\nHPUB S ${block.length} ${block.length}\r\n${block}\r\n`);
  for await (const trace of traces)
    assert.match(trace.string(), /"type":"js","ts":"[^"]+","stream":"S","subject":"S"\}/);
  assert.equal((await client.state("S")).messages, 0);
  await client.put("S", "1", { "Nats-Trace-Dest": dest });
  assert.match((await client.get("S", 1)).header ?? "", /Nats-Trace-Dest: trace disabled/);
});

test("a trace shows a missing consumer and the members of a batch", async (t) => {
  const { server } = await start(t, { jetstream: true });
  const client = await Client.of(t, server);
  await client.stream("S", { retention: "interest" });
  const dest = createInbox();
  const traces = client.nc.subscribe(dest, { max: 2 });
  await client.put("S", "1", { "Nats-Trace-Dest": dest });
  await client.put("S", "2", { "Nats-Trace-Dest": dest, "Nats-Batch-Id": "b" });
  const steps = [];
  for await (const trace of traces) {
    const { nointerest, error } = JSON.parse(trace.string()).events.at(-1);
    steps.push([nointerest, error]);
  }
  assert.deepEqual(steps, [
    [true, undefined],
    [undefined, "atomic publish is disabled"],
  ]);
});

slowTest(
  "a pull for more than max_pending waits for its reader instead of closing it",
  async (t) => {
    const { server } = await start(t, { jetstream: true, maxPending: 200_000, maxPayload: 50_000 });
    const client = await Client.of(t, server);
    await client.stream("S");
    await client.consumer("S", "C");
    const payload = "x".repeat(20_000);
    await Promise.all(numbers(1, 400).map(() => client.put("S", payload)));
    const peer = dialPlain(t, server.inner.clientPort);
    peer.send(
      'CONNECT {"verbose":false}\r\nSUB in 1\r\nPUB $JS.API.CONSUMER.MSG.NEXT.S.C in 3\r\n400\r\n',
    );
    await until(
      "the last message",
      () => peer.closed || peer.received.length > 400 * payload.length,
    );
    assert.equal(peer.closed, false);
  },
);
