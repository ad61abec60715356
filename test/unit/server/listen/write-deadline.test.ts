import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect as connectTcp, type Socket } from "node:net";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { logged, makeCertificate, start } from "../peers.ts";
import { slowTest } from "../../../support/slow.ts";

const SUBSCRIBE = 'CONNECT {"verbose":false}\r\nSUB flood 1\r\nPING\r\n';
const PAYLOAD = new Uint8Array(1_000_000);
const MESSAGES = 30;
/** Large enough for the kernel to report progress more often than the deadline. */
const STEP = 200_000;

/** More than the buffers of the kernel hold. */
async function flood(server: Server): Promise<void> {
  const publisher = await server.connect();
  for (let i = 0; i < MESSAGES; i++) publisher.publish("flood", PAYLOAD);
  await publisher.flush();
  await publisher.close();
}

async function subscribe(t: TestContext, socket: Socket): Promise<void> {
  t.after(() => socket.destroy());
  socket.on("error", () => {});
  socket.write(SUBSCRIBE);
  for (let text = ""; !text.includes("PONG");) {
    text += await new Promise<string>((resolve) => socket.once("data", (d) => resolve(String(d))));
  }
  socket.removeAllListeners("data");
  socket.pause();
}

/** Reads with pauses, for much longer than the deadline. Resolves with how much there was. */
async function readSlowly(socket: Socket): Promise<number> {
  let read = 0;
  let taken = 0;
  socket.on("data", (chunk: Uint8Array) => {
    read += chunk.length;
    taken += chunk.length;
    if (taken > STEP) socket.pause();
  });
  while (read < MESSAGES * PAYLOAD.length && !socket.destroyed) {
    taken = 0;
    socket.resume();
    await sleep(40);
  }
  return read;
}

test("a client that reads nothing is closed at the write deadline", async (t) => {
  const { server, log } = await start(t, { writeDeadline: 300 });
  const socket = connectTcp(server.inner.clientPort, "127.0.0.1");
  await subscribe(t, socket);
  await flood(server);
  await logged(
    log,
    /Slow Consumer Detected: WriteDeadline of 300ms exceeded with \d+ chunks of \d+ total bytes\./,
  );
  await logged(log, /Client connection closed: Slow Consumer \(Write Deadline\)/);
});

/** A try in which the machine held this process up for long says nothing, and is made again. */
async function stays(
  t: TestContext,
  options: StartOptions,
  dial: (port: number) => Socket,
): Promise<void> {
  const { server, log } = await start(t, { ...options, writeDeadline: 3000 });
  for (let tries = 1; ; tries++) {
    const socket = dial(server.inner.clientPort);
    await subscribe(t, socket);
    const delays = monitorEventLoopDelay();
    delays.enable();
    await flood(server);
    const read = await readSlowly(socket);
    delays.disable();
    if (read >= MESSAGES * PAYLOAD.length) return;
    assert.ok(delays.max > 1e9 && tries < 20, log.join("\n"));
  }
}

slowTest("a client that reads slowly stays", (t) =>
  stays(t, {}, (port) => connectTcp(port, "127.0.0.1")),
);

slowTest("a client that reads slowly over TLS stays", (t) => {
  const tls = makeCertificate();
  const ca = readFileSync(tls.certFile);
  const dial = (port: number): Socket =>
    connectTls({ port, host: "127.0.0.1", ca, servername: "localhost" });
  return stays(t, { tls: { ...tls, handshakeFirst: true } }, dial);
});
