/** Which addresses a listener answers on, and the URLs that name them. */
import assert from "node:assert/strict";
import { createServer, connect } from "node:net";
import { test } from "node:test";
import { startServer } from "../../../../src/server/index.ts";
import { unreadyAddresses } from "../../../../src/server/listen/urls.ts";

const KINDS = ["nats", "leafnodes", "websocket", "monitoring"] as const;

function answers(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

function hasIpv6(): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ host: "::1", port: 0 }, () => server.close(() => resolve(true)));
  });
}

async function listening(t: { after(fn: () => unknown): void }, host: string) {
  const server = await startServer({
    host,
    port: -1,
    httpPort: -1,
    leafnodes: { host, port: -1 },
    websocket: { host, port: -1, noTls: true },
  });
  t.after(() => server.stop());
  return server;
}

test("a wildcard of either family answers on both; each URL of it does", async (t) => {
  const ipv6 = await hasIpv6();
  if (!ipv6) t.diagnostic("this machine has no IPv6: only IPv4 is looked at");
  for (const host of ["0.0.0.0", "::"]) {
    const server = await listening(t, host);
    const ports = server.inner.ports();
    for (const kind of KINDS) {
      const urls = ports[kind].map((url) => new URL(url));
      assert.equal(urls[0]?.hostname, "127.0.0.1", kind);
      const port = Number(urls[0].port);
      assert.equal(await answers("::1", port), ipv6, `${kind} of ${host} on ::1`);
      for (const { hostname } of urls) {
        const address = hostname.replace(/^\[|\]$/g, "");
        assert.ok(await answers(address, port), `${kind} of ${host} on ${address}`);
      }
    }
    assert.equal(server.clientUrl, ports.nats[0]);
    assert.equal(server.leafUrl, ports.leafnodes[0]);
  }
});

test("a listener binds only to its configured address or name", async (t) => {
  for (const host of ["127.0.0.1", "localhost"]) {
    const server = await listening(t, host);
    const ports = server.inner.ports();
    for (const kind of KINDS) {
      const [url = "", ...others] = ports[kind];
      assert.deepEqual(others, []);
      assert.equal(new URL(url).hostname, "127.0.0.1");
      assert.equal(await answers("::1", Number(new URL(url).port)), false, `${kind} of ${host}`);
    }
  }
});

test("tentative and duplicate addresses are not advertised", () => {
  const table = ["80", "c0", "c8", "c4"].map(
    (flags, i) => `fd01000000000000000000000000000${i + 1} 03 40 00 ${flags}       v0\n`,
  );
  assert.deepEqual(unreadyAddresses(table.join("")), ["fd01::2", "fd01::3"]);
});
