/** Slow and metered links on real sockets: options, reloads, byte counts and TLS resumption. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { LinkzReport } from "../../../../src/monitoring/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import type { TlsState } from "../../../../src/core/index.ts";
import { TlsSessions } from "../../../../src/transports/node/index.ts";
import { samplesOf } from "../../../support/prometheus.ts";
import { makeCertificates } from "../../transports/certificates.ts";
import { start, until } from "../../server/peers.ts";

const files = makeCertificates();
const HUB_TLS = { certFile: files.serverCert, keyFile: files.serverKey, timeout: "1m" };
const LEAF_TLS = { caFile: files.ca, timeout: "1m" };
const LISTENER = { host: "127.0.0.1", port: -1, noAdvertise: true };
const SHAPING = { urgent: "alarm", linger: "1h" };

const get = async (server: Server, path: string) =>
  (await fetch(server.monitoringUrl + path)).text();
const linkz = async (server: Server) => JSON.parse(await get(server, "/linkz")) as LinkzReport;

async function leafOf(t: TestContext, url: string, options: object) {
  const target = new URL(url);
  const proxy = await FaultProxy.start({ port: Number(target.port), passGossip: true });
  t.after(() => proxy.close());
  const remote = {
    url: `${target.protocol}//127.0.0.1:${proxy.port}`,
    firstInfoTimeout: "1m",
    ...options,
  };
  const leafnodes = { reconnect: 20, remotes: [remote] };
  const { server: leaf } = await start(t, { serverName: "edge", httpPort: -1, leafnodes });
  await until("link", () => leaf.remotes.get(1)?.state === "up");
  return { leaf, proxy, remote };
}

/** Publishes 200 readings and then an alarm, and returns the arrivals once the alarm is there. */
async function exchange(t: TestContext, from: Server, to: Server): Promise<string[]> {
  const [near, far] = [await from.connect(), await to.connect()];
  t.after(() => Promise.all([near.close(), far.close()]));
  const arrivals: string[] = [];
  far.subscribe("*", { callback: (_, { subject }) => void arrivals.push(subject) });
  await until("interest", () => from.explain("alarm").links[0]?.out.crosses === true);
  for (let i = 0; i < 200; i++) near.publish("data", `reading ${i}`.padEnd(90));
  near.publish("alarm");
  await until("alarm", () => arrivals.includes("alarm"));
  return arrivals;
}

for (const transport of ["TLS", "WebSocket"]) {
  test(`a reload releases a compressed batch over ${transport}, and monitoring counts its bytes`, async (t) => {
    const hasTls = transport === "TLS";
    const { server: hub } = await start(t, {
      httpPort: -1,
      leafnodes: { ...LISTENER, tls: hasTls ? HUB_TLS : undefined },
      websocket: { host: "127.0.0.1", port: -1, noTls: true },
    });
    const url = hasTls ? hub.leafUrl : hub.websocketUrl;
    const { leaf, proxy, remote } = await leafOf(t, url, {
      ...SHAPING,
      tls: hasTls ? LEAF_TLS : undefined,
    });
    const arrivals = await exchange(t, leaf, hub);
    assert.deepEqual(arrivals, ["alarm"]);
    assert.match(leaf.explain("alarm").links[0]?.out.note ?? "", /urgent/);
    assert.match(leaf.explain("data").links[0]?.out.note ?? "", /lingers for up to 1h/);
    const before = proxy.bytesUp;
    await leaf.update({ leafnodes: { remotes: [{ ...remote, linger: 1 }] } });
    await until("batch", () => arrivals.length === 201);
    assert.ok(proxy.bytesUp - before < 200 * 10);
    assert.equal(proxy.connections, 1);

    const least = proxy.bytesUp;
    for (const entry of [(await linkz(leaf)).remotes[0]?.out, (await linkz(hub)).accepted[0]?.in]) {
      // A few pings may pass meanwhile.
      assert.ok(
        Math.abs((entry?.wire_bytes ?? 0) - least) < 200,
        `${entry?.wire_bytes} of ${least}`,
      );
      assert.ok((entry?.compression_ratio ?? 0) > 3);
      assert.deepEqual(entry?.top_subjects?.[0], { subject: "data", bytes: 200 * 106 });
    }
    const labels = { direction: "in", subject: "data" };
    assert.equal(
      samplesOf(await get(hub, "/metrics")).value("frond_leaf_subject_bytes", labels),
      200 * 106,
    );
    await proxy.close();
    await until("loss", () => leaf.remotes.get(1)?.state !== "up");
    const total = samplesOf(await get(leaf, "/metrics")).value("frond_link_out_wire_bytes_total");
    assert.ok((total ?? 0) >= least, `${total} of ${least}`);
  });
}

for (const [where, options] of Object.entries({
  leafnodes: SHAPING,
  "an entry of spools": { urgent: "data", spools: [{ name: "edge", ...SHAPING }] },
})) {
  test(`a hub takes the options from ${where}, and sends its batch when it stops`, async (t) => {
    const { server: hub } = await start(t, { leafnodes: { ...LISTENER, ...options } });
    const { leaf } = await leafOf(t, hub.leafUrl, {});
    const arrivals = await exchange(t, hub, leaf);
    assert.deepEqual(arrivals, ["alarm"]);
    await hub.stop();
    await until("batch", () => arrivals.length === 201);
  });
}

test("a hub compresses its output while the leaf node has linger", async (t) => {
  const compression = { mode: "s2_auto", rttThresholds: ["1h", "2h"] } as const;
  const leafnodes = { ...LISTENER, compression };
  const { server: hub } = await start(t, { httpPort: -1, leafnodes });
  const { leaf, proxy } = await leafOf(t, hub.leafUrl, SHAPING);
  const before = proxy.bytesDown;
  assert.equal((await exchange(t, hub, leaf)).length, 201);
  assert.ok(proxy.bytesDown - before < 200 * 30, `${proxy.bytesDown - before} bytes`);
  assert.match(await get(hub, "/leafz"), /"compression": "s2_best"/);
});

test("a remote resumes its TLS session, until a reload changes what it trusts", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { ...LISTENER, tls: HUB_TLS } });
  const { leaf, proxy, remote } = await leafOf(t, hub.leafUrl, { tls: LEAF_TLS });
  assert.doesNotMatch(await get(leaf, "/linkz"), /"resumed"/);
  for (const flaps of [1, 2]) {
    proxy.cut();
    await until(
      "link",
      () => leaf.remotes.get(1)?.flaps === flaps && leaf.remotes.get(1)?.state === "up",
    );
    assert.match(await get(leaf, "/linkz"), /"resumed": true/);
  }
  const tls = { ...LEAF_TLS, caFile: makeCertificates().ca };
  await leaf.update({ leafnodes: { remotes: [{ ...remote, tls }] } });
  proxy.cut();
  await until("refusal", () => /unknown authority/.test(leaf.remotes.get(1)?.lastError ?? ""));
});

test("a hub that verifies client certificates runs a full handshake for each reconnect", async (t) => {
  const verifying = { ...HUB_TLS, caFile: files.ca, verify: true };
  const { server: hub } = await start(t, { leafnodes: { ...LISTENER, tls: verifying } });
  const tls = { ...LEAF_TLS, certFile: files.clientCert, keyFile: files.clientKey };
  const { leaf, proxy } = await leafOf(t, hub.leafUrl, { tls });
  proxy.cut();
  await until(
    "link",
    () => leaf.remotes.get(1)?.flaps === 1 && leaf.remotes.get(1)?.state === "up",
  );
  assert.doesNotMatch(await get(leaf, "/linkz"), /"resumed"/);
  assert.doesNotMatch(leaf.remotes.get(1)?.lastError ?? "", /tls/i);
});

test("a TLS session does not bypass a reloaded pin", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { ...LISTENER, tls: HUB_TLS } });
  const { leaf, proxy, remote } = await leafOf(t, hub.leafUrl, { tls: LEAF_TLS });
  const tls = { ...LEAF_TLS, pinnedCerts: ["ab".repeat(32)] };
  await leaf.update({ leafnodes: { remotes: [{ ...remote, tls }] } });
  proxy.cut();
  await until("refusal", () => /not pinned/.test(leaf.remotes.get(1)?.lastError ?? ""));
});

test("new tickets do not extend a TLS session beyond a day after its full handshake", () => {
  let hours = 0;
  const sessions = new TlsSessions(() => hours * 3_600_000);
  const certificate = {
    pem: readFileSync(files.serverCert, "utf8"),
  } as TlsState["peerCertificates"][number];
  const state = { version: "1.3", cipher: "", peerCertificates: [certificate] };
  for (hours of [0, 12, 23, 25]) {
    sessions.set("hub", { ticket: Buffer.of(hours), state });
    assert.equal(sessions.get("hub") !== undefined, hours < 24);
  }
});
