/** Further MQTT ports: their options, their start and reload, their shared limits and the manual's examples. */
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { TLSSocket } from "node:tls";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { ROOT } from "../../../support/root.ts";
import { issue, saved } from "../../transports/x509.ts";
import { packet } from "../mqtt/client.ts";
import { logged, start, until } from "../peers.ts";
import {
  at,
  dial,
  FIRST,
  isAdmitted,
  isServed,
  PLAIN,
  SECURE,
  TLS,
} from "../login/further-ports.ts";

const METER = { user: "meter", password: "pw" };
const ENTRIES = [{ listen: at(PLAIN) }, { listen: at(SECURE), tls: TLS }] as const;
const site = (listeners: readonly object[] = ENTRIES): StartOptions => ({
  authorization: { users: [METER], timeout: 600_000 },
  mqtt: { port: FIRST, listeners, authorization: { timeout: 600_000 } },
});

async function shown(server: Server) {
  const answer = await fetch(`${server.monitoringUrl}/varz`);
  const { mqtt } = (await answer.json()) as { mqtt: { listeners?: Record<string, unknown>[] } };
  return mqtt.listeners;
}

function startFile(t: TestContext, text: string) {
  const configFile = join(directory(), "server.conf");
  writeFileSync(configFile, text);
  return start(t, { configFile });
}

/** Starts a block of the manual. Only its addresses and paths change. */
function startExample(t: TestContext, pattern: RegExp) {
  const page = readFileSync(join(ROOT, "docs/server/mqtt-reference.md"), "utf8");
  const blocks = [...page.matchAll(/^```\w*\n([^]*?)^```/gm)].map(([, text = ""]) => text);
  const text = (blocks.find((one) => pattern.test(one)) ?? "")
    .replace(":4222", ":-1")
    .replace("127.0.0.1:1883", at(FIRST))
    .replace("192.168.7.1:1883", at(PLAIN))
    .replace(":8883", `:${SECURE}`)
    .replace('"./data"', JSON.stringify(directory()))
    .replace('"sensors.pem"', JSON.stringify(TLS.certFile))
    .replace('"sensors.key"', JSON.stringify(TLS.keyFile));
  return startFile(t, text);
}

test("the manual's three ports are one broker, with the same permissions", async (t) => {
  const { log } = await startExample(t, /no_auth_user/);
  doesNotMatch(log.join("\n"), /needs a login/);
  const meter = { user: "meter", password: "choose-a-password", id: "m", resume: true };
  const [local, old] = [await dial(t, FIRST).logIn({}), await dial(t, PLAIN).logIn(meter)];
  await old.subscribe("valve", 1);
  await old.publish("tank/level", "4.2", 1, true);
  await old.publish("valve", "forbidden");
  await old.process(packet(0xe0));
  await local.publish("valve", "open", 1);
  const moved = await dial(t, SECURE).logIn(meter);
  equal((await moved.acknowledged()).payload, "open");
  await moved.subscribe("tank/#");
  equal((await moved.message()).payload, "4.2");
});

test("/varz lists the further ports", async (t) => {
  const { server } = await start(t, { ...site(), http: "127.0.0.1:-1" });
  const [plain, { tls_cert_not_after: expiry, ...secure } = {}] = (await shown(server)) ?? [];
  const usual = { host: "127.0.0.1", open: true, allow_anonymous: false };
  deepEqual(
    [plain, secure],
    [
      { ...usual, port: PLAIN },
      { ...usual, port: SECURE },
    ],
  );
  match(String(expiry), /^20\d\d-/);
});

test("with the manual's default permissions, no sensor can publish in another's name", async (t) => {
  await startExample(t, /name\(\)/);
  const first = await dial(t, PLAIN).logIn({ user: "tank-1", password: "first-password" });
  await first.subscribe("sensors/#");
  for (const port of [FIRST, PLAIN]) {
    const second = await dial(t, port).logIn({ user: "tank-2", password: "second-password" });
    await second.publish("sensors/tank-1/level", "forged");
    await second.publish("sensors/tank-2/level", "own");
    equal((await first.message()).topic, "sensors/tank-2/level");
  }
  await first.publish("sensors/tank-1/level", "4.2");
  equal((await first.message()).payload, "4.2");
});

test("an invalid entry is refused with its cause", async (t) => {
  const needsAddress = /needs a host and a fixed port/;
  const entry = (text: string) => `port: ${FIRST}, listeners: [{ ${text} }]`;
  for (const [text, cause] of [
    [entry("allow_anonymous: true"), needsAddress],
    ...["1884", '":1884"', '"a:0"', '"a:-1"', '"a:65536"'].map(
      (address) => [entry(`listen: ${address}`), needsAddress] as const,
    ),
    [entry('listen: "a"'), /^(?![^]*needs a host)[^]*could not parse address/],
    [entry('listen: "a:1", no_auth_user: b'), /unknown field "no_auth_user"/],
    [entry('listen: "[::1]:1"'), /\[::1\]:1 needs a login/],
    [entry('listen: "a:1", tls { verify: optional }'), /a:1 needs a login/],
    [`port: ${FIRST}, listeners { listen: "a:1" }`, /must be a list/],
    ['listeners: [{ listen: "a:1", allow_anonymous: true }]', /its own listen or port/],
  ] as const)
    await rejects(startFile(t, `jetstream: true\nmqtt { ${text} }`), cause, text);
  await rejects(start(t, site([{ listen: 1884 }])), /mqtt\.listeners.*listen: expected a string/);
});

test("a further port in use fails the start, which leaves no port open", async (t) => {
  const other = createServer().listen(SECURE, "127.0.0.1");
  await once(other, "listening");
  await rejects(start(t, site()), { code: "PORT_IN_USE" }).finally(() => other.close());
  await start(t, site());
  equal(await isAdmitted(dial(t, PLAIN), METER), true);
});

test("a reload renews a certificate, and refuses any other change of the entries", async (t) => {
  const { server } = await start(t, site());
  const meter = await dial(t, SECURE).logIn(METER);
  const [plain, secure] = ENTRIES;
  for (const listeners of [
    [],
    [plain],
    [secure, plain],
    [plain, secure, { listen: "127.0.0.1:1" }],
    [{ listen: `0.0.0.0:${PLAIN}` }, secure],
    [{ ...plain, allowAnonymous: true }, secure],
    [{ ...plain, tls: TLS }, secure],
    [plain, { listen: secure.listen }],
    [plain, { ...secure, tls: { ...TLS, verifyAndMap: true } }],
  ])
    await rejects(server.reload(site(listeners)), { code: "NEEDS_RESTART", message: /listeners/ });
  await server.reload(site([plain, { ...secure, tls: saved(issue({ subject: "/CN=new" })) }]));
  const next = dial(t, SECURE);
  await next.logIn(METER);
  equal((next.socket as TLSSocket).getPeerCertificate().subject.CN, "new");
  equal(await isServed(meter), true);
});

test("the ports share max_connections", async (t) => {
  await start(t, { ...site(), maxConnections: 2 });
  for (const port of [FIRST, PLAIN]) await dial(t, port).logIn(METER);
  for (const port of [FIRST, PLAIN, SECURE]) equal(await isAdmitted(dial(t, port), METER), false);
});

test("the ports share max_unauthenticated, also during a TLS handshake", async (t) => {
  const { server } = await start(t, { ...site(), maxUnauthenticated: 2 });
  const oldest = dial(t, SECURE, false);
  await until("the first stranger", () => server.inner.unauthenticated.size === 1);
  const others = [dial(t, PLAIN), dial(t, FIRST)];
  await until("the eviction", () => oldest.isClosed);
  deepEqual(await Promise.all(others.map((one) => isAdmitted(one, METER))), [true, true]);
});

test("the ports share max_unauthenticated_pending", async (t) => {
  const { log } = await start(t, { ...site(), maxUnauthenticatedPending: 100_000 });
  // Two of these fit, so no port reaches the limit by itself.
  const unfinished = packet(0x10, "\0".repeat(40_000)).slice(0, -1);
  for (const port of [FIRST, PLAIN, SECURE]) dial(t, port).send(unfinished);
  await logged(log, /reached max_unauthenticated_pending/);
});

test("allow_non_tls causes a warning if the first port has TLS, and does not apply", async (t) => {
  for (const [allowNonTls, tls, count] of [
    [true, TLS, 1],
    [false, TLS, 0],
    [true, null, 0],
  ] as const) {
    const { server, log } = await start(t, { allowNonTls, tls: TLS, mqtt: { port: FIRST, tls } });
    equal(log.filter((line) => /^warn allow_non_tls.*MQTT.*listeners/.test(line)).length, count);
    equal(await isAdmitted(dial(t, FIRST)), tls === null);
    await server.stop();
  }
});
