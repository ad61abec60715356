/**
 * The checked, typed, frozen value a configuration becomes.
 *
 * Member names are the option names of `nats.conf` in camelCase. Durations are milliseconds, sizes bytes,
 * `null` stands for "not configured". File paths are kept as given: opening them is the server's business.
 * The tables in `schema-*.ts` are typed against these interfaces, so neither can forget a member.
 */
import type {
  ConnectionType,
  ExportDefinition,
  ImportDefinition,
  MappingDefinition,
  Millis,
  Permissions,
} from "../core/index.ts";
import type { Limits } from "../core/contract/limits.ts";
import type { AccountJetStreamOptions, JetStreamOptions } from "./jetstream-options.ts";
import type { LinkFilter } from "./link-filter.ts";

/** Everything a server can be told, defaults applied. */
export interface Options extends Readonly<Limits> {
  readonly host: string;
  /** -1 asks for any free port. */
  readonly port: number;
  readonly clientAdvertise: string | null;
  /** null: the server id is the name. */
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
  readonly logFile: string | null;
  /** 0: files are not rotated. */
  readonly logSizeLimit: number;
  readonly logMaxNum: number;
  readonly syslog: boolean;
  readonly remoteSyslog: string | null;
  readonly maxTracedMsgLen: number;
  readonly pidFile: string | null;
  readonly portsFileDir: string | null;

  readonly httpHost: string | null;
  /** 0: no monitoring listener. */
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly httpBasePath: string;

  readonly authorization: AuthorizationOptions | null;
  readonly accounts: readonly AccountOptions[] | null;
  /** Subject mappings of the global account. */
  readonly mappings: readonly MappingDefinition[];
  readonly noAuthUser: string | null;
  readonly systemAccount: string | null;
  readonly noSystemAccount: boolean;
  /** Operator JWTs, or names of files that hold one. */
  readonly operator: readonly string[];
  readonly trustedKeys: readonly string[];
  readonly resolver: ResolverOptions | null;
  readonly resolverTls: TlsOptions | null;
  readonly resolverPreload: Readonly<Record<string, string>> | null;
  readonly resolverPinnedAccounts: readonly string[];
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
  readonly mqtt: null;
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

export type WriteTimeoutPolicy = "default" | "close" | "retry";

/** What happens to a link whose outbox is full: lose messages, hold the producers back, or close it. */
export type PendingPolicy = "drop" | "pause" | "close";

/** A certificate and its key, as file names. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface TlsOptions {
  readonly certFile: string | null;
  readonly keyFile: string | null;
  readonly caFile: string | null;
  readonly certs: readonly CertificateFiles[];
  /** `optional`: a certificate is checked where the client has one. */
  readonly verify: boolean | "optional";
  readonly verifyAndMap: boolean;
  readonly verifyCertAndCheckKnownUrls: boolean;
  readonly insecure: boolean;
  /** null: 2 s. */
  readonly timeout: Millis | null;
  /** IANA names; empty: the platform's choice. */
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

/** `fallback`: after this time without a ClientHello the server sends INFO first after all; null = never. */
export interface HandshakeFirst {
  readonly enabled: boolean;
  readonly fallback: Millis | null;
}

export interface UserOptions {
  readonly user: string;
  readonly password: string;
  readonly account: string;
  readonly permissions: Permissions | null;
  /** Empty: all types. */
  readonly allowedConnectionTypes: readonly ConnectionType[];
  readonly proxyRequired: boolean;
}

export interface NkeyUserOptions {
  /** The public user key, `U…`. */
  readonly nkey: string;
  readonly account: string;
  readonly permissions: Permissions | null;
  readonly allowedConnectionTypes: readonly ConnectionType[];
  readonly proxyRequired: boolean;
}

export interface AuthorizationOptions {
  /** The single user, "" if none. */
  readonly user: string;
  readonly password: string;
  readonly token: string;
  readonly timeout: Millis | null;
  /** All belong to `$G`; default permissions are already applied. */
  readonly users: readonly UserOptions[];
  readonly nkeys: readonly NkeyUserOptions[];
  readonly defaultPermissions: Permissions | null;
  readonly authCallout: AuthCalloutOptions | null;
  readonly proxyRequired: boolean;
}

export interface AuthCalloutOptions {
  readonly issuer: string;
  readonly account: string;
  readonly authUsers: readonly string[];
  readonly xkey: string | null;
  readonly allowedAccounts: readonly string[];
}

/** -1 stands for "no limit". */
export interface AccountLimits {
  readonly maxConnections: number;
  readonly maxSubscriptions: number;
  readonly maxPayload: number;
  readonly maxLeafnodes: number;
}

export interface AccountOptions {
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
  readonly msgTrace: { readonly dest: string; readonly sampling: number } | null;
}

export type ResolverOptions =
  | { readonly type: "memory" }
  | { readonly type: "url"; readonly url: string }
  | {
      readonly type: "full" | "cache";
      readonly dir: string;
      readonly allowDelete: boolean;
      readonly hardDelete: boolean;
      /** Full only: how often servers compare their stores. */
      readonly interval: Millis;
      /** -1: unlimited. */
      readonly limit: number;
      /** Cache only. */
      readonly ttl: Millis;
      readonly timeout: Millis;
    };

export interface ProxiesOptions {
  /** Public keys of the trusted proxies. */
  readonly trusted: readonly string[];
}

/** Effective modes of the `compression` option; `s2_auto` picks by round-trip time. */
export type CompressionChoice =
  | "not supported"
  | "off"
  | "accept"
  | "s2_auto"
  | "s2_uncompressed"
  | "s2_fast"
  | "s2_better"
  | "s2_best";

export interface CompressionOptions {
  readonly mode: CompressionChoice;
  /** Ascending; 0 skips a level. Only for `s2_auto`. */
  readonly rttThresholds: readonly Millis[];
}

export interface LeafNodesOptions {
  readonly host: string;
  /** 0: no listener. */
  readonly port: number;
  readonly authorization: LeafAuthorizationOptions | null;
  readonly remotes: readonly LeafRemoteOptions[];
  readonly reconnect: Millis;
  readonly dialTimeout: Millis;
  readonly tls: TlsOptions | null;
  readonly advertise: string | null;
  readonly noAdvertise: boolean;
  readonly minVersion: string | null;
  readonly compression: CompressionOptions;
  readonly isolateLeafnodeInterest: boolean;
  /** null: the server's. */
  readonly pingInterval: Millis | null;
  readonly pingMax: number | null;
  /** null: the server's. */
  readonly writeDeadline: Millis | null;
  readonly writeTimeout: WriteTimeoutPolicy;
  /** null: the server's. */
  readonly maxPending: number | null;
  readonly pendingPolicy: PendingPolicy;
  readonly maxLag: Millis;
}

export interface LeafAuthorizationOptions {
  readonly user: string;
  readonly password: string;
  readonly nkey: string | null;
  /** Where the single user, the nkey or unauthenticated links go. */
  readonly account: string;
  readonly timeout: Millis | null;
  readonly users: readonly LeafUserOptions[];
  readonly proxyRequired: boolean;
}

export interface LeafUserOptions {
  readonly user: string;
  readonly password: string;
  readonly account: string;
  readonly proxyRequired: boolean;
}

export interface LeafRemoteOptions {
  readonly urls: readonly ServerUrl[];
  readonly account: string;
  readonly credentials: string | null;
  /** A user seed, `SU…`. */
  readonly nkey: string | null;
  readonly tls: TlsOptions | null;
  readonly hub: boolean;
  readonly denyImports: readonly string[];
  readonly denyExports: readonly string[];
  /** null: no restriction. */
  readonly allowImports: readonly string[] | null;
  readonly allowExports: readonly string[] | null;
  readonly noRandomize: boolean;
  readonly wsCompression: boolean;
  readonly wsNoMasking: boolean;
  readonly jetstreamClusterMigrate: { readonly leaderMigrateDelay: Millis } | null;
  readonly isolateLeafnodeInterest: boolean;
  readonly requestIsolation: boolean;
  readonly compression: CompressionOptions;
  readonly firstInfoTimeout: Millis;
  /** null: that of `leafnodes`. */
  readonly dialTimeout: Millis | null;
  readonly disabled: boolean;
  readonly proxy: HttpProxyOptions | null;
  readonly ignoreDiscoveredServers: boolean;
  /** Whether `/healthz?links=1` fails while this link is down. */
  readonly required: boolean;
  /** Upper bound of the exponential back-off between attempts. */
  readonly reconnectMax: Millis;
  /** null: that of `leafnodes`. */
  readonly maxPending: number | null;
  /** null: that of `leafnodes`. */
  readonly pendingPolicy: PendingPolicy | null;
  /** null: that of `leafnodes`. */
  readonly maxLag: Millis | null;
  readonly filter: LinkFilter | null;
}

export interface HttpProxyOptions {
  readonly url: string;
  readonly username: string;
  readonly password: string;
  readonly timeout: Millis;
  readonly tls: TlsOptions | null;
}

/** A URL of a server, taken apart; `port` has its default filled in. */
export interface ServerUrl {
  readonly scheme: string;
  readonly host: string;
  readonly port: number;
  readonly user: string | null;
  readonly password: string | null;
  readonly path: string;
  /** As configured, with the default port added. */
  readonly text: string;
}

export interface WebSocketOptions {
  readonly host: string;
  /** 0: no listener. */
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
  /** null: the server's. */
  readonly pingInterval: Millis | null;
}

export interface SimpleAuthorizationOptions {
  readonly user: string;
  readonly password: string;
  readonly token: string;
  readonly timeout: Millis | null;
}

export interface ClusterOptions {
  /** null: another server of the cluster says it, or one is made. */
  readonly name: string | null;
  readonly host: string;
  /** 0: no cluster. */
  readonly port: number;
  readonly authorization: AuthorizationOptions | null;
  /** Still let in while the password is changed on one member after the other; "" else. */
  readonly previousPassword: string;
  /** `publish` is what others are told of (`import`), `subscribe` what is taken from them (`export`). */
  readonly permissions: Permissions | null;
  readonly tls: TlsOptions | null;
  readonly routes: readonly ServerUrl[];
  readonly advertise: string | null;
  readonly noAdvertise: boolean;
  readonly connectRetries: number;
  readonly connectBackoff: boolean;
  /** Negative: one connection for all accounts, as before 2.10. */
  readonly poolSize: number;
  readonly accounts: readonly string[];
  readonly compression: CompressionOptions;
  /** null: the server's. */
  readonly pingInterval: Millis | null;
  readonly pingMax: number | null;
  readonly writeDeadline: Millis | null;
  readonly writeTimeout: WriteTimeoutPolicy;
}

export interface GatewayOptions {
  readonly name: string | null;
}
