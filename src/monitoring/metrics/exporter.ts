/**
 * The `gnatsd_*` metrics, with the names, labels and units of `prometheus-nats-exporter`. Lists that
 * can be long are read from the engine, so that a scrape builds no JSON per connection.
 */
import { DistinctLabels, isMetricName } from "../../core/bytes/prometheus.ts";
import {
  each,
  KIND_CLIENT,
  KIND_LEAF,
  type Link,
  type Task,
  waitingFor,
} from "../../core/index.ts";
import { snapshotLink } from "../connection-snapshot.ts";
import { accountStat } from "../endpoints/accountz.ts";
import { gatewaySubscriptions } from "../endpoints/gatewayz.ts";
import { healthz } from "../endpoints/healthz.ts";
import { routeLinks } from "../endpoints/routez.ts";
import { subsz } from "../endpoints/subsz.ts";
import { varz } from "../endpoints/varz.ts";
import { seconds } from "../formats.ts";
import type { JsonObject } from "../json.ts";
import { paging } from "../query.ts";
import { isObject, numberIn, objectIn, type Scrape } from "./scrape.ts";

/** The members of `/varz` that the exporter leaves out. */
const SKIPPED = new Set([
  "leaf",
  "cluster_tls_timeout",
  "cluster_cluster_port",
  "cluster_auth_timeout",
  "gateway_port",
  "gateway_auth_timeout",
  "gateway_tls_timeout",
  "gateway_connect_retries",
]);
/** The texts that become a `value` label, and the dates that become Unix milliseconds. */
const TEXTS = new Set(["server_id", "server_name", "version", "domain", "leader", "name"]);
const DATES = new Set(["start", "config_load_time"]);

export function* serverMetrics(scrape: Scrape): Task {
  const { state } = scrape;
  const { serverId, serverName } = state.engine.options;
  const general = yield* varz(state);
  yield;
  flatten(scrape, "gnatsd_varz", general);
  yield;
  flatten(scrape, "gnatsd_subsz", yield* subsz(state));
  flatten(scrape, "gnatsd_routez", {
    server_id: serverId,
    server_name: serverName,
    num_routes: routeLinks(state.engine).length,
  });
  const { status } = healthz(state);
  scrape.add("gnatsd_healthz", scrape.labels(), { status: status !== "ok" });
  scrape.add("gnatsd_healthz", scrape.labels({ value: status }), { status_value: status === "ok" });
}

/** Adds a gauge for every number in `object`, named after its path. */
function flatten(scrape: Scrape, group: string, object: JsonObject, path = ""): void {
  const labels = scrape.labels();
  for (const [key, value] of Object.entries(object)) {
    const name = `${path}_${key}`.replace(/[/_]+/g, "_").replace(/^_|_$/g, "");
    if (SKIPPED.has(name) || !isMetricName(name)) continue;
    if (isObject(value)) flatten(scrape, group, value, name);
    else if (typeof value === "number") scrape.add(group, labels, { [name]: value });
    else if (typeof value !== "string") continue;
    else if (DATES.has(name)) scrape.add(group, labels, { [name]: Date.parse(value) });
    else if (TEXTS.has(key)) scrape.add(group, scrape.labels({ value }), { [name]: 1 });
  }
}

/** The exporter sums only the first page of `/connz`. These sums cover all connections. */
export function* connectionMetrics(scrape: Scrape): Task {
  const gauges = { total: 0, pending_bytes: 0, subscriptions: 0 };
  const counters = { in_msgs: 0, out_msgs: 0, in_bytes: 0, out_bytes: 0 };
  const detailed: Link[] = [];
  yield* each(scrape.state.engine.links, (link) => {
    if (link.kind === KIND_LEAF ? !link.isRegistered : link.kind !== KIND_CLIENT) return;
    gauges.total++;
    gauges.pending_bytes += waitingFor(link);
    gauges.subscriptions += link.subs?.size ?? 0;
    counters.in_msgs += link.inMsgs;
    counters.out_msgs += link.outMsgs;
    counters.in_bytes += link.inBytes;
    counters.out_bytes += link.outBytes;
    if (scrape.hasConnections) detailed.push(link);
  });
  const page = { ...paging({}), num_connections: gauges.total };
  scrape.add("gnatsd_connz", scrape.labels(), { ...gauges, ...page });
  scrape.add("gnatsd_connz", scrape.labels(), counters, "counter");
  for (const link of detailed) {
    addConnection(scrape, link);
    yield;
  }
}

function addConnection(scrape: Scrape, link: Link): void {
  const { now, engine } = scrape.state;
  const one = snapshotLink(link);
  const labels = scrape.labels({
    cid: one.cid,
    kind: one.kind,
    type: one.type,
    ip: one.ip,
    port: one.port,
    name: one.name,
    name_tag: one.nameTag || one.account,
    account: one.account,
    account_id: one.account,
    lang: one.lang,
    version: one.version,
    tls_version: one.tls?.version ?? "",
    tls_cipher_suite: one.tls?.cipher ?? "",
  });
  scrape.add("gnatsd_connz", labels, {
    pending_bytes: one.pendingBytes,
    subscriptions: one.subscriptionCount,
    rtt: Math.floor(one.rtt * 1000),
    idle: Math.max(0, Math.floor(now - one.lastActivity)),
  });
  const times = {
    start: Math.floor(engine.world.date(one.start)),
    last_activity: Math.floor(engine.world.date(one.lastActivity)),
    uptime: Math.max(0, Math.floor(now - one.start)),
  };
  scrape.add("gnatsd_connz", labels, times, "untyped");
  const { inMsgs, outMsgs, inBytes, outBytes } = one;
  const traffic = { in_msgs: inMsgs, out_msgs: outMsgs, in_bytes: inBytes, out_bytes: outBytes };
  scrape.add("gnatsd_connz", labels, traffic, "counter");
}

/** The labels of a leaf link that is up. */
function leafLabels(scrape: Scrape, link: Link): string {
  const { account, name } = link;
  return scrape.labels({
    account: account.name,
    account_id: account.name,
    ...scrape.addressOf(link),
    name,
  });
}

export function* leafMetrics(scrape: Scrape, links: readonly Link[]): Task {
  scrape.add("gnatsd_leafz", scrape.labels(), { conn_nodes_total: links.length });
  if (!scrape.hasLeaves) return;
  // Two remotes of one account can lead to different accounts of the same hub.
  const distinct = new DistinctLabels();
  for (const link of links) {
    scrape.add("gnatsd_leafz", distinct.of(leafLabels(scrape, link)), {
      info: 1,
      conn_rtt: seconds(link.rtt),
      conn_in_msgs: link.inMsgs,
      conn_out_msgs: link.outMsgs,
      conn_in_bytes: link.inBytes,
      conn_out_bytes: link.outBytes,
      conn_subscriptions_total: link.subs?.size ?? 0,
    });
    yield;
  }
}

export function* gatewayMetrics(scrape: Scrape): Task {
  const { now, engine } = scrape.state;
  const { outbound, inbound } = engine.cluster.gateways;
  for (const link of [...outbound.values(), ...inbound]) {
    const { gateway } = link;
    if (gateway === null) continue;
    const labels = scrape.labels({
      gateway_name: engine.options.gateway?.name ?? "",
      cid: link.id,
      remote_gateway_name: gateway.cluster,
    });
    const direction = gateway.spec === null ? "inbound" : "outbound";
    scrape.add(`gnatsd_gatewayz_${direction}_gateway`, labels, {
      configured: gateway.spec?.isExplicit === true,
      conn_start_time_seconds: Math.floor(seconds(engine.world.date(link.opened))),
      conn_last_activity_seconds: Math.floor(seconds(engine.world.date(link.lastActivity))),
      conn_uptime_seconds: Math.max(0, Math.floor(seconds(now - link.opened))),
      conn_idle_seconds: Math.max(0, Math.floor(seconds(now - link.lastActivity))),
      conn_rtt: seconds(link.rtt),
      conn_pending_bytes: waitingFor(link),
      conn_in_msgs: link.inMsgs,
      conn_out_msgs: link.outMsgs,
      conn_in_bytes: link.inBytes,
      conn_out_bytes: link.outBytes,
      conn_subscriptions: gatewaySubscriptions(link, gateway),
    });
    yield;
  }
}

/** The limits in an account's JWT. They are 0 for an account without one. */
const JWT_LIMITS = ["subs", "data", "payload", "imports", "exports", "wildcards", "conn", "leaf"];

export function* accountMetrics(scrape: Scrape): Task {
  const { state } = scrape;
  for (const account of state.engine.accounts.values()) {
    const facts = state.account(account.name);
    const names = { account_id: account.name, account_name: facts?.nameTag || account.name };
    const claims = isObject(facts?.decodedJwt) ? facts.decodedJwt : {};
    const limits = objectIn(objectIn(claims, "nats"), "limits");
    scrape.add("gnatsd_accountz", scrape.labels(names), {
      client_connections: account.clients.size,
      leafnode_connections: account.leaves.size,
      subscriptions: account.subscriptionCount,
      is_system: account.name === state.engine.options.systemAccount,
      expired: facts?.expired ?? false,
      complete: facts?.complete ?? true,
      jetstream_enabled: (state.jetstream?.account(account.name) ?? null) !== null,
      ...Object.fromEntries(JWT_LIMITS.map((name) => [`limit_${name}`, numberIn(limits, name)])),
    });
    const stat = yield* accountStat(state, account);
    const [sent, received] = [objectIn(stat, "sent"), objectIn(stat, "received")];
    scrape.add("gnatsd_accstatz", scrape.labels({ account: account.name, ...names }), {
      current_connections: numberIn(stat, "conns"),
      total_connections: numberIn(stat, "total_conns"),
      subscriptions: numberIn(stat, "num_subscriptions"),
      leaf_nodes: numberIn(stat, "leafnodes"),
      sent_messages: numberIn(sent, "msgs"),
      sent_bytes: numberIn(sent, "bytes"),
      received_messages: numberIn(received, "msgs"),
      received_bytes: numberIn(received, "bytes"),
      slow_consumers: numberIn(stat, "slow_consumers"),
    });
    yield;
  }
}
