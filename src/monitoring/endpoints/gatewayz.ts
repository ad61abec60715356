/** `/gatewayz` reports the connections to and from other clusters, and their interest by account. */
import {
  type Engine,
  each,
  type GatewayState,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Task,
} from "../../core/index.ts";
import { subscriptionsOf } from "../connection-snapshot.ts";
import { dated, roundTrip, uptime } from "../formats.ts";
import { type Json, type JsonObject, omit, sortedObject } from "../json.ts";
import { type Query, queryBool, querySubs, queryText } from "../query.ts";
import type { MonitorState } from "../state.ts";

/** The number of refused subjects after which nats-server switches an account to interest-only. */
const INTEREST_ONLY_THRESHOLD = 1000;

export interface GatewayzOptions {
  readonly name: string;
  readonly accounts: boolean;
  readonly account: string;
  readonly subscriptions: boolean;
  readonly detail: boolean;
}

export function gatewayzOptions(query: Query): GatewayzOptions {
  return {
    ...querySubs(query),
    accounts: queryBool(query, "accs"),
    name: queryText(query, "gw_name"),
    account: queryText(query, "acc_name"),
  };
}

export function* gatewayz(state: MonitorState, options: GatewayzOptions): Task<JsonObject> {
  const { serverId, gateway: own } = state.engine.options;
  const { gateways } = state.engine.cluster;
  const outbound: [string, Json][] = [];
  const inbound = new Map<string, JsonObject[]>();
  for (const link of [...gateways.outbound.values(), ...gateways.inbound]) {
    const { gateway } = link;
    if (gateway === null || (options.name !== "" && options.name !== gateway.cluster)) continue;
    const one = yield* entry(state, link, gateway, options);
    if (gateway.spec !== null) outbound.push([gateway.cluster, one]);
    else inbound.set(gateway.cluster, [...(inbound.get(gateway.cluster) ?? []), one]);
  }
  return {
    server_id: serverId,
    now: dated(state, state.now),
    name: own?.name,
    host: own?.host,
    port: own?.port,
    outbound_gateways: sortedObject(outbound),
    inbound_gateways: sortedObject([...inbound]),
  };
}

function* entry(
  state: MonitorState,
  link: Link,
  gateway: GatewayState,
  options: GatewayzOptions,
): Task<JsonObject> {
  const hasAccounts = options.accounts || options.account !== "";
  const list = gateway.spec === null ? inboundAccounts : outboundAccounts;
  return {
    configured: gateway.spec?.isExplicit === true,
    connection: {
      cid: link.id,
      kind: link.kind.shownAs,
      ip: link.host,
      port: link.port,
      start: dated(state, link.opened),
      last_activity: dated(state, link.lastActivity),
      rtt: roundTrip(link.rtt),
      uptime: uptime(state.now - link.opened),
      idle: uptime(state.now - link.lastActivity),
      pending_bytes: link.queued + link.out.bytes,
      in_msgs: link.inMsgs,
      out_msgs: link.outMsgs,
      in_bytes: link.inBytes,
      out_bytes: link.outBytes,
      stalls: omit(link.stalls),
      subscriptions: gatewaySubscriptions(link, gateway),
      name: omit(gateway.remoteId),
      tls_version: link.tls?.version,
      tls_cipher_suite: link.tls?.cipher,
    },
    accounts: hasAccounts ? omit(yield* list(link, gateway, options)) : undefined,
  };
}

/** Also counts the interest in accounts that this server has not loaded. */
export function gatewaySubscriptions(link: Link, { accounts }: GatewayState): number {
  return [...accounts.values()].reduce(
    (sum, { waiting }) => sum + waiting.size,
    link.subs?.size ?? 0,
  );
}

function* inboundAccounts(
  _link: Link,
  { announced, refused }: GatewayState,
  { account }: GatewayzOptions,
): Task<JsonObject[]> {
  const listed: JsonObject[] = [];
  const add = (name: string, mode: string): void => {
    if (account !== "" && account !== name) return;
    listed.push({ name, interest_mode: mode, interest_only_threshold: INTEREST_ONLY_THRESHOLD });
  };
  yield* each(announced, ({ name }) => add(name, "Interest-Only"));
  yield* each(refused, (name) => add(latin1ToUtf8(name), "Optimistic"));
  return listed;
}

interface Interest {
  readonly subject: Latin1;
  readonly queue: Latin1;
}

function* outboundAccounts(
  link: Link,
  gateway: GatewayState,
  options: GatewayzOptions,
): Task<JsonObject[]> {
  const byAccount = new Map<string, Interest[]>();
  yield* each(subscriptionsOf(link), (sub) => {
    const { name } = sub.account;
    if (byAccount.get(name)?.push(sub) === undefined) byAccount.set(name, [sub]);
  });
  const listed: JsonObject[] = [];
  for (const { name: wireName, mode, unwanted, waiting } of gateway.accounts.values()) {
    const name = latin1ToUtf8(wireName);
    if (options.account !== "" && options.account !== name) continue;
    const subs = byAccount.get(name) ?? [...waiting.values()];
    const shown: Json[] = [];
    let queues = 0;
    yield* each(subs, (sub) => {
      if (sub.queue !== "") queues++;
      if (!options.subscriptions && !options.detail) return;
      const subject = latin1ToUtf8(sub.subject);
      const qgroup = omit(latin1ToUtf8(sub.queue));
      shown.push(options.detail ? { subject, qgroup, sid: "", msgs: 0, cid: link.id } : subject);
    });
    listed.push({
      name,
      interest_mode: mode,
      no_interest_count: omit(unwanted.size),
      interest_only_threshold: INTEREST_ONLY_THRESHOLD,
      num_subs: omit(subs.length),
      num_queue_subs: omit(queues),
      [options.detail ? "subscriptions_list_detail" : "subscriptions_list"]: omit(shown),
    });
  }
  return listed;
}

/** The statistics of each outbound gateway in STATSZ messages. */
export function gatewayStats({ cluster: { gateways } }: Engine): JsonObject[] {
  return [...gateways.outbound].map(([name, link]) => {
    const inbound = gateways.inboundFrom(name);
    return {
      gwid: link.id,
      name,
      sent: { msgs: link.outMsgs, bytes: link.outBytes },
      received: receivedOn(inbound),
      inbound_connections: inbound.length,
    };
  });
}

/** The other clusters for `/linkz`, including those that are not connected. */
export function gatewaysView(state: MonitorState): JsonObject[] | undefined {
  const { options, cluster } = state.engine;
  if (options.gateway === null) return undefined;
  return state.gateways.map((remote) => {
    const link = cluster.gateways.outbound.get(remote.name);
    const inbound = cluster.gateways.inboundFrom(remote.name);
    return {
      name: remote.name,
      is_configured: remote.isConfigured,
      state: remote.state,
      since: dated(state, remote.since),
      urls: remote.urls,
      attempts: remote.attempts,
      last_error: omit(remote.lastError),
      remote_server: link?.name,
      rtt: link && roundTrip(link.rtt),
      pending_bytes: link && link.queued + link.out.bytes,
      inbound_connections: inbound.length,
      in: receivedOn(inbound),
      out: link && { msgs: link.outMsgs, bytes: link.outBytes },
    };
  });
}

function receivedOn(links: readonly Link[]): JsonObject {
  return {
    msgs: links.reduce((sum, { inMsgs }) => sum + inMsgs, 0),
    bytes: links.reduce((sum, { inBytes }) => sum + inBytes, 0),
  };
}
