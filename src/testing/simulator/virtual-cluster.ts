/**
 * Public: a cluster with leaf nodes on virtual time. An hour of outages takes a moment, and a seed gives the same run each
 * time. A small face of the simulator that Frond's own tests use.
 */
import { latin1ToUtf8, type Latin1, utf8ToLatin1 } from "../../core/index.ts";
import type { SimClient, SimSubscription } from "./sim-client.ts";
import type { SimServer } from "./sim-server.ts";
import { Simulation } from "./simulation.ts";

export interface VirtualClusterOptions {
  /** Members of the cluster: 3. */
  readonly size?: number;
  /** Leaf nodes, each with the members as its hubs: none. */
  readonly leaves?: number;
  /** Chance, in everything that is left to it: which member of a queue group, how long until the next attempt. */
  readonly seed?: number;
}

export interface VirtualCluster {
  readonly members: readonly VirtualServer[];
  readonly leaves: readonly VirtualServer[];
  /** Lets this many milliseconds pass. Nothing happens but in here: no message moves, and no handler is called. */
  readonly run: (milliseconds: number) => void;
}

export interface VirtualServer {
  readonly name: string;
  /** A client that comes back to this server when the connection breaks, with its subscriptions. */
  connect(): VirtualClient;
  /** Ends it as a crash does. Its leaf nodes go to other members. */
  kill(): void;
  /** Starts it again. */
  restart(): void;
}

export interface VirtualClient {
  publish(subject: string, text?: string, reply?: string): void;
  /** `queue`: the name of a group, of which one subscriber gets a message. */
  subscribe(subject: string, handler: (message: VirtualMessage) => void, queue?: string): void;
  close(): void;
}

export interface VirtualMessage {
  readonly subject: string;
  readonly text: string;
  /** Where an answer is to go, or "". */
  readonly reply: string;
}

type Handlers = Map<SimSubscription, (message: VirtualMessage) => void>;

/** How long a client or a leaf node waits before it dials again. */
const RECONNECT = 1000;

/** `const { members, leaves, run } = virtualCluster({ leaves: 2 })`: all of it is connected. */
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
