/** TLS, WebSocket, a spool and JetStream. `scripts/checks/runners.mjs` also runs this file in Bun and Deno. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { type Server, type StartOptions, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { PATIENT } from "../../support/until.ts";
import { makeCertificates } from "../transports/certificates.ts";

const IS_DENO = "deno" in process.versions;
/** Both authorities have the same name, so only their signatures differ. */
const [ours, foreign] = [makeCertificates(), makeCertificates()];
const IDENTITY = { certFile: ours.serverCert, keyFile: ours.serverKey };
const OTHER_NAME = { certFile: ours.otherCert, keyFile: ours.otherKey };
const TRUST = { caFile: ours.ca, ...PATIENT };

async function start(t: TestContext, options: StartOptions): Promise<Server> {
  const server = await startServer(options);
  t.after(() => server.stop());
  return server;
}

/** A hub with one kind of TLS listener, and a function that returns a remote for it. */
async function startHub(
  t: TestContext,
  transport: string,
  settings: object,
  more: StartOptions = {},
) {
  const handshakeFirst = transport === "TLS first";
  const tls = { ...PATIENT, ...settings };
  const listeners =
    transport === "wss"
      ? { leafnodes: { port: -1 }, websocket: { port: -1, tls } }
      : { leafnodes: { port: -1, tls: { ...tls, handshakeFirst } } };
  const hub = await start(t, { ...listeners, ...more });
  const url = (hub.websocketUrl || hub.leafUrl).replace("127.0.0.1", "localhost");
  const remote = (own: object = {}) => ({
    url,
    disabled: true,
    firstInfoTimeout: PATIENT.timeout,
    tls: { ...TRUST, handshakeFirst, ...own },
  });
  return { hub, remote };
}

/** "up", or the error of the first attempt that reaches the hub. */
async function outcome(t: TestContext, remote: { url: string }): Promise<string> {
  const leaf = await start(t, { leafnodes: { remotes: [remote] } });
  const events = leaf.events({ failures: true });
  leaf.remotes.enable(1);
  for await (const event of events) {
    if (event.type === "link.up") return "up";
    if (event.type === "link.failed")
      return `${event.error.code}: ${leaf.remotes.get(1)?.lastError}`;
  }
  return "stopped";
}

for (const transport of ["TLS", "TLS first", "wss"]) {
  test(`${transport}: a spool's backlog survives a restart and reaches the hub's stream`, async (t) => {
    const jetstream = { enabled: true, domain: "hub" };
    const { hub, remote } = await startHub(t, transport, IDENTITY, {
      jetstream,
      storeDir: directory(),
    });
    const atHub = await jetstreamManager(await hub.connect(), PATIENT);
    await atHub.streams.add({ name: "NOTES", subjects: ["notes.>"] });
    const spool = { subjects: "notes.>", confirm: "stream", dir: directory() } as const;
    const options = { leafnodes: { remotes: [{ ...remote(), spool }] } };
    const notes = Array.from({ length: 50 }, (_, i) => `${i} `.repeat(200 * i + 1));
    const offline = await start(t, options);
    for (const note of notes) offline.publish("notes.new", note);
    await offline.flush();
    await offline.stop();

    const leaf = await start(t, options);
    leaf.remotes.enable(1);
    await leaf.drainSpools({ signal: AbortSignal.timeout(PATIENT.timeout) });
    const { streams } = await jetstreamManager(await leaf.connect(), { domain: "hub", ...PATIENT });
    const stored = await Promise.all(
      notes.map((_, i) => streams.getMessage("NOTES", { seq: i + 1 })),
    );
    deepEqual(
      stored.map((message) => message?.string()),
      notes,
    );
    equal((await streams.info("NOTES")).state.messages, notes.length);
  });

  test(`${transport}: an unknown authority and a wrong host name are named`, async (t) => {
    const right = await startHub(t, transport, IDENTITY);
    match(await outcome(t, right.remote({ caFile: foreign.ca })), /^tls: .*unknown authority/);
    const other = await startHub(t, transport, OTHER_NAME);
    match(
      await outcome(t, other.remote()),
      /^certificate_name: .*valid for other.test, not localhost/,
    );
  });

  test(`${transport}: the host name selects one of several certificates`, async (t) => {
    const { remote } = await startHub(t, transport, { certs: [OTHER_NAME, IDENTITY] });
    equal(await outcome(t, remote()), "up");
  });

  test(`${transport}: verify admits only the authority's clients, or is refused at the start`, async (t) => {
    for (const certs of [[IDENTITY], [OTHER_NAME, IDENTITY]]) {
      const starting = startHub(t, transport, { certs, ...TRUST, verify: true });
      if (IS_DENO)
        return rejects(starting, { code: "BAD_TLS", message: /needs verify, which Deno/ });
      const { remote } = await starting;
      const pairs = [ours, foreign].map((one) => ({
        certFile: one.clientCert,
        keyFile: one.clientKey,
      }));
      const results = await Promise.all([...pairs, {}].map((pair) => outcome(t, remote(pair))));
      deepEqual(
        results.map((result) => result === "up"),
        [true, false, false],
      );
    }
  });
}

for (const [name, tls] of Object.entries({
  cipher_suites: { cipherSuites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"] },
  curve_preferences: { curvePreferences: ["CurveP384"] },
})) {
  test(`a listener with ${name} works, or is refused at the start`, async (t) => {
    const starting = startHub(t, "TLS", { ...IDENTITY, ...tls });
    if (IS_DENO) await rejects(starting, { code: "BAD_TLS", message: RegExp(name) });
    else equal(await outcome(t, (await starting).remote()), "up");
  });
}

test("the monitoring port serves HTTPS", async (t) => {
  const server = await start(t, { httpsPort: -1, tls: IDENTITY });
  const options = { ca: readFileSync(ours.ca), agent: false };
  const [response] = await once(get(`${server.monitoringUrl}/healthz`, options), "response");
  equal(response.resume().statusCode, 200);
});
