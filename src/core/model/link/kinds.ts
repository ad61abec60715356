/**
 * The kinds of link, one row each, with the rules that the core applies without knowing the
 * protocol. A kind also needs its `LinkProtocol` in `links/protocols.ts` and, if its peer is a
 * server, its `Forwarder` in `routing/forward/forward.ts`. The compiler asks for both.
 */
import type { Millis } from "../../contract/contract.ts";
import type { EngineOptions, WriteTimeout } from "../../contract/options.ts";

/** Kinds whose peer is another server. */
export type ServerKind = "leaf" | "route" | "gateway";
export type KindName = "client" | ServerKind | "internal";
/** Kinds with a transport. Internal links are the server's own. */
export type WireKind = Exclude<KindName, "internal">;

/** Numbers by kind, under the names that monitoring shows. */
export interface KindCounts {
  clients: number;
  routes: number;
  gateways: number;
  leafs: number;
}

export function noCounts(): KindCounts {
  return { clients: 0, routes: 0, gateways: 0, leafs: 0 };
}

/**
 * The options that each kind of link has. A `pingInterval` or `pingMax` of 0 means the server's.
 */
interface KindOptions {
  readonly pingInterval: Millis;
  readonly pingMax: number;
  readonly writeDeadline: Millis;
  readonly writeTimeout: WriteTimeout;
}

export interface LinkKind {
  readonly name: KindName;
  /** The number that message traces show, and the name in logs and monitoring. */
  readonly id: number;
  readonly shownAs: "Client" | "Leafnode" | "Router" | "Gateway" | "System";
  /** A server gets one copy of a message, however many subscriptions are behind it. */
  readonly isServer: boolean;
  /**
   * One connection carries the traffic of many accounts. It is scheduled and charged apart from
   * them, and is not sent an error about one of them, because the peer would close it for all.
   */
  readonly carriesManyAccounts: boolean;
  /** Queue group members behind it get a message only if no member in this cluster takes it. */
  readonly isQueueFallback: boolean;
  /** Interest behind it is announced to the other members of the cluster. */
  readonly isAnnouncedToCluster: boolean;
  /** Output is sent one window at a time, which reveals a slow line and lets control lines pass. */
  readonly isPaced: boolean;
  /** The prefix of a link's id in log lines, over TCP and over a WebSocket. */
  readonly tag: string;
  readonly websocketTag: string;
  /** The name of its TLS handshake in the log. */
  readonly tlsName: string;
  /** The limit on a control line, as a multiple of `max_control_line`. */
  readonly controlLines: number;
  readonly countedAs: keyof KindCounts;
  /** The collection of `Account` that holds links of this kind, if any. */
  readonly listedIn: "clients" | "leaves" | null;
  readonly options: (options: EngineOptions) => KindOptions;
}

export const KINDS: Readonly<Record<KindName, LinkKind>> = {
  client: {
    name: "client",
    id: 0,
    shownAs: "Client",
    isServer: false,
    carriesManyAccounts: false,
    isQueueFallback: false,
    isAnnouncedToCluster: true,
    isPaced: false,
    tag: "cid",
    websocketTag: "wid",
    tlsName: "TLS",
    controlLines: 1,
    countedAs: "clients",
    listedIn: "clients",
    options: (options) => options,
  },
  leaf: {
    name: "leaf",
    id: 4,
    shownAs: "Leafnode",
    isServer: true,
    carriesManyAccounts: false,
    isQueueFallback: true,
    isAnnouncedToCluster: true,
    isPaced: true,
    tag: "lid",
    websocketTag: "lid_ws",
    tlsName: "TLS leafnode",
    controlLines: 16,
    countedAs: "leafs",
    listedIn: "leaves",
    options: ({ leaf }) => leaf,
  },
  /** Another member of the cluster. Routes are listed in `Members`, not in accounts. */
  route: {
    name: "route",
    id: 1,
    shownAs: "Router",
    isServer: true,
    carriesManyAccounts: true,
    isQueueFallback: false,
    isAnnouncedToCluster: false,
    isPaced: false,
    tag: "rid",
    websocketTag: "rid",
    tlsName: "TLS route",
    controlLines: 16,
    countedAs: "routes",
    listedIn: null,
    options: (options) => options.route ?? options,
  },
  /** A server of another cluster of the super-cluster. */
  gateway: {
    name: "gateway",
    id: 2,
    shownAs: "Gateway",
    isServer: true,
    carriesManyAccounts: true,
    isQueueFallback: true,
    isAnnouncedToCluster: false,
    isPaced: false,
    tag: "gid",
    websocketTag: "gid",
    tlsName: "TLS gateway",
    controlLines: 16,
    countedAs: "gateways",
    listedIn: null,
    options: (options) => options.gateway ?? options,
  },
  /** Held by the server itself: services, shadow subscriptions of imports. */
  internal: {
    name: "internal",
    id: 3,
    shownAs: "System",
    isServer: false,
    carriesManyAccounts: false,
    isQueueFallback: false,
    isAnnouncedToCluster: true,
    isPaced: false,
    tag: "sid",
    websocketTag: "sid",
    tlsName: "TLS",
    controlLines: 1,
    countedAs: "clients",
    listedIn: null,
    options: (options) => options,
  },
};

export const KIND_CLIENT = KINDS.client;
export const KIND_LEAF = KINDS.leaf;
export const KIND_ROUTE = KINDS.route;
export const KIND_GATEWAY = KINDS.gateway;
export const KIND_INTERNAL = KINDS.internal;

/** The limit of a CONNECT line. A server's is never below that of its other lines. */
export function connectLineOf(
  { maxControlLine, maxConnectLine = maxControlLine }: EngineOptions,
  { isServer, controlLines }: { readonly isServer: boolean; readonly controlLines: number },
): number {
  return Math.max(maxConnectLine, isServer ? maxControlLine * controlLines : 0);
}
