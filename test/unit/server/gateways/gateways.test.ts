/** Super-clusters of servers in one process, as a program or its tests use them. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createConnection } from "node:net";
import { test } from "node:test";
import { testServer, testSuperCluster } from "../../../../src/testing/public.ts";
import { connect } from "@nats-io/transport-node";
import { slowTest } from "../../../support/slow.ts";
import type { ServerAddress } from "../../../../src/config/server-address.ts";

test("two clusters exchange requests, and report each other", async (t) => {
  const clusters = await testSuperCluster(t.after.bind(t), { size: 2, httpPort: -1 });
  const [east, west] = clusters.map((servers) => servers[1]);
  ok(east && west);
  west.subscribe("time", (message) => void message.respond("noon"));
  await east.ready({ interest: "time", timeout: 60_000 });
  equal((await east.request("time", "", { timeout: 60_000 })).string(), "noon");

  const get = async (path: string) =>
    JSON.parse(await (await fetch(`${east.monitoringUrl}${path}`)).text());
  const { outbound_gateways: outbound } = await get("/gatewayz?acc_name=$G&subs=1");
  deepEqual(outbound.c2.accounts[0].subscriptions_list, ["time"]);
  const [link] = (await get("/linkz")).gateways;
  deepEqual([link.name, link.state], ["c2", "up"]);
  equal((await get("/explainz?subject=time")).gateways[0].out.crosses, true);
  equal((await get("/explainz?subject=other")).gateways[0].out.reasons[0].rule, "no-interest");
});

test("a gateway's url may be a server of the same program", async (t) => {
  const after = t.after.bind(t);
  const towards = (url: ServerAddress) =>
    testServer(after, { gateway: { name: "east", port: -1, gateways: [{ name: "west", url }] } });
  const east = await towards(await testServer(after, { gateway: { name: "west", port: -1 } }));
  await east.ready({ clusters: 2, timeout: 60_000 });
  await rejects(towards(await testServer(after)), /start it with gateway: /);
});

test("ready names a cluster that cannot be reached, and a reload cannot change the list", async (t) => {
  const gateway = {
    name: "east",
    port: -1,
    gateways: [{ name: "west", url: "nats://127.0.0.1:1" }],
  };
  const server = await testServer(t.after.bind(t), { gateway });
  await rejects(server.ready({ clusters: 2, timeout: 20 }), /1 of 2 clusters.*west/);
  await server.reload({ gateway });
  await rejects(server.reload({ gateway: { ...gateway, gateways: [] } }), (error: Error) => {
    match(error.message, /reload not supported for Gateway.*\(gateways\)/);
    return true;
  });
});

slowTest("an account's connection limit counts in all clusters", async (t) => {
  const accounts = {
    SYS: {},
    A: { users: [{ user: "a", password: "a" }], limits: { maxConnections: 1 } },
  };
  const clusters = await testSuperCluster(t.after.bind(t), { accounts, systemAccount: "SYS" });
  const [east, west] = clusters.flat();
  ok(east && west);
  const login = { user: "a", pass: "a", reconnect: false };
  const first = await connect({ servers: east.clientUrl, ...login });
  t.after(() => first.close());
  // The second login is refused, or one of the two is closed once the clusters compare counts.
  const ended = await connect({ servers: west.clientUrl, ...login }).then(
    (second) => {
      t.after(() => second.close());
      return Promise.race([first.closed(), second.closed()]);
    },
    (error: unknown) => error,
  );
  match(String(ended), /maximum account active connections/i);
});

slowTest(
  "silent connections beyond max_unauthenticated evict no route and no gateway",
  async (t) => {
    const options = { size: 2, maxUnauthenticated: 8, httpPort: -1 };
    const [[server] = []] = await testSuperCluster(t.after.bind(t), options);
    ok(server);
    const get = async (path: string) =>
      JSON.parse(await (await fetch(server.monitoringUrl + path)).text());
    const ids = async (): Promise<number[]> => [
      ...(await get("/routez")).routes.map(({ rid }: { rid: number }) => rid),
      ...((await get("/gatewayz")).inbound_gateways.c2 ?? []).map(
        ({ connection }: { connection: { cid: number } }) => connection.cid,
      ),
    ];
    const before = await ids();
    const port = Number(new URL(server.gatewayUrl).port);
    const sockets = Array.from({ length: 20 }, () => createConnection(port, "127.0.0.1").resume());
    await Promise.race(sockets.map((socket) => once(socket, "close")));
    for (const socket of sockets) socket.destroy();
    const after = await ids();
    deepEqual(
      before.filter((id) => !after.includes(id)),
      [],
    );
  },
);

test("/varz lists the configured URLs of the server's own cluster, without their logins", async (t) => {
  const gateways = [{ name: "east", urls: ["nats://a:secret@127.0.0.1:1", "nats://127.0.0.1:2"] }];
  const gateway = { name: "east", port: -1, gateways };
  const server = await testServer(t.after.bind(t), { gateway, httpPort: -1 });
  const varz = JSON.parse(await (await fetch(`${server.monitoringUrl}/varz`)).text());
  deepEqual(varz.gateway.gateways, [{ name: "east", urls: ["127.0.0.1:1", "127.0.0.1:2"] }]);
});
