// Types of nested options, generated from the option tables by `npm run docs`; do not edit.
import type {
  AuthorizationInput,
} from "./options-blocks.ts";
import type {
  CertificateInput,
  CompressionInput,
  RoutePermissionsInput,
} from "./options-parts.ts";
import type {
  ServerAddress,
} from "./server-address.ts";

export interface ClusterInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The name of the cluster. */
  readonly name?: string | null | undefined;
  /** The interface that accepts routes. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /**
   * The port for routes, usually 6222. -1 picks a free port, and 0 disables clustering. Default:
   * `0`.
   */
  readonly port?: number | undefined;
  /** The user name and password that routes authenticate with. */
  readonly authorization?: AuthorizationInput | null | undefined;
  /** The old route password, which stays valid while the members switch to a new one. */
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

export interface GatewayInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The name of this cluster. It must equal `cluster.name`, if set. */
  readonly name?: string | null | undefined;
  /** The interface that accepts gateways. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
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
  /** Timeout for a write to a gateway. */
  readonly writeDeadline?: number | string | null | undefined;
  /**
   * Whether to close a gateway or retry when a write exceeds `write_deadline`. Default: `default`.
   */
  readonly writeTimeout?: "default" | "close" | "retry" | undefined;
}

export interface ClusterTlsInput {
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

export interface RemoteGatewayInput {
  /** One more URL of that cluster. */
  readonly url?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
  /** The name of the other cluster. */
  readonly name?: string | undefined;
  /** Gateway URLs of its servers. One is enough, as the others are discovered. */
  readonly urls?: string | ServerAddress | readonly (string | ServerAddress)[] | undefined;
  /** TLS settings for connections to it, in place of those of the `gateway` block. */
  readonly tls?: ClusterTlsInput | null | undefined;
}
