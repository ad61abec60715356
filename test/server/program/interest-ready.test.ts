/** When interest of one server of this process is known to another. */
import { equal, rejects } from "node:assert/strict";
import { after, before, test } from "node:test";
import { type Server, startServer } from "../../../src/server/index.ts";

let hub: Server;
let leaf: Server;

before(async () => {
  hub = await startServer({ leafnodes: { port: -1 } });
  leaf = await startServer({ leafnodes: { remotes: [{ url: hub.leafUrl }] } });
  await leaf.ready({ links: true, timeout: 120_000 });
});

after(async () => {
  await leaf.stop();
  await hub.stop();
});

test("after flush() on one server a request through another is answered, every time", async () => {
  const [service, client] = [await hub.connect(), await leaf.connect()];
  for (let i = 0; i < 100; i++) {
    service.subscribe(`q.${i}`, { callback: (_error, message) => void message.respond("a") });
    await service.flush();
    equal((await client.request(`q.${i}`, "", { timeout: 60_000 })).string(), "a");
  }
});

test("ready({ interest }) resolves when somebody behind a link subscribes", async () => {
  const late = { code: "NO_INTEREST", message: /"orders\.new"/ };
  await rejects(leaf.ready({ interest: "orders.new", timeout: 20 }), late);
  const ready = leaf.ready({ interest: "orders.new", timeout: 60_000 });
  const client = await hub.connect();
  client.subscribe("orders.*", { callback: () => {} });
  await ready;
});
