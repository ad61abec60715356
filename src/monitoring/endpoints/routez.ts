/** `/routez`: every connection to other members of the cluster. */
import {
  type Engine,
  gather,
  latin1ToUtf8,
  type Link,
  type SubjectRules,
  type Task,
} from "../../core/index.ts";
import { subscriptionsOf } from "../connection-snapshot.ts";
import { dated, roundTrip, uptime } from "../formats.ts";
import { type Json, type JsonObject, omit } from "../json.ts";
import { type Query, querySubs } from "../query.ts";
import type { MonitorState } from "../state.ts";

export interface RoutezOptions {
  readonly subscriptions?: boolean;
  readonly detail?: boolean;
}

export const routezOptions = (query: Query): RoutezOptions => querySubs(query);

export function* routez(state: MonitorState, options: RoutezOptions = {}): Task<JsonObject> {
  const { serverId, serverName, route } = state.engine.options;
  const routes: JsonObject[] = [];
  for (const link of routeLinks(state.engine)) {
    routes.push(yield* entry(state, link, options));
    yield;
  }
  return {
    server_id: serverId,
    server_name: serverName,
    now: dated(state, state.now),
    import: route?.permissions ? rules(route.permissions.import) : undefined,
    export: route?.permissions ? rules(route.permissions.export) : undefined,
    num_routes: routes.length,
    routes,
  };
}

/** The routes that have finished their handshake, by ID. */
export function routeLinks(engine: Engine): Link[] {
  const links = [...engine.cluster.members].flatMap(({ routes }) => routes);
  return links
    .filter((link) => link.route !== null && link.isRegistered)
    .sort((a, b) => a.id - b.id);
}

/** The per-route statistics in STATSZ messages. */
export function routeStats(engine: Engine): JsonObject[] {
  return routeLinks(engine).map((link) => ({
    rid: link.id,
    name: omit(link.name),
    sent: { msgs: link.outMsgs, bytes: link.outBytes },
    received: { msgs: link.inMsgs, bytes: link.inBytes },
    pending: link.queued + link.out.bytes,
  }));
}

function* entry(state: MonitorState, link: Link, options: RoutezOptions): Task<JsonObject> {
  const { route } = link;
  const remoteInfo = route?.info?.members ?? {};
  const detail = options.detail === true;
  const isListed = options.subscriptions === true && !detail;
  const subjects = yield* gather(isListed ? subscriptionsOf(link) : [], ({ subject }) =>
    latin1ToUtf8(subject),
  );
  const details = yield* gather(detail ? subscriptionsOf(link) : [], (sub) => ({
    account: sub.account.name,
    subject: latin1ToUtf8(sub.subject),
    qgroup: omit(latin1ToUtf8(sub.queue)),
    sid: latin1ToUtf8(sub.sid),
    msgs: sub.delivered,
    cid: link.id,
  }));
  return {
    rid: link.id,
    remote_id: route?.remoteId ?? "",
    remote_name: link.name,
    did_solicit: (route?.redial ?? null) !== null,
    is_configured: route?.redial?.isExplicit === true,
    ip: link.host,
    port: link.port,
    start: dated(state, link.opened),
    last_activity: dated(state, link.lastActivity),
    rtt: roundTrip(link.rtt),
    uptime: uptime(state.now - link.opened),
    idle: uptime(state.now - link.lastActivity),
    import: remoteInfo["import"] as Json | undefined,
    export: remoteInfo["export"] as Json | undefined,
    pending_size: link.queued + link.out.bytes,
    in_msgs: link.inMsgs,
    out_msgs: link.outMsgs,
    in_bytes: link.inBytes,
    out_bytes: link.outBytes,
    subscriptions: link.subs?.size ?? 0,
    subscriptions_list: omit(subjects),
    subscriptions_list_detail: omit(details),
    account: route?.isDedicated === true ? link.account.name : undefined,
    compression: omit(route?.compression ?? ""),
  };
}

const rules = ({ allow, deny }: SubjectRules): JsonObject => ({
  allow: omit(allow ?? []),
  deny: omit(deny),
});
