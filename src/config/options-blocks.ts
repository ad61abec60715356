// Written from the tables of options by `npm run docs`; do not edit.
import type {
  CertificateInput,
  CompressionInput,
  ExportInput,
  ImportInput,
  MappingInput,
  MigrateInput,
  MsgTraceInput,
  PermissionsInput,
  RoutePermissionsInput,
  TrustedProxyInput,
} from "./options-parts.ts";
import type {
  LinkFilter,
} from "./link-filter.ts";
import type {
  ServerAddress,
} from "./server-address.ts";

export interface AuthorizationInput {
  /** Users of the account `$G`: by name and password, or by nkey. */
  readonly users?: readonly UserInput[] | undefined;
  /** The one user. */
  readonly user?: string | undefined;
  /** The one user's password; plain, or a bcrypt hash. */
  readonly password?: string | undefined;
  /** A shared secret instead of users; plain, or a bcrypt hash. */
  readonly token?: string | undefined;
  /** How long a client may take to send CONNECT; 2 s when absent, the TLS timeout and 1 s with TLS. */
  readonly timeout?: number | string | null | undefined;
  /** Permissions of users that have none of their own. */
  readonly defaultPermissions?: PermissionsInput | null | undefined;
  /** Permissions of users that have none of their own. */
  readonly defaultPermission?: PermissionsInput | null | undefined;
  /** Leave the decision to a service. */
  readonly authCallout?: AuthCalloutInput | null | undefined;
  /** Clients may come only by way of a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface AccountInput {
  /** The users of the account; as in `authorization`. */
  readonly users?: readonly UserInput[] | undefined;
  /** The account's public key. */
  readonly nkey?: string | null | undefined;
  /** Permissions of users that have none of their own. */
  readonly defaultPermissions?: PermissionsInput | null | undefined;
  /** Streams and services other accounts may import. */
  readonly exports?: readonly ExportInput[] | undefined;
  /** Streams and services taken from other accounts. */
  readonly imports?: readonly ImportInput[] | undefined;
  /** Subject mappings of the account. */
  readonly mappings?: Readonly<Record<string, string | MappingInput | readonly MappingInput[]>> | undefined;
  /** How much the account may use. */
  readonly limits?: LimitsInput | undefined;
  /** Gives the account JetStream, with limits if it is a block. */
  readonly jetstream?: boolean | "enabled" | "disabled" | AccountJetstreamInput | null | undefined;
  /** Where traces of messages go that have a sampled `traceparent` header. */
  readonly msgTrace?: string | MsgTraceInput | null | undefined;
}

export interface TlsInput {
  /** The server's certificate, PEM. */
  readonly certFile?: string | null | undefined;
  /** The key of the certificate, PEM. */
  readonly keyFile?: string | null | undefined;
  /** Certificate authorities that peers' certificates are checked against. */
  readonly caFile?: string | null | undefined;
  /** Several certificates, chosen by the name the peer asks for; not together with `cert_file`. */
  readonly certs?: readonly CertificateInput[] | undefined;
  /** Require and check a certificate of the client; `optional` checks one only where the client has it. Default: `false`. */
  readonly verify?: boolean | "optional" | undefined;
  /** As `verify`, and take the user from the client's certificate. Default: `false`. */
  readonly verifyAndMap?: boolean | undefined;
  /** Only between clusters: the peer's certificate must name a configured host. Default: `false`. */
  readonly verifyCertAndCheckKnownUrls?: boolean | undefined;
  /** Do not check the peer's certificate when dialing. Default: `false`. */
  readonly insecure?: boolean | undefined;
  /** How long the handshake may take; 2 s when absent. */
  readonly timeout?: number | string | null | undefined;
  /** IANA names of the cipher suites to offer. */
  readonly cipherSuites?: readonly string[] | undefined;
  /** Accept weak suites in `cipher_suites`. Default: `false`. */
  readonly allowInsecureCipherSuites?: boolean | undefined;
  /** Curves for the key exchange, in order of preference. */
  readonly curvePreferences?: readonly string[] | undefined;
  /** The oldest version of TLS accepted; 1.2 when absent. */
  readonly minVersion?: "1.2" | "1.3" | null | undefined;
  /** Handshakes begun per second; 0 is unlimited. Default: `0`. */
  readonly connectionRateLimit?: number | undefined;
  /** Accept only peers whose key has one of these SHA-256 sums. */
  readonly pinnedCerts?: readonly string[] | undefined;
  /** Begin with the handshake, before INFO; with `auto` or a duration INFO comes first after that time. */
  readonly handshakeFirst?: boolean | string | undefined;
}

export interface ProxiesInput {
  /** Public keys of the proxies whose signatures are believed. */
  readonly trusted?: readonly (string | TrustedProxyInput)[] | undefined;
}

export interface LeafNodesInput {
  /** Host and port at once. */
  readonly listen?: number | string | undefined;
  /** The interface to accept leaves on. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port to accept leaves on, usually 7422; -1 any free one, 0 none. Default: `0`. */
  readonly port?: number | undefined;
  /** Who may connect as a leaf; when absent, the users of the server. */
  readonly authorization?: LeafnodesAuthorizationInput | null | undefined;
  /** The servers this one joins as a leaf. */
  readonly remotes?: readonly RemoteOptionsInput[] | undefined;
  /** The first pause between attempts to reach a remote. Default: `1s`. */
  readonly reconnect?: number | string | undefined;
  /** How long connecting to a remote may take. Default: `1s`. */
  readonly dialTimeout?: number | string | undefined;
  /** TLS for the leaves that connect here. */
  readonly tls?: TlsInput | null | undefined;
  /** The `host[:port]` leaves are told to use. */
  readonly advertise?: string | null | undefined;
  /** Do not tell other servers where leaves may connect here. Default: `false`. */
  readonly noAdvertise?: boolean | undefined;
  /** Refuse leaves older than this. */
  readonly minVersion?: string | null | undefined;
  /** Compression of accepted links. Default: `s2_auto`. */
  readonly compression?: boolean | string | CompressionInput | undefined;
  /** Do not tell leaves of each other's interest. Default: `false`. */
  readonly isolateLeafnodeInterest?: boolean | undefined;
  /** How often leaf links are pinged; as the server's clients when absent. */
  readonly pingInterval?: number | string | null | undefined;
  /** Unanswered pings after which a leaf link is stale; the server's when absent. */
  readonly pingMax?: number | null | undefined;
  /** How long a write to a leaf may take; the server's when absent. */
  readonly writeDeadline?: number | string | null | undefined;
  /** What a write that takes too long does to a leaf link. Default: `default`. */
  readonly writeTimeout?: "default" | "close" | "retry" | undefined;
  /** Bytes that may wait for one leaf; the server's when absent. Only Frond. */
  readonly maxPending?: number | null | undefined;
  /** What happens when a line is too slow and more waits: lose messages, hold producers back, or close the link. Only Frond. Default: `drop`. */
  readonly pendingPolicy?: "drop" | "pause" | "close" | undefined;
  /** A line that needs longer for what waits is too slow: producers stop waiting for it, and `pending_policy` applies. Only Frond. Default: `5s`. */
  readonly maxLag?: number | string | undefined;
}

export interface WebSocketInput {
  /** Host and port at once. */
  readonly listen?: number | string | undefined;
  /** The interface to accept WebSocket clients on. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port; -1 any free one, 0 none. Default: `0`. */
  readonly port?: number | undefined;
  /** The `host[:port]` clients are told. */
  readonly advertise?: string | null | undefined;
  /** Allow WebSocket without TLS. Default: `false`. */
  readonly noTls?: boolean | undefined;
  /** TLS for WebSocket clients; required unless `no_tls`. */
  readonly tls?: TlsInput | null | undefined;
  /** The Origin header must name this server. Default: `false`. */
  readonly sameOrigin?: boolean | undefined;
  /** The only origins accepted. */
  readonly allowedOrigins?: string | readonly string[] | undefined;
  /** The only origins accepted. */
  readonly allowedOrigin?: string | readonly string[] | undefined;
  /** How long the HTTP request may take; 0 stands for 10 seconds. Default: `0s`. */
  readonly handshakeTimeout?: number | string | undefined;
  /** Allow per-message compression. Default: `false`. */
  readonly compression?: boolean | undefined;
  /** Other credentials for WebSocket clients. */
  readonly authorization?: WebSocketAuthorizationInput | null | undefined;
  /** The cookie that holds the user JWT. */
  readonly jwtCookie?: string | null | undefined;
  /** The cookie that holds the user name. */
  readonly userCookie?: string | null | undefined;
  /** The cookie that holds the password. */
  readonly passCookie?: string | null | undefined;
  /** The cookie that holds the token. */
  readonly tokenCookie?: string | null | undefined;
  /** The user of WebSocket clients that name none. */
  readonly noAuthUser?: string | null | undefined;
  /** Headers added to the answer to the upgrade request. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** How often WebSocket clients are pinged; as the server's when absent. */
  readonly pingInterval?: number | string | null | undefined;
}

export interface ClusterInput {
  /** Host and port at once. */
  readonly listen?: number | string | undefined;
  /** The name of the cluster this server counts itself to. */
  readonly name?: string | null | undefined;
  /** The interface to accept routes on. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The port to accept routes on, usually 6222; -1 any free one, 0 no cluster. Default: `0`. */
  readonly port?: number | undefined;
  /** The one user of routes. */
  readonly authorization?: AuthorizationInput | null | undefined;
  /** While the password changes: the old one, which other members may still have. */
  readonly previousPassword?: string | undefined;
  /** What crosses routes: `import` is what the others are told of, `export` what they may ask for. */
  readonly permissions?: RoutePermissionsInput | null | undefined;
  /** TLS between the servers, both verified. */
  readonly tls?: ClusterTlsInput | null | undefined;
  /** Servers of the cluster to connect to; one is enough, it tells of the others. */
  readonly routes?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
  /** The `host[:port]` that other servers are told to connect to. */
  readonly advertise?: string | null | undefined;
  /** Do not tell clients of the other servers. Default: `false`. */
  readonly noAdvertise?: boolean | undefined;
  /** Extra attempts to reach discovered servers. Default: `0`. */
  readonly connectRetries?: number | undefined;
  /** Double the pause after each attempt, up to 30 s. Default: `false`. */
  readonly connectBackoff?: boolean | undefined;
  /** Connections between two servers, which share the accounts; -1: one without a pool. Default: `3`. */
  readonly poolSize?: number | undefined;
  /** Accounts with a connection of their own. */
  readonly accounts?: string | readonly string[] | undefined;
  /** Compression of routes; `accept` leaves it to the other server. Default: `accept`. */
  readonly compression?: boolean | string | CompressionInput | undefined;
  /** How often routes are pinged, at most 30 s apart. */
  readonly pingInterval?: number | string | null | undefined;
  /** Unanswered pings after which a route is stale. */
  readonly pingMax?: number | null | undefined;
  /** How long a write may take. */
  readonly writeDeadline?: number | string | null | undefined;
  /** What happens when a write misses the deadline. Default: `default`. */
  readonly writeTimeout?: "default" | "close" | "retry" | undefined;
}

export interface JetstreamInput {
  /** `false` turns JetStream off and keeps the domain. Default: `true`. */
  readonly enabled?: boolean | undefined;
  /** Streams are stored in the folder `jetstream` below this one. Without it, a command uses the temporary folder and a program's server writes no files. */
  readonly storeDir?: string | null | undefined;
  /** Total size of memory streams; 75 % of the machine's memory by default. A reload may raise it. */
  readonly maxMemoryStore?: number | string | null | undefined;
  /** Total size of file streams; 75 % of the available disk space by default. A reload may raise it. */
  readonly maxFileStore?: number | string | null | undefined;
  /** The name by which other servers reach this JetStream. */
  readonly domain?: string | undefined;
  /** How often files are synced to disk; `always` syncs before each acknowledgement. Default: `2m0s`. */
  readonly syncInterval?: number | string | undefined;
  /** Refuse API requests with unknown JSON members. Default: `true`. */
  readonly strict?: boolean | undefined;
  /** Encrypts stored data with this secret. */
  readonly key?: string | undefined;
  /** The previous `key`, while it is being replaced. */
  readonly prevKey?: string | undefined;
  /** The cipher used with `key`. Default: `chacha`. */
  readonly cipher?: "chacha" | "aes" | undefined;
  /** Limits for all streams and consumers. */
  readonly limits?: JetstreamLimitsInput | undefined;
  /** Messages that may wait for one stream. Default: `100000`. */
  readonly maxBufferedMsgs?: number | undefined;
  /** Bytes that may wait for one stream. Default: `134217728`. */
  readonly maxBufferedSize?: number | string | undefined;
  /** API requests that may wait. Default: `10000`. */
  readonly requestQueueLimit?: number | undefined;
  /** The same for INFO, NAMES and LIST requests; `request_queue_limit` by default. */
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

export interface BoundsInput {
  /** Maximum header size of a monitoring request or a WebSocket upgrade. Default: `65536`. */
  readonly httpHeaders?: number | undefined;
  /** Memory for large unfinished HTTP requests on one port. Default: `33554432`. */
  readonly httpOpenRequests?: number | undefined;
  /** Pipelined requests on one monitoring connection. Default: `64`. */
  readonly httpRequestsAhead?: number | undefined;
  /** Time for the TLS handshake, and for each request's headers, on the monitoring port. Default: `5s`. */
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
  /** Maximum subject length after a mapping or import. A longer subject may still grow by a quarter of this. A reload does not affect cached results. Default: `16384`. */
  readonly renamedSubject?: number | undefined;
  /** Finished requests through service imports that are remembered, in all accounts. Default: `16384`. */
  readonly endedRequests?: number | undefined;
  /** Responses to a finished request that still reach the exporting account. Default: `16`. */
  readonly lateAnswers?: number | undefined;
  /** Subjects logged per hour as blocked by the rules of one leaf link. Default: `64`. */
  readonly loggedRefusals?: number | undefined;
  /** Maximum JSON nesting in CONNECT, INFO and system requests. It can only be lowered. Default: `1000`. */
  readonly jsonLevels?: number | undefined;
  /** Maximum length of a queue group name or a subscription id, in bytes. It can only be lowered. Default: `16383`. */
  readonly queueNameLength?: number | undefined;
  /** Maximum number of headers in a traced message. Default: `1024`. */
  readonly tracedHeaders?: number | undefined;
  /** Memory for the subscriptions that monitoring keeps of closing connections. Default: `8388608`. */
  readonly endingSubscriptions?: number | undefined;
}

export interface AuthCalloutInput {
  /** The account key that signs the answers of the service. Required. */
  readonly issuer?: string | undefined;
  /** The account the service listens in. Default: `$G`. */
  readonly account?: string | undefined;
  /** Users the service is not asked about: its own, and administrators. Required. */
  readonly authUsers?: string | readonly string[] | undefined;
  /** The service's curve key; with it requests are encrypted. */
  readonly xkey?: string | null | undefined;
  /** Ask the service only about users of these accounts and about unknown ones; of all when empty. */
  readonly allowedAccounts?: string | readonly string[] | undefined;
}

export interface UserInput {
  /** The name; with `verify_and_map` also an e-mail address, DNS name or subject of a certificate. */
  readonly user?: string | undefined;
  /** Plain, or a bcrypt hash. */
  readonly password?: string | undefined;
  /** The public key of a user who signs a nonce; instead of user and password. */
  readonly nkey?: string | undefined;
  /** What the user may publish and subscribe to. */
  readonly permissions?: PermissionsInput | null | undefined;
  /** What the user may publish and subscribe to. */
  readonly permission?: PermissionsInput | null | undefined;
  /** The ways the user may connect; all when empty. */
  readonly allowedConnectionTypes?: readonly ("STANDARD" | "WEBSOCKET" | "LEAFNODE" | "LEAFNODE_WS" | "MQTT" | "MQTT_WS" | "IN_PROCESS")[] | undefined;
  /** Only by way of a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface LimitsInput {
  /** Clients of the account; -1 is unlimited. Default: `-1`. */
  readonly maxConnections?: number | undefined;
  /** Subscriptions of the account; -1 is unlimited. Default: `-1`. */
  readonly maxSubscriptions?: number | undefined;
  /** Largest message; -1 is unlimited. Default: `-1`. */
  readonly maxPayload?: number | undefined;
  /** Leaf links of the account; -1 is unlimited. Default: `-1`. */
  readonly maxLeafnodes?: number | undefined;
}

export interface AccountJetstreamInput {
  /** Total size of memory streams; -1 is unlimited. Default: `-1`. */
  readonly maxMemory?: number | undefined;
  /** Total size of file streams; -1 is unlimited. Default: `-1`. */
  readonly maxStore?: number | undefined;
  /** Streams; -1 is unlimited. Default: `-1`. */
  readonly maxStreams?: number | undefined;
  /** Consumers per stream; -1 is unlimited. Default: `-1`. */
  readonly maxConsumers?: number | undefined;
  /** Largest `max_ack_pending` of a consumer; -1 is unlimited. Default: `-1`. */
  readonly maxAckPending?: number | undefined;
  /** Largest `max_bytes` of a memory stream; -1 is unlimited. Default: `-1`. */
  readonly memoryMaxStreamBytes?: number | undefined;
  /** Largest `max_bytes` of a file stream; -1 is unlimited. Default: `-1`. */
  readonly storeMaxStreamBytes?: number | undefined;
  /** Every stream must set `max_bytes`. Default: `false`. */
  readonly maxBytesRequired?: boolean | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly clusterTraffic?: string | undefined;
}

export interface LeafnodesAuthorizationInput {
  /** The one user. */
  readonly user?: string | undefined;
  /** The one user's password; plain, or a bcrypt hash. */
  readonly password?: string | undefined;
  /** The one public user key. */
  readonly nkey?: string | null | undefined;
  /** The account of the one user, of the nkey, or of links that need not authenticate. Default: `$G`. */
  readonly account?: string | undefined;
  /** How long a leaf may take to send CONNECT; 2 s when absent, the TLS timeout and 1 s with TLS. */
  readonly timeout?: number | string | null | undefined;
  /** Several users, each bound to an account. */
  readonly users?: readonly LeafnodesUserInput[] | undefined;
  /** Leaves may come only by way of a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface RemoteOptionsInput {
  /** Where to connect: `nats-leaf`, `tls`, `ws` or `wss` URLs, tried in random order. */
  readonly urls?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
  /** Where to connect: `nats-leaf`, `tls`, `ws` or `wss` URLs, tried in random order. */
  readonly url?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
  /** The local account that is joined. Default: `$G`. */
  readonly account?: string | undefined;
  /** A credentials file; `~` and `$NAME` are expanded. */
  readonly credentials?: string | null | undefined;
  /** The seed of a user key; not together with `credentials`. */
  readonly nkey?: string | null | undefined;
  /** TLS towards the remote. */
  readonly tls?: TlsInput | null | undefined;
  /** Be the hub of this link although it is this server that connects. Default: `false`. */
  readonly hub?: boolean | undefined;
  /** Subjects that may not come in over this link. */
  readonly denyImports?: string | readonly string[] | undefined;
  /** Subjects that may not come in over this link. */
  readonly denyImport?: string | readonly string[] | undefined;
  /** Subjects that may not go out over this link. */
  readonly denyExports?: string | readonly string[] | undefined;
  /** Subjects that may not go out over this link. */
  readonly denyExport?: string | readonly string[] | undefined;
  /** The only subjects that may come in. Only Frond. */
  readonly allowImports?: string | readonly string[] | null | undefined;
  /** The only subjects that may come in. Only Frond. */
  readonly allowImport?: string | readonly string[] | null | undefined;
  /** The only subjects that may go out. Only Frond. */
  readonly allowExports?: string | readonly string[] | null | undefined;
  /** The only subjects that may go out. Only Frond. */
  readonly allowExport?: string | readonly string[] | null | undefined;
  /** Try the URLs in their order. Default: `false`. */
  readonly noRandomize?: boolean | undefined;
  /** Offer per-message compression on WebSocket links. Default: `false`. */
  readonly wsCompression?: boolean | undefined;
  /** Ask for WebSocket frames without masks. Default: `false`. */
  readonly wsNoMasking?: boolean | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly jetstreamClusterMigrate?: boolean | MigrateInput | null | undefined;
  /** Do not tell this remote of other leaves' interest. Default: `false`. */
  readonly isolateLeafnodeInterest?: boolean | undefined;
  /** Ask the remote not to tell us of other leaves' interest. Default: `false`. */
  readonly requestIsolation?: boolean | undefined;
  /** Compression of this link. Default: `s2_auto`. */
  readonly compression?: boolean | string | CompressionInput | undefined;
  /** How long the remote may take to send its first INFO. Default: `1s`. */
  readonly firstInfoTimeout?: number | string | undefined;
  /** How long connecting may take; that of `leafnodes` when absent. */
  readonly dialTimeout?: number | string | null | undefined;
  /** Do not connect. Default: `false`. */
  readonly disabled?: boolean | undefined;
  /** An HTTP proxy to reach a WebSocket remote through. */
  readonly proxy?: ProxyInput | null | undefined;
  /** Use the configured URLs only, not those the remote tells. Default: `false`. */
  readonly ignoreDiscoveredServers?: boolean | undefined;
  /** `/healthz?links=1` fails while this link is down. Only Frond. Default: `false`. */
  readonly required?: boolean | undefined;
  /** The longest pause between attempts; pauses double up to it. Only Frond. Default: `30s`. */
  readonly reconnectMax?: number | string | undefined;
  /** Bytes that may wait for this link; that of `leafnodes` when absent. Only Frond. */
  readonly maxPending?: number | null | undefined;
  /** What happens when more waits; that of `leafnodes` when absent. Only Frond. */
  readonly pendingPolicy?: "drop" | "pause" | "close" | null | undefined;
  /** When this line counts as too slow; that of `leafnodes` when absent. Only Frond. */
  readonly maxLag?: number | string | null | undefined;
  /** Sees each message that crosses the link: keeps, drops or changes it. Only in programs. */
  readonly filter?: LinkFilter | null | undefined;
}

export interface WebSocketAuthorizationInput {
  /** The one user. */
  readonly user?: string | undefined;
  /** The one user's password; plain, or a bcrypt hash. */
  readonly password?: string | undefined;
  /** A shared secret instead of a user. */
  readonly token?: string | undefined;
  /** How long a client may take to send CONNECT. */
  readonly timeout?: number | null | undefined;
}

export interface ClusterTlsInput {
  /** The server's certificate, PEM. */
  readonly certFile?: string | null | undefined;
  /** The key of the certificate, PEM. */
  readonly keyFile?: string | null | undefined;
  /** Certificate authorities that peers' certificates are checked against. */
  readonly caFile?: string | null | undefined;
  /** Several certificates, chosen by the name the peer asks for; not together with `cert_file`. */
  readonly certs?: readonly CertificateInput[] | undefined;
  /** Require and check a certificate of the client; `optional` checks one only where the client has it. Default: `false`. */
  readonly verify?: boolean | "optional" | undefined;
  /** As `verify`, and take the user from the client's certificate. Default: `false`. */
  readonly verifyAndMap?: boolean | undefined;
  /** Only between clusters: the peer's certificate must name a configured host. Default: `false`. */
  readonly verifyCertAndCheckKnownUrls?: boolean | undefined;
  /** Do not check the peer's certificate when dialing. Default: `false`. */
  readonly insecure?: boolean | undefined;
  /** How long the handshake may take; 2 s when absent. */
  readonly timeout?: number | string | null | undefined;
  /** IANA names of the cipher suites to offer. */
  readonly cipherSuites?: readonly string[] | undefined;
  /** Accept weak suites in `cipher_suites`. Default: `false`. */
  readonly allowInsecureCipherSuites?: boolean | undefined;
  /** Curves for the key exchange, in order of preference. */
  readonly curvePreferences?: readonly string[] | undefined;
  /** The oldest version of TLS accepted; 1.2 when absent. */
  readonly minVersion?: "1.2" | "1.3" | null | undefined;
  /** Handshakes begun per second; 0 is unlimited. Default: `0`. */
  readonly connectionRateLimit?: number | undefined;
  /** Accept only peers whose key has one of these SHA-256 sums. */
  readonly pinnedCerts?: readonly string[] | undefined;
  /** Begin with the handshake, before INFO; with `auto` or a duration INFO comes first after that time. */
  readonly handshakeFirst?: boolean | string | undefined;
}

export interface JetstreamLimitsInput {
  /** Largest `max_ack_pending` of a consumer; 0 is unlimited. Default: `0`. */
  readonly maxAckPending?: number | undefined;
  /** Has no effect: only JetStream clusters use it. Default: `0`. */
  readonly maxHaAssets?: number | undefined;
  /** Largest batch of a pull request; 0 is unlimited. Default: `0`. */
  readonly maxRequestBatch?: number | undefined;
  /** Longest `duplicate_window`; 0 is unlimited. Default: `0s`. */
  readonly duplicateWindow?: number | string | undefined;
  /** Consumers per stream when neither stream nor account sets a limit; -1 is unlimited. Default: `1000`. */
  readonly defaultMaxConsumers?: number | undefined;
  /** Limits of atomic batches. */
  readonly batch?: JetstreamLimitsBatchInput | undefined;
}

export interface LeafnodesUserInput {
  /** The name. */
  readonly user?: string | undefined;
  /** Plain, or a bcrypt hash. */
  readonly password?: string | undefined;
  /** The account the link is bound to. Default: `$G`. */
  readonly account?: string | undefined;
  /** Only by way of a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface ProxyInput {
  /** `http://` or `https://` URL of the proxy. */
  readonly url?: string | undefined;
  /** For the proxy; with `password`. */
  readonly username?: string | undefined;
  /** For the proxy; with `username`. */
  readonly password?: string | undefined;
  /** How long the proxy may take to connect. Default: `0s`. */
  readonly timeout?: number | string | undefined;
  /** TLS towards an `https` proxy. */
  readonly tls?: TlsInput | null | undefined;
}

export interface JetstreamLimitsBatchInput {
  /** Open atomic batches per stream; 0 means 50. Default: `0`. */
  readonly maxInflightPerStream?: number | undefined;
  /** Open atomic batches per server; 0 means 1000. Default: `0`. */
  readonly maxInflightTotal?: number | undefined;
  /** Messages per atomic batch; 0 means 1000. Default: `0`. */
  readonly maxMsgs?: number | undefined;
  /** Idle time after which a batch is abandoned; 0 means 10s. Default: `0s`. */
  readonly timeout?: number | string | undefined;
}
