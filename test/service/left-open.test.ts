/** A socket that nobody wants any more is closed, whatever its peer does. */
import { rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { HttpServer } from "../../src/service/http-server.ts";
import { leavingNoSocket } from "../../src/service/hub-connection.ts";
import { boundRequests } from "../../src/transports/node/http-input.ts";
import { NumberedRequest } from "../../src/transports/node/numbered-request.ts";

/** Asks once, reads nothing, and sends empty lines until the server closes the connection. */
async function drip(t: TestContext, port: number): Promise<void> {
  const peer = connectTcp(port, "127.0.0.1").on("error", () => {});
  peer.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  const timer = setInterval(() => peer.write("\r\n"), 5);
  t.after(() => clearInterval(timer));
  await new Promise((closed) => peer.once("close", closed));
}

test("a peer that takes no answer", { timeout: 180_000 }, async (t) => {
  const answer = { status: 200, type: "text/plain", body: "x".repeat(32 << 20) };
  const server = await HttpServer.listen({
    host: "127.0.0.1",
    port: -1,
    certificate: null,
    answerWithin: 50,
    log() {},
    trustedProxies: () => [],
    answer: () => Promise.resolve(answer),
  });
  t.after(() => server.close());
  await drip(t, server.port);
});

test("a peer that sends empty lines in place of a request", { timeout: 180_000 }, async (t) => {
  const server = createHttpServer(
    { IncomingMessage: NumberedRequest, headersTimeout: 0, requestTimeout: 0, keepAliveTimeout: 0 },
    (_, response) => response.end(),
  );
  boundRequests(server, "connection", undefined, 50);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  await drip(t, (server.address() as AddressInfo).port);
});

test("a hub that says nothing", { timeout: 180_000 }, async (t) => {
  const closed: Promise<unknown>[] = [];
  const hub = createServer((socket: Socket) =>
    closed.push(new Promise((done) => socket.on("error", done).on("close", done).resume())),
  );
  await once(hub.listen(0, "127.0.0.1"), "listening");
  t.after(() => hub.close());
  const servers = `127.0.0.1:${(hub.address() as AddressInfo).port}`;
  while (closed.length === 0)
    await rejects(leavingNoSocket(() => connect({ servers, timeout: 100, reconnect: false })));
  await Promise.all(closed);
});
