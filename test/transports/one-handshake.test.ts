/** What a peer makes OpenSSL do behind the handshake is counted by nothing, so it ends the connection. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect as connectTcp } from "node:net";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import {
  buildClientTls,
  buildServerTls,
  clientSocket,
  listenTcp,
  serverSocket,
} from "../../src/transports/node/index.ts";
import { makeCertificates, skipReason as skip, tlsSettings } from "./certificates.ts";

const KEY_UPDATE_BYTES = 27;

/** A listener, and why its first connection ended. */
async function listen(t: TestContext): Promise<{ port: number; ended: Promise<unknown> }> {
  const { serverCert: certFile, serverKey: keyFile } = makeCertificates();
  const tls = buildServerTls(tlsSettings({ certFile, keyFile }));
  let end: (why: unknown) => void = () => {};
  const ended = new Promise((resolve) => (end = resolve));
  const listener = await listenTcp({ host: "127.0.0.1", port: 0 }, (socket) => {
    const secure = serverSocket(socket, tls, false);
    secure
      .on("error", end)
      .on("close", end)
      .on("data", (data: Uint8Array) => secure.write(data));
    t.after(() => secure.destroy());
  });
  t.after(() => listener.close());
  return { port: listener.port, ended };
}

test("a client that asks for a second handshake is closed", { skip }, async (t) => {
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

test("so is a server", { skip }, async (t) => {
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

test("new keys now and then are fine, a flood of them is not", { skip }, async (t) => {
  const { port, ended } = await listen(t);
  const upstream = connectTcp(port, "127.0.0.1").on("error", () => {});
  const proxy = await listenTcp({ host: "127.0.0.1", port: 0 }, (socket) => {
    t.after(() => socket.destroy());
    upstream.pipe(socket.on("error", () => {}));
    socket.resume().on("data", (data: Uint8Array) => upstream.write(data));
  });
  t.after(() => proxy.close());
  // A line with a lone K asks for new keys.
  const peer = spawn("openssl", ["s_client", "-tls1_3", "-connect", `127.0.0.1:${proxy.port}`]);
  t.after(() => peer.kill());
  peer.stdin.on("error", () => {});
  let text = "";
  for (const stream of [peer.stdout, peer.stderr])
    stream.on("data", (data) => (text += String(data)));
  const say = async (line: string, answer: string): Promise<void> => {
    text = "";
    peer.stdin.write(`${line}\n`);
    while (!text.includes(answer) && peer.exitCode === null) await sleep(1);
  };
  await say("first", "first");
  await say("K", "KEYUPDATE");
  await say("second", "second");
  assert.equal(peer.exitCode, null);
  // They arrive together, however slow the machine is.
  upstream.cork();
  while (upstream.writableLength < 200 * KEY_UPDATE_BYTES && peer.exitCode === null)
    await say("K", "KEYUPDATE");
  upstream.end();
  assert.match(String(await ended), /too many non-advancing records/);
});
