/**
 * What the server layer needs from its surroundings. `platform/platform.ts` implements all of it. The
 * simulator implements `Runtime`. A leaf node that opens no port needs only `LeafPlatform`.
 */
import type { Crypto, SigningCrypto } from "../auth/index.ts";
import type { ConfigHost, HttpProxyOptions, ServerUrl, TlsOptions } from "../config/index.ts";
import type { AdvancedLimits } from "../core/contract/limits.ts";
import type { LogLevel, Millis, TlsState, World } from "../core/index.ts";
import type { Wire } from "../transports/wire.ts";
import type { Clock } from "./clock.ts";

/** A clock and a random source, which is all that timers and dial loops depend on. */
export interface Runtime {
  readonly clock: Clock;
  /** A uniform number in [0, 1), not for secrets. */
  random(): number;
}

/** What remotes and spools need. `browser/platform.ts` implements it for browsers. */
export interface LeafPlatform extends Runtime {
  /** The time since the machine booted, including suspends, or 0. A page does not know it. */
  readonly uptime?: () => Millis;
  /** The time for a hub's first INFO on a fast line, if the remote does not set one. */
  readonly firstInfoTimeout: Millis;
  readonly crypto: SigningCrypto;
  readonly files: Omit<Files, "config"> & { readonly config: Pick<ConfigHost, "join"> };
  /** The surroundings of an engine: memory, randomness, dates and the given log. */
  world(log: (level: LogLevel, label: string, text: string) => void, debug: () => boolean): World;
  /** Loads the certificates for outgoing connections; throws if they cannot be used. */
  connector(settings: ConnectorSettings): Connector;
}

export interface Platform extends LeafPlatform {
  readonly crypto: Crypto;
  readonly files: Files;
}

export interface Files {
  /** Reads and checks the files that options name. */
  readonly config: ConfigHost;
  /** The content of a credentials file. Throws an error whose message is fit for the log. */
  readCredentials(path: string): string;
  isWorldReadable(path: string): boolean;
}

export interface ConnectorSettings {
  /** Null: if the peer requires TLS, verify it against the system's roots. */
  readonly tls: TlsOptions | null;
  /** If not empty, this list replaces the `pinned_certs` of `tls`. */
  readonly pinnedCerts?: readonly string[];
  readonly proxy?: HttpProxyOptions | null;
  /** Resume TLS sessions. They last as long as the connector. */
  readonly resumesTls?: boolean;
  limits(): AdvancedLimits;
}

/** Opens connections to other servers with one set of TLS and proxy settings. */
export interface Connector {
  /**
   * Rejects with an error whose message is fit for the log, and whose `causeOf` tells the kind.
   * Resolves with null if the host name leads only to addresses in `avoid`.
   */
  connect(url: ServerUrl, options: ConnectOptions): Promise<Outgoing | null>;
}

export interface ConnectOptions {
  readonly timeoutMs: Millis;
  readonly signal: AbortSignal;
  /** This server's own addresses, as `host:port`. */
  readonly avoid?: ReadonlySet<string>;
  /** With `avoid`: called with the `host:port` that is dialled. */
  resolved?(address: string): void;
  /** Picks one of a host name's addresses, modulo their number. The default is a random one. */
  readonly record?: number;
  /** Called once a proxy is reached. Returns the time that the line adds to its default timeouts. */
  readonly lineTime?: () => Millis;
}

/** An open connection to another server. Its wire delivers nothing before `resume`. */
export interface Outgoing {
  readonly wire: Wire;
  /** Null if `connect` has done all handshakes, as a browser's WebSocket does. */
  readonly upgrade: Upgrade | null;
}

/** Handshakes on an open connection. A handshake that fails closes the wire. */
export interface Upgrade {
  /** Switches the wire to TLS in place. */
  tls(options: { readonly serverName: string; readonly timeoutMs: Millis }): Promise<TlsState>;
  /** Resolves with the wire to use from now on. */
  webSocket(options: WebSocketUpgradeOptions): Promise<WebSocketUpgraded>;
}

interface WebSocketUpgradeOptions {
  /** `host:port`, for the Host header. */
  readonly host: string;
  readonly path: string;
  readonly compression: boolean;
  readonly noMasking: boolean;
  readonly maxPayload: number;
  readonly timeoutMs: Millis;
}

interface WebSocketUpgraded extends Wire {
  readonly compression: boolean;
  readonly masks: boolean;
}
