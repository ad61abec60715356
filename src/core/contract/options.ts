/**
 * What one engine is told about itself. The server layer makes it from the configuration and replaces members
 * on reload; the engine reads it anew each time and keeps no copies.
 */
import type { Limits } from "./limits.ts";
import type { Millis, SubjectRules, TlsState } from "./contract.ts";

/** A negative `maxConnections` refuses all clients, and a `writeDeadline` of 0 never expires. */
export interface EngineOptions extends Limits {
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
  /** Account name -> domain, as `default_js_domain`. */
  defaultJsDomain: ReadonlyMap<string, string>;
  noStall: boolean;
}

/** What INFO says to WebSocket clients instead. */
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
  /** 0: the server's. */
  pingInterval: Millis;
  pingMax: number;
  /** Bytes that may wait for a leaf link, and what happens beyond. */
  maxPending: number;
  pendingPolicy: "drop" | "pause" | "close";
  /** A line that needs longer for what waits is too slow for its traffic: the policy applies. */
  maxLag: Millis;
  writeDeadline: Millis;
  writeTimeout: WriteTimeout;
}

/** Who asks to be let in as a member of the cluster. */
export interface RouteCredentials {
  readonly user: string;
  readonly pass: string;
  readonly tls: TlsState | null;
  readonly host: string;
  /** It has not gone in the meantime. */
  readonly isWaiting: () => boolean;
  /** It is a member already, as in `AuthRequest`. */
  readonly isAgain?: boolean;
}

export interface RouteOptions {
  /** As other members are told them (advertise applied); `ip` is `nats-route://host:port/`, or "" for the socket's. */
  host: string;
  port: number;
  ip: string;
  tlsRequired: boolean;
  tlsVerify: boolean;
  authTimeout: Millis;
  /** Decides now, or returns null and calls `later` once, never from inside; null: everybody is let in. */
  authorize:
    | ((asked: RouteCredentials, later: (isAllowed: boolean) => void) => boolean | null)
    | null;
  /** The password is being changed: who is in by now stays, whatever it had. */
  isRotating: boolean;
  /** The cluster's name was made up, and gives way to a configured one. */
  isNameDynamic: boolean;
  /** What this server takes from, and tells to, other members. */
  permissions: { readonly import: SubjectRules; readonly export: SubjectRules } | null;
  /** Connections to each other member; negative: one, without pools. */
  poolSize: number;
  /** Accounts with a connection of their own. */
  accounts: readonly string[];
  /** Accounts are made when somebody here needs them: what members want in those that are not there yet counts. */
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
 * What is done when a write is not over by the deadline. `default`: a client that took none of it is closed, a
 * leaf link is retried. `retry`: the link stays as long as some of it goes. `close`: it is closed, a leaf link
 * only if none of it went, as its output never ends on a busy link.
 */
export type WriteTimeout = "default" | "close" | "retry";
