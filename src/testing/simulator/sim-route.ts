/**
 * A simulated route. One member dials another until all their connections are up, and redials when
 * one ends. There is no gossip: `Simulation.cluster` creates a route for every pair.
 */
import {
  type DialPolicy,
  type DialUrl,
  isOpen,
  type Link,
  type RouteSpec,
} from "../../core/index.ts";
import { DialLoop } from "../../server/dial-loop.ts";
import { FAST_LINE, type LineOptions, type SimConnection } from "./network.ts";
import type { SimServer } from "./sim-server.ts";

const RETRY_DELAY = 1000;
const ROUTE_PORT = 6222;
const POLICY: DialPolicy = {
  delay: RETRY_DELAY,
  jitterMax: 0,
  lossDelay: 0,
  lossJitter: 0,
  retries: Infinity,
};

export class SimRoute {
  readonly from: SimServer;
  readonly to: SimServer;
  line: LineOptions = FAST_LINE;
  /** While true, all connection attempts fail. */
  isPartitioned = false;
  readonly connections = new Map<Link, SimConnection>();

  constructor(from: SimServer, to: SimServer) {
    this.from = from;
    this.to = to;
  }

  /** Whether both sides have all their route connections. */
  get isUp(): boolean {
    return this.#isComplete(this.from, this.to) && this.#isComplete(this.to, this.from);
  }

  #isComplete({ engine }: SimServer, other: SimServer): boolean {
    const { members } = engine.cluster;
    const { route, serverId } = other.engine.options;
    return route !== null && members.get(serverId)?.isComplete(route) === true;
  }

  /** Ends all connections; they are made again. */
  cut(): void {
    for (const connection of this.connections.values()) connection.cut();
  }

  /** Dials until one more connection is open. */
  dial(delay = 0): void {
    const { from, to } = this;
    const { life } = from;
    const finish = (): void => {
      if (!from.isRunning || from.life !== life) loop.end();
      else if (!to.isRunning || this.isPartitioned) loop.failed("connection refused");
      else {
        loop.end();
        this.#connected();
      }
    };
    const url = { host: to.name, port: ROUTE_PORT };
    const loop: DialLoop<DialUrl> = new DialLoop(from.runtime, [url], {
      policy: () => POLICY,
      attempt: () => void from.sim.clock.after(2 * this.line.latency, finish),
    });
    loop.start(delay);
  }

  /** Redials after a connection closed, unless it was closed as a duplicate. */
  closed(link: Link): void {
    if (this.connections.delete(link) && link.route?.redial !== null) this.dial(RETRY_DELAY);
  }

  #connected(): void {
    const connection = this.from.sim.connect(this.line);
    this.to.acceptRoute(connection.b);
    const address = `${this.to.name}:${ROUTE_PORT}`;
    const spec: RouteSpec = {
      address,
      isExplicit: true,
      account: "",
      gossipMode: 0,
      user: "",
      pass: "",
    };
    const link = this.from.openRoute(connection.a, spec);
    if (isOpen(link)) this.connections.set(link, connection);
  }
}
