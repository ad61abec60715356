/** The types of the options of `startLeaf`. Names and units are those of `startServer`. */
import type { RemoteOptionsInput } from "../config/index.ts";
import type { LeafnodesSpoolInput } from "../config/options-input.ts";
import type { SecretFunction } from "../config/secret-function.ts";
import type { LogLevel } from "../core/index.ts";

export interface LeafOptions {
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

export interface LeafRemoteInput extends Pick<
  RemoteOptionsInput,
  | "nkey"
  | "tokenAsUser"
  | "denyImports"
  | "denyExports"
  | "allowImports"
  | "allowExports"
  | "noRandomize"
  | "requestIsolation"
  | "ignoreDiscoveredServers"
  | "firstInfoTimeout"
  | "dialTimeout"
  | "reconnectMax"
  | "disabled"
  | "maxPending"
  | "pendingPolicy"
  | "maxLag"
  | "urgent"
  | "linger"
  | "maxBandwidth"
  | "filter"
> {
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
