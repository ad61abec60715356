/** NATS on a program's own HTTP server, and the program's say in who may connect. */
import { deepEqual, equal, fail, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server as HttpServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { type NatsConnection, wsconnect } from "@nats-io/nats-core";
import {
  getTransportFactory,
  setTransportFactory,
  type Transport,
} from "@nats-io/nats-core/internal";
import { connect } from "@nats-io/transport-node";
import { WebSocket, WebSocketServer } from "ws";
import { startServer, type ConnectRequest } from "../../../../src/server/index.ts";
import { operatorUser } from "./attach-fixtures.ts";

async function listen(t: TestContext): Promise<{ http: HttpServer; url: string }> {
  const http = createServer((_request, response) => response.end("page"));
  http.listen(0, "127.0.0.1");
  await once(http, "listening");
  t.after(() => http.close());
  return { http, url: `ws://127.0.0.1:${(http.address() as AddressInfo).port}` };
}

/** The official client's WebSocket transport, which looks for the global class. */
async function dial(servers: string, user = ""): Promise<NatsConnection> {
  Object.assign(globalThis, { WebSocket });
  return wsconnect({ servers, user, pass: "p", reconnect: false });
}

const statusOf = async (url: string): Promise<string> => {
  const socket = new WebSocket(url);
  const [error] = (await once(socket, "error")) as [Error];
  return error.message;
};

test("closing the HTTP server ends the NATS connections that came through it", async (t) => {
  const { http, url } = await listen(t);
  const server = await startServer({ port: null });
  t.after(() => server.stop());
  server.attach(http);
  const client = await dial(`${url}/nats`);
  await new Promise((closed) => http.close(closed));
  await client.closed();
  server.subscribe("q", (message) => void message.respond("still running"));
  equal((await server.request("q", "", { timeout: 60_000 })).string(), "still running");
});

test("clients and leaf nodes come over the program's port, and everybody else's upgrades work", async (t) => {
  const { http, url } = await listen(t);
  const server = await startServer({ port: null });
  t.after(() => server.stop());
  const others = new WebSocketServer({ noServer: true });
  const detach = server.attach(http, { path: "/edge/nats" });
  equal(await statusOf(`${url}/unknown`), "Unexpected server response: 404");
  http.on("upgrade", (request, socket, head) => {
    if (request.url !== "/other") return;
    others.handleUpgrade(request, socket, head, (one) => one.send("other"));
  });
  server.subscribe("q", (message) => void message.respond("a"));
  const client = await dial(`${url}/edge/nats`);
  equal((await client.request("q", "", { timeout: 60_000 })).string(), "a");
  const leaf = await startServer({ leafnodes: { remotes: [{ url: `${url}/edge/nats` }] } });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  equal((await leaf.request("q", "", { timeout: 60_000 })).string(), "a");
  const other = new WebSocket(`${url}/other`);
  equal(String((await once(other, "message"))[0]), "other");
  other.close();
  equal(await (await fetch(url.replace("ws", "http"))).text(), "page");
  detach();
  await client.close();
  equal(http.listenerCount("upgrade"), 1);
});

test("the host's own check of the upgrade request decides, and may name the user", async (t) => {
  const { http, url } = await listen(t);
  const server = await startServer({ port: null, accounts: ["A"] });
  t.after(() => server.stop());
  server.attach(http, {
    authenticate: async (request) => {
      if (request.url?.endsWith("fail") === true) throw new Error("no database");
      if (request.url?.endsWith("bob") !== true) return false;
      return { account: "A", name: "bob", permissions: { publish: "q" } };
    },
  });
  server.subscribe(">", (message) => void message.respond("a"), { account: "A" });
  equal(await statusOf(`${url}/nats`), "Unexpected server response: 401");
  equal(await statusOf(`${url}/nats?fail`), "Unexpected server response: 401");
  const client = await dial(`${url}/nats?bob`);
  equal((await client.request("q", "", { timeout: 60_000 })).string(), "a");
  await rejects(client.request("x", "", { timeout: 60_000 }), /Permissions Violation/i);
  await client.close();
});

test("authenticate() is called for logins that match no configured user", async (t) => {
  const asked: Partial<ConnectRequest>[] = [];
  const log: string[] = [];
  const server = await startServer({
    accounts: { A: { users: [{ user: "own", password: "p" }] }, B: {} },
    leafnodes: { port: -1 },
    log: (_level, text) => void log.push(text),
    authenticate: async ({ kind, user, pass, nkey }) => {
      asked.push({ kind, user, pass, nkey });
      if (user === "broken") throw new Error("no database");
      return user === "alice" || nkey !== "" ? { account: "B", name: "alice" } : null;
    },
  });
  t.after(() => server.stop());
  const join = (user: string): Promise<NatsConnection> =>
    connect({ servers: server.clientUrl, user, pass: "p", reconnect: false });
  const own = await join("own");
  equal(asked.length, 0);
  const alice = await join("alice");
  deepEqual(asked.at(-1), { kind: "client", user: "alice", pass: "p", nkey: "" });
  await rejects(join("eve"), /Authorization Violation/);
  await rejects(join("broken"), /Authorization Violation/);
  equal(log.filter((line) => line.includes("authenticate: no database")).length, 1);
  const url = server.leafUrl.replace("//", "//alice:p@");
  const leaf = await startServer({ leafnodes: { remotes: [{ url }] } });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  equal(asked.at(-1)?.kind, "leaf");
  const { signer, publicKey, forger } = operatorUser();
  const keyed = await connect({ servers: server.clientUrl, authenticator: signer });
  equal(asked.at(-1)?.nkey, publicKey);
  const before = asked.length;
  await rejects(connect({ servers: server.clientUrl, authenticator: forger, reconnect: false }));
  equal(asked.length, before, "a key that was not proven is no question");
  await server.reload({
    accounts: { A: { users: [{ user: "own", password: "p" }] }, B: {} },
    leafnodes: { port: -1 },
  });
  await rejects(join("eve"), /Authorization Violation/);
  await Promise.all([own, alice, keyed].map((client) => client.close()));
});

test("connections of this process leave the official client's transport as it is", async (t) => {
  const server = await startServer({ port: null });
  t.after(() => server.stop());
  const factory = (): Transport => fail("the program's own transport was used");
  setTransportFactory({ factory });
  const first = await server.connect();
  const second = await server.connect();
  equal(getTransportFactory()?.factory, factory);
  await Promise.all([first.close(), second.close()]);
});
