/**
 * A hub with a fleet's streams and one device, at the ends of a simulated line. The device has the
 * permissions of `frond auth account keys add --fleet`, a disk that tears, and a clock of its own.
 */
import { ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/transport-node";
import type { LoadedOptions } from "../../../src/config/index.ts";
import type {
  FleetManager,
  RequestOptions,
  RequestRow,
} from "../../../src/office/manager/index.ts";
import type { ServerPlatform } from "../../../src/platform/platform.ts";
import type { ProgramClient } from "../../../src/runtime/program/client.ts";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { Line, LineOptions } from "./line.ts";
import { clock, run, runUntil, seedMathRandom, settled } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");
const { SimulatedDisk, StorageError } = await import("../../../src/storage/index.ts");
const { nodePlatform } = await import("../../../src/platform/platform.ts");
const { ProgramClients } = await import("../../../src/runtime/program/clients.ts");
const names = await import("../../../src/fleet/contract/names.ts");
const { consumerSettings } = await import("../../../src/fleet/contract/settings.ts");
const fleets = await import("../../../src/office/manager/index.ts");
const { connectInProcess } = await import("../../../src/platform/clients/connect.ts");
const servers = await import("../../../src/server/server.ts");
const lines = await import("./line.ts");

export const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
export const MOBILE = { up: 1000, roundTrip: 100 };

export interface FleetSiteOptions extends LineOptions {
  readonly seed?: number;
  readonly maxAge?: number;
  /** Further lines of the device's remote, and of its `fleet` block. */
  readonly remote?: string;
  readonly fleet?: string;
  /** The device's login may use all subjects. */
  readonly isUnrestricted?: boolean;
  /** The device's login may not publish results. */
  readonly deniesResults?: boolean;
  readonly deniesStatus?: boolean;
  /** Further lines of the hub's file, and of its account. */
  readonly hub?: string;
  readonly account?: string;
  /** Further lines of the device's file. */
  readonly device?: string;
  /** The spool uses the device's disk, and the hub has a disk too. */
  readonly hasFiles?: boolean;
  /** Supplies the device's whole configuration, and sees its server before each start. */
  readonly owner?: { load(): LoadedOptions; created(server: FrondServer): void };
}

/** Lets time pass until the work has ended. */
export async function finished<T>(work: Promise<T>): Promise<T> {
  let isOver = false;
  work.finally(() => (isOver = true)).catch(() => {});
  ok(await runUntil(() => isOver, MINUTE), "the work ends");
  return work;
}

export class FleetSite {
  readonly line: Line;
  readonly random: Random;
  disk!: InstanceType<typeof SimulatedDisk>;
  hubDisk: InstanceType<typeof SimulatedDisk> | null = null;
  readonly log: string[] = [];
  /** What the device's programs have received, as `subject body`. */
  readonly got: string[] = [];
  readonly statuses: { at: number; status: Record<string, unknown> }[] = [];
  /** How far the device's clock is ahead, from its next start on. */
  clockError = 0;
  /** How far the hub's clock is ahead, from now on. */
  hubClockError = 0;
  statusWatch!: { unsubscribe(): void };
  hub!: FrondServer;
  device!: FrondServer;
  office!: ProgramClient;
  manager!: FleetManager;
  program!: ProgramClient;
  readonly #options: FleetSiteOptions;
  #power = { isOn: true };
  /** The disk operations in flight. A power failure fails them, so that the old server can stop. */
  readonly #pending = new Set<(error: Error) => void>();
  #accept: (wire: never) => void = () => {};

  private constructor(options: FleetSiteOptions) {
    this.#options = options;
    const random = (this.random = new Random(options.seed ?? 1));
    this.line = new lines.Line(options, random.fork());
    seedMathRandom(options.seed ?? 1);
    this.swapCard();
    if (options.hasFiles) this.hubDisk = this.newDisk();
  }

  /** The device gets an empty disk. Stop it first. */
  swapCard(): void {
    this.disk = this.newDisk();
  }

  newDisk(): InstanceType<typeof SimulatedDisk> {
    const { random } = this;
    const after = (delay: number, task: () => void) => {
      const alarm = clock.after(delay, task);
      return () => clock.cancel(alarm);
    };
    const disk = new SimulatedDisk({
      after,
      defer: (task) => after(0, task),
      random: () => random.next(),
      log() {},
    });
    return Object.assign(disk, { writeDelay: 5, syncDelay: 30 });
  }

  /** Starts the hub with its streams. The device is still off. */
  static async start(t: TestContext, options: FleetSiteOptions): Promise<FleetSite> {
    const site = new FleetSite(options);
    t.after(() => site.#stop());
    await site.startHub();
    await site.init();
    return site;
  }

  async stopHub(): Promise<void> {
    this.line.isHubDown = true;
    await this.#stopServer(this.hub);
    this.line.reset();
  }

  async startHub(): Promise<void> {
    const options = this.#options;
    const { publish, subscribe } = names.devicePermissions("pump");
    const allow = publish.filter(
      (one) =>
        !(options.deniesResults && one.startsWith("fleet.result.")) &&
        !(options.deniesStatus && one.startsWith("fleet.status.")),
    );
    const permissions = options.isUnrestricted ? {} : { publish: allow, subscribe };
    this.hub = await this.#start(
      `server_name: hub, jetstream { max_mem: 1GB }, leafnodes { port: 7422, no_advertise: true }
       ${options.hub ?? ""}
       accounts { A { ${options.account ?? ""}
 jetstream: enabled, users: [{ user: office, password: p }, { user: pump, password: p, permissions: ${JSON.stringify(permissions)} }] } }`,
      () => this.hubClockError,
    );
    this.office = new ProgramClients(this.hub, () => true).of("A");
    this.statusWatch = this.office.subscribe("fleet.status.pump", (m) =>
      this.statuses.push({ at: clock.now, status: m.json() }),
    );
    this.manager = new fleets.FleetManager(
      await finished(connectInProcess(this.hub, { user: "office", pass: "p" })),
    );
    this.line.isHubDown = false;
  }

  /** Starts the hub and the device on a mobile line, and lets the link settle. */
  static async online(t: TestContext, options: Partial<FleetSiteOptions> = {}): Promise<FleetSite> {
    const site = await FleetSite.start(t, { ...MOBILE, ...options });
    await site.wake();
    await run(10 * SECOND);
    return site;
  }

  /** Creates the streams and the consumer that are missing. */
  async init(): Promise<void> {
    await finished(this.manager.init({ maxAge: this.#options.maxAge ?? 7 * DAY }));
    await finished(this.manager.add("pump"));
  }

  /** Changes a stream without the manager. */
  async editStream(name: string, changes: object): Promise<void> {
    const { config } = await this.api(`STREAM.INFO.${name}`);
    await this.api(`STREAM.UPDATE.${name}`, { ...(config as object), ...changes });
  }

  /** Sends a request whose payload is its ID. */
  async request(subject: string, id: string, options: RequestOptions = {}): Promise<void> {
    await finished(this.manager.request("pump", subject, id, { ...options, id }));
  }

  async result(id: string): Promise<RequestRow> {
    return (await finished(this.manager.results(id)))[0] as RequestRow;
  }

  async states(...ids: string[]): Promise<string[]> {
    const states: string[] = [];
    for (const id of ids) states.push((await this.result(id)).state);
    return states;
  }

  /** The codes of the problems in the last status. */
  get problems(): string[] {
    const problems = this.statuses.at(-1)?.status["problems"] ?? [];
    return (problems as { code: string }[]).map(({ code }) => code);
  }

  /** Connects a nats.js client to the device. */
  connect(login = {}): Promise<NatsConnection> {
    return finished(connectInProcess(this.device, login));
  }

  /** Creates the consumer without the manager, so that it starts at the first command. */
  async createConsumer(filter = "commands.pump.>"): Promise<void> {
    const config = consumerSettings("pump", [filter]);
    await this.api("CONSUMER.CREATE.FLEET_COMMANDS.pump", {
      stream_name: "FLEET_COMMANDS",
      config,
    });
  }

  async api(subject: string, body?: object): Promise<Record<string, unknown>> {
    const answers: Record<string, unknown>[] = [];
    const reply = this.office.newInbox();
    this.office.subscribe(reply, (m) => answers.push(m.json()), "", 1);
    this.office.publish(`$JS.API.${subject}`, body === undefined ? "" : JSON.stringify(body), {
      reply,
    });
    await runUntil(() => answers.length > 0, 5000);
    const [answer = { error: "no answer" }] = answers;
    ok(answer["error"] === undefined, `${subject}: ${JSON.stringify(answer)}`);
    return answer;
  }

  /** The number of commands that wait at the hub. */
  async waiting(): Promise<number> {
    const info = await this.api("CONSUMER.INFO.FLEET_COMMANDS.pump");
    return Number(info["num_pending"]) + Number(info["num_ack_pending"]);
  }

  send(subject: string, body: string | Uint8Array, headers?: Record<string, string>): void {
    this.office.publish(`commands.pump.${subject}`, body, { headers });
  }

  get queue(): {
    msgs: number;
    results?: number;
    delivered: number;
    discarded: Record<string, number>;
    problem?: string;
  } {
    return this.device.fleet.devices?.view(1) as never;
  }

  async startDevice(): Promise<void> {
    const { remote = "", fleet = "", device = "" } = this.#options;
    const config = `${device}\nserver_name: pump, leafnodes { remotes: [{ url: "tls://pump:p@192.0.2.1:7422"\n${remote}\n fleet {\n${fleet}\n} }] }`;
    this.#power = { isOn: true };
    const { clockError } = this;
    this.device = await this.#start(config, () => clockError, this.#options.owner);
    this.program = new ProgramClients(this.device, () => true).of();
  }

  async wake(): Promise<void> {
    await this.startDevice();
    await this.until("a link", () => this.device.remotes.all[0]?.state === "up", 5 * MINUTE);
  }

  subscribe(subject = "commands.pump.>"): { unsubscribe(): void } {
    const power = this.#power;
    return this.program.subscribe(subject, (m) => {
      if (power.isOn)
        this.got.push(`${m.subject.slice("commands.pump.".length)} ${m.string().slice(0, 20)}`);
    });
  }

  stopDevice(): Promise<void> {
    return this.#stopServer(this.device);
  }

  /** The hub learns nothing of it. */
  async cutPower(): Promise<void> {
    this.#power.isOn = false;
    this.disk.powerOff();
    this.line.forget();
    for (const done of this.#pending) done(new StorageError("io", "no power"));
    this.device.remotes.all[0]?.stop("Client Closed", true);
    await this.stopDevice();
  }

  async until(what: string, isDone: () => boolean, limit: number): Promise<number> {
    const start = clock.now;
    const isInTime = await runUntil(isDone, limit);
    ok(
      isInTime,
      `${what}: not within ${limit} ms. ${JSON.stringify([this.got.slice(-5), this.queue])}\n${this.log.slice(-8).join("\n")}`,
    );
    return clock.now - start;
  }

  /** Waits for a number of commands, and then for any repeat. */
  async received(count: number, limit = MINUTE): Promise<string[]> {
    await this.until(`${count} commands`, () => this.got.length >= count, limit);
    await run(MINUTE);
    return this.got.splice(0);
  }

  async #stop(): Promise<void> {
    this.line.reset();
    for (const server of [this.device, this.hub]) await this.#stopServer(server);
    const errors = this.log.filter((line) => line.includes("Internal error"));
    ok(errors.length === 0, errors.join("\n"));
  }

  async #stopServer(server: FrondServer): Promise<void> {
    let isStopped = false;
    void server.stop().then(() => (isStopped = true));
    ok(await runUntil(() => isStopped, 5 * MINUTE), "the server stops");
  }

  async #start(
    config: string,
    clockError: () => number,
    owner?: FleetSiteOptions["owner"],
  ): Promise<FrondServer> {
    const real = nodePlatform();
    const platform: ServerPlatform = {
      ...real,
      world(log, debug) {
        const world = real.world(log, debug);
        return { ...world, date: (at) => (world.date(at) + clockError()) as never };
      },
      connector: () => ({
        connect: async (_url, { timeoutMs }) => {
          const wire = await this.line.dial(timeoutMs, (hub) => this.#accept(hub as never));
          return {
            wire,
            upgrade: { tls: (tls) => wire.startTls(tls.timeoutMs), webSocket: null as never },
          };
        },
      }),
      listen: (_, accept) => {
        this.#accept = accept;
        return Promise.resolve({ host: "0.0.0.0", port: 7422, close: () => Promise.resolve() });
      },
    };
    const { options, origin } = owner?.load() ?? loadConfigText(platform.files.config, config);
    const log = (level: string, _label: string, text: string) =>
      level !== "debug" &&
      this.log.push(`${(clock.now / 1000).toFixed(3)} ${options.serverName} ${text}`);
    const logger = { log, debugEnabled: false, traceEnabled: false };
    const server = new servers.FrondServer(options, {
      platform,
      logger,
      origin,
      takesClients: false,
      defaultStore: "memory",
      ...(this.hubDisk && {
        standInDisks: { streams: this.hubDisk, spools: this.#poweredDisk() },
      }),
    });
    server.fleet.openDisk = () => Promise.resolve(this.#poweredDisk());
    owner?.created(server);
    await settled(server.start(), this.#options.hasFiles ? 50 : 1);
    return server;
  }

  /** A process that has lost its power changes no file. */
  #poweredDisk(): never {
    const [disk, power] = [this.disk, this.#power];
    const fail = (...args: unknown[]): void => {
      const [done, error] = [args.at(-1), new StorageError("io", "no power")];
      if (typeof done !== "function") throw error;
      done(error);
    };
    const tracked = (argument: unknown): unknown => {
      if (typeof argument !== "function") return argument;
      const done = (error: Error): unknown => this.#pending.delete(done) && argument(error);
      this.#pending.add(done);
      return done;
    };
    return new Proxy(disk, {
      get(_, member) {
        const value: unknown = member === "close" ? () => {} : Reflect.get(disk, member);
        if (typeof value !== "function") return value;
        const changes = /^(write|sync|truncate|rename|remove)/.test(String(member));
        if (!changes) return value.bind(disk);
        return power.isOn ? (...args: unknown[]) => value.apply(disk, args.map(tracked)) : fail;
      },
    }) as never;
  }
}
