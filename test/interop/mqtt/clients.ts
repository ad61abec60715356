/** MQTT.js and NATS clients that queue what they receive and close with the test. */
import type { TestContext } from "node:test";
import { connect as connectNats, headers } from "@nats-io/transport-node";
import type { Msg, MsgHdrs, NatsConnection } from "@nats-io/transport-node";
import { connect } from "mqtt";
import type {
  IClientOptions,
  IClientPublishOptions,
  IConnackPacket,
  IPublishPacket,
  MqttClient,
  Packet,
} from "mqtt";

export type QoS = 0 | 1 | 2;
export const EVERY_QOS = [0, 1, 2] as const;

const TIMEOUT = 60_000;

/** Received items in their order. One caller at a time may wait for the next. */
export class Queue<T> {
  readonly items: T[] = [];
  #wake = (): void => {};

  push(item: T): void {
    this.items.push(item);
    this.#wake();
  }

  async next(): Promise<T> {
    if (this.items.length === 0) {
      const error = new Error("nothing arrived");
      await new Promise<void>((resolve, reject) => {
        this.#wake = resolve;
        setTimeout(reject, TIMEOUT, error).unref();
      });
    }
    return this.items.shift() as T;
  }

  async take(count: number): Promise<T[]> {
    const taken: T[] = [];
    while (taken.length < count) taken.push(await this.next());
    return taken;
  }
}

/** The parts of a PUBLISH that both protocol versions have. */
function summary({ topic, payload, qos, retain }: IPublishPacket): string {
  return `${topic} ${String(payload)} qos=${qos}${retain ? " retained" : ""}`;
}

/** An MQTT.js client that does not reconnect. */
export class Device {
  readonly client: MqttClient;
  readonly messages = new Queue<IPublishPacket>();
  readonly closed: Promise<void>;
  readonly #packets = new Queue<Packet>();
  readonly #connected: Promise<IConnackPacket>;
  connack!: IConnackPacket;

  static async connect(
    t: TestContext,
    to: number | string,
    options: IClientOptions = {},
  ): Promise<Device> {
    const device = new Device(t, to, options);
    device.connack = await device.#connected;
    return device;
  }

  private constructor(t: TestContext, to: number | string, options: IClientOptions) {
    const url = typeof to === "number" ? `mqtt://127.0.0.1:${to}` : to;
    const client = connect(url, { reconnectPeriod: 0, connectTimeout: TIMEOUT, ...options });
    t.after(() => void client.end(true));
    this.client = client;
    client.on("message", (_topic, _payload, packet) => this.messages.push(packet));
    client.on("packetreceive", (packet) => this.#packets.push(packet));
    this.closed = new Promise((resolve) => client.once("close", resolve));
    this.#connected = new Promise((resolve, reject) => {
      client.once("connect", resolve).on("error", reject);
      client.once("close", () => reject(new Error("the connection closed before CONNACK")));
    });
  }

  /** MQTT.js keeps a request pending for the next connection, which never comes here. */
  #unlessClosed<T>(answer: Promise<T>): Promise<T> {
    const closed = this.closed.then(() => Promise.reject(new Error("the connection closed")));
    return Promise.race([answer, closed]);
  }

  /** Resolves with the granted QoS. */
  async subscribe(filter: string, qos: QoS = 0): Promise<number | undefined> {
    return (await this.#unlessClosed(this.client.subscribeAsync(filter, { qos })))[0]?.qos;
  }

  async publish(
    topic: string,
    payload: string | Buffer,
    options: IClientPublishOptions = {},
  ): Promise<void> {
    await this.#unlessClosed(this.client.publishAsync(topic, payload, options));
  }

  async summaries(count: number): Promise<string[]> {
    return (await this.messages.take(count)).map(summary);
  }

  async payloads(count: number): Promise<string[]> {
    return (await this.messages.take(count)).map(({ payload }) => String(payload));
  }

  /** The payloads that arrive before the payload "end". */
  async payloadsBeforeEnd(): Promise<string[]> {
    const all: string[] = [];
    for (;;) {
      const text = String((await this.messages.next()).payload);
      if (text === "end") return all;
      all.push(text);
    }
  }

  /** The next received packet of a type. Packets of other types before it are discarded. */
  async packet<C extends Packet["cmd"]>(cmd: C): Promise<Extract<Packet, { cmd: C }>> {
    for (;;) {
      const packet = await this.#packets.next();
      if (packet.cmd === cmd) return packet as Extract<Packet, { cmd: C }>;
    }
  }

  /** Resolves when the broker has answered a packet sent behind all earlier ones. */
  async flush(): Promise<void> {
    await this.client.unsubscribeAsync("never/subscribed");
  }

  /** Ends the connection with DISCONNECT. */
  async disconnect(): Promise<void> {
    await this.client.endAsync();
  }

  /** Ends the connection without DISCONNECT, like a device that loses power. */
  async drop(): Promise<void> {
    this.client.stream.destroy();
    await this.closed;
  }
}

/** The options for an MQTT session that outlives its connection, in either protocol version. */
export function persistent(clientId: string, protocolVersion: 4 | 5): IClientOptions {
  const expiry = protocolVersion === 5 ? { properties: { sessionExpiryInterval: 3600 } } : {};
  return { clientId, protocolVersion, clean: false, ...expiry };
}

export async function natsClient(t: TestContext, port: number): Promise<NatsConnection> {
  const nc = await connectNats({ servers: `127.0.0.1:${port}`, reconnect: false });
  t.after(() => nc.close());
  return nc;
}

export async function natsInbox(
  nc: NatsConnection,
  subject: string,
  queue = "",
): Promise<Queue<Msg>> {
  const inbox = new Queue<Msg>();
  nc.subscribe(subject, { queue, callback: (_error, message) => inbox.push(message) });
  await nc.flush();
  return inbox;
}

export function natsHeaders(...pairs: readonly (readonly [string, string])[]): MsgHdrs {
  const all = headers();
  for (const [name, value] of pairs) all.append(name, value);
  return all;
}

/** User properties as a plain object: MQTT.js gives one without a prototype. */
export function userProperties(packet: IPublishPacket): Record<string, string | string[]> {
  return { ...packet.properties?.userProperties };
}

export const numbers = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => String(i));
