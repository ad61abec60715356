/** The proxy between two real sockets: slow, late, stalled, cut. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import test, { type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FaultProxy, type FaultProxyOptions } from "../../../src/testing/servers/fault-proxy.ts";

/** A client of an echo server behind a proxy. */
async function echoThrough(
  t: TestContext,
  options: Omit<FaultProxyOptions, "port"> = {},
): Promise<{ proxy: FaultProxy; echo: (bytes: number) => Promise<number> }> {
  const server = createServer((socket) => socket.on("error", () => {}).pipe(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const proxy = await FaultProxy.start({
    port: (server.address() as AddressInfo).port,
    ...options,
  });
  const socket = connect({ host: "127.0.0.1", port: proxy.port });
  await once(socket, "connect");
  const gone = once(socket, "close");
  gone.catch(() => {});
  t.after(async () => {
    socket.destroy();
    await proxy.close();
    server.close();
  });
  const echo = async (bytes: number): Promise<number> => {
    const started = performance.now();
    let left = bytes;
    socket.write(Buffer.alloc(bytes, 1));
    while (left > 0) {
      const [chunk] = (await Promise.race([once(socket, "data"), gone])) as [unknown];
      if (!Buffer.isBuffer(chunk)) throw new Error("closed");
      left -= chunk.length;
    }
    return performance.now() - started;
  };
  return { proxy, echo };
}

test("bytes go through, and are counted", async (t) => {
  const { proxy, echo } = await echoThrough(t);
  await echo(100_000);
  assert.deepEqual([proxy.bytesUp, proxy.bytesDown, proxy.connections], [100_000, 100_000, 1]);
});

test("throttling limits the proxy's rate", async (t) => {
  const { echo } = await echoThrough(t, { up: 40_000 });
  assert.ok((await echo(20_000)) > 250);
});

test("a new limit applies to the bytes that directly follow it", async (t) => {
  const { proxy, echo } = await echoThrough(t);
  await echo(10);
  // The proxy's timer must have run without a limit.
  await sleep(50);
  const { segments } = proxy;
  proxy.throttle(0, 0);
  echo(10_000).catch(() => {});
  while (proxy.segments === segments) await sleep(1);
  assert.ok(proxy.bytesUp < 100, `${proxy.bytesUp} bytes passed`);
});

test("a delay counts each way", async (t) => {
  const { echo } = await echoThrough(t, { delay: 60 });
  assert.ok((await echo(10)) > 115);
});

test("a stalled line loses nothing, a cut one is reset", async (t) => {
  const { proxy, echo } = await echoThrough(t);
  await echo(10);
  proxy.stall();
  const order: string[] = [];
  setTimeout(() => {
    order.push("released");
    proxy.stall(false);
  }, 50);
  await echo(1000);
  order.push("echo");
  assert.deepEqual(order, ["released", "echo"]);
  const cut = assert.rejects(echo(1000));
  proxy.cut();
  await cut;
});

test("a cut closes a connection that is just shutting down", async (t) => {
  const accepted: Socket[] = [];
  const note = (message: unknown) => void accepted.push((message as { socket: Socket }).socket);
  subscribe("net.server.socket", note);
  t.after(() => unsubscribe("net.server.socket", note));
  const { proxy, echo } = await echoThrough(t);
  await echo(1);
  const near = accepted.find(({ localPort }) => localPort === proxy.port);
  assert.ok(near);

  near.end();
  proxy.cut();
  await once(near, "close");
  assert.equal(proxy.open, 0);
});
