/** A simulated remote: the core's dialler, driven on virtual time and over the simulated network. */
import {
  isOpen,
  Dialler,
  type DialPolicy,
  type DialUrl,
  type Link,
  type RemoteSpec,
} from "../../core/index.ts";
import type { Alarm } from "./clock.ts";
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
  /** What its latest link was opened with. */
  opened: RemoteSpec | null = null;
  user: string;
  pass = "";
  line: LineOptions;
  /** Nobody can be reached over this remote, while true. */
  isPartitioned = false;
  connection: SimConnection | null = null;
  /** Our end and the hub's end of the link. */
  link: Link | null = null;
  hubLink: Link | null = null;
  /** The handshake is over on our end, and nothing is known to be lost. */
  isUp = false;
  /** Grows whenever the path over this remote breaks; what is sent across such a change may be lost. */
  epoch = 0;
  dialler: Dialler<DialUrl>;
  readonly #urls: readonly [DialUrl, ...DialUrl[]];
  readonly #policy: DialPolicy;
  #alarm: Alarm | null = null;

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
    this.dialler = this.#newDialler();
  }

  /** What the engine is told for the next link. */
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
    this.dialler = this.#newDialler();
    this.dialler.start(this.#now);
    this.#arm();
  }

  /** No more attempts; a link that is up stays. */
  stop(): void {
    this.dialler.end(this.#now);
    this.#arm();
    this.broke();
    this.connection = null;
    this.link = this.hubLink = null;
  }

  /** Something under way may be lost from here on. */
  broke(): void {
    this.epoch++;
    this.isUp = false;
  }

  /** Ends the link, or the pause between attempts, and dials at once. */
  redial(): void {
    this.dialler.redial(this.#now);
    if (this.link !== null) this.server.end(this.link);
    else if (this.dialler.state === "waiting") this.#arm();
  }

  ready(): void {
    this.isUp = true;
    this.dialler.up(this.#now);
  }

  linkClosed(link: Link): void {
    if (this.link !== null && link !== this.link) return;
    this.broke();
    this.link = this.hubLink = null;
    this.connection = null;
    if (this.dialler.state === "stopped") return;
    const error = link.leaf?.lastError || (link.closedReason ?? "");
    this.dialler.down(this.#now, error, link.leaf?.connectDelay ?? 0);
    this.#arm();
  }

  get #now(): number {
    return this.server.sim.clock.now;
  }

  #newDialler(): Dialler<DialUrl> {
    const { random } = this.server.sim;
    const host = {
      policy: this.#policy,
      random: (): number => random.next(),
      discovered: (address: DialUrl): DialUrl => address,
    };
    return new Dialler(host, this.#urls, false, this.#now);
  }

  #arm(): void {
    const { clock } = this.server.sim;
    clock.cancel(this.#alarm);
    const deadline = this.dialler.nextDeadline();
    this.#alarm = deadline === null ? null : clock.at(deadline, () => this.#dial());
  }

  #dial(): void {
    this.#alarm = null;
    if (this.dialler.dial(this.#now) === null) return;
    const isReachable = !this.isPartitioned;
    const delay = isReachable ? 2 * this.line.latency : DIAL_TIMEOUT;
    this.#alarm = this.server.sim.clock.after(delay, () => {
      this.#alarm = null;
      if (isReachable && !this.isPartitioned && this.hub.isRunning) this.#connected();
      else {
        this.dialler.failed(this.#now, "connection refused");
        this.#arm();
      }
    });
  }

  #connected(): void {
    this.dialler.connected(this.#now);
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
