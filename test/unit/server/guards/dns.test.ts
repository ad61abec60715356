/** An exception in the handling of a host name's addresses fails only that attempt to connect. */
import { equal } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { HostResolver, socketLookup } from "../../../../src/transports/node/dns/lookup.ts";
import { logged, start, until } from "../peers.ts";

/** The first result for `localhost` throws when it is read. */
function throwAtFirstResult(t: TestContext): void {
  let reads = 0;
  t.mock.method(HostResolver.prototype, "lookUp", async (host: string) => [
    {
      family: 4,
      get address(): string {
        if (host === "localhost" && reads++ === 0) throw new Error("boom");
        return "127.0.0.1";
      },
    },
  ]);
}

test("a socket receives an exception in its lookup's result as an error", async (t) => {
  throwAtFirstResult(t);
  const { server } = await start(t);
  const socket = connect({
    host: "localhost",
    port: server.inner.clientPort,
    lookup: socketLookup(),
  });
  const [error] = (await once(socket, "error")) as [Error];
  equal(error.message, "boom");
});

const at = { host: "127.0.0.1", port: -1 };
const named = (url: string): string => url.replace("127.0.0.1", "localhost");
const KINDS: Record<string, [StartOptions, (hub: Server) => StartOptions]> = {
  "leaf node": [
    { leafnodes: at },
    (hub) => ({ leafnodes: { remotes: [{ urls: [named(hub.leafUrl)] }] } }),
  ],
  route: [
    { cluster: { ...at, name: "A" } },
    (hub) => ({ cluster: { ...at, name: "A", routes: [named(hub.routeUrl)] } }),
  ],
  gateway: [
    { gateway: { ...at, name: "A" } },
    (hub) => ({
      gateway: { ...at, name: "B", gateways: [{ name: "A", urls: [named(hub.gatewayUrl)] }] },
    }),
  ],
};

for (const [kind, [listening, dialling]] of Object.entries(KINDS))
  test(`a ${kind} dials again after an exception in its lookup's result`, async (t) => {
    throwAtFirstResult(t);
    const { server: hub } = await start(t, listening);
    let received = 0;
    hub.subscribe("a", () => void received++);
    const { server, log } = await start(t, dialling(hub));
    await logged(log, /boom/);
    await until("a message across the link", () => {
      server.publish("a");
      return received > 0;
    });
  });
