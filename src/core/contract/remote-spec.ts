/** The settings of a leaf remote that the engine needs. The server handles URLs and dialling. */
import type { Latin1 } from "./latin1.ts";
import type { Credentials, Millis } from "./contract.ts";

/** A message as a remote's filter sees it. Subject and reply are Latin-1. */
export interface CrossingMessage {
  readonly direction: "out" | "in";
  readonly subject: Latin1;
  readonly reply: Latin1;
  /** The header block with its final empty line; empty if there are no headers. */
  readonly header: Uint8Array;
  readonly payload: Uint8Array;
}

/** A filter's new subject and header block. Null keeps the original. */
export interface Rewritten {
  readonly subject: Latin1 | null;
  readonly header: Uint8Array | null;
}

export type CrossingFilter = (message: CrossingMessage) => "keep" | "drop" | Rewritten;

export interface RemoteSpec {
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

/** The JSON member in which a spool sends a reading's time, unless `time_key` names another. */
export const DEFAULT_TIME_KEY = "time";
