/** Converts the server's options into the engine's options, at the start and on each reload. */
import type { Options, OptionsOrigin } from "../config/index.ts";
import { limitsOf } from "../core/contract/limits.ts";
import type { EngineOptions } from "../core/index.ts";

import { isWildcard, joinHostPort } from "../transports/address-format.ts";
import { type Advertised, parseAdvertise } from "./advertise.ts";
import { NATS_VERSION, RUNTIME_VERSION } from "./version.ts";
import { maxConnectLineOf } from "../config/tables/algorithms.ts";

/** The ports and address that are known only after the listeners have opened. */
export interface BoundPorts {
  readonly clientPort: number;
  readonly leafPort: number;
  readonly websocketPort: number;
  /** An address of this machine that others can reach. */
  address(): string | null;
}

const AUTH_TIMEOUT = 2000;
const DEFAULT_PING_INTERVAL = 120_000;
export const TLS_TIMEOUT = 2000;

export function engineOptions(
  serverId: string,
  options: Options,
  bound: BoundPorts,
  origin: OptionsOrigin | null = null,
): EngineOptions {
  const advertised = splitAdvertise(options.clientAdvertise, options.host, bound.clientPort);
  return {
    serverId,
    serverName: options.serverName ?? serverId,
    version: NATS_VERSION,
    goVersion: RUNTIME_VERSION,
    gitCommit: "",
    host: advertised.host,
    port: advertised.port,
    headers: !options.noHeaderSupport,
    ...limitsOf(options),
    maxConnectLine: maxConnectLineOf(options),
    writeTimeout: options.writeTimeout,
    // As in nats-server, 0 selects the default interval.
    pingInterval: options.pingInterval > 0 ? options.pingInterval : DEFAULT_PING_INTERVAL,
    pingMax: options.pingMax,
    authTimeout: authTimeout(
      options.authorization?.timeout ?? null,
      options.tls?.timeout,
      options.tls !== null,
    ),
    jetstream: options.jetstream.enabled,
    domain: options.jetstream.domain,
    clusterName: clusterName(options),
    tlsRequired: options.tls !== null && !options.allowNonTls,
    tlsVerify: options.tls?.verify === true || options.tls?.verifyAndMap === true,
    tlsAvailable: options.tls !== null && options.allowNonTls,
    connectUrls: [],
    trace: options.trace,
    traceLength: options.maxTracedMsgLen,
    traceHeaders: options.traceHeaders,
    xkey: "",
    systemAccount: options.noSystemAccount ? "" : (options.systemAccount ?? "$SYS"),
    websocket: websocketInfo(options, bound),
    leaf: leafOptions(options, bound, origin),
    route: null,
    gateway: null,
    defaultJsDomain: new Map(Object.entries(options.defaultJsDomain)),
    noStall: options.noFastProducerStall,
  };
}

export function authTimeout(
  configured: number | null,
  tls: number | null | undefined,
  hasTls: boolean,
): number {
  if (configured !== null) return configured;
  return hasTls ? (tls ?? TLS_TIMEOUT) + 1000 : AUTH_TIMEOUT;
}

/**
 * As in nats-server, a server with remotes but no cluster uses its own name as the cluster name.
 */
function clusterName(options: Options): string {
  const own = options.cluster?.name ?? options.gateway?.name ?? "";
  if (own !== "") return own;
  return options.leafnodes.remotes.length > 0 ? (options.serverName ?? "") : "";
}

function websocketInfo(options: Options, bound: BoundPorts): EngineOptions["websocket"] {
  const ws = options.websocket;
  if (ws === null || ws.port === 0) return null;
  return {
    host: ws.host,
    port: bound.websocketPort,
    tls: ws.tls !== null,
    authTimeout:
      ws.authorization?.timeout ??
      authTimeout(options.authorization?.timeout ?? null, ws.tls?.timeout, ws.tls !== null),
    pingInterval: ws.pingInterval ?? 0,
    connectUrls: [],
  };
}

function leafOptions(
  options: Options,
  bound: BoundPorts,
  origin: OptionsOrigin | null,
): EngineOptions["leaf"] {
  const leaf = options.leafnodes;
  const listening = leaf.port !== 0;
  const at = splitAdvertise(leaf.advertise, leaf.host, bound.leafPort);
  const host = isWildcard(at.host) ? (bound.address() ?? at.host) : at.host;
  const url = joinHostPort(host, at.port);
  return {
    host,
    port: at.port,
    ip: url,
    urls: listening && !leaf.noAdvertise ? [url] : [],
    tlsRequired: leaf.tls !== null,
    tlsVerify: leaf.tls?.verify === true || leaf.tls?.verifyAndMap === true,
    authTimeout: authTimeout(
      leaf.authorization?.timeout ?? null,
      leaf.tls?.timeout,
      leaf.tls !== null,
    ),
    minVersion: leaf.minVersion ?? "",
    compression: leaf.compression.mode,
    rttThresholds: leaf.compression.rttThresholds,
    isolated: leaf.isolateLeafnodeInterest,
    pingInterval: leaf.pingInterval ?? 0,
    pingMax: leaf.pingMax ?? 0,
    maxPending: leaf.maxPending ?? options.maxPending,
    pendingPolicy: leaf.pendingPolicy,
    maxLag: leaf.maxLag,
    writeDeadline: leaf.writeDeadline ?? options.writeDeadline,
    adaptsWriteDeadline: leaf.writeDeadline === null && !origin?.explicit.has("writeDeadline"),
    adaptsAuthTimeout: (leaf.authorization?.timeout ?? null) === null,
    writeTimeout: leaf.writeTimeout,
  };
}

export function splitAdvertise(advertise: string | null, host: string, port: number): Advertised {
  if (advertise === null || advertise === "") return { host, port };
  const parsed = parseAdvertise(advertise, port);
  return typeof parsed === "string" ? { host, port } : parsed;
}
