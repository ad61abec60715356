/**
 * Turns a TCP connection on the `websocket {}` listener into a link: TLS, then the HTTP upgrade.
 * The request decides whether the peer is a NATS client, an MQTT client or a leaf node.
 */
import type { WebSocketOptions } from "../../config/index.ts";
import { type Cookies, detached, type Link, type LinkPlace, messageOf } from "../../core/index.ts";
import {
  type AcceptedWebSocket,
  type ServerTls,
  type SocketWire,
  type WebSocketAcceptor,
  type WebSocketRequest,
  WebSocketHandshakeError,
} from "../../transports/node/index.ts";
import {
  acceptTls,
  addressOf,
  patientTimeout,
  reportHandshakeLimit,
  type AcceptHost,
} from "./accept.ts";
import { Connection } from "../../runtime/connection.ts";
import { TLS_TIMEOUT } from "../../runtime/engine-options.ts";
import { HANDSHAKE_MS } from "../../transports/node/websocket/websocket-accept.ts";

export interface WebSocketRules {
  readonly acceptor: WebSocketAcceptor;
  readonly tls: ServerTls | null;
  readonly tlsTimeout: number;
  readonly extendsTlsTimeout?: boolean;
  readonly maxPayload: number;
  /** The names of the cookies that may replace fields of CONNECT. */
  readonly cookies: Pick<
    WebSocketOptions,
    "jwtCookie" | "userCookie" | "passCookie" | "tokenCookie"
  >;
  /** Leaf nodes may connect over WebSockets only if the server also has a leaf listener. */
  readonly acceptsLeaves: boolean;
  readonly mqttCodec?: LinkPlace["codec"];
}

/** As in nats-server, `handshake_timeout` covers TLS too. It never shortens the timeout of `tls`. */
export function tlsTimeoutOf({ tls, handshakeTimeout }: WebSocketOptions): number {
  if (handshakeTimeout === 0) return tls?.timeout ?? HANDSHAKE_MS;
  return Math.max(handshakeTimeout, tls?.timeout ?? TLS_TIMEOUT);
}

export async function acceptWebSocket(
  host: AcceptHost,
  wire: SocketWire,
  rules: WebSocketRules,
): Promise<void> {
  const connection = new Connection(wire, host.hub);
  wire.handler = connection;
  host.unauthenticated.add(connection);
  if (rules.tls !== null) {
    try {
      await acceptTls(host, connection, wire, rules.tls, rules);
    } catch (error) {
      reportHandshakeLimit(host, error);
      const text = messageOf(error);
      const from = addressOf(wire);
      host.log("error", "", `websocket: TLS handshake error from ${from}: ${text}`);
      wire.destroy();
      return;
    }
  }
  let accepted: AcceptedWebSocket;
  try {
    accepted = await rules.acceptor.accept(wire, rules.maxPayload, (usual) =>
      rules.acceptsLeaves ? patientTimeout(host, wire, usual) : usual,
    );
  } catch (error) {
    reportHandshakeLimit(host, error);
    if (!(error instanceof WebSocketHandshakeError) || !error.logged) return;
    host.log("error", addressOf(wire), `websocket handshake error: ${error.message}`);
    return;
  }
  openWebSocket(host, connection, accepted, rules);
}

/** Opens the link for an upgraded WebSocket. Returns null for a leaf node that is not accepted. */
export function openWebSocket(
  host: AcceptHost,
  connection: Connection,
  accepted: AcceptedWebSocket,
  rules: Pick<WebSocketRules, "cookies" | "acceptsLeaves" | "mqttCodec"> & {
    readonly isAttached?: boolean;
  },
): Link | null {
  const { wire, request } = accepted;
  connection.wire = wire;
  const isLeaf = request.endpoint === "leafnode";
  const isMqtt = request.endpoint === "mqtt";
  if (isLeaf && !rules.acceptsLeaves) {
    host.log("error", "", "Not configured to accept leaf node connections");
    wire.inner.end(REFUSAL_FLUSH_MS);
    return null;
  }
  const link = host.openLink(isLeaf ? "leaf" : "client", connection, {
    host: wire.remoteHost,
    port: wire.remotePort,
    connectionType: isLeaf ? "LEAFNODE_WS" : isMqtt ? "MQTT_WS" : "WEBSOCKET",
    codec: isMqtt ? rules.mqttCodec : undefined,
    tls: wire.tls,
    forwardedFor: detached(request.realIp),
    cookies: cookiesOf(request, rules),
    headerBytes: host.keepsHeaders ? request.headerBytes : 0,
    deflate: request.compression,
    tlsOptional: rules.isAttached === true,
    isAttached: rules.isAttached === true,
  });
  if (link.state === "closed") return link;
  host.upgraded(link, request.headers);
  wire.resume();
  return link;
}

const REFUSAL_FLUSH_MS = 1000;

function cookiesOf(request: WebSocketRequest, rules: Pick<WebSocketRules, "cookies">): Cookies {
  const value = (name: string | null): string =>
    name === null ? "" : detached(request.cookies.get(name) ?? "");
  const { jwtCookie, userCookie, passCookie, tokenCookie } = rules.cookies;
  return {
    jwt: value(jwtCookie),
    user: value(userCookie),
    pass: value(passCookie),
    authToken: value(tokenCookie),
  };
}
