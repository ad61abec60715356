/** Builds the INFO and CONNECT lines of routes, and parses a cluster member's INFO. */
import { GOSSIP, type GossipMode, type MemberInfo } from "../../contract/route-spec.ts";
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import type { RouteState } from "../../model/link/route-state.ts";
import type { Fields } from "../../protocol/connect.ts";
import { API_LEVEL, infoLine, rulesJson } from "../../protocol/info.ts";

/** The server protocol version. Version 3 supports message tracing. */
const ROUTE_PROTO = 3;

export interface InfoOccasion {
  readonly compression: string;
  readonly poolIndex: number;
  readonly account: string;
  readonly gossipMode: GossipMode;
}

export function ownInfo(engine: LinksHost, link: Link, occasion: InfoOccasion): string {
  const { options } = engine;
  const { route } = options;
  if (route === null) return "";
  return infoLine({
    server_id: options.serverId,
    server_name: options.serverName,
    version: options.version,
    proto: ROUTE_PROTO,
    git_commit: options.gitCommit,
    go: options.goVersion,
    host: route.host,
    port: route.port,
    headers: options.headers,
    auth_required: route.authorize !== null,
    tls_required: route.tlsRequired,
    tls_verify: route.tlsVerify,
    max_payload: options.maxPayload,
    ip: route.ip,
    nonce: link.login.nonce,
    cluster: options.clusterName,
    cluster_dynamic: route.isNameDynamic,
    domain: options.domain,
    connect_urls: route.connectUrls,
    ws_connect_urls: route.websocketUrls,
    leafnode_urls: route.leafnodeUrls.length > 0 ? route.leafnodeUrls : undefined,
    gateway_url: route.gatewayUrl,
    ldm: engine.output.lameDuck,
    api_lvl: API_LEVEL,
    import: route.permissions === null ? undefined : rulesJson(route.permissions.import),
    export: route.permissions === null ? undefined : rulesJson(route.permissions.export),
    lnoc: true,
    lnocu: true,
    ln: true,
    compression: occasion.compression,
    route_pool_size: Math.max(0, route.poolSize),
    route_pool_idx: occasion.poolIndex,
    route_account: occasion.account,
    gossip_mode: occasion.gossipMode,
  });
}

export function connectLine(engine: LinksHost, link: Link, { spec }: RouteState): string {
  const { options } = engine;
  const members = {
    echo: true,
    verbose: false,
    pedantic: false,
    user: spec?.user || undefined,
    pass: spec?.pass || undefined,
    tls_required: link.tls !== null,
    headers: options.headers,
    name: options.serverId,
    cluster: options.clusterName,
    cluster_dynamic: options.route?.isNameDynamic || undefined,
    lnoc: true,
    ln: true,
  };
  return `CONNECT ${JSON.stringify(members)}\r\n`;
}

/** Parses an INFO about the peer or a third member. `host` is the peer's socket address. */
export function memberInfo(fields: Fields, host: string): MemberInfo {
  const port = fields.int("port");
  const socket = host.includes(":") ? `[${host}]` : host;
  const ip = fields.string("ip") || `nats-route://${socket}:${port}/`;
  const mode = fields.int("gossip_mode");
  return {
    serverId: fields.string("server_id"),
    serverName: fields.string("server_name"),
    ip,
    host: fields.string("host"),
    port,
    authRequired: fields.bool("auth_required") === true,
    connectUrls: fields.strings("connect_urls") ?? [],
    websocketUrls: fields.strings("ws_connect_urls") ?? [],
    leafnodeUrls: fields.strings("leafnode_urls") ?? [],
    account: fields.string("route_account"),
    gossipMode: Object.values(GOSSIP).find((one) => one === mode) ?? GOSSIP.default,
    exportRules: fields.rules("export"),
    members: { ...fields.values, ip },
  };
}

/** Only the dialling side names a dedicated route's account, but gossip needs it from either side. */
export function withAccount(info: MemberInfo, account: string): MemberInfo {
  if (account === info.account) return info;
  return { ...info, account, members: { ...info.members, route_account: account } };
}

/** The INFO line that introduces one member to another. */
export function forwardedInfo(about: MemberInfo, gossipMode: GossipMode): string {
  const { nonce: _, gossip_mode: __, ...members } = about.members;
  const mode = gossipMode === GOSSIP.default ? {} : { gossip_mode: gossipMode };
  return `INFO ${JSON.stringify({ ...members, ...mode })}\r\n`;
}
