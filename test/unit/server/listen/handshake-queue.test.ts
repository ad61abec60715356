/** The order of a hub's work when many leaf nodes connect at once. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { connect as connectTls, TLSSocket } from "node:tls";
import { Timer } from "../../../../src/runtime/timer.ts";
import { HandshakeQueue } from "../../../../src/server/listen/handshake-queue.ts";
import { slowTest } from "../../../support/slow.ts";
import { dialPlain, logged, makeCertificate, start, until } from "../peers.ts";

test("handshakes start in order, a few in each iteration, and without withdrawn ones", async () => {
  const queue = new HandshakeQueue();
  const started: number[] = [];
  const withdraw = Array.from({ length: 9 }, (_, i) => queue.add(() => started.push(i)));
  withdraw[1]?.();
  while (started.length === 0) await turn();
  deepEqual(started, [0, 2, 3, 4]);
  await turn();
  equal(started.length, 8);
});

test("a handshake that is withdrawn one iteration after its arrival does not start", async () => {
  let starts = 0;
  const withdraw = new HandshakeQueue().add(() => starts++);
  await turn();
  withdraw();
  await turn();
  equal(starts, 0);
});

test("a slowed queue starts a few handshakes in each interval, and the rest when that ends", async (t) => {
  const intervals: number[] = [];
  const after = t.mock.method(Timer.prototype, "after", function (this: Timer, delay: number) {
    intervals.push(delay);
    return this.soon();
  });
  const queue = new HandshakeQueue();
  let starts = 0;
  queue.isSlowed = () => starts < 8;
  for (let i = 0; i < 20; i++) queue.add(() => starts++);
  await until("all handshakes", () => starts === 20);
  after.mock.restore();
  deepEqual(intervals, [200, 200, 200]);
});

/** A hub whose queue does not move until the test calls what is `waiting`. */
async function startBusy(t: TestContext, timeout: number, maxUnauthenticated = 0) {
  const waiting = new Set<() => void>();
  t.mock.method(HandshakeQueue.prototype, "add", (begin: () => void) => {
    waiting.add(begin);
    return () => waiting.delete(begin);
  });
  const tls = { ...makeCertificate(), timeout };
  const leafnodes = { port: -1, tls, authorization: { timeout } };
  const { server } = await start(t, { leafnodes, maxUnauthenticated });
  const port = Number(new URL(server.leafUrl).port);
  const enqueue = async (): Promise<Socket> => {
    const { size } = waiting;
    const socket = connect(port, "127.0.0.1");
    await once(socket, "data");
    const secure = connectTls({ socket, rejectUnauthorized: false }).on("error", () => {});
    t.after(() => secure.destroy());
    await until("the hello", () => waiting.size > size);
    return secure;
  };
  return { port, waiting, enqueue, startFirst: () => [...waiting][0]?.() };
}

async function logIn(socket: Socket): Promise<void> {
  let received = "";
  socket.on("data", (chunk) => (received += String(chunk))).write("CONNECT {}\r\n");
  await until("the answer", () => socket.destroyed || received.includes("connect_info"));
  ok(received.includes("connect_info"), received);
}

test("a connection that is abandoned in the queue gets no TLS state", async (t) => {
  const setUps = t.mock.method(TLSSocket.prototype, "setKeyCert");
  const { waiting, enqueue, startFirst } = await startBusy(t, 120_000);
  const [abandoned, patient] = [await enqueue(), await enqueue()];
  abandoned.destroy();
  await until("the withdrawal", () => waiting.size === 1);
  startFirst();
  await logIn(patient);
  equal(setUps.mock.callCount(), 1);
});

slowTest("the time in the queue counts towards no timeout", async (t) => {
  const { port, enqueue, startFirst } = await startBusy(t, 4000);
  const socket = await enqueue();
  const silent = dialPlain(t, port);
  await until("the timeout of a later, silent connection", () => silent.closed);
  startFirst();
  await logIn(socket);
});

test("max_unauthenticated evicts a waiting connection before a begun login", async (t) => {
  const { port, waiting, enqueue, startFirst } = await startBusy(t, 120_000, 2);
  const begun = await enqueue();
  await enqueue();
  startFirst();
  await once(begun, "secureConnect");
  dialPlain(t, port);
  await until("the eviction", () => waiting.size === 0 || begun.destroyed);
  await logIn(begun);
});

test(
  "connections that were closed in the kernel's queue get no link, and a health check gets its INFO",
  { skip: process.platform === "win32" },
  async (t) => {
    const { server, log } = await start(t, { leafnodes: { port: -1, tls: makeCertificate() } });
    const port = Number(new URL(server.leafUrl).port);
    const [info] = await once(connect(port, "127.0.0.1").end(), "data");
    ok(String(info).startsWith("INFO "));
    // The hub cannot accept while this thread waits for the child.
    const dial = `const s = net.connect(${port}, "127.0.0.1", () => s.destroy())`;
    execFileSync(process.execPath, ["-e", `for (let i = 0; i < 100; i++) { ${dial} }`]);
    const last = dialPlain(t, port);
    await until("the INFO", () => last.received !== "");
    await logged(log, /Skipped \d+ leafnode connections/);
    ok(log.filter((line) => line.includes("connection created")).length < 50);
  },
);
