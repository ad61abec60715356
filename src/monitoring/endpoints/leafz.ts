/**
 * `/leafz` lists the leaf links that are up, as nats-server does. `/linkz` adds those that are
 * down.
 */
import { gather, latin1ToUtf8, type Link, type Task } from "../../core/index.ts";
import { subscriptionsOf } from "../connection-snapshot.ts";
import { roundTrip, dated } from "../formats.ts";
import { type JsonObject, omit } from "../json.ts";
import { type Query, queryBool, queryText } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { leafLinks } from "../traffic.ts";

export interface LeafzOptions {
  readonly subscriptions?: boolean;
  readonly account?: string;
}

export function leafzOptions(query: Query): LeafzOptions {
  return { subscriptions: queryBool(query, "subs"), account: queryText(query, "acc") };
}

export function* leafz(state: MonitorState, options: LeafzOptions = {}): Task<JsonObject> {
  const leafs: JsonObject[] = [];
  for (const link of yield* leafLinks(state.engine, options.account)) {
    leafs.push(yield* leaf(link, options.subscriptions === true));
    yield;
  }
  return {
    server_id: state.engine.options.serverId,
    now: dated(state, state.now),
    leafnodes: leafs.length,
    leafs,
  };
}

function* leaf(link: Link, listsSubscriptions: boolean): Task<JsonObject> {
  const proxyKey = link.user?.proxyKey ?? "";
  const subjects = yield* gather(listsSubscriptions ? subscriptionsOf(link) : [], ({ subject }) =>
    latin1ToUtf8(subject),
  );
  return {
    id: link.id,
    name: link.name,
    is_spoke: link.leaf?.isSpoke === true,
    is_isolated: omit(link.leaf?.isolated),
    account: link.account.name,
    ip: link.host,
    port: link.port,
    rtt: roundTrip(link.rtt),
    in_msgs: link.inMsgs,
    out_msgs: link.outMsgs,
    in_bytes: link.inBytes,
    out_bytes: link.outBytes,
    subscriptions: link.subs?.size ?? 0,
    subscriptions_list: omit(subjects),
    compression: omit(link.leaf?.compression),
    websocket: omit(link.connectionType === "LEAFNODE_WS"),
    proxy: proxyKey === "" ? undefined : { key: proxyKey },
  };
}
