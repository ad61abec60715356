/**
 * The public interface to the simulator: a cluster with leaf nodes on virtual time. An hour of
 * outages runs in moments, and the same seed always gives the same run.
 */
import { latin1ToUtf8, type Latin1, utf8ToLatin1 } from "../../core/index.ts";
import type { SimClient, SimSubscription } from "./sim-client.ts";
import type { SimServer } from "./sim-server.ts";
import { Simulation } from "./simulation.ts";

export interface VirtualClusterOptions {
  /** The number of cluster members. Default: 3. */
  readonly size?: number;
  /** The number of leaf nodes, each of which can connect to any member. Default: 0. */
  readonly leaves?: number;
  /** The seed for all random choices, such as queue group members and reconnect delays. */
  readonly seed?: number;
}

export interface VirtualCluster {
  readonly members: readonly VirtualServer[];
  readonly leaves: readonly VirtualServer[];
  /** Advances virtual time. Messages move and handlers run only during this call. */
  readonly run: (milliseconds: number) => void;
}

export interface VirtualServer {
  readonly name: string;
  /** Connects a client, which reconnects to this server and resubscribes after a disconnect. */
  connect(): VirtualClient;
  /** Crashes the server. Its leaf nodes fail over to other members. */
  kill(): void;
  /** Restarts a killed server. */
  restart(): void;
}

export interface VirtualClient {
  publish(subject: string, text?: string, reply?: string): void;
  /**
   * Subscribes to a subject. `queue` names a queue group, in which one member gets each message.
   */
  subscribe(subject: string, handler: (message: VirtualMessage) => void, queue?: string): void;
  close(): void;
}

export interface VirtualMessage {
  readonly subject: string;
  readonly text: string;
  /** The reply subject, or "". */
  readonly reply: string;
}

type Handlers = Map<SimSubscription, (message: VirtualMessage) => void>;

/** How long a client or a leaf node waits before it dials again. */
const RECONNECT = 1000;

/** Creates a connected system: `const { members, leaves, run } = virtualCluster({ leaves: 2 })`. */
export function virtualCluster(options: VirtualClusterOptions = {}): VirtualCluster {
  const { size = 3, leaves = 0, seed = 1 } = options;
  const sim = new Simulation({ seed });
  const handlers: Handlers = new Map();
  sim.onDelivery = (sub, { subject, reply, body }) =>
    handlers.get(sub)?.({
      subject,
      reply: latin1ToUtf8(reply as Latin1),
      text: latin1ToUtf8(body as Latin1),
    });
  const members = sim.cluster(Array.from({ length: size }, (_, i) => `n${i + 1}`));
  const below = Array.from({ length: leaves }, (_, i) => {
    const leaf = sim.server(`leaf${i + 1}`);
    const [hub, ...others] = [...members.slice(i % size), ...members.slice(0, i % size)];
    if (hub !== undefined)
      sim.remote(leaf, hub, { others, reconnect: RECONNECT, reconnectMax: RECONNECT });
    return leaf;
  });
  sim.settle();
  sim.check();
  return {
    members: members.map((server) => asPublic(server, handlers)),
    leaves: below.map((server) => asPublic(server, handlers)),
    run: (milliseconds) => {
      sim.run(milliseconds);
      sim.check();
    },
  };
}

function asPublic(server: SimServer, handlers: Handlers): VirtualServer {
  return {
    name: server.name,
    connect: () => clientOf(server.sim.client(server, { reconnect: RECONNECT }), handlers),
    kill: () => server.crash(),
    restart: () => server.restart(),
  };
}

function clientOf(client: SimClient, handlers: Handlers): VirtualClient {
  return {
    publish: (subject, text = "", reply = "") =>
      client.publish(subject, utf8ToLatin1(text), utf8ToLatin1(reply)),
    subscribe: (subject, handler, queue = "") =>
      void handlers.set(client.subscribe(subject, utf8ToLatin1(queue)), handler),
    close: () => client.close(),
  };
}
