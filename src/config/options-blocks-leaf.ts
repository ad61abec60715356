// Types of nested options, generated from the option tables by `npm run docs`; do not edit.
import type {
  CompressionInput,
  MigrateInput,
} from "./options-parts.ts";
import type {
  LinkFilter,
} from "./link-filter.ts";
import type {
  ProxyInput,
  TlsInput,
} from "./options-blocks.ts";
import type {
  SecretFunction,
} from "./secret-function.ts";
import type {
  ServerAddress,
} from "./server-address.ts";

export interface LeafNodesInput {
  /** The address to listen on. Sets both `host` and `port`. */
  readonly listen?: number | string | undefined;
  /** The interface that accepts leaf node connections. Default: `127.0.0.1`. */
  readonly host?: string | undefined;
  /**
   * The port for leaf node connections, usually 7422. -1 picks a free port, and 0 disables it.
   * Default: `0`.
   */
  readonly port?: number | undefined;
  /** Credentials for incoming leaf nodes. By default they authenticate like clients. */
  readonly authorization?: LeafnodesAuthorizationInput | null | undefined;
  /** The servers to which this server connects as a leaf node. */
  readonly remotes?: readonly RemoteOptionsInput[] | undefined;
  /** Spools for incoming leaf nodes, which store messages while those are away. Only Frond. */
  readonly spools?: readonly LeafnodesSpoolsInput[] | undefined;
  /** The initial delay between attempts to connect to a remote. Default: `1s`. */
  readonly reconnect?: number | string | undefined;
  /** Timeout for connecting to a remote. Default: `1s`. */
  readonly dialTimeout?: number | string | undefined;
  /** TLS settings for incoming leaf node connections. */
  readonly tls?: TlsInput | null | undefined;
  /** The `host[:port]` advertised to leaf nodes. */
  readonly advertise?: string | null | undefined;
  /** Do not advertise this server's leaf node address to other servers. Default: `false`. */
  readonly noAdvertise?: boolean | undefined;
  /** Reject leaf nodes older than this version. */
  readonly minVersion?: string | null | undefined;
  /** Compression of incoming leaf links. Default: `s2_auto`. */
  readonly compression?: boolean | string | CompressionInput | undefined;
  /** Do not forward one leaf node's subscriptions to other leaf nodes. Default: `false`. */
  readonly isolateLeafnodeInterest?: boolean | undefined;
  /** Interval between pings on leaf links. Defaults to the top-level value. */
  readonly pingInterval?: number | string | null | undefined;
  /** Unanswered pings after which a leaf link is closed. Defaults to the top-level value. */
  readonly pingMax?: number | null | undefined;
  /** Timeout for a write to a leaf link. Defaults to the top-level value. */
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
   * How long messages for an incoming leaf node are collected, to be compressed together. Only
   * Frond. Default: `0s`.
   */
  readonly linger?: number | string | undefined;
  /**
   * Bytes per second sent to an incoming leaf node, after compression. 0 means no limit. Only
   * Frond. Default: `0`.
   */
  readonly maxBandwidth?: number | string | undefined;
  /** Maximum output buffered for one leaf link. Defaults to the top-level value. Only Frond. */
  readonly maxPending?: number | string | null | undefined;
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

export interface LeafnodesAuthorizationInput {
  /** The user name, if there is only a single user. */
  readonly user?: string | undefined;
  /** The single user's password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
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

export interface RemoteOptionsInput {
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
  /**
   * The path of a `.creds` file. `~` and `$NAME` are expanded. A program may give a function that
   * returns the file's text or path.
   */
  readonly credentials?: string | SecretFunction | null | undefined;
  /** The seed of a user nkey. Excludes `credentials`. */
  readonly nkey?: string | null | undefined;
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
  /** Offer per-message compression on WebSocket links. Default: `false`. */
  readonly wsCompression?: boolean | undefined;
  /** Ask the remote to accept unmasked WebSocket frames. Default: `false`. */
  readonly wsNoMasking?: boolean | undefined;
  /** Has no effect: only JetStream clusters use it. */
  readonly jetstreamClusterMigrate?: boolean | MigrateInput | null | undefined;
  /** Do not forward other leaf nodes' subscriptions to this remote. Default: `false`. */
  readonly isolateLeafnodeInterest?: boolean | undefined;
  /**
   * Ask the remote not to forward other leaf nodes' subscriptions to this server. Default: `false`.
   */
  readonly requestIsolation?: boolean | undefined;
  /** Compression of this link. Default: `s2_auto`. */
  readonly compression?: boolean | string | CompressionInput | undefined;
  /** Timeout for the remote's first INFO. Default: `1s`. */
  readonly firstInfoTimeout?: number | string | undefined;
  /** Timeout for connecting. Defaults to the value in `leafnodes`. */
  readonly dialTimeout?: number | string | null | undefined;
  /** Do not connect to this remote. Default: `false`. */
  readonly disabled?: boolean | undefined;
  /** An HTTP proxy for connecting to a WebSocket remote. */
  readonly proxy?: ProxyInput | null | undefined;
  /**
   * Use only the configured URLs, and ignore those that the remote advertises. Default: `false`.
   */
  readonly ignoreDiscoveredServers?: boolean | undefined;
  /** `/healthz?links=1` fails while this link is down. Only Frond. Default: `false`. */
  readonly required?: boolean | undefined;
  /**
   * The maximum delay between connection attempts. The delay doubles up to this value. Only Frond.
   * Default: `30s`.
   */
  readonly reconnectMax?: number | string | undefined;
  /** Subjects whose messages overtake all others that wait for the remote. Only Frond. */
  readonly urgent?: string | readonly string[] | undefined;
  /**
   * How long messages for the remote are collected, to be compressed together. Only Frond. Default:
   * `0s`.
   */
  readonly linger?: number | string | undefined;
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
   * A function that keeps, drops or changes each message on the link. Not available in
   * configuration files.
   */
  readonly filter?: LinkFilter | null | undefined;
}

export interface LeafnodesSpoolsInput {
  /** The user name or public nkey of the leaf node's login. */
  readonly user?: string | null | undefined;
  /** The leaf node's `server_name`. */
  readonly name?: string | null | undefined;
  /**
   * The account that the leaf node binds to. Defaults to that of `user`, or else to the default
   * account of leaf nodes.
   */
  readonly account?: string | null | undefined;
  /** The subjects to store and forward. Required. */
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
  /** Which messages a full spool discards. Default: `old`. */
  readonly discard?: "old" | "new" | undefined;
  /**
   * How often files are synced to disk; `always` syncs before a publisher's flush returns. Default:
   * `2m0s`.
   */
  readonly sync?: number | string | undefined;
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
   * What removes a message: a stream's acknowledgement, the hub's `PONG`, or with `auto` the
   * acknowledgement where a stream is known to store the subject. Default: `auto`.
   */
  readonly confirm?: "auto" | "stream" | "hub" | undefined;
  /** Spooled subjects of which only the newest message waits. */
  readonly latest?: string | readonly string[] | undefined;
  /** Replaces the value in `leafnodes` for this leaf node. */
  readonly urgent?: string | readonly string[] | null | undefined;
  /** Replaces the value in `leafnodes` for this leaf node. */
  readonly linger?: number | string | null | undefined;
  /** Replaces the value in `leafnodes` for this leaf node. */
  readonly maxBandwidth?: number | string | null | undefined;
}

export interface LeafnodesUserInput {
  /** The user name. */
  readonly user?: string | undefined;
  /** The password, as plain text or a bcrypt hash. */
  readonly password?: string | undefined;
  /** The account that the link binds to. Default: `$G`. */
  readonly account?: string | undefined;
  /** Require the user to connect through a trusted proxy. Default: `false`. */
  readonly proxyRequired?: boolean | undefined;
}

export interface LeafnodesSpoolInput {
  /** The subjects to store and forward. Required. */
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
  /** Which messages a full spool discards. Default: `old`. */
  readonly discard?: "old" | "new" | undefined;
  /**
   * How often files are synced to disk; `always` syncs before a publisher's flush returns. Default:
   * `2m0s`.
   */
  readonly sync?: number | string | undefined;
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
   * What removes a message: a stream's acknowledgement, the hub's `PONG`, or with `auto` the
   * acknowledgement where a stream is known to store the subject. Default: `auto`.
   */
  readonly confirm?: "auto" | "stream" | "hub" | undefined;
  /** Spooled subjects of which only the newest message waits. */
  readonly latest?: string | readonly string[] | undefined;
}
