/** What running servers report about their links: metrics, `active_servers` and duplicate names. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { linkHealth, type LinkzReport } from "../../../../src/monitoring/index.ts";
import { startServer, type Server, type StartOptions } from "../../../../src/server/index.ts";
import { RuntimeMeter } from "../../../../src/platform/meters/runtime-meter.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { samplesOf } from "../../../support/prometheus.ts";
import { issue, saved } from "../../transports/x509.ts";
import { logged, start, until } from "../../server/peers.ts";
import { PATIENT } from "../../../support/until.ts";

const HUB = { serverName: "hub", httpPort: -1, leafnodes: { host: "127.0.0.1", port: -1 } };
const SYSTEM = {
  accounts: { SYS: { users: [{ user: "s", password: "s" }] } },
  systemAccount: "SYS",
};

const get = (server: Server, path: string) => fetch(`${server.monitoringUrl}${path}`);
const scrape = async (server: Server) => samplesOf(await (await get(server, "/metrics")).text());
const linkz = async (server: Server) => (await (await get(server, "/linkz")).json()) as LinkzReport;

function leafOf(t: TestContext, hub: Server, options: StartOptions = {}, remote = {}) {
  const leafnodes = { reconnect: 20, remotes: [{ url: hub.leafUrl, ...remote }] };
  return start(t, { serverName: "edge", httpPort: -1, leafnodes, ...options });
}

test("metrics follow a link through an outage", async (t) => {
  const { server: hub } = await start(t, HUB);
  const jetstream = { storeDir: directory() };
  const spool = { store: "memory", subjects: ["kept.>"] };
  const { server: leaf } = await leafOf(t, hub, { jetstream }, { spool });
  await until("link", () => leaf.remotes.get(1)?.state === "up");
  const nc = await leaf.connect();
  t.after(() => nc.close());
  const mirror = { name: "M", mirror: { name: "O" } };
  await nc.request(
    "$JS.API.STREAM.CREATE.O",
    JSON.stringify({ name: "O", subjects: ["o"] }),
    PATIENT,
  );
  await nc.request("$JS.API.STREAM.CREATE.M", JSON.stringify(mirror), PATIENT);
  await nc.request("o", "x", PATIENT);
  const there = await hub.connect();
  there.subscribe("ping", { callback: (_, message) => void message.respond("pong") });
  await until("a reply across the link", () =>
    nc.request("ping", "12345").then(Boolean, () => false),
  );
  const sometimes = ["sourcing_lag_messages", "link_rtt_seconds", "event_loop_delay_max_seconds"];
  await until("every metric", async () => {
    const { names } = await scrape(leaf);
    return sometimes.every((name) => names.includes(`frond_${name}`));
  });
  const up = await scrape(leaf);
  assert.equal(up.value("frond_link_up"), 1);
  assert.equal(up.value("jetstream_stream_total_messages", { stream_name: "O" }), 1);

  await there.close();
  await hub.stop();
  await until("attempts", () => (leaf.remotes.get(1)?.attempts ?? 0) > 1);
  nc.publish("kept.1", "x");
  await nc.flush();
  const down = await scrape(leaf);
  const values = ["up", "flaps_total", "spool_messages"].map((n) => down.value(`frond_link_${n}`));
  assert.deepEqual(values, [0, 1, 1]);
  assert.ok((down.value("frond_link_out_bytes_total") ?? 0) >= 5);
  const [remote] = (await linkz(leaf)).remotes;
  assert.ok(Date.parse(remote?.changed ?? "") < Date.parse(remote?.since ?? ""));
});

test("the event loop is measured from the first scrape until the server stops", async (t) => {
  const meter = new RuntimeMeter();
  t.after(() => meter.stop());
  assert.equal(meter.read().eventLoopDelay, null);
  await until("a sample", () => meter.read().eventLoopDelay !== null);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 80);
  await until("the stall", () => (meter.read().eventLoopDelay?.max ?? 0) >= 50);
  meter.stop();
  assert.equal(meter.read().eventLoopDelay, null);
});

test("two leaf nodes with one name are reported at both ends", async (t) => {
  const { server: hub, log: hubLog } = await start(t, HUB);
  const [one, two] = [await leafOf(t, hub), await leafOf(t, hub)];
  await logged(hubLog, /Two leaf nodes are named "edge" and keep replacing each other/);
  for (const { server, log } of [one, two]) {
    await logged(log, /The hub replaced this link with another server named "edge"/);
    await until(
      "the duplicate name at the leaf",
      async () => (await linkz(server)).remotes[0]?.duplicate_name === true,
    );
  }
  await until(
    "the duplicate name at the hub",
    async () => (await linkz(hub)).accepted[0]?.duplicate_name?.ip === "127.0.0.1",
  );
  await until(
    "the metric of duplicate names",
    async () => (await scrape(hub)).value("frond_leaf_duplicate_names") === 1,
  );
});

test("a leaf node that restarts is not a duplicate", async (t) => {
  const { timeout } = PATIENT;
  const accepting = { ...HUB.leafnodes, authorization: { timeout } };
  const { server: hub, log } = await start(t, { ...HUB, leafnodes: accepting });
  const replaced = () => log.filter((line) => line.includes("Replacing connection")).length;
  // Each earlier process leaves its link open, as after a power cut, and never dials again.
  const remotes = [{ url: hub.leafUrl, firstInfoTimeout: timeout }];
  const leafnodes = { reconnect: 600_000, dialTimeout: timeout, remotes };
  for (let restarts = 0; restarts < 3; restarts++) {
    const leaf = await startServer({ serverName: "edge", leafnodes });
    t.after(() => leaf.stop());
    await until("link", () => leaf.remotes.get(1)?.state === "up" && replaced() === restarts);
  }
  assert.equal((await linkz(hub)).accepted[0]?.duplicate_name, undefined);
  assert.ok(!log.some((line) => line.includes("Two leaf nodes")));
});

test("active_servers counts the servers behind leaf links of the system account", async (t) => {
  const { server: hub } = await start(t, { ...HUB, ...SYSTEM });
  const url = hub.leafUrl.replace("://", "://s:s@");
  await leafOf(t, hub, SYSTEM, { url, account: "SYS" });
  const nc = await hub.connect({ user: "s", pass: "s" });
  t.after(() => nc.close());
  await until("two active servers", async () => {
    const reply = await nc.request("$SYS.REQ.SERVER.PING", '{"server_name":"hub"}', PATIENT);
    return reply.json<{ statsz: { active_servers: number } }>().statsz.active_servers === 2;
  });
});

test("PROFILEZ records one profile of a kind at a time, and names what it cannot do", async (t) => {
  const { server } = await start(t, SYSTEM);
  const nc = await server.connect({ user: "s", pass: "s" });
  t.after(() => nc.close());
  const ask = async (options: object) => {
    const body = JSON.stringify(options);
    const reply = await nc.request("$SYS.REQ.SERVER.PING.PROFILEZ", body, { timeout: 60_000 });
    return reply.json<{ data: { profile: string; error: string } }>().data;
  };
  const cpu = { name: "cpu", duration: 50e6 };
  const [first, second] = await Promise.all([ask(cpu), ask(cpu)]);
  assert.ok(gunzipSync(Buffer.from(first.profile, "base64")).includes("nanoseconds"));
  assert.equal(second.error, "Failed to start CPU profile: cpu profiling already in use");
  assert.equal(
    (await ask({ ...cpu, duration: 16e9 })).error,
    "Duration 16s should be between 0s and 15s",
  );
  const memory = (name: string) => ask({ name, duration: 50e6 });
  const [heap, refused] = await Promise.all([memory("heap"), memory("allocs")]);
  assert.ok(gunzipSync(Buffer.from(heap.profile, "base64")).includes("inuse_space"));
  assert.equal(refused.error, 'Profile "allocs" error: heap profiling already in use');
  const allocateGarbage = () => Array.from({ length: 50_000 }, Math.random);
  const garbage = setInterval(allocateGarbage, 1);
  t.after(() => clearInterval(garbage));
  await until("an allocation profile", async () => {
    const allocs = gunzipSync(Buffer.from((await memory("allocs")).profile, "base64"));
    return allocs.includes("alloc_space") && allocs.includes("allocateGarbage");
  });
  assert.match((await ask({ name: "mutex" })).error, /^Profile "mutex" error: .*use cpu, heap/);
  assert.equal((await ask({ name: "other" })).error, 'Profile "other" not found');
});

test("a link's state says whose certificate is at fault", async (t) => {
  const folder = directory();
  const ca = issue({ subject: "/CN=ca" });
  const caFile = saved(ca, folder, "ca").certFile;
  const tls = (name: string, days: number, issuer = ca) => ({
    ...saved(
      issue({ subject: `/CN=${name}`, altNames: ["IP:127.0.0.1"], issuer, days }),
      folder,
      name,
    ),
    caFile,
  });
  const [good, old] = [tls("good", 2), tls("old", -1)];
  const cases = [
    [old, good, /: the hub's certificate expired/],
    [good, old, /: this server's certificate expired/],
    [good, { caFile }, /: the hub requires a client certificate/],
    [
      good,
      tls("foreign", 2, issue({ subject: "/CN=other" })),
      /rejected this server's certificate/,
    ],
  ] as const;
  for (const [atHub, atLeaf, expected] of cases) {
    const leafnodes = { ...HUB.leafnodes, tls: { ...atHub, verify: true } };
    const { server: hub } = await start(t, { leafnodes });
    const { server: leaf } = await leafOf(t, hub, {}, { tls: atLeaf });
    await until("the link's status", async () => {
      const { remotes, now } = await linkz(leaf);
      return remotes.some((remote) => expected.test(linkHealth(remote, now).text));
    });
    await leaf.stop();
  }
});

test("links and sources that look alike have distinct series", async (t) => {
  const accounts = Object.fromEntries(
    ["x", "y"].map((user) => [user, { users: [{ user, password: "p" }] }]),
  );
  const { server: hub } = await start(t, { ...HUB, accounts });
  const remotes = ["x", "y"].map((user) => ({ url: hub.leafUrl.replace("//", `//${user}:p@`) }));
  const jetstream = { storeDir: directory() };
  const { server: leaf } = await start(t, { httpPort: -1, jetstream, leafnodes: { remotes } });
  await leaf.ready({ links: true, ...PATIENT });
  const sources = ["b", "c"].map((dest) => ({
    name: "O",
    subject_transforms: [{ src: "a", dest }],
  }));
  await leaf.request("$JS.API.STREAM.CREATE.S", JSON.stringify({ name: "S", sources }), PATIENT);
  const samples = await scrape(leaf);
  for (const name of ["gnatsd_leafz_info", "frond_sourcing_unreachable"]) {
    assert.deepEqual(
      samples.named(name).map(({ labels }) => labels["duplicate"]),
      [undefined, "2"],
    );
  }
});

test("a large scrape arrives whole, and HEAD and bad queries are answered", async (t) => {
  const names = Array.from({ length: 500 }, (_, i) => `account-${i}`);
  const accounts = Object.fromEntries(names.map((name) => [name, {}]));
  const { server } = await start(t, { httpPort: -1, accounts });
  for (const samples of await Promise.all([scrape(server), scrape(server)])) {
    const listed = samples
      .named("gnatsd_accstatz_leaf_nodes")
      .map(({ labels }) => labels["account"]);
    assert.deepEqual(
      names.filter((name) => !listed.includes(name)),
      [],
    );
    assert.ok(samples.names.includes("frond_heap_used_bytes"));
  }
  const head = await fetch(`${server.monitoringUrl}/metrics`, { method: "HEAD" });
  assert.deepEqual([head.status, await head.text()], [200, ""]);
  const bad = await get(server, "/metrics?jsz=some");
  assert.equal(bad.status, 400);
  assert.match(await bad.text(), /^jsz must be one of/);
});
