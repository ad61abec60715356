/// <reference lib="esnext.disposable" />
import { Authenticator, ConnectionOptions, NatsConnection } from '@nats-io/transport-node';

/**
 * Milliseconds, possibly fractional: a duration, or a reading of the driver's monotonic clock,
 * whose zero is arbitrary. The engine never reads a clock itself.
 */
type Millis = number;
type LogLevel = "fatal" | "error" | "warn" | "notice" | "debug" | "trace";

type RuleName = "link-state" | "no-interest" | "not-announced" | "queue-group" | "echo" | "isolation" | "hub-interest" | "same-cluster" | "one-hop" | "jetstream-domain" | "deny_exports" | "deny_imports" | "allow_exports" | "allow_imports"
/** The permissions of an accepted link's user. */
 | "publish" | "subscribe"
/** The permissions that the hub announced for our user. */
 | "export" | "import";
/** Where a rule is defined: in a remote's options, on a local user, or on the peer. */
type RuleSource = {
    readonly kind: "remote";
    readonly id: string;
} | {
    readonly kind: "user";
    readonly label: string;
} | {
    readonly kind: "peer";
};
interface Reason {
    readonly rule: RuleName;
    /** The list entry that blocks the subject; "" if the cause is a missing allow entry. */
    readonly entry: string;
    readonly list: "allow" | "deny" | null;
    readonly source: RuleSource | null;
    /** One sentence without a full stop. */
    readonly text: string;
}

type DialState = "disabled" | "waiting" | "connecting" | "handshake" | "up" | "stopped";

/** A leaf node that has logged in to this server. Times are milliseconds since the epoch. */
interface Device {
    /** Its `server_name`, or its login if it has none. */
    readonly name: string;
    readonly account: string;
    /** The name in the account's JWT, or "". */
    readonly accountName: string;
    /** The user name, the JWT's name, the nkey or the mapped certificate identity; "" for none. */
    readonly login: string;
    /** It is connected to this server or to another member of the cluster. */
    readonly online: boolean;
    /** The name of the server where it is connected, or was last seen. */
    readonly server: string;
    /** The address of its latest link to this server. */
    readonly ip: string;
    readonly port: number;
    /** The NATS version that it announced. */
    readonly version: string;
    readonly firstSeen: number;
    /** When it last sent anything. */
    readonly lastSeen: number;
    /** When it came online or went offline. */
    readonly since: number;
    /** Why its last link closed, or "" if none has. */
    readonly closeReason: string;
    /** "revoked" or "expired" if the server has refused its login since its last link. */
    readonly refusal?: string;
    /** The time of the last such attempt. */
    readonly refusedAt?: number;
    readonly reconnects: number;
    /** Messages and payload bytes from and to the device, over all its links to this server. */
    readonly inMsgs: number;
    readonly inBytes: number;
    readonly outMsgs: number;
    readonly outBytes: number;
    /** What waits in this server's spool for the device, or null if it has no spool. */
    readonly spool: DeviceSpool | null;
    /** When the credentials of its latest login expire, or null. */
    readonly jwtExpires: number | null;
    readonly certExpires: number | null;
}
interface DeviceSpool {
    /** The spool's name in `server.spools` and `frond spool`. */
    readonly peer: string;
    readonly msgs: number;
    readonly bytes: number;
    readonly full: boolean;
    /** The messages that its limits have discarded. Absent if there are none. */
    readonly discarded?: number;
}

/** The kind of credentials that a remote presents to its hub. */
type CredentialsKind = "creds" | "nkey" | "user" | "token" | "none";

/** Whether a message would cross one leaf link, which may be down. */
interface ExplainedLink {
    /** The ID of the configured remote, or null for an incoming link. */
    readonly remoteId: number | null;
    /** `nats://hub:7422` of a remote, the peer's address of an accepted link. */
    readonly url: string;
    readonly state: DialState;
    readonly since: string;
    readonly lastError: string;
    /** The link's ID, or null while it is down. */
    readonly linkId: number | null;
    readonly role: "hub" | "spoke";
    readonly remoteServer: string;
    readonly remoteAccount: string;
    /** Whether a message published on this server reaches the other end. */
    readonly out: ExplainedVerdict;
    /** Whether a message published at the other end reaches this server. */
    readonly in: ExplainedVerdict;
}
/** Whether a message would cross the route to another cluster member. */
interface ExplainedMember {
    readonly name: string;
    readonly serverId: string;
    /** The ID of the route that the account uses, or null while there is none. */
    readonly linkId: number | null;
    /** Whether a message published on this server reaches a subscriber on the member. */
    readonly out: ExplainedVerdict;
    /** Whether a message published on the member reaches a subscriber on this server. */
    readonly in: ExplainedVerdict;
}
/** Whether a message would cross the gateway to another cluster. */
interface ExplainedGateway {
    /** The name of the other cluster. */
    readonly name: string;
    readonly out: ExplainedVerdict;
    readonly in: ExplainedVerdict;
}
interface ExplainedVerdict {
    readonly crosses: boolean;
    readonly reasons: readonly ExplainedReason[];
    readonly note: string;
}
interface ExplainedReason {
    /** The blocking option, permission (such as `export`) or cause (such as `no-interest`). */
    readonly rule: Reason["rule"];
    readonly entry: string;
    readonly list: "allow" | "deny" | null;
    readonly text: string;
    /** `file:line:column` or an option path, or "" if the rule is not configured on this server. */
    readonly where: string;
}
interface Explanation {
    readonly account: string;
    readonly subject: string;
    readonly serverName: string;
    /** False if the account neither exists on this server nor is configured for a remote. */
    readonly accountKnown: boolean;
    readonly links: readonly ExplainedLink[];
    readonly members: readonly ExplainedMember[];
    readonly gateways: readonly ExplainedGateway[];
    readonly notes: readonly string[];
}

/** Why the last attempt failed or the last link ended. */
interface LinkError {
    /**
     * Stable: `lookup`, `unreachable`, `timeout`, `closed`, `http`, `tls`, `certificate_name`,
     * `protocol`, `local`, `authentication`, `limit` or `lost`. Later versions may add codes.
     */
    readonly code: string;
    /** What `frond links` shows, such as "the hub rejected the credentials". The wording may change. */
    readonly text: string;
    /** The error as it is logged. */
    readonly detail: string;
}

/** What a spool has lost since its folder was created, and what it is about to lose. */
interface SpoolHealth {
    /** The messages that wait. */
    readonly msgs: number;
    readonly bytes: number;
    /** In milliseconds; 0 if the spool is empty. */
    readonly oldestAge: number;
    /** Discarded and damaged messages together. */
    readonly lost: number;
    /**
     * The causes of `lost`, the most frequent first: `max_age`, `max_bytes`, `max_msgs`, `no_interest`
     * or `damaged`. `text` is such as "older than max_age".
     */
    readonly losses: readonly {
        readonly cause: string;
        readonly count: number;
        readonly text: string;
    }[];
    /** A limit or a damaged file cost a message in the last minute, or during the present outage. */
    readonly isLosing: boolean;
    readonly isFull: boolean;
    /** The milliseconds until discarding begins at the present rate, or null if it will not. */
    readonly discardsIn: number | null;
    /** The limit that `discardsIn` is about, such as `max_age`, or "". */
    readonly nextLimit: string;
    /** A sentence about a spool that is losing messages, is full or cannot be written, or "". */
    readonly alarm: string;
}
interface LinkHealth {
    /** `warning`: up, with a problem. `off`: disabled or stopped on purpose. */
    readonly level: "up" | "warning" | "down" | "off";
    /** Everything in a few sentences. A spool's alarm comes first. */
    readonly text: string;
    /** Only the connection: "Down for 3 min: the hub's certificate expired. Next attempt in 12 s". */
    readonly connection: string;
    /** The messages that the link dropped outside a spool. */
    readonly dropped: number;
    /** Why the last attempt failed or the last link ended, or null. It stays while the link is up. */
    readonly error: LinkError | null;
    /** Null without a spool. */
    readonly spool: SpoolHealth | null;
    /** The work queues that a server behind the link copies, with the messages that wait in them. */
    readonly outboxes: readonly {
        readonly stream: string;
        readonly msgs: number;
        readonly bytes: number;
        /** In milliseconds; 0 if the outbox is empty. */
        readonly oldestAge: number;
    }[];
}

/** Returns a current token, password or `.creds` text. It is called before each connection attempt. */
type SecretFunction = () => string | Promise<string>;

/** Message headers. Names are case-sensitive, and a list gives a header several values. */
type HeadersInput = Readonly<Record<string, string | readonly string[]>>;
type Headers = ReadonlyMap<string, readonly string[]>;
/** A message that is about to cross a leaf link. */
interface LinkMessage {
    /** `out` is towards the remote server, and `in` is from it. */
    readonly direction: "out" | "in";
    readonly subject: string;
    /** The reply subject, or "" if there is none. */
    readonly reply: string;
    readonly headers: Headers;
    readonly data: Uint8Array;
}
/** A replacement subject or headers for a message. Omitted members stay unchanged. */
interface LinkChange {
    readonly subject?: string | undefined;
    readonly headers?: HeadersInput | undefined;
}
/**
 * Called synchronously for each message in both directions, so it must be fast. If it throws, the
 * message is dropped.
 */
type LinkFilter = (message: LinkMessage) => "keep" | "drop" | LinkChange;

interface Place {
    readonly file: string;
    /** The line number, or 0 if it is unknown. */
    readonly line: number;
    readonly column: number;
    /** The option path, for options given by a program. */
    readonly path: string | null;
}
interface ConfigProblem extends Place {
    readonly message: string;
    /** For an unknown option: the option that was probably meant. */
    readonly suggestion?: string;
}
/** An invalid configuration. `message` lists all warnings and then all errors, one per line. */
declare class ConfigError extends Error {
    readonly code = "CONFIG";
    readonly errors: readonly ConfigProblem[];
    readonly warnings: readonly ConfigProblem[];
    constructor(errors: readonly ConfigProblem[], warnings?: readonly ConfigProblem[]);
}

/** A server in the same process, which a program may pass in place of its URL. */
interface ServerAddress {
    /** Where other members of the cluster connect. */
    readonly routeUrl: string;
    /** Where leaf nodes connect. */
    readonly leafUrl: string;
}

interface OptionsInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The address for HTTP monitoring. */
    readonly http?: number | string | undefined;
    /** The address for HTTPS monitoring. */
    readonly https?: number | string | undefined;
    /** The interface that accepts client connections. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /** The port for client connections. -1 picks a free port. Default: `4222`. */
    readonly port?: number | undefined;
    /** The `host[:port]` advertised for client connections. */
    readonly clientAdvertise?: string | null | undefined;
    /** The server's name. Defaults to its ID. */
    readonly serverName?: string | null | undefined;
    /** The server's tags, by convention `key:value`. */
    readonly serverTags?: string | readonly string[] | undefined;
    /**
     * Key-value pairs that monitoring reports for this server. Keys that start with `frond.` are
     * settings.
     */
    readonly serverMetadata?: Readonly<Record<string, string>> | undefined;
    /**
     * Feature flags of nats-server. After a reload they apply to new consumers, mirrors and sources.
     */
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
    /** Another name for `logFile`. */
    readonly logfile?: string | null | undefined;
    /** Rotate the log file at this size. 0 disables rotation. Default: `0`. */
    readonly logSizeLimit?: number | undefined;
    /** Another name for `logSizeLimit`. */
    readonly logfileSizeLimit?: number | undefined;
    /** Number of log files to keep. 0 keeps all. Default: `0`. */
    readonly logMaxNum?: number | undefined;
    /** Another name for `logMaxNum`. */
    readonly logfileMaxNum?: number | undefined;
    /** Log to the system log. Default: `false`. */
    readonly syslog?: boolean | undefined;
    /** Log to the remote syslog server at this URL. */
    readonly remoteSyslog?: string | null | undefined;
    /** Truncate traced payloads to this many bytes. 0 means no limit. Default: `0`. */
    readonly maxTracedMsgLen?: number | undefined;
    /** Write the process id to this file. */
    readonly pidFile?: string | null | undefined;
    /** Another name for `pidFile`. */
    readonly pidfile?: string | null | undefined;
    /** The directory in which to write a file that lists the ports in use. */
    readonly portsFileDir?: string | null | undefined;
    /** The port for HTTP monitoring. 0 disables it. Default: `0`. */
    readonly httpPort?: number | undefined;
    /** Another name for `httpPort`. */
    readonly monitorPort?: number | undefined;
    /** The port for HTTPS monitoring. 0 disables it. Default: `0`. */
    readonly httpsPort?: number | undefined;
    /** A path prefix for the monitoring endpoints. */
    readonly httpBasePath?: string | undefined;
    /** The dashboard at `/ui` of the monitoring port. Only Frond. */
    readonly ui?: UiInput | undefined;
    /** Users, their credentials and their permissions. */
    readonly authorization?: AuthorizationInput | null | undefined;
    /** Accounts, which are isolated subject namespaces with their own users. */
    readonly accounts?: readonly string[] | Readonly<Record<string, AccountInput>> | null | undefined;
    /** Subject mappings of the account `$G`. */
    readonly mappings?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
    /** Another name for `mappings`. */
    readonly maps?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
    /** The user assumed for clients that send no credentials. */
    readonly noAuthUser?: string | null | undefined;
    /** The account for system events and requests. */
    readonly systemAccount?: string | null | undefined;
    /** Another name for `systemAccount`. */
    readonly system?: string | null | undefined;
    /** Disable the system account. Default: `false`. */
    readonly noSystemAccount?: boolean | undefined;
    /** Another name for `noSystemAccount`. */
    readonly noSystem?: boolean | undefined;
    /** Another name for `noSystemAccount`. */
    readonly noSysAcc?: boolean | undefined;
    /**
     * The algorithms that keys and JWTs may use: `ed25519`, `ed25519-nkey`, `ML-DSA-44`, `ML-DSA-65`
     * or `ML-DSA-87`. By default, all.
     */
    readonly allowedAlgorithms?: string | readonly string[] | undefined;
    /**
     * Maximum length of a CONNECT line. By default `max_control_line`, or 64 KiB with an operator, an
     * auth callout, an `authenticate` hook or ML-DSA. Default: `0`.
     */
    readonly maxConnectLine?: number | undefined;
    /**
     * Operator JWTs, or files that contain them. Accounts and users then come from JWTs. A reload can
     * renew an operator, but not replace it.
     */
    readonly operator?: string | readonly string[] | undefined;
    /** Another name for `operator`. */
    readonly operators?: string | readonly string[] | undefined;
    /** Another name for `operator`. */
    readonly roots?: string | readonly string[] | undefined;
    /** Another name for `operator`. */
    readonly root?: string | readonly string[] | undefined;
    /** Another name for `operator`. */
    readonly rootOperators?: string | readonly string[] | undefined;
    /** Another name for `operator`. */
    readonly rootOperator?: string | readonly string[] | undefined;
    /** Public keys of the trusted operators. */
    readonly trustedKeys?: string | readonly string[] | undefined;
    /** Another name for `trustedKeys`. */
    readonly trusted?: string | readonly string[] | undefined;
    /**
     * The source of account JWTs. A reload rereads the JWTs and applies `limit`; other changes need a
     * restart.
     */
    readonly resolver?: string | ResolverInput | null | undefined;
    /** Another name for `resolver`. */
    readonly accountResolver?: string | ResolverInput | null | undefined;
    /** Another name for `resolver`. */
    readonly accountsResolver?: string | ResolverInput | null | undefined;
    /** TLS settings for the connection to an HTTPS resolver. */
    readonly resolverTls?: TlsInput | null | undefined;
    /** Account JWTs to load at startup, by account key. */
    readonly resolverPreload?: Readonly<Record<string, string>> | null | undefined;
    /**
     * Only users of these accounts and of the system account may connect. An empty list in a file
     * admits nobody.
     */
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
    /** Another name for `leafnodes`. */
    readonly leaf?: LeafNodesInput | undefined;
    /** The WebSocket listener for clients and leaf nodes. */
    readonly websocket?: WebSocketInput | null | undefined;
    /** Another name for `websocket`. */
    readonly ws?: WebSocketInput | null | undefined;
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
    /** Another name for `storeDir`. */
    readonly storedir?: string | null | undefined;
    /** By account, the JetStream domain that receives its API requests. */
    readonly defaultJsDomain?: Readonly<Record<string, string>> | undefined;
    /** Not supported yet. 0 is accepted. Default: `0`. */
    readonly profPort?: false | Readonly<Record<string, never>> | undefined;
    /** Not supported yet. 0 is accepted. Default: `0`. */
    readonly profBlockRate?: false | Readonly<Record<string, never>> | undefined;
    /** Maximum number of client connections. 0 refuses all clients. Default: `65536`. */
    readonly maxConnections?: number | undefined;
    /** Another name for `maxConnections`. */
    readonly maxConn?: number | undefined;
    /** Maximum number of subscriptions of one client. 0 means no limit. Default: `0`. */
    readonly maxSubscriptions?: number | undefined;
    /** Another name for `maxSubscriptions`. */
    readonly maxSubs?: number | undefined;
    /** Maximum number of tokens in a subscription's subject; not checked by default. Default: `0`. */
    readonly maxSubTokens?: number | undefined;
    /** Another name for `maxSubTokens`. */
    readonly maxSubscriptionTokens?: number | undefined;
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
    /** Another name for `disableSublistCache`. */
    readonly noSublistCache?: boolean | undefined;
    /** Disable message headers. Default: `false`. */
    readonly noHeaderSupport?: boolean | undefined;
    /**
     * Log every n-th failed attempt to make a first connection to another server. Default: `3600`.
     */
    readonly connectErrorReports?: number | undefined;
    /** Log every n-th failed attempt to reconnect to another server. Default: `1`. */
    readonly reconnectErrorReports?: number | undefined;
}
interface UiInput {
    /**
     * The secret for disabling, enabling and reconnecting remotes. Without it the dashboard is
     * read-only.
     */
    readonly token?: string | null | undefined;
    /**
     * The most dashboard pages that may be open at once. 0 turns the dashboard off. Default: `16`.
     */
    readonly maxPages?: number | undefined;
    /**
     * Record events and detailed charts of all links also while no page is open. Default: `false`.
     */
    readonly keepHistory?: boolean | undefined;
    /**
     * Let NATS users log in to watch subjects and read spools, streams and buckets. Default: `false`.
     */
    readonly messages?: boolean | undefined;
    /**
     * Host names under which plain HTTP reaches the dashboard and Frond's own endpoints on a loopback
     * port, and shows other servers.
     */
    readonly hosts?: string | readonly string[] | undefined;
}
interface AuthorizationInput {
    /** Users of the global account `$G`, each with a name and password or with an nkey. */
    readonly users?: readonly UserInput[] | undefined;
    /** The user name, if there is only a single user. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The single user's password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** A shared secret that clients send instead of a user name, as plain text or a bcrypt hash. */
    readonly token?: string | undefined;
    /**
     * Time for a client to authenticate. Defaults to 2 s, or with TLS to the TLS timeout plus 1 s.
     */
    readonly timeout?: number | string | null | undefined;
    /** Permissions for users that have none of their own. */
    readonly defaultPermissions?: PermissionsInput | null | undefined;
    /** Permissions for users that have none of their own. */
    readonly defaultPermission?: PermissionsInput | null | undefined;
    /** Another name for `defaultPermissions`. */
    readonly permissions?: PermissionsInput | null | undefined;
    /** Delegate authentication to a NATS service. */
    readonly authCallout?: AuthCalloutInput | null | undefined;
    /** Another name for `authCallout`. */
    readonly authHook?: AuthCalloutInput | null | undefined;
    /** Accept only clients that connect through a trusted proxy. Default: `false`. */
    readonly proxyRequired?: boolean | undefined;
}
interface AccountInput {
    /** The account's users, in the same format as in `authorization`. */
    readonly users?: readonly UserInput[] | undefined;
    /** The account's public key. */
    readonly nkey?: string | null | undefined;
    /** Permissions for users that have none of their own. */
    readonly defaultPermissions?: PermissionsInput | null | undefined;
    /** Streams and services that other accounts may import. */
    readonly exports?: readonly ExportInput[] | undefined;
    /** Streams and services imported from other accounts. */
    readonly imports?: readonly ImportInput[] | undefined;
    /** Subject mappings of the account. */
    readonly mappings?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
    /** Another name for `mappings`. */
    readonly maps?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
    /** Limits on the account's connections, subscriptions and message size. */
    readonly limits?: LimitsInput | undefined;
    /** Enable JetStream for the account. A block also sets its limits. */
    readonly jetstream?: boolean | "enabled" | "disabled" | AccountJetstreamInput | null | undefined;
    /** The subject that receives traces of messages with a sampled `traceparent` header. */
    readonly msgTrace?: string | MsgTraceInput | null | undefined;
    /** Another name for `msgTrace`. */
    readonly traceDest?: string | MsgTraceInput | null | undefined;
}
interface TlsInput {
    /** The certificate file, in PEM format. */
    readonly certFile?: string | null | undefined;
    /** The certificate's private key file, in PEM format. */
    readonly keyFile?: string | null | undefined;
    /** A PEM file with the certificate authorities that verify peers' certificates. */
    readonly caFile?: string | null | undefined;
    /** Several certificates, selected by the requested server name (SNI). Excludes `cert_file`. */
    readonly certs?: readonly CertificateInput[] | undefined;
    /** Another name for `certs`. */
    readonly certificates?: readonly CertificateInput[] | undefined;
    /**
     * Require a valid client certificate. With `optional`, a client may also send none. Default:
     * `false`.
     */
    readonly verify?: boolean | "optional" | undefined;
    /** Like `verify`, and also identify the user by the client certificate. Default: `false`. */
    readonly verifyAndMap?: boolean | undefined;
    /**
     * Require the peer's certificate to name a configured route host. Only valid in `cluster`.
     * Default: `false`.
     */
    readonly verifyCertAndCheckKnownUrls?: boolean | undefined;
    /** Skip certificate verification on outgoing connections. Default: `false`. */
    readonly insecure?: boolean | undefined;
    /** Timeout for the TLS handshake. Defaults to 2 s, and to 10 s in `websocket` and `mqtt`. */
    readonly timeout?: number | string | null | undefined;
    /**
     * IANA names of the cipher suites to offer. The default is the secure suites, as in nats-server.
     */
    readonly cipherSuites?: readonly string[] | undefined;
    /**
     * Allow [weak cipher suites](docs/server/security.md#cipher-suites), which old devices may need.
     * Default: `false`.
     */
    readonly allowInsecureCipherSuites?: boolean | undefined;
    /** Curves for the key exchange, in order of preference. */
    readonly curvePreferences?: readonly string[] | undefined;
    /** Minimum TLS version. Defaults to 1.2. */
    readonly minVersion?: "1.2" | "1.3" | null | undefined;
    /** Maximum new TLS handshakes per second. 0 means no limit. Default: `0`. */
    readonly connectionRateLimit?: number | undefined;
    /** Accept only peers whose public key has one of these SHA-256 hashes. */
    readonly pinnedCerts?: readonly string[] | undefined;
    /**
     * Start the TLS handshake before sending INFO. With a duration (`auto` is 50 ms), send INFO first
     * to a client that has not started it by then.
     */
    readonly handshakeFirst?: boolean | string | undefined;
    /** Another name for `handshakeFirst`. */
    readonly first?: boolean | string | undefined;
    /** Another name for `handshakeFirst`. */
    readonly immediate?: boolean | string | undefined;
}
interface ProxiesInput {
    /** Public keys of the trusted proxies. */
    readonly trusted?: readonly (string | TrustedProxyInput)[] | undefined;
}
interface LeafNodesInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The interface that accepts leaf node connections. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /**
     * The port for leaf node connections, usually 7422. -1 picks a free port, and 0 disables it.
     * Default: `0`.
     */
    readonly port?: number | undefined;
    /**
     * Credentials for incoming leaf nodes. A change needs a restart. By default they authenticate
     * like clients, whose users a reload can change.
     */
    readonly authorization?: LeafnodesAuthorizationInput | null | undefined;
    /** The servers to which this server connects as a leaf node. */
    readonly remotes?: readonly RemoteOptionsInput[] | undefined;
    /** Spools for incoming leaf nodes, which store messages while those are away. Only Frond. */
    readonly spools?: readonly LeafnodesSpoolsInput[] | undefined;
    /** The initial delay between attempts to connect to a remote. Default: `1s`. */
    readonly reconnect?: number | string | undefined;
    /** Another name for `reconnect`. */
    readonly reconnectDelay?: number | string | undefined;
    /** Another name for `reconnect`. */
    readonly reconnectInterval?: number | string | undefined;
    /**
     * Timeout for connecting to a remote. If it is not set, a slow line gets up to 10 s. Default:
     * `1s`.
     */
    readonly dialTimeout?: number | string | undefined;
    /** TLS settings for incoming leaf node connections. */
    readonly tls?: TlsInput | null | undefined;
    /** The `host[:port]` advertised to leaf nodes. */
    readonly advertise?: string | null | undefined;
    /** Another name for `advertise`. */
    readonly leafnodeAdvertise?: string | null | undefined;
    /** Do not advertise this server's leaf node address to other servers. Default: `false`. */
    readonly noAdvertise?: boolean | undefined;
    /** Reject leaf nodes older than this version. */
    readonly minVersion?: string | null | undefined;
    /** Another name for `minVersion`. */
    readonly minimumVersion?: string | null | undefined;
    /**
     * Compression of incoming leaf links. A reload applies it only to new links. Default: `s2_auto`.
     */
    readonly compression?: boolean | string | CompressionInput | undefined;
    /**
     * Do not forward one leaf node's subscriptions and messages to other leaf nodes. Default:
     * `false`.
     */
    readonly isolateLeafnodeInterest?: boolean | undefined;
    /** Another name for `isolateLeafnodeInterest`. */
    readonly isolate?: boolean | undefined;
    /** Interval between pings on leaf links. Defaults to the top-level value. */
    readonly pingInterval?: number | string | null | undefined;
    /** Unanswered pings after which a leaf link is closed. Defaults to the top-level value. */
    readonly pingMax?: number | null | undefined;
    /**
     * Timeout for a write to a leaf link. Defaults to the top-level value. If neither is set, a slow
     * line gets the time that it needs.
     */
    readonly writeDeadline?: number | string | null | undefined;
    /**
     * Whether to close a leaf link or retry when a write exceeds `write_deadline`. Default:
     * `default`.
     */
    readonly writeTimeout?: "default" | "close" | "retry" | undefined;
    /**
     * Subjects whose messages overtake all others that wait for an incoming leaf node. Only Frond.
     */
    readonly urgent?: string | readonly string[] | undefined;
    /**
     * How long messages for an incoming leaf node are collected, to be compressed together. If it is
     * not set, a busy spool's messages for a stream wait up to 20 ms. Only Frond.
     */
    readonly linger?: number | string | null | undefined;
    /**
     * Bytes per second sent to an incoming leaf node, after compression. 0 means no limit. Only
     * Frond. Default: `0`.
     */
    readonly maxBandwidth?: number | string | undefined;
    /** Maximum output buffered for one leaf link. Defaults to the top-level value. Only Frond. */
    readonly maxPending?: number | string | null | undefined;
    /**
     * Memory for the list of one account's devices, online and offline. Only Frond. Default:
     * `16777216`.
     */
    readonly maxRosterSize?: number | string | undefined;
    /**
     * What to do when a slow leaf link's buffer is full: drop messages, pause the producers, or close
     * the link. Only Frond. Default: `drop`.
     */
    readonly pendingPolicy?: "drop" | "pause" | "close" | undefined;
    /**
     * A link that needs longer than this to send its backlog counts as slow. Producers then stop
     * waiting for it, and `pending_policy` applies. Only Frond. Default: `5s`.
     */
    readonly maxLag?: number | string | undefined;
}
interface WebSocketInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The interface that accepts WebSocket connections. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /** The port for WebSocket connections. -1 picks a free port, and 0 disables it. Default: `0`. */
    readonly port?: number | undefined;
    /** The `host[:port]` advertised to WebSocket clients. */
    readonly advertise?: string | null | undefined;
    /** Allow WebSocket without TLS. Default: `false`. */
    readonly noTls?: boolean | undefined;
    /** TLS settings for WebSocket connections. Required unless `no_tls` is set. */
    readonly tls?: TlsInput | null | undefined;
    /** Reject requests whose `Origin` header names another server. Default: `false`. */
    readonly sameOrigin?: boolean | undefined;
    /** If set, reject requests whose `Origin` header is not in this list. */
    readonly allowedOrigins?: string | readonly string[] | undefined;
    /** If set, reject requests whose `Origin` header is not in this list. */
    readonly allowedOrigin?: string | readonly string[] | undefined;
    /** Another name for `allowedOrigins`. */
    readonly allowOrigins?: string | readonly string[] | undefined;
    /** Another name for `allowedOrigins`. */
    readonly allowOrigin?: string | readonly string[] | undefined;
    /** Another name for `allowedOrigins`. */
    readonly origins?: string | readonly string[] | undefined;
    /** Another name for `allowedOrigins`. */
    readonly origin?: string | readonly string[] | undefined;
    /**
     * Timeout for the HTTP upgrade request. 0 means 10 s. If it is set, the TLS handshake gets at
     * least as long. Default: `0s`.
     */
    readonly handshakeTimeout?: number | string | undefined;
    /** Allow per-message compression. Default: `false`. */
    readonly compression?: boolean | undefined;
    /** Another name for `compression`. */
    readonly compress?: boolean | undefined;
    /** Credentials for WebSocket clients, replacing the top-level ones. */
    readonly authorization?: WebSocketAuthorizationInput | null | undefined;
    /** Another name for `authorization`. */
    readonly authentication?: WebSocketAuthorizationInput | null | undefined;
    /** The cookie that holds the user JWT. */
    readonly jwtCookie?: string | null | undefined;
    /** The cookie that holds the user name. */
    readonly userCookie?: string | null | undefined;
    /** The cookie that holds the password. */
    readonly passCookie?: string | null | undefined;
    /** The cookie that holds the token. */
    readonly tokenCookie?: string | null | undefined;
    /** The user assumed for WebSocket clients that send no credentials. */
    readonly noAuthUser?: string | null | undefined;
    /** Extra HTTP headers for the upgrade response. */
    readonly headers?: Readonly<Record<string, string>> | undefined;
    /** Interval between pings to WebSocket clients. Defaults to the top-level value. */
    readonly pingInterval?: number | string | null | undefined;
}
interface ClusterInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The name of the cluster. */
    readonly name?: string | null | undefined;
    /** The interface that accepts routes. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /**
     * The port for routes, usually 6222. -1 picks a free port, and 0 disables clustering. Default:
     * `0`.
     */
    readonly port?: number | undefined;
    /** The user name and password that routes authenticate with. */
    readonly authorization?: AuthorizationInput | null | undefined;
    /**
     * The old route password, which stays valid while the members switch to a new one. Only Frond.
     */
    readonly previousPassword?: string | undefined;
    /**
     * Subjects allowed on routes: `import` limits what this server receives, and `export` what it
     * sends.
     */
    readonly permissions?: RoutePermissionsInput | null | undefined;
    /** TLS settings for routes. Both sides verify the other's certificate. */
    readonly tls?: ClusterTlsInput | null | undefined;
    /** URLs of cluster members to connect to. One is enough, as the others are discovered. */
    readonly routes?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
    /** The `host[:port]` advertised to other cluster members. */
    readonly advertise?: string | null | undefined;
    /** Another name for `advertise`. */
    readonly clusterAdvertise?: string | null | undefined;
    /** Do not advertise the cluster's client URLs to clients. Default: `false`. */
    readonly noAdvertise?: boolean | undefined;
    /** Number of retries when connecting to a discovered server. Default: `0`. */
    readonly connectRetries?: number | undefined;
    /** Double the delay after each failed connection attempt, up to 30 s. Default: `false`. */
    readonly connectBackoff?: boolean | undefined;
    /**
     * Number of route connections between two servers, over which accounts are spread. -1 disables
     * pooling. Default: `3`.
     */
    readonly poolSize?: number | undefined;
    /** Accounts that get a dedicated route connection. */
    readonly accounts?: string | readonly string[] | undefined;
    /**
     * Compression of routes. `accept` uses the mode that the other server asks for. Default:
     * `accept`.
     */
    readonly compression?: boolean | string | CompressionInput | undefined;
    /** Interval between pings on routes, at most 30 s. */
    readonly pingInterval?: number | string | null | undefined;
    /** Unanswered pings after which a route is closed. */
    readonly pingMax?: number | null | undefined;
    /** Timeout for a write to a route. */
    readonly writeDeadline?: number | string | null | undefined;
    /**
     * Whether to close a route or retry when a write exceeds `write_deadline`. Default: `default`.
     */
    readonly writeTimeout?: "default" | "close" | "retry" | undefined;
}
interface GatewayInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The name of this cluster. It must equal `cluster.name`, if set. */
    readonly name?: string | null | undefined;
    /** The interface that accepts gateways. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /** The port for gateways, usually 7222. -1 picks a free port. Default: `0`. */
    readonly port?: number | undefined;
    /**
     * The user name and password that other clusters must send. They are also sent to URLs that have
     * none.
     */
    readonly authorization?: AuthorizationInput | null | undefined;
    /** TLS settings for gateways. Both sides verify the other's certificate. */
    readonly tls?: ClusterTlsInput | null | undefined;
    /** The `host[:port]` advertised to other clusters. */
    readonly advertise?: string | null | undefined;
    /** Number of retries when connecting to a discovered cluster. Default: `0`. */
    readonly connectRetries?: number | undefined;
    /** Double the delay after each failed attempt, up to 30 s. Default: `false`. */
    readonly connectBackoff?: boolean | undefined;
    /** The clusters to connect to. An entry for this cluster is ignored. */
    readonly gateways?: readonly RemoteGatewayInput[] | undefined;
    /** Refuse clusters that are not in `gateways`. Default: `false`. */
    readonly rejectUnknownCluster?: boolean | undefined;
    /** Another name for `rejectUnknownCluster`. */
    readonly rejectUnknown?: boolean | undefined;
    /** Timeout for a write to a gateway. */
    readonly writeDeadline?: number | string | null | undefined;
    /**
     * Whether to close a gateway or retry when a write exceeds `write_deadline`. Default: `default`.
     */
    readonly writeTimeout?: "default" | "close" | "retry" | undefined;
}
interface JetstreamInput {
    /** `false` turns JetStream off and keeps the domain. Default: `true`. */
    readonly enabled?: boolean | undefined;
    /** Another name for `enabled`. */
    readonly enable?: boolean | undefined;
    /**
     * Streams are stored in the folder `jetstream` below this one. Without it, a command or a program
     * with a `configFile` uses the [state directory](docs/server/storage.md#the-stores-folder).
     */
    readonly storeDir?: string | null | undefined;
    /** Another name for `storeDir`. */
    readonly store?: string | null | undefined;
    /** Another name for `storeDir`. */
    readonly storedir?: string | null | undefined;
    /**
     * Total size of memory streams; by default 75 % of the machine's or container's memory. A reload
     * may raise it.
     */
    readonly maxMemoryStore?: number | string | null | undefined;
    /** Another name for `maxMemoryStore`. */
    readonly maxMemStore?: number | string | null | undefined;
    /** Another name for `maxMemoryStore`. */
    readonly maxMem?: number | string | null | undefined;
    /**
     * Total size of file streams; 75 % of the available disk space by default. A reload may raise it.
     */
    readonly maxFileStore?: number | string | null | undefined;
    /** Another name for `maxFileStore`. */
    readonly maxFile?: number | string | null | undefined;
    /** The name by which other servers reach this JetStream. */
    readonly domain?: string | undefined;
    /**
     * Without it, a stream [syncs](docs/server/storage.md#durability) before it acknowledges or
     * delivers a message. With a duration, it syncs only that often, and with `always` after each
     * write. A reload may add or remove it.
     */
    readonly syncInterval?: number | string | null | undefined;
    /** Another name for `syncInterval`. */
    readonly sync?: number | string | null | undefined;
    /** Refuse API requests with unknown JSON members. Default: `true`. */
    readonly strict?: boolean | undefined;
    /** Encrypts stored data with this secret. */
    readonly key?: string | undefined;
    /** Another name for `key`. */
    readonly ek?: string | undefined;
    /** Another name for `key`. */
    readonly encryptionKey?: string | undefined;
    /** The previous `key`, while it is being replaced. */
    readonly prevKey?: string | undefined;
    /** Another name for `prevKey`. */
    readonly prevEk?: string | undefined;
    /** Another name for `prevKey`. */
    readonly prevEncryptionKey?: string | undefined;
    /** The cipher used with `key`. Default: `chacha`. */
    readonly cipher?: "chacha" | "aes" | undefined;
    /** Limits for all streams and consumers. */
    readonly limits?: JetstreamLimitsInput | undefined;
    /** Streams that the server [creates and updates](docs/server/declared-streams.md). Only Frond. */
    readonly streams?: readonly JetstreamStreamsInput[] | undefined;
    /** Key-value buckets that the server creates and updates. Only Frond. */
    readonly buckets?: readonly JetstreamBucketsInput[] | undefined;
    /** Maximum number of messages queued for one stream. Default: `100000`. */
    readonly maxBufferedMsgs?: number | undefined;
    /** Maximum size of the messages queued for one stream. Default: `134217728`. */
    readonly maxBufferedSize?: number | string | undefined;
    /** Maximum number of queued API requests. Default: `10000`. */
    readonly requestQueueLimit?: number | undefined;
    /** Maximum number of queued INFO, NAMES and LIST requests. Defaults to `request_queue_limit`. */
    readonly infoQueueLimit?: number | null | undefined;
    /** `will_extend` is refused; see the JetStream guide. */
    readonly extensionHint?: string | undefined;
    /** Has no effect: only JetStream clusters use it. */
    readonly uniqueTag?: string | undefined;
    /** Has no effect: only JetStream clusters use it. */
    readonly maxOutstandingCatchup?: number | string | null | undefined;
    /** Has no effect: Node's thread pool limits concurrent disk operations. Default: `4096`. */
    readonly maxConcurrentIo?: number | undefined;
    /** Has no effect: only JetStream clusters use it. Default: `0`. */
    readonly metaCompact?: number | undefined;
    /** Has no effect: only JetStream clusters use it. Default: `0`. */
    readonly metaCompactSize?: number | string | undefined;
    /** Has no effect: only JetStream clusters use it. Default: `false`. */
    readonly metaCompactSync?: boolean | undefined;
    /** Not supported; use `key`. */
    readonly tpm?: false | Readonly<Record<string, never>> | null | undefined;
}
interface MqttInput {
    /** The address to listen on. Sets both `host` and `port`. */
    readonly listen?: number | string | undefined;
    /** The interface that accepts MQTT connections. Default: `127.0.0.1`. */
    readonly host?: string | undefined;
    /** Another name for `host`. */
    readonly net?: string | undefined;
    /** The port for MQTT. -1 picks a free port, and 0 disables MQTT. Default: `0`. */
    readonly port?: number | undefined;
    /** TLS settings for MQTT connections. */
    readonly tls?: TlsInput | null | undefined;
    /**
     * Further MQTT ports, each with its own address and TLS. A reload changes only their TLS
     * settings. Only Frond.
     */
    readonly listeners?: readonly MqttListenersInput[] | undefined;
    /** Credentials for MQTT clients, replacing the top-level ones. */
    readonly authorization?: MqttAuthorizationInput | null | undefined;
    /** Another name for `authorization`. */
    readonly authentication?: MqttAuthorizationInput | null | undefined;
    /** The user assumed for MQTT clients that send no credentials. */
    readonly noAuthUser?: string | null | undefined;
    /**
     * Time until an unacknowledged delivery is repeated. 0 means 30 s. Only if it is set, a `$share`
     * group repeats it to another member. Default: `0s`.
     */
    readonly ackWait?: number | string | undefined;
    /** Another name for `ackWait`. */
    readonly ackwait?: number | string | undefined;
    /**
     * Maximum unacknowledged deliveries per client. 0 means 1024, and 20 at QoS 2 of MQTT 3. Default:
     * `0`.
     */
    readonly maxAckPending?: number | undefined;
    /** Another name for `maxAckPending`. */
    readonly maxPending?: number | undefined;
    /** Another name for `maxAckPending`. */
    readonly maxInflight?: number | undefined;
    /** The JetStream domain that holds the MQTT state. */
    readonly jsDomain?: string | undefined;
    /** Timeout for requests to that JetStream. 0 means 5 s. Default: `0s`. */
    readonly jsApiTimeout?: number | string | undefined;
    /** Another name for `jsApiTimeout`. */
    readonly apiTimeout?: number | string | undefined;
    /** Replicas of new MQTT streams. 0 means 1. Default: `0`. */
    readonly streamReplicas?: number | undefined;
    /** Ignored, with a warning. Default: `0`. */
    readonly consumerReplicas?: number | undefined;
    /** Keep the state of new sessions' consumers in memory only. Default: `false`. */
    readonly consumerMemoryStorage?: boolean | undefined;
    /** Drop the queued messages of a client that is away this long. 0 means never. Default: `0s`. */
    readonly consumerInactiveThreshold?: number | string | undefined;
    /** Another name for `consumerInactiveThreshold`. */
    readonly consumerAutoCleanup?: number | string | undefined;
    /** Close a client that publishes at QoS 2. Default: `false`. */
    readonly rejectQos2Publish?: boolean | undefined;
    /** Grant QoS 1 to subscriptions that ask for QoS 2. Default: `false`. */
    readonly downgradeQos2Subscribe?: boolean | undefined;
}
interface BoundsInput {
    /** Maximum header size of a monitoring request or a WebSocket upgrade. Default: `65536`. */
    readonly httpHeaders?: number | string | undefined;
    /** Memory for large unfinished HTTP requests on one port. Default: `33554432`. */
    readonly httpOpenRequests?: number | string | undefined;
    /** Pipelined requests on one monitoring connection. Default: `64`. */
    readonly httpRequestsAhead?: number | undefined;
    /**
     * Time for the TLS handshake, and for each request's headers, on the monitoring port. Default:
     * `5s`.
     */
    readonly httpHeaderTimeout?: number | string | undefined;
    /** How long a monitoring connection may stay open without a request. Default: `20s`. */
    readonly httpIdleTimeout?: number | string | undefined;
    /** How long a monitoring client may read nothing of a response. Default: `10s`. */
    readonly monitorWriteDeadline?: number | string | undefined;
    /** Time for a PROXY protocol header. The authentication timeout runs meanwhile. Default: `5s`. */
    readonly proxyHeaderTimeout?: number | string | undefined;
    /** Key updates and session tickets that a TLS peer may send per second. Default: `64`. */
    readonly tlsRecords?: number | undefined;
    /** Imports and mappings that a message may pass in a row. Default: `32`. */
    readonly importDepth?: number | undefined;
    /**
     * Maximum subject length after a mapping or import. A longer subject may still grow by a quarter
     * of this. A reload does not affect cached results. Default: `16384`.
     */
    readonly renamedSubject?: number | string | undefined;
    /**
     * Finished requests through service imports that are remembered, in all accounts. Default:
     * `16384`.
     */
    readonly endedRequests?: number | undefined;
    /** Responses to a finished request that still reach the exporting account. Default: `16`. */
    readonly lateAnswers?: number | undefined;
    /** Subjects logged per hour as blocked by the rules of one leaf link. Default: `64`. */
    readonly loggedRefusals?: number | undefined;
    /**
     * Maximum JSON nesting in CONNECT, INFO and system requests. It can only be lowered. Default:
     * `1000`.
     */
    readonly jsonLevels?: number | undefined;
    /**
     * Maximum length of a queue group name or a subscription id, in bytes. It can only be lowered.
     * Default: `16383`.
     */
    readonly queueNameLength?: number | undefined;
    /** Maximum number of headers in a traced message. Default: `1024`. */
    readonly tracedHeaders?: number | undefined;
    /**
     * JSON values in one JetStream request, such as filters. An object counts as three more. Default:
     * `350000`.
     */
    readonly requestValues?: number | undefined;
    /**
     * Subjects, sources and source transforms of one stream together. It can only be lowered.
     * Default: `1048576`.
     */
    readonly streamInputs?: number | undefined;
    /**
     * Waiting pull requests of one consumer, even if its `max_waiting` is higher. It can only be
     * lowered. Default: `1048576`.
     */
    readonly waitingPulls?: number | undefined;
    /** Maximum length of a `Nats-Schedule` header. It can only be lowered. Default: `65536`. */
    readonly schedulePattern?: number | string | undefined;
    /**
     * Size of the stream's state or of one consumer in a backup, without the lists of deleted and
     * unacknowledged messages. Default: `8388608`.
     */
    readonly backupEntry?: number | string | undefined;
    /**
     * Memory for the subscriptions that monitoring keeps of closing connections. Default: `8388608`.
     */
    readonly endingSubscriptions?: number | string | undefined;
}
interface AuthCalloutInput {
    /** The public account key that signs the service's responses. Required. */
    readonly issuer?: string | undefined;
    /** The account in which the service runs. Default: `$G`. */
    readonly account?: string | undefined;
    /** Another name for `account`. */
    readonly acc?: string | undefined;
    /** Users that bypass the callout, such as the service's own user and administrators. Required. */
    readonly authUsers?: string | readonly string[] | undefined;
    /** Another name for `authUsers`. */
    readonly users?: string | readonly string[] | undefined;
    /** The service's public curve key. If set, requests are encrypted. */
    readonly xkey?: string | null | undefined;
    /** Another name for `xkey`. */
    readonly key?: string | null | undefined;
    /** If set, only users of these accounts and unknown users go through the callout. */
    readonly allowedAccounts?: string | readonly string[] | undefined;
}
interface UserInput {
    /** The user name. With `verify_and_map`, a certificate's e-mail address, DNS name or subject. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** The user's public nkey, instead of a name and password. */
    readonly nkey?: string | undefined;
    /** The subjects that the user may publish and subscribe to. */
    readonly permissions?: PermissionsInput | null | undefined;
    /** The subjects that the user may publish and subscribe to. */
    readonly permission?: PermissionsInput | null | undefined;
    /** Another name for `permissions`. */
    readonly authorization?: PermissionsInput | null | undefined;
    /** The connection types that the user may use. An empty list allows all. */
    readonly allowedConnectionTypes?: readonly ("STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS" | "IN_PROCESS")[] | undefined;
    /** Another name for `allowedConnectionTypes`. */
    readonly connectionTypes?: readonly ("STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS" | "IN_PROCESS")[] | undefined;
    /** Another name for `allowedConnectionTypes`. */
    readonly clients?: readonly ("STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS" | "IN_PROCESS")[] | undefined;
    /** Require the user to connect through a trusted proxy. Default: `false`. */
    readonly proxyRequired?: boolean | undefined;
}
interface LimitsInput {
    /** Maximum client connections of the account. -1 means no limit. Default: `-1`. */
    readonly maxConnections?: number | undefined;
    /** Another name for `maxConnections`. */
    readonly maxConn?: number | undefined;
    /** Maximum subscriptions of the account. -1 means no limit. Default: `-1`. */
    readonly maxSubscriptions?: number | undefined;
    /** Another name for `maxSubscriptions`. */
    readonly maxSubs?: number | undefined;
    /** Maximum message size. -1 means no limit. Default: `-1`. */
    readonly maxPayload?: number | undefined;
    /** Another name for `maxPayload`. */
    readonly maxPay?: number | undefined;
    /** Maximum leaf links of the account. -1 means no limit. Default: `-1`. */
    readonly maxLeafnodes?: number | undefined;
    /** Another name for `maxLeafnodes`. */
    readonly maxLeafs?: number | undefined;
}
interface AccountJetstreamInput {
    /** Total size of memory streams; -1 is unlimited. Default: `-1`. */
    readonly maxMemory?: number | undefined;
    /** Another name for `maxMemory`. */
    readonly maxMem?: number | undefined;
    /** Another name for `maxMemory`. */
    readonly mem?: number | undefined;
    /** Another name for `maxMemory`. */
    readonly memory?: number | undefined;
    /** Total size of file streams; -1 is unlimited. Default: `-1`. */
    readonly maxStore?: number | undefined;
    /** Another name for `maxStore`. */
    readonly maxFile?: number | undefined;
    /** Another name for `maxStore`. */
    readonly maxDisk?: number | undefined;
    /** Another name for `maxStore`. */
    readonly store?: number | undefined;
    /** Another name for `maxStore`. */
    readonly disk?: number | undefined;
    /** Streams; -1 is unlimited. Default: `-1`. */
    readonly maxStreams?: number | undefined;
    /** Another name for `maxStreams`. */
    readonly streams?: number | undefined;
    /** Consumers per stream; -1 is unlimited. Default: `-1`. */
    readonly maxConsumers?: number | undefined;
    /** Another name for `maxConsumers`. */
    readonly consumers?: number | undefined;
    /** Largest `max_ack_pending` of a consumer; -1 is unlimited. Default: `-1`. */
    readonly maxAckPending?: number | undefined;
    /** Largest `max_bytes` of a memory stream; -1 is unlimited. Default: `-1`. */
    readonly memoryMaxStreamBytes?: number | undefined;
    /** Another name for `memoryMaxStreamBytes`. */
    readonly memMaxStreamBytes?: number | undefined;
    /** Largest `max_bytes` of a file stream; -1 is unlimited. Default: `-1`. */
    readonly storeMaxStreamBytes?: number | undefined;
    /** Another name for `storeMaxStreamBytes`. */
    readonly diskMaxStreamBytes?: number | undefined;
    /** Every stream must set `max_bytes`. Default: `false`. */
    readonly maxBytesRequired?: boolean | undefined;
    /** Another name for `maxBytesRequired`. */
    readonly maxStreamBytes?: boolean | undefined;
    /** Another name for `maxBytesRequired`. */
    readonly maxBytes?: boolean | undefined;
    /** Has no effect: only JetStream clusters use it. */
    readonly clusterTraffic?: string | undefined;
}
interface LeafnodesAuthorizationInput {
    /** The user name, if there is only a single user. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The single user's password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** The public nkey, if there is only a single user. */
    readonly nkey?: string | null | undefined;
    /**
     * The account for the single user, the nkey, or links that need no authentication. Default: `$G`.
     */
    readonly account?: string | undefined;
    /**
     * Time for a leaf node to authenticate. Defaults to 2 s, or with TLS to the TLS timeout plus 1 s.
     */
    readonly timeout?: number | string | null | undefined;
    /** Several users, each bound to an account. */
    readonly users?: readonly LeafnodesUserInput[] | undefined;
    /** Accept only leaf nodes that connect through a trusted proxy. Default: `false`. */
    readonly proxyRequired?: boolean | undefined;
}
interface RemoteOptionsInput {
    /**
     * The token, or a function that returns it before each connection attempt. Not available in
     * configuration files.
     */
    readonly token?: string | SecretFunction | undefined;
    /** The user name. Requires `password`. Not available in configuration files. */
    readonly user?: string | undefined;
    /**
     * The password, or a function that returns it before each connection attempt. Not available in
     * configuration files.
     */
    readonly password?: string | SecretFunction | undefined;
    /** The remote's `nats-leaf`, `tls`, `ws` or `wss` URLs, which are tried in random order. */
    readonly urls?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
    /** The remote's `nats-leaf`, `tls`, `ws` or `wss` URLs, which are tried in random order. */
    readonly url?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
    /** The local account that the link binds to. Default: `$G`. */
    readonly account?: string | undefined;
    /** Another name for `account`. */
    readonly local?: string | undefined;
    /**
     * The path of a `.creds` file. `~` and `$NAME` are expanded. A program may give a function that
     * returns the file's text or path.
     */
    readonly credentials?: string | SecretFunction | null | undefined;
    /** Another name for `credentials`. */
    readonly creds?: string | SecretFunction | null | undefined;
    /** The seed of a user nkey. Excludes `credentials`. */
    readonly nkey?: string | null | undefined;
    /** Another name for `nkey`. */
    readonly seed?: string | null | undefined;
    /** TLS settings for the connection to the remote. */
    readonly tls?: TlsInput | null | undefined;
    /** Act as the hub of this link, although this server opens the connection. Default: `false`. */
    readonly hub?: boolean | undefined;
    /** Subjects that this server does not receive over the link. */
    readonly denyImports?: string | readonly string[] | undefined;
    /** Subjects that this server does not receive over the link. */
    readonly denyImport?: string | readonly string[] | undefined;
    /** Subjects that this server does not send over the link. */
    readonly denyExports?: string | readonly string[] | undefined;
    /** Subjects that this server does not send over the link. */
    readonly denyExport?: string | readonly string[] | undefined;
    /** If set, this server receives only these subjects over the link. Only Frond. */
    readonly allowImports?: string | readonly string[] | null | undefined;
    /** If set, this server receives only these subjects over the link. Only Frond. */
    readonly allowImport?: string | readonly string[] | null | undefined;
    /** If set, this server sends only these subjects over the link. Only Frond. */
    readonly allowExports?: string | readonly string[] | null | undefined;
    /** If set, this server sends only these subjects over the link. Only Frond. */
    readonly allowExport?: string | readonly string[] | null | undefined;
    /** Try the URLs in the order listed. Default: `false`. */
    readonly noRandomize?: boolean | undefined;
    /** Another name for `noRandomize`. */
    readonly dontRandomize?: boolean | undefined;
    /** Offer per-message compression on WebSocket links. Default: `false`. */
    readonly wsCompression?: boolean | undefined;
    /** Another name for `wsCompression`. */
    readonly wsCompress?: boolean | undefined;
    /** Another name for `wsCompression`. */
    readonly websocketCompress?: boolean | undefined;
    /** Another name for `wsCompression`. */
    readonly websocketCompression?: boolean | undefined;
    /** Ask the remote to accept unmasked WebSocket frames. Default: `false`. */
    readonly wsNoMasking?: boolean | undefined;
    /** Another name for `wsNoMasking`. */
    readonly websocketNoMasking?: boolean | undefined;
    /** Has no effect: only JetStream clusters use it. */
    readonly jetstreamClusterMigrate?: boolean | MigrateInput | null | undefined;
    /** Another name for `jetstreamClusterMigrate`. */
    readonly jsClusterMigrate?: boolean | MigrateInput | null | undefined;
    /**
     * Do not forward other leaf nodes' subscriptions and messages to this remote. Default: `false`.
     */
    readonly isolateLeafnodeInterest?: boolean | undefined;
    /** Another name for `isolateLeafnodeInterest`. */
    readonly isolate?: boolean | undefined;
    /**
     * Ask the remote not to forward other leaf nodes' subscriptions and messages to this server.
     * Default: `false`.
     */
    readonly requestIsolation?: boolean | undefined;
    /** Compression of this link. A reload that changes it reconnects the link. Default: `s2_auto`. */
    readonly compression?: boolean | string | CompressionInput | undefined;
    /**
     * Timeout for the remote's first INFO. If it is not set, the timeout is 1 s, and a slow line gets
     * more time.
     */
    readonly firstInfoTimeout?: number | string | null | undefined;
    /** Timeout for connecting. Defaults to the value in `leafnodes`. */
    readonly dialTimeout?: number | string | null | undefined;
    /** Do not connect to this remote. Default: `false`. */
    readonly disabled?: boolean | undefined;
    /** An HTTP proxy for this remote, with any kind of URL. */
    readonly proxy?: ProxyInput | null | undefined;
    /**
     * `true` also sends a token as the user name, which a `nats-server` hub logs if it refuses the
     * login. `false` never does. If it is not set, only a Frond hub gets both. Only Frond.
     */
    readonly tokenAsUser?: boolean | null | undefined;
    /**
     * Use only the configured URLs, and ignore those that the remote advertises. Default: `false`.
     */
    readonly ignoreDiscoveredServers?: boolean | undefined;
    /** `/healthz?links=1` fails while this link is down. Only Frond. Default: `false`. */
    readonly required?: boolean | undefined;
    /**
     * The maximum delay between connection attempts. The delay doubles up to this value. If it is not
     * set, the cause of the failure decides: at most 12 s, unless the hub keeps refusing the login.
     * Only Frond.
     */
    readonly reconnectMax?: number | string | null | undefined;
    /** Subjects whose messages overtake all others that wait for the remote. Only Frond. */
    readonly urgent?: string | readonly string[] | undefined;
    /**
     * How long messages for the remote are collected, to be compressed together. If it is not set, a
     * busy spool's messages for a stream wait up to 20 ms. Only Frond.
     */
    readonly linger?: number | string | null | undefined;
    /**
     * Bytes per second sent to the remote, after compression. 0 means no limit. Only Frond. Default:
     * `0`.
     */
    readonly maxBandwidth?: number | string | undefined;
    /** Maximum output buffered for this link. Defaults to the value in `leafnodes`. Only Frond. */
    readonly maxPending?: number | string | null | undefined;
    /**
     * What to do when this link's buffer is full. Defaults to the value in `leafnodes`. Only Frond.
     */
    readonly pendingPolicy?: "drop" | "pause" | "close" | null | undefined;
    /**
     * The backlog time above which this link counts as slow. Defaults to the value in `leafnodes`.
     * Only Frond.
     */
    readonly maxLag?: number | string | null | undefined;
    /**
     * Stores messages on some subjects until the remote has them, also while the link is down. Only
     * Frond.
     */
    readonly spool?: LeafnodesSpoolInput | null | undefined;
    /**
     * Makes this server a device of a fleet: it takes its commands from the hub's JetStream, and
     * reports its status there. Only Frond.
     */
    readonly fleet?: boolean | LeafnodesFleetInput | null | undefined;
    /**
     * A function that keeps, drops or changes each message on the link. Not available in
     * configuration files.
     */
    readonly filter?: LinkFilter | null | undefined;
}
interface LeafnodesSpoolsInput {
    /**
     * The user name, public nkey or JWT name of the leaf node's login. `"*"` makes the entry a
     * template, which gives each login a spool of its own.
     */
    readonly user?: string | null | undefined;
    /** The leaf node's `server_name`. */
    readonly name?: string | null | undefined;
    /**
     * The account that the leaf node binds to. Defaults to that of `user`, or else to the default
     * account of leaf nodes. A template defaults to all accounts except the system account.
     */
    readonly account?: string | null | undefined;
    /**
     * The subjects to store and forward. `{{name()}}` stands for the name of the login. May be
     * omitted if the entry only sets `urgent`, `linger` or `max_bandwidth`; it then stores nothing.
     */
    readonly subjects?: string | readonly string[] | undefined;
    /** Where the messages are kept. Default: `file`. */
    readonly store?: "file" | "memory" | undefined;
    /**
     * The directory, which several spools may share. Defaults to `spool` in `store_dir`, or in the
     * working directory.
     */
    readonly dir?: string | null | undefined;
    /** Maximum stored size. 0 means no limit. Default: `1073741824`. */
    readonly maxBytes?: number | string | undefined;
    /** Maximum number of stored messages. 0 means no limit. Default: `0`. */
    readonly maxMsgs?: number | undefined;
    /** Older messages are discarded. 0 means no limit. Default: `24h0m0s`. */
    readonly maxAge?: number | string | undefined;
    /**
     * Which messages a full spool discards. `auto` evicts the oldest, but refuses an acknowledged
     * publish or a message of another spool. Default: `auto`.
     */
    readonly discard?: "auto" | "old" | "new" | undefined;
    /**
     * `auto` [syncs](docs/server/storage.md#durability) before a flush returns or a message is
     * acknowledged. A duration syncs only that often, and `always` after each write. Default: `auto`.
     */
    readonly sync?: number | string | undefined;
    /**
     * How long confirmed messages stay on the disk, so that they can be [sent
     * again](docs/links/spool-reference.md#sending-messages-again). They take at most a tenth of
     * `max_bytes`. Default: `0s`.
     */
    readonly keepDelivered?: number | string | undefined;
    /** Messages per second at which a backlog is sent. 0 means no limit. Default: `0`. */
    readonly rate?: number | undefined;
    /**
     * How long a message waits for a subscriber at the other end while the link is up. Default:
     * `keep`.
     */
    readonly noInterest?: number | string | undefined;
    /** Also spool messages that have a reply subject. Default: `false`. */
    readonly requests?: boolean | undefined;
    /**
     * Answer a local client's JetStream publish once the spool has stored the message, whether the
     * link is up or down. Default: `false`.
     */
    readonly acknowledge?: boolean | undefined;
    /**
     * What removes a message: a stream's acknowledgement, the hub's `PONG`, or with `auto` the
     * acknowledgement where a stream is known to store the subject. Default: `auto`.
     */
    readonly confirm?: "auto" | "stream" | "hub" | undefined;
    /**
     * Sends each message with the time of its publish: in the header `Frond-Time`, or in a JSON
     * payload. Default: `off`.
     */
    readonly timestamp?: "header" | "json" | "off" | undefined;
    /** The JSON member in which `timestamp: json` sends the time. Default: `time`. */
    readonly timeKey?: string | undefined;
    /**
     * Send a backlog as one long batch, in which each acknowledgement confirms up to 500 messages.
     * The stream needs `--allow-fast`. Default: `false`.
     */
    readonly batch?: boolean | undefined;
    /** Spooled subjects of which only the newest message waits. */
    readonly latest?: string | readonly string[] | undefined;
    /**
     * Maximum stored size of all spools of a template together. Defaults to 10 GB, or to 1 GB with
     * `store: memory`. 0 means no limit.
     */
    readonly maxTotalBytes?: number | string | undefined;
    /** Maximum number of spools that a template makes. Defaults to 50,000. 0 means no limit. */
    readonly maxDevices?: number | undefined;
    /** Replaces the value in `leafnodes` for this leaf node. */
    readonly urgent?: string | readonly string[] | null | undefined;
    /** Replaces the value in `leafnodes` for this leaf node. */
    readonly linger?: number | string | null | undefined;
    /** Replaces the value in `leafnodes` for this leaf node. */
    readonly maxBandwidth?: number | string | null | undefined;
}
interface WebSocketAuthorizationInput {
    /** The user name, if there is only a single user. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The single user's password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** A shared secret that clients send instead of a user name. */
    readonly token?: string | undefined;
    /** Time for a WebSocket client to authenticate. */
    readonly timeout?: number | null | undefined;
}
interface ClusterTlsInput {
    /** The certificate file, in PEM format. */
    readonly certFile?: string | null | undefined;
    /** The certificate's private key file, in PEM format. */
    readonly keyFile?: string | null | undefined;
    /** A PEM file with the certificate authorities that verify peers' certificates. */
    readonly caFile?: string | null | undefined;
    /** Several certificates, selected by the requested server name (SNI). Excludes `cert_file`. */
    readonly certs?: readonly CertificateInput[] | undefined;
    /** Another name for `certs`. */
    readonly certificates?: readonly CertificateInput[] | undefined;
    /**
     * Require a valid client certificate. With `optional`, a client may also send none. Default:
     * `false`.
     */
    readonly verify?: boolean | "optional" | undefined;
    /** Like `verify`, and also identify the user by the client certificate. Default: `false`. */
    readonly verifyAndMap?: boolean | undefined;
    /**
     * Require the peer's certificate to name a configured route host. Only valid in `cluster`.
     * Default: `false`.
     */
    readonly verifyCertAndCheckKnownUrls?: boolean | undefined;
    /** Skip certificate verification on outgoing connections. Default: `false`. */
    readonly insecure?: boolean | undefined;
    /** Timeout for the TLS handshake. Defaults to 2 s, and to 10 s in `websocket` and `mqtt`. */
    readonly timeout?: number | string | null | undefined;
    /**
     * IANA names of the cipher suites to offer. The default is the secure suites, as in nats-server.
     */
    readonly cipherSuites?: readonly string[] | undefined;
    /**
     * Allow [weak cipher suites](docs/server/security.md#cipher-suites), which old devices may need.
     * Default: `false`.
     */
    readonly allowInsecureCipherSuites?: boolean | undefined;
    /** Curves for the key exchange, in order of preference. */
    readonly curvePreferences?: readonly string[] | undefined;
    /** Minimum TLS version. Defaults to 1.2. */
    readonly minVersion?: "1.2" | "1.3" | null | undefined;
    /** Maximum new TLS handshakes per second. 0 means no limit. Default: `0`. */
    readonly connectionRateLimit?: number | undefined;
    /** Accept only peers whose public key has one of these SHA-256 hashes. */
    readonly pinnedCerts?: readonly string[] | undefined;
    /**
     * Start the TLS handshake before sending INFO. With a duration (`auto` is 50 ms), send INFO first
     * to a client that has not started it by then.
     */
    readonly handshakeFirst?: boolean | string | undefined;
    /** Another name for `handshakeFirst`. */
    readonly first?: boolean | string | undefined;
    /** Another name for `handshakeFirst`. */
    readonly immediate?: boolean | string | undefined;
}
interface RemoteGatewayInput {
    /** One more URL of that cluster. */
    readonly url?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
    /** The name of the other cluster. */
    readonly name?: string | undefined;
    /** Gateway URLs of its servers. One is enough, as the others are discovered. */
    readonly urls?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
    /** TLS settings for connections to it, in place of those of the `gateway` block. */
    readonly tls?: ClusterTlsInput | null | undefined;
}
interface JetstreamLimitsInput {
    /** Largest `max_ack_pending` of a consumer; 0 is unlimited. Default: `0`. */
    readonly maxAckPending?: number | undefined;
    /** Has no effect: only JetStream clusters use it. Default: `0`. */
    readonly maxHaAssets?: number | undefined;
    /** Largest batch of a pull request; 0 is unlimited. Default: `0`. */
    readonly maxRequestBatch?: number | undefined;
    /** Longest `duplicate_window`; 0 is unlimited. Default: `0s`. */
    readonly duplicateWindow?: number | string | undefined;
    /**
     * Consumers per stream when neither stream nor account sets a limit; -1 is unlimited. Default:
     * `1000`.
     */
    readonly defaultMaxConsumers?: number | undefined;
    /** Limits of atomic and fast batches. */
    readonly batch?: JetstreamLimitsBatchInput | undefined;
}
interface JetstreamStreamsInput {
    /** Letters, digits, `-` and `_`. Required. */
    readonly name?: string | undefined;
    /** The account, or its public key in operator mode. Default: `$G`. */
    readonly account?: string | undefined;
    /** Where the messages are kept. Cannot change. Default: `file`. */
    readonly storage?: "file" | "memory" | undefined;
    /** Maximum stored size. 0 means no limit. Default: `0`. */
    readonly maxBytes?: number | string | undefined;
    /** The origin to copy. Cannot change. */
    readonly mirror?: JetstreamMirrorInput | null | undefined;
    /** The subjects to store. Required without `sources` or `mirror`. */
    readonly subjects?: string | readonly string[] | undefined;
    /** The streams to copy into this one. */
    readonly sources?: readonly JetstreamStreamsSourcesInput[] | undefined;
    /**
     * How long a `Nats-Msg-Id` is remembered. 0 leaves it as it is, or at the API's default. Default:
     * `0s`.
     */
    readonly duplicateWindow?: number | string | undefined;
    /** A `workqueue` removes each acknowledged message. Cannot change. Default: `limits`. */
    readonly retention?: "limits" | "workqueue" | undefined;
    /** Which messages a full stream discards. Default: `old`. */
    readonly discard?: "old" | "new" | undefined;
    /** Older messages are removed. 0 means no limit. Default: `0s`. */
    readonly maxAge?: number | string | undefined;
    /** Maximum number of messages. 0 means no limit. Default: `0`. */
    readonly maxMsgs?: number | undefined;
    /** The same for each subject. Default: `0`. */
    readonly maxMsgsPerSubject?: number | undefined;
    /**
     * Repeats each limit to which an existing one may be
     * [lowered](docs/server/declared-streams.md#lowering-a-limit).
     */
    readonly acceptLoss?: JetstreamStreamsAcceptLossInput | undefined;
}
interface JetstreamBucketsInput {
    /** Letters, digits, `-` and `_`. Required. */
    readonly name?: string | undefined;
    /** The account, or its public key in operator mode. Default: `$G`. */
    readonly account?: string | undefined;
    /** Where the messages are kept. Cannot change. Default: `file`. */
    readonly storage?: "file" | "memory" | undefined;
    /** Maximum stored size. 0 means no limit. Default: `0`. */
    readonly maxBytes?: number | string | undefined;
    /** The origin to copy. Cannot change. */
    readonly mirror?: JetstreamMirrorInput | null | undefined;
    /** The number of values that are kept of each key, up to 64. Default: `1`. */
    readonly history?: number | undefined;
    /** Older values are removed. 0 means no limit. Default: `0s`. */
    readonly ttl?: number | string | undefined;
    /**
     * Repeats each limit to which an existing one may be
     * [lowered](docs/server/declared-streams.md#lowering-a-limit).
     */
    readonly acceptLoss?: JetstreamBucketsAcceptLossInput | undefined;
}
interface MqttListenersInput {
    /** The address, as `host:port`. Both parts are required. */
    readonly listen?: string | undefined;
    /** TLS settings of this port. Without them, it has no TLS. */
    readonly tls?: TlsInput | null | undefined;
    /**
     * Treat a client without a password as the first port does, instead of refusing it. Default:
     * `false`.
     */
    readonly allowAnonymous?: boolean | undefined;
}
interface MqttAuthorizationInput {
    /** The user name, if there is only a single user. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The single user's password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** A shared secret that clients send instead of a user name. */
    readonly token?: string | undefined;
    /** Time for an MQTT client to authenticate. */
    readonly timeout?: number | null | undefined;
}
interface LeafnodesUserInput {
    /** The user name. */
    readonly user?: string | undefined;
    /** Another name for `user`. */
    readonly username?: string | undefined;
    /** The password, as plain text or a bcrypt hash. */
    readonly password?: string | undefined;
    /** Another name for `password`. */
    readonly pass?: string | undefined;
    /** The account that the link binds to. Default: `$G`. */
    readonly account?: string | undefined;
    /** Require the user to connect through a trusted proxy. Default: `false`. */
    readonly proxyRequired?: boolean | undefined;
}
interface ProxyInput {
    /** The proxy's `http://` or `https://` URL. */
    readonly url?: string | undefined;
    /** The user name for the proxy. Requires `password`. */
    readonly username?: string | undefined;
    /** The password for the proxy. Requires `username`. */
    readonly password?: string | undefined;
    /** Timeout for connecting through the proxy. Default: `0s`. */
    readonly timeout?: number | string | undefined;
    /** TLS settings for the connection to an `https` proxy. */
    readonly tls?: TlsInput | null | undefined;
}
interface LeafnodesSpoolInput {
    /**
     * The subjects to store and forward. Only a site may omit them, to set the limits for the
     * messages of other spools.
     */
    readonly subjects?: string | readonly string[] | undefined;
    /** Where the messages are kept. Default: `file`. */
    readonly store?: "file" | "memory" | undefined;
    /**
     * The directory, which several spools may share. Defaults to `spool` in `store_dir`, or in the
     * working directory.
     */
    readonly dir?: string | null | undefined;
    /** Maximum stored size. 0 means no limit. Default: `1073741824`. */
    readonly maxBytes?: number | string | undefined;
    /** Maximum number of stored messages. 0 means no limit. Default: `0`. */
    readonly maxMsgs?: number | undefined;
    /** Older messages are discarded. 0 means no limit. Default: `0s`. */
    readonly maxAge?: number | string | undefined;
    /**
     * Which messages a full spool discards. `auto` evicts the oldest, but refuses an acknowledged
     * publish or a message of another spool. Default: `auto`.
     */
    readonly discard?: "auto" | "old" | "new" | undefined;
    /**
     * `auto` [syncs](docs/server/storage.md#durability) before a flush returns or a message is
     * acknowledged. A duration syncs only that often, and `always` after each write. Default: `auto`.
     */
    readonly sync?: number | string | undefined;
    /**
     * How long confirmed messages stay on the disk, so that they can be [sent
     * again](docs/links/spool-reference.md#sending-messages-again). They take at most a tenth of
     * `max_bytes`. Default: `0s`.
     */
    readonly keepDelivered?: number | string | undefined;
    /** Messages per second at which a backlog is sent. 0 means no limit. Default: `0`. */
    readonly rate?: number | undefined;
    /**
     * How long a message waits for a subscriber at the other end while the link is up. Default:
     * `keep`.
     */
    readonly noInterest?: number | string | undefined;
    /** Also spool messages that have a reply subject. Default: `false`. */
    readonly requests?: boolean | undefined;
    /**
     * Answer a local client's JetStream publish once the spool has stored the message, whether the
     * link is up or down. Default: `false`.
     */
    readonly acknowledge?: boolean | undefined;
    /**
     * What removes a message: a stream's acknowledgement, the hub's `PONG`, or with `auto` the
     * acknowledgement where a stream is known to store the subject. Default: `auto`.
     */
    readonly confirm?: "auto" | "stream" | "hub" | undefined;
    /**
     * Sends each message with the time of its publish: in the header `Frond-Time`, or in a JSON
     * payload. Default: `off`.
     */
    readonly timestamp?: "header" | "json" | "off" | undefined;
    /** The JSON member in which `timestamp: json` sends the time. Default: `time`. */
    readonly timeKey?: string | undefined;
    /**
     * Send a backlog as one long batch, in which each acknowledgement confirms up to 500 messages.
     * The stream needs `--allow-fast`. Default: `false`.
     */
    readonly batch?: boolean | undefined;
    /** Spooled subjects of which only the newest message waits. */
    readonly latest?: string | readonly string[] | undefined;
    /**
     * The hub gets each message below this subject. `{{name()}}` stands for the device's name with
     * `fleet`, or else for `server_name`.
     */
    readonly prefix?: string | undefined;
}
interface LeafnodesFleetInput {
    /**
     * The device's name. Defaults to the name in its JWT, its user name or its public nkey, or else
     * to `server_name`.
     */
    readonly name?: string | null | undefined;
    /** The subjects of the device's commands. `{{name()}}` stands for its name. */
    readonly subjects?: string | readonly string[] | undefined;
    /** Where commands wait for their subscriber. Default: `file`. */
    readonly store?: "file" | "memory" | undefined;
    /**
     * The directory, which several devices may share. Defaults to `fleet` in `store_dir`, or in the
     * working directory.
     */
    readonly dir?: string | null | undefined;
    /**
     * While the waiting commands and results have this size, further commands stay at the hub. 0
     * means no limit. Default: `67108864`.
     */
    readonly maxBytes?: number | string | undefined;
    /** Delivers `commands.NAME.lamp.set` to local programs as `lamp.set`. Default: `false`. */
    readonly stripPrefix?: boolean | undefined;
    /** Discards and counts commands that are not requests. Default: `false`. */
    readonly requestsOnly?: boolean | undefined;
    /**
     * The public keys that may replace the file with this option, by a signed `frond.config` request.
     * Only `frond-server` supports it.
     */
    readonly configKeys?: string | readonly string[] | undefined;
}
interface JetstreamLimitsBatchInput {
    /** Open batches of each kind per stream; 0 means 50 atomic and 50,000 fast ones. Default: `0`. */
    readonly maxInflightPerStream?: number | undefined;
    /**
     * Open batches of each kind per server; 0 means 1000 atomic and 50,000 fast ones. Default: `0`.
     */
    readonly maxInflightTotal?: number | undefined;
    /** Messages per atomic batch; 0 means 1000. Default: `0`. */
    readonly maxMsgs?: number | undefined;
    /**
     * Idle time after which a batch is abandoned; 0 means 10s. Without a limit on open batches, a
     * spool's batch that begins alone on its link gets 1m. Default: `0s`.
     */
    readonly timeout?: number | string | undefined;
}
interface JetstreamMirrorInput {
    /** The stream or bucket to copy. Required. */
    readonly name?: string | undefined;
    /** The JetStream domain that has it. Required. */
    readonly domain?: string | undefined;
}
interface JetstreamStreamsSourcesInput {
    /** The stream to copy. Required. */
    readonly name?: string | undefined;
    /** The JetStream domain that has it. Required. */
    readonly domain?: string | undefined;
}
interface JetstreamStreamsAcceptLossInput {
    /** Must equal the entry's own value. */
    readonly maxAge?: number | string | undefined;
    /** Must equal the entry's own value. */
    readonly maxBytes?: number | string | undefined;
    /** Must equal the entry's own value. */
    readonly maxMsgs?: number | undefined;
    /** Must equal the entry's own value. */
    readonly maxMsgsPerSubject?: number | undefined;
    /** Must equal the entry's own value. */
    readonly discard?: "old" | "new" | undefined;
}
interface JetstreamBucketsAcceptLossInput {
    /** Must equal the entry's own value. */
    readonly history?: number | undefined;
    /** Must equal the entry's own value. */
    readonly ttl?: number | string | undefined;
    /** Must equal the entry's own value. */
    readonly maxBytes?: number | string | undefined;
}
interface MappingInput {
    readonly destination?: string | undefined;
    readonly weight?: number | string | undefined;
    readonly cluster?: string | undefined;
}
interface ResolverInput {
    readonly type?: string | undefined;
    readonly dir?: string | undefined;
    readonly allowDelete?: boolean | undefined;
    readonly hardDelete?: boolean | undefined;
    readonly interval?: number | string | undefined;
    readonly limit?: number | undefined;
    readonly ttl?: number | string | undefined;
    readonly timeout?: number | string | undefined;
}
interface PermissionsInput {
    readonly publish?: string | readonly string[] | SubjectRulesInput | undefined;
    readonly subscribe?: string | readonly string[] | SubjectRulesInput | undefined;
    readonly allowResponses?: boolean | ResponsesInput | undefined;
}
interface ExportInput {
    readonly stream?: string | undefined;
    readonly service?: string | undefined;
    readonly accounts?: readonly string[] | undefined;
    readonly accountTokenPosition?: number | undefined;
    readonly responseType?: string | undefined;
    readonly responseThreshold?: number | string | undefined;
    readonly latency?: string | LatencyInput | undefined;
    readonly allowTrace?: boolean | undefined;
}
interface ImportInput {
    readonly stream?: ImportSourceInput | undefined;
    readonly service?: ImportSourceInput | undefined;
    readonly prefix?: string | undefined;
    readonly to?: string | undefined;
    readonly share?: boolean | undefined;
    readonly allowTrace?: boolean | undefined;
}
interface MsgTraceInput {
    readonly dest?: string | undefined;
    readonly sampling?: number | string | undefined;
}
interface CertificateInput {
    readonly certFile?: string | undefined;
    readonly keyFile?: string | undefined;
}
interface TrustedProxyInput {
    readonly key?: string | undefined;
}
interface CompressionInput {
    readonly mode?: string | undefined;
    readonly rttThresholds?: readonly (number | string)[] | undefined;
}
interface RoutePermissionsInput {
    readonly import?: string | readonly string[] | SubjectRulesInput | undefined;
    readonly export?: string | readonly string[] | SubjectRulesInput | undefined;
}
interface MigrateInput {
    readonly leaderMigrateDelay?: number | string | undefined;
}
interface SubjectRulesInput {
    readonly allow?: string | readonly string[] | undefined;
    readonly deny?: string | readonly string[] | undefined;
}
interface ResponsesInput {
    readonly max?: number | undefined;
    readonly expires?: number | string | undefined;
}
interface LatencyInput {
    readonly subject?: string | undefined;
    readonly sampling?: number | string | undefined;
}
interface ImportSourceInput {
    readonly account?: string | undefined;
    readonly subject?: string | undefined;
}

type DiscardReason = "maxBytes" | "maxMsgs" | "maxAge" | "noInterest";
/** Messages that a spool has removed without a confirmation. Old entries with the same reason are merged. */
interface SpoolLoss {
    readonly reason: "maxBytes" | "maxMsgs" | "maxAge" | "noInterest" | "damaged" | "purged";
    readonly count: number;
    /** Both are null for messages that the spool could not store. */
    readonly firstSeq: number | null;
    readonly lastSeq: number | null;
    /** When the first and the last one were published, or null if that is not known. */
    readonly from: Date | null;
    readonly to: Date | null;
}
/** A spool at one moment. Counters start at 0 when the spool is opened. */
interface SpoolState {
    /** Stored messages, including those in flight. */
    readonly msgs: number;
    /** The size of the stored messages. */
    readonly bytes: number;
    /** In milliseconds; 0 if the spool is empty. */
    readonly oldestAge: number;
    /** Messages that were sent and are not acknowledged yet. */
    readonly inFlight: number;
    /** Messages that were sent again after a link was lost. */
    readonly resent: number;
    /** The number of discarded messages, by reason. */
    readonly discarded: Readonly<Record<DiscardReason, number>>;
    /** Messages on `latest` subjects that a newer one replaced. They are not in `discarded`. */
    readonly replaced: number;
    /**
     * The other messages that left without a confirmation: the remote's filter dropped them, their
     * queue group got them elsewhere, they were MQTT copies that nobody needed, or they were purged.
     */
    readonly removed: Readonly<Record<"filtered" | "served" | "unneeded" | "purged", number>>;
    /** Why streams cannot acknowledge messages on this link, and what to change; or "". */
    readonly warning: string;
    /** How often a stream refused a message or did not answer. The message is kept. */
    readonly refused: number;
    /** Why the other end does not take a stored message now, or "". */
    readonly refusal: string;
    /** The messages that a stream has acknowledged, and those that only the hub has confirmed. */
    readonly confirmed: Readonly<Record<"stream" | "hub", number>>;
    /** With `batch`: the messages that batches have confirmed on the current link, and why others go one by one, or "". */
    readonly batches?: {
        readonly confirmed: number;
        readonly problem: string;
    };
    /** The bytes of lookups, probes and messages that were sent again, before compression. */
    readonly overheadBytes: number;
    /** Messages that were lost to damaged files. */
    readonly damaged: number;
    /** Like `discarded` and `damaged`, but since the spool's folder was created. */
    readonly lost: Readonly<Record<DiscardReason | "damaged", number>>;
    /** The saved list of those losses, and of purges. */
    readonly losses: readonly SpoolLoss[];
    /** The size of the closed files that `keep_delivered` keeps. */
    readonly keptBytes: number;
    /** A limit is reached, so new messages cause discards or are refused. */
    readonly isFull: boolean;
    /** Why the disk cannot be written, or "". */
    readonly error: string;
    /** The milliseconds since a limit or a damaged file last cost a message, or null if none has. */
    readonly lastLossAge: number | null;
    /** The limit that the backlog will reach first at its present rate, and in how many milliseconds. */
    readonly nextDiscard: {
        readonly reason: "maxBytes" | "maxMsgs" | "maxAge";
        readonly delay: number;
    } | null;
}
type SpoolEvent = {
    /** A spool has reached a limit. */
    readonly type: "spool.full";
} | {
    /** Sent for the first discard of a kind, and again after a minute without one. */
    readonly type: "spool.discarding";
    readonly reason: DiscardReason;
} | {
    /** The backlog that waited for the link is gone. */
    readonly type: "spool.drained";
};
/** A copy of a stored message. */
interface SpooledMessage {
    readonly seq: number;
    readonly subject: string;
    readonly reply: string;
    /** In milliseconds. */
    readonly age: number;
    /** The header block as it is sent. */
    readonly header: string;
    readonly payload: Uint8Array;
}

/** The client or leaf link that an event is about. */
interface EventConnection {
    readonly kind: "client" | "leaf";
    /** The `cid` or `lid` in logs and monitoring. */
    readonly id: number;
    readonly account: string;
    /** The user name as monitoring shows it; "" if there is none. */
    readonly user: string;
    /** The name of the client, or of the server at the other end of the link. */
    readonly name: string;
    readonly address: string;
    /** Set for a leaf link that only tests a login, as `frond doctor` does. Its end is no outage. */
    readonly purpose?: "check";
}
/** A spool, as events and `server.spools` name it. */
interface EventSpool {
    /** The ID of the spool's remote, or null for a hub's spool. */
    readonly remoteId: number | null;
    readonly account: string;
    /** The remote's address, or the user or name of a leaf node. */
    readonly peer: string;
}
interface At {
    /** Milliseconds since the epoch. */
    readonly at: number;
}
type ServerEvent = At & ({
    /** A client has logged in. */
    readonly type: "client.connected";
    readonly connection: EventConnection;
} | {
    /** The connection of a client that had logged in has closed. */
    readonly type: "client.closed";
    readonly connection: EventConnection;
    readonly reason: string;
} | {
    /** An incoming or outgoing leaf link has completed its handshake. */
    readonly type: "link.up";
    readonly connection: EventConnection;
} | {
    /** A leaf link that was up has closed. */
    readonly type: "link.down";
    readonly connection: EventConnection;
    readonly reason: string;
} | {
    /** Permissions blocked a publish, a delivery or a subscription. */
    readonly type: "denied";
    readonly connection: EventConnection;
    readonly operation: "publish" | "deliver" | "subscribe";
    readonly subject: string;
} | {
    /** The connection is a slow consumer. */
    readonly type: "slow";
    readonly connection: EventConnection;
} | (SpoolEvent & {
    readonly spool: EventSpool;
}) | {
    /** A new configuration has been applied. */
    readonly type: "reloaded";
} | {
    /** `count` events were dropped here, because you read them too slowly. */
    readonly type: "missed";
    readonly count: number;
});
/** Only `events({ failures: true })` yields it, so that a `switch` over `ServerEvent` stays complete. */
interface LinkFailedEvent extends At {
    /**
     * With `failures: true`: a remote's attempt failed, its login was refused, or its link ended
     * (`wasUp`). `error` has a stable `code` and the sentence that `frond links` shows.
     */
    readonly type: "link.failed";
    readonly remoteId: number;
    readonly account: string;
    /** The `host:port` that was dialled. */
    readonly address: string;
    readonly error: LinkError;
    readonly wasUp: boolean;
}
interface EventOptions {
    /** Also yields `link.failed`. */
    readonly failures?: boolean | undefined;
}
/** Only `events({ discards: true })` yields it. */
interface SpoolDiscardedEvent extends At {
    /**
     * With `discards: true`: a spool has given up `count` messages. The first events report all earlier
     * discards, including those of the start. A slow reader gets sums, and misses none.
     */
    readonly type: "spool.discarded";
    readonly spool: EventSpool;
    /** `unwritten`: the spool has closed with messages that were only in memory. */
    readonly reason: DiscardReason | "damaged" | "unwritten";
    readonly count: number;
}
interface DiscardEventOptions extends EventOptions {
    /** Also yields `spool.discarded`. */
    readonly discards: boolean;
}

/** The credentials for the hub: a credentials file, an nkey seed (`SU…`), a user, or a token. */
type RemoteCredentials = {
    readonly credentials: string | SecretFunction;
} | {
    readonly nkey: string;
} | {
    readonly user: string;
    readonly password: string | SecretFunction;
} | {
    readonly token: string | SecretFunction;
};
/** The state of a remote at one moment. `link` is null while it is not connected. */
interface RemoteSnapshot {
    /** Identifies the remote in `server.remotes` and `/linkz`. */
    readonly id: number;
    /** The local account that the link binds to. */
    readonly account: string;
    /** `disabled`, `waiting`, `connecting`, `handshake`, `up` or `stopped`. */
    readonly state: DialState;
    /** When `state` was entered, in milliseconds since the epoch. */
    readonly since: Millis;
    /** Whether `/healthz?links=1` depends on this link. */
    readonly required: boolean;
    /** The URL that is in use, or was last tried, without credentials. */
    readonly url: string;
    /** The configured and the discovered URLs, without credentials. */
    readonly urls: readonly string[];
    /** The kind of login: `creds`, `nkey`, `user`, `token` or `none`. */
    readonly credentials: CredentialsKind;
    /** Why the last attempt failed or the last link closed; "" if neither has happened. */
    readonly lastError: string;
    /** When `lastError` occurred, or null. */
    readonly lastErrorAt: Millis | null;
    /** When the link became suspect: it is up, but the hub does not answer. Otherwise null. */
    readonly suspectSince?: Millis | null;
    /** The unspooled messages that were sent on links which ended before the hub confirmed them. */
    readonly unconfirmed?: number;
    /** Failed attempts since the link was last up. */
    readonly attempts: number;
    /** When the next attempt starts, or null if none is scheduled. */
    readonly nextRetry: Millis | null;
    /** How often the link went down after it had been up. */
    readonly flaps: number;
    /** The `last` round trip, and the percentiles `p50` and `p99`; null until measured. */
    readonly rtt: {
        readonly last: Millis | null;
        readonly p50: Millis | null;
        readonly p99: Millis | null;
    };
    /** The link's peer, compression, TLS, interest and traffic; null without a link. */
    readonly link: RemoteLink | null;
    /** Null if the remote has no spool. */
    readonly spool: SpoolState | null;
    /** What `frond links` and the dashboard show: a level, sentences, and the spool's losses. */
    readonly health?: LinkHealth;
}
interface RemoteLink {
    readonly id: number;
    readonly remoteServer: string;
    readonly remoteAccount: string;
    readonly isSpoke: boolean;
    readonly compression: string;
    readonly tls: {
        readonly version: string;
        readonly cipher: string;
    } | null;
    readonly interest: {
        readonly received: number;
        readonly announced: number;
    };
    readonly in: {
        readonly msgs: number;
        readonly bytes: number;
        readonly refused: number;
    };
    readonly out: {
        readonly msgs: number;
        readonly bytes: number;
        readonly refused: number;
        readonly dropped: number;
    };
}
declare class Remotes<Input = RemoteOptionsInput> implements Iterable<RemoteSnapshot> {
    #private;
    private constructor();
    [Symbol.iterator](): Iterator<RemoteSnapshot>;
    /** Returns a snapshot of each remote. */
    list(): RemoteSnapshot[];
    /** Returns a remote's snapshot, or null for an unknown ID. */
    get(id: number): RemoteSnapshot | null;
    /**
     * Adds a remote and starts dialling it. Throws a `ConfigError` for invalid options, or a
     * `StartError` if they conflict with the server's.
     */
    add(input: Input): RemoteSnapshot;
    /** Closes a remote's link and removes it. A reload restores a remote that is still configured. */
    remove(id: number): void;
    /** Changes a remote's credentials and reconnects it at once. Other remotes are not affected. */
    rotate(id: number, credentials: RemoteCredentials): void;
    /** Closes a remote's link and stops dialling until `enable` is called, or a reload changes its `disabled`. */
    disable(id: number): void;
    /** Lets a disabled remote dial again. */
    enable(id: number): void;
}

/** A login attempt. Fields that the peer did not send are "". */
interface ConnectRequest {
    readonly kind: "client" | "leaf";
    readonly user: string;
    readonly pass: string;
    readonly token: string;
    /**
     * A user JWT. The peer has proven that it owns the JWT's key. Check the issuer with `isIssuedBy`.
     */
    readonly jwt: string;
    /**
     * Whether `jwt` is signed by this account: give its JWT, or one of its public keys. An ML-DSA
     * signature cannot be verified without that, so a hook that reads such a `jwt` must get true here.
     */
    readonly isIssuedBy: (account: string) => boolean;
    /** A public user nkey. The peer has proven that it owns this key. */
    readonly nkey: string;
    /** The name that the client gave itself. */
    readonly name: string;
    /** The peer's IP address. */
    readonly address: string;
    /** The headers of the WebSocket upgrade request, with lower-case names; otherwise null. */
    readonly headers: HttpHeaders | null;
}
type HttpHeaders = Readonly<Record<string, string | readonly string[] | undefined>>;
/** The user that a connection logs in as, and its permissions. */
interface Identity {
    /**
     * The user's account; `$G` by default. If the server has no configured users, its `authenticate`
     * option admits leaf nodes to `leafnodes.authorization.account` by default.
     */
    readonly account?: string | undefined;
    /** The user name for monitoring and logs. */
    readonly name?: string | undefined;
    /** What the user may publish and subscribe to; everything by default. */
    readonly permissions?: PermissionsInput | null | undefined;
    /** When the server closes the connection: a date, or milliseconds since the epoch. */
    readonly expires?: Date | number | undefined;
}
type Decision = Identity | boolean | null | undefined;
/**
 * Decides a login. Return an identity, or true for an anonymous user. Return null, undefined or
 * false to reject the login. A thrown error is logged and also rejects it.
 */
type Authenticate = (request: ConnectRequest) => Decision | Promise<Decision>;

/** A `node:http` or `node:https` server, or any object that emits the same upgrade events. */
interface UpgradeSource {
    on(event: "upgrade", listener: (...upgrade: unknown[]) => void): unknown;
    off(event: "upgrade", listener: (...upgrade: unknown[]) => void): unknown;
    emit(event: "upgrade", ...upgrade: unknown[]): boolean;
    listeners(event: "upgrade"): readonly unknown[];
}
/** The request passed to `authenticate`. At run time it is Node's full `IncomingMessage`. */
interface UpgradeRequest {
    readonly url?: string | undefined;
    readonly headers: HttpHeaders;
}
/** Declared as a method, so that a function that takes Node's `IncomingMessage` is assignable. */
type UpgradeCheck = {
    check(request: UpgradeRequest): UpgradeDecision | Promise<UpgradeDecision>;
}["check"];
type DashboardCheck = {
    check(request: UpgradeRequest): boolean | Promise<boolean>;
}["check"];
interface AttachOptions {
    /** The request path of NATS; `/nats` by default. Include any prefix that a proxy passes on. */
    readonly path?: string | undefined;
    /**
     * Checks the upgrade request, for example by its cookies or headers. Return `true` to continue
     * with the NATS server's own authentication, or an identity to log the connection in as that
     * user. Any other result is answered with 401. The request has no cookies if it comes from a page
     * of another host, unless `websocket: { allowedOrigins }` lists that page.
     */
    readonly authenticate?: UpgradeCheck | undefined;
    /**
     * Also serves the dashboard, at `path/ui`. With `true`, anyone who reaches the HTTP server can
     * read it; `authenticate` does not apply. A function is called for each request, and any result
     * but `true` is answered with 401.
     */
    readonly ui?: boolean | DashboardCheck | undefined;
}
type UpgradeDecision = Identity | boolean | null | undefined;

/** A message payload. A string is sent as UTF-8. */
type Data = string | Uint8Array;
/** A message received by a subscription, or the reply to a request. */
declare class Message {
    #private;
    readonly subject: string;
    /** The reply subject; "" if there is none. */
    readonly reply: string;
    private constructor();
    get data(): Uint8Array;
    get headers(): Headers;
    /** The status code in the header block, such as 503 for no responders; 0 if there is none. */
    get status(): number;
    /** The payload decoded as UTF-8. */
    string(): string;
    /** The payload parsed as JSON. Throws a `SyntaxError` if it is not valid JSON. */
    json<T = unknown>(): T;
    /**
     * Replies to a request. Returns false if nothing was sent: the reply subject is missing or
     * invalid, the reply exceeds `maxPayload`, or too much output is pending. A requester can cause
     * these cases, so they do not throw.
     */
    respond(data?: Data, options?: {
        readonly headers?: HeadersInput;
    }): boolean;
}

/** The errors of `publish`, `subscribe` and `request`. The codes are listed in docs/reference/errors.md. */
type MessageErrorCode = "BAD_SUBJECT" | "BAD_ARGUMENT" | "NO_ACCOUNT" | "MAX_PAYLOAD" | "MAX_PENDING" | "NO_RESPONDERS" | "TIMEOUT" | "REFUSED" | "STOPPED";
declare class MessageError extends Error {
    readonly code: MessageErrorCode;
    constructor(code: MessageErrorCode, message: string);
}

interface RequestOptions extends Omit<PublishOptions, "reply"> {
    /** Milliseconds until it rejects with `TIMEOUT`; 1,000 by default. */
    readonly timeout?: number | undefined;
}

interface PublishOptions {
    readonly reply?: string | undefined;
    readonly headers?: HeadersInput | undefined;
}
type MessageHandler = (message: Message) => void;
/** A program's subscription. Ends with `unsubscribe()`, or with its server. */
interface ProgramSubscription extends Disposable {
    readonly subject: string;
    readonly queue: string;
    unsubscribe(): void;
}

interface InAccount {
    /** The account to use; `$G` by default. */
    readonly account?: string | undefined;
}

interface FleetFilter {
    /** All accounts by default. */
    readonly account?: string | undefined;
    /** True lists only the devices that are online, and false only those that are offline. */
    readonly online?: boolean | undefined;
}
interface Fleet {
    /** The devices, online and offline. One that has moved to another cluster member is online. */
    list(filter?: FleetFilter): Promise<Device[]>;
    /**
     * Removes an offline device from this server's roster, in all accounts unless one is given. It
     * also deletes the spool that a template has made for the device, unless others share its login.
     * A template's spool that belongs to no listed device is deleted by giving its login as `name`.
     * Resolves with false if there is no such device, or if one of that name is online.
     * Rejects if a deletion fails.
     */
    forget(name: string, options?: {
        readonly account?: string | undefined;
    }): Promise<boolean>;
}

type LogSink = (level: LogLevel, text: string) => void;

interface DrainOptions {
    /** Ends the wait, which then rejects with the signal's reason. The messages stay in the spools. */
    readonly signal?: AbortSignal | undefined;
}
/** A spool, with its state at the moment when it was listed. */
interface ProgramSpool extends EventSpool, SpoolState {
    /** The spool's folder, or "" in memory. */
    readonly path: string;
    /** Copies of the oldest messages, 10 by default. `subject` may have wildcards. */
    peek(options?: {
        readonly count?: number;
        readonly subject?: string;
    }): SpooledMessage[];
    /** Removes all messages, or those on `subject`, and returns their number. */
    purge(options?: {
        readonly subject?: string;
    }): number;
    /**
     * Adds the messages of a period to the backlog again, as far as `keepDelivered` has kept them. It
     * resolves with their number once all have found room. `until` is exclusive.
     */
    resend(options: {
        readonly since: Date;
        readonly until?: Date | undefined;
    }): Promise<number>;
}

/**
 * The `mqtt` block, or a boolean. Booleans match through `valueOf`, and not as a union, so that
 * `options.mqtt?.port` and `{ ...options.mqtt }` compile.
 */
type MqttSwitch = NonNullable<OptionsInput["mqtt"]> & {
    valueOf?(): boolean | object;
};
interface StartOptions extends Omit<OptionsInput, "port" | "mqtt"> {
    /** The client port. By default a free port is chosen; `null` opens none. */
    readonly port?: number | null | undefined;
    /** The listener for MQTT clients. `true` picks a free port, or 1883 with a `configFile`. */
    readonly mqtt?: MqttSwitch | null | undefined;
    /** Read this configuration file first; the other options override it. */
    readonly configFile?: string | undefined;
    /**
     * Lets JetStream and MQTT run without a `storeDir`. All streams are then in memory, including those
     * with `storage: "file"`, and are lost when the server stops.
     */
    readonly streamsInMemory?: boolean | undefined;
    /**
     * Decides logins of clients and leaf nodes that match no configured user. Return an identity to
     * accept the connection. Returning nothing, or throwing, rejects it.
     */
    readonly authenticate?: Authenticate | undefined;
    /**
     * Receives the log lines. Without it, only likely mistakes in the options are reported, as process
     * warnings.
     */
    readonly log?: LogSink | undefined;
}
/** Every member of a block may be left out, or be `null`. Lists and functions are given whole. */
type Changes<T> = T extends readonly unknown[] | ((...args: never[]) => unknown) ? T : T extends object ? {
    readonly [K in keyof T]?: Changes<T[K]> | null | undefined;
} : T;
/** What `server.update` takes. */
type OptionChanges = Changes<OptionsInput> & Pick<StartOptions, "authenticate" | "log" | "streamsInMemory">;

/**
 * The error that `startServer` and `Server` methods reject with. docs/reference/errors.md lists the codes.
 */
type StartErrorCode = "PORT_IN_USE" | "LISTEN_FAILED" | "BAD_TLS" | "BAD_OPTIONS" | "STORE_FAILED" | "LINKS_DOWN" | "MEMBERS_MISSING" | "NO_INTEREST" | "NEEDS_RESTART" | "STOPPED";
declare class StartError extends Error {
    readonly code: StartErrorCode;
    constructor(code: StartErrorCode, message: string, cause?: unknown);
}

type FileContent = string | Uint8Array;
/**
 * Logs in with the content of a `.creds` file, whose key may be Ed25519 or ML-DSA. A function is
 * called at each connection attempt. Throws for content that is unusable.
 */
declare function credsAuthenticator(creds: FileContent | (() => FileContent)): Authenticator;
/** As `credsAuthenticator`, for a seed or the content of a file that has one. */
declare function nkeyAuthenticator(seed: FileContent | (() => FileContent)): Authenticator;

declare const NATS_VERSION = "2.15.4";
declare const FROND_VERSION: string;

interface ReadyOptions {
    /** Wait until every leaf link that is not disabled is up. */
    readonly links?: boolean | undefined;
    /**
     * Wait until the cluster has this many servers, this one included, with all their connections up.
     */
    readonly members?: number | undefined;
    /** Wait until gateways reach this many clusters, this one included. */
    readonly clusters?: number | undefined;
    /** Wait until this subject has a subscriber behind a leaf link or on another cluster member. */
    readonly interest?: string | undefined;
    /** The account in which `interest` is checked; `$G` by default. */
    readonly account?: string | undefined;
    /** The timeout in milliseconds; 10,000 by default. */
    readonly timeout?: number | undefined;
}
/** A running server inside this process. */
declare class Server {
    #private;
    /** This server's outgoing leaf links: read their state, or add, remove and change them. */
    readonly remotes: Remotes;
    private constructor();
    /** The URL for clients, such as `nats://127.0.0.1:4222`; "" without a client listener. */
    get clientUrl(): string;
    /** The URL for leaf nodes; "" without a leaf node listener. */
    get leafUrl(): string;
    /** The URL for other cluster members; "" without a cluster listener. */
    get routeUrl(): string;
    /** The URL for gateways of other clusters; "" without a gateway listener. */
    get gatewayUrl(): string;
    /** The URL for WebSocket clients; "" without a WebSocket listener. */
    get websocketUrl(): string;
    /** The URL for MQTT clients; "" without an MQTT listener. */
    get mqttUrl(): string;
    /** The base URL of `/varz`, `/healthz` and the other endpoints; "" without a monitoring port. */
    get monitoringUrl(): string;
    /** The spools of this server's remotes and, at a hub, those for its leaf nodes. */
    get spools(): ProgramSpool[];
    /** The leaf nodes that have logged in to this server, including those that are offline now. */
    get fleet(): Fleet;
    /** The server's public nkey, which is new at each start. */
    get serverId(): string;
    /** Resolves when the server accepts connections and all conditions in `options` are met. */
    ready(options?: ReadyOptions): Promise<void>;
    /**
     * Resolves when every spool is empty, including what this program has published so far. It waits
     * through outages, so pass a `signal` to limit the wait. Rejects with `STOPPED` at a stop.
     */
    drainSpools(options?: DrainOptions): Promise<void>;
    /**
     * Serves NATS on the port of your `node:http` or `node:https` server, including those of Express,
     * Fastify, Hono and Next. WebSocket clients connect at `path`, and leaf nodes at `path/leafnode`.
     * Other upgrade handlers keep working. Returns a function that detaches NATS again.
     *
     * Closing the HTTP server (or Fastify) also closes the NATS connections that came through it. The
     * NATS server keeps running until `stop()`.
     */
    attach(httpServer: UpgradeSource, options?: AttachOptions): () => void;
    /** Closes all listeners and connections. The server then no longer keeps the process alive. */
    stop(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
    /**
     * Replaces all options of the running server; takes what `startServer` takes. An option that is
     * left out returns to its default, except `log` and `authenticate`. To change single options, use
     * {@link update}.
     *
     * Rejects, and changes nothing, if an option cannot change at run time, or if leaving options out
     * would turn authentication or TLS off. To turn them off on purpose, pass `authorization: null`,
     * `accounts: null` or `tls: null`, or remove them from the `configFile`.
     */
    reload(options: StartOptions): Promise<void>;
    /**
     * Changes the given options and keeps all others: `await server.update({ debug: true })`.
     *
     * Blocks such as `leafnodes`, `tls` and each account are merged member by member. Lists (`users`,
     * `remotes`) and permissions are replaced whole. `null` restores a default or removes an entry,
     * as in `accounts: { OLD: null }`. The listeners' certificate files are read again; a
     * `configFile` is not. Rejects, and changes nothing, if an option cannot change at run time.
     *
     * To make `authenticate` check all of its connections again, call `update({})`.
     */
    update(changes: OptionChanges | StartOptions): Promise<void>;
    /**
     * Explains whether a message on `subject` would cross each leaf link of an account (`$G` by
     * default) and reach each other cluster member, in both directions. Lists every rule that blocks
     * it.
     */
    explain(subject: string, options?: {
        readonly account?: string;
    }): Explanation;
    /**
     * Publishes a message without a client connection. A string is sent as UTF-8. Returns false under
     * backpressure from slow subscribers; `await flush()` then waits for them to catch up.
     */
    publish(subject: string, data?: Data, options?: PublishOptions & InAccount): boolean;
    /** Calls `handler` for each message on `subject`. With `queue`, it joins that queue group. */
    subscribe(subject: string, handler: MessageHandler, options?: {
        readonly queue?: string | undefined;
    } & InAccount): ProgramSubscription;
    /**
     * Sends a request and resolves with the first reply. Rejects with `NO_RESPONDERS`, or with
     * `TIMEOUT` (after one second by default).
     */
    request(subject: string, data?: Data, options?: RequestOptions & InAccount): Promise<Message>;
    /**
     * Resolves when everything this program published has been routed, and the servers behind leaf
     * links have received its subscriptions.
     */
    flush(options?: InAccount): Promise<void>;
    /**
     * Yields the server's events from now until it stops: `for await (const event of
     * server.events())`. `{ failures: true }` adds the failed attempts of remotes, and
     * `{ discards: true }` the messages that spools give up.
     */
    events(options: DiscardEventOptions): AsyncIterableIterator<ServerEvent | LinkFailedEvent | SpoolDiscardedEvent>;
    /** The same, without `spool.discarded`. */
    events(options: EventOptions): AsyncIterableIterator<ServerEvent | LinkFailedEvent>;
    /** Yields the events without the failed attempts. */
    events(): AsyncIterableIterator<ServerEvent>;
    /**
     * Connects an official NATS client to this server without a socket. If you publish many messages,
     * call `await connection.flush()` regularly: it resolves when subscribers have caught up.
     */
    connect(options?: ConnectionOptions): Promise<NatsConnection>;
}
/**
 * Starts a NATS server inside this program. The options are those of a `nats-server` configuration
 * file in camelCase, with durations in milliseconds. By default the server listens on a free port
 * of 127.0.0.1.
 *
 * Rejects with a `ConfigError` for invalid options, and with a `StartError` if the start fails.
 */
declare function startServer(options?: StartOptions): Promise<Server>;

export { ConfigError, FROND_VERSION, MessageError, NATS_VERSION, Server, StartError, credsAuthenticator, nkeyAuthenticator, startServer };
export type {
  AccountInput,
  AccountJetstreamInput,
  AttachOptions,
  AuthCalloutInput,
  Authenticate,
  AuthorizationInput,
  BoundsInput,
  CertificateInput,
  Changes,
  ClusterInput,
  ClusterTlsInput,
  CompressionInput,
  ConfigProblem,
  ConnectRequest,
  Data,
  Device,
  DeviceSpool,
  DiscardEventOptions,
  DiscardReason,
  DrainOptions,
  EventConnection,
  EventOptions,
  EventSpool,
  ExplainedGateway,
  ExplainedLink,
  ExplainedMember,
  ExplainedReason,
  ExplainedVerdict,
  Explanation,
  ExportInput,
  Fleet,
  FleetFilter,
  GatewayInput,
  Headers,
  HeadersInput,
  Identity,
  ImportInput,
  ImportSourceInput,
  InAccount,
  JetstreamBucketsAcceptLossInput,
  JetstreamBucketsInput,
  JetstreamInput,
  JetstreamLimitsBatchInput,
  JetstreamLimitsInput,
  JetstreamMirrorInput,
  JetstreamStreamsAcceptLossInput,
  JetstreamStreamsInput,
  JetstreamStreamsSourcesInput,
  LatencyInput,
  LeafNodesInput,
  LeafnodesAuthorizationInput,
  LeafnodesFleetInput,
  LeafnodesSpoolInput,
  LeafnodesSpoolsInput,
  LeafnodesUserInput,
  LimitsInput,
  LinkChange,
  LinkError,
  LinkFailedEvent,
  LinkFilter,
  LinkHealth,
  LinkMessage,
  LogSink,
  MappingInput,
  Message,
  MessageErrorCode,
  MessageHandler,
  MigrateInput,
  MqttAuthorizationInput,
  MqttInput,
  MqttListenersInput,
  MsgTraceInput,
  OptionChanges,
  OptionsInput,
  PermissionsInput,
  ProgramSpool,
  ProgramSubscription,
  ProxiesInput,
  ProxyInput,
  PublishOptions,
  ReadyOptions,
  RemoteCredentials,
  RemoteGatewayInput,
  RemoteLink,
  RemoteOptionsInput,
  RemoteSnapshot,
  Remotes,
  RequestOptions,
  ResolverInput,
  ResponsesInput,
  RoutePermissionsInput,
  SecretFunction,
  ServerAddress,
  ServerEvent,
  SpoolDiscardedEvent,
  SpoolEvent,
  SpoolHealth,
  SpoolState,
  SpooledMessage,
  StartErrorCode,
  StartOptions,
  SubjectRulesInput,
  TlsInput,
  TrustedProxyInput,
  UiInput,
  UpgradeDecision,
  UpgradeRequest,
  UpgradeSource,
  UserInput,
  WebSocketAuthorizationInput,
  WebSocketInput,
};
