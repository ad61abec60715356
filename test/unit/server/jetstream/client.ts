/** A minimal JetStream client on the wire protocol, and servers joined by a link that can break. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import {
  type ConnectionOptions,
  createInbox,
  headers,
  type Msg,
  type NatsConnection,
} from "@nats-io/transport-node";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { testLeaf } from "../../../../src/testing/public.ts";
import { until } from "../../../support/until.ts";

/** A limit for what must happen, however busy the machine is. */
const PATIENCE = 120_000;

export interface Answer {
  readonly [member: string]: unknown;
  readonly error?: { readonly code: number; readonly err_code: number };
  readonly state: {
    readonly messages: number;
    readonly first_seq: number;
    readonly last_seq: number;
  };
}

export class Client {
  readonly nc: NatsConnection;
  readonly #prefix: string;

  constructor(nc: NatsConnection, prefix = "$JS.API") {
    this.nc = nc;
    this.#prefix = prefix;
  }

  static async of(
    t: TestContext,
    server: Server,
    options: ConnectionOptions = {},
  ): Promise<Client> {
    const nc = await server.connect({ reconnect: false, ...options });
    t.after(() => nc.close());
    return new Client(nc);
  }

  /** The same connection with another API prefix. */
  via(prefix: string): Client {
    return new Client(this.nc, prefix);
  }

  async call(subject: string, body?: unknown): Promise<Answer> {
    const text = body === undefined ? "" : JSON.stringify(body);
    return (
      await this.nc.request(`${this.#prefix}.${subject}`, text, { timeout: PATIENCE })
    ).json();
  }

  async ok(subject: string, body?: unknown): Promise<Answer> {
    const answer = await this.call(subject, body);
    assert.equal(answer.error, undefined, JSON.stringify(answer.error));
    return answer;
  }

  /** The `err_code` of a request; 0 if it succeeds. */
  async code(subject: string, body?: unknown): Promise<number> {
    return (await this.call(subject, body)).error?.err_code ?? 0;
  }

  /** Waits until somebody answers, as after a link has come up. */
  async reachable(): Promise<void> {
    const info = (): Promise<Msg> => this.nc.request(`${this.#prefix}.INFO`);
    await until(this.#prefix, () => info().catch(() => false));
  }

  stream(name: string, config: object = {}): Promise<Answer> {
    return this.ok(`STREAM.CREATE.${name}`, { name, ...config });
  }

  consumer(stream: string, name: string, config: object = {}): Promise<Answer> {
    const request = {
      stream_name: stream,
      config: { durable_name: name, ack_policy: "explicit", ...config },
    };
    return this.ok(`CONSUMER.CREATE.${stream}.${name}`, request);
  }

  async put(
    subject: string,
    data: string | Uint8Array,
    fields: Record<string, string> = {},
  ): Promise<Answer> {
    const block = headers();
    for (const [name, value] of Object.entries(fields)) block.set(name, value);
    const options = { timeout: PATIENCE, ...(block.keys().length > 0 && { headers: block }) };
    return (await this.nc.request(subject, data, options)).json();
  }

  /** Stores the texts of the numbers `from` to `to`. */
  async fill(subject: string, from: number, to: number): Promise<void> {
    await Promise.all(numbers(from, to).map((text) => this.put(subject, text)));
  }

  async state(stream: string): Promise<Answer["state"]> {
    return (await this.ok(`STREAM.INFO.${stream}`)).state;
  }

  async holds(stream: string, count: number): Promise<void> {
    await until(`${count} in ${stream}`, async () => (await this.state(stream)).messages === count);
  }

  async get(
    stream: string,
    seq: number,
  ): Promise<Record<"subject" | "time" | "header" | "data", string | undefined>> {
    const { message } = await this.ok(`STREAM.MSG.GET.${stream}`, { seq });
    const { subject, time, hdrs = "", data = "" } = message as Record<string, string | undefined>;
    return { subject, time, header: atob(hdrs), data: atob(data) };
  }

  /** The payloads of a stream, in order. */
  async texts(stream: string): Promise<string[]> {
    const { messages } = await this.state(stream);
    const name = createInbox().slice(-12);
    await this.consumer(stream, name, { ack_policy: "none" });
    return (await this.pull(stream, name, messages)).map((message) => message.string());
  }

  async pull(stream: string, consumer: string, batch: number): Promise<Msg[]> {
    const reply = createInbox();
    const inbox = this.nc.subscribe(reply, { max: batch });
    this.nc.publish(`${this.#prefix}.CONSUMER.MSG.NEXT.${stream}.${consumer}`, String(batch), {
      reply,
    });
    const messages: Msg[] = [];
    for await (const message of inbox) messages.push(message);
    return messages;
  }
}

export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => String(from + i));

export const external = (domain: string): object => ({ external: { api: `$JS.${domain}.API` } });

type Pair = Awaited<ReturnType<typeof testLeaf>> & { atHub: Client; atLeaf: Client };

/** A hub in the domain `hub` and its leaf node in `leaf`, which reach each other. */
export async function pair(t: TestContext, leafOptions: StartOptions = {}): Promise<Pair> {
  const servers = await testLeaf((done) => t.after(done), {
    hub: { jetstream: { domain: "hub" } },
    leaf: { jetstream: { domain: "leaf" }, ...leafOptions },
  });
  const [atHub, atLeaf] = [await Client.of(t, servers.hub), await Client.of(t, servers.leaf)];
  await Promise.all([atHub.via("$JS.leaf.API").reachable(), atLeaf.via("$JS.hub.API").reachable()]);
  return { ...servers, atHub, atLeaf };
}

interface Monitored {
  readonly status: number;
  readonly text: string;
  readonly json: ReturnType<typeof JSON.parse>;
}

/** The JSON of a monitoring endpoint, with its HTTP status. */
export async function monitor(server: Server, path: string): Promise<Monitored> {
  const response = await fetch(server.monitoringUrl + path);
  const text = await response.text();
  return { status: response.status, text, json: JSON.parse(text) };
}
