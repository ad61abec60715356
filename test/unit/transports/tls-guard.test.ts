/** TLS input that brings no data is counted by nothing, so it ends the connection. */
import assert from "node:assert/strict";
import { createCipheriv, createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect as connectTcp, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import { DEFAULT_ADVANCED_LIMITS } from "../../../src/core/contract/limits.ts";
import {
  buildClientTls,
  buildServerTls,
  clientSocket,
  listenTcp,
  serverSocket,
} from "../../../src/transports/node/index.ts";
import { makeCertificates, tlsSettings } from "./certificates.ts";
import { slowTest } from "../../support/slow.ts";

interface Sockets {
  readonly raw: Socket;
  readonly secure: Socket;
}

/** TLS through this leaves `socket` free for bytes of our own. */
function relay(socket: Socket): Duplex {
  const stream = new Duplex({
    read() {},
    write: (data: Uint8Array, _, done) => socket.write(data, done),
  });
  socket.on("data", (data) => stream.push(data));
  return stream;
}

/** A listener, and why its first connection ended. */
async function listen(
  t: TestContext,
  tlsRecords = DEFAULT_ADVANCED_LIMITS.tlsRecords,
): Promise<{ port: number; ended: Promise<unknown>; accepted: Promise<Sockets> }> {
  const { serverCert: certFile, serverKey: keyFile } = makeCertificates();
  const tls = buildServerTls(tlsSettings({ certFile, keyFile }), {
    ...DEFAULT_ADVANCED_LIMITS,
    tlsRecords,
  });
  let end: (why: unknown) => void = () => {};
  const ended = new Promise((resolve) => (end = resolve));
  let accept: (sockets: Sockets) => void = () => {};
  const accepted = new Promise<Sockets>((resolve) => (accept = resolve));
  const listener = await listenTcp({ host: "127.0.0.1", port: 0 }, (socket) => {
    const secure = serverSocket(socket, tls, false);
    accept({ raw: socket, secure });
    secure
      .on("error", end)
      .on("close", end)
      .on("data", (data: Uint8Array) => secure.write(data));
    t.after(() => secure.destroy());
  });
  t.after(() => listener.close());
  return { port: listener.port, ended, accepted };
}

/** A client whose first words have come back, and the plain socket under it. */
async function greet(t: TestContext, port: number): Promise<{ upstream: Socket; socket: Socket }> {
  const upstream = connectTcp(port, "127.0.0.1").on("error", () => {});
  const socket = connect({ socket: relay(upstream), rejectUnauthorized: false }).on(
    "error",
    () => {},
  );
  t.after(() => upstream.destroy());
  socket.write("hello");
  await once(socket, "data");
  return { upstream, socket };
}

test("a client that asks for a second handshake is closed", async (t) => {
  const { port, ended } = await listen(t);
  const socket = connect({
    host: "127.0.0.1",
    port,
    rejectUnauthorized: false,
    maxVersion: "TLSv1.2",
  }).resume();
  await once(socket, "secureConnect");
  socket.on("error", () => {}).renegotiate({}, () => socket.destroy());
  assert.match(String(await ended), /no renegotiation/);
});

test("a server that asks for a second handshake is disconnected", async (t) => {
  const { serverCert, serverKey } = makeCertificates();
  const [cert, key] = [serverCert, serverKey].map((file) => readFileSync(file));
  const server = createServer({ cert, key, maxVersion: "TLSv1.2" }, (socket) => {
    socket.on("error", () => {}).once("data", () => socket.renegotiate({}, () => socket.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const socket = clientSocket(buildClientTls(tlsSettings({ insecure: true })), {
    host: "127.0.0.1",
    port,
  });
  socket.resume().write("hello");
  assert.match(
    String(await new Promise((end) => socket.on("error", end).on("close", end))),
    /no renegotiation/,
  );
});

test("a bad record ends the connection", async (t) => {
  const { port, ended } = await listen(t);
  const { upstream } = await greet(t, port);
  upstream.write(Buffer.concat([Buffer.from([23, 3, 3, 0, 32]), Buffer.alloc(32)]));
  assert.match(String(await ended), /bad record mac/);
});

slowTest("nothing is read behind the peer's last record", async (t) => {
  const { port, accepted } = await listen(t);
  const { upstream, socket } = await greet(t, port);
  // As for a peer that waits for a verdict, or for its receivers.
  const { raw, secure } = await accepted;
  secure.pause();
  await new Promise<void>((done) => socket.end("unread", done));
  const sent = new Promise((done) => upstream.write(Buffer.alloc(64 << 20), done));
  // A slow machine can only make this pass where it should not.
  await Promise.race([sent, sleep(1000)]);
  assert.ok(raw.bytesRead < 1 << 20, `${raw.bytesRead} bytes`);
});

/** Writes the records of TLS 1.3 itself (RFC 8446, 5.2 and 7), from the first secret of a client. */
class Records {
  #secret: Buffer;

  constructor(secret: Buffer) {
    this.#secret = secret;
  }

  #expand(label: string, length: number): Buffer {
    const info = Buffer.from(
      `\0${String.fromCharCode(length, 6 + label.length)}tls13 ${label}\0\x01`,
    );
    return createHmac("sha256", this.#secret).update(info).digest().subarray(0, length);
  }

  /** The first one under its key. */
  #record(type: number, body: Buffer): Buffer {
    const head = Buffer.from([23, 3, 3, 0, body.length + 17]);
    const cipher = createCipheriv(
      "aes-128-gcm",
      this.#expand("key", 16),
      this.#expand("iv", 12),
    ).setAAD(head);
    return Buffer.concat([
      head,
      cipher.update(Buffer.from([...body, type])),
      cipher.final(),
      cipher.getAuthTag(),
    ]);
  }

  /** So many key updates, and then a text. */
  updatesAnd(count: number, text: string): Buffer {
    const updates = Array.from({ length: count }, () => {
      const record = this.#record(22, Buffer.from([24, 0, 0, 1, 0]));
      this.#secret = this.#expand("traffic upd", 32);
      return record;
    });
    return Buffer.concat([...updates, this.#record(23, Buffer.from(text))]);
  }
}

for (const [count, most, outcome] of [
  [20, 64, /^data$/],
  [2000, 64, /too many non-advancing records/],
  [2000, 4096, /^data$/],
] as const)
  test(`${count} key updates ${count < most ? "are fine" : "end the connection"} where ${most} may come`, async (t) => {
    const { port, ended, accepted } = await listen(t, most);
    const upstream = connectTcp(port, "127.0.0.1").on("error", () => {});
    t.after(() => upstream.destroy());
    const socket = connect({
      socket: relay(upstream),
      rejectUnauthorized: false,
      ciphers: "TLS_AES_128_GCM_SHA256",
    });
    let log = "";
    socket.on("error", () => {}).on("keylog", (line) => (log += String(line)));
    const { secure } = await accepted;
    await once(secure, "secure");
    const [, secret = ""] = /CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)/.exec(log) ?? [];
    const data = new Promise((resolve) => secure.once("data", resolve));
    upstream.write(new Records(Buffer.from(secret, "hex")).updatesAnd(count, "data"));
    assert.match(String(await Promise.race([data, ended])), outcome);
  });
