// Types of nested options, generated from the option tables by `npm run docs`; do not edit.
import type {
  AccountJetstreamInput,
} from "./options-blocks-jetstream.ts";
import type {
  CertificateInput,
  ExportInput,
  ImportInput,
  MappingInput,
  MsgTraceInput,
  PermissionsInput,
  TrustedProxyInput,
} from "./options-parts.ts";

export interface UiInput {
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
  /** Host names under which a page without HTTPS may show other servers. */
  readonly hosts?: string | readonly string[] | undefined;
}

export interface AuthorizationInput {
  /** Users of the global account `$G`, each with a name and password or with an nkey. */
  readonly users?: readonly UserInput[] | undefined;
  /** The user name, if there is only a single user. */
  readonly user?: string | undefined;
  /** The single user's password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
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
  /** Delegate authentication to a NATS service. */
  readonly authCallout?: AuthCalloutInput | null | undefined;
  /** Accept only clients that connect through a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface AccountInput {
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
  /** Limits on the account's connections, subscriptions and message size. */
  readonly limits?: LimitsInput | undefined;
  /** Enable JetStream for the account. A block also sets its limits. */
  readonly jetstream?: boolean | "enabled" | "disabled" | AccountJetstreamInput | null | undefined;
  /** The subject that receives traces of messages with a sampled `traceparent` header. */
  readonly msgTrace?: string | MsgTraceInput | null | undefined;
}

export interface TlsInput {
  /** The certificate file, in PEM format. */
  readonly certFile?: string | null | undefined;
  /** The certificate's private key file, in PEM format. */
  readonly keyFile?: string | null | undefined;
  /** A PEM file with the certificate authorities that verify peers' certificates. */
  readonly caFile?: string | null | undefined;
  /** Several certificates, selected by the requested server name (SNI). Excludes `cert_file`. */
  readonly certs?: readonly CertificateInput[] | undefined;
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
  /** Timeout for the TLS handshake. Defaults to 2 s. */
  readonly timeout?: number | string | null | undefined;
  /** IANA names of the cipher suites to offer. */
  readonly cipherSuites?: readonly string[] | undefined;
  /** Allow weak cipher suites in `cipher_suites`. Default: `false`. */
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
}

export interface ProxiesInput {
  /** Public keys of the trusted proxies. */
  readonly trusted?: readonly (string | TrustedProxyInput)[] | undefined;
}

export interface WebSocketInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The interface that accepts WebSocket connections. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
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
  /** Timeout for the HTTP upgrade request. 0 means 10 s. Default: `0s`. */
  readonly handshakeTimeout?: number | string | undefined;
  /** Allow per-message compression. Default: `false`. */
  readonly compression?: boolean | undefined;
  /** Credentials for WebSocket clients, replacing the top-level ones. */
  readonly authorization?: WebSocketAuthorizationInput | null | undefined;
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

export interface MqttInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The interface that accepts MQTT connections. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port for MQTT. -1 picks a free port, and 0 disables MQTT. Default: `0`. */
  readonly port?: number | undefined;
  /** TLS settings for MQTT connections. */
  readonly tls?: TlsInput | null | undefined;
  /** Credentials for MQTT clients, replacing the top-level ones. */
  readonly authorization?: MqttAuthorizationInput | null | undefined;
  /** The user assumed for MQTT clients that send no credentials. */
  readonly noAuthUser?: string | null | undefined;
  /** Time until an unacknowledged delivery is repeated. 0 means 30 s. Default: `0s`. */
  readonly ackWait?: number | string | undefined;
  /** Maximum unacknowledged deliveries per client. 0 means 1024. Default: `0`. */
  readonly maxAckPending?: number | undefined;
  /** The JetStream domain that holds the MQTT state. */
  readonly jsDomain?: string | undefined;
  /** Timeout for requests to that JetStream. 0 means 5 s. Default: `0s`. */
  readonly jsApiTimeout?: number | string | undefined;
  /** Replicas of new MQTT streams. 0 means 1. Default: `0`. */
  readonly streamReplicas?: number | undefined;
  /** Ignored, with a warning. Default: `0`. */
  readonly consumerReplicas?: number | undefined;
  /** Keep the state of new sessions' consumers in memory only. Default: `false`. */
  readonly consumerMemoryStorage?: boolean | undefined;
  /** Drop the queued messages of a client that is away this long. 0 means never. Default: `0s`. */
  readonly consumerInactiveThreshold?: number | string | undefined;
  /** Close a client that publishes at QoS 2. Default: `false`. */
  readonly rejectQos2Publish?: boolean | undefined;
  /** Grant QoS 1 to subscriptions that ask for QoS 2. Default: `false`. */
  readonly downgradeQos2Subscribe?: boolean | undefined;
}

export interface BoundsInput {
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
   * `50000`.
   */
  readonly requestValues?: number | undefined;
  /** Subjects, sources and source transforms of one stream together. Default: `10000`. */
  readonly streamInputs?: number | undefined;
  /**
   * Waiting pull requests of one consumer, even if its `max_waiting` is higher. Default: `32768`.
   */
  readonly waitingPulls?: number | undefined;
  /** Maximum length of a `Nats-Schedule` header. Default: `1024`. */
  readonly schedulePattern?: number | string | undefined;
  /**
   * Size of the stream's state or of one consumer in a backup. An unacknowledged message takes
   * about 60 bytes. Default: `8388608`.
   */
  readonly backupEntry?: number | string | undefined;
  /**
   * Memory for the subscriptions that monitoring keeps of closing connections. Default: `8388608`.
   */
  readonly endingSubscriptions?: number | string | undefined;
}

export interface AuthCalloutInput {
  /** The public account key that signs the service's responses. Required. */
  readonly issuer?: string | undefined;
  /** The account in which the service runs. Default: `$G`. */
  readonly account?: string | undefined;
  /** Users that bypass the callout, such as the service's own user and administrators. Required. */
  readonly authUsers?: string | readonly string[] | undefined;
  /** The service's public curve key. If set, requests are encrypted. */
  readonly xkey?: string | null | undefined;
  /** If set, only users of these accounts and unknown users go through the callout. */
  readonly allowedAccounts?: string | readonly string[] | undefined;
}

export interface UserInput {
  /** The user name. With `verify_and_map`, a certificate's e-mail address, DNS name or subject. */
  readonly user?: string | undefined;
  /** The password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
  /** The user's public nkey, instead of a name and password. */
  readonly nkey?: string | undefined;
  /** The subjects that the user may publish and subscribe to. */
  readonly permissions?: PermissionsInput | null | undefined;
  /** The subjects that the user may publish and subscribe to. */
  readonly permission?: PermissionsInput | null | undefined;
  /** The connection types that the user may use. An empty list allows all. */
  readonly allowedConnectionTypes?: readonly ("STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS" | "IN_PROCESS")[] | undefined;
  /** Require the user to connect through a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface LimitsInput {
  /** Maximum client connections of the account. -1 means no limit. Default: `-1`. */
  readonly maxConnections?: number | undefined;
  /** Maximum subscriptions of the account. -1 means no limit. Default: `-1`. */
  readonly maxSubscriptions?: number | undefined;
  /** Maximum message size. -1 means no limit. Default: `-1`. */
  readonly maxPayload?: number | undefined;
  /** Maximum leaf links of the account. -1 means no limit. Default: `-1`. */
  readonly maxLeafnodes?: number | undefined;
}

export interface WebSocketAuthorizationInput {
  /** The user name, if there is only a single user. */
  readonly user?: string | undefined;
  /** The single user's password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
  /** A shared secret that clients send instead of a user name. */
  readonly token?: string | undefined;
  /** Time for a WebSocket client to authenticate. */
  readonly timeout?: number | null | undefined;
}

export interface MqttAuthorizationInput {
  /** The user name, if there is only a single user. */
  readonly user?: string | undefined;
  /** The single user's password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
  /** A shared secret that clients send instead of a user name. */
  readonly token?: string | undefined;
  /** Time for an MQTT client to authenticate. */
  readonly timeout?: number | null | undefined;
}

export interface ProxyInput {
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
