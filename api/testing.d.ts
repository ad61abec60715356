import * as server from './frond.js';
import { StartOptions, Server } from './frond.js';
export { Server, StartOptions } from './frond.js';

/**
 * The reasons why a link closed, as `/connz?state=closed`, logs and advisories print them. The
 * texts and their order (numbered from 1) must match nats-server's.
 */
declare const CLOSED_STATES: readonly ["Client Closed", "Authentication Timeout", "Authentication Failure", "TLS Handshake Failure", "Slow Consumer (Pending Bytes)", "Slow Consumer (Write Deadline)", "Write Error", "Read Error", "Parse Error", "Stale Connection", "Protocol Violation", "Bad Client Protocol Version", "Incorrect Port", "Maximum Account Connections Exceeded", "Maximum Connections Exceeded", "Maximum Message Payload Exceeded", "Maximum Control Line Exceeded", "Maximum Subscriptions Exceeded", "Duplicate Route", "Route Removed", "Server Shutdown", "Authentication Expired", "Wrong Gateway", "Missing Account", "Credentials Revoked", "Internal Client", "Message Header Violation", "No Responders Requires Headers", "Cluster Name Conflict", "Duplicate Remote LeafNode Connection", "Duplicate Client ID", "Duplicate Server Name", "Minimum Version Required", "Cluster Names Identical", "Kicked", "Proxy Not Trusted", "Proxy Required"];
type ClosedState = (typeof CLOSED_STATES)[number];

/**
 * Milliseconds, possibly fractional: a duration, or a reading of the driver's monotonic clock,
 * whose zero is arbitrary. The engine never reads a clock itself.
 */
type Millis = number;
type LogLevel = "fatal" | "error" | "warn" | "notice" | "debug" | "trace";
/** Identifies one open link inside one engine: the `cid`/`lid` of logs and monitoring. */
type LinkId = number;
/** The engine's interface to the transports of its links. It never calls back into the engine. */
interface Outlet {
    /**
     * Writes a frame and returns the bytes that the transport still buffers for this link. At 0 the
     * caller may reuse the buffer; otherwise the buffer belongs to the transport.
     */
    write(link: LinkId, frame: Uint8Array): number;
    /** Writes frames in order. Returns the same as `write`. */
    writev(link: LinkId, frames: readonly Uint8Array[]): number;
    /**
     * A number that changes whenever the transport writes any bytes of the link, even part of a
     * frame. Used only for slow writes. Without it, progress is taken from `write` and `drained`.
     */
    progress?(link: LinkId): number;
    /** The byte counts of a link's transport. Without it, output counts as uncompressed. */
    meter?(link: LinkId): WireMeter | null;
    /** Closes the transport; with `flush` what was written before goes out first. */
    close(link: LinkId, flush: boolean, reason: ClosedState): void;
    /** Stops and restarts reading from the peer. */
    pause(link: LinkId): void;
    resume(link: LinkId): void;
    /** Starts the TLS handshake of a solicited leaf link. The driver then calls `tlsEstablished`. */
    startTls(link: LinkId): void;
    /** From the next written (or received) byte on, this direction is S2-framed. */
    compress(link: LinkId, direction: "write" | "read", mode: CompressionMode): void;
}
/** The bytes of one direction of a connection. */
interface WireBytes {
    /** The NATS protocol, before compression. */
    readonly plain: number;
    /** The TCP payload: compressed, with TLS and WebSocket framing. */
    readonly wire: number;
}
type WireTraffic = Readonly<Record<"in" | "out", WireBytes>>;
interface WireMeter {
    /** The bytes for the wire in all writes so far, whether or not they have left. */
    readonly written: number;
    /** Estimates the size of one write after compression, without sending it. */
    compressedSize(frames: readonly Uint8Array[]): number;
    traffic(): WireTraffic;
    /**
     * The latest report on the socket's send queue, or null if there is none. A call also asks for a
     * new report, which is ready about a second later.
     */
    sendQueue?(): SendQueueReport | null;
}
/** What the operating system knows about the output of a TCP connection. */
interface SendQueueReport {
    /** The total bytes that the other end has acknowledged. */
    readonly acknowledged: number;
    /** TCP has repeated a packet and has had no answer yet. */
    readonly isRetrying: boolean;
    /** The other end had acknowledged all output. It may be a TCP proxy, so this proves no arrival. */
    readonly isDelivered: boolean;
}
/** Effective S2 modes of a link; `off` and `not supported` are labels without framing. */
type CompressionMode = "not supported" | "off" | "s2_uncompressed" | "s2_fast" | "s2_better" | "s2_best";
/** What is known of a link's TLS; null on plain links. */
interface TlsState {
    readonly version: string;
    readonly cipher: string;
    /** The peer's certificate chain, leaf first; empty if it sent none. */
    readonly peerCertificates: readonly PeerCertificate[];
    /** For a verified peer, the PEM chain from its certificate up to the trusted one in `ca_file`. */
    readonly verifiedChain?: () => readonly string[];
    /** On an outgoing connection, when this side's certificate expires, in Unix milliseconds. */
    readonly ownNotAfter?: number;
    /** An outgoing connection resumed an earlier session, whose certificates are shown. */
    readonly isResumed?: boolean;
    /** An incoming connection used `handshake_first`: it began with TLS instead of an INFO. */
    readonly isFirst?: boolean;
}
interface PeerCertificate {
    /** RFC 2253 text of the subject, most specific first (`CN=www,OU=Eng,O=Acme`). */
    readonly subject: string;
    readonly emails: readonly string[];
    readonly dnsNames: readonly string[];
    readonly uris: readonly string[];
    /** Lower-case hex SHA-256 of the DER SubjectPublicKeyInfo, and of the certificate. */
    readonly spkiSha256: string;
    readonly certSha256: string;
    /** When the certificate expires, in Unix milliseconds. */
    readonly notAfter?: number;
    /** The whole certificate as PEM. */
    readonly pem?: string;
}
/** The members of CONNECT that decide who the peer is; absent ones are "". */
interface Credentials {
    readonly user: string;
    readonly pass: string;
    readonly authToken: string;
    readonly nkey: string;
    readonly jwt: string;
    readonly sig: string;
    readonly proxySig: string;
}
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

/** The branded type for strings that hold one byte per character. */
declare const ONE_CHARACTER_PER_BYTE: unique symbol;
/**
 * The core's form of a subject, queue name or sid. Convert with `utf8ToLatin1` and `latin1ToUtf8`.
 * The compiler rejects an ordinary string in its place.
 */
type Latin1 = "" | (string & {
    readonly [ONE_CHARACTER_PER_BYTE]: true;
});

/** A negative `maxConnections` refuses all clients, and a `writeDeadline` of 0 never expires. */
interface EngineOptions extends Limits {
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
interface WebsocketInfo {
    host: string;
    port: number;
    tls: boolean;
    authTimeout: Millis;
    pingInterval: Millis;
    connectUrls: readonly string[];
}
interface LeafOptions {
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
interface RouteCredentials {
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
interface RouteOptions {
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
    authorize: ((credentials: RouteCredentials, later: (isAllowed: boolean) => void) => boolean | null) | null;
    /** Whether `previous_password` is set. `authorize` alone decides which routes stay. */
    isRotating: boolean;
    /** The cluster name was generated, and a peer's configured name replaces it. */
    isNameDynamic: boolean;
    /** The subjects that this server may import from and export to other members. */
    permissions: {
        readonly import: SubjectRules;
        readonly export: SubjectRules;
    } | null;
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
type WriteTimeout = "default" | "close" | "retry";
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

interface Shaping {
    /** The subjects whose messages overtake all others. */
    readonly urgent: readonly string[];
    /** How long other messages are collected before they are sent. 0 sends them at once. */
    readonly linger: Millis;
    /** Set if `linger` was given. Otherwise the readings of a busy spool linger briefly. */
    readonly hasLinger?: boolean;
    /** Bytes per second after compression. 0 means no limit. */
    readonly maxBandwidth: number;
}

/** A message as a remote's filter sees it. Subject and reply are Latin-1. */
interface CrossingMessage {
    readonly direction: "out" | "in";
    readonly subject: Latin1;
    readonly reply: Latin1;
    /** The header block with its final empty line; empty if there are no headers. */
    readonly header: Uint8Array;
    readonly payload: Uint8Array;
}
/** A filter's new subject and header block. Null keeps the original. */
interface Rewritten {
    readonly subject: Latin1 | null;
    readonly header: Uint8Array | null;
}
type CrossingFilter = (message: CrossingMessage) => "keep" | "drop" | Rewritten;
interface RemoteSpec {
    /** Identifies the remote in logs and monitoring. */
    readonly id: string;
    /** `host:port` of the URL that was dialled, for the log. */
    readonly address: string;
    /** The local account that the link is bound to. */
    readonly account: string;
    readonly hub: boolean;
    readonly denyImports: readonly string[];
    readonly denyExports: readonly string[];
    /** Allow-lists, which nats-server lacks; null = everything. */
    readonly allowImports: readonly string[] | null;
    readonly allowExports: readonly string[] | null;
    readonly isolated: boolean;
    readonly requestIsolation: boolean;
    /** The configured mode: `off`, `accept`, `s2_auto`, …. */
    readonly compression: string;
    /** Milliseconds of RTT that separate the levels of `s2_auto`. */
    readonly rttThresholds: readonly number[];
    readonly firstInfoTimeout: number;
    /** The user has not set `firstInfoTimeout`, so a slow line gets more time. */
    readonly adaptsInfoTimeout?: boolean;
    /** The timeout of the TLS handshake that follows the first INFO. */
    readonly tlsTimeout?: Millis;
    /** The backlog limit and policy of this link; null uses `EngineOptions.leaf`. */
    readonly maxPending: number | null;
    readonly pendingPolicy: "drop" | "pause" | "close" | null;
    readonly maxLag: Millis | null;
    /** The remote has a spool, which sends nothing before the PONG that follows the hub's interest. */
    readonly awaitsInterest?: boolean;
    /** A callback for every message that crosses the link, or null. */
    readonly filter: CrossingFilter | null;
    /**
     * If set, the link only reads the hub's permissions: it calls this function and closes. It logs in
     * under another name, so that the hub does not take it for a duplicate of the remote's real link.
     */
    readonly permissionsRead?: (() => void) | undefined;
    /**
     * Asked when the hub's first INFO has arrived, and again before CONNECT is sent. If it returns
     * false, the remote has closed the link.
     */
    readonly proceeds?: ((stage: "answered" | "login") => boolean) | undefined;
    /** Called when a step of the handshake times out. Returns until when the link stays open, or 0. */
    readonly overdue?: (() => Millis) | undefined;
    /** Called when the link becomes suspect, and when it is heard again. */
    readonly suspicionChanged?: (() => void) | undefined;
    /** False for interest whose messages need not outlast the link. */
    isLive?(subject: Latin1): boolean | undefined;
    /** TLS is wanted whatever INFO says (a `tls {}` block, `wss`). */
    readonly tls: boolean;
    /** Whether the transport is a WebSocket, already past its upgrade. */
    readonly websocket: boolean;
    /**
     * Returns the credentials for CONNECT, signed for this nonce. Throws an error for the log if they
     * cannot be read or are malformed.
     */
    credentials(nonce: string): Partial<Credentials>;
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

type ImportSpec = ServiceImportSpec | StreamImportSpec;
/**
 * An account's definition. Subjects are ordinary strings here and are converted to Latin-1 later.
 */
interface AccountSpec {
    readonly name: string;
    /** The name shown in logs. */
    readonly label: string;
    readonly limits: AccountLimits;
    readonly mappings: readonly MappingSpec[];
    /** Service exports only. A stream export grants permission but has no effect at run time. */
    readonly exports: readonly ServiceExportSpec[];
    readonly imports: readonly ImportSpec[];
    readonly msgTrace: TraceDestination | null;
}
interface MappingSpec {
    readonly source: string;
    readonly destinations: readonly MappingDestination[];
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

interface AccountLimits {
    /** -1 = unlimited. */
    readonly maxConnections: number;
    readonly maxLeafNodes: number;
    readonly maxSubscriptions: number;
    readonly maxPayload: number;
}
/** The destination and sampling rate for traces that only a `traceparent` header asks for. */
interface TraceDestination {
    readonly destination: string;
    /** Percent. */
    readonly sampling: number;
}

/**
 * A source of time and callbacks. Each scheduling method returns a function that cancels the call.
 */
interface Clock {
    now(): Millis;
    /** Calls `fire` at `deadline`, never synchronously. With `mayExit` the process need not wait. */
    at(deadline: Millis, fire: () => void, mayExit: boolean): () => void;
    /** Calls `fire` right after the input that is already waiting. */
    soon(fire: () => void): () => void;
}

interface Alarm {
    readonly at: number;
    readonly order: number;
    fire: (() => void) | null;
}
/** @deprecated Outside Frond, use `virtualCluster`, whose `run` advances the time. */
declare class VirtualClock {
    #private;
    now: number;
    /** The offset of the simulated wall clock from `now`, changed by `Simulation.setClock`. */
    ahead: number;
    constructor(start?: number);
    /** Alarms that are set and not cancelled. */
    get pending(): number;
    /** The time of the next callback, or Infinity. */
    get nextAt(): number;
    at(time: number, fire: () => void): Alarm;
    after(delay: number, fire: () => void): Alarm;
    cancel(alarm: Alarm | null): void;
    /** This clock in the form that the server layer's timers take. */
    asClock(): Clock;
    /** Stops all further callbacks, which ends a failed run early. */
    stop(): void;
    /** Lets `duration` milliseconds pass. */
    run(duration: number): void;
    runUntil(time: number): void;
}

/**
 * A seeded generator of random values (mulberry32). The same seed gives the same run on every
 * machine, which is what makes a failing simulation or fuzz run replayable.
 * @deprecated Outside Frond, give `virtualCluster` a `seed`, or use a generator of your own.
 */
declare class Random {
    #private;
    readonly seed: number;
    constructor(seed: number);
    /** Uniform in [0, 1). */
    next(): number;
    /** An integer in [0, n). */
    below(n: number): number;
    /** An integer in [low, high]. */
    between(low: number, high: number): number;
    chance(probability: number): boolean;
    pick<T>(list: readonly T[]): T;
    bytes(length: number): Uint8Array;
    shuffle<T>(list: readonly T[]): T[];
    /** The generator for part `n` of a run, which does not depend on how the other parts ran. */
    part(n: number): Random;
    /** A generator of its own, so that one part of a run can change without shifting the others. */
    fork(): Random;
}

/** A clock and a random source, which is all that timers and dial loops depend on. */
interface Runtime {
    readonly clock: Clock;
    /** A uniform number in [0, 1), not for secrets. */
    random(): number;
}

interface EngineOptionsInput extends Partial<Omit<EngineOptions, "leaf">> {
    readonly leaf?: Partial<LeafOptions>;
    /** The former name of `maxProducerStall`. It is ignored if both are given. */
    readonly maxStall?: number;
}
interface LogLine {
    readonly level: LogLevel;
    readonly label: string;
    readonly text: string;
}
interface TestUser {
    readonly account: string;
    readonly pass?: string;
    readonly permissions?: Permissions | null;
    readonly maxPayload?: number;
    readonly maxSubscriptions?: number;
    /** Milliseconds since 1970. */
    readonly expires?: number;
}

interface LineOptions {
    /** One way, in milliseconds. */
    readonly latency: number;
    readonly bytesPerSecond: number;
    /** The combined size of both kernels' socket buffers for one direction. */
    readonly bufferBytes: number;
    /** The probability that a read is split at a random point. */
    readonly splitChance: number;
}
interface SocketHandler {
    /** `owned`: the bytes stay as they are after the call. */
    data(chunk: Uint8Array, owned: boolean): void;
    closed(): void;
    drained(queued: number): void;
}
/** One direction of a connection. */
declare class Pipe {
    #private;
    readonly clock: VirtualClock;
    readonly random: Random;
    line: LineOptions;
    writer: SimSocket | null;
    reader: SimSocket | null;
    constructor(clock: VirtualClock, random: Random, line: LineOptions);
    get heldBytes(): number;
    get backlogBytes(): number;
    get isPaused(): boolean;
    write(frame: Uint8Array): number;
    end(flush: boolean): void;
    /** Stops delivery in this direction until `time`, without notifying the writer. */
    stallUntil(time: number): void;
    pause(paused: boolean): void;
    /** Discards all data in flight, and stops all callbacks. */
    destroy(): void;
}
/** One end of a simulated connection. */
declare class SimSocket {
    #private;
    handler: SocketHandler | null;
    /** Called once when this end closes, for any reason. */
    onBreak: (() => void) | null;
    isOpen: boolean;
    constructor(outgoing: Pipe, incoming: Pipe);
    /** The bytes written that the peer has not received yet. */
    get unreadBytes(): number;
    /** The bytes written that did not fit in the socket buffer yet. */
    get backlogBytes(): number;
    get isPaused(): boolean;
    /** Bytes under way in both directions. */
    get heldBytes(): number;
    write(frame: Uint8Array): number;
    /** Closes this end; the other one sees the end of the stream after what was sent. */
    end(flush: boolean): void;
    /** Closes this end without notifying the peer, as in a power loss. */
    vanish(): void;
    /** Marks this end as closed. The caller deals with the data in flight. */
    shut(): void;
    pause(): void;
    resume(): void;
    gotData(chunk: Uint8Array, owned: boolean): void;
    gotEnd(): void;
    gotDrain(queued: number): void;
}
/**
 * Both ends of a simulated connection, with methods to inject faults.
 * @deprecated Outside Frond, use `virtualCluster` or `FaultProxy`.
 */
declare class SimConnection {
    #private;
    readonly a: SimSocket;
    readonly b: SimSocket;
    constructor(clock: VirtualClock, random: Random, line: LineOptions);
    get isOpen(): boolean;
    get heldBytes(): number;
    /** Resets the connection. Data in flight is lost, and both ends are notified. */
    cut(): void;
    /** Delays all delivery for `duration` without losing data. `Infinity` makes it half-open. */
    stall(duration: number, direction?: "both" | "ab" | "ba"): void;
    setLine(line: LineOptions, direction?: "both" | "ab" | "ba"): void;
}

interface RemoteInput extends Partial<Omit<RemoteSpec, "credentials">> {
    /** The name of the hub's user; "" by default. */
    readonly user?: string;
    readonly line?: LineOptions;
    readonly reconnect?: number;
    readonly reconnectMax?: number;
    /** Further servers to dial, if the hub cannot be reached. */
    readonly others?: readonly SimServer[];
}
declare class SimRemote {
    #private;
    readonly server: SimServer;
    readonly spec: RemoteSpec;
    /** The spec that the latest link was opened with. */
    opened: RemoteSpec | null;
    user: string;
    pass: string;
    line: LineOptions;
    /** While true, all connection attempts fail. */
    isPartitioned: boolean;
    connection: SimConnection | null;
    /** True from the end of the local handshake until the connection is known to be broken. */
    isUp: boolean;
    /** Incremented whenever the link breaks. Messages sent in an earlier epoch may be lost. */
    epoch: number;
    constructor(server: SimServer, hub: SimServer, input?: RemoteInput);
    /** Creates the spec that the engine gets for the next link. */
    newSpec(): RemoteSpec;
    needsTls(): void;
    /** The server that is dialled now, or was last. */
    get hub(): SimServer;
    start(): void;
    /** Stops connection attempts. It does not close an open link. */
    stop(): void;
    /** Marks the link as broken, so the checks allow messages in flight to be lost. */
    broke(): void;
    /** Ends the link, or the pause between attempts, and dials at once. */
    redial(): void;
    ready(): void;
}

declare class SimRoute {
    #private;
    readonly from: SimServer;
    readonly to: SimServer;
    line: LineOptions;
    /** While true, all connection attempts fail. */
    isPartitioned: boolean;
    constructor(from: SimServer, to: SimServer);
    /** Whether both sides have all their route connections. */
    get isUp(): boolean;
    /** Ends all connections; they are made again. */
    cut(): void;
    /** Dials until one more connection is open. */
    dial(delay?: number): void;
}

declare class SimServer implements Outlet {
    #private;
    readonly sim: Simulation$1;
    readonly name: string;
    readonly accounts: readonly AccountSpec[];
    isRunning: boolean;
    /** The number of starts, used to ignore callbacks from before a restart. */
    life: number;
    readonly remotes: SimRemote[];
    /** The routes that this server dials. */
    readonly routes: SimRoute[];
    /** The last lines of the log. */
    readonly lines: LogLine[];
    /** Virtual time and seeded randomness, for the timers and dial loops shared with real servers. */
    readonly runtime: Runtime;
    /** Whether some line of the log holds `part`. */
    logged(part: string): boolean;
    addRemote(remote: SimRemote): void;
    /** Reschedules the timer for the engine's next deadline. Call it after every engine call. */
    rearm(): void;
    /** Kills the server. With `silent`, peers get no reset, as in a power loss. */
    crash(silent?: boolean): void;
    restart(): void;
    /** Shuts down gracefully, with the engine closing every link. */
    shutdown(): void;
    /** Simulates a reload of an unchanged configuration. */
    reload(): void;
    /** Sets `urgent`, `linger` and `maxBandwidth` for all leaf links, as a reload would. */
    shape(options: Partial<Shaping>): void;
    /** Bytes that the network holds for or from this server. */
    get heldBytes(): number;
    get socketCount(): number;
    write(id: LinkId, frame: Uint8Array): number;
    writev(id: LinkId, frames: readonly Uint8Array[]): number;
    close(id: LinkId, flush: boolean): void;
    meter(id: LinkId): WireMeter | null;
    pause(id: LinkId): void;
    resume(id: LinkId): void;
    startTls(id: LinkId): void;
    compress(id: LinkId, direction: "write" | "read", mode: CompressionMode): void;
}

/** The failure message that each canary must cause. */
declare const CANARIES: {
    readonly loss: RegExp;
    readonly duplicate: RegExp;
    readonly reorder: RegExp;
    readonly "wrong account": RegExp;
    readonly "stuck pause": RegExp;
    readonly "leaked subscription": RegExp;
    readonly "stale interest": RegExp;
    readonly memory: RegExp;
};
type CanaryName = keyof typeof CANARIES;

interface ClientInput {
    readonly user?: string;
    readonly echo?: boolean;
    readonly line?: LineOptions;
    /** The delay in milliseconds before reconnecting, or null to stay disconnected. */
    readonly reconnect?: number | null;
    readonly headers?: boolean;
    readonly noResponders?: boolean;
}
interface Received {
    readonly subject: string;
    readonly reply: string;
    readonly body: string;
    readonly status: string;
}
declare class SimSubscription {
    readonly client: SimClient;
    readonly sid: string;
    readonly subject: string;
    readonly queue: string;
    readonly received: Received[];
    /** UNSUB was sent. */
    ended: boolean;
    constructor(client: SimClient, sid: string, subject: string, queue: string);
}
declare class SimClient {
    #private;
    readonly server: SimServer;
    readonly name: string;
    readonly input: ClientInput;
    /** Live and ended subscriptions, by sid. */
    readonly subs: Map<string, SimSubscription>;
    readonly errors: string[];
    connection: SimConnection | null;
    isConnected: boolean;
    /** Incremented whenever the connection breaks. */
    epoch: number;
    pongs: number;
    constructor(server: SimServer, name: string, input: ClientInput);
    subscribe(subject: string, queue?: string): SimSubscription;
    unsubscribe(sub: SimSubscription): void;
    publish(subject: string, body: string, reply?: string): void;
    ping(): void;
    /** Sends raw protocol text, one byte per character. */
    send(text: string): void;
    close(): void;
    /** Everything received by all subscriptions. */
    get received(): readonly Received[];
}

/** The network between the clusters of a simulation. */
declare class GatewayNetwork {
    #private;
    /** One server of each cluster, by cluster name. All other clusters have it in their list. */
    readonly seeds: Map<string, string>;
    setLine(one: string, other: string, line: LineOptions): void;
    lineOf(one: string, other: string): LineOptions;
    /** Ends the connections between two clusters, and refuses new ones until `heal`. */
    partition(one: string, other: string): void;
    heal(): void;
    isPartitioned(one: string, other: string): boolean;
    add(one: string, other: string, connection: SimConnection): void;
}

interface SimulationInput {
    readonly seed?: number;
    /** Receives every server's log lines, for debugging a failing run. */
    readonly log?: (line: string) => void;
    /** A deliberate fault that the checks must detect. */
    readonly canary?: CanaryName | undefined;
}
interface ServerInput extends EngineOptionsInput {
    /** Clients and leaf nodes by user name; by default everyone without a name is in `$G`. */
    readonly users?: Readonly<Record<string, TestUser>>;
    /** The accounts with their exports, imports and mappings. */
    readonly accounts?: readonly AccountSpec[];
}
declare class Simulation$1 {
    #private;
    readonly seed: number;
    readonly random: Random;
    readonly clock: VirtualClock;
    readonly servers: Map<string, SimServer>;
    readonly remotes: SimRemote[];
    readonly routes: SimRoute[];
    readonly clients: SimClient[];
    readonly gateways: GatewayNetwork;
    readonly log: ((line: string) => void) | null;
    /** Called for every message that reaches a client. */
    onDelivery: ((sub: SimSubscription, message: Received) => void) | null;
    constructor(input?: SimulationInput);
    server(name: string, input?: ServerInput): SimServer;
    /** Creates a cluster with a route between every two members. `settle` waits until it is up. */
    cluster(names: readonly string[], input?: ServerInput): SimServer[];
    /** Creates clusters of these sizes, joined by gateways. The servers of `A` are `a1`, `a2` and so on. */
    superCluster(sizes: Readonly<Record<string, number>>, input?: ServerInput): Map<string, SimServer[]>;
    /** A leaf link that `leaf` dials to `hub`. */
    remote(leaf: SimServer, hub: SimServer, input?: RemoteInput): SimRemote;
    client(server: SimServer, input?: ClientInput): SimClient;
    connect(line?: LineOptions): SimConnection;
    nextPort(): number;
    /** Moves all wall clocks forward or back by `by` ms, as time synchronization does after boot. */
    setClock(by: number): void;
    /** Lets `duration` milliseconds of virtual time pass. */
    run(duration: number): void;
    /** Runs until all remotes and routes are up, for at most `limit` ms, and then 500 ms more. */
    settle(limit?: number): void;
    /** Records a failure of the system under test, which `check` throws. */
    fault(text: string): void;
    delivered(sub: SimSubscription, message: Received): void;
    /** Throws if any failure was recorded. The error names the seed that reproduces it. */
    check(): void;
    /** Checks that every receiver's backlog is within its limit. It can be called at any time. */
    checkMemory(payload?: number): void;
    /** Checks that both ends of every link agree on the correct interest. The system must be idle. */
    checkConverged(): void;
    /** Checks convergence if the system happens to be idle. */
    checkIfQuiet(): void;
    /** Closes all clients and then all links, and checks for leaks after each stage. */
    checkTeardown(): void;
}
/**
 * The error of a failed simulation. Its message names the seed.
 * @deprecated Outside Frond, catch it as an `Error`.
 */
declare class SimulationError extends Error {
    readonly seed: number;
    readonly faults: readonly string[];
    constructor(seed: number, faults: readonly string[], history?: readonly string[]);
}

/** A test runner's hook that registers a function to run after the tests. */
type After = (done: () => Promise<void>) => unknown;
/** Controls the connection between a hub and its leaf node. */
interface TestLink {
    /** Cuts the link, and resolves once the leaf node notices. Reconnecting fails until `mend`. */
    break(): Promise<void>;
    /** Allows reconnecting, and resolves when the link is up again. */
    mend(): Promise<void>;
}
interface TestLeafOptions {
    readonly hub?: StartOptions | undefined;
    readonly leaf?: StartOptions | undefined;
}
/**
 * Starts a server for a test file: `const server = await testServer(after)`. Without top-level
 * `await`, as in CommonJS, await the promise in each test.
 */
declare function testServer(after: After, options?: StartOptions): Promise<Server>;
/** Starts a fully connected cluster: `const [one, two, three] = await testCluster(after)`. */
declare function testCluster(after: After, { size, ...options }?: StartOptions & {
    readonly size?: number;
}): Promise<Server[]>;
/**
 * Starts clusters `c1`, `c2` and so on, joined by gateways, and returns the servers of each:
 * `const [[east], [west]] = await testSuperCluster(after)`.
 */
declare function testSuperCluster(after: After, { clusters, size, ...options }?: StartOptions & {
    readonly clusters?: number;
    readonly size?: number;
}): Promise<Server[][]>;
/** Starts a hub and a connected leaf node, with a link that the test can break. */
declare function testLeaf(after: After, options?: TestLeafOptions): Promise<{
    readonly hub: Server;
    readonly leaf: Server;
    readonly link: TestLink;
}>;

interface FaultProxyOptions {
    /** The port of the target server. */
    readonly port: number;
    readonly host?: string;
    /**
     * The bandwidth towards the target, in bytes per second. `down` is the reverse. Default: no
     * limit.
     */
    readonly up?: number;
    readonly down?: number;
    /** The added latency in each direction, in milliseconds. */
    readonly delay?: number;
    /**
     * By default, the addresses that the server announces to clients and leaf nodes are replaced with
     * the proxy's, so that nobody reconnects around it. `true` forwards them unchanged. Addresses
     * inside TLS or WebSocket cannot be replaced: set `ignoreDiscoveredServers` on such a remote, or
     * `ignoreClusterUpdates` on such a client.
     */
    readonly passGossip?: boolean;
}
declare class FaultProxy {
    #private;
    /** The total number of accepted connections. */
    connections: number;
    /** Bytes forwarded towards the target, and back. */
    bytesUp: number;
    bytesDown: number;
    /** The TCP segments that the input of both directions would take on Ethernet. */
    segments: number;
    /** Listens on a free port of 127.0.0.1. */
    static start(options: FaultProxyOptions): Promise<FaultProxy>;
    private constructor();
    get port(): number;
    /** Connections that are open now. */
    get open(): number;
    /** Changes the bandwidth of open and future connections, in bytes per second. */
    throttle(up: number, down: number): void;
    /** Silently stops forwarding on the open connections. `stall(false)` resumes it. */
    stall(isStalled?: boolean): void;
    /** Resets new connections while `isRefusing` is true. */
    refuse(isRefusing: boolean): void;
    /** Resets all connections; new ones are accepted, unless `refuse` says otherwise. */
    cut(): void;
    close(): Promise<void>;
}

interface LinkPairInput extends SimulationInput {
    readonly hub?: ServerInput;
    readonly leaf?: ServerInput;
    readonly remote?: RemoteInput;
}
interface LinkPair {
    readonly sim: Simulation$1;
    readonly hub: SimServer;
    readonly leaf: SimServer;
    readonly remote: SimRemote;
}
declare function linkPair$1(input?: LinkPairInput): LinkPair;

declare const FAULTS: {
    cut: (sim: Simulation$1, random: Random) => string;
    stall: (sim: Simulation$1, random: Random) => string;
    "half-open": (sim: Simulation$1, random: Random) => string;
    partition: (sim: Simulation$1, random: Random) => string;
    "client-cut": (sim: Simulation$1, random: Random) => string;
    crash: (sim: Simulation$1, random: Random) => string;
    "power-loss": (sim: Simulation$1, random: Random) => string;
    reload: (sim: Simulation$1, random: Random) => string;
    reshape: (sim: Simulation$1, random: Random) => string;
    rotation: (sim: Simulation$1, random: Random) => string;
    clock: (sim: Simulation$1, random: Random) => string;
    defect: (sim: Simulation$1, random: Random) => string;
};
type FaultKind = keyof typeof FAULTS;

/** Each feature with its probability. Runs without some features test the others more deeply. */
declare const FEATURES: {
    readonly queues: 0.7;
    readonly permissions: 0.4;
    readonly accounts: 0.4;
    /** Accounts that import from each other and have their own leaf links. */
    readonly sharing: 0.5;
    /** Requests, and services that may only answer (`allow_responses`). */
    readonly requests: 0.5;
    readonly mappings: 0.4;
    /** Random `pending_policy` and buffer limits for leaf links. */
    readonly policies: 0.4;
    readonly tls: 0.3;
    readonly compression: 0.4;
    readonly "slow logins": 0.4;
    /** `urgent`, `linger` and `max_bandwidth` on leaf links. */
    readonly shaping: 0.4;
};
type Feature = keyof typeof FEATURES;
type Shape = "star" | "chain" | "twoHubs" | "tree";

/** A feature or a kind of fault, which shrinking can remove from a run. */
type SwarmPart = Feature | FaultKind;
interface SwarmInput$1 {
    readonly seed: number;
    readonly shape?: Shape;
    /** Overrides the randomly chosen number of servers. */
    readonly servers?: number;
    /** The length of the fault phase, in virtual milliseconds. */
    readonly unrest?: number;
    /** Whether to inject exceptions into the core. By default the seed decides. */
    readonly defects?: boolean;
    readonly canary?: CanaryName;
    readonly without?: readonly SwarmPart[];
    /** The numbers of the steps to run. Default: all. */
    readonly steps?: readonly number[];
    readonly log?: (line: string) => void;
}
interface SwarmReport {
    readonly seed: number;
    readonly servers: number;
    readonly published: number;
    readonly delivered: number;
    readonly certain: number;
    readonly faults: Readonly<Record<string, number>>;
}

interface VirtualClusterOptions {
    /** The number of cluster members. Default: 3. */
    readonly size?: number;
    /** The number of leaf nodes, each of which can connect to any member. Default: 0. */
    readonly leaves?: number;
    /** The seed for all random choices, such as queue group members and reconnect delays. */
    readonly seed?: number;
}
interface VirtualCluster {
    readonly members: readonly VirtualServer[];
    readonly leaves: readonly VirtualServer[];
    /** Advances virtual time. Messages move and handlers run only during this call. */
    readonly run: (milliseconds: number) => void;
}
interface VirtualServer {
    readonly name: string;
    /** Connects a client, which reconnects to this server and resubscribes after a disconnect. */
    connect(): VirtualClient;
    /** Crashes the server. Its leaf nodes fail over to other members. */
    kill(): void;
    /** Restarts a killed server. */
    restart(): void;
}
interface VirtualClient {
    publish(subject: string, text?: string, reply?: string): void;
    /**
     * Subscribes to a subject. `queue` names a queue group, in which one member gets each message.
     */
    subscribe(subject: string, handler: (message: VirtualMessage) => void, queue?: string): void;
    close(): void;
}
interface VirtualMessage {
    readonly subject: string;
    readonly text: string;
    /** The reply subject, or "". */
    readonly reply: string;
}
/** Creates a connected system: `const { members, leaves, run } = virtualCluster({ leaves: 2 })`. */
declare function virtualCluster(options?: VirtualClusterOptions): VirtualCluster;

/** @deprecated Import it from `frond`, or use `testServer`. */
declare const startServer: (options?: server.StartOptions) => Promise<server.Server>;
/** @deprecated Use `virtualCluster`. */
declare const Simulation: typeof Simulation$1;
type Simulation = Simulation$1;
/** @deprecated Use `testLeaf`, or `virtualCluster({ leaves: 1 })`. */
declare const linkPair: typeof linkPair$1;
/** @deprecated Only `Simulation` and `linkPair` take it. Use `virtualCluster`. */
declare const FAST_LINE: LineOptions;
interface SwarmInput extends Pick<SwarmInput$1, "seed" | "shape" | "servers" | "unrest" | "log"> {
    /** Loses a delivery now and then, so that the run must fail. */
    readonly canary?: boolean;
}
/**
 * Runs a random system with random faults on virtual time. Throws if an invariant breaks.
 * @deprecated It tests only Frond itself. Test your own system with `virtualCluster`.
 */
declare function runSwarm({ canary, ...input }: SwarmInput): SwarmReport;

export { FAST_LINE, FaultProxy, Random, SimConnection, Simulation, SimulationError, VirtualClock, linkPair, runSwarm, startServer, testCluster, testLeaf, testServer, testSuperCluster, virtualCluster };
export type {
  After,
  Alarm,
  ClientInput,
  FaultProxyOptions,
  LineOptions,
  LinkPair,
  LinkPairInput,
  Received,
  RemoteInput,
  ServerInput,
  SimClient,
  SimRemote,
  SimServer,
  SimSubscription,
  SimulationInput,
  SwarmInput,
  SwarmReport,
  TestLeafOptions,
  TestLink,
  VirtualClient,
  VirtualCluster,
  VirtualClusterOptions,
  VirtualMessage,
  VirtualServer,
};
