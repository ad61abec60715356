/**
 * Milliseconds, possibly fractional: a duration, or a reading of the driver's monotonic clock,
 * whose zero is arbitrary. The engine never reads a clock itself.
 */
type Millis = number;
/** As `allowed_connection_types` names them. */
declare const CONNECTION_TYPES: readonly ["STANDARD", "WEBSOCKET", "LEAFNODE", "LEAFNODE_WS", "MQTT", "MQTT_WS", "IN_PROCESS"];
type ConnectionType = (typeof CONNECTION_TYPES)[number];
/**
 * Publish or subscribe rules. `allow: null` allows everything, and deny overrides allow. An entry
 * is `subject` or `subject queue`, as an ordinary string; `SubjectFilter` converts it to Latin-1.
 */
interface SubjectRules {
    readonly allow: readonly string[] | null;
    readonly deny: readonly string[];
}
interface Permissions {
    readonly publish: SubjectRules;
    readonly subscribe: SubjectRules;
    /** `allow_responses`: negative `max` or `expires` mean without limit. */
    readonly responses: {
        readonly max: number;
        readonly expires: Millis;
    } | null;
}

/** Limits that are options at the top level of a configuration. */
declare const LIMITS: {
    readonly max_connections: {
        readonly unit: "count";
        readonly default: 65536;
        readonly zero: "refuses all clients";
        readonly aliases: readonly ["max_conn"];
        readonly standard: true;
        readonly description: "Maximum number of client connections.";
        readonly effect: "New connections are refused.";
        readonly notice: "further ones are refused";
    };
    readonly max_subscriptions: {
        readonly unit: "count";
        readonly default: 0;
        readonly zero: "means no limit";
        readonly aliases: readonly ["max_subs"];
        readonly standard: true;
        readonly needsRestart: true;
        readonly description: "Maximum number of subscriptions of one client.";
        readonly effect: "New subscriptions are refused.";
        readonly notice: "further ones are refused";
    };
    readonly max_sub_tokens: {
        readonly unit: "count";
        readonly default: 0;
        readonly min: 1;
        readonly max: 255;
        readonly aliases: readonly ["max_subscription_tokens"];
        readonly standard: true;
        readonly needsRestart: true;
        readonly description: "Maximum number of tokens in a subscription's subject; not checked by default.";
        readonly effect: "The subscription is refused.";
        readonly notice: "subscriptions with more tokens are refused";
    };
    readonly max_control_line: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly standard: true;
        readonly description: "Maximum length of a protocol line.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that send a longer line are closed";
    };
    readonly max_payload: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly standard: true;
        readonly description: "Maximum size of a message, including its headers.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that send a larger message are closed";
    };
    readonly max_pending: {
        readonly unit: "size";
        readonly default: number;
        readonly standard: true;
        readonly needsRestart: true;
        readonly description: "Maximum output buffered for one client.";
        readonly effect: "The client is closed as a slow consumer.";
        readonly notice: "connections for which more waits are closed";
    };
    readonly max_cache_size: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly zero: "leaves no room for caches";
        readonly description: "Memory for all caches, such as subject matches and closed connections. One account may use half.";
        readonly effect: "Entries that were not used recently are evicted.";
        readonly notice: "what was not asked for lately is forgotten";
    };
    readonly max_connection_memory: {
        readonly unit: "size";
        readonly default: 0;
        readonly min: 0;
        readonly zero: "means a third of the JavaScript heap";
        readonly description: "Memory for all authenticated clients and leaf nodes. One account may use eight ninths.";
        readonly effect: "The accounts that use the most get no new connections.";
        readonly notice: "accounts that hold much get no more connections";
    };
    readonly max_subscription_memory: {
        readonly unit: "size";
        readonly default: 0;
        readonly min: 0;
        readonly zero: "means a third of the JavaScript heap";
        readonly description: "Memory for all subscriptions.";
        readonly effect: "The largest users get no new subscriptions.";
        readonly notice: "those who hold much get no more subscriptions";
    };
    readonly max_feature_memory: {
        readonly unit: "size";
        readonly default: 0;
        readonly min: 0;
        readonly zero: "means a third of the JavaScript heap";
        readonly description: "Memory that JetStream and MQTT keep besides stored messages. One account may use eight ninths.";
        readonly effect: "The accounts that use the most can add no state, and their oldest message ids are evicted.";
        readonly notice: "JetStream and MQTT refuse what needs more memory, and evict the oldest message ids";
    };
    readonly max_closed_clients: {
        readonly unit: "count";
        readonly default: 10000;
        readonly standard: true;
        readonly description: "Number of closed connections that monitoring keeps.";
        readonly effect: "The oldest entry is evicted.";
    };
    readonly max_unauthenticated: {
        readonly unit: "count";
        readonly default: 8192;
        readonly min: 0;
        readonly zero: "means no limit";
        readonly description: "Maximum number of connections that have not authenticated yet.";
        readonly effect: "The oldest such connection is closed.";
        readonly notice: "the oldest connections that have not logged in are closed";
    };
    readonly max_unauthenticated_pending: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly zero: "allows no buffering";
        readonly description: "Input buffered for all clients while authentication is pending. One client may use 1/64.";
        readonly effect: "The connection is closed.";
        readonly notice: "clients that sent too much before they knew whether they may are closed";
    };
    readonly max_waiting_logins: {
        readonly unit: "count";
        readonly default: 4096;
        readonly min: 0;
        readonly zero: "allows no queue";
        readonly description: "Logins queued for a bcrypt check. One address may use a quarter.";
        readonly effect: "A login from the longest queue is refused.";
        readonly notice: "logins with a password are refused";
    };
    readonly max_waiting_requests: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly description: "Memory for one account's queued monitoring and system requests. Each counts 1 KiB extra.";
        readonly effect: "The request is refused.";
        readonly notice: "requests to this server are refused";
    };
    readonly max_request_options: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly description: "Maximum body size of a system request. The system account may send eight times as much.";
        readonly effect: "The request is refused.";
        readonly notice: "requests to this server with more of them are refused";
    };
    readonly max_closing_pending: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly description: "Unprocessed input kept for all connections that were reset.";
        readonly effect: "The input of further reset connections is dropped.";
        readonly notice: "what waited of connections that were reset is dropped";
    };
    readonly max_waiting_messages: {
        readonly unit: "size";
        readonly default: 0;
        readonly min: 0;
        readonly zero: "means a quarter of `max_subscription_memory`";
        readonly description: "Memory for messages queued for thousands of receivers. Their receiver lists may use as much again.";
        readonly effect: "Further messages are delivered in one step, which delays other clients.";
        readonly notice: "messages to thousands of receivers are delivered at once, and others wait";
    };
    readonly max_template_size: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly description: "Size of the permissions that a scoped signing key's template gives one user.";
        readonly effect: "The user is refused.";
        readonly notice: "users for whom a scoped signing key makes more rules are refused";
    };
    readonly max_import_crossings: {
        readonly unit: "count";
        readonly default: 1024;
        readonly min: 0;
        readonly description: "Service imports that one message may pass, summed over all its paths.";
        readonly effect: "The message passes no further imports.";
        readonly notice: "a request that service imports have multiplied goes through no more of them";
    };
    readonly max_log_lines: {
        readonly unit: "count";
        readonly default: 128;
        readonly min: 0;
        readonly description: "Log lines per minute about one connection.";
        readonly effect: "Further lines are counted, and the count is logged.";
        readonly notice: "what a connection repeats is counted, not logged";
    };
    readonly max_answer: {
        readonly unit: "size";
        readonly default: number;
        readonly min: 0;
        readonly description: "Maximum size of a message trace or a system response, before compression.";
        readonly effect: "An error is sent instead.";
        readonly notice: "an error is sent in place of a larger answer or trace";
    };
    readonly write_deadline: {
        readonly unit: "duration";
        readonly default: 10000;
        readonly standard: true;
        readonly description: "How long a write to a connection may take.";
        readonly effect: "`write_timeout` decides; by default a client is closed as a slow consumer.";
        readonly notice: "connections that take nothing for so long are closed";
    };
    readonly max_producer_stall: {
        readonly unit: "duration";
        readonly default: 30000;
        readonly zero: "allows no such stall";
        readonly description: "Total time for which one slow subscriber may pause producers that have other subscribers.";
        readonly effect: "Those producers no longer wait for that subscriber.";
    };
};
/** Limits that few operators change: the options of the `bounds` block. Each is at least 1. */
declare const ADVANCED_LIMITS: {
    readonly http_headers: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Maximum header size of a monitoring request or a WebSocket upgrade.";
        readonly effect: "The request is refused.";
        readonly notice: "HTTP requests with longer ones are refused";
    };
    readonly http_open_requests: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Memory for large unfinished HTTP requests on one port.";
        readonly effect: "The oldest such connection is closed.";
        readonly notice: "the oldest connections with long unfinished HTTP requests are closed";
    };
    readonly http_requests_ahead: {
        readonly unit: "count";
        readonly default: 64;
        readonly max: 4096;
        readonly description: "Pipelined requests on one monitoring connection.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that send more ahead to the monitor are closed";
    };
    readonly http_header_timeout: {
        readonly unit: "duration";
        readonly default: 5000;
        readonly max: 300000;
        readonly description: "Time for the TLS handshake, and for each request's headers, on the monitoring port.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections to the monitor that have not finished TLS or their headers by then are closed";
    };
    readonly http_idle_timeout: {
        readonly unit: "duration";
        readonly default: 20000;
        readonly max: 300000;
        readonly description: "How long a monitoring connection may stay open without a request.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that send for so long, but no request, are closed";
    };
    readonly monitor_write_deadline: {
        readonly unit: "duration";
        readonly default: 10000;
        readonly max: 300000;
        readonly description: "How long a monitoring client may read nothing of a response.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that take nothing of an answer for so long are closed";
    };
    readonly proxy_header_timeout: {
        readonly unit: "duration";
        readonly default: 5000;
        readonly max: 300000;
        readonly description: "Time for a PROXY protocol header. The authentication timeout runs meanwhile.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that have not finished a PROXY header by then are closed";
    };
    readonly tls_records: {
        readonly unit: "count";
        readonly default: 64;
        readonly max: 4096;
        readonly description: "Key updates and session tickets that a TLS peer may send per second.";
        readonly effect: "The connection is closed.";
        readonly notice: "connections that ask for a second TLS handshake, or flood with keys or tickets, are closed";
    };
    readonly import_depth: {
        readonly unit: "count";
        readonly default: 32;
        readonly max: 128;
        readonly description: "Imports and mappings that a message may pass in a row.";
        readonly effect: "The message goes no further.";
        readonly notice: "a message goes through no more imports and mappings in a row";
    };
    readonly renamed_subject: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Maximum subject length after a mapping or import. A longer subject may still grow by a quarter of this. A reload does not affect cached results.";
        readonly effect: "The message or the subscription interest is dropped.";
        readonly notice: "messages and interest that a mapping or import would give a longer subject are dropped";
    };
    readonly ended_requests: {
        readonly unit: "count";
        readonly default: 16384;
        readonly max: 65536;
        readonly description: "Finished requests through service imports that are remembered, in all accounts.";
        readonly effect: "Late responses to older requests are dropped.";
        readonly notice: "answers to unknown requests are dropped, which may be older ones or forged";
    };
    readonly late_answers: {
        readonly unit: "count";
        readonly default: 16;
        readonly max: 255;
        readonly description: "Responses to a finished request that still reach the exporting account.";
        readonly effect: "Further responses are dropped.";
        readonly notice: "further answers to a request that is over are dropped";
    };
    readonly logged_refusals: {
        readonly unit: "count";
        readonly default: 64;
        readonly max: 256;
        readonly description: "Subjects logged per hour as blocked by the rules of one leaf link.";
        readonly effect: "One more line says that others follow; they are only counted.";
        readonly notice: "further refusals by a leaf link's rules are counted, not logged";
    };
    readonly json_levels: {
        readonly unit: "count";
        readonly default: 1000;
        readonly max: 1000;
        readonly description: "Maximum JSON nesting in CONNECT, INFO and system requests.";
        readonly effect: "The JSON is refused.";
        readonly notice: "what is nested more deeply is refused";
    };
    readonly queue_name_length: {
        readonly unit: "count";
        readonly default: 16383;
        readonly max: 16383;
        readonly description: "Maximum length of a queue group name or a subscription id, in bytes.";
        readonly effect: "The subscription is refused.";
        readonly notice: "subscriptions with a longer one, or such a sid, are refused";
    };
    readonly traced_headers: {
        readonly unit: "count";
        readonly default: 1024;
        readonly max: 16384;
        readonly description: "Maximum number of headers in a traced message.";
        readonly effect: "The message is not traced.";
        readonly notice: "messages with more headers are not traced";
    };
    readonly request_values: {
        readonly unit: "count";
        readonly default: 350000;
        readonly max: number;
        readonly description: "JSON values in one JetStream request, such as filters. An object counts as three more.";
        readonly effect: "The request is refused.";
        readonly notice: "JetStream requests with more values are refused";
    };
    readonly stream_inputs: {
        readonly unit: "count";
        readonly default: number;
        readonly max: number;
        readonly description: "Subjects, sources and source transforms of one stream together.";
        readonly effect: "A configuration that adds more is refused.";
        readonly notice: "streams with more subjects, sources and transforms are refused";
    };
    readonly waiting_pulls: {
        readonly unit: "count";
        readonly default: number;
        readonly max: number;
        readonly description: "Waiting pull requests of one consumer, even if its `max_waiting` is higher.";
        readonly effect: "The request is refused.";
        readonly notice: "further pull requests of that consumer are refused";
    };
    readonly schedule_pattern: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Maximum length of a `Nats-Schedule` header.";
        readonly effect: "The message is refused.";
        readonly notice: "messages with a longer schedule are refused";
    };
    readonly backup_entry: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Size of the stream's state or of one consumer in a backup, without the lists of deleted and unacknowledged messages.";
        readonly effect: "The restore fails.";
        readonly notice: "backups with a larger state or consumer are refused";
    };
    readonly ending_subscriptions: {
        readonly unit: "size";
        readonly default: number;
        readonly max: number;
        readonly description: "Memory for the subscriptions that monitoring keeps of closing connections.";
        readonly effect: "Further closed connections are listed without their subscriptions.";
        readonly notice: "further closed connections are remembered without their subscriptions";
    };
};
type CamelCase<Name> = Name extends `${infer Head}_${infer Tail}` ? `${Head}${Capitalize<CamelCase<Tail>>}` : Name;
/** A number for each row of a table, under the row's name in camelCase. */
type ValuesOf<Table> = {
    -readonly [Name in keyof Table as CamelCase<Name>]: number;
};
/** The values of the `bounds` block. */
type AdvancedLimits = Readonly<ValuesOf<typeof ADVANCED_LIMITS>>;
/** The values of all limits. */
interface Limits extends ValuesOf<typeof LIMITS> {
    bounds: AdvancedLimits;
}

interface Shaping {
    /** The subjects whose messages overtake all others. */
    readonly urgent: readonly string[];
    /**
     * How long other messages are collected before they are sent. 0 sends them at once. If it is null,
     * only the readings of a busy spool linger, and briefly.
     */
    readonly linger: Millis | null;
    /** Bytes per second after compression. 0 means no limit. */
    readonly maxBandwidth: number;
}

type ResponseType = "singleton" | "stream" | "chunked";
interface LatencySpec {
    /** Where the metrics are published, in the exporting account. */
    readonly subject: string;
    /** A percentage, or "headers" to follow the request's tracing headers. */
    readonly sampling: number | "headers";
}
interface ServiceExportSpec {
    readonly subject: string;
    readonly responseType: ResponseType;
    /** How long a response may take, and how long a stream of them may pause. */
    readonly threshold: Millis;
    readonly latency: LatencySpec | null;
    /** A traced request of an importer is traced in this account too. */
    readonly allowTrace: boolean;
}

interface MappingDestination {
    readonly subject: string;
    /** Percent. */
    readonly weight: number;
    /** Restricts the destination to servers of this cluster; "" is the default for all others. */
    readonly cluster: string;
}
interface ServiceImportSpec {
    readonly kind: "service";
    /** The exporting account, and the subject there. */
    readonly account: string;
    readonly subject: string;
    /** The local subject; may refer to the wildcards of `subject`. */
    readonly to: string;
    readonly share: boolean;
}
interface StreamImportSpec {
    readonly kind: "stream";
    /** The exporting account, and the subject there. */
    readonly account: string;
    readonly subject: string;
    /** The local subject; may refer to the wildcards of `subject`. */
    readonly to: string;
    /** Traced messages are traced in this account too. */
    readonly allowTrace: boolean;
}
/** Who may import an export. */
interface ExportAccess {
    /** The accounts that may import without an activation token; null if the export is public. */
    readonly accounts: readonly string[] | null;
    /** Position of the importer's name in the subject, from 1; 0 if not used. */
    readonly accountTokenPosition: number;
}
interface StreamExportDefinition extends ExportAccess {
    readonly kind: "stream";
    readonly subject: string;
}
/** A `threshold` of 0 selects the default. */
interface ServiceExportDefinition extends ExportAccess, ServiceExportSpec {
    readonly kind: "service";
}
type ExportDefinition = StreamExportDefinition | ServiceExportDefinition;
/** The local subject is `subject` behind `prefix`, or `to`, or `subject` if both are empty. */
interface StreamImportDefinition extends StreamImportSpec {
    readonly prefix: string;
}
type ImportDefinition = StreamImportDefinition | ServiceImportSpec;
/** One source of a mapping block; the order of definitions matters. */
interface MappingDefinition {
    readonly subject: string;
    readonly destinations: readonly MappingDestination[];
}

/** A duration to the nanosecond, as Go prints it: `1h30m0s`, `250ms`, `918.16µs`, `0s`. */
declare function formatDuration(duration: Millis): string;

interface JetStreamOptions {
    /** The other members apply even when false: a server without JetStream may have a domain. */
    readonly enabled: boolean;
    /** The directory as set in this block. `Options.storeDir` is the effective one. */
    readonly storeDir: string | null;
    /** Null: derived from the machine. */
    readonly maxMemoryStore: number | null;
    readonly maxFileStore: number | null;
    /** "" for none. */
    readonly domain: string;
    /** Null if it is not set. */
    readonly syncInterval: Millis | "always" | null;
    readonly strict: boolean;
    readonly key: string;
    readonly prevKey: string;
    readonly cipher: "chacha" | "aes";
    readonly limits: JetStreamServerLimits;
    readonly maxBufferedMsgs: number;
    readonly maxBufferedSize: number;
    readonly requestQueueLimit: number;
    /** Null: as `requestQueueLimit`. */
    readonly infoQueueLimit: number | null;
    readonly extensionHint: string;
    readonly uniqueTag: string;
    readonly maxOutstandingCatchup: number | null;
    readonly maxConcurrentIo: number;
    readonly metaCompact: number;
    readonly metaCompactSize: number;
    readonly metaCompactSync: boolean;
    readonly tpm: null;
    readonly streams: readonly DeclaredStream[];
    readonly buckets: readonly DeclaredBucket[];
}
/** What declared streams and buckets have in common. */
interface DeclaredEntry {
    readonly name: string;
    readonly account: string;
    readonly storage: "file" | "memory";
    readonly mirror: DeclaredMirror | null;
}
interface DeclaredMirror {
    readonly name: string;
    readonly domain: string;
}
/** 0 means no limit. */
interface DeclaredStreamLimits {
    readonly discard: "old" | "new";
    readonly maxAge: Millis;
    readonly maxBytes: number;
    readonly maxMsgs: number;
    readonly maxMsgsPerSubject: number;
}
interface DeclaredStream extends DeclaredEntry, DeclaredStreamLimits {
    readonly subjects: readonly string[];
    /** Each is an origin, like a mirror's. */
    readonly sources: readonly DeclaredMirror[];
    /** 0 leaves it to the server. */
    readonly duplicateWindow: Millis;
    readonly retention: "limits" | "workqueue";
    /** The limits to which an existing stream may be lowered. */
    readonly acceptLoss: Partial<DeclaredStreamLimits>;
}
/** 0 means no limit. */
interface DeclaredBucketLimits {
    readonly history: number;
    readonly ttl: Millis;
    readonly maxBytes: number;
}
interface DeclaredBucket extends DeclaredEntry, DeclaredBucketLimits {
    /** The limits to which an existing bucket may be lowered. */
    readonly acceptLoss: Partial<DeclaredBucketLimits>;
}
/** 0 means that a limit is not set. */
interface JetStreamServerLimits {
    readonly maxAckPending: number;
    readonly maxHaAssets: number;
    readonly maxRequestBatch: number;
    readonly duplicateWindow: Millis;
    /** Negative: unlimited. */
    readonly defaultMaxConsumers: number;
    readonly batch: JetStreamBatchLimits;
}
interface JetStreamBatchLimits {
    readonly maxInflightPerStream: number;
    readonly maxInflightTotal: number;
    readonly maxMsgs: number;
    readonly timeout: Millis;
}
/** -1 means unlimited. */
interface AccountJetStreamOptions {
    readonly maxMemory: number;
    readonly maxStore: number;
    readonly maxStreams: number;
    readonly maxConsumers: number;
    readonly maxAckPending: number;
    readonly memoryMaxStreamBytes: number;
    readonly storeMaxStreamBytes: number;
    readonly maxBytesRequired: boolean;
    readonly clusterTraffic: string;
}

/** Returns a current token, password or `.creds` text. It is called before each connection attempt. */
type SecretFunction = () => string | Promise<string>;
type SecretName = "token" | "password" | "credentials";
type SecretFunctions = {
    readonly [Name in SecretName]?: SecretFunction;
};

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

interface FleetOptions {
    /** Null: the name of the login. */
    readonly name: string | null;
    /** `{{name()}}` stands for the device's name. */
    readonly subjects: readonly string[];
    readonly store: "file" | "memory";
    /** Null: `fleet` in `store_dir`, or in the working directory. */
    readonly dir: string | null;
    readonly maxBytes: number;
    readonly requestsOnly: boolean;
    readonly stripPrefix: boolean;
    /** The public keys that may replace the file with this option. */
    readonly configKeys: readonly string[];
}

/** A limit or rate of 0 means none. */
interface SpoolOptions {
    readonly subjects: readonly string[];
    readonly store: "file" | "memory";
    /** Null: `spool` in `store_dir`, or in the working directory. */
    readonly dir: string | null;
    readonly maxBytes: number;
    readonly maxMsgs: number;
    readonly maxAge: Millis;
    readonly discard: "auto" | "old" | "new";
    readonly sync: Millis | "auto" | "always";
    readonly keepDelivered: Millis;
    /** Messages per second. */
    readonly rate: number;
    readonly noInterest: Millis | "keep" | "drop";
    readonly requests: boolean;
    readonly acknowledge: boolean;
    readonly confirm: "auto" | "stream" | "hub";
    readonly batch: boolean;
    readonly latest: readonly string[];
    readonly timestamp: "off" | "header" | "json";
    readonly timeKey: string;
    /** Only a remote's spool has one. `{{name()}}` stands for the name of the device or the server. */
    readonly prefix?: string | undefined;
}
/** Null uses the value in `leafnodes`. */
type ShapingOverrides = {
    readonly [K in keyof Shaping]: Shaping[K] | null;
};
/** A hub's entry for a leaf node, with `user` or `name` or both. It has a spool if it has subjects. */
interface LeafSpoolOptions extends SpoolOptions, ShapingOverrides {
    readonly user: string | null;
    readonly name: string | null;
    /** Null: the account of `user`, or the default account of leaf nodes. */
    readonly account: string | null;
    /** The limits of a template: the size of all its spools together, and their number. */
    readonly maxTotalBytes?: number | undefined;
    readonly maxDevices?: number | undefined;
}

/** All options of a server, with defaults applied. */
interface Options extends Readonly<Limits> {
    readonly host: string;
    /** -1 asks for any free port. */
    readonly port: number;
    readonly clientAdvertise: string | null;
    /** null uses the server ID as the name. */
    readonly serverName: string | null;
    readonly serverTags: readonly string[];
    readonly serverMetadata: Readonly<Record<string, string>>;
    readonly featureFlags: Readonly<Record<string, boolean>>;
    readonly debug: boolean;
    readonly trace: boolean;
    readonly traceVerbose: boolean;
    readonly traceHeaders: boolean;
    readonly logtime: boolean;
    readonly logtimeUtc: boolean;
    readonly logFormat: "nats" | "json";
    readonly logFile: string | null;
    /** 0 disables log rotation. */
    readonly logSizeLimit: number;
    readonly logMaxNum: number;
    readonly syslog: boolean;
    readonly remoteSyslog: string | null;
    readonly maxTracedMsgLen: number;
    readonly pidFile: string | null;
    readonly portsFileDir: string | null;
    readonly httpHost: string | null;
    /** 0 disables the monitoring listener. */
    readonly httpPort: number;
    readonly httpsPort: number;
    readonly httpBasePath: string;
    readonly ui: UiOptions;
    readonly authorization: AuthorizationOptions | null;
    readonly accounts: readonly AccountOptions[] | null;
    /** Subject mappings of the global account. */
    readonly mappings: readonly MappingDefinition[];
    readonly noAuthUser: string | null;
    readonly systemAccount: string | null;
    readonly noSystemAccount: boolean;
    /** 0: derived from `maxControlLine` and the kinds of logins. */
    readonly maxConnectLine: number;
    /** Empty: all are allowed. */
    readonly allowedAlgorithms: readonly string[];
    /** Operator JWTs, or names of files that hold one. */
    readonly operator: readonly string[];
    readonly trustedKeys: readonly string[];
    readonly resolver: ResolverOptions | null;
    readonly resolverTls: TlsOptions | null;
    readonly resolverPreload: Readonly<Record<string, string>> | null;
    readonly resolverPinnedAccounts: readonly string[];
    /** A file gives `resolverPinnedAccounts` as an empty list, which admits no account. */
    readonly pinsNoAccount?: boolean;
    /** A list of users is written but empty, and there is no other login. The server admits no client. */
    readonly listsNoUser?: boolean;
    readonly defaultSentinel: string | null;
    readonly proxies: ProxiesOptions | null;
    readonly tls: TlsOptions | null;
    readonly allowNonTls: boolean;
    readonly proxyProtocol: boolean;
    readonly leafnodes: LeafNodesOptions;
    readonly websocket: WebSocketOptions | null;
    readonly cluster: ClusterOptions | null;
    readonly gateway: GatewayOptions | null;
    readonly jetstream: JetStreamOptions;
    readonly mqtt: MqttOptions | null;
    readonly ocsp: boolean;
    readonly ocspCache: boolean;
    readonly storeDir: string | null;
    readonly defaultJsDomain: Readonly<Record<string, string>>;
    readonly profPort: number;
    readonly profBlockRate: number;
    readonly reloadBounds: boolean;
    readonly pingInterval: Millis;
    readonly pingMax: number;
    readonly writeTimeout: WriteTimeoutPolicy;
    readonly noFastProducerStall: boolean;
    readonly lameDuckDuration: Millis;
    readonly lameDuckGracePeriod: Millis;
    readonly disableSublistCache: boolean;
    readonly noHeaderSupport: boolean;
    readonly connectErrorReports: number;
    readonly reconnectErrorReports: number;
}
type WriteTimeoutPolicy = "default" | "close" | "retry";
/** What to do when a link's output buffer is full: drop messages, pause producers, or close. */
type PendingPolicy = "drop" | "pause" | "close";
/** A certificate and its key, as file names. */
interface CertificateFiles {
    readonly certFile: string;
    readonly keyFile: string;
}
interface TlsOptions {
    readonly certFile: string | null;
    readonly keyFile: string | null;
    readonly caFile: string | null;
    readonly certs: readonly CertificateFiles[];
    /** With `optional`, a client certificate is verified but not required. */
    readonly verify: boolean | "optional";
    readonly verifyAndMap: boolean;
    readonly verifyCertAndCheckKnownUrls: boolean;
    readonly insecure: boolean;
    /** null means 2 s. */
    readonly timeout: Millis | null;
    /** IANA names. An empty list means the secure suites, or with `allowInsecureCipherSuites` the platform's. */
    readonly cipherSuites: readonly string[];
    readonly allowInsecureCipherSuites: boolean;
    readonly curvePreferences: readonly string[];
    readonly minVersion: "1.2" | "1.3" | null;
    /** Handshakes per second; 0 is unlimited. */
    readonly connectionRateLimit: number;
    /** Lower-case hex SHA-256 of SubjectPublicKeyInfo. */
    readonly pinnedCerts: readonly string[];
    readonly handshakeFirst: HandshakeFirst;
}
/** Whether TLS starts before INFO. After `fallback` without a ClientHello, INFO is sent anyway. */
interface HandshakeFirst {
    readonly enabled: boolean;
    readonly fallback: Millis | null;
}
interface UserOptions {
    readonly user: string;
    readonly password: string;
    readonly account: string;
    readonly permissions: Permissions | null;
    /** An empty list allows all types. */
    readonly allowedConnectionTypes: readonly ConnectionType[];
    readonly proxyRequired: boolean;
}
interface NkeyUserOptions {
    /** The public user key, `U…`. */
    readonly nkey: string;
    readonly account: string;
    readonly permissions: Permissions | null;
    readonly allowedConnectionTypes: readonly ConnectionType[];
    readonly proxyRequired: boolean;
}
interface AuthorizationOptions {
    /** The single user, "" if none. */
    readonly user: string;
    readonly password: string;
    readonly token: string;
    readonly timeout: Millis | null;
    /** These users belong to `$G`, and have the default permissions already applied. */
    readonly users: readonly UserOptions[];
    readonly nkeys: readonly NkeyUserOptions[];
    readonly defaultPermissions: Permissions | null;
    readonly authCallout: AuthCalloutOptions | null;
    readonly proxyRequired: boolean;
}
interface AuthCalloutOptions {
    readonly issuer: string;
    readonly account: string;
    readonly authUsers: readonly string[];
    readonly xkey: string | null;
    readonly allowedAccounts: readonly string[];
}
/** -1 stands for "no limit". */
interface AccountLimits {
    readonly maxConnections: number;
    readonly maxSubscriptions: number;
    readonly maxPayload: number;
    readonly maxLeafnodes: number;
}
interface AccountOptions {
    readonly name: string;
    /** The public account key, if given. */
    readonly nkey: string | null;
    readonly users: readonly UserOptions[];
    readonly nkeys: readonly NkeyUserOptions[];
    readonly defaultPermissions: Permissions | null;
    readonly exports: readonly ExportDefinition[];
    readonly imports: readonly ImportDefinition[];
    readonly mappings: readonly MappingDefinition[];
    readonly limits: AccountLimits;
    readonly jetstream: AccountJetStreamOptions | null;
    readonly msgTrace: {
        readonly dest: string;
        readonly sampling: number;
    } | null;
}
type ResolverOptions = {
    readonly type: "memory";
} | {
    readonly type: "url";
    readonly url: string;
} | {
    readonly type: "full" | "cache";
    readonly dir: string;
    readonly allowDelete: boolean;
    readonly hardDelete: boolean;
    /** How often full resolvers compare their stores. */
    readonly interval: Millis;
    /** -1: unlimited. */
    readonly limit: number;
    /** How long a cache resolver keeps an unused JWT. */
    readonly ttl: Millis;
    readonly timeout: Millis;
};
interface ProxiesOptions {
    /** Public keys of the trusted proxies. */
    readonly trusted: readonly string[];
}
/** Effective modes of the `compression` option; `s2_auto` picks by round-trip time. */
type CompressionChoice = "not supported" | "off" | "accept" | "s2_auto" | "s2_uncompressed" | "s2_fast" | "s2_better" | "s2_best";
interface CompressionOptions {
    readonly mode: CompressionChoice;
    /** The ascending round-trip times at which `s2_auto` changes level. 0 skips a level. */
    readonly rttThresholds: readonly Millis[];
}
interface LeafNodesOptions extends Shaping {
    readonly host: string;
    /** 0 disables the listener. */
    readonly port: number;
    readonly authorization: LeafAuthorizationOptions | null;
    readonly remotes: readonly LeafRemoteOptions[];
    readonly spools: readonly LeafSpoolOptions[];
    readonly reconnect: Millis;
    readonly dialTimeout: Millis;
    readonly tls: TlsOptions | null;
    readonly advertise: string | null;
    readonly noAdvertise: boolean;
    readonly minVersion: string | null;
    readonly compression: CompressionOptions;
    readonly isolateLeafnodeInterest: boolean;
    /** For each account. 0 lists no new devices. */
    readonly maxRosterSize: number;
    /** null uses the top-level value. */
    readonly pingInterval: Millis | null;
    readonly pingMax: number | null;
    /** null uses the top-level value. */
    readonly writeDeadline: Millis | null;
    readonly writeTimeout: WriteTimeoutPolicy;
    /** null uses the top-level value. */
    readonly maxPending: number | null;
    readonly pendingPolicy: PendingPolicy;
    readonly maxLag: Millis;
}
interface LeafAuthorizationOptions {
    readonly user: string;
    readonly password: string;
    readonly nkey: string | null;
    /** The account for the single user, the nkey, or unauthenticated links. */
    readonly account: string;
    readonly timeout: Millis | null;
    readonly users: readonly LeafUserOptions[];
    readonly proxyRequired: boolean;
}
interface LeafUserOptions {
    readonly user: string;
    readonly password: string;
    readonly account: string;
    readonly proxyRequired: boolean;
}
interface LeafRemoteOptions extends Shaping {
    readonly urls: readonly ServerUrl[];
    readonly account: string;
    readonly credentials: string | null;
    /** The functions that a program gave for `token`, `password` and `credentials`. */
    readonly secrets?: SecretFunctions;
    /** Whether a token is also sent as the user name. If it is null, the hub's refusals decide. */
    readonly tokenAsUser: boolean | null;
    /** A user seed, `SU…`. */
    readonly nkey: string | null;
    readonly tls: TlsOptions | null;
    readonly hub: boolean;
    readonly denyImports: readonly string[];
    readonly denyExports: readonly string[];
    /** null allows all subjects. */
    readonly allowImports: readonly string[] | null;
    readonly allowExports: readonly string[] | null;
    readonly noRandomize: boolean;
    readonly wsCompression: boolean;
    readonly wsNoMasking: boolean;
    readonly jetstreamClusterMigrate: {
        readonly leaderMigrateDelay: Millis;
    } | null;
    readonly isolateLeafnodeInterest: boolean;
    readonly requestIsolation: boolean;
    readonly compression: CompressionOptions;
    /** null adapts the timeout to the line. */
    readonly firstInfoTimeout: Millis | null;
    /** null uses the value in `leafnodes`. */
    readonly dialTimeout: Millis | null;
    readonly disabled: boolean;
    readonly proxy: HttpProxyOptions | null;
    readonly ignoreDiscoveredServers: boolean;
    /** Whether `/healthz?links=1` fails while this link is down. */
    readonly required: boolean;
    /** The maximum delay of the exponential backoff between attempts. If it is null, the cause of the failure decides. */
    readonly reconnectMax: Millis | null;
    /** null uses the value in `leafnodes`. */
    readonly maxPending: number | null;
    /** null uses the value in `leafnodes`. */
    readonly pendingPolicy: PendingPolicy | null;
    /** null uses the value in `leafnodes`. */
    readonly maxLag: Millis | null;
    readonly filter: LinkFilter | null;
    readonly spool: SpoolOptions | null;
    readonly fleet: FleetOptions | null;
}
interface HttpProxyOptions {
    readonly url: string;
    readonly username: string;
    readonly password: string;
    readonly timeout: Millis;
    readonly tls: TlsOptions | null;
}
/** A parsed server URL, with the default port filled in. */
interface ServerUrl {
    readonly scheme: string;
    readonly host: string;
    readonly port: number;
    readonly user: string | null;
    readonly password: string | null;
    readonly path: string;
    /** The URL as configured, with the default port added. */
    readonly text: string;
}
interface WebSocketOptions {
    readonly host: string;
    /** 0 disables the listener. */
    readonly port: number;
    readonly advertise: string | null;
    readonly noTls: boolean;
    readonly tls: TlsOptions | null;
    readonly sameOrigin: boolean;
    readonly allowedOrigins: readonly string[];
    readonly handshakeTimeout: Millis;
    readonly compression: boolean;
    readonly authorization: SimpleAuthorizationOptions | null;
    readonly jwtCookie: string | null;
    readonly userCookie: string | null;
    readonly passCookie: string | null;
    readonly tokenCookie: string | null;
    readonly noAuthUser: string | null;
    readonly headers: Readonly<Record<string, string>>;
    /** null uses the top-level value. */
    readonly pingInterval: Millis | null;
}
/** A duration or count of 0 stands for the default. */
interface MqttOptions {
    readonly host: string;
    /** 0 disables MQTT. */
    readonly port: number;
    readonly tls: TlsOptions | null;
    readonly authorization: SimpleAuthorizationOptions | null;
    readonly noAuthUser: string | null;
    readonly ackWait: Millis;
    readonly maxAckPending: number;
    readonly jsDomain: string;
    readonly jsApiTimeout: Millis;
    readonly streamReplicas: number;
    readonly consumerReplicas: number;
    readonly consumerMemoryStorage: boolean;
    readonly consumerInactiveThreshold: Millis;
    readonly rejectQos2Publish: boolean;
    readonly downgradeQos2Subscribe: boolean;
    /** Further ports of the same broker. */
    readonly listeners: readonly MqttListenerOptions[];
}
interface MqttListenerOptions {
    readonly host: string;
    readonly port: number;
    readonly tls: TlsOptions | null;
    readonly allowAnonymous: boolean;
}
interface SimpleAuthorizationOptions {
    readonly user: string;
    readonly password: string;
    readonly token: string;
    readonly timeout: Millis | null;
}
interface ClusterOptions {
    /** null adopts another member's cluster name, or generates one. */
    readonly name: string | null;
    readonly host: string;
    /** 0 disables clustering. */
    readonly port: number;
    readonly authorization: AuthorizationOptions | null;
    /** The old password, still accepted during a rolling password change, or "". */
    readonly previousPassword: string;
    /** `publish` holds the route `import` rules, and `subscribe` the `export` rules. */
    readonly permissions: Permissions | null;
    readonly tls: TlsOptions | null;
    readonly routes: readonly ServerUrl[];
    readonly advertise: string | null;
    readonly noAdvertise: boolean;
    readonly connectRetries: number;
    readonly connectBackoff: boolean;
    /** A negative size uses one connection for all accounts, as servers before 2.10 do. */
    readonly poolSize: number;
    readonly accounts: readonly string[];
    readonly compression: CompressionOptions;
    /** null uses the top-level value. */
    readonly pingInterval: Millis | null;
    readonly pingMax: number | null;
    readonly writeDeadline: Millis | null;
    readonly writeTimeout: WriteTimeoutPolicy;
}
interface GatewayOptions {
    readonly name: string | null;
    readonly host: string;
    /** 0 disables gateways. */
    readonly port: number;
    readonly authorization: AuthorizationOptions | null;
    readonly tls: TlsOptions | null;
    readonly advertise: string | null;
    readonly connectRetries: number;
    readonly connectBackoff: boolean;
    readonly gateways: readonly RemoteGatewayOptions[];
    readonly rejectUnknownCluster: boolean;
    /** null uses the top-level value. */
    readonly writeDeadline: Millis | null;
    readonly writeTimeout: WriteTimeoutPolicy;
}
interface RemoteGatewayOptions {
    readonly name: string;
    readonly urls: readonly ServerUrl[];
    /** null uses the settings of the `gateway` block. */
    readonly tls: TlsOptions | null;
}
/** The options of the dashboard. */
interface UiOptions {
    /** Null makes the dashboard read-only. */
    readonly token: string | null;
    readonly maxPages: number;
    readonly keepHistory: boolean;
    /** Whether NATS users may log in to see messages. */
    readonly messages: boolean;
    readonly hosts: readonly string[];
}

interface ConfigHost$1 {
    /** Reads a file, or throws a printable error such as `open x: no such file or directory`. */
    readFile(path: string): string;
    env(name: string): string | undefined;
    /** Joins path elements and cleans the result; `b` stays below `a` even when it is absolute. */
    join(a: string, b: string): string;
    dirname(path: string): string;
    /** Lower-case hex SHA-256 of the UTF-8 text. */
    sha256(text: string): string;
    /** Checks the files of a TLS block. If the block is not `isSound`, only checks readability. */
    checkTls?(tls: TlsOptions, isSound: boolean): readonly string[];
    /** Validates an operator JWT. Returns an error text or null. */
    checkOperatorJwt?(jwt: string): string | null;
    /** Whether an account JWT decodes. */
    checkAccountJwt?(jwt: string): boolean;
    /** Whether a file or directory exists. */
    exists?(path: string): boolean;
    /** Why a directory and its parents cannot be made, or null. It need not make them, because a start does. */
    makeDirectory?(path: string): string | null;
}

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
/** Formats a problem as one line, with its position. */
declare function formatProblem(problem: ConfigProblem): string;
/** `file:line:column`, or the option's path; "" where nothing is known. */
declare function placeText(place: Place | null): string;

type ConfigValue = 
/** `padded` is the text with the Unicode spaces beside it, as nats-server reads it. */
{
    readonly kind: "string";
    readonly text: string;
    readonly padded?: string;
}
/** `written` is the text of a number with a suffix, such as `2m`. */
 | {
    readonly kind: "integer";
    readonly value: bigint;
    readonly written?: string;
} | {
    readonly kind: "float";
    readonly value: number;
    readonly written?: string;
} | {
    readonly kind: "boolean";
    readonly value: boolean;
} | {
    readonly kind: "timestamp";
    readonly text: string;
} | {
    readonly kind: "array";
    readonly items: readonly ConfigNode[];
} | {
    readonly kind: "map";
    readonly entries: ReadonlyMap<string, ConfigNode>;
}
/** A JavaScript value such as `null`, `NaN` or a function. `what` describes it in errors. */
 | {
    readonly kind: "foreign";
    readonly what: string;
    readonly value: unknown;
};
interface ConfigNode {
    readonly value: ConfigValue;
    readonly file: string;
    readonly line: number;
    readonly column: number;
    /** The option path of a value given by a program (`leafnodes.remotes[0].urls`); null in files. */
    readonly path: string | null;
    /** Set when a variable refers to this value. Its key is then not reported as unknown. */
    usedVariable: boolean;
    /** The earlier values of the same key, which this one replaced. */
    replaces?: ConfigNode[];
    /** The members of a program's block that were `undefined`. */
    readonly unset?: readonly string[];
}

/** Whether a changed option takes effect in a running server. */
type ReloadClass = "hot" | "restart";

/**
 * A member's name (`denyExports`), an index of a list, or a name chosen by the user (of an
 * account).
 */
type PlaceStep = string | number;
declare class ConfigPlaces {
    #private;
    constructor(root: ConfigNode | null);
    /** The node at a path, or null if it was not configured. */
    node(...steps: readonly PlaceStep[]): ConfigNode | null;
    /** The position of the deepest configured part of a path. */
    of(...steps: readonly PlaceStep[]): Place | null;
    /** The position of a subject in a list, or of the list itself if the subject is not in it. */
    entry(list: ConfigNode | null, subject: string): Place | null;
    /** Finds the block of the user with this name, token or nkey. */
    user(name: string): ConfigNode | null;
    /** The node of a user's allow or deny list, or of its closest configured ancestor. */
    permission(user: ConfigNode, direction: "publish" | "subscribe", list: "allow" | "deny" | null): ConfigNode | null;
}

/** Metadata about the source of loaded options. */
interface OptionsOrigin {
    /** Dotted option names that were given (`leafnodes.port`), as opposed to defaulted. */
    readonly explicit: ReadonlySet<string>;
    /** Whether some configured password is not a bcrypt hash. */
    readonly plaintextPasswords: boolean;
    /** `sha256:<hex>` of the parsed file, or "". */
    readonly digest: string;
    /** The file the options were read from, or null. */
    readonly file: string | null;
    /** The source position of each option. */
    readonly places: ConfigPlaces;
}
/** Options together with their origin and warnings. */
interface LoadedOptions {
    readonly options: Options;
    readonly origin: OptionsOrigin;
    /** Warnings do not stop a server from starting, but they fail a configuration check. */
    readonly warnings: readonly ConfigProblem[];
}
/** A JSON value. `undefined` counts as absent. */
type InputValue = string | number | boolean | null | undefined | readonly InputValue[] | {
    readonly [name: string]: InputValue;
};
/** Returns the default options. */
declare function defaultOptions(): LoadedOptions;
/** Whether a configured password is a bcrypt hash. */
declare const isBcryptHash: (password: string) => boolean;

/** The password users of `authorization` and of all accounts. */
declare function allUsers(options: Pick<Options, "authorization" | "accounts">): readonly UserOptions[];
/** The nkey users of `authorization` and of all accounts. */
declare function allNkeys(options: Pick<Options, "authorization" | "accounts">): readonly NkeyUserOptions[];
/** Returns every reason why a server cannot start with these options, the most relevant first. */
declare function validateOptions(options: Options): readonly string[];

/** Returns null for a malformed URL. `defaultPort` fills in a missing port. */
declare function parseServerUrl(input: string, defaultPort: number): ServerUrl | null;

/** A key that identifies a remote by its URLs, account and credentials. */
declare function remoteIdentity(remote: LeafRemoteOptions): string;

interface OptionDescription {
    readonly name: string;
    readonly aliases: readonly string[];
    readonly kind: string;
    /** The default as configuration text; "" where there is none. */
    readonly fallback: string;
    readonly reload: ReloadClass;
    readonly doc: string;
    readonly unsupported: boolean;
    /** The name of the nested table, if the option is a block or a list or map of blocks. */
    readonly block: string | null;
    /** Whether a program may say `null` for "not configured". */
    readonly nullable: boolean;
}
interface BlockDescription {
    /** `leafnodes.remotes`; `options` for the top level. */
    readonly name: string;
    readonly options: readonly OptionDescription[];
}
/** Every block and every option there is. */
declare function describeOptions(): readonly BlockDescription[];

type MappingOptions = AccountOptions["mappings"][number];
type ExportOptions = AccountOptions["exports"][number];
type StreamExport = Extract<ExportOptions, {
    kind: "stream";
}>;
type ServiceExport = Extract<ExportOptions, {
    kind: "service";
}>;
type LatencyOptions = NonNullable<ServiceExport["latency"]>;
type ImportOptions = AccountOptions["imports"][number];
type StreamImport = Extract<ImportOptions, {
    kind: "stream";
}>;
type ServiceImport = Extract<ImportOptions, {
    kind: "service";
}>;
/** What reading a configuration needs from its surroundings. */
interface ConfigHost extends Omit<ConfigHost$1, "checkTls"> {
    /** What is wrong with the files of a TLS block, or null. */
    checkTls?(tls: TlsOptions): string | null;
}
/** Reads a configuration file. Throws a `ConfigError` that lists every problem. */
declare function loadConfig(host: ConfigHost, file: string): LoadedOptions;
/** As `loadConfig`, for a text. `file` is its name in errors, and the base of its includes. */
declare function loadConfigText(host: ConfigHost, text: string, file?: string): LoadedOptions;
/** The name of a remote in messages. */
declare function remoteName(remote: LeafRemoteOptions): string;
/** Milliseconds for a text such as `1h30m`, or what is wrong with it. */
declare function parseDuration(text: string): number | {
    readonly fault: string;
};
/** The URL without its password or token, for logs and messages. */
declare function redactedUrl(url: ServerUrl): string;

export { ConfigError, ConfigPlaces, allNkeys, allUsers, defaultOptions, describeOptions, formatDuration, formatProblem, isBcryptHash, loadConfig, loadConfigText, parseDuration, parseServerUrl, placeText, redactedUrl, remoteIdentity, remoteName, validateOptions };
export type {
  AccountLimits,
  AccountOptions,
  AuthCalloutOptions,
  AuthorizationOptions,
  CertificateFiles,
  ClusterOptions,
  CompressionChoice,
  CompressionOptions,
  ConfigHost,
  ConfigProblem,
  ExportOptions,
  GatewayOptions,
  HandshakeFirst,
  HttpProxyOptions,
  ImportOptions,
  InputValue,
  LatencyOptions,
  LeafAuthorizationOptions,
  LeafNodesOptions,
  LeafRemoteOptions,
  LeafUserOptions,
  LoadedOptions,
  MappingOptions,
  MqttListenerOptions,
  MqttOptions,
  NkeyUserOptions,
  Options,
  OptionsOrigin,
  PendingPolicy,
  Place,
  PlaceStep,
  ProxiesOptions,
  RemoteGatewayOptions,
  ResolverOptions,
  ServerUrl,
  ServiceExport,
  ServiceImport,
  SimpleAuthorizationOptions,
  StreamExport,
  StreamImport,
  TlsOptions,
  UiOptions,
  UserOptions,
  WebSocketOptions,
  WriteTimeoutPolicy,
};
