/**
 * The transport handshakes of a leaf remote: TLS, before or after the first INFO, and the WebSocket
 * upgrade. The link is already open, so that log lines can name it.
 */
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import {
  causeOf,
  type ClosedState,
  type DialCause,
  type LineEstimate,
  type Link,
  type LogLevel,
  messageOf,
} from "../../core/index.ts";
import type { TlsState } from "../../core/index.ts";
import { MAX_HANDSHAKE_TIME } from "../../core/contract/line-estimate.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { type TlsAlert, tlsAlert } from "../../transports/tls-alert.ts";
import { NO_HANDLER, type Wire } from "../../transports/wire.ts";
import { date } from "../clock.ts";
import type { Connection } from "../connection.ts";
import { TLS_TIMEOUT } from "../engine-options.ts";
import type { LeafPlatform, Upgrade } from "../platform.ts";
import { dialsWithTls } from "./remote-tls.ts";

/** The upgrade times out this much before the wait for INFO, so that the log names the upgrade. */
const UPGRADE_MARGIN = 20;
/** Both directions of a handshake with a chain of certificates, and some repeated packets. */
export const TLS_BYTES = 12_000;

const PROXY_TLS_MISMATCH =
  "TLS configuration mismatch: Hub requires TLS but leafnode remote is not configured for TLS. " +
  "When using a proxy, ensure TLS leafnode configuration matches the Hub requirements.";

const CLOSED_AFTER_TLS = "closed by the hub after the TLS handshake";

export interface HandshakeHost {
  readonly platform: Pick<LeafPlatform, "firstInfoTimeout">;
  log(level: LogLevel, label: string, text: string): void;
  tlsEstablished(link: Link, tls: TlsState): void;
  transportFailed(link: Link, reason: ClosedState): void;
}

/** The parts of an attempt that its handshakes use. */
interface HandshakeAttempt {
  readonly options: LeafRemoteOptions;
  readonly url: ServerUrl;
  readonly line: LineEstimate;
  /** Whether TLS is used even if the hub's INFO does not require it. */
  readonly wantsTls: boolean;
  /** The name that the hub's certificate must have. */
  readonly serverName: string;
  /** `serverName` at the TLS handshake, or "" without one. The hub's INFO can change `serverName` later. */
  checkedName: string;
  /** A hub has sent its INFO, so the peer is no balancer without a hub. */
  readonly hasAnswered: boolean;
  readonly isPatient: boolean;
}

export function isWebSocketUrl(url: ServerUrl): boolean {
  return url.scheme.startsWith("ws");
}

export class Handshake {
  /** Why the handshake failed; "" if it has not. */
  error = "";
  cause: DialCause | null = null;
  readonly #host: HandshakeHost;
  readonly #attempt: HandshakeAttempt;
  readonly #connection: Connection;
  readonly #upgrade: Upgrade;
  #ownNotAfter: number | undefined;

  constructor(
    host: HandshakeHost,
    attempt: HandshakeAttempt,
    connection: Connection,
    upgrade: Upgrade,
  ) {
    this.#host = host;
    this.#attempt = attempt;
    this.#connection = connection;
    this.#upgrade = upgrade;
  }

  /**
   * Runs what comes before the first INFO (TLS first, the WebSocket upgrade), then starts reading.
   */
  async beforeInfo(): Promise<void> {
    const connection = this.#connection;
    const { link } = connection;
    const { options, url } = this.#attempt;
    const isWebSocket = isWebSocketUrl(url);
    if (!isWebSocket && options.tls?.handshakeFirst.enabled !== true) {
      connection.wire.resume();
      return;
    }
    if (link === null) return;
    // If the connection ends during a handshake, its promise reports that.
    connection.wire.handler = NO_HANDLER;
    if (this.#attempt.wantsTls) {
      this.#host.log("debug", link.label, "Starting TLS leafnode client handshake");
      try {
        await this.#startTls(link);
      } catch (error) {
        // The engine may have timed out first, and has logged that.
        if (connection.link !== null) this.#tlsFailed(link, error);
        return;
      }
    }
    const wire = isWebSocket ? await this.#startWebSocket(link) : connection.wire;
    if (wire === null) return;
    connection.wire = wire;
    wire.handler = connection;
    if (connection.link === null) wire.destroy();
    else wire.resume();
  }

  /** Switches to TLS after the first INFO, because the hub or the options require it. */
  async afterInfo(): Promise<void> {
    const { link, wire } = this.#connection;
    if (link === null) return;
    const { options, url } = this.#attempt;
    if (options.proxy !== null && !dialsWithTls(options, url)) {
      this.#fail(link, PROXY_TLS_MISMATCH, "tls", "TLS Handshake Failure");
      return;
    }
    try {
      await this.#startTls(link);
      wire.resume();
    } catch (error) {
      this.#tlsFailed(link, error);
    }
  }

  /**
   * Why the hub ended the connection before the link was up, if known. In TLS 1.3 a hub rejects a
   * client certificate only after the client's handshake has ended, and not always with an alert.
   */
  rejection(): TlsAlert | null {
    const { loss } = this.#connection;
    return loss && (tlsAlert(loss.error) ?? this.#silentRejection());
  }

  #silentRejection(): TlsAlert | null {
    if (this.#ownNotAfter === undefined) return null;
    const hasExpired = this.#ownNotAfter < date();
    const why = hasExpired
      ? "this server's certificate has expired"
      : "it may not accept this server's certificate";
    return {
      error: `${CLOSED_AFTER_TLS}: ${why}`,
      cause: hasExpired || this.#attempt.hasAnswered ? "authentication" : "closed",
    };
  }

  async #startTls(link: Link): Promise<void> {
    const { options, line, serverName, hasAnswered, isPatient } = this.#attempt;
    // After an INFO, the link's own deadline watches the progress of TLS.
    const isWatched = hasAnswered && isPatient;
    const timeoutMs =
      options.tls?.timeout ??
      (isWatched ? MAX_HANDSHAKE_TIME : line.stepTime(TLS_TIMEOUT, TLS_BYTES));
    const state = await this.#upgrade.tls({ serverName, timeoutMs });
    this.#attempt.checkedName = serverName;
    this.#ownNotAfter = state.ownNotAfter;
    this.#host.tlsEstablished(link, state);
  }

  /** Resolves with null if the upgrade failed. */
  async #startWebSocket(link: Link): Promise<Wire | null> {
    const { options, url, line } = this.#attempt;
    const timeout = options.firstInfoTimeout ?? line.stepTime(this.#host.platform.firstInfoTimeout);
    try {
      const wire = await this.#upgrade.webSocket({
        host: joinHostPort(url.host, url.port),
        path: url.path,
        compression: options.wsCompression,
        noMasking: options.wsNoMasking,
        maxPayload: link.maxPayload,
        timeoutMs: Math.max(1, timeout - UPGRADE_MARGIN),
      });
      link.deflate = wire.compression;
      const traits = `compression=${wire.compression} masking=${wire.masks}`;
      this.#host.log("debug", link.label, `Leafnode ${traits}`);
      return wire;
    } catch (error) {
      const rejection = causeOf(error) === null ? this.#silentRejection() : null;
      const text = `Error soliciting websocket connection: ${rejection?.error ?? messageOf(error)}`;
      if (this.#connection.link !== null)
        this.#fail(link, text, causeOf(error) ?? rejection?.cause ?? "closed", "Read Error");
      return null;
    }
  }

  #tlsFailed(link: Link, error: unknown): void {
    this.error = messageOf(error);
    this.cause = causeOf(error) ?? "closed";
    const { certificates = "" } = error as { certificates?: string };
    const line = `TLS leafnode handshake error: ${this.error}${certificates}`;
    this.#host.log("error", link.label, line);
    this.#host.transportFailed(link, "TLS Handshake Failure");
  }

  #fail(link: Link, error: string, cause: DialCause, reason: ClosedState): void {
    this.error = error;
    this.cause = cause;
    this.#host.log("error", link.label, error);
    this.#host.transportFailed(link, reason);
  }
}
