/** The dashboard shows an account by the name in its JWT. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Views } from "../../../src/monitoring/dashboard/views.ts";
import type { Server } from "../../../src/server/index.ts";
import { Key } from "../auth/fixtures.ts";
import { reservePorts } from "../../support/ports.ts";
import { credsFile, Operator, user } from "./operators.ts";
import { dialPlain, start, until } from "./peers.ts";

async function view<Name extends keyof Views>(server: Server, name: Name, query = "") {
  const response = await fetch(`${server.monitoringUrl}/ui/api/${name}?${query}`);
  return (await response.json()) as Views[Name];
}

const eventsOf = async (server: Server): Promise<string> =>
  (await view(server, "events")).rows.map(({ text }) => text).join("\n");

for (const isPageOpen of [true, false])
  test(`links, clients and events have the account's name (page open: ${isPageOpen})`, async (t) => {
    const [operator, account] = [new Operator(), new Key("account")];
    operator.preload.set(account.public, operator.token(account, {}, { name: "acme" }));
    const { server: hub } = await operator.start(t, { httpPort: -1, leafnodes: { port: -1 } });
    if (isPageOpen) await view(hub, "status");
    const remotes = [{ url: hub.leafUrl, credentials: credsFile(account).path }];
    const { server: leaf } = await start(t, { serverName: "pump-1", leafnodes: { remotes } });
    await leaf.ready({ links: true });
    await user(t, hub, account);
    await leaf.stop();
    await until("the link's end", () => hub.inner.engine.account(account.public).leaves.size === 0);

    const events = await eventsOf(hub);
    match(events, /^The link to pump-1 \(account acme\) went down/m);
    ok(!events.includes(account.public), events);
    const { rows: clients } = await view(hub, "clients", "q=acme");
    deepEqual(
      clients.map((row) => [row.account, row.accountName]),
      [[account.public, "acme"]],
    );
    // An open page has sampled the links before the leaf node came.
    if (isPageOpen) return;
    for (const word of ["acme", account.public]) {
      const [link] = (await view(hub, "links", `q=${word}`)).rows;
      deepEqual([link?.name, link?.account, link?.accountName], ["pump-1", account.public, "acme"]);
    }
    for (const word of ["", "acme", account.public])
      equal((await view(hub, "explain", `subject=a&acc=${word}`)).account, account.public);
  });

test("an event says if a connection has no account, because it did not log in", async (t) => {
  const { server } = await new Operator().start(t, { httpPort: -1 });
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send("CONNECT {}\r\n");
  await peer.end();
  const events = await eventsOf(server);
  equal(
    events.replace(/\d+/, "N"),
    "Client N (not logged in) disconnected: Authentication Failure",
  );
});

test("a reconnect does not list an earlier outage's error again", async (t) => {
  const [port = 0] = await reservePorts(1);
  const leafnodes = { reconnect: 20, remotes: [{ url: `nats://127.0.0.1:${port}` }] };
  const { server } = await start(t, { httpPort: -1, ui: { token: "t" }, leafnodes });
  await until("a failed attempt", () => server.remotes.get(1)?.lastError !== "");
  await start(t, { leafnodes: { host: "127.0.0.1", port } });
  await server.ready({ links: true, timeout: 120_000 });
  await view(server, "status");
  const action = { method: "POST", headers: { "X-Frond-Token": "t" } };
  await fetch(`${server.monitoringUrl}/ui/api/remotes/1/reconnect`, action);
  const events = await eventsOf(server);
  match(events, /went down/);
  ok(!events.includes("refused"), events);
});
