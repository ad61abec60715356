/** The INFO and CONNECT lines of gateways. */
import { utf8Bytes } from "../../bytes/ascii.ts";
import type { GatewaySpec, KnownCluster } from "../../contract/gateway-spec.ts";
import type { Link } from "../../model/link/link.ts";
import { INFO, parseFields, ROUTE_CONNECT } from "../../protocol/connect.ts";
import { type InfoFields, infoLine } from "../../protocol/info.ts";
import { describeConnect, describeInfo } from "../../runtime/log/peer-text.ts";
import { traceOperation } from "../../runtime/log/protocol-trace.ts";
import { sendUtf8 } from "../../runtime/output/send.ts";
import type { LinksHost } from "../host.ts";

/** The values of `gateway_cmd`. */
export const COMMAND = { gossip: 1, listStart: 2, listComplete: 3 } as const;
/** The protocol level that includes message tracing. */
const GATEWAY_PROTO = 3;
/** The members that nats-server sends even in a command. */
const EMPTY: InfoFields = {
  server_id: "",
  server_name: "",
  version: "",
  proto: 0,
  go: "",
  host: "",
  port: 0,
  headers: false,
  max_payload: 0,
};

/** The gateway addresses of this server and the other members of its cluster. */
export function clusterUrls({ options, cluster }: LinksHost): string[] {
  const others = [...cluster.members].map(
    ({ routes }) => routes[0]?.route?.info?.members["gateway_url"],
  );
  const all = [options.gateway?.url, ...others];
  return [...new Set(all.flatMap((url) => (typeof url === "string" && url !== "" ? url : [])))];
}

export function sendOwnInfo(engine: LinksHost, link: Link): void {
  const { options } = engine;
  const { gateway } = options;
  if (gateway === null) return;
  sendInfo(engine, link, {
    server_id: options.serverId,
    server_name: options.serverName,
    version: options.version,
    proto: GATEWAY_PROTO,
    host: gateway.host,
    port: gateway.port,
    headers: options.headers,
    auth_required: gateway.authorize !== null,
    tls_required: gateway.tlsRequired,
    tls_verify: gateway.tlsRequired,
    max_payload: options.maxPayload,
    gateway: gateway.name,
    gateway_urls: clusterUrls(engine),
    gateway_url: gateway.url,
    gateway_nrp: true,
    gateway_iom: true,
  });
}

/** Tells a route of the cluster behind an outbound connection. */
export function gossipOutbound(engine: LinksHost, route: Link, { gateway }: Link): void {
  if (gateway === null || gateway.spec === null) return;
  const urls = gateway.urls.length > 0 ? gateway.urls : [gateway.spec.address];
  sendGossip(engine, route, { name: gateway.cluster, urls });
}

/** Tells a route or an inbound gateway of another cluster. */
export function sendGossip(engine: LinksHost, to: Link, { name, urls }: KnownCluster): void {
  const { serverId, serverName } = engine.options;
  sendInfo(engine, to, {
    // A member takes an INFO with the id of a known server for an update about that server.
    ...(to.route === null
      ? { server_id: serverId }
      : { server_id: `GW${serverId}`, server_name: serverName }),
    gateway: name,
    gateway_urls: urls,
    gateway_cmd: COMMAND.gossip,
  });
}

/** Marks the start or the end of an account's list of subscriptions. */
export function sendListMark(
  engine: LinksHost,
  link: Link,
  command: number,
  account: string,
): void {
  sendInfo(engine, link, {
    gateway: engine.options.gateway?.name,
    gateway_cmd: command,
    gateway_cmd_payload: utf8Bytes(account).toBase64(),
  });
}

export function sendConnect(engine: LinksHost, link: Link, spec: GatewaySpec): void {
  const json = JSON.stringify({
    echo: false,
    verbose: false,
    pedantic: false,
    user: spec.user || undefined,
    pass: spec.pass || undefined,
    tls_required: link.tls !== null,
    headers: false,
    name: engine.options.serverId,
    cluster: "",
    gateway: engine.options.gateway?.name,
  });
  sendUtf8(engine, link, `CONNECT ${json}\r\n`);
  if (engine.options.trace)
    traceOperation(engine, link, "->>", describeConnect(parseFields(json, ROUTE_CONNECT)));
}

function sendInfo(engine: LinksHost, link: Link, fields: Partial<InfoFields>): void {
  // Unlike on other links, no blank follows the JSON.
  const line = infoLine({ ...EMPTY, ...fields }).slice(0, -" \r\n".length);
  sendUtf8(engine, link, `${line}\r\n`);
  if (engine.options.trace)
    traceOperation(engine, link, "->>", describeInfo(parseFields(line.slice("INFO".length), INFO)));
}
