/** When interest of one server of this process is known to another. */
import { equal, rejects } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { startServer } from "../../../../src/server/index.ts";

async function startHub(t: TestContext) {
  const hub = await startServer({ leafnodes: { port: -1 } });
  t.after(() => hub.stop());
  return hub;
}

async function startLeaf(t: TestContext, url: string) {
  const leaf = await startServer({ leafnodes: { remotes: [{ url }] } });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  return leaf;
}

/** Subscribes at a hub, flushes, and requests through its leaf. `meanwhile` runs during each flush. */
async function requestAfterFlush(t: TestContext, times: number, meanwhile = () => {}) {
  const hub = await startHub(t);
  const leaf = await startLeaf(t, hub.leafUrl);
  const [service, client] = [await hub.connect(), await leaf.connect()];
  for (let i = 0; i < times; i++) {
    service.subscribe(`q.${i}`, { callback: (_error, message) => void message.respond("a") });
    const flushed = service.flush();
    process.nextTick(meanwhile);
    await flushed;
    equal((await client.request(`q.${i}`, "", { timeout: 60_000 })).string(), "a");
  }
}

test("after flush() on one server a request through another is answered, every time", (t) =>
  requestAfterFlush(t, 100));

test("a request after flush() is answered even if the process pauses during the flush", (t) =>
  requestAfterFlush(t, 2, () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
  }));

test("flush() after a subscription returns while the hub does not answer", async (t) => {
  const hub = await startHub(t);
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(Number(new URL(hub.leafUrl).port), "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => {}));
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  const leaf = await startLeaf(t, `nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  const client = await leaf.connect();
  for (const socket of sockets) socket.unpipe();
  client.subscribe("q", { callback: () => {} });
  await Promise.all([client.flush(), client.flush()]);
  equal(sockets.length, 2, "the leaf still has its first connection");
  await leaf.ready({ links: true, timeout: 1 });
});

test("ready({ interest }) resolves when somebody behind a link subscribes", async (t) => {
  const hub = await startHub(t);
  const leaf = await startLeaf(t, hub.leafUrl);
  const late = { code: "NO_INTEREST", message: /"orders\.new"/ };
  await rejects(leaf.ready({ interest: "orders.new", timeout: 20 }), late);
  const ready = leaf.ready({ interest: "orders.new", timeout: 60_000 });
  const client = await hub.connect();
  client.subscribe("orders.*", { callback: () => {} });
  await ready;
});
