/** Limits follow a reload. Those that nats-server does not reload need `reload_bounds`. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { StartOptions } from "../../../src/server/index.ts";
import type { ClosedRing } from "../../../src/server/monitor/closed-connections.ts";
import type { FrondServer } from "../../../src/server/server.ts";
import { dialPlain, dialWebSocket, logged, start, until } from "./peers.ts";

interface Bound {
  readonly low: StartOptions;
  /** The number where the bound is enforced. */
  readonly inForce: (server: FrondServer) => number;
  /** nats-server refuses to reload it. */
  readonly isFrozen?: boolean;
}

const BOUNDS: Readonly<Record<string, Bound>> = {
  max_connections: {
    low: { maxConnections: 7 },
    inForce: ({ engine }) => engine.options.maxConnections,
  },
  max_unauthenticated: {
    low: { maxUnauthenticated: 7 },
    inForce: (server) => server.maxUnauthenticated,
  },
  "authorization.timeout": {
    low: { authorization: { timeout: 7 } },
    inForce: ({ engine }) => engine.options.authTimeout,
  },
  max_unauthenticated_pending: {
    low: { maxUnauthenticatedPending: 7 },
    inForce: ({ engine }) => engine.options.maxUnauthenticatedPending,
  },
  max_waiting_requests: {
    low: { maxWaitingRequests: 7 },
    inForce: ({ slices }) => slices.maxWaiting(),
  },
  max_request_options: {
    low: { maxRequestOptions: 7 },
    inForce: ({ engine }) => engine.options.maxRequestOptions,
  },
  max_answer: { low: { maxAnswer: 7 }, inForce: ({ engine }) => engine.options.maxAnswer },
  max_import_crossings: {
    low: { maxImportCrossings: 7 },
    inForce: ({ engine }) => engine.options.maxImportCrossings,
  },
  max_closing_pending: {
    low: { maxClosingPending: 7 },
    inForce: ({ engine }) => engine.options.maxClosingPending,
  },
  max_control_line: {
    low: { maxControlLine: 7 },
    inForce: ({ engine }) => engine.options.maxControlLine,
  },
  max_payload: { low: { maxPayload: 7 }, inForce: ({ engine }) => engine.options.maxPayload },
  max_sub_tokens: {
    low: { maxSubTokens: 7 },
    inForce: ({ engine }) => engine.options.maxSubTokens,
    isFrozen: true,
  },
  max_pending: {
    low: { maxPending: 7, maxPayload: 7 },
    inForce: ({ engine }) => engine.options.maxPending,
    isFrozen: true,
  },
  write_deadline: {
    low: { writeDeadline: 7 },
    inForce: ({ engine }) => engine.options.writeDeadline,
  },
  max_cache_size: {
    low: { maxCacheSize: 7 },
    inForce: ({ engine }) => engine.accounts.caches.limit,
  },
  max_feature_memory: {
    low: { maxFeatureMemory: 7 },
    inForce: ({ engine }) => engine.limits.features.limit,
  },
  max_connection_memory: {
    low: { maxConnectionMemory: 7 },
    inForce: ({ engine }) => engine.limits.logins.limit,
  },
  max_subscription_memory: {
    low: { maxSubscriptionMemory: 7 },
    inForce: ({ engine }) => engine.limits.subscriptions.limit,
  },
  max_waiting_messages: {
    low: { maxWaitingMessages: 7 },
    inForce: ({ engine }) => engine.options.maxWaitingMessages,
  },
  max_template_size: {
    low: { maxTemplateSize: 7 },
    inForce: ({ options }) => options.maxTemplateSize,
  },
  max_closed_clients: {
    low: { maxClosedClients: 7 },
    inForce: (server) => (server.monitorState().closed as ClosedRing).max,
  },
  max_waiting_logins: {
    low: { maxWaitingLogins: 7 },
    inForce: ({ crypto }) => crypto.passwords.options.waitingMax,
  },
  max_log_lines: { low: { maxLogLines: 7 }, inForce: ({ engine }) => engine.options.maxLogLines },
};

for (const [option, { low, inForce, isFrozen = false }] of Object.entries(BOUNDS)) {
  test(`${option} follows a reload, down and up again${isFrozen ? ", with reload_bounds" : ""}`, async (t) => {
    const { server } = await start(t);
    if (isFrozen) await rejects(server.reload(low), /not supported/);
    const before = inForce(server.inner);
    await server.reload({ ...low, reloadBounds: isFrozen });
    equal(inForce(server.inner), 7);
    await server.reload({ reloadBounds: isFrozen });
    equal(inForce(server.inner), before);
  });
}

test("existing connections follow max_payload, down and up again", async (t) => {
  const options = (maxPayload: number): StartOptions => ({
    maxPayload,
    leafnodes: { host: "127.0.0.1", port: -1 },
    websocket: { host: "127.0.0.1", port: -1, noTls: true, compression: true },
  });
  const { server } = await start(t, options(100));
  const client = dialPlain(t, server.inner.clientPort);
  const leaf = dialPlain(t, server.inner.leafPort);
  const deflate = { perMessageDeflate: { threshold: 0 } };
  const web = dialWebSocket(t, `ws://127.0.0.1:${server.inner.websocketPort}`, deflate);
  for (const peer of [client, web]) peer.send('CONNECT {"verbose":false}\r\nPING\r\n');
  leaf.send('CONNECT {"name":"l","headers":true}\r\nPING\r\n');
  for (const peer of [client, web, leaf]) await peer.until(/PONG/);
  await server.reload(options(1000));
  const text = "x".repeat(900);
  client.send(`SUB a 1\r\nPUB a 900\r\n${text}\r\n`);
  await client.until(/MSG a 1 900\r\nx/);
  web.send(`PUB a 900\r\n${text}\r\n`);
  await client.until(/(MSG a 1 900\r\nx+\r\n){2}/);
  leaf.send(`LMSG a 900\r\n${text}\r\n`);
  await client.until(/(MSG a 1 900\r\nx+\r\n){3}/);
  await server.reload(options(100));
  leaf.send(`LMSG a 900\r\n${text}\r\n`);
  match(await leaf.until(/-ERR/), /Maximum Payload Violation/);
});

test("with reload_bounds, clients that are there follow max_subscriptions and max_sub_tokens", async (t) => {
  const { server } = await start(t);
  const client = dialPlain(t, server.inner.clientPort);
  client.send('CONNECT {"verbose":false}\r\nSUB a 1\r\nPING\r\n');
  await client.until(/PONG/);
  await server.reload({ reloadBounds: true, maxSubscriptions: 2, maxSubTokens: 2 });
  client.send("SUB a.b.c 2\r\nSUB b 3\r\nSUB c 4\r\n");
  await client.until(/too many tokens'\r\n-ERR 'maximum subscriptions exceeded/);
});

test("with reload_bounds, the bounds of the blocks follow too, and nothing else does", async (t) => {
  const options = (time: number): StartOptions => ({
    reloadBounds: true,
    leafnodes: {
      host: "127.0.0.1",
      port: -1,
      writeDeadline: time,
      maxPending: time,
      authorization: { timeout: time },
    },
    websocket: {
      host: "127.0.0.1",
      port: -1,
      noTls: true,
      handshakeTimeout: time,
      authorization: { timeout: time },
    },
  });
  const { server, log } = await start(t, options(3_600_000));
  await server.reload(options(7));
  const { leaf, websocket } = server.inner.engine.options;
  deepEqual(
    [leaf.writeDeadline, leaf.maxPending, leaf.authTimeout, websocket?.authTimeout],
    [7, 7, 7, 7],
  );
  await logged(log, /Reloaded: websocket handshake_timeout = 7ms/);
  dialPlain(t, server.inner.websocketPort);
  await logged(log, /reached handshake_timeout/);
  const other = options(7);
  await rejects(
    server.reload({ ...other, websocket: { ...other.websocket, compression: true } }),
    /Websocket.*\(compression\)/,
  );
});

test("with reload_bounds, a link that this server dialled follows max_subscriptions", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { host: "127.0.0.1", port: -1 } });
  const leafnodes = { remotes: [{ url: hub.leafUrl }] };
  const { server } = await start(t, { leafnodes, maxSubscriptions: 20 });
  await server.ready({ links: true, timeout: 180_000 });
  await server.reload({ leafnodes, reloadBounds: true, maxSubscriptions: 1000 });
  for (let i = 0; i < 100; i++) hub.subscribe(`s${i}`, () => {});
  await server.ready({ interest: "s99", timeout: 180_000 });
});

test("after a reload the caches sink to a lower max_cache_size, though nobody sends", async (t) => {
  const { server } = await start(t);
  const client = dialPlain(t, server.inner.clientPort);
  client.send('CONNECT {"verbose":false}\r\n');
  for (let i = 0; i < 1000; i++) client.send(`PUB ${"x".repeat(2000)}.${i} 0\r\n\r\n`.repeat(3));
  client.send("PING\r\n");
  await client.until(/PONG/);
  const { caches } = server.inner.engine.accounts;
  const maxCacheSize = Math.floor(caches.used / 4);
  await server.reload({ maxCacheSize });
  await until("the caches have sunk", () => caches.used <= maxCacheSize / 2);
});
