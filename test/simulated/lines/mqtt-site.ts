/** MQTT servers that share the store of a hub, and workers that take time, all on virtual time. */
import type { TestContext } from "node:test";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { Client, Login } from "../../unit/server/mqtt/client.ts";
import type { Line } from "./line.ts";
import { type Accept, connectOver, SECOND, startSimulated, stopAll } from "./site.ts";
import { clock, run, runUntil } from "./virtual-time.ts";

const mqtt = await import("../../unit/server/mqtt/client.ts");
const { storedIn } = mqtt;
const lines = await import("./line.ts");

export class MqttSite {
  readonly #servers = new Map<string, FrondServer>();
  readonly #lines = new Map<string, Line>();
  readonly #configs = new Map<string, string>();
  readonly #log: string[] = [];
  #accept: Accept | undefined;
  #published = 0;

  /**
   * Starts the hub, and a leaf node for each other name. `block` goes into each `mqtt` block.
   * A leaf node named "store" has the store instead of the hub.
   */
  static async start(t: TestContext, names: string[], block = "", more = ""): Promise<MqttSite> {
    const site = new MqttSite();
    t.after(() => {
      for (const line of site.#lines.values()) line.reset();
      return stopAll([...site.#servers.values()], site.#log);
    });
    const hub = "leafnodes { port: 7422, no_advertise: true }";
    const leaf = 'leafnodes { remotes: [{ url: "nats://hub:7422" }] }';
    for (const name of new Set(["hub", ...names])) {
      const hasStore = name === (names.includes("store") ? "store" : "hub");
      const own = (name === "hub" ? hub : leaf) + (hasStore ? "\njetstream { domain: hub }" : "");
      await site.#start(name, `${own}\n${more}\nmqtt { port: 1883, js_domain: hub\n${block}\n}`);
    }
    await run(5 * SECOND);
    return site;
  }

  server(name: string): FrondServer {
    return this.#servers.get(name) as FrondServer;
  }

  lineOf(name: string): Line {
    return this.#lines.get(name) as Line;
  }

  /** The number of messages in a stream of the hub. */
  stored(stream: string): number | undefined {
    return storedIn(this.server("hub"), stream);
  }

  /** Replaces a leaf node while its line is down, so that the hub learns nothing of its stop. */
  async crash(name: string): Promise<void> {
    const line = this.lineOf(name);
    line.isBadGateway = true;
    line.reset();
    await stopAll([this.server(name)], this.#log);
    await this.#start(name, this.#configs.get(name) ?? "");
    await run(5 * SECOND);
  }

  /** The lines of all servers' logs that contain `text`. */
  logged(text: string): string[] {
    return this.#log.filter((line) => line.includes(text));
  }

  async connect(name: string, login: Login = {}): Promise<Client> {
    const client = mqtt.Client.open({ inner: this.server(name) } as never, login.v5);
    client.send(mqtt.connectPacket(login));
    await run(SECOND);
    await client.next(mqtt.CONNACK);
    return client;
  }

  /** `pace` is the time for one job, or Infinity for a worker that never acknowledges. */
  async worker(
    name: string,
    filter: string,
    pace: number,
    login: Login = {},
    qos = 1,
  ): Promise<Worker> {
    const client = await this.connect(name, login);
    const worker = new Worker(client, pace, qos);
    if (client.received.charCodeAt(2) === 1) return worker;
    worker.subscribe(filter);
    await run(3 * SECOND);
    return worker;
  }

  /** Publishes numbered jobs at the hub, and returns their numbers. The topic must end in `job`. */
  async publish(count: number, size = 0, topic = "job", qos = 1): Promise<number[]> {
    const client = await this.connect("hub");
    const jobs = Array.from({ length: count }, () => ++this.#published);
    for (const job of jobs) {
      const body = `${mqtt.field(topic)}${mqtt.u16(job)}<${job}>${" ".repeat(size)}`;
      client.send(mqtt.packet(0x30 | (qos << 1), body));
      if (qos === 2) client.ack(mqtt.PUBREL, job);
    }
    await runUntil(() => client.received.length === 4 * (qos * count + 1), SECOND);
    client.drop();
    return jobs;
  }

  async #start(name: string, config: string): Promise<void> {
    const line = new lines.Line({ up: 10_000, roundTrip: 80 }, new Random(1));
    this.#lines.set(name, line);
    this.#configs.set(name, config);
    const server = await startSimulated(`server_name: ${name}\n${config}`, {
      log: this.#log,
      listen: (_, port, accept) => void (port === 7422 && (this.#accept = accept)),
      connect: (_, { timeoutMs }) => connectOver(line, timeoutMs, this.#accept),
    });
    this.#servers.set(name, server);
  }
}

/** Handles one job after another, and acknowledges each afterwards. */
export class Worker {
  /** Every job that has arrived, with repeats. */
  readonly got: number[] = [];
  readonly done: number[] = [];
  /** It fails at these jobs once, and asks for a retry by not acknowledging them. */
  readonly failing = new Set<number>();
  /** It also fails at this many of its next jobs. */
  skips = 0;
  /** The time for each job that arrives from now on. */
  pace: number;
  readonly #client: Client;
  readonly #qos: number;
  #freeAt = 0;
  #hasLeft = false;
  #read = 0;

  constructor(client: Client, pace: number, qos: number) {
    this.#client = client;
    this.pace = pace;
    this.#qos = qos;
    const take = client.take.bind(client);
    client.take = (chunk) => {
      take(chunk);
      this.#readJobs();
      if (qos === 2) this.#complete(chunk);
    };
    this.#readJobs();
  }

  /** Every job that has arrived, without repeats. */
  get held(): number[] {
    return [...new Set(this.got)];
  }

  /** Every job that has arrived, and that it has not acknowledged. */
  get open(): number[] {
    const done = new Set(this.done);
    return this.held.filter((job) => !done.has(job));
  }

  subscribe(filter: string): void {
    this.#request(0x82, mqtt.field(filter) + mqtt.bytes(this.#qos));
  }

  unsubscribe(filter: string): void {
    this.#request(0xa2, mqtt.field(filter));
  }

  /** Acknowledges a job out of turn. Its packet identifier is its sequence. */
  acknowledge(job: number): void {
    this.#client.send(mqtt.packet(0x40, mqtt.u16(job)));
  }

  /** Stops reading its socket until the returned function is called. */
  stall(): () => void {
    return this.#client.stall();
  }

  leave(): void {
    this.#hasLeft = true;
    this.#client.drop();
  }

  #request(type: number, body: string): void {
    const properties = this.#client.v5 ? mqtt.bytes(0) : "";
    this.#client.send(mqtt.packet(type, mqtt.u16(1) + properties + body));
  }

  /** Answers each PUBREL. */
  #complete(chunk: Uint8Array): void {
    const text = Buffer.from(chunk).toString("latin1");
    const start = mqtt.bytes(0x62, 2);
    for (let at = text.indexOf(start); at >= 0; at = text.indexOf(start, at + 4)) {
      const answer = mqtt.packet(0x70, text.slice(at + 2, at + 4));
      clock.after(0, () => this.#client.send(answer));
    }
  }

  #readJobs(): void {
    const client = this.#client;
    const packet = client.v5 ? /job(.)(.).<(\d+)>/gs : /job(.)(.)<(\d+)>/gs;
    packet.lastIndex = this.#read;
    for (const { 0: whole, 1: high, 2: low, 3: job, index } of client.received.matchAll(packet)) {
      this.#read = index + whole.length;
      this.got.push(Number(job));
      if (this.pace === Infinity) continue;
      if (this.skips > 0) {
        this.skips--;
        this.failing.add(Number(job));
      }
      this.#freeAt = Math.max(this.#freeAt, clock.now) + this.pace;
      clock.after(this.#freeAt - clock.now, () => {
        if (this.#hasLeft || this.failing.delete(Number(job))) return;
        this.done.push(Number(job));
        client.send(mqtt.packet(this.#qos === 2 ? 0x50 : 0x40, `${high}${low}`));
      });
    }
  }
}
