import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, type TLSSocket } from "node:tls";
import type { StartOptions } from "../../../../src/server/index.ts";
import {
  dialPlain,
  dialWebSocket,
  logged,
  makeCertificate,
  type Peer,
  start,
  until,
} from "../peers.ts";
import { slowTest } from "../../../support/slow.ts";

const CONNECT = 'CONNECT {"verbose":false,"protocol":1}\r\nPING\r\n';
const authorization = { user: "a", password: "b" };

test("a PROXY header names the client, and INFO waits for it", async (t) => {
  const { server, log } = await start(t, { proxyProtocol: true });
  const peer = dialPlain(t, server.inner.clientPort);
  await peer.until(/INFO .*\r\n/);
  assert.equal(peer.info["client_ip"], undefined);
  peer.send(`PROXY TCP4 203.0.113.9 10.0.0.1 1234 4222\r\n${CONNECT}PING\r\n`);
  const received = await peer.until(/PONG[^]*PONG/);
  assert.match(received, /"client_ip":"203\.0\.113\.9"/);
  const [link] = server.inner.engine.global.clients;
  assert.equal(link?.host, "203.0.113.9");
  assert.equal(link?.port, 1234);
  assert.ok(!log.some((line) => line.startsWith("warn")));
});

test("without a PROXY header a client is itself; a malformed one ends it", async (t) => {
  const { server, log } = await start(t, { proxyProtocol: true });
  const plain = dialPlain(t, server.inner.clientPort);
  plain.send(CONNECT);
  await plain.until(/PONG/);
  const bad = dialPlain(t, server.inner.clientPort);
  bad.send("PROXY TCP4 nonsense\r\n");
  await bad.end();
  await logged(
    log,
    /warn Error reading PROXY protocol header from 127\.0\.0\.1:\d+: invalid PROXY protocol header: invalid v1 format/,
  );
});

test("a WebSocket handshake that takes too long is closed, logged and counted", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true, handshakeTimeout: 20 };
  const { server, log } = await start(t, { websocket });
  await dialPlain(t, server.inner.websocketPort).end();
  await logged(log, /Account "\$G" reached handshake_timeout/);
  const reached = [...server.inner.engine.limits.reached];
  assert.deepEqual(
    reached.map(({ bound, times }) => [bound, times]),
    [["handshake_timeout", 1]],
  );
});

test("a WebSocket may come with 60 KB of cookies; more is refused by name, and counted", async (t) => {
  const { server, log } = await start(t, {
    websocket: { host: "127.0.0.1", port: -1, noTls: true },
  });
  for (const [length, answer] of [
    [60_000, /^HTTP\/1.1 101/],
    [66_000, /^HTTP\/1.1 431/],
  ] as const) {
    const peer = dialPlain(t, server.inner.websocketPort);
    peer.send(
      "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
        `Sec-WebSocket-Key: ${"A".repeat(22)}==\r\nCookie: a=${"b".repeat(length)}\r\n\r\n`,
    );
    assert.match(await peer.until(/\r\n\r\n/), answer);
  }
  await logged(log, /reached http_headers/);
});

test("long cookies count towards max_unauthenticated_pending until their user is in", async (t) => {
  const { server, log } = await start(t, {
    authorization: { token: "t", timeout: 600_000 },
    maxUnauthenticatedPending: 400_000,
    websocket: { host: "127.0.0.1", port: -1, noTls: true, tokenCookie: "a" },
  });
  const upgraded = async (): Promise<ReturnType<typeof dialWebSocket>> => {
    const headers = { cookie: `a=${"b".repeat(60_000)}` };
    const peer = dialWebSocket(t, server.websocketUrl ?? "", { headers });
    await peer.until(/INFO/);
    return peer;
  };
  for (let i = 0; i < 10; i++) {
    const user = await upgraded();
    user.send('CONNECT {"auth_token":"t"}\r\nPING\r\n');
    await user.until(/PONG/);
  }
  for (let i = 0; i < 3; i++) await upgraded();
  assert.doesNotMatch(log.join(), /max_unauthenticated_pending/);
  await upgraded().catch(() => {});
  await logged(log, /reached max_unauthenticated_pending/);
});

slowTest(
  "a request to the monitor whose headers take too long is ended, and counted",
  async (t) => {
    const { server, log } = await start(t, { http: "127.0.0.1:-1" });
    const peer = dialPlain(t, Number(new URL(server.monitoringUrl ?? "").port));
    peer.send("GET / HT");
    await peer.until(/408/);
    await logged(log, /reached http_header_timeout/);
  },
);

slowTest(
  "beyond max_unauthenticated the oldest unauthenticated connection is closed",
  async (t) => {
    const { server, log } = await start(t, {
      authorization: { ...authorization, timeout: 600_000 },
      maxUnauthenticated: 2,
    });
    const { clientPort } = server.inner;
    const user = dialPlain(t, clientPort);
    user.send('CONNECT {"verbose":false,"user":"a","pass":"b"}\r\nPING\r\n');
    await user.until(/PONG/);
    const strangers: Peer[] = [];
    for (let i = 0; i < 3; i++) {
      const stranger = dialPlain(t, clientPort);
      await stranger.until(/INFO/);
      strangers.push(stranger);
    }
    await strangers[0]?.end();
    assert.match(strangers[0]?.received ?? "", /Authentication Timeout/);
    assert.equal(server.inner.unauthenticated.size, 2);
    user.send("PING\r\n");
    await user.until(/PONG[^]*PONG/);
    await logged(
      log,
      /warn Closed 1 connections that had not authenticated: max_unauthenticated is 2/,
    );
    const reached = [...server.inner.engine.limits.reached];
    assert.deepEqual(
      reached.map(({ bound, times }) => [bound, times]),
      [["max_unauthenticated", 1]],
    );
  },
);

test("a closed connection no longer counts as unauthenticated", async (t) => {
  const { server } = await start(t, { authorization });
  const socket = connectTcp(server.inner.clientPort, "127.0.0.1");
  await until("counted", () => server.inner.unauthenticated.size === 1);
  socket.destroy();
  await until("forgotten", () => server.inner.unauthenticated.size === 0);
});

test("a stop ends connections that have no link yet", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true };
  const { server } = await start(t, { websocket });
  const silent = dialPlain(t, server.inner.websocketPort);
  await until("accepted", () => server.inner.unauthenticated.size === 1);
  await server.stop();
  await silent.end();
});

function dialTls(port: number, certFile: string): TLSSocket {
  const socket = connectTls({
    socket: connectTcp(port, "127.0.0.1"),
    ca: readFileSync(certFile),
    servername: "localhost",
  });
  socket.on("error", () => {});
  return socket;
}

slowTest("connection_rate_limit refuses handshakes in the clear", async (t) => {
  const tls = { ...makeCertificate(), connectionRateLimit: 2 };
  const { server, log } = await start(t, { tls });
  const peers: Peer[] = [];
  const refused = (): Peer | undefined => peers.find((peer) => peer.closed);
  // A busy machine may take more than a second for three: then there are more of them.
  while (refused() === undefined && peers.length < 1000) {
    for (let i = 0; i < 3; i++) peers.push(dialPlain(t, server.inner.clientPort));
    await sleep(100);
  }
  assert.match(refused()?.received ?? "", /^INFO .*\r\n-ERR 'Connection throttling is active/);
  await logged(log, /warn Rejected \d+ connections due to TLS rate limiting/);
});

test("a plain client and a TLS one behind a PROXY header", async (t) => {
  const tls = makeCertificate();
  const { server } = await start(t, { tls, allowNonTls: true, proxyProtocol: true });
  const header = "PROXY TCP4 203.0.113.9 10.0.0.1 1234 4222\r\n";
  const plain = dialPlain(t, server.inner.clientPort);
  await plain.until(/"tls_available":true/);
  plain.send(header + CONNECT);
  await plain.until(/PONG/);
  const raw = connectTcp(server.inner.clientPort, "127.0.0.1");
  t.after(() => raw.destroy());
  raw.write(header);
  await new Promise((resolve) => raw.once("data", resolve));
  const secure = connectTls({
    socket: raw,
    ca: readFileSync(tls.certFile),
    servername: "localhost",
  });
  secure.write(CONNECT);
  let received = "";
  secure.on("data", (chunk) => (received += chunk.toString("latin1")));
  await until("PONG over TLS", () => received.includes("PONG"));
  assert.match(received, /203\.0\.113\.9/);
});

test("a reload closes clients whose certificate is not pinned any more", async (t) => {
  const pair = makeCertificate();
  const withPins = (pinnedCerts: string[]): StartOptions => ({
    tls: { ...pair, caFile: pair.certFile, handshakeFirst: true, pinnedCerts },
  });
  const { server, log } = await start(t, withPins([]));
  const socket = dialTls(server.inner.clientPort, pair.certFile);
  t.after(() => socket.destroy());
  let closed = false;
  socket.on("close", () => (closed = true));
  await new Promise((resolve) => socket.once("data", resolve));
  await server.reload(withPins(["0".repeat(64)]));
  await logged(log, /Disconnect 1 clients due to pinned certs reload/);
  await until("the end", () => closed);
});

test("a connection beyond its account's limit is reported under that account", async (t) => {
  const users = [{ user: "a", password: "b" }];
  const accounts = { A: { users, limits: { maxConnections: 1, maxLeafnodes: 0 } } };
  const { server, log } = await start(t, { accounts, leafnodes: { port: -1 } });
  const login = { verbose: false, user: "a", pass: "b" };
  const client = (): Peer => dialPlain(t, server.inner.clientPort);
  const leaf = dialPlain(t, Number(new URL(server.leafUrl ?? "").port));
  leaf.send(`CONNECT ${JSON.stringify({ ...login, server_id: "N", name: "n" })}\r\n`);
  await leaf.end();
  const [first, second] = [client(), client()];
  first.send(`CONNECT ${JSON.stringify(login)}\r\nPING\r\n`);
  await first.until(/PONG/);
  second.send(`CONNECT ${JSON.stringify(login)}\r\nPING\r\n`);
  await second.end();
  await logged(log, /error .* "A\/user:a" - maximum account active connections exceeded/);
  const reached = [...server.inner.engine.limits.reached];
  assert.deepEqual(
    reached.map(({ bound, account, times }) => [bound, account, times]),
    [["connections of the account", "A", 2]],
  );
});
