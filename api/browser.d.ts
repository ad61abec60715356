/// <reference lib="esnext.disposable" />
import { ConnectionOptions, NatsConnection } from '@nats-io/nats-core';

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
interface CertificateInput {
    readonly certFile?: string | undefined;
    readonly keyFile?: string | undefined;
}
interface CompressionInput {
    readonly mode?: string | undefined;
    readonly rttThresholds?: readonly (number | string)[] | undefined;
}
interface MigrateInput {
    readonly leaderMigrateDelay?: number | string | undefined;
}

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

interface LeafOptions {
    /** The hubs to connect to. */
    readonly remotes?: readonly LeafRemoteInput[] | undefined;
    /**
     * The name that hubs show; random by default. A hub keeps only one link for each name, so
     * further tabs with the same name get the suffixes `~2`, `~3` and so on.
     */
    readonly serverName?: string | undefined;
    /** The first delay between connection attempts; one second by default. */
    readonly reconnect?: number | string | undefined;
    /** How often an idle link is checked; every 20 seconds by default. */
    readonly pingInterval?: number | string | undefined;
    /** The maximum size of a message; 1 MiB by default. */
    readonly maxPayload?: number | undefined;
    /** Receives the log lines. Without it nothing is logged. */
    readonly log?: ((level: LogLevel, text: string) => void) | undefined;
    /** Also log debug lines. */
    readonly debug?: boolean | undefined;
}
interface LeafRemoteInput extends Pick<RemoteOptionsInput, "nkey" | "tokenAsUser" | "denyImports" | "denyExports" | "allowImports" | "allowExports" | "noRandomize" | "requestIsolation" | "ignoreDiscoveredServers" | "firstInfoTimeout" | "dialTimeout" | "reconnectMax" | "disabled" | "maxPending" | "pendingPolicy" | "maxLag" | "urgent" | "linger" | "maxBandwidth" | "filter"> {
    /** Keeps outgoing messages while the link is down. A page keeps no delivered messages. */
    readonly spool?: Omit<LeafnodesSpoolInput, "keepDelivered"> | null | undefined;
    /** The `ws://` or `wss://` URL of a hub's WebSocket listener, or several of one cluster. */
    readonly url?: string | readonly string[] | undefined;
    /** The same as `url`. */
    readonly urls?: string | readonly string[] | undefined;
    /** The token, or a function that returns it before each connection attempt. */
    readonly token?: string | SecretFunction | undefined;
    readonly user?: string | undefined;
    readonly password?: string | SecretFunction | undefined;
    /** The text of a `.creds` file (not its path), or a function that returns it. */
    readonly credentials?: string | SecretFunction | null | undefined;
}

/**
 * The error that `startServer` and `Server` methods reject with. docs/reference/errors.md lists the codes.
 */
type StartErrorCode = "PORT_IN_USE" | "LISTEN_FAILED" | "BAD_TLS" | "BAD_OPTIONS" | "STORE_FAILED" | "LINKS_DOWN" | "MEMBERS_MISSING" | "NO_INTEREST" | "NEEDS_RESTART" | "STOPPED";
declare class StartError extends Error {
    readonly code: StartErrorCode;
    constructor(code: StartErrorCode, message: string, cause?: unknown);
}

declare const FROND_VERSION: string;

interface LeafReadyOptions {
    /** Wait until every leaf link that is not disabled is up. */
    readonly links?: boolean | undefined;
    /** Wait until this subject has a subscriber behind a leaf link. */
    readonly interest?: string | undefined;
    /** The timeout in milliseconds; 10,000 by default. */
    readonly timeout?: number | undefined;
}
/** A running leaf node. Its methods work like those of `Server` in Node. Its only account is `$G`. */
declare class Leaf {
    #private;
    /** The links to hubs: read their state, or add, remove and change them. */
    readonly remotes: Remotes<LeafRemoteInput>;
    private constructor();
    get serverId(): string;
    /** The spools of the remotes. */
    get spools(): ProgramSpool[];
    /** Resolves when the spools are open and all conditions in `options` are met. */
    ready({ links, interest, timeout }?: LeafReadyOptions): Promise<void>;
    /**
     * Publishes a message. A string is sent as UTF-8. Returns false under backpressure; `await
     * flush()` then waits until the receivers have caught up.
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
     * Resolves when everything published so far has been routed or stored in its spool, and the
     * connected hubs have received the subscriptions. Rejects with `STORE_FAILED` if the browser's
     * storage refuses a spool's messages. They then wait in memory, so do not publish them again.
     */
    flush(options?: InAccount): Promise<void>;
    /**
     * Resolves when every spool is empty, including what this program has published so far. It waits
     * through outages, so pass a `signal` to limit the wait. Rejects with `STOPPED` at a stop.
     */
    drainSpools(options?: DrainOptions): Promise<void>;
    /** Yields the leaf node's events from now until it stops. */
    events(options: DiscardEventOptions): AsyncIterableIterator<ServerEvent | LinkFailedEvent | SpoolDiscardedEvent>;
    /** The same, without `spool.discarded`. */
    events(options: EventOptions): AsyncIterableIterator<ServerEvent | LinkFailedEvent>;
    events(): AsyncIterableIterator<ServerEvent>;
    /** Explains whether a message on `subject` would cross each link, and lists what blocks it. */
    explain(subject: string, options?: {
        readonly account?: string;
    }): Explanation;
    /** Connects an official client (`@nats-io/nats-core`) to this leaf node without a socket. */
    connect(options?: ConnectionOptions): Promise<NatsConnection>;
    /** Stores what was published, and closes the links. Another tab sends what is left in the spools. */
    stop(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
/**
 * Starts a leaf node in this page or worker. It does not wait for the hubs, so it also starts
 * offline. Rejects with a `ConfigError` for invalid options, and with a `StartError`
 * (`STORE_FAILED`) if a spool cannot be opened.
 */
declare function startLeaf(options?: LeafOptions): Promise<Leaf>;

export { ConfigError, FROND_VERSION, Leaf, MessageError, StartError, startLeaf };
export type {
  ConfigProblem,
  Data,
  DiscardEventOptions,
  DiscardReason,
  DrainOptions,
  EventConnection,
  EventOptions,
  EventSpool,
  ExplainedLink,
  ExplainedReason,
  ExplainedVerdict,
  Explanation,
  Headers,
  HeadersInput,
  LeafOptions,
  LeafReadyOptions,
  LeafRemoteInput,
  LinkChange,
  LinkError,
  LinkFailedEvent,
  LinkFilter,
  LinkHealth,
  LinkMessage,
  Message,
  MessageErrorCode,
  MessageHandler,
  ProgramSpool,
  ProgramSubscription,
  PublishOptions,
  RemoteCredentials,
  RemoteLink,
  RemoteSnapshot,
  Remotes,
  RequestOptions,
  SecretFunction,
  ServerEvent,
  SpoolDiscardedEvent,
  SpoolEvent,
  SpoolHealth,
  SpoolState,
  SpooledMessage,
  StartErrorCode,
};
