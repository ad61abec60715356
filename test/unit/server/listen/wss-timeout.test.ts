/** The time that a `wss` client gets for its TLS handshake. */
import { equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { tlsTimeoutOf } from "../../../../src/server/listen/websocket-listener.ts";
import { dialPlain, dialWebSocket, logged, makeCertificate, start } from "../peers.ts";

const { certFile, keyFile } = makeCertificate();
const websocket = (handshakeTimeout?: number, timeout?: number) => ({
  websocket: { port: -1, handshakeTimeout, tls: { certFile, keyFile, timeout } },
});

test("a client that is slower than the timeout of tls gets handshake_timeout", async (t) => {
  const { server } = await start(t, websocket(120_000, 10));
  const socket = connect(Number(new URL(server.websocketUrl).port), "127.0.0.1");
  await once(socket, "connect");
  await sleep(100);
  const createConnection = () => connectTls({ socket, rejectUnauthorized: false });
  match(await dialWebSocket(t, server.websocketUrl, { createConnection }).until(/\r\n/), /^INFO/);
});

test("a silent client is still closed", async (t) => {
  const { server, log } = await start(t, websocket(20, 10));
  await dialPlain(t, Number(new URL(server.websocketUrl).port)).end();
  match(await logged(log, /TLS handshake error/), /timeout/);
});

test("the default is 10 s, and handshake_timeout never shortens the time", async (t) => {
  for (const [handshake, tls, expected] of [
    [undefined, undefined, 10_000],
    [20_000, undefined, 20_000],
    [500, undefined, 2000],
    [undefined, 3000, 3000],
    [5000, 60_000, 60_000],
  ]) {
    const { options } = (await start(t, websocket(handshake, tls))).server.inner;
    ok(options.websocket);
    equal(tlsTimeoutOf(options.websocket), expected);
  }
});
