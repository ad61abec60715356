/**
 * Random systems for bursts: a cluster, leaf nodes in front of it and behind each other, each of them Frond or
 * nats-server, joined by TCP, TLS or WebSockets. Publishers send as fast as their sockets take it; each reader has a speed
 * of its own.
 */
import { connect as connectTcp, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { connect as connectOfficial } from "@nats-io/transport-node";
import { WebSocket } from "ws";
import type { Random } from "../../src/testing/index.ts";
import type { TestCertificates } from "../unit/transports/certificates.ts";
import { frondServer, natsServer, type Program, ServerUnderTest } from "./servers.ts";

const HOST = "127.0.0.1";
const LF = 10;
const WAYS = ["tcp", "tls", "ws"] as const;
type Way = (typeof WAYS)[number];

export interface Node {
  readonly kind: Program;
  readonly server: ServerUnderTest;
  readonly label: string;
}

/** Starts one to five servers and returns once they run. */
export async function startSystem(
  t: TestContext,
  random: Random,
  certificates: TestCertificates,
): Promise<Node[]> {
  const nodes: Node[] = [];
  const members = random.pick([1, 1, 2, 3]);
  const maxPending = random.pick([8, 64]);
  const { ca, serverCert, serverKey } = certificates;
  let seed = "";
  const start = async (name: string, extra: string, text: string): Promise<void> => {
    const isReference = natsServer.missing === "" && nodes.length > 0 && random.chance(0.4);
    const kind = isReference ? natsServer : frondServer;
    const config = `listen: "${HOST}:-1", server_name: ${name}
      ${kind === frondServer ? `max_pending: ${maxPending}MB` : ""}
      websocket { listen: "${HOST}:-1", no_tls: true }
      ${extra}`;
    const server = await ServerUnderTest.start(t, kind, config);
    nodes.push({ kind, server, label: `${name} (${kind.name}${text})` });
  };
  const listens: Way[] = [];
  const listener = (way: Way): string =>
    `listen: "${HOST}:-1"${way === "tls" ? `, tls { cert_file: "${serverCert}", key_file: "${serverKey}" }` : ""}`;
  for (let i = 0; i < members; i++) {
    listens.push(random.pick(WAYS));
    const routes = seed === "" ? "" : `, routes: ["${seed}"]`;
    const cluster = members === 1 ? "" : `cluster { name: c, listen: "${HOST}:-1"${routes} }`;
    await start(`m${i}`, `leafnodes { ${listener(listens[i] as Way)} }\n${cluster}`, "");
    if (members === 1 || seed !== "") continue;
    const port = await nodes[0]?.server.said(/Listening for route connections on .*:(\d+)/);
    seed = `nats://${HOST}:${port?.[1]}`;
  }
  for (let i = random.between(members === 1 ? 1 : 0, 2); i > 0; i--) {
    const above = random.below(nodes.length);
    const way = listens[above] as Way;
    const hub = (nodes[above] as Node).server;
    const port = way === "ws" ? await websocketPort(hub) : await hub.leafPort();
    const tls = way === "tls" ? `, tls { ca_file: "${ca}" }` : "";
    const compression = random.pick(["off", "s2_auto"]);
    const url = `${way === "ws" ? "ws" : "nats"}://${HOST}:${port}`;
    listens.push(random.pick(WAYS));
    const remote = `{ url: "${url}"${tls}, compression: ${way === "ws" ? "off" : compression} }`;
    const leafnodes = `leafnodes { ${listener(listens.at(-1) as Way)}, remotes: [${remote}] }`;
    await start(`l${nodes.length}`, leafnodes, `, ${way} to ${hub === undefined ? "" : above}`);
  }
  return nodes;
}

async function websocketPort(server: ServerUnderTest): Promise<number> {
  return Number((await server.said(/Listening for websocket clients on .*:(\d+)/))[1]);
}

/** Counts the messages of each publisher and holds their order: `b.<publisher>`, a number first in the payload. */
export class Reader {
  readonly label: string;
  readonly got: number[];
  fault = "";
  isClosed = false;
  isReady = false;
  /** When something came last. */
  movedAt = Date.now();

  constructor(label: string, publishers: number) {
    this.label = label;
    this.got = Array.from({ length: publishers }, () => 0);
  }

  take(publisher: number, number: number): void {
    this.movedAt = Date.now();
    // The question whether interest has come.
    if (number < 0) {
      this.isReady = true;
      return;
    }
    const want = this.got[publisher] ?? 0;
    if (number !== want && this.fault === "")
      this.fault = `${number} of ${publisher} in place of ${want}`;
    this.got[publisher] = want + 1;
  }
}

/** Reads frames of a subscription to `b.*`, whatever pieces they come in. */
function frames(reader: Reader): (chunk: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return (chunk) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    for (;;) {
      const end = bytes.indexOf(LF, at);
      if (end < 0) break;
      // MSG b.<publisher> 1 <size>
      if (bytes[at] !== 77) {
        at = end + 1;
        continue;
      }
      const size = Number(bytes.toString("latin1", at + 10, end - 1));
      if (end + 1 + size + 2 > bytes.length) break;
      reader.take(
        (bytes[at + 6] as number) - 48,
        Number(bytes.toString("latin1", end + 1, end + 9)),
      );
      at = end + 1 + size + 2;
    }
    rest = bytes.subarray(at);
  };
}

/** A reader that takes `rate` bytes a millisecond; 0 = as fast as it can. */
export async function openReader(
  t: TestContext,
  node: Node,
  way: "tcp" | "ws" | "official",
  input: { rate: number; publishers: number },
): Promise<Reader> {
  const { rate, publishers } = input;
  const reader = new Reader(`${way} at ${node.label}, ${rate} KB/s`, publishers);
  if (way === "official") {
    const client = await connectOfficial({
      port: await node.server.clientPort(),
      reconnect: false,
    });
    t.after(() => client.close());
    client.subscribe("b.*", {
      callback: (_error, message) =>
        reader.take(Number(message.subject.slice(2)), Number(message.string().slice(0, 8))),
    });
    void client.closed().then(() => (reader.isClosed = true));
    await client.flush();
    return reader;
  }
  const parse = frames(reader);
  const hello = 'CONNECT {"verbose":false}\r\nSUB b.* 1\r\n';
  let taken = 0;
  let began = 0;
  const paced = (chunk: Buffer, pause: () => void, resume: () => void): void => {
    parse(chunk);
    if (rate === 0) return;
    began ||= Date.now();
    taken += chunk.length;
    const ahead = taken / rate - (Date.now() - began);
    if (ahead < 1) return;
    pause();
    setTimeout(resume, ahead);
  };
  if (way === "tcp") {
    const socket = connectTcp(await node.server.clientPort(), HOST);
    t.after(() => socket.destroy());
    socket.on("data", (chunk: Buffer) =>
      paced(
        chunk,
        () => socket.pause(),
        () => socket.resume(),
      ),
    );
    socket.on("close", () => (reader.isClosed = true)).on("error", () => {});
    socket.write(hello);
    return reader;
  }
  const socket = new WebSocket(`ws://${HOST}:${await websocketPort(node.server)}`);
  t.after(() => socket.terminate());
  socket.on("message", (data) =>
    paced(
      data as Buffer,
      () => socket.pause(),
      () => socket.resume(),
    ),
  );
  socket.on("close", () => (reader.isClosed = true)).on("error", () => {});
  socket.on("open", () => socket.send(Buffer.from(hello)));
  return reader;
}

/** Publishes `count` messages as fast as the server reads them. */
export class Publisher {
  readonly #socket: Socket;
  readonly #subject: string;
  #goOn: () => void = () => {};

  constructor(t: TestContext, port: number, subject: string) {
    this.#subject = subject;
    this.#socket = connectTcp(port, HOST);
    this.#socket.on("error", () => {}).resume();
    this.#socket.write('CONNECT {"verbose":false}\r\n');
    for (const event of ["drain", "close"]) this.#socket.on(event, () => this.#goOn());
    t.after(() => this.#socket.destroy());
  }

  #room(): Promise<void> {
    return new Promise((resolve) => {
      this.#goOn = resolve;
    });
  }

  /** Asks every reader whether it is there, in a message of this size. */
  ask(size = 8): void {
    this.#socket.write(`PUB ${this.#subject} ${size}\r\n${"-0000001".padEnd(size, "x")}\r\n`);
  }

  async send(count: number, size: number): Promise<void> {
    const head = `PUB ${this.#subject} ${size}\r\n`;
    const one = Buffer.from(`${head}${"x".repeat(size)}\r\n`);
    const batch = Math.max(1, Math.floor(65_536 / one.length));
    for (let n = 0; n < count && !this.#socket.destroyed; n += batch) {
      const some = Math.min(batch, count - n);
      const block = Buffer.alloc(some * one.length);
      for (let i = 0; i < some; i++) {
        one.copy(block, i * one.length);
        block.write(String(n + i).padStart(8, "0"), i * one.length + head.length, "latin1");
      }
      if (!this.#socket.write(block)) await this.#room();
      // The readers are in this thread too: a socket that takes all at once would never let them read.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}
