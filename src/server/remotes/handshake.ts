/**
 * The transport handshakes of a leaf remote: TLS, before or after the first INFO, and the WebSocket
 * upgrade. The link is already open, so that log lines can name it.
 */
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import {
  type ClosedState,
  type LineEstimate,
  type Link,
  type LogLevel,
  messageOf,
  type Millis,
} from "../../core/index.ts";
import type { TlsState } from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { NO_HANDLER, type Wire } from "../../transports/wire.ts";
import { date } from "../clock.ts";
import type { Connection } from "../connection.ts";
import { TLS_TIMEOUT } from "../engine-options.ts";
import type { Upgrade } from "../platform.ts";

/** The upgrade times out this much before the wait for INFO, so that the log names the upgrade. */
const UPGRADE_MARGIN = 20;
/** Both directions of a handshake with a chain of certificates, and some repeated packets. */
const TLS_BYTES = 12_000;

const PROXY_TLS_MISMATCH =
  "TLS configuration mismatch: Hub requires TLS but leafnode remote is not configured for TLS. " +
  "When using a proxy, ensure TLS leafnode configuration matches the Hub requirements.";

/** Go's names for the TLS alerts that OpenSSL names differently. */
const ALERT_NAMES: Readonly<Record<string, string>> = {
  CERTIFICATE_EXPIRED: "expired certificate",
  CERTIFICATE_REVOKED: "revoked certificate",
  CERTIFICATE_UNKNOWN: "unknown certificate",
  UNKNOWN_CA: "unknown certificate authority",
};

const CLOSED_AFTER_TLS = "closed by the hub after the TLS handshake";

export interface HandshakeHost {
  log(level: LogLevel, label: string, text: string): void;
  tlsEstablished(link: Link, tls: TlsState): void;
  transportFailed(link: Link, reason: ClosedState): void;
}

/** The parts of a remote that its handshakes use. */
interface HandshakeRemote {
  readonly options: LeafRemoteOptions;
  readonly line: LineEstimate;
  readonly dialler: {
    readonly currentUrl: ServerUrl;
    readonly needsTls: boolean;
    readonly serverName: string;
    wrongName(): void;
  };
}

export function isWebSocketUrl(url: ServerUrl): boolean {
  return url.scheme.startsWith("ws");
}

/** Whether the remote uses TLS even if the hub's INFO does not require it. */
export function wantsTls({ options, dialler }: HandshakeRemote): boolean {
  const { scheme } = dialler.currentUrl;
  return options.tls !== null || scheme === "tls" || scheme === "wss" || dialler.needsTls;
}

function tlsTimeoutOf({ options, line }: HandshakeRemote): Millis {
  return options.tls?.timeout ?? line.stepTime(TLS_TIMEOUT, TLS_BYTES);
}

export class Handshake {
  /** Why the handshake failed; "" if it has not. */
  error = "";
  readonly #host: HandshakeHost;
  readonly #remote: HandshakeRemote;
  readonly #connection: Connection;
  readonly #upgrade: Upgrade;
  #ownNotAfter: number | undefined;

  constructor(
    host: HandshakeHost,
    remote: HandshakeRemote,
    connection: Connection,
    upgrade: Upgrade,
  ) {
    this.#host = host;
    this.#remote = remote;
    this.#connection = connection;
    this.#upgrade = upgrade;
  }

  /**
   * Runs what comes before the first INFO (TLS first, the WebSocket upgrade), then starts reading.
   */
  async beforeInfo(): Promise<void> {
    const connection = this.#connection;
    const { link } = connection;
    const { options, dialler } = this.#remote;
    const isWebSocket = isWebSocketUrl(dialler.currentUrl);
    if (!isWebSocket && options.tls?.handshakeFirst.enabled !== true) {
      connection.wire.resume();
      return;
    }
    if (link === null) return;
    // If the connection ends during a handshake, its promise reports that.
    connection.wire.handler = NO_HANDLER;
    if (wantsTls(this.#remote)) {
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
    const { options, dialler } = this.#remote;
    if (options.proxy !== null && options.tls === null && dialler.currentUrl.scheme !== "tls") {
      this.#fail(link, PROXY_TLS_MISMATCH, "TLS Handshake Failure");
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
   * Why the hub ended the connection before the link was up, or "". In TLS 1.3 a hub rejects a
   * client certificate only after the client's handshake has ended, and not always with an alert.
   */
  rejection(): string {
    const { loss } = this.#connection;
    if (loss === null) return "";
    const code = loss.error !== null && "code" in loss.error ? String(loss.error.code) : "";
    const alert = /^ERR_SSL_.*_ALERT_(\w+)$/.exec(code)?.[1];
    if (alert !== undefined)
      return `remote error: tls: ${ALERT_NAMES[alert] ?? alert.toLowerCase().replaceAll("_", " ")}`;
    if (this.#ownNotAfter === undefined) return "";
    return this.#ownNotAfter < date()
      ? `${CLOSED_AFTER_TLS}: this server's certificate has expired`
      : `${CLOSED_AFTER_TLS}: it may not accept this server's certificate`;
  }

  async #startTls(link: Link): Promise<void> {
    const { dialler } = this.#remote;
    const timeoutMs = tlsTimeoutOf(this.#remote);
    const state = await this.#upgrade.tls({ serverName: dialler.serverName, timeoutMs });
    this.#ownNotAfter = state.ownNotAfter;
    this.#host.tlsEstablished(link, state);
  }

  /** Resolves with null if the upgrade failed. */
  async #startWebSocket(link: Link): Promise<Wire | null> {
    const { options, dialler, line } = this.#remote;
    const url = dialler.currentUrl;
    const { firstInfoTimeout, hasInfoTimeout } = options;
    const timeout = hasInfoTimeout === true ? firstInfoTimeout : line.stepTime(firstInfoTimeout);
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
      const text = `Error soliciting websocket connection: ${messageOf(error)}`;
      if (this.#connection.link !== null) this.#fail(link, text, "Read Error");
      return null;
    }
  }

  #tlsFailed(link: Link, error: unknown): void {
    this.error = messageOf(error);
    // The certificate is for another name: the next attempt must not use the remembered one.
    if (/x509: certificate is/.test(this.error)) this.#remote.dialler.wrongName();
    const { certificates = "" } = error as { certificates?: string };
    const line = `TLS leafnode handshake error: ${this.error}${certificates}`;
    this.#host.log("error", link.label, line);
    this.#host.transportFailed(link, "TLS Handshake Failure");
  }

  #fail(link: Link, error: string, reason: ClosedState): void {
    this.error = error;
    this.#host.log("error", link.label, error);
    this.#host.transportFailed(link, reason);
  }
}
