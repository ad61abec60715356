/** No HTTP port lets a stranger have thousands of requests parsed at once, or end the process. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { logged, start } from "../peers.ts";

/** Headers that weigh 140 KB, and that no limit of a single request refuses. */
const HEAVY = `a: ${"b".repeat(60)}\r\n`.repeat(900);

for (const port of ["monitoringUrl", "websocketUrl"] as const)
  for (const headers of ["", "Host: x\r\n", "Host: x\r\nExpect: x\r\n"]) {
    test(`few of the requests with ${JSON.stringify(headers)} that flood the ${port} are parsed`, async (t) => {
      const websocket = { host: "127.0.0.1", port: -1, noTls: true };
      const { server } = await start(t, { http: "127.0.0.1:-1", websocket });
      let parsed = 0;
      const count = (): void => void parsed++;
      subscribe("http.server.request.start", count);
      t.after(() => unsubscribe("http.server.request.start", count));
      const socket = connect(Number(new URL(server[port] ?? "").port), "127.0.0.1");
      socket
        .on("error", () => {})
        .resume()
        .end(`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(1000));
      await new Promise((resolve) => socket.once("close", resolve));
      assert.ok(parsed <= 65, `${parsed} requests`);
    });
  }

for (const body of ["Content-Length: 5", "Transfer-Encoding: chunked"]) {
  test(`an upgrade with "${body}" is refused, on our own port and on a program's`, async (t) => {
    const { server } = await start(t, { websocket: { host: "127.0.0.1", port: -1, noTls: true } });
    const web = createServer().listen(0, "127.0.0.1");
    t.after(() => web.close());
    await once(web, "listening");
    server.attach(web);
    for (const port of [server.inner.websocketPort, (web.address() as AddressInfo).port]) {
      const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
      socket.write(
        `GET /nats HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n${body}\r\n\r\n`,
      );
      assert.match(String(await once(socket, "data")), /^HTTP\/1.1 400/);
      socket.resetAndDestroy();
    }
  });
}

const LIGHT = "GET /x HTTP/1.1\r\nHost: x\r\n\r\n";

for (const [port, what, before, end] of [
  ["monitoringUrl", "head", "", ""],
  ["websocketUrl", "head", "", ""],
  ["monitoringUrl", "body", "", "Content-Length: 9\r\n\r\n"],
  // Node answers the second one by itself.
  ["monitoringUrl", "unexpected body", LIGHT, "Expect: x\r\nContent-Length: 9\r\n\r\n"],
] as const)
  test(`requests to the ${port} whose ${what} never ends have a bound for all together`, async (t) => {
    const websocket = { host: "127.0.0.1", port: -1, noTls: true, handshakeTimeout: 600_000 };
    const bounds = { httpHeaderTimeout: 300_000 };
    const { server, log } = await start(t, { http: "127.0.0.1:-1", websocket, bounds });
    const head = `${before}GET / HTTP/1.1\r\nHost: x\r\n${HEAVY}${end}`;
    for (let i = 0; i < 300; i++) {
      const socket = connect(Number(new URL(server[port] ?? "").port), "127.0.0.1");
      t.after(() => socket.destroy());
      socket
        .on("error", () => {})
        .resume()
        .write(head);
    }
    await logged(log, /reached http_open_requests/);
  });

test("completed requests on one connection do not count towards http_open_requests", async (t) => {
  const { server, log } = await start(t, { http: "127.0.0.1:-1" });
  const socket = connect(Number(new URL(server.monitoringUrl ?? "").port), "127.0.0.1");
  t.after(() => socket.destroy());
  for (let i = 0; i < 300; i++) {
    socket.write(`HEAD /healthz HTTP/1.1\r\nHost: x\r\n${HEAVY}\r\n`);
    await once(socket, "data");
    assert.doesNotMatch(log.join(), /http_open_requests/);
  }
});
