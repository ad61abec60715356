/** The gateways of one run of a simulated server. They use the real server's dialling and gossip. */
import { parseServerUrl, type ServerUrl } from "../../config/index.ts";
import type { EngineOptions, Link } from "../../core/index.ts";
import { type RemoteGateway, RemoteGateways } from "../../server/gateways/remotes.ts";
import { FAST_LINE, type LineOptions, type SimConnection } from "./network.ts";
import type { SimServer } from "./sim-server.ts";

const GATEWAY_PORT = 7222;

export function gatewayOptions(
  cluster: string,
  server: string,
): NonNullable<EngineOptions["gateway"]> {
  return {
    name: cluster,
    host: server,
    port: GATEWAY_PORT,
    url: `${server}:${GATEWAY_PORT}`,
    tlsRequired: false,
    authTimeout: 2000,
    authorize: null,
    accepts: () => true,
    pingInterval: 0,
    pingMax: 0,
    writeDeadline: 10_000,
    writeTimeout: "default",
  };
}

/** The network between the clusters of a simulation. */
export class GatewayNetwork {
  /** One server of each cluster, by cluster name. All other clusters have it in their list. */
  readonly seeds = new Map<string, string>();
  /** The lines that are not fast, by `pairOf`. */
  readonly #lines = new Map<string, LineOptions>();
  readonly #partitions = new Set<string>();
  readonly #connections = new Map<string, SimConnection[]>();

  setLine(one: string, other: string, line: LineOptions): void {
    this.#lines.set(pairOf(one, other), line);
  }

  lineOf(one: string, other: string): LineOptions {
    return this.#lines.get(pairOf(one, other)) ?? FAST_LINE;
  }

  /** Ends the connections between two clusters, and refuses new ones until `heal`. */
  partition(one: string, other: string): void {
    const pair = pairOf(one, other);
    this.#partitions.add(pair);
    for (const connection of this.#connections.get(pair) ?? []) connection.cut();
    this.#connections.delete(pair);
  }

  heal(): void {
    this.#partitions.clear();
  }

  isPartitioned(one: string, other: string): boolean {
    return this.#partitions.has(pairOf(one, other));
  }

  add(one: string, other: string, connection: SimConnection): void {
    const pair = pairOf(one, other);
    this.#connections.set(pair, [...(this.#connections.get(pair) ?? []), connection]);
  }
}

const pairOf = (one: string, other: string): string => [one, other].sort().join(" ");

/** Starts dialling the other clusters for a server that has just started. */
export function dialGateways(server: SimServer, name: string): RemoteGateways {
  const { sim } = server;
  const network = sim.gateways;
  const connect = (remote: RemoteGateway, url: ServerUrl): void => {
    const to = sim.servers.get(url.host);
    if (to?.isRunning !== true || network.isPartitioned(name, remote.name)) {
      remote.loop.failed("connection refused");
      return;
    }
    const connection = sim.connect(network.lineOf(name, remote.name));
    network.add(name, remote.name, connection);
    remote.loop.connected();
    to.openGateway(connection.b, null);
    remote.opened(server.openGateway(connection.a, remote.specFor(url)));
  };
  const remotes = new RemoteGateways({
    runtime: server.runtime,
    name,
    connectRetries: 0,
    connectBackoff: false,
    user: "",
    password: "",
    hasInbound: (cluster) => server.engine.cluster.gateways.inboundFrom(cluster).length > 0,
    attempt: (remote, url, signal) => {
      sim.clock.after(2 * network.lineOf(name, remote.name).latency, () => {
        if (!signal.aborted) connect(remote, url);
      });
    },
  });
  for (const [cluster, seed] of network.seeds) {
    const url = parseServerUrl(`nats://${seed}`, GATEWAY_PORT);
    if (url !== null) remotes.configure(cluster, [url]);
  }
  return remotes;
}

/** Compares what each outbound gateway has recorded with what its peer announces. */
export function gatewayFaults(server: SimServer): string[] {
  const { sim, engine } = server;
  if (engine.options.gateway === null) return [];
  const others = [...sim.gateways.seeds.keys()].filter((one) => one !== engine.options.clusterName);
  return others.flatMap((cluster) => {
    const link = engine.cluster.gateways.outbound.get(cluster);
    const peer = sim.servers.get(link?.name ?? "");
    if (link === undefined || peer === undefined) return `${server.name}: no gateway to ${cluster}`;
    const [known, announced] = [knownOn(link), announcedBy(peer)];
    if (known === announced) return [];
    return `${server.name} knows [${known}] of ${peer.name}, which announces [${announced}]`;
  });
}

function knownOn({ subs }: Link): string {
  return [...(subs?.keys() ?? [])].sort().join();
}

/** Recounted from the subscriptions, and not read from the table under test. */
function announcedBy({ engine }: SimServer): string {
  const subs = [...engine.accounts.values()].flatMap(({ sublist }) => [...sublist]);
  const keys = subs
    .filter(({ link }) => link.gateway === null && link.leaf?.isSpoke !== true)
    .filter(({ receiver }) => receiver?.isLocal !== true)
    .map(({ account, subject, queue }) => `${account.wireName} ${subject} ${queue}`.trimEnd());
  return [...new Set(keys)].sort().join();
}
