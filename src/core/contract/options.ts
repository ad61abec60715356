/**
 * The options of an engine. The server builds them from the configuration and replaces fields on
 * reload, so the engine reads them at each use and keeps no copies.
 */
import type { Limits } from "./limits.ts";
import type { Millis, SubjectRules, TlsState } from "./contract.ts";

/** A negative `maxConnections` refuses all clients, and a `writeDeadline` of 0 never expires. */
export interface EngineOptions extends Limits {
  /** The limit of a CONNECT line. If absent, `maxControlLine` applies. */
  maxConnectLine?: number;
  /** A login can use neither the reply subjects nor the `server_name` of another against it. */
  confinesLogins?: boolean;
  /** With `confinesLogins`, the subjects that belong to devices. They carry no JetStream deliveries. */
  confinedSubjects?: readonly string[];
  readonly serverId: string;
  serverName: string;
  readonly version: string;
  readonly goVersion: string;
  readonly gitCommit: string;
  /** As INFO shows them to clients (advertise applied). */
  host: string;
  port: number;
  headers: boolean;
  /** What happens to a client that misses the write deadline. */
  writeTimeout: WriteTimeout;
  pingInterval: Millis;
  pingMax: number;
  authTimeout: Millis;
  /** This server hosts JetStream, as INFO and CONNECT say. */
  jetstream: boolean;
  /** The JetStream domain shown in INFO and CONNECT; "" = none. */
  domain: string;
  clusterName: string;
  tlsRequired: boolean;
  tlsVerify: boolean;
  tlsAvailable: boolean;
  connectUrls: readonly string[];
  /** Trace operations to the log, payloads cut to `traceLength` bytes (0 = whole). */
  trace: boolean;
  traceLength: number;
  traceHeaders: boolean;
  xkey: string;
  systemAccount: string;
  websocket: WebsocketInfo | null;
  leaf: LeafOptions;
  /** null = no cluster. */
  route: RouteOptions | null;
  /** Null without gateways. */
  gateway: GatewayOptions | null;
  /** Account name -> domain, as `default_js_domain`. */
  defaultJsDomain: ReadonlyMap<string, string>;
  noStall: boolean;
}

/** The values that replace the usual ones for WebSocket clients. */
export interface WebsocketInfo {
  host: string;
  port: number;
  tls: boolean;
  authTimeout: Millis;
  pingInterval: Millis;
  connectUrls: readonly string[];
}

export interface LeafOptions {
  host: string;
  port: number;
  /** `host:port` for INFO's `ip`. */
  ip: string;
  urls: readonly string[];
  tlsRequired: boolean;
  tlsVerify: boolean;
  authTimeout: Millis;
  /** "" = none; else three dotted numbers. */
  minVersion: string;
  /** The accepting side's configured compression mode. */
  compression: string;
  rttThresholds: readonly number[];
  isolated: boolean;
  /** 0 means the server's value. */
  pingInterval: Millis;
  pingMax: number;
  /** The maximum backlog of a leaf link in bytes, and what happens beyond it. */
  maxPending: number;
  pendingPolicy: "drop" | "pause" | "close";
  /** A link whose backlog would take longer than this is too slow, and the policy applies. */
  maxLag: Millis;
  writeDeadline: Millis;
  /** The user has not set these timeouts, so a slow line gets more time. */
  adaptsWriteDeadline?: boolean;
  adaptsAuthTimeout?: boolean;
  writeTimeout: WriteTimeout;
}

/** The credentials of a server that wants to join the cluster. */
export interface RouteCredentials {
  readonly user: string;
  readonly pass: string;
  readonly tls: TlsState | null;
  readonly host: string;
  /** Returns false once the peer has disconnected. */
  readonly isWaiting: () => boolean;
  /** The peer is already a member and is being checked again. */
  readonly isAgain?: boolean;
  /** The configured passwords that this route counts as knowing. `authorize` updates the set. */
  readonly knownPasswords?: Set<string>;
}

export interface RouteOptions {
  /**
   * The advertised address. `ip` is `nats-route://host:port/`, or "" to use the socket's address.
   */
  host: string;
  port: number;
  ip: string;
  tlsRequired: boolean;
  tlsVerify: boolean;
  authTimeout: Millis;
  /**
   * Returns the result, or returns null and calls `later` once, asynchronously. A null function
   * accepts every peer.
   */
  authorize:
    | ((credentials: RouteCredentials, later: (isAllowed: boolean) => void) => boolean | null)
    | null;
  /** Whether `previous_password` is set. `authorize` alone decides which routes stay. */
  isRotating: boolean;
  /** The cluster name was generated, and a peer's configured name replaces it. */
  isNameDynamic: boolean;
  /** The subjects that this server may import from and export to other members. */
  permissions: { readonly import: SubjectRules; readonly export: SubjectRules } | null;
  /** The number of pooled routes to each member. Negative disables pooling. */
  poolSize: number;
  /** The accounts with dedicated routes. */
  accounts: readonly string[];
  /** Accounts are loaded at their first use, so it is no error if a member names an unknown one. */
  accountsComeLater: boolean;
  compression: string;
  rttThresholds: readonly number[];
  pingInterval: Millis;
  pingMax: number;
  writeDeadline: Millis;
  writeTimeout: WriteTimeout;
  /** Our own addresses for clients and leaf nodes, which other members pass on. */
  connectUrls: readonly string[];
  websocketUrls: readonly string[];
  leafnodeUrls: readonly string[];
  gatewayUrl: string;
}

/**
 * What happens when a write misses its deadline:
 * - `default`: a client that made no progress is closed, and a leaf link is retried.
 * - `retry`: the link stays as long as it makes progress.
 * - `close`: a client is closed. A leaf link is closed only without progress, because a busy link's
 *   output never ends.
 */
export type WriteTimeout = "default" | "close" | "retry";

interface GatewayOptions {
  /** The name of this cluster in the super-cluster. */
  readonly name: string;
  /** The advertised address, and the same as `host:port`. */
  readonly host: string;
  readonly port: number;
  readonly url: string;
  readonly tlsRequired: boolean;
  readonly authTimeout: Millis;
  readonly authorize: RouteOptions["authorize"];
  /** Whether a cluster of this name may connect, or be dialled after another cluster's gossip. */
  readonly accepts: (cluster: string) => boolean;
  readonly pingInterval: Millis;
  readonly pingMax: number;
  readonly writeDeadline: Millis;
  readonly writeTimeout: WriteTimeout;
}
