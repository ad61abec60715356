/** The `$SYS/broker` topics. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, start } from "./client.ts";

const permissions = { subscribe: { deny: ["$SYS.broker.clients.>"] } };
const OPTIONS = {
  mqtt: true,
  accounts: {
    A: { jetstream: true, users: [{ user: "a", password: "pw" }] },
    B: { jetstream: true, users: [{ user: "b", password: "pw", permissions }] },
  },
};

async function statusOf(client: Client, filter = "$SYS/#"): Promise<Map<string, string>> {
  await client.subscribe(filter, 1);
  const retained = (await client.drain()).filter(({ retain }) => retain);
  return new Map(
    retained.map(({ topic, payload }) => [topic.replace("$SYS/broker/", ""), payload]),
  );
}

test("a subscriber gets the values of its own account that its permissions allow", async (t) => {
  const server = await start(t, OPTIONS);
  const away = await Client.connect(server, { user: "a", id: "away", resume: true });
  await away.publish("t", "x", 1);
  away.drop();
  const b = await statusOf(await Client.connect(server, { user: "b" }));
  const a = await statusOf(await Client.connect(server, { user: "a" }));
  const names = ["clients/connected", "clients/total", "messages/received"];
  assert.deepEqual(
    names.map((name) => a.get(name)),
    ["1", "2", "1"],
  );
  assert.deepEqual(
    names.map((name) => b.get(name)),
    [undefined, undefined, "0"],
  );
  assert.match(`${a.get("version")}, ${a.get("uptime")}`, /^frond version \S+, \d+ seconds$/);
  assert.equal((await statusOf(await Client.connect(server, { user: "a" }), "#")).size, 0);
});

test("a client cannot publish a status value, but a bridge can publish its state", async (t) => {
  const client = await Client.connect(await start(t, { mqtt: true }), { v5: true });
  assert.equal(await client.publish("$SYS/broker/uptime", "0", 1, true), 0x87);
  assert.equal(await client.publish("$SYS/broker/connection/a.b/state", "1", 1, true), 0);
});
