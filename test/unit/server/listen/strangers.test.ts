/** What a peer that has not authenticated, or never reads, can make a server do is bounded by what it sends. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { deflateRawSync } from "node:zlib";
import { S2Writer } from "../../../../src/transports/node/s2-stream.ts";
import { logged, start, until } from "../peers.ts";

const authorization = { user: "a", password: "b" };

/** An S2 block that announces `length` equal bytes, in about 20 of its own. */
function s2Bomb(length: number): Buffer {
  const varint: number[] = [];
  for (let left = length; ; left = Math.floor(left / 128)) {
    varint.push(left > 127 ? (left & 127) | 128 : left);
    if (left <= 127) break;
  }
  // One literal, a copy of it, and a repeat of what is left.
  const repeat = length - 1 - 4 - 65540;
  const elements = [0, 67, 1, 1, (7 << 2) | 1, 0, repeat & 255, (repeat >> 8) & 255, repeat >> 16];
  const body = Buffer.from([0, 0, 0, 0, ...varint, ...elements]);
  return Buffer.concat([Buffer.from([0, body.length, 0, 0]), body]);
}

function dial(t: TestContext, port: number): Socket {
  const socket = connectTcp(port, "127.0.0.1");
  socket.on("error", () => {});
  t.after(() => socket.destroy());
  return socket;
}

async function upgraded(t: TestContext, port: number, extension = "", path = "/"): Promise<Socket> {
  const socket = dial(t, port);
  socket.write(
    `GET ${path} HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n` +
      `Sec-WebSocket-Key: ${Buffer.alloc(16).toString("base64")}\r\n${extension}` +
      "Sec-WebSocket-Version: 13\r\n\r\n",
  );
  for (let text = ""; !text.includes("\r\n\r\n");) text += String((await once(socket, "data"))[0]);
  return socket;
}

/** A masked frame, with a mask of zeros. */
function frame(firstByte: number, payload: Uint8Array): Buffer {
  const { length } = payload;
  const size = length < 126 ? [128 | length] : [254, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([firstByte, ...size, 0, 0, 0, 0]), payload]);
}

/** More than a kernel takes for somebody who does not read. */
const MUCH = 16 * 1024 * 1024;

test("a leaf that has not authenticated has no large block unpacked", async (t) => {
  const leafnodes = { host: "127.0.0.1", port: -1, compression: "s2_fast" } as const;
  const { server, log } = await start(t, { leafnodes });
  const socket = dial(t, server.inner.leafPort);
  await once(socket, "data");
  socket.write('INFO {"compression":"s2_fast"}\r\n');
  await once(socket, "data");
  const identifier = Buffer.from("ff060000533273547 74f".replace(" ", ""), "hex");
  socket.write(Buffer.concat([identifier, ...Array.from({ length: 2000 }, () => s2Bomb(1 << 22))]));
  socket.resume();
  await once(socket, "close");
  await logged(log, /Leafnode connection closed: Read Error/);
  await logged(log, /reached max_control_line/);
  assert.equal(server.inner.engine.links.size, 0);
});

test("a WebSocket that has not authenticated has no large message inflated", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true, compression: true };
  const { server, log } = await start(t, { authorization, websocket });
  const extension = "Sec-WebSocket-Extensions: permessage-deflate\r\n";
  const socket = await upgraded(t, server.inner.websocketPort, extension);
  const body = deflateRawSync(Buffer.alloc(900_000, "C"), { finishFlush: 2 }).subarray(0, -4);
  socket.write(frame(0xc2, body));
  socket.resume();
  await once(socket, "close");
  await logged(log, /Client connection closed: Read Error/);
  await logged(log, /reached max_control_line/);
});

test("decompression before authentication is limited, even without a line end", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true };
  const patient = { ...authorization, timeout: 600_000 };
  const leafnodes = { host: "127.0.0.1", port: -1, authorization: patient };
  const { server, log } = await start(t, { leafnodes, websocket });
  const socket = await upgraded(t, server.inner.websocketPort, "", "/leafnode");
  socket.resume().write(frame(0x82, Buffer.from('INFO {"compression":"s2_fast"}\r\n')));
  const [link] = server.inner.engine.links.values();
  await until("compression", () => (link?.leaf?.agreedCompression ?? null) !== null);
  const emptyFrames = Buffer.alloc(6000, frame(0x82, Buffer.alloc(0)));
  const writer = new S2Writer("s2_fast");
  for (let i = 0; i < 100; i++) socket.write(Buffer.concat(writer.compress([emptyFrames])));
  await logged(log, /Leafnode connection closed: Read Error/);
});

test("PINGs of a WebSocket that never reads: one answer waits, and the write deadline ends it", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true };
  const { server, log } = await start(t, { websocket, writeDeadline: 500, maxPayload: 2 * MUCH });
  const socket = await upgraded(t, server.inner.websocketPort);
  socket.pause();
  const [link] = server.inner.engine.links.values();
  assert.ok(link !== undefined);
  // The kernel is full before the first of them.
  socket.write(frame(0x82, Buffer.from("CONNECT {}\r\nSUB a 1\r\n")));
  await until("its subscription", () => link.subs?.size === 1);
  server.publish("a", new Uint8Array(MUCH));
  await until("what the kernel does not take", () => link.queued > 0);
  const before = link.queued;
  const pings = Buffer.concat(Array.from({ length: 1000 }, () => frame(0x89, Buffer.alloc(125))));
  let most = 0;
  const isClosed = (): boolean => link.state === "closed";
  // What it had not read yet resets the connection.
  const closed = new Promise((resolve) => socket.once("close", resolve));
  while (!isClosed()) {
    if (!socket.write(pings))
      await Promise.race([once(socket, "drain").catch(() => closed), closed]);
    most = Math.max(most, link.queued - before);
    assert.ok(most < 200, `${most} bytes wait`);
  }
  await logged(log, /Slow Consumer Detected: WriteDeadline of 500ms exceeded/);
});

test("pipelined monitoring requests are answered in order", async (t) => {
  const { server } = await start(t, { host: "127.0.0.1", port: -1, httpPort: -1 });
  const [url = ""] = server.inner.ports().monitoring;
  const answers = (): number => server.inner.monitorState().requests.get("/varz") ?? 0;
  const request = "GET /varz HTTP/1.1\r\nHost: x\r\n\r\n";
  const stuck = dial(t, Number(new URL(url).port));
  stuck.pause();
  stuck.write(request.repeat(50));
  await until("an answer for it", () => answers() > 0);
  stuck.write(request.repeat(20_000));
  const reader = dial(t, Number(new URL(url).port));
  let text = "";
  reader.on("data", (chunk) => (text += String(chunk)));
  reader.write(request.repeat(5));
  await until("five answers", () => text.split("HTTP/1.1 200").length === 6);
  assert.ok(answers() < 10_000, `${answers()} answers before five of another peer`);
});

test("a request that Node's parser does not treat as an upgrade is refused", async (t) => {
  const { server } = await start(t, { websocket: { host: "127.0.0.1", port: -1, noTls: true } });
  for (const [blank, status] of [
    ["\u00a0", 400],
    ["\t, x", 101],
  ] as const) {
    const socket = dial(t, server.inner.websocketPort);
    socket.write(
      `GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade${blank}\r\n` +
        `Sec-WebSocket-Key: ${"A".repeat(22)}==\r\nSec-WebSocket-Version: 13\r\n\r\n`,
      "latin1",
    );
    assert.match(String(await once(socket, "data")), new RegExp(`^HTTP/1.1 ${status}`));
  }
});

test("the monitor closes its oldest connection beyond max_unauthenticated", async (t) => {
  const { server, log } = await start(t, { http: "127.0.0.1:-1", maxUnauthenticated: 2 });
  const port = Number(new URL(server.monitoringUrl ?? "").port);
  const oldest = dial(t, port);
  let said = "";
  oldest.on("data", (chunk) => (said += String(chunk)));
  await once(oldest, "connect");
  for (let i = 0; i < 2; i++) dial(t, port);
  await until("its end", () => oldest.destroyed);
  assert.equal(said, "", "its time was not over");
  await logged(log, /reached max_unauthenticated/);
  assert.equal((await fetch(new URL("/healthz", server.monitoringUrl ?? ""))).status, 200);
});
