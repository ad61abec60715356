/** A browser's cookies reach a hook, or log a client in, only from the application's own pages. */
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { dialWebSocket, start, until } from "../peers.ts";

const LISTED = { allowedOrigins: ["https://app.test"] };

for (const [name, headers, rules, getsCookie] of [
  ["a program", {}, {}, true],
  ["the own page on another port", { origin: "http://127.0.0.1:1" }, {}, true],
  [
    "a page behind a proxy",
    { origin: "https://app.test", "x-forwarded-host": "app.test" },
    {},
    true,
  ],
  [
    "a page behind a proxy that adds a final dot",
    { origin: "https://app.test", "x-forwarded-host": "app.test." },
    {},
    true,
  ],
  ["a listed page", { origin: "https://app.test" }, LISTED, true],
  ["a foreign page", { origin: "https://other.test" }, {}, false],
  ["a sandboxed page", { origin: "null" }, {}, false],
  ["a page that is not listed", { origin: "https://other.test" }, LISTED, false],
] as const)
  test(`the hooks get ${getsCookie ? "the" : "no"} cookie of ${name}`, async (t) => {
    const seen: boolean[] = [];
    const note = (given: unknown): boolean => seen.push(JSON.stringify(given).includes("id=7")) > 0;
    const { server } = await start(t, {
      websocket: { port: -1, noTls: true, ...rules },
      authenticate: (request) => note(request.headers),
    });
    const http = createServer();
    await once(http.listen(0, "127.0.0.1"), "listening");
    t.after(() => http.close());
    server.attach(http, {
      authenticate: (request) =>
        note([request.headers, Reflect.get(request, "rawHeaders")]) && { name: "ann" },
    });
    const attached = `ws://127.0.0.1:${(http.address() as AddressInfo).port}/nats`;
    for (const url of [attached, server.websocketUrl]) {
      const peer = dialWebSocket(t, url, { headers: { ...headers, cookie: "id=7" } });
      peer.send("CONNECT {}\r\nPING\r\n");
      await until("the answer", () => peer.closed || peer.received.includes("PONG"));
    }
    // The port refuses a page that is not listed before it asks the hook.
    const calls = rules === LISTED && !getsCookie ? 1 : 2;
    deepEqual(seen, Array.from({ length: calls }).fill(getsCookie));
  });

for (const [origin, host, rules, logsIn] of [
  ["https://nats.example.test", "nats.example.test", {}, true],
  ["https://app.example.test", "nats.example.test:8443", {}, true],
  ["https://example.test", "nats.example.test", {}, true],
  ["https://app.example.test", "example.test", {}, true],
  ["https://app.example.test", "nats.example.test.:8443", {}, true],
  ["https://app.example.test.", "nats.example.test", {}, true],
  ["https://app.test", "nats.example.test", LISTED, true],
  ["https://other.test", "nats.example.test", {}, false],
  ["https://other.test", "example.test", {}, false],
  ["https://other.test.", "example.test.", {}, false],
  ["https://not-example.test", "nats.example.test", {}, false],
  ["http://10.0.0.1", "127.0.0.1", {}, false],
  ["https://other.test", "example.test.", {}, false],
  ["https://app.shop.co.uk", "nats.shop.co.uk", {}, true],
  ["https://app.shop.co.uk", "shop.co.uk", {}, true],
  ["https://app.shop.fly.dev", "shop.fly.dev", {}, true],
  ["http://localhost:3000", "localhost:8080", {}, true],
  ["https://other.co.uk", "shop.co.uk", {}, false],
  ["https://co.uk", "shop.co.uk", {}, false],
  ["https://other.fly.dev", "shop.fly.dev", {}, false],
  ["https://other.fly.dev", "fly.dev", {}, false],
  ["https://bucket.s3.amazonaws.com", "nats.amazonaws.com", {}, false],
  ["https://other.xn--55qx5d.cn", "shop.xn--55qx5d.cn", {}, false],
  ["https://app.us.example.test", "nats.eu.example.test", {}, false],
  ["null", "nats.example.test", {}, false],
  ["null", ".", {}, false],
] as const)
  test(`token_cookie ${logsIn ? "admits" : "refuses"} the page ${origin} at ${host}`, async (t) => {
    const { server } = await start(t, {
      authorization: { token: "7" },
      websocket: { port: -1, noTls: true, tokenCookie: "id", ...rules },
    });
    const headers = { origin, host, cookie: "id=7" };
    const peer = dialWebSocket(t, server.websocketUrl, { headers });
    peer.send("CONNECT {}\r\nPING\r\n");
    await peer.until(/PONG|Authorization Violation/);
    equal(peer.received.includes("PONG"), logsIn);
  });
