/** A raw MQTT client for tests. It feeds the server directly, so a test controls every chunk. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { type Server, type StartOptions, startServer } from "../../../../src/server/index.ts";
import { Connection } from "../../../../src/runtime/connection.ts";
import { dialPlain, until } from "../peers.ts";

export const [CONNACK, PUBACK, PUBREC, PUBREL, PUBCOMP] = [2, 4, 5, 6, 7];
export const [PINGRESP, DISCONNECT] = [13, 14];
const [PUBLISH, SUBACK, UNSUBACK] = [3, 9, 11];

/** Packets are strings with one character per byte. */
export const bytes = (...values: number[]): string => String.fromCharCode(...values);
export const u16 = (n: number): string => bytes(n >> 8, n & 255);
export const u32 = (n: number): string => u16(n >>> 16) + u16(n & 0xffff);
export const field = (text: string): string => u16(text.length) + text;
const varint = (n: number): string =>
  n < 128 ? bytes(n) : bytes((n & 127) | 128) + varint(n >> 7);
export const sized = (text: string): string => varint(text.length) + text;
export const packet = (first: number, body = ""): string => bytes(first) + sized(body);
export const userProperty = (name: string, value: string): string =>
  bytes(0x26) + field(name) + field(value);

export interface Login {
  readonly id?: string;
  readonly v5?: boolean;
  /** The protocol level, if it is neither 4 nor 5. */
  readonly level?: number;
  readonly resume?: boolean;
  readonly properties?: string;
  readonly user?: string;
  readonly password?: string;
  readonly will?: { topic: string; payload: string; qos?: number; properties?: string };
}

export function connectPacket(login: Login): string {
  const { id = "", v5, resume, properties = "", user, password = "pw", will } = login;
  const { level = v5 ? 5 : 4 } = login;
  const credentials = user === undefined ? "" : field(user) + field(password);
  const list = (text = ""): string => (v5 ? sized(text) : "");
  const flags =
    (resume ? 0 : 2) | (will ? 4 | ((will.qos ?? 0) << 3) : 0) | (credentials ? 192 : 0);
  const lastWill = will ? list(will.properties) + field(will.topic) + field(will.payload) : "";
  const head =
    field((level & 127) === 3 ? "MQIsdp" : "MQTT") +
    bytes(level, flags) +
    u16(0) +
    list(properties);
  return packet(0x10, head + field(id) + lastWill + credentials);
}

/** A session whose will, with its identifier as the payload, waits for an hour. */
export const withDelayedWill = (id: string): Login => ({
  id,
  v5: true,
  properties: bytes(0x11) + u32(3600),
  will: { topic: "will", payload: id, properties: bytes(0x18) + u32(3600) },
});

export interface Received {
  readonly topic: string;
  readonly payload: string;
  readonly qos: number;
  readonly retain: boolean;
  readonly dup: boolean;
  readonly id: number;
  readonly properties: string;
}

export class Client {
  received = "";
  isClosed = false;
  isPresent = false;
  readonly v5: boolean;
  send: (text: string) => void = () => {};
  drop: () => void = () => {};
  /** Stops reading, as with a full socket, until the returned function is called. */
  stall: () => () => void = () => () => {};
  readonly #packets: { first: number; body: string }[] = [];
  #unread = "";
  #lastId = 0;

  constructor(v5 = false) {
    this.v5 = v5;
  }

  static open({ inner }: Server, v5 = false): Client {
    const client = new Client(v5);
    let held: Buffer | null = null;
    const writev = (frames: Uint8Array[]): number => {
      if (held === null) for (const frame of frames) client.take(frame);
      else held = Buffer.concat([held, ...frames]);
      return held?.length ?? 0;
    };
    const close = (): void => void (client.isClosed = true);
    const wire = {
      write: (frame: Uint8Array) => writev([frame]),
      writev,
      pause() {},
      resume() {},
      end: close,
      destroy: close,
      whenClosed: (done: () => void) => done(),
    };
    const place = { host: "::1", port: 1, connectionType: "MQTT", codec: inner.mqttCodec } as const;
    const { id } = inner.openLink("client", new Connection(wire as never, inner.hub), place);
    client.send = (text) => inner.hub.received(id, Buffer.from(text, "latin1"));
    client.drop = () => inner.hub.gone(id, null);
    client.stall = () => {
      held = Buffer.alloc(0);
      return () => {
        if (held !== null) client.take(held);
        held = null;
        inner.hub.drained(id, 0);
      };
    };
    return client;
  }

  static connect(server: Server, login: Login = {}): Promise<Client> {
    return Client.open(server, login.v5).logIn(login);
  }

  async logIn(login: Login): Promise<Client> {
    this.send(connectPacket(login));
    const connack = await this.next(CONNACK);
    assert.equal(connack.charCodeAt(1), 0);
    this.isPresent = connack.charCodeAt(0) === 1;
    return this;
  }

  take(chunk: Uint8Array): void {
    const text = Buffer.from(chunk).toString("latin1");
    this.received += text;
    this.#unread += text;
    for (;;) {
      const [body, rest] = splitSized(this.#unread.slice(1));
      if (body === null) return;
      this.#packets.push({ first: this.#unread.charCodeAt(0), body });
      this.#unread = rest;
    }
  }

  /** The body of the oldest packet of this type. */
  async next(type: number): Promise<string> {
    return (await this.#next(type)).body;
  }

  get hasMessage(): boolean {
    return this.#packets.some(({ first }) => first >> 4 === PUBLISH);
  }

  async message(): Promise<Received> {
    const { first, body } = await this.#next(PUBLISH);
    const qos = (first >> 1) & 3;
    const number = (at: number): number => body.charCodeAt(at) * 256 + body.charCodeAt(at + 1);
    const end = 2 + number(0);
    const rest = body.slice(end + (qos > 0 ? 2 : 0));
    const [properties, payload] = this.v5 ? splitSized(rest) : ["", rest];
    const flags = { qos, retain: (first & 1) > 0, dup: (first & 8) > 0 };
    const id = qos > 0 ? number(end) : 0;
    return { topic: body.slice(2, end), payload, ...flags, id, properties: properties ?? "" };
  }

  /** Acknowledges all messages at QoS 1 that come until the server has nothing more to do. */
  async drain(acknowledge = true): Promise<Received[]> {
    const all: Received[] = [];
    for (let quiet = 0; quiet < 20; quiet++) {
      await new Promise(setImmediate);
      while (this.hasMessage) {
        const message = await this.message();
        if (acknowledge && message.qos === 1) this.ack(PUBACK, message.id);
        all.push(message);
        quiet = 0;
      }
    }
    return all;
  }

  /** The next message, after acknowledging it if it has QoS 1. */
  async acknowledged(): Promise<Received> {
    const message = await this.message();
    if (message.qos === 1) this.ack(PUBACK, message.id);
    return message;
  }

  /** Sends packets, and waits until the server has handled them or closed the connection. */
  async process(packets: string): Promise<void> {
    this.send(packets + packet(0xc0));
    await this.next(PINGRESP).catch((error: Error) => assert.ok(this.isClosed, error));
  }

  async payloads(): Promise<string[]> {
    return (await this.drain()).map(({ payload }) => payload);
  }

  ack(type: number, id: number): void {
    this.send(packet((type << 4) | (type === PUBREL ? 2 : 0), u16(id)));
  }

  /** Returns the reason code. */
  async subscribe(filter: string, options = 0, properties = ""): Promise<number> {
    this.send(packet(0x82, u16(1) + this.#list(properties) + field(filter) + bytes(options)));
    return (await this.next(SUBACK)).at(-1)?.charCodeAt(0) ?? -1;
  }

  async unsubscribe(filter: string): Promise<string> {
    this.send(packet(0xa2, u16(1) + this.#list("") + field(filter)));
    return this.next(UNSUBACK);
  }

  /** Publishes at QoS 0 or 1, or up to PUBREC. Returns the reason code. */
  async publish(
    topic: string,
    payload: string,
    qos = 0,
    retain = false,
    properties = "",
  ): Promise<number> {
    const id = qos > 0 ? u16(++this.#lastId) : "";
    const first = 0x30 | (qos << 1) | Number(retain);
    this.send(packet(first, field(topic) + id + this.#list(properties) + payload));
    return qos === 0 ? 0 : (await this.next(qos === 1 ? PUBACK : PUBREC)).charCodeAt(2) || 0;
  }

  #list(properties: string): string {
    return this.v5 ? sized(properties) : "";
  }

  async #next(type: number): Promise<{ first: number; body: string }> {
    for (const deadline = Date.now() + 20_000; Date.now() < deadline;) {
      const at = this.#packets.findIndex(({ first }) => first >> 4 === type);
      const [found] = at < 0 ? [] : this.#packets.splice(at, 1);
      if (found !== undefined) return found;
      if (this.isClosed) break;
      await new Promise(setImmediate);
    }
    throw new Error(`no packet of type ${type} in ${JSON.stringify(this.received.slice(-200))}`);
  }
}

/** Splits off the bytes that a variable integer announces. Null if they are incomplete. */
function splitSized(text: string): [string | null, string] {
  let length = 0;
  for (let at = 0; at < text.length; at++) {
    length |= (text.charCodeAt(at) & 127) << (7 * at);
    if (text.charCodeAt(at) > 127) continue;
    const end = at + 1 + length;
    return end > text.length ? [null, ""] : [text.slice(at + 1, end), text.slice(end)];
  }
  return [null, ""];
}

/** Returns a function that sends NATS operations, and resolves to all that has been received. */
export function natsClient(t: TestContext, server: Server, user = "limited") {
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send(`CONNECT {"verbose":false,"headers":true,"user":"${user}","pass":"pw"}\r\n`);
  let pings = 0;
  return async (operations = ""): Promise<string> => {
    peer.send(`${operations}PING\r\n`);
    pings++;
    await until("PONG", () => peer.received.split("PONG\r\n").length > pings);
    return peer.received;
  };
}

export function hpub(subject: string, lines: string, payload: string): string {
  const header = `NATS/1.0\r\n${lines}\r\n\r\n`;
  const sizes = `${header.length} ${header.length + payload.length}`;
  return `HPUB ${subject} ${sizes}\r\n${header}${payload}\r\n`;
}

/** All filters of `a` and `+` with this many levels. */
export function overlapping(levels: number): string[] {
  if (levels === 1) return ["a", "+"];
  return overlapping(levels - 1).flatMap((filter) => [`${filter}/a`, `${filter}/+`]);
}

/** The number of messages in one of MQTT's streams. */
export function storedIn(server: Server["inner"], stream: string): number | undefined {
  const streams = server.jetstream.service?.view?.account("$G")?.streams() ?? [];
  return [...streams].find(({ name }) => name === stream)?.messages;
}

export async function start(t: TestContext, options: StartOptions): Promise<Server> {
  const server = await startServer({ streamsInMemory: true, ...options });
  t.after(() => server.stop());
  return server;
}
