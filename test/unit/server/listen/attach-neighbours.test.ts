/** NATS on a web server that has upgrades of its own, speaks TLS, and takes its time to decide who may connect. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server as HttpServer } from "node:http";
import { createServer as createSecure } from "node:https";
import { connect as connectTcp, type AddressInfo, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { startServer, type UpgradeDecision } from "../../../../src/server/index.ts";
import { dialWebSocket, logged, makeCertificate, start, until } from "../peers.ts";

const PING = 'CONNECT {"verbose":false}\r\nPING\r\n';

async function listen(t: TestContext, http: HttpServer = createServer()): Promise<string> {
  http.listen(0, "127.0.0.1");
  await once(http, "listening");
  t.after(() => http.close());
  return `127.0.0.1:${(http.address() as AddressInfo).port}`;
}

async function pong(t: TestContext, url: string): Promise<void> {
  const peer = dialWebSocket(t, url, { rejectUnauthorized: false });
  peer.send(PING);
  match(await peer.until(/PONG|-ERR /), /PONG/);
}

async function statusOf(url: string): Promise<string> {
  const [error] = (await once(new WebSocket(url), "error")) as [Error];
  return /\d+$/.exec(error.message)?.[0] ?? error.message;
}

/** Like engine.io's: what is not its own it ends, as soon as it may. */
const endsOthers = (request: IncomingMessage, socket: Socket): void => {
  if (request.url?.startsWith("/socket.io") !== true) socket.end();
};

for (const order of ["before", "after"] as const) {
  test(`other upgrade handlers, attached ${order} NATS, do not see its requests`, async (t) => {
    const http = createServer();
    const { server } = await start(t, { port: null });
    const address = await listen(t, http);
    const detach = order === "after" ? server.attach(http) : null;
    const own = new WebSocketServer({ server: http, path: "/own" });
    own.on("connection", (socket) => socket.send("own"));
    t.after(() => own.close());
    http.on("upgrade", (request: IncomingMessage, socket: Socket) => {
      if (request.url !== "/own") endsOthers(request, socket);
    });
    const off = detach ?? server.attach(http);
    await pong(t, `ws://${address}/nats`);
    await pong(t, `ws://${address}/nats?token=1`);
    const other = new WebSocket(`ws://${address}/own`);
    equal(String((await once(other, "message"))[0]), "own");
    other.close();
    equal(await statusOf(`ws://${address}/unknown`), "400");
    off();
    equal(await statusOf(`ws://${address}/nats`), "400");
  });
}

test("two servers share a port, each on its path, and each may leave", async (t) => {
  const http = createServer();
  const address = await listen(t, http);
  const servers = await Promise.all([start(t, { port: null }), start(t, { port: null })]);
  const [first, second] = servers.map(({ server }, i) => server.attach(http, { path: `/${i}/` }));
  await pong(t, `ws://${address}/0`);
  await pong(t, `ws://${address}/1`);
  first?.();
  equal(await statusOf(`ws://${address}/0`), "404");
  await pong(t, `ws://${address}/1`);
  second?.();
  equal(http.listenerCount("upgrade"), 0);
});

test("servers that follow each other on a port leave nothing behind", async (t) => {
  const http = createServer();
  const address = await listen(t, http);
  const { server } = await start(t, { port: null });
  let detach = server.attach(http);
  const emit = (): unknown => Object.getOwnPropertyDescriptor(http, "emit")?.value;
  const first = emit();
  for (let i = 0; i < 3; i++) {
    const next = server.attach(http);
    detach();
    detach = next;
  }
  ok(first);
  equal(emit(), first);
  await pong(t, `ws://${address}/nats`);
  detach();
  equal(http.listenerCount("upgrade"), 0);
});

test("clients and leaf nodes come over https, below a path of the proxy's", async (t) => {
  const { certFile, keyFile } = makeCertificate();
  const http = createSecure({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  const address = await listen(t, http);
  const { server } = await start(t, { port: null });
  server.attach(http, { path: "apps/seven/nats" });
  await pong(t, `wss://${address}/apps/seven/nats`);
  const url = `wss://localhost:${new URL(`http://${address}`).port}/apps/seven/nats`;
  const leaf = await startServer({
    leafnodes: { remotes: [{ url, tls: { caFile: certFile } }] },
  });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  server.subscribe("q", (message) => void message.respond("a"));
  await leaf.ready({ interest: "q", timeout: 120_000 });
  equal((await leaf.request("q", "", { timeout: 60_000 })).string(), "a");
});

test("an upgrade is refused if its check throws, rejects or times out", async (t) => {
  const http = createServer();
  const address = await listen(t, http);
  const { server, log } = await start(t, { port: null, authorization: { timeout: 100 } });
  const answers: Record<string, () => UpgradeDecision | Promise<UpgradeDecision>> = {
    throws: () => {
      throw new Error("no database");
    },
    rejects: () => Promise.reject(new Error("no session")),
    no: () => false,
    slow: () => new Promise(() => {}),
    yes: () => true,
  };
  server.attach(http, { authenticate: ({ url }) => answers[url?.split("?")[1] ?? ""]?.() });
  for (const refused of ["throws", "rejects", "no", "slow", "unknown"]) {
    equal(await statusOf(`ws://${address}/nats?${refused}`), "401", refused);
  }
  await server.reload({ port: null, authorization: { timeout: 120_000 } });
  await pong(t, `ws://${address}/nats?yes`);
  for (const line of [/no database/, /no session/, /no answer within 100 ms/])
    await logged(log, line);
});

test("64 upgrades are checked at a time, and those of disconnected clients are skipped", async (t) => {
  const http = createServer();
  const address = await listen(t, http);
  const { server } = await start(t, { port: null, authorization: { timeout: 120_000 } });
  const asked: string[] = [];
  const answers: ((isIn: boolean) => void)[] = [];
  let closed = 0;
  http.on("connection", (socket) => socket.on("close", () => closed++));
  server.attach(http, {
    authenticate: ({ url }) => {
      asked.push(url?.split("?")[1] ?? "");
      return new Promise((resolve) => answers.push(resolve));
    },
  });
  let upgrades = 0;
  const emit = http.emit.bind(http) as (...event: unknown[]) => boolean;
  http.emit = (...event: unknown[]) => {
    if (event[0] === "upgrade") upgrades++;
    return emit(...event);
  };
  const ask = (who: string): Socket => {
    const socket = connectTcp(Number(new URL(`http://${address}`).port), "127.0.0.1");
    t.after(() => socket.destroy());
    socket.on("error", () => {});
    const headers = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n";
    socket.write(
      `GET /nats?${who} HTTP/1.1\r\nHost: x\r\n${headers}Sec-WebSocket-Key: ${"A".repeat(22)}==\r\n\r\n`,
    );
    return socket;
  };
  for (let i = 0; i < 64; i++) ask("first");
  await until("the first questions", () => asked.length === 64);
  const impatient = ask("impatient");
  await until("the 65th", () => upgrades === 65);
  const patient = ask("patient");
  await until("the 66th", () => upgrades === 66);
  impatient.destroy();
  await until("that one has left", () => closed === 1);
  answers[0]?.(true);
  await until("the next question", () => asked.length === 65);
  deepEqual(asked.slice(64), ["patient"]);
  answers.at(-1)?.(true);
  const [welcome] = (await once(patient, "data")) as [Buffer];
  match(String(welcome), /^HTTP\/1.1 101/);
});
