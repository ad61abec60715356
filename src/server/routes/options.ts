/** Converts the `cluster` block into the engine's route options. */
import type { ClusterOptions, Options } from "../../config/index.ts";
import type { RouteOptions } from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { parseAdvertise } from "../../runtime/advertise.ts";
import type { Urls } from "./addresses.ts";
import { TLS_TIMEOUT } from "../../runtime/engine-options.ts";

const AUTH_TIMEOUT = 2000;
const MAX_PING_INTERVAL = 30_000;

/** The values that do not come from the `cluster` block. */
export interface RouteFacts {
  /** The port that the listener is bound to. */
  readonly port: number;
  readonly isNameDynamic: boolean;
  readonly urls: Urls;
  readonly authorize: RouteOptions["authorize"];
  readonly accountsComeLater: boolean;
}

export function routeOptions(
  options: Options,
  cluster: ClusterOptions,
  { port, isNameDynamic, urls, authorize, accountsComeLater }: RouteFacts,
): RouteOptions {
  const { permissions, tls } = cluster;
  const silent = cluster.noAdvertise;
  return {
    ...advertised(cluster, port),
    tlsRequired: tls !== null,
    tlsVerify: tls !== null,
    authTimeout:
      cluster.authorization?.timeout ??
      (tls === null ? AUTH_TIMEOUT : (tls.timeout ?? TLS_TIMEOUT) + 1000),
    authorize,
    isRotating: cluster.previousPassword !== "",
    isNameDynamic,
    permissions: permissions && { import: permissions.publish, export: permissions.subscribe },
    poolSize: cluster.poolSize,
    accounts: pinnedAccounts(options, cluster),
    accountsComeLater,
    compression: cluster.compression.mode,
    rttThresholds: cluster.compression.rttThresholds,
    pingInterval: Math.min(cluster.pingInterval ?? options.pingInterval, MAX_PING_INTERVAL),
    pingMax: cluster.pingMax ?? options.pingMax,
    writeDeadline: cluster.writeDeadline ?? options.writeDeadline,
    writeTimeout: cluster.writeTimeout,
    connectUrls: silent ? [] : urls.clients,
    websocketUrls: silent ? [] : urls.websockets,
    leafnodeUrls: urls.leaves,
    gatewayUrl: "",
  };
}

/** The accounts with dedicated routes. With pooling, the system account is always one of them. */
export function pinnedAccounts(options: Options, cluster: ClusterOptions): readonly string[] {
  if (cluster.poolSize < 0) return [];
  const system = options.noSystemAccount ? null : (options.systemAccount ?? "$SYS");
  const { accounts } = cluster;
  return system === null || accounts.includes(system) ? accounts : [...accounts, system];
}

function advertised(
  { advertise, host }: ClusterOptions,
  port: number,
): Pick<RouteOptions, "host" | "port" | "ip"> {
  const parsed = advertise === null || advertise === "" ? "" : parseAdvertise(advertise, port);
  if (typeof parsed === "string") return { host, port, ip: "" };
  return { ...parsed, ip: `nats-route://${joinHostPort(parsed.host, parsed.port)}/` };
}
