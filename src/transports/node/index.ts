export { dialTcp, listenTcp, resolveHost } from "./tcp.ts";
export type { Listener } from "./tcp.ts";
export { bind } from "./listen.ts";
export type { BoundAddress } from "./listen.ts";
export { plainAddress, SocketWire, wireFromSocket } from "./socket-wire.ts";
export type { Wire, WireHandler } from "../wire.ts";
export { lookUpForSocket, poolThreads, prepareThreads } from "./threads.ts";
export { guardTls } from "./tls-guard.ts";
export { peek } from "./peek.ts";
export {
  clientSocket,
  peekForTls,
  serverSocket,
  TlsHandshakeError,
  upgradeClientTls,
  upgradeServerTls,
} from "./tls.ts";
export { buildClientTls, buildServerTls, unreadableFiles } from "./tls-options.ts";
export type { ClientTls, ServerTls, TlsSettings } from "./tls-options.ts";
export { WebSocketWire } from "./websocket.ts";
export { acceptUpgrade, WebSocketAcceptor, WebSocketHandshakeError } from "./websocket-accept.ts";
export type { AcceptedWebSocket, WebSocketRequest, WebSocketSettings } from "./websocket-accept.ts";
export { dialWebSocket } from "./websocket-dial.ts";
export { dialThroughProxy } from "./proxy.ts";
export type { ProxyDialOptions } from "./proxy.ts";
export { parseProxyHeader, PROXY_PROTOCOL_ERRORS } from "./proxy-protocol.ts";
export type { ProxyHeader } from "./proxy-protocol.ts";
