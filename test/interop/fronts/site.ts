/** The fleet `acme` on three nats-server members and its fronts. Each machine is a folder and a loopback address. */
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { Site } from "../generated/site.ts";
import { frondServer, natsServer, type Program, type Running, until } from "../servers.ts";

export const MEMBERS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
export const FRONTS = ["127.0.0.4", "127.0.0.5"];
/** The two kinds of cluster, for the faults of members. */
export const CLUSTERS = [
  ["with fronts", FRONTS],
  ["without fronts", []],
] as const;

type Json = ReturnType<typeof JSON.parse>;

/** Like `until`, for a look that costs a server some work. An error counts as "not yet". */
export function eventually<T>(
  what: string | (() => string),
  look: () => Promise<T | null | false>,
): Promise<T> {
  let failure = "";
  return until(
    () => `${typeof what === "string" ? what : what()}${failure}`,
    async () =>
      (await look().catch((error) => void (failure = `, after ${error}`))) || sleep(250, null),
  );
}

/** A member or a front. */
export class Machine {
  running!: Running;
  readonly site: Site;
  readonly host: string;
  readonly folder: string;
  program: Program;

  constructor(site: Site, host: string, program: Program, folder = host) {
    this.site = site;
    this.host = host;
    this.folder = folder;
    this.program = program;
  }

  /** The server name of a member or front. */
  get serverName(): string {
    return /server_name: "?([\w-]+)/.exec(this.site.read(`${this.folder}/server.conf`))?.[1] ?? "";
  }

  get isRunning(): boolean {
    return this.running?.child.exitCode === null && this.running.child.signalCode === null;
  }

  install(): string {
    return this.site.run(`frond fleet install acme/hubs/${this.host}.tar --dir ${this.folder}`);
  }

  async start(): Promise<void> {
    this.running = await this.site.start(this.folder, this.program);
  }

  async stop(signal: NodeJS.Signals = "SIGINT"): Promise<void> {
    this.running.child.kill(signal);
    await this.running.ended();
  }

  protected get monitorPort(): number {
    return this.site.ports.monitorPort;
  }

  async monitor(path: string): Promise<Json> {
    const signal = AbortSignal.timeout(20_000);
    return (await fetch(`http://${this.host}:${this.monitorPort}/${path}`, { signal })).json();
  }

  async isHealthy(): Promise<boolean> {
    return (await this.monitor("healthz")).status === "ok";
  }

  healthy(): Promise<unknown> {
    return eventually(
      () => `the health of ${this.folder}:\n${this.running.text}`,
      () => this.isHealthy(),
    );
  }

  /** The names of the devices that are linked here. */
  async links(): Promise<string[]> {
    const { leafs } = await this.monitor("leafz");
    return (leafs ?? []).map(({ name }: { name: string }) => name).toSorted();
  }
}

/** Restarts the front with a proxy in each of its routes, whichever end dials. */
export async function proxyRoutes(
  t: TestContext,
  front: Machine,
  line = {},
): Promise<FaultProxy[]> {
  const { site, folder } = front;
  const port = site.ports.clusterPort;
  const proxies: FaultProxy[] = [];
  await front.stop();
  for (const host of [...MEMBERS, front.host]) {
    const proxy = await FaultProxy.start({ host, port, passGossip: true, ...line });
    t.after(() => proxy.close());
    site.edit(`${folder}/server.conf`, `${host}:${port}"`, `127.0.0.1:${proxy.port}"`);
    proxies.push(proxy);
  }
  await front.start();
  return proxies;
}

/** A real device. Its program numbers its readings from 1, and answers on `valve`. */
export class Device extends Machine {
  /** The number of readings that the device has accepted. */
  made = 0;
  /** The payload of each request that the program has received. */
  readonly requests: string[] = [];
  #program: NatsConnection | null = null;

  get name(): string {
    return this.folder;
  }

  protected override get monitorPort(): number {
    return this.site.ports.deviceMonitorPort;
  }

  /** The only edit of a generated file: the local ports move to the device's own address. */
  override install(): string {
    const text = this.site.install(this.name);
    this.site.edit(`${this.name}/server.conf`, /127\.0\.0\.1:/g, `${this.host}:`);
    return text;
  }

  override async start(): Promise<void> {
    await super.start();
    const servers = `${this.host}:${this.site.ports.devicePort}`;
    const program = await connect({ servers, reconnect: false });
    program.subscribe("valve", {
      callback: (_, message) => {
        this.requests.push(message.string());
        message.respond("closed");
      },
    });
    await program.flush();
    this.#program = program;
  }

  override async stop(signal?: NodeJS.Signals): Promise<void> {
    const program = this.#program;
    this.#program = null;
    await program?.drain();
    await super.stop(signal);
  }

  /** Does nothing while the device is off. */
  async publish(count: number): Promise<void> {
    for (let n = 0; n < count; n++) this.#program?.publish("tank.level", `${++this.made}`);
    await this.#program?.flush();
  }

  /** How often the running process has linked to a hub. */
  get logins(): number {
    return this.running.text.match(/Connected leafnode/g)?.length ?? 0;
  }
}

interface FleetOptions {
  readonly fronts?: readonly string[];
  readonly devices?: readonly string[];
  /** Runs when the members and fronts are installed, and have not started yet. */
  readonly prepare?: (fleet: FrontedFleet) => Promise<void> | void;
}

export class FrontedFleet {
  readonly site: Site;
  readonly members: Machine[];
  readonly fronts: Machine[];
  readonly devices: Device[] = [];
  readonly #t: TestContext;

  /** Resolves when the devices are linked. With no fronts, it is an ordinary generated cluster. */
  static async start(
    t: TestContext,
    { fronts = FRONTS, devices = ["pump-1", "pump-2"], prepare }: FleetOptions = {},
  ): Promise<FrontedFleet> {
    const flag = fronts.length > 0 ? ["--front", ...fronts] : [];
    const fleet = new FrontedFleet(t, await Site.create(t, [...MEMBERS, ...flag].join(" ")));
    for (const host of fronts) fleet.addFront(host);
    const machines = [...fleet.members, ...fleet.fronts];
    for (const machine of machines) machine.install();
    await prepare?.(fleet);
    await Promise.all(machines.map((machine) => machine.start()));
    await Promise.all(machines.map((machine) => machine.healthy()));
    await fleet.addDevices(...devices);
    return fleet;
  }

  /** An office that has not created the fleet yet. */
  static async empty(t: TestContext): Promise<FrontedFleet> {
    return new FrontedFleet(t, await Site.create(t, ""));
  }

  private constructor(t: TestContext, site: Site) {
    this.#t = t;
    this.site = site;
    this.members = MEMBERS.map((host) => new Machine(site, host, natsServer));
    this.fronts = [];
  }

  /** Adds a machine, which is neither installed nor started. */
  addFront(host: string): Machine {
    const front = new Machine(this.site, host, frondServer);
    this.fronts.push(front);
    return front;
  }

  /** Issues, installs and starts devices, and waits for their links. */
  async addDevices(...names: readonly string[]): Promise<void> {
    if (names.length > 0) await this.run(`frond fleet issue acme ${names.join(" ")}`);
    for (const name of names) await this.startDevice(name);
  }

  /** Installs and starts an issued device, and waits for its link. */
  async startDevice(name: string): Promise<void> {
    const device = new Device(this.site, `127.0.1.${this.devices.length + 1}`, frondServer, name);
    this.devices.push(device);
    device.install();
    await device.start();
    await device.running.said(/Connected leafnode/);
  }

  /** Unlike `site.shell`, it lets the devices' programs run meanwhile. */
  async shell(script: string): Promise<{ code: number | null; text: string }> {
    const running = this.site.background(`bash -ec '${script.replaceAll("'", String.raw`'\''`)}'`);
    await once(running.child, "close");
    return { code: running.child.exitCode, text: running.text };
  }

  async run(script: string): Promise<string> {
    const { code, text } = await this.shell(script);
    equal(code, 0, `${script}\n${text}`);
    return text;
  }

  /** Waits until a running front has the device's link. */
  frontOf({ name }: Device): Promise<Machine> {
    return eventually(`the link of ${name}`, async () => {
      for (const front of this.fronts)
        if (front.isRunning && (await front.links()).includes(name)) return front;
      return null;
    });
  }

  /** The member that leads the stream. */
  leaderOf(stream: string): Promise<Machine> {
    return eventually(`the leader of ${stream}`, async () => {
      const { leader } = (await this.site.api(`STREAM.INFO.${stream}`)).cluster;
      return this.members.find((_, i) => leader === `acme-hub-${i + 1}`) ?? null;
    });
  }

  /** Each running device publishes 20 readings a second, until the returned function is called. */
  flow(): () => void {
    const timer = setInterval(() => {
      for (const device of this.devices) device.publish(2).catch(() => {});
    }, 100);
    const end = (): void => clearInterval(timer);
    this.#t.after(end);
    return end;
  }

  /** Waits until the stream has one more reading of each running device, and as many as each has made so far. */
  async catchesUp(): Promise<void> {
    const devices = this.devices.filter(({ isRunning }) => isRunning);
    await Promise.all(devices.map((device) => device.publish(1)));
    const wanted = devices.map(({ name, made }) => [`telemetry.${name}.tank.level`, made] as const);
    let subjects: Record<string, number> = {};
    await eventually(
      () => `${JSON.stringify(wanted)} in ${JSON.stringify(subjects)}`,
      async () => {
        const info = await this.site.api("STREAM.INFO.READINGS", { subjects_filter: ">" });
        if (info.error) throw new Error(JSON.stringify(info.error));
        subjects = info.state.subjects ?? {};
        return wanted.every(([subject, made]) => (subjects[subject] ?? 0) >= made);
      },
    );
  }

  /** Sends one request to the running devices. Each program must receive it once, and its answer must arrive. */
  async answers(id: string): Promise<void> {
    const devices = this.devices.filter(({ isRunning }) => isRunning);
    for (const { name, requests } of devices) {
      // The ID makes the repeats during an election one request.
      const command = `frond --context acme fleet request ${name} valve ${id} --id ${id}-${name}`;
      let text = "";
      await eventually(
        () => `the answer of ${name} in ${text}`,
        async () => /closed/.test(({ text } = await this.shell(command)).text),
      );
      equal(requests.filter((one) => one === id).length, 1, `${name} received ${id} once`);
    }
  }

  /** Reads the whole stream. The devices must be running, and have stopped publishing. */
  async assertEachReadingOnce(): Promise<void> {
    await this.catchesUp();
    for (const device of this.devices)
      await eventually(`the empty spool of ${device.name}`, async () => {
        return (await device.monitor("linkz")).remotes[0].spool.msgs === 0;
      });
    const found = await eventually("the stream's readings", () => this.#readings());
    for (const { name, made } of this.devices) {
      const counts = Array.from({ length: made }, () => 0);
      for (const value of found.get(name) ?? []) counts[value - 1] = (counts[value - 1] ?? 0) + 1;
      const wrong = counts.flatMap((count, i) => (count === 1 ? [] : `${i + 1}: ${count} times`));
      deepEqual(wrong, [], `the ${made} readings of ${name}`);
    }
  }

  async #readings(): Promise<Map<string, number[]>> {
    const nc = await this.site.connect();
    try {
      const found = new Map<string, number[]>(this.devices.map(({ name }) => [name, []]));
      const inbox = `_INBOX.readings.${Date.now()}`;
      const reader = nc.subscribe(inbox, {
        callback: (_, m) =>
          void found.get(m.subject.split(".")[1] ?? "")?.push(m.json<{ value: number }>().value),
      });
      await nc.flush();
      const { state } = await this.site.api("STREAM.INFO.READINGS");
      const { error } = await this.site.api("CONSUMER.CREATE.READINGS", {
        stream_name: "READINGS",
        config: { deliver_subject: inbox, ack_policy: "none" },
      });
      equal(error, undefined);
      await until(`${state.messages} readings`, () => reader.getReceived() >= state.messages);
      return found;
    } finally {
      await nc.close();
    }
  }
}
