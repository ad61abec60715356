/** JetStream between Frond and nats-server: mirrors and sources in both directions, and shared APIs. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect, type ConnectionOptions } from "@nats-io/transport-node";
import { Client, external, numbers } from "../unit/server/jetstream/client.ts";
import { start } from "../unit/server/peers.ts";
import { natsServer, oldNatsServer, ServerUnderTest, skipWithout } from "./servers.ts";
import { reservePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";

const HOSTING = `listen: "127.0.0.1:-1", server_name: other
jetstream { store_dir: "./js", domain: other }`;
const ACCOUNTS = `accounts {
  A { jetstream: enabled, users: [ { user: a, password: p } ] }
  SYS { users: [ { user: sys, password: p } ] }
}
system_account: SYS`;

async function clientOf(
  t: TestContext,
  server: ServerUnderTest,
  options: ConnectionOptions = {},
): Promise<Client> {
  const nc = await connect({
    servers: `127.0.0.1:${await server.clientPort()}`,
    reconnect: false,
    ...options,
  });
  t.after(() => nc.close());
  return new Client(nc);
}

async function copiesBothWays(frond: Client, other: Client, retention: string): Promise<void> {
  await Promise.all([
    frond.via("$JS.other.API").reachable(),
    other.via("$JS.frond.API").reachable(),
  ]);
  const directions = [
    [frond, other, "frond"],
    [other, frond, "other"],
  ] as const;
  for (const [origin, target, domain] of directions) {
    const [kept, queued] = [`KEPT_${domain}`, `QUEUED_${domain}`];
    await origin.stream(kept);
    await origin.stream(queued, { retention });
    await origin.put(kept, "first", { Colour: "red" });
    await origin.fill(queued, 1, 100);
    await target.stream("MIRROR", { mirror: { name: kept, ...external(domain) } });
    await target.stream("SOURCED", { sources: [{ name: queued, ...external(domain) }] });
    await origin.fill(queued, 101, 200);
    await Promise.all([target.holds("MIRROR", 1), target.holds("SOURCED", 200)]);
    deepEqual(await target.get("MIRROR", 1), await origin.get(kept, 1));
    deepEqual(await target.texts("SOURCED"), numbers(1, 200));
    await origin.holds(queued, retention === "workqueue" ? 0 : 200);
  }
}

// Before 2.14, nats-server cannot source a work queue without loss.
for (const [program, retention] of [
  [natsServer, "workqueue"],
  [oldNatsServer, "limits"],
] as const) {
  const skip = skipWithout(program);

  test(
    `a Frond leaf and a hub of ${program.name} copy each other's streams`,
    { skip },
    async (t) => {
      const hub = await ServerUnderTest.start(
        t,
        program,
        `${HOSTING}\nleafnodes { listen: "127.0.0.1:-1" }`,
      );
      const remotes = [{ url: `nats-leaf://127.0.0.1:${await hub.leafPort()}` }];
      const { server } = await start(t, { jetstream: { domain: "frond" }, leafnodes: { remotes } });
      await copiesBothWays(await Client.of(t, server), await clientOf(t, hub), retention);
    },
  );

  test(
    `a Frond hub and a leaf of ${program.name} copy each other's streams`,
    { skip },
    async (t) => {
      const { server } = await start(t, {
        jetstream: { domain: "frond" },
        leafnodes: { port: -1 },
      });
      const config = `${HOSTING}\nleafnodes { remotes: [ { url: "${server.leafUrl}" } ] }`;
      const leaf = await ServerUnderTest.start(t, program, config);
      await copiesBothWays(await Client.of(t, server), await clientOf(t, leaf), retention);
    },
  );
}

test(
  "a leaf without JetStream uses its hub's through the system account",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const hub = await ServerUnderTest.start(
      t,
      natsServer,
      `${HOSTING}\n${ACCOUNTS}\nleafnodes { listen: "127.0.0.1:-1" }`,
    );
    const port = await hub.leafPort();
    const remote = (user: string, account: string) => ({
      url: `nats-leaf://${user}:p@127.0.0.1:${port}`,
      account,
    });
    const { server } = await start(t, {
      jetstream: { enabled: false, domain: "other" },
      systemAccount: "SYS",
      accounts: { A: { jetstream: true, users: [{ user: "a", password: "p" }] }, SYS: {} },
      leafnodes: { remotes: [remote("a", "A"), remote("sys", "SYS")] },
    });
    await server.ready({ links: true });
    const login = { user: "a", pass: "p" };
    const atLeaf = await Client.of(t, server, login);
    await atLeaf.reachable();
    await atLeaf.stream("S");
    equal(await (await clientOf(t, hub, login)).code("STREAM.INFO.S"), 0);
  },
);

test(
  "a cluster member without JetStream passes requests to the members that have it",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const { server } = await start(t, { serverName: "frond", cluster: { name: "c", port: -1 } });
    for (const name of ["one", "two"]) {
      const config = `listen: "127.0.0.1:-1", server_name: ${name}, jetstream { store_dir: "./js" }
      cluster { name: c, listen: "127.0.0.1:-1", routes: [ "${server.routeUrl}" ] }`;
      await ServerUnderTest.start(t, natsServer, config);
    }
    await storesAndReads(await Client.of(t, server));
  },
);

test(
  "a server without JetStream passes requests through a gateway",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const { server } = await start(t, { serverName: "frond", gateway: { name: "f", port: -1 } });
    const routes = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
    for (const [i, listen] of routes.entries()) {
      const config = `listen: "127.0.0.1:-1", server_name: n${i}, jetstream { store_dir: "./js" }
      cluster { name: c, listen: "${listen}", routes: [ "nats://${routes[1 - i]}" ] }
      gateway { name: c, listen: "127.0.0.1:-1", gateways: [ { name: f, url: "${server.gatewayUrl}" } ] }`;
      await ServerUnderTest.start(t, natsServer, config);
    }
    await storesAndReads(await Client.of(t, server), { placement: { cluster: "c" } });
  },
);

async function storesAndReads(client: Client, config = {}): Promise<void> {
  // Requests are lost while the members elect a leader.
  await until("a stream", async () => {
    const request = client.nc.request(
      "$JS.API.STREAM.CREATE.S",
      JSON.stringify({ name: "S", ...config }),
    );
    return request.then(
      (reply) => !reply.string().includes('"error"'),
      () => false,
    );
  });
  await until("the stream's interest", () => client.put("S", "1").catch(() => false as const));
  // A pull gets a 503 until the new consumer's interest has crossed the route.
  await until("the stored message", async () => (await client.texts("S")).join() === "1");
}
