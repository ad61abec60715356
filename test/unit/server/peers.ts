/** What tests of listeners and remotes need: servers with their log, certificates, raw connections, a proxy. */
import assert from "node:assert/strict";
import { createServer as createHttp } from "node:http";
import { connect as connectTcp, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { type ClientOptions, WebSocket } from "ws";
import { type Server, startServer, type StartOptions } from "../../../src/server/index.ts";
import { issue, saved } from "../transports/x509.ts";
import { until } from "../../support/until.ts";

export { until };

/** A server that ends with the test, and the lines it logged. */
export async function start(
  t: TestContext,
  options: StartOptions = {},
): Promise<{ server: Server; log: string[] }> {
  const log: string[] = [];
  const server = await startServer({
    streamsInMemory: true,
    debug: true,
    log: (level, text) => log.push(`${level} ${text}`),
    ...options,
  });
  t.after(() => server.stop());
  return { server, log };
}

/** A limit for what must come, however busy the machine is. */
const PATIENCE = 120_000;

/** Waits for a line of a log. */
export async function logged(log: readonly string[], pattern: RegExp): Promise<string> {
  const find = (): string | undefined => log.find((line) => pattern.test(line));
  try {
    await until(String(pattern), () => find() !== undefined);
  } catch (error) {
    throw new Error(`${String(error)}; log:\n${log.join("\n")}`, { cause: error });
  }
  return find() ?? "";
}

/** Random capitals, which now and then spell `PONG`. */
const INFO_KEYS = /(?<="(?:server_id|server_name|xkey)":")[A-Z2-7]{56}/g;

/** A text protocol's client end, over whatever carries it. */
export class Peer {
  received = "";
  closed = false;
  /** Of a WebSocket. */
  closeCode = 0;
  readonly send: (text: string) => void;

  constructor(send: (text: string) => void) {
    this.send = send;
  }

  async until(pattern: RegExp): Promise<string> {
    const done = (): boolean =>
      pattern.test(this.received.replaceAll(INFO_KEYS, "")) || this.closed;
    await until(`${String(pattern)} in ${JSON.stringify(this.received)}`, done);
    assert.match(this.received, pattern);
    return this.received;
  }

  async end(): Promise<void> {
    await until(`the end after ${JSON.stringify(this.received)}`, () => this.closed);
  }

  get info(): Record<string, unknown> {
    return JSON.parse(/INFO (\{.*?\})\s/.exec(this.received)?.[1] ?? "{}") as Record<
      string,
      unknown
    >;
  }
}

export function dialPlain(t: TestContext, port: number): Peer {
  const socket: Socket = connectTcp(port, "127.0.0.1");
  t.after(() => socket.destroy());
  const peer = new Peer((text) => socket.write(text, "latin1"));
  socket.on("data", (chunk) => (peer.received += chunk.toString("latin1")));
  socket.on("error", () => {});
  socket.on("close", () => (peer.closed = true));
  return peer;
}

export function dialWebSocket(
  t: TestContext,
  url: string,
  options: ClientOptions = {},
  protocols: string[] = [],
): Peer {
  const socket = new WebSocket(url, protocols, { perMessageDeflate: false, ...options });
  t.after(() => socket.terminate());
  const open = new Promise<void>((resolve) => {
    socket.once("open", resolve);
  });
  const encoding = protocols.includes("mqtt") ? "latin1" : "utf8";
  const peer = new Peer((text) => void open.then(() => socket.send(Buffer.from(text, encoding))));
  socket.on("message", (data) => {
    if (Buffer.isBuffer(data)) peer.received += data.toString("latin1");
  });
  socket.on("error", () => {});
  socket.on("close", (code) => {
    peer.closeCode = code;
    peer.closed = true;
  });
  return peer;
}

/** An HTTP proxy that opens tunnels; `targets` lists where to. */
export async function startProxy(t: TestContext): Promise<{ url: string; targets: string[] }> {
  const targets: string[] = [];
  const proxy = createHttp();
  proxy.on("connect", (request, socket, head) => {
    const target = request.url ?? "";
    targets.push(target);
    const upstream = connectTcp(Number(target.split(":")[1]), "127.0.0.1", () => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      upstream.write(head);
      upstream.pipe(socket).pipe(upstream);
    });
    socket.on("error", () => upstream.destroy());
    upstream.on("error", () => socket.destroy());
    t.after(() => upstream.destroy());
  });
  t.after(() => proxy.close());
  await new Promise<void>((resolve) => {
    proxy.listen(0, "127.0.0.1", resolve);
  });
  const address = proxy.address();
  assert.ok(address !== null && typeof address === "object");
  return { url: `http://127.0.0.1:${address.port}`, targets };
}

/** A self-signed certificate for `localhost` alone. */
export function makeCertificate(): { certFile: string; keyFile: string; timeout: number } {
  const certificate = issue({ subject: "/CN=localhost", altNames: ["DNS:localhost"] });
  return { ...saved(certificate), timeout: PATIENCE };
}
