/** The statistics in STATSZ messages, and the server identity in every system message. */
import { jetStreamBlock } from "./jsz.ts";
import { each, type KindCounts, type Task } from "../../core/index.ts";
import { dated } from "../formats.ts";
import { type JsonObject, omit, sortedObject } from "../json.ts";
import type { MonitorState } from "../state.ts";
import { routeStats } from "./routez.ts";
import { serverTraffic, subscriptionCount, sumOf } from "../traffic.ts";
import { FEATURE_FLAGS } from "./varz.ts";
import { gatewayStats } from "./gatewayz.ts";

/** The capability bits of a nats-server with JetStream. */
const JETSTREAM_FLAGS = 7;

export function* statsz(state: MonitorState): Task<JsonObject> {
  const { engine, process } = state;
  const { all, clients } = yield* serverTraffic(state);
  const { slowConsumers: slow, staleConnections: stale } = engine.counters;
  let used = 0;
  yield* each(engine.accounts.values(), ({ clients, leaves }) => {
    if (clients.size + leaves.size > 0) used++;
  });
  const subscriptions = yield* subscriptionCount(engine);
  return {
    start: dated(state, state.start),
    mem: process.memory,
    cores: process.cores,
    cpu: process.cpuPercent,
    connections: engine.counters.clients,
    total_connections: engine.counters.totalClients,
    active_accounts: used,
    subscriptions,
    sent: { msgs: all.outMsgs, bytes: all.outBytes },
    sent_to_clients: { msgs: clients.outMsgs, bytes: clients.outBytes },
    received: { msgs: all.inMsgs, bytes: all.inBytes },
    received_from_clients: { msgs: clients.inMsgs, bytes: clients.inBytes },
    slow_consumers: sumOf(slow),
    slow_consumer_stats: byKind(slow),
    stale_connections: omit(sumOf(stale)),
    stale_connection_stats: byKind(stale),
    stalled_clients: omit(engine.output.stalls.count),
    routes: omit(routeStats(engine)),
    gateways: omit(gatewayStats(engine)),
    active_servers: 1 + Math.max(state.systemPeers, connectedServers(state)),
    jetstream: omit(jetStreamBlock(state.jetstream, false)),
    gomaxprocs: process.cores,
  };
}

function byKind(count: KindCounts): JsonObject | undefined {
  if (sumOf(count) === 0) return undefined;
  return { ...count };
}

/** The `server` member of a system message. `seq` is the message's sequence number. */
export function serverInfo(state: MonitorState, seq: number): JsonObject {
  const { engine, config } = state;
  const { options } = engine;
  return {
    name: options.serverName,
    host: options.host,
    id: options.serverId,
    cluster: omit(options.clusterName),
    domain: omit(options.domain),
    ver: options.version,
    tags: omit(config.tags.map((tag) => tag.toLowerCase())),
    metadata: omit(sortedObject(Object.entries(config.metadata))),
    feature_flags: sortedObject(Object.entries({ ...FEATURE_FLAGS, ...config.featureFlags })),
    jetstream: options.jetstream,
    flags: options.jetstream ? JETSTREAM_FLAGS : 0,
    seq,
    time: dated(state, state.now),
  };
}

/** The servers behind routes and gateways, which count even before their first report. */
function connectedServers({ engine: { cluster } }: MonitorState): number {
  return cluster.members.size + cluster.gateways.remoteServers;
}
