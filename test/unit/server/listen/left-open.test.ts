/** A socket that nobody wants any more is closed, whatever its peer does. */
import { match } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { buildClientTls } from "../../../../src/transports/node/index.ts";
import { accountGet } from "../../../../src/server/accounts/resolver-http.ts";
import { start, until } from "../peers.ts";

async function listen(
  t: TestContext,
  answer: RequestListener,
): Promise<{ http: Server; port: number; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  const http = createServer(answer).on("connection", (socket) => sockets.push(socket));
  await once(http.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    http.close();
  });
  return { http, port: (http.address() as AddressInfo).port, sockets };
}

for (const [path, status] of [
  ["/nats", / 401 /],
  ["/other", / 404 /],
] as const)
  test(`a refused upgrade of ${path} closes its socket`, async (t) => {
    const { http, port, sockets } = await listen(t, () => {});
    const { server } = await start(t);
    server.attach(http, { authenticate: () => false });
    const peer = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
    t.after(() => peer.destroy());
    peer.write(
      `GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`,
    );
    match(String(await once(peer, "data")), status);
    await until("the close", () => sockets[0]?.destroyed === true);
  });

test("an account server's endless error response leaves no socket open", async (t) => {
  const { port, sockets } = await listen(t, (_, response) => response.writeHead(404).write("more"));
  await new Promise((done) => accountGet(buildClientTls(null))(`http://127.0.0.1:${port}/A`, done));
  await until("the close", () => sockets.every(({ destroyed }) => destroyed));
});

test("an upgrade that fails inside the server closes its socket", async (t) => {
  const { http, port, sockets } = await listen(t, () => {});
  const { server, log } = await start(t);
  server.attach(http);
  // As a socket of another runtime may.
  http.on("connection", (socket) => Object.assign(socket, { getProtocol: null }));
  const peer = connect(port, "127.0.0.1").on("error", () => {});
  t.after(() => peer.destroy());
  peer.write("GET /nats HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
  await until("the close", () => sockets[0]?.destroyed === true);
  match(log.join("\n"), /Internal error in accept/);
});
