/** A socket that nobody wants any more is closed, whatever its peer does. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { once } from "node:events";
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { connectOverTcp } from "../../../src/platform/clients/client-transport.ts";
import { type Certificate, HttpServer } from "../../../src/service/http/http-server.ts";
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from "../../../src/service/options.ts";
import { until } from "../server/peers.ts";
import { makeCertificates } from "../transports/certificates.ts";
import { slowTest } from "../../support/slow.ts";

/** Asks once, reads nothing, and sends empty lines until the server closes the connection. */
async function drip(t: TestContext, port: number): Promise<void> {
  const peer = connectTcp(port, "127.0.0.1").on("error", () => {});
  peer.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  const timer = setInterval(() => peer.write("\r\n"), 5);
  t.after(() => clearInterval(timer));
  await new Promise((closed) => peer.once("close", closed));
}

async function listen(
  t: TestContext,
  body: string,
  limits: () => Partial<HttpLimits>,
  certificate: Certificate | null = null,
) {
  const lines: string[] = [];
  const server = await HttpServer.listen({
    host: "127.0.0.1",
    port: -1,
    certificate,
    log: (_, text) => lines.push(text),
    limits: () => ({ ...DEFAULT_HTTP_LIMITS, ...limits() }),
    trustedProxies: () => [],
    answer: () => Promise.resolve({ status: 200, type: "text/plain", body }),
  });
  t.after(() => server.close());
  return { server, lines };
}

slowTest("a peer that does not read its response is closed", { timeout: 180_000 }, async (t) => {
  const { server, lines } = await listen(t, "x".repeat(32 << 20), () => ({ answerTimeout: 50 }));
  await drip(t, server.port);
  deepEqual([...server.reached], [["answer_timeout", 1]]);
  deepEqual(lines, [
    "Account service reached answer_timeout: a connection or a request was refused",
  ]);
});

test(
  "a peer that sends only empty lines is closed at the idle timeout",
  { timeout: 180_000 },
  async (t) => {
    const { server } = await listen(t, "", () => ({ httpIdleTimeout: 50 }));
    // On a busy machine a peer may stay silent for that long, which is not counted.
    while (!server.reached.has("http_idle_timeout")) await drip(t, server.port);
  },
);

test("a peer beyond the current connection limit is closed", { timeout: 180_000 }, async (t) => {
  let connections = 8192;
  const { server } = await listen(t, "", () => ({ connections, httpIdleTimeout: 300_000 }));
  const first = connectTcp(server.port, "127.0.0.1");
  first.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  await once(first, "data");
  const timer = setInterval(() => first.write("\r\n"), 5);
  t.after(() => clearInterval(timer));
  connections = 1;
  await drip(t, server.port);
  deepEqual([...server.reached], [["connections", 1]]);
  first.destroy();
});

for (const [bound, low, request, status] of [
  ["http_headers", { httpHeaders: 50 }, `A: ${"a".repeat(99)}\r\n\r\n`, 431],
  ["http_header_timeout", { httpHeaderTimeout: 50 }, "A", 408],
  ["body", { body: 5 }, "Content-Length: 6\r\n\r\n", 413],
] as const)
  test(`a request beyond the current ${bound} is refused`, { timeout: 180_000 }, async (t) => {
    let limits: Partial<HttpLimits> = { httpHeaderTimeout: 300_000 };
    const { server } = await listen(t, "", () => ({ httpIdleTimeout: 300_000, ...limits }));
    limits = { ...limits, ...low };
    const peer = connectTcp(server.port, "127.0.0.1").on("error", () => {});
    peer.write(`POST / HTTP/1.1\r\nHost: x\r\n${request}`);
    match(String(await once(peer, "data")), new RegExp(`^HTTP/1.1 ${status} [^]*nosniff`));
    peer.destroy();
    deepEqual([...server.reached], [[bound, 1]]);
  });

test(
  "a peer that leaves with requests unanswered leaves nothing behind",
  { timeout: 180_000 },
  async (t) => {
    const { server } = await listen(t, "x".repeat(8 << 20), () => ({ answerTimeout: 299_999 }));
    const set = t.mock.method(globalThis, "setTimeout");
    const peer = connectTcp(server.port, "127.0.0.1").on("error", () => {});
    peer.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n".repeat(5));
    await once(peer, "data");
    peer.destroy();
    const timers = set.mock.calls.filter((call) => call.arguments[1] === 299_999);
    equal(timers.length, 5);
    // Node marks a timer that was cleared.
    await until("no timer is left", () =>
      timers.every(({ result }) => Reflect.get(result ?? {}, "_destroyed") === true),
    );
  },
);

test(
  "with TLS, the handshake is timed and counts as a connection",
  { timeout: 180_000 },
  async (t) => {
    const { serverCert, serverKey } = makeCertificates();
    const certificate = {
      cert: readFileSync(serverCert, "utf8"),
      key: readFileSync(serverKey, "utf8"),
    };
    let limits: Partial<HttpLimits> = { httpHeaderTimeout: 300_000, httpIdleTimeout: 300_000 };
    const { server } = await listen(t, "hello", () => limits, certificate);
    const silentPeerIsClosed = (): Promise<unknown> =>
      new Promise((closed) =>
        connectTcp(server.port, "127.0.0.1")
          .on("error", () => {})
          .once("close", closed)
          .resume(),
      );

    const options = {
      host: "127.0.0.1",
      rejectUnauthorized: false,
      ALPNProtocols: ["h2", "http/1.1"],
    };
    const client = connectTls(server.port, options).on("error", () => {});
    client.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    match(String(await once(client, "data")), /^HTTP\/1.1 200/);
    equal(client.alpnProtocol, "http/1.1");

    limits = { ...limits, connections: 1 };
    await silentPeerIsClosed();
    deepEqual([...server.reached], [["connections", 1]]);
    client.destroy();

    limits = { httpHeaderTimeout: 50 };
    await silentPeerIsClosed();
    equal(server.reached.get("http_header_timeout"), 1);
  },
);

test("a connection to a silent hub is not left open", { timeout: 180_000 }, async (t) => {
  const closed: Promise<unknown>[] = [];
  const hub = createServer((socket: Socket) =>
    closed.push(new Promise((done) => socket.on("error", done).on("close", done).resume())),
  );
  await once(hub.listen(0, "127.0.0.1"), "listening");
  t.after(() => hub.close());
  const servers = `127.0.0.1:${(hub.address() as AddressInfo).port}`;
  while (closed.length === 0)
    await rejects(connectOverTcp({ servers, timeout: 100, reconnect: false }, {}));
  await Promise.all(closed);
});
