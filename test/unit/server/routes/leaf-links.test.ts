/** Leaf nodes and clusters: one link of an account into a cluster, whatever the remotes say. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { logged, start, until } from "../peers.ts";
import { isMesh, type Member, member } from "./members.ts";

const leafnodes = { host: "127.0.0.1", port: -1 };

async function leafOf(
  t: TestContext,
  members: readonly Member[],
  reconnect = 1000,
): Promise<{ server: Server; log: string[] }> {
  const remotes = members.map(({ server }) => ({
    url: server.leafUrl,
    ignoreDiscoveredServers: true,
  }));
  return start(t, { serverName: "leaf", leafnodes: { remotes, reconnect } });
}

const states = (server: Server): string =>
  server.remotes
    .list()
    .map(({ state }) => state)
    .sort()
    .join();

const isKnown = (server: Server, subject: string): boolean =>
  server.inner.engine.global.sublist.match(utf8ToLatin1(subject), []).length > 0;

test("a leaf node with remotes to two members has one link, and another at once when that is lost", async (t) => {
  const one = await member(t, "h1", [], { leafnodes });
  const members = [one, await member(t, "h2", [one], { leafnodes })];
  await isMesh(...members);
  // By itself the other one would not try again for an hour.
  const { server: leaf, log } = await leafOf(t, members, 3_600_000);
  const refusal = await logged(log, /error .*Second link to cluster "C" refused/);
  assert.match(refusal, /account "\$G" has one through "h[12]"/);
  assert.equal(states(leaf), "up,waiting");

  const heard: string[] = [];
  leaf.subscribe("down", (message) => heard.push(message.string()));
  for (const { server } of members) server.subscribe("up", (m) => heard.push(m.string()));
  for (const { server } of members) await until("interest", () => isKnown(server, "down"));
  await until("interest", () => isKnown(leaf, "up"));
  for (const { server } of members) server.publish("down", "down");
  leaf.publish("up", "up");
  await until("all", () => heard.length >= 4);
  for (const { server } of members) await server.flush();
  await leaf.flush();
  assert.deepEqual(heard.sort(), ["down", "down", "up", "up"]);

  const first = members.find(({ server }) => server.inner.engine.global.leaves.size === 1);
  await first?.server.stop();
  await until("the other link", () => states(leaf) === "up,waiting");
});

test("clusters of one name are different ones until a route joins them", async (t) => {
  const members = [
    await member(t, "h1", [], { leafnodes }),
    await member(t, "h2", [], { leafnodes }),
  ];
  const { server: leaf, log } = await leafOf(t, members);
  await until("two links", () => states(leaf) === "up,up");
  const [one, other] = members;
  assert.ok(one !== undefined && other !== undefined);
  await one.server.reload({
    ...one.options,
    cluster: { ...one.options.cluster, routes: [other.route] },
  });
  await isMesh(...members);
  await logged(log, /error .*Second link to cluster "C" refused/);
  await until("one link", () => states(leaf) === "up,waiting");
});
