/** A simulated remote: the server's dial loop, on virtual time and over the simulated network. */
import {
  isOpen,
  type Dialler,
  type DialPolicy,
  type DialUrl,
  type Link,
  type RemoteSpec,
} from "../../core/index.ts";
import { DialLoop } from "../../server/dial-loop.ts";
import { Timer } from "../../runtime/timer.ts";
import { remoteSpec } from "../fixtures.ts";
import { FAST_LINE, type LineOptions, type SimConnection } from "./network.ts";
import type { SimServer } from "./sim-server.ts";

export interface RemoteInput extends Partial<Omit<RemoteSpec, "credentials">> {
  /** The name of the hub's user; "" by default. */
  readonly user?: string;
  readonly line?: LineOptions;
  readonly reconnect?: number;
  readonly reconnectMax?: number;
  /** Further servers to dial, if the hub cannot be reached. */
  readonly others?: readonly SimServer[];
}

const DIAL_TIMEOUT = 1000;
export const LEAF_PORT = 7422;

export class SimRemote {
  readonly server: SimServer;
  readonly spec: RemoteSpec;
  /** The spec that the latest link was opened with. */
  opened: RemoteSpec | null = null;
  user: string;
  pass = "";
  line: LineOptions;
  /** While true, all connection attempts fail. */
  isPartitioned = false;
  connection: SimConnection | null = null;
  /** Our end and the hub's end of the link. */
  link: Link | null = null;
  hubLink: Link | null = null;
  /** True from the end of the local handshake until the connection is known to be broken. */
  isUp = false;
  /** Incremented whenever the link breaks. Messages sent in an earlier epoch may be lost. */
  epoch = 0;
  #loop: DialLoop<DialUrl>;
  readonly #urls: readonly [DialUrl, ...DialUrl[]];
  readonly #policy: DialPolicy;
  /** The connection attempt that is under way. */
  #attempt: Timer | null = null;

  constructor(server: SimServer, hub: SimServer, input: RemoteInput = {}) {
    const { reconnect = 1000, reconnectMax = 8000, others = [], ...rest } = input;
    const { user = "", line = FAST_LINE, ...spec } = rest;
    this.server = server;
    this.user = user;
    this.line = line;
    this.#urls = [urlOf(hub), ...others.map(urlOf)];
    this.#policy = {
      delay: reconnect,
      jitterMax: reconnectMax,
      lossDelay: reconnect,
      lossJitter: 0,
      retries: Number.POSITIVE_INFINITY,
    };
    this.spec = remoteSpec({
      ...spec,
      credentials: () => (this.user === "" ? {} : { user: this.user, pass: this.pass }),
    });
    this.#loop = this.#newLoop();
  }

  get dialler(): Dialler<DialUrl> {
    return this.#loop.dialler;
  }

  /** Creates the spec that the engine gets for the next link. */
  newSpec(): RemoteSpec {
    this.opened = { ...this.spec, tls: this.spec.tls || this.dialler.needsTls };
    return this.opened;
  }

  needsTls(): void {
    this.dialler.needsTls = true;
  }

  /** The server that is dialled now, or was last. */
  get hub(): SimServer {
    const { host } = this.dialler.currentUrl;
    const hub = this.server.sim.servers.get(host);
    if (hub === undefined) throw new Error(`no server has the name ${host}`);
    return hub;
  }

  start(): void {
    this.#loop = this.#newLoop();
    this.#loop.start();
  }

  /** Stops connection attempts. It does not close an open link. */
  stop(): void {
    this.#loop.end();
    this.#attempt?.cancel();
    this.broke();
    this.connection = null;
    this.link = this.hubLink = null;
  }

  /** Marks the link as broken, so the checks allow messages in flight to be lost. */
  broke(): void {
    this.epoch++;
    this.isUp = false;
  }

  /** Ends the link, or the pause between attempts, and dials at once. */
  redial(): void {
    this.#loop.redial();
    if (this.link !== null) this.server.end(this.link);
  }

  ready(): void {
    this.isUp = true;
    this.#loop.up();
  }

  linkClosed(link: Link): void {
    if (this.link !== null && link !== this.link) return;
    this.broke();
    this.link = this.hubLink = null;
    this.connection = null;
    const error = link.leaf?.lastError || (link.shutdown.reason ?? "");
    this.#loop.down(error, link.leaf?.connectDelay ?? 0);
  }

  #newLoop(): DialLoop<DialUrl> {
    const owner = { policy: () => this.#policy, attempt: () => this.#dial() };
    return new DialLoop(this.server.runtime, this.#urls, owner);
  }

  #dial(): void {
    const isReachable = !this.isPartitioned;
    const finish = (): void => {
      if (isReachable && !this.isPartitioned && this.hub.isRunning) this.#connected();
      else this.#loop.failed("connection refused");
    };
    const delay = isReachable ? 2 * this.line.latency : DIAL_TIMEOUT;
    this.#attempt = new Timer(finish, this.server.runtime).after(delay);
  }

  #connected(): void {
    this.#loop.connected();
    const connection = this.server.sim.connect(this.line);
    this.connection = connection;
    this.broke();
    connection.a.onBreak = connection.b.onBreak = () => {
      if (this.connection === connection) this.broke();
    };
    this.hubLink = this.hub.acceptLeaf(connection.b);
    const link = this.server.openRemote(connection.a, this);
    if (isOpen(link)) this.link = link;
  }
}

const urlOf = (server: SimServer): DialUrl => ({ host: server.name, port: LEAF_PORT });
