/**
 * The options that a program gives, by the names of configuration files in camelCase. Durations are milliseconds, or
 * texts such as "2s".
 *
 * Written from the tables of options by `npm run docs`; do not edit.
 */
import type {
  AccountInput,
  AuthorizationInput,
  BoundsInput,
  ClusterInput,
  JetstreamInput,
  LeafNodesInput,
  ProxiesInput,
  TlsInput,
  WebSocketInput,
} from "./options-blocks.ts";
import type {
  MappingInput,
  ResolverInput,
} from "./options-parts.ts";

export type * from "./options-blocks.ts";
export type * from "./options-parts.ts";

export interface OptionsInput {
  /** Host and port at once. */
  readonly listen?: number | string | undefined;
  /** Host and port of the monitoring server. */
  readonly http?: number | string | undefined;
  /** Host and port of the monitoring server with TLS. */
  readonly https?: number | string | undefined;
  /** The interface to accept clients on. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port to accept clients on; -1 any free one. Default: `4222`. */
  readonly port?: number | undefined;
  /** The `host[:port]` clients and servers are told. */
  readonly clientAdvertise?: string | null | undefined;
  /** The server's name; its id when absent. */
  readonly serverName?: string | null | undefined;
  /** Tags of the server; `key:value` by convention. */
  readonly serverTags?: string | readonly string[] | undefined;
  /** Names and values shown by monitoring. */
  readonly serverMetadata?: Readonly<Record<string, string>> | undefined;
  /** Switches of nats-server features; shown at start. */
  readonly featureFlags?: Readonly<Record<string, boolean>> | undefined;
  /** Log debug messages. Default: `false`. */
  readonly debug?: boolean | undefined;
  /** Log every protocol message. Default: `false`. */
  readonly trace?: boolean | undefined;
  /** Trace too what the server itself does on the system account; also sets `trace`. Default: `false`. */
  readonly traceVerbose?: boolean | undefined;
  /** Trace only the headers of messages; also sets `trace`. Default: `false`. */
  readonly traceHeaders?: boolean | undefined;
  /** Begin log lines with date and time. Default: `true`. */
  readonly logtime?: boolean | undefined;
  /** Log times in UTC. Default: `false`. */
  readonly logtimeUtc?: boolean | undefined;
  /** Log to this file instead of stderr. */
  readonly logFile?: string | null | undefined;
  /** Start a new log file above this size; 0 never. Default: `0`. */
  readonly logSizeLimit?: number | undefined;
  /** How many log files to keep; 0 all. Default: `0`. */
  readonly logMaxNum?: number | undefined;
  /** Log to the system log. Default: `false`. */
  readonly syslog?: boolean | undefined;
  /** Log to the system log at this URL. */
  readonly remoteSyslog?: string | null | undefined;
  /** Cut traced payloads after this many bytes; 0 never. Default: `0`. */
  readonly maxTracedMsgLen?: number | undefined;
  /** Write the process id to this file. */
  readonly pidFile?: string | null | undefined;
  /** Write a file with the ports in use to this directory. */
  readonly portsFileDir?: string | null | undefined;
  /** The port of the monitoring server; 0 none. Default: `0`. */
  readonly httpPort?: number | undefined;
  /** The port of the monitoring server with TLS; 0 none. Default: `0`. */
  readonly httpsPort?: number | undefined;
  /** What the paths of the monitoring server begin with. */
  readonly httpBasePath?: string | undefined;
  /** Who may connect, and what they may do. */
  readonly authorization?: AuthorizationInput | null | undefined;
  /** Separate subject spaces, with their users. */
  readonly accounts?: readonly string[] | Readonly<Record<string, AccountInput>> | null | undefined;
  /** Subject mappings of the account `$G`. */
  readonly mappings?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
  /** The user of clients that name none. */
  readonly noAuthUser?: string | null | undefined;
  /** The account of system messages. */
  readonly systemAccount?: string | null | undefined;
  /** Have no system account. Default: `false`. */
  readonly noSystemAccount?: boolean | undefined;
  /** Operator JWTs, or files that hold them: accounts and users come from JWTs. */
  readonly operator?: string | readonly string[] | undefined;
  /** Public keys of operators. */
  readonly trustedKeys?: string | readonly string[] | undefined;
  /** Where account JWTs come from. A reload reads them anew and changes `limit`; other changes need a restart. */
  readonly resolver?: string | ResolverInput | null | undefined;
  /** TLS towards an HTTPS resolver. */
  readonly resolverTls?: TlsInput | null | undefined;
  /** Account JWTs known from the start. */
  readonly resolverPreload?: Readonly<Record<string, string>> | null | undefined;
  /** Only users of these accounts may connect. */
  readonly resolverPinnedAccounts?: string | readonly string[] | undefined;
  /** The user JWT of clients that send none. */
  readonly defaultSentinel?: string | null | undefined;
  /** Proxies that vouch for their clients. */
  readonly proxies?: ProxiesInput | null | undefined;
  /** TLS for clients. */
  readonly tls?: TlsInput | null | undefined;
  /** Also accept clients without TLS. Default: `false`. */
  readonly allowNonTls?: boolean | undefined;
  /** Clients come through a PROXY protocol balancer. Default: `false`. */
  readonly proxyProtocol?: boolean | undefined;
  /** Leaves that connect here, and servers to join as a leaf. */
  readonly leafnodes?: LeafNodesInput | undefined;
  /** Clients and leaves over WebSocket. */
  readonly websocket?: WebSocketInput | null | undefined;
  /** The cluster of servers that this one belongs to. */
  readonly cluster?: ClusterInput | null | undefined;
  /** Not supported yet; may be empty. */
  readonly gateway?: Readonly<Record<string, never>> | null | undefined;
  /** Streams, consumers, key-value and object stores. */
  readonly jetstream?: boolean | "enabled" | "disabled" | JetstreamInput | undefined;
  /** Not supported yet; may have no port. */
  readonly mqtt?: Readonly<Record<string, never>> | null | undefined;
  /** Not supported yet; may be `false`. Default: `false`. */
  readonly ocsp?: false | Readonly<Record<string, never>> | undefined;
  /** Not supported yet; may be `false`. Default: `false`. */
  readonly ocspCache?: false | Readonly<Record<string, never>> | undefined;
  /** The same as `store_dir` in `jetstream`. */
  readonly storeDir?: string | null | undefined;
  /** JetStream domains by account: where requests to the JetStream API go. */
  readonly defaultJsDomain?: Readonly<Record<string, string>> | undefined;
  /** Not supported yet; may be 0. Default: `0`. */
  readonly profPort?: false | Readonly<Record<string, never>> | undefined;
  /** Not supported yet; may be 0. Default: `0`. */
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
  /** Memory for all caches, such as subject matches and closed connections. One account may use half. 0 leaves no room for caches. Only Frond. Default: `67108864`. */
  readonly maxCacheSize?: number | undefined;
  /** Memory for all authenticated clients and leaf nodes. One account may use eight ninths. 0 means a third of the JavaScript heap. Only Frond. Default: `0`. */
  readonly maxConnectionMemory?: number | undefined;
  /** Memory for all subscriptions. 0 means a third of the JavaScript heap. Only Frond. Default: `0`. */
  readonly maxSubscriptionMemory?: number | undefined;
  /** Number of closed connections that monitoring keeps. Default: `10000`. */
  readonly maxClosedClients?: number | undefined;
  /** Maximum number of connections that have not authenticated yet. 0 means no limit. Only Frond. Default: `8192`. */
  readonly maxUnauthenticated?: number | undefined;
  /** Input buffered for all clients while authentication is pending. One client may use 1/64. 0 allows no buffering. Only Frond. Default: `67108864`. */
  readonly maxUnauthenticatedPending?: number | undefined;
  /** Logins queued for a bcrypt check. One address may use a quarter. 0 allows no queue. Only Frond. Default: `4096`. */
  readonly maxWaitingLogins?: number | undefined;
  /** Memory for one account's queued monitoring and system requests. Each counts 1 KiB extra. Only Frond. Default: `1048576`. */
  readonly maxWaitingRequests?: number | undefined;
  /** Maximum body size of a system request. The system account may send eight times as much. Only Frond. Default: `8192`. */
  readonly maxRequestOptions?: number | undefined;
  /** Unprocessed input kept for all connections that were reset. Only Frond. Default: `67108864`. */
  readonly maxClosingPending?: number | undefined;
  /** Memory for messages queued for thousands of receivers. Their receiver lists may use as much again. 0 means a quarter of `max_subscription_memory`. Only Frond. Default: `0`. */
  readonly maxWaitingMessages?: number | undefined;
  /** Size of the permissions that a scoped signing key's template gives one user. Only Frond. Default: `4194304`. */
  readonly maxTemplateSize?: number | undefined;
  /** Service imports that one message may pass, summed over all its paths. Only Frond. Default: `1024`. */
  readonly maxImportCrossings?: number | undefined;
  /** Log lines per minute about one connection. Only Frond. Default: `128`. */
  readonly maxLogLines?: number | undefined;
  /** Maximum size of a message trace or a system response, before compression. Only Frond. Default: `67108864`. */
  readonly maxAnswer?: number | undefined;
  /** Advanced limits that rarely need changing. Only Frond. */
  readonly bounds?: BoundsInput | undefined;
  /** Let a reload change the limits that nats-server reads only at startup, such as `max_pending`. Only Frond. Default: `false`. */
  readonly reloadBounds?: boolean | undefined;
  /** How often idle clients are pinged. Default: `2m0s`. */
  readonly pingInterval?: number | string | undefined;
  /** Unanswered pings after which a connection is stale. Default: `2`. */
  readonly pingMax?: number | undefined;
  /** How long a write to a connection may take. Default: `10s`. */
  readonly writeDeadline?: number | string | undefined;
  /** What a write that takes too long does. Default: `default`. */
  readonly writeTimeout?: "default" | "close" | "retry" | undefined;
  /** Never slow fast producers down. Default: `false`. */
  readonly noFastProducerStall?: boolean | undefined;
  /** Total time for which one slow subscriber may pause producers that have other subscribers. 0 allows no such stall. Only Frond. Default: `30s`. */
  readonly maxProducerStall?: number | string | undefined;
  /** How long closing clients takes before a planned exit; at least 30 s. Default: `2m0s`. */
  readonly lameDuckDuration?: number | string | undefined;
  /** How long clients have to leave by themselves before. Default: `10s`. */
  readonly lameDuckGracePeriod?: number | string | undefined;
  /** No effect: the cache changes no answer, and `max_cache_size` bounds it. Default: `false`. */
  readonly disableSublistCache?: boolean | undefined;
  /** Refuse messages with headers. Default: `false`. */
  readonly noHeaderSupport?: boolean | undefined;
  /** Log each n-th failed attempt at a first connection. Default: `3600`. */
  readonly connectErrorReports?: number | undefined;
  /** Log each n-th failed attempt to reconnect. Default: `1`. */
  readonly reconnectErrorReports?: number | undefined;
}
