/** A hook gets a browser's cookies only from the application's own pages. */
import { deepEqual } from "node:assert/strict";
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
