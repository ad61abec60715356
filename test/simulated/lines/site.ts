/**
 * A hub and a leaf node with a spool, at the ends of a simulated line. Both are whole servers, read
 * from configuration text. Only their sockets and their time are simulated.
 */
import { ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { LinkFilter } from "../../../src/config/index.ts";
import type { ServerPlatform } from "../../../src/platform/platform.ts";
import type { Connector, Outgoing } from "../../../src/runtime/platform.ts";
import type { FrondServer } from "../../../src/server/server.ts";
import type { SpoolState } from "../../../src/server/index.ts";
import type { OpenDisk } from "../../../src/runtime/spool/slot.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { SocketWire } from "../../../src/transports/node/index.ts";
import type { Tally } from "./client.ts";
import type { Line, LineOptions } from "./line.ts";
import { clock, run, runUntil, seedMathRandom, settled } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");
const { nodePlatform } = await import("../../../src/platform/platform.ts");
const servers = await import("../../../src/server/server.ts");
const { SpoolSlot } = await import("../../../src/runtime/spool/slot.ts");
const { Client } = await import("./client.ts");
const lines = await import("./line.ts");

export const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
export const RECIPE = 'urgent: ["alarm.>"], linger: 5s';
const SUBJECTS = ["t.>", "alarm.>", "state.>"];

/** A hub's accounts, with the users `app` and `edge`. */
export const users = (more = ""): string => `accounts { A { jetstream: enabled
  users: [{ user: app, password: p }, { user: edge, password: p }]\n${more}\n} }`;

/** The settings that configuration text cannot express. */
interface Hooks {
  /** The filter of each remote at the start. */
  readonly filter?: LinkFilter | undefined;
  /** Replaces the file system for spools with `store: file`. */
  readonly openDisk?: OpenDisk | undefined;
}

export interface SiteOptions extends LineOptions, Hooks {
  readonly seed?: number;
  /** Further lines of the hub's file, and of its `leafnodes` block. */
  readonly hub?: string;
  readonly hubLeafnodes?: string;
  /** Further lines of the leaf's file. */
  readonly leaf?: string;
  /** Further lines of the leaf's `leafnodes` block, of its remote, and of its spool (null for none). */
  readonly leafnodes?: string;
  readonly remote?: string;
  readonly spool?: string | null;
  /** The remote also has this many addresses that drop every packet, as a cluster may announce. */
  readonly deadAddresses?: number;
  /** Further settings of the stream T, or null for a hub without it. */
  readonly stream?: object | null;
  /** The user and password in the remote's URL. The hub's own client logs in as `app`. */
  readonly login?: string;
  /** Without a name, the leaf has a new identity at each start. */
  readonly isNamed?: boolean;
}

export class Site {
  readonly line: Line;
  readonly random: Random;
  /** The log lines of both servers. */
  readonly log: string[] = [];
  /** The credentials files of the leaf. */
  readonly files = new Map<string, string>();
  hub!: FrondServer;
  leaf!: FrondServer;
  /** A client of each server. */
  atHub!: InstanceType<typeof Client>;
  atLeaf!: InstanceType<typeof Client>;
  /** What a plain subscriber at the hub has received on the spool's subjects. */
  seen!: Tally;
  /** The number of the last message. */
  published = 0;
  readonly #deadLine: Line;
  #options: SiteOptions;
  /** The leaf node ports, by server name. */
  readonly #accepts = new Map<string, Accept>();
  /** The line from a machine below the leaf. */
  readonly #lan: Line;
  readonly #machines: FrondServer[] = [];

  private constructor(options: SiteOptions) {
    this.#options = options;
    this.random = new Random(options.seed ?? 1);
    this.line = new lines.Line(options, this.random.fork());
    this.#lan = new lines.Line({ up: 100_000, roundTrip: 1 }, new Random(1));
    this.#deadLine = Object.assign(new lines.Line(options, new Random(1)), { isOn: false });
    seedMathRandom(options.seed ?? 1);
  }

  /** Starts both servers. The leaf has not connected yet. */
  static async start(t: TestContext | null, options: SiteOptions): Promise<Site> {
    const site = new Site(options);
    t?.after(() => site.stop());
    await site.#startHub();
    const { stream = {} } = options;
    if (stream !== null) await site.atHub.api("STREAM.CREATE.T", streamOf(stream));
    const { Tally } = await import("./client.ts");
    site.seen = new Tally();
    for (const subject of SUBJECTS) site.atHub.subscribe(subject, site.seen);
    await site.startLeaf();
    return site;
  }

  get spool(): SpoolState {
    const [view] = this.leaf.spools.service?.views() ?? [];
    ok(view);
    return view.state;
  }

  get remote(): FrondServer["remotes"]["all"][number] {
    const [remote] = this.leaf.remotes.all;
    ok(remote);
    return remote;
  }

  async #startHub(): Promise<void> {
    this.hub = await this.#start(this.#hubConfig);
    this.atHub = new Client(this.hub, this.#options.login ? { user: "app", pass: "p" } : {});
  }

  async startLeaf(): Promise<void> {
    this.leaf = await this.#start(this.#leafConfig);
    this.atLeaf = new Client(this.leaf);
    const { deadAddresses: length = 0 } = this.#options;
    const { remote } = this;
    const dead = Array.from({ length }, (_, i) => `10.0.0.${i}:7422`);
    remote.discovered(dead, false);
    if (length === 0) return;
    // A remote forgets the addresses that its hub does not announce on each link.
    const ready = remote.ready.bind(remote);
    remote.ready = (...args) => {
      ready(...args);
      remote.discovered(dead, false);
    };
  }

  /** Starts a further leaf node with a spool below the leaf, which must have a leaf node port. */
  async startMachine(
    spool = "",
  ): Promise<{ client: InstanceType<typeof Client>; spool(): SpoolState }> {
    const remote = `{ url: "nats://leaf:7422"\n${spoolBlock(spool)} }`;
    const server = await this.#start(`server_name: machine, leafnodes { remotes: [${remote}] }`);
    this.#machines.push(server);
    await run(SECOND);
    return {
      client: new Client(server),
      spool: () => server.spools.service?.views()[0]?.state as SpoolState,
    };
  }

  async stop(): Promise<void> {
    this.line.reset();
    await stopAll([...this.#machines, this.leaf, this.hub], this.log);
  }

  /** Restarts a server that can tell no peer of its end. `stop` must call its argument. */
  async restart(
    which: "hub" | "leaf",
    stop: (stopServer: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const lines = which === "hub" ? [this.line] : [this.line, this.#lan];
    const wereOn = lines.filter((line) => line.isOn);
    for (const line of lines) {
      line.reset();
      line.isOn = false;
    }
    await stop(() => settled(this[which].stop()));
    if (which === "leaf") await this.startLeaf();
    else await this.#startHub();
    for (const line of wereOn) line.isOn = true;
  }

  /** Reloads one server with changed options. */
  async reload(which: "hub" | "leaf", change: Partial<SiteOptions>): Promise<void> {
    this.#options = { ...this.#options, ...change };
    const text = which === "hub" ? this.#hubConfig : this.#leafConfig;
    const { options, origin } = loadConfigText(this[which].platform.files.config, text);
    await settled(this[which].reload(options, origin));
  }

  /** Publishes JSON readings of about 90 bytes, or random bytes of a size. Returns the last number. */
  publish(count = 1, subject = "t.a", size = 0): number {
    for (let i = 0; i < count; i++) this.atLeaf.publish(subject, this.body(++this.published, size));
    return this.published;
  }

  body(number: number, size = 0): string {
    const { random } = this;
    const head = `{"n":${number},`;
    if (size > 0)
      return head + Buffer.from(random.bytes(Math.max(0, size - head.length))).toString("latin1");
    const values = `"temperature":${(20 + random.next()).toFixed(2)},"pressure":${random.next().toFixed(3)}`;
    return `${head}"device":"pump-7","time":${Date.now() + number},${values}}`;
  }

  /** Waits for a condition, and returns how long that took. */
  async timeUntil(what: string, isDone: () => boolean, limit: number): Promise<number> {
    const start = clock.now;
    ok(await runUntil(isDone, limit), `${what}: not within ${limit} ms. ${this.describe()}`);
    return clock.now - start;
  }

  connect(limit = 5 * MINUTE): Promise<number> {
    return this.timeUntil("a link", () => this.remote.state === "up", limit);
  }

  /** Waits until the spool holds only `left` messages. */
  async drain(limit: number, left = 0): Promise<number> {
    await run(1);
    const { queue } = this.leaf.spools.service?.views()[0]?.spool ?? {};
    return this.timeUntil("an empty spool", () => queue?.count === left, limit);
  }

  /** Connects, and lets the link carry one message and fall idle. */
  async warmUp(): Promise<void> {
    this.publish();
    await this.drain(5 * MINUTE);
    await run(10 * SECOND);
  }

  async stored(): Promise<number> {
    return (await this.atHub.api("STREAM.INFO.T")).state.messages;
  }

  async updateStream(settings: object): Promise<void> {
    await this.atHub.api("STREAM.UPDATE.T", streamOf(settings));
  }

  describe(): string {
    const { state, lastError, flaps } = this.remote;
    const figures = {
      state,
      lastError,
      flaps,
      seen: this.seen.count,
      spool: this.#options.spool === null ? null : this.spool,
    };
    return `${JSON.stringify(figures)}\n${this.log.slice(-8).join("\n")}`;
  }

  get #hubConfig(): string {
    const { hub = "", hubLeafnodes = "" } = this.#options;
    return `server_name: hub, jetstream { max_mem: 1GB }\n${hub}
      leafnodes { port: 7422, no_advertise: true\n${hubLeafnodes}\n}`;
  }

  get #leafConfig(): string {
    const { leafnodes = "", remote = "", spool = "", login, isNamed = true } = this.#options;
    return `${isNamed ? "server_name: leaf" : ""}\n${this.#options.leaf ?? ""}
      leafnodes {\n${leafnodes}
        remotes: [{ url: "tls://${login ? `${login}@` : ""}192.0.2.1:7422"\n${remote}
          ${spool === null ? "" : spoolBlock(spool)} }] }`;
  }

  #start(config: string): Promise<FrondServer> {
    return startSimulated(config, {
      log: this.log,
      files: this.files,
      filter: this.#options.filter,
      openDisk: this.#options.openDisk,
      listen: (name, port, accept) => void (port === 7422 && this.#accepts.set(name, accept)),
      connect: ({ host }, { timeoutMs }) => {
        if (host === "leaf") return connectOver(this.#lan, timeoutMs, this.#accepts.get(host));
        const line = host.startsWith("10.") ? this.#deadLine : this.line;
        return connectOver(line, timeoutMs, this.#accepts.get("hub"));
      },
    });
  }
}

export type Accept = (wire: SocketWire) => void;

/** What a simulated server has in place of sockets and files. */
interface Surroundings extends Pick<Connector, "connect">, Hooks {
  readonly log: string[];
  readonly files?: ReadonlyMap<string, string>;
  listen(serverName: string, port: number, accept: Accept): void;
}

export async function startSimulated(config: string, around: Surroundings): Promise<FrondServer> {
  const real = nodePlatform();
  const platform: ServerPlatform = {
    ...real,
    files: { ...real.files, readCredentials: (path) => around.files?.get(path) ?? "" },
    connector: () => around,
    listen: ({ port }, accept) => {
      around.listen(options.serverName ?? "", port, accept);
      return Promise.resolve({ host: "0.0.0.0", port, close: () => Promise.resolve() });
    },
  };
  const { options, origin } = loadConfigText(platform.files.config, config);
  const logger = {
    log: (level: string, label: string, text: string) =>
      level !== "debug" &&
      around.log.push(`${(clock.now / 1000).toFixed(3)} ${options.serverName} ${label} ${text}`),
    debugEnabled: false,
    traceEnabled: false,
  };
  const deps = { platform, logger, origin, takesClients: false, defaultStore: "memory" } as const;
  const { filter, openDisk } = around;
  const remotes = options.leafnodes.remotes.map((one) => ({ ...one, filter: filter ?? null }));
  const leafnodes = { ...options.leafnodes, remotes };
  const server = new servers.FrondServer(filter ? { ...options, leafnodes } : options, deps);
  if (openDisk) {
    const spools = new SpoolSlot(server, openDisk, () => "");
    const features = server.features.map((one) => (one === server.spools ? spools : one));
    Object.assign(server, { spools, features });
  }
  await settled(server.start());
  return server;
}

export async function connectOver(
  line: Line,
  timeout: number,
  accept: Accept | undefined,
): Promise<Outgoing> {
  // Without TLS, a listener uses only the members of `Wire`.
  const wire = await line.dial(timeout, (hub) => accept?.(hub as never));
  const webSocket = (): never => {
    throw new Error("the simulation has no WebSockets");
  };
  return { wire, upgrade: { tls: (tls) => wire.startTls(tls.timeoutMs), webSocket } };
}

export async function stopAll(all: readonly FrondServer[], log: readonly string[]): Promise<void> {
  let stopped = 0;
  for (const server of all) void server.stop().then(() => stopped++);
  ok(await runUntil(() => stopped === all.length, MINUTE), "all servers stop");
  const errors = log.filter((line) => line.includes("Internal error"));
  ok(errors.length === 0, errors.join("\n"));
}

const spoolBlock = (more: string): string =>
  `spool { subjects: ${JSON.stringify(SUBJECTS)}, store: memory\n${more}\n}`;

function streamOf(settings: object): object {
  return {
    name: "T",
    subjects: SUBJECTS,
    storage: "memory",
    duplicate_window: DAY * 1e6,
    ...settings,
  };
}
