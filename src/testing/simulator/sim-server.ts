/**
 * A simulated server: one engine, its sockets on the simulated network, its remotes. It can crash
 * (its peers see a reset, or nothing at all) and start again with a new engine, as a process would.
 */
import {
  isOpen,
  type AccountSpec,
  type CompressionMode,
  defineAccounts,
  Engine,
  type GatewaySpec,
  KIND_CLIENT,
  type Link,
  type LinkId,
  type LinkPlace,
  type Outlet,
  type RouteSpec,
  NO_SHAPING,
  type Shaping,
  type WireMeter,
  wallTime,
  type WallTime,
} from "../../core/index.ts";
import { EngineTimer } from "../../runtime/engine-timer.ts";
import type { Runtime } from "../../runtime/platform.ts";
import { DEFECT, Defects } from "../checks/injected-defects.ts";
import {
  engineOptions,
  type EngineOptionsInput,
  type LogLine,
  type TableAuthenticator,
  testWorld,
} from "../fixtures.ts";
import type { SimSocket } from "./network.ts";
import { LEAF_PORT, type SimRemote } from "./sim-remote.ts";
import type { SimRoute } from "./sim-route.ts";
import { SimWire } from "./sim-wire.ts";
import type { Simulation } from "./simulation.ts";
import type { RemoteGateways } from "../../server/gateways/remotes.ts";
import { dialGateways } from "./sim-gateways.ts";

const LOG_KEPT = 400;
const TLS = { version: "1.3", cipher: "TLS_AES_128_GCM_SHA256", peerCertificates: [] };

export class SimServer implements Outlet {
  readonly sim: Simulation;
  readonly name: string;
  readonly authenticator: TableAuthenticator;
  readonly #input: EngineOptionsInput;
  readonly accounts: readonly AccountSpec[];
  engine: Engine;
  isRunning = true;
  #shaping = NO_SHAPING;
  /** The number of starts, used to ignore callbacks from before a restart. */
  life = 0;
  readonly remotes: SimRemote[] = [];
  /** The routes that this server dials. */
  readonly routes: SimRoute[] = [];
  /** The exception injector, or null until `mayThrow` is called. */
  defects: Defects | null = null;
  /** The last lines of the log. */
  readonly lines: LogLine[] = [];
  readonly #wires = new Map<LinkId, SimWire>();
  #opening: SimWire | null = null;
  /** The other clusters that this run of the server dials. */
  #gateways: RemoteGateways | null = null;
  /** Virtual time and seeded randomness, for the timers and dial loops shared with real servers. */
  readonly runtime: Runtime;
  #timer: EngineTimer;

  constructor(
    sim: Simulation,
    name: string,
    input: EngineOptionsInput,
    authenticator: TableAuthenticator,
    accounts: readonly AccountSpec[] = [],
  ) {
    this.accounts = accounts;
    this.sim = sim;
    this.name = name;
    this.#input = input;
    this.authenticator = authenticator;
    this.runtime = { clock: sim.clock.asClock(), random: () => sim.random.next() };
    this.engine = this.#makeEngine();
    this.#timer = new EngineTimer(this.engine, this.runtime.clock);
  }

  #makeEngine(): Engine {
    this.life++;
    const options = engineOptions({
      serverId: `N${this.name.toUpperCase()}${this.life}`,
      serverName: this.name,
      pingInterval: 10_000,
      ...this.#input,
      leaf: { urls: [`${this.name}:${LEAF_PORT}`], ...this.#input.leaf },
    });
    const world = testWorld(this.sim.random.fork(), (line) => this.#log(line));
    const { clock } = this.sim;
    const date = (at: number): WallTime => wallTime(at + clock.ahead);
    const { canary } = this.sim;
    const outlet = canary?.outlet(this) ?? this;
    const authenticator = canary?.authenticator(this.authenticator) ?? this.authenticator;
    // End time slices often, so that input is deferred at arbitrary points.
    let checks = 0;
    const isTurnOver = (): boolean => ++checks % 3 > 0;
    const engine: Engine = new Engine(
      options,
      { ...world, date, isTurnOver },
      outlet,
      authenticator,
      {
        ready: (link) => {
          this.#remoteOf(link)?.ready();
          engine.protocols.leaf.shape(link, this.#shaping);
        },
        closed: (link) => {
          this.#remoteOf(link)?.linkClosed(link);
          for (const route of this.routes) route.closed(link);
          this.#gateways?.closed(link);
        },
        routeWanted: (link) => this.routes.find(({ connections }) => connections.has(link))?.dial(),
        routeUp: (link) => engine.protocols.gateway.membersChanged(link),
        routeDown: () => engine.protocols.gateway.membersChanged(null),
        gatewayUp: (link) => this.#gateways?.up(link),
        gatewayHeard: (name, urls, isComplete) => this.#gateways?.heard(name, urls, isComplete),
        gatewaysKnown: () => this.#gateways?.known ?? [],
        remoteNeedsTls: (link) => this.#remoteOf(link)?.needsTls(),
        gossip: (link, urls) => this.#remoteOf(link)?.dialler.discovered(urls),
        accountCreated: (account) => this.defects?.watchAccount(account),
      },
    );
    engine.at(this.sim.clock.now, () => {});
    defineAccounts(engine, this.accounts);
    this.defects?.watchEngine(engine);
    this.#gateways = options.gateway && dialGateways(this, options.gateway.name);
    return engine;
  }

  /** Enables exception injection for this engine and for those after a restart. */
  mayThrow(): Defects {
    if (this.defects === null) {
      this.defects = new Defects(this.sim.random.fork());
      this.defects.watchEngine(this.engine);
    }
    return this.defects;
  }

  #remoteOf(link: Link): SimRemote | undefined {
    const spec = link.leaf?.remote ?? null;
    return spec === null ? undefined : this.remotes.find((remote) => remote.opened === spec);
  }

  #log(line: LogLine): void {
    this.lines.push(line);
    if (this.lines.length > LOG_KEPT) this.lines.shift();
    const isDefect = line.text.startsWith("Internal error") && !line.text.includes(DEFECT);
    if (isDefect) this.sim.fault(`${this.name}: ${line.text}`);
    this.sim.log?.(`${this.name} [${line.level}] ${line.label} ${line.text}`);
  }

  /** Whether some line of the log holds `part`. */
  logged(part: string): boolean {
    return this.lines.some((line) => line.text.includes(part));
  }

  addRemote(remote: SimRemote): void {
    this.remotes.push(remote);
    if (this.isRunning) remote.start();
  }

  acceptClient(socket: SimSocket): Link {
    return this.#open(socket, (place, now) => this.engine.open("client", place, now));
  }

  acceptLeaf(socket: SimSocket): Link {
    const link = this.#open(socket, (place, now) =>
      this.engine.open("leaf", { ...place, connectionType: "LEAFNODE" }, now),
    );
    if (this.engine.options.leaf.tlsRequired) this.#wires.get(link.id)?.startTls("accepts");
    return link;
  }

  openRemote(socket: SimSocket, remote: SimRemote): Link {
    return this.#open(socket, (place, now) =>
      this.engine.open("leaf", { ...place, connectionType: "LEAFNODE" }, now, remote.newSpec()),
    );
  }

  acceptRoute(socket: SimSocket): Link {
    return this.#open(socket, (place, now) => this.engine.open("route", place, now));
  }

  openRoute(socket: SimSocket, spec: RouteSpec): Link {
    return this.#open(socket, (place, now) => this.engine.open("route", place, now, spec));
  }

  /** `spec` is null for an inbound connection. */
  openGateway(socket: SimSocket, spec: GatewaySpec | null): Link {
    return this.#open(socket, (place, now) => this.engine.open("gateway", place, now, spec));
  }

  #open(socket: SimSocket, open: (place: LinkPlace, now: number) => Link): Link {
    const { engine, sim } = this;
    let link: Link | null = null;
    const call = (work: (id: LinkId, now: number) => void): void => {
      if (link === null || this.engine !== engine || this.#wires.get(link.id) !== wire) return;
      work(link.id, sim.clock.now);
      this.rearm();
    };
    const wire = new SimWire(socket, {
      received: (chunk, owned) => call((id, now) => engine.receive(id, chunk, now, owned)),
      closed: () =>
        call((id, now) => {
          this.#wires.delete(id);
          if (sim.canary?.forgets("closed") !== true) engine.closed(id, "Client Closed", now);
        }),
      drained: (queued) => {
        if (sim.canary?.forgets("drained") !== true)
          call((id, now) => engine.drained(id, queued, now));
      },
      tlsEstablished: () => call((id, now) => engine.tlsEstablished(id, TLS, now)),
      fault: (text) => sim.fault(`${this.name} ${link?.label}: ${text}`),
    });
    this.#opening = wire;
    const place = {
      host: "127.0.0.1",
      port: sim.nextPort(),
      connectionType: "STANDARD" as const,
    };
    link = open(place, sim.clock.now);
    this.#opening = null;
    if (isOpen(link)) this.#wires.set(link.id, wire);
    else socket.handler = null;
    this.rearm();
    return link;
  }

  /** Reschedules the timer for the engine's next deadline. Call it after every engine call. */
  rearm(): void {
    this.#timer.update();
  }

  /** Kills the server. With `silent`, peers get no reset, as in a power loss. */
  crash(silent = false): void {
    if (!this.isRunning) return;
    this.isRunning = false;
    this.#timer.stop();
    this.#gateways?.stop();
    for (const remote of this.remotes) remote.stop();
    for (const route of this.routes) route.connections.clear();
    for (const { socket } of this.#wires.values()) {
      if (silent) socket.vanish();
      else socket.end(false);
    }
    this.#wires.clear();
  }

  restart(): void {
    if (this.isRunning) return;
    this.isRunning = true;
    this.engine = this.#makeEngine();
    this.#timer = new EngineTimer(this.engine, this.runtime.clock);
    for (const remote of this.remotes) remote.start();
    for (const route of this.routes) route.dial();
  }

  /** Shuts down gracefully, with the engine closing every link. */
  shutdown(): void {
    this.#gateways?.stop();
    for (const remote of this.remotes) remote.stop();
    for (const route of this.routes.splice(0)) route.connections.clear();
    for (const link of this.engine.links.values()) this.engine.close(link, "Server Shutdown");
    this.engine.flush();
    this.rearm();
  }

  /** Simulates a reload of an unchanged configuration. */
  reload(): void {
    const { engine } = this;
    engine.at(this.sim.clock.now, () => {
      defineAccounts(engine, this.accounts);
      for (const link of engine.links.values()) {
        const isKnown = link.kind === KIND_CLIENT && link.hasConnect && link.state === "active";
        if (isKnown) engine.reauthorize(link);
      }
    });
    this.rearm();
  }

  /** Sets `urgent`, `linger` and `maxBandwidth` for all leaf links, as a reload would. */
  shape(options: Partial<Shaping>): void {
    const { engine } = this;
    this.#shaping = { ...NO_SHAPING, ...options };
    if (!this.isRunning) return;
    engine.at(this.sim.clock.now, () => {
      for (const link of engine.links.values()) engine.protocols.leaf.shape(link, this.#shaping);
    });
    this.rearm();
  }

  /** Closes a link of ours. */
  end(link: Link): void {
    this.engine.at(this.sim.clock.now, () => this.engine.close(link, "Client Closed"));
    this.rearm();
  }

  /** Bytes that the network holds for or from this server. */
  get heldBytes(): number {
    let sum = 0;
    for (const { socket } of this.#wires.values()) sum += socket.heldBytes;
    return sum;
  }

  get socketCount(): number {
    return this.#wires.size;
  }

  write(id: LinkId, frame: Uint8Array): number {
    return this.#wire(id)?.write(frame) ?? 0;
  }

  writev(id: LinkId, frames: readonly Uint8Array[]): number {
    let queued = 0;
    for (const frame of frames) queued = this.write(id, frame);
    return queued;
  }

  close(id: LinkId, flush: boolean): void {
    const wire = this.#wire(id);
    this.#wires.delete(id);
    wire?.socket.end(flush);
  }

  meter(id: LinkId): WireMeter | null {
    return this.#wire(id);
  }

  pause(id: LinkId): void {
    this.#wire(id)?.socket.pause();
  }

  resume(id: LinkId): void {
    this.#wire(id)?.socket.resume();
  }

  startTls(id: LinkId): void {
    this.#wire(id)?.startTls("dials");
  }

  compress(id: LinkId, direction: "write" | "read", mode: CompressionMode): void {
    this.#wire(id)?.compress(direction, mode);
  }

  /** A link's socket, for the invariant checks. */
  socketOf(link: Link): SimSocket | null {
    return this.#wires.get(link.id)?.socket ?? null;
  }

  #wire(id: LinkId): SimWire | null {
    return this.#wires.get(id) ?? this.#opening;
  }
}
