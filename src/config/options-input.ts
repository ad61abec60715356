/**
 * The options that a program passes to a server: the names of the configuration file, in camelCase.
 * Durations are milliseconds or strings such as "2s".
 *
 * Generated from the option tables by `npm run docs`; do not edit.
 */
import type {
  AccountInput,
  AuthorizationInput,
  BoundsInput,
  MqttInput,
  ProxiesInput,
  TlsInput,
  UiInput,
  WebSocketInput,
} from "./options-blocks.ts";
import type {
  ClusterInput,
  GatewayInput,
} from "./options-blocks-cluster.ts";
import type {
  JetstreamInput,
} from "./options-blocks-jetstream.ts";
import type {
  LeafNodesInput,
} from "./options-blocks-leaf.ts";
import type {
  MappingInput,
  ResolverInput,
} from "./options-parts.ts";

export type * from "./options-blocks.ts";
export type * from "./options-blocks-jetstream.ts";
export type * from "./options-blocks-cluster.ts";
export type * from "./options-blocks-leaf.ts";
export type * from "./options-parts.ts";

export interface OptionsInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The address for HTTP monitoring. */
  readonly http?: number | string | undefined;
  /** The address for HTTPS monitoring. */
  readonly https?: number | string | undefined;
  /** The interface that accepts client connections. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port for client connections. -1 picks a free port. Default: `4222`. */
  readonly port?: number | undefined;
  /** The `host[:port]` advertised for client connections. */
  readonly clientAdvertise?: string | null | undefined;
  /** The server's name. Defaults to its ID. */
  readonly serverName?: string | null | undefined;
  /** The server's tags, by convention `key:value`. */
  readonly serverTags?: string | readonly string[] | undefined;
  /** Key-value pairs that monitoring reports for this server. */
  readonly serverMetadata?: Readonly<Record<string, string>> | undefined;
  /** Feature flags of nats-server, which are logged at startup. */
  readonly featureFlags?: Readonly<Record<string, boolean>> | undefined;
  /** Log debug messages. Default: `false`. */
  readonly debug?: boolean | undefined;
  /** Log every protocol message. Default: `false`. */
  readonly trace?: boolean | undefined;
  /**
   * Like `trace`, but also trace the server's own traffic in the system account. Default: `false`.
   */
  readonly traceVerbose?: boolean | undefined;
  /** Like `trace`, but log only the headers of messages. Default: `false`. */
  readonly traceHeaders?: boolean | undefined;
  /** Prefix log lines with the date and time. Default: `true`. */
  readonly logtime?: boolean | undefined;
  /** Log times in UTC. Default: `false`. */
  readonly logtimeUtc?: boolean | undefined;
  /**
   * Frond only. With `json`, each line on stderr or in the log file is a JSON object. Default:
   * `nats`.
   */
  readonly logFormat?: "nats" | "json" | undefined;
  /** Log to this file instead of stderr. */
  readonly logFile?: string | null | undefined;
  /** Rotate the log file at this size. 0 disables rotation. Default: `0`. */
  readonly logSizeLimit?: number | undefined;
  /** Number of log files to keep. 0 keeps all. Default: `0`. */
  readonly logMaxNum?: number | undefined;
  /** Log to the system log. Default: `false`. */
  readonly syslog?: boolean | undefined;
  /** Log to the remote syslog server at this URL. */
  readonly remoteSyslog?: string | null | undefined;
  /** Truncate traced payloads to this many bytes. 0 means no limit. Default: `0`. */
  readonly maxTracedMsgLen?: number | undefined;
  /** Write the process id to this file. */
  readonly pidFile?: string | null | undefined;
  /** The directory in which to write a file that lists the ports in use. */
  readonly portsFileDir?: string | null | undefined;
  /** The port for HTTP monitoring. 0 disables it. Default: `0`. */
  readonly httpPort?: number | undefined;
  /** The port for HTTPS monitoring. 0 disables it. Default: `0`. */
  readonly httpsPort?: number | undefined;
  /** A path prefix for the monitoring endpoints. */
  readonly httpBasePath?: string | undefined;
  /** The dashboard at `/ui` of the monitoring port. */
  readonly ui?: UiInput | undefined;
  /** Users, their credentials and their permissions. */
  readonly authorization?: AuthorizationInput | null | undefined;
  /** Accounts, which are isolated subject namespaces with their own users. */
  readonly accounts?: readonly string[] | Readonly<Record<string, AccountInput>> | null | undefined;
  /** Subject mappings of the account `$G`. */
  readonly mappings?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
  /** The user assumed for clients that send no credentials. */
  readonly noAuthUser?: string | null | undefined;
  /** The account for system events and requests. */
  readonly systemAccount?: string | null | undefined;
  /** Disable the system account. Default: `false`. */
  readonly noSystemAccount?: boolean | undefined;
  /** Operator JWTs, or files that contain them. Accounts and users then come from JWTs. */
  readonly operator?: string | readonly string[] | undefined;
  /** Public keys of the trusted operators. */
  readonly trustedKeys?: string | readonly string[] | undefined;
  /**
   * The source of account JWTs. A reload rereads the JWTs and applies `limit`; other changes need a
   * restart.
   */
  readonly resolver?: string | ResolverInput | null | undefined;
  /** TLS settings for the connection to an HTTPS resolver. */
  readonly resolverTls?: TlsInput | null | undefined;
  /** Account JWTs to load at startup, by account key. */
  readonly resolverPreload?: Readonly<Record<string, string>> | null | undefined;
  /** Only users of these accounts may connect. */
  readonly resolverPinnedAccounts?: string | readonly string[] | undefined;
  /** The user JWT assumed for clients that send none. */
  readonly defaultSentinel?: string | null | undefined;
  /** Trusted proxies, which sign the connections that they forward. */
  readonly proxies?: ProxiesInput | null | undefined;
  /** TLS settings for client connections. */
  readonly tls?: TlsInput | null | undefined;
  /** Also accept clients without TLS. Default: `false`. */
  readonly allowNonTls?: boolean | undefined;
  /** Accept PROXY protocol headers from a load balancer on the client port. Default: `false`. */
  readonly proxyProtocol?: boolean | undefined;
  /** The listener for leaf nodes, and the remotes to which this server connects as a leaf node. */
  readonly leafnodes?: LeafNodesInput | undefined;
  /** The WebSocket listener for clients and leaf nodes. */
  readonly websocket?: WebSocketInput | null | undefined;
  /** Routes to the other servers of a cluster. */
  readonly cluster?: ClusterInput | null | undefined;
  /** Gateways to the other clusters of a super-cluster. */
  readonly gateway?: GatewayInput | null | undefined;
  /** Streams, consumers, key-value and object stores. */
  readonly jetstream?: boolean | "enabled" | "disabled" | JetstreamInput | undefined;
  /** The listener for MQTT clients. */
  readonly mqtt?: MqttInput | null | undefined;
  /** Not supported yet. `false` is accepted. Default: `false`. */
  readonly ocsp?: false | Readonly<Record<string, never>> | undefined;
  /** Not supported yet. `false` is accepted. Default: `false`. */
  readonly ocspCache?: false | Readonly<Record<string, never>> | undefined;
  /** The same as `store_dir` in `jetstream`. */
  readonly storeDir?: string | null | undefined;
  /** By account, the JetStream domain that receives its API requests. */
  readonly defaultJsDomain?: Readonly<Record<string, string>> | undefined;
  /** Not supported yet. 0 is accepted. Default: `0`. */
  readonly profPort?: false | Readonly<Record<string, never>> | undefined;
  /** Not supported yet. 0 is accepted. Default: `0`. */
  readonly profBlockRate?: false | Readonly<Record<string, never>> | undefined;
  /** Maximum number of client connections. 0 refuses all clients. Default: `65536`. */
  readonly maxConnections?: number | undefined;
  /** Maximum number of subscriptions of one client. 0 means no limit. Default: `0`. */
  readonly maxSubscriptions?: number | undefined;
  /** Maximum number of tokens in a subscription's subject; not checked by default. Default: `0`. */
  readonly maxSubTokens?: number | undefined;
  /** Maximum length of a protocol line. Default: `4096`. */
  readonly maxControlLine?: number | undefined;
  /** Maximum size of a message, including its headers. Default: `1048576`. */
  readonly maxPayload?: number | undefined;
  /** Maximum output buffered for one client. Default: `67108864`. */
  readonly maxPending?: number | undefined;
  /**
   * Memory for all caches, such as subject matches and closed connections. One account may use
   * half. 0 leaves no room for caches. Only Frond. Default: `67108864`.
   */
  readonly maxCacheSize?: number | string | undefined;
  /**
   * Memory for all authenticated clients and leaf nodes. One account may use eight ninths. 0 means
   * a third of the JavaScript heap. Only Frond. Default: `0`.
   */
  readonly maxConnectionMemory?: number | string | undefined;
  /**
   * Memory for all subscriptions. 0 means a third of the JavaScript heap. Only Frond. Default: `0`.
   */
  readonly maxSubscriptionMemory?: number | string | undefined;
  /**
   * Memory that JetStream and MQTT keep besides stored messages. One account may use eight ninths.
   * 0 means a third of the JavaScript heap. Only Frond. Default: `0`.
   */
  readonly maxFeatureMemory?: number | string | undefined;
  /** Number of closed connections that monitoring keeps. Default: `10000`. */
  readonly maxClosedClients?: number | undefined;
  /**
   * Maximum number of connections that have not authenticated yet. 0 means no limit. Only Frond.
   * Default: `8192`.
   */
  readonly maxUnauthenticated?: number | undefined;
  /**
   * Input buffered for all clients while authentication is pending. One client may use 1/64. 0
   * allows no buffering. Only Frond. Default: `67108864`.
   */
  readonly maxUnauthenticatedPending?: number | string | undefined;
  /**
   * Logins queued for a bcrypt check. One address may use a quarter. 0 allows no queue. Only Frond.
   * Default: `4096`.
   */
  readonly maxWaitingLogins?: number | undefined;
  /**
   * Memory for one account's queued monitoring and system requests. Each counts 1 KiB extra. Only
   * Frond. Default: `1048576`.
   */
  readonly maxWaitingRequests?: number | string | undefined;
  /**
   * Maximum body size of a system request. The system account may send eight times as much. Only
   * Frond. Default: `8192`.
   */
  readonly maxRequestOptions?: number | string | undefined;
  /**
   * Unprocessed input kept for all connections that were reset. Only Frond. Default: `67108864`.
   */
  readonly maxClosingPending?: number | string | undefined;
  /**
   * Memory for messages queued for thousands of receivers. Their receiver lists may use as much
   * again. 0 means a quarter of `max_subscription_memory`. Only Frond. Default: `0`.
   */
  readonly maxWaitingMessages?: number | string | undefined;
  /**
   * Size of the permissions that a scoped signing key's template gives one user. Only Frond.
   * Default: `4194304`.
   */
  readonly maxTemplateSize?: number | string | undefined;
  /**
   * Service imports that one message may pass, summed over all its paths. Only Frond. Default:
   * `1024`.
   */
  readonly maxImportCrossings?: number | undefined;
  /** Log lines per minute about one connection. Only Frond. Default: `128`. */
  readonly maxLogLines?: number | undefined;
  /**
   * Maximum size of a message trace or a system response, before compression. Only Frond. Default:
   * `67108864`.
   */
  readonly maxAnswer?: number | string | undefined;
  /** Advanced limits that rarely need changing. Only Frond. */
  readonly bounds?: BoundsInput | undefined;
  /**
   * Let a reload change the limits that nats-server reads only at startup, such as `max_pending`.
   * Only Frond. Default: `false`.
   */
  readonly reloadBounds?: boolean | undefined;
  /** Interval between pings to idle clients. Default: `2m0s`. */
  readonly pingInterval?: number | string | undefined;
  /** Unanswered pings after which a connection is closed. Default: `2`. */
  readonly pingMax?: number | undefined;
  /** How long a write to a connection may take. Default: `10s`. */
  readonly writeDeadline?: number | string | undefined;
  /**
   * Whether to close a connection or retry when a write exceeds `write_deadline`. Default:
   * `default`.
   */
  readonly writeTimeout?: "default" | "close" | "retry" | undefined;
  /** Never pause fast producers for slow subscribers. Default: `false`. */
  readonly noFastProducerStall?: boolean | undefined;
  /**
   * Total time for which one slow subscriber may pause producers that have other subscribers. 0
   * allows no such stall. Only Frond. Default: `30s`.
   */
  readonly maxProducerStall?: number | string | undefined;
  /** The time over which lame duck mode closes all clients, at least 30 s. Default: `2m0s`. */
  readonly lameDuckDuration?: number | string | undefined;
  /** The time that lame duck mode waits before it starts closing clients. Default: `10s`. */
  readonly lameDuckGracePeriod?: number | string | undefined;
  /** Has no effect. Use `max_cache_size` to limit the cache. Default: `false`. */
  readonly disableSublistCache?: boolean | undefined;
  /** Disable message headers. Default: `false`. */
  readonly noHeaderSupport?: boolean | undefined;
  /**
   * Log every n-th failed attempt to make a first connection to another server. Default: `3600`.
   */
  readonly connectErrorReports?: number | undefined;
  /** Log every n-th failed attempt to reconnect to another server. Default: `1`. */
  readonly reconnectErrorReports?: number | undefined;
}
