/**
 * One configured remote: opens the connections that its dialler asks for, and hands each to the engine. It is also what
 * link views show: state and history, whether the link is up or not.
 */
import { joinHostPort } from "../../transports/address.ts";
import { remoteIdentity, type LeafRemoteOptions, type ServerUrl } from "../../config/index.ts";
import {
  Dialler,
  type DialPolicy,
  type DialState,
  type DialUrl,
  redactedUrl,
  type ClosedState,
  type Link,
  type Millis,
  messageOf,
} from "../../core/index.ts";
import { TlsHandshakeError, upgradeClientTls } from "../../transports/node/index.ts";
import type { ClientTls, SocketWire } from "../../transports/node/index.ts";
import { clearTimeout, setTimeout } from "../../transports/timers.ts";
import { inBackground } from "../background.ts";
import { now } from "../clock.ts";
import { Connection } from "../connection.ts";
import { dialRemote } from "./dial.ts";
import {
  earlyHandshake,
  hasEarlyHandshake,
  isWebSocketUrl,
  WebSocketDialError,
} from "./handshake.ts";
import type { RemoteHost } from "./host.ts";
import { specOf } from "./spec.ts";

const RTTS_KEPT = 128;
/** Timers take no more at once. */
const MAX_WAIT = 2 ** 31 - 1;

export class Remote {
  readonly id: number;
  options: LeafRemoteOptions;
  /** What tells it apart at a reload: its options as they were given, whatever was rotated since. */
  readonly identity: string;
  readonly dialler: Dialler<ServerUrl>;
  link: Link | null = null;
  /** Dropped on this remote's links before the one that is up. */
  #droppedBefore = 0;
  readonly rtts: number[] = [];
  /** Added through the library: a reload of the file leaves it alone. */
  addedByProgram = false;
  readonly #host: RemoteHost;
  #tls: ClientTls | null;
  #timer: NodeJS.Timeout | null = null;
  /** Ends the attempt that is under way. */
  #stop = new AbortController();
  /** What went wrong with the link that is about to end. */
  #linkError = "";
  /** Another remote's link into the same cluster: this one takes its place when it ends. */
  #behind: Link | null = null;
  #rotation: ((options: LeafRemoteOptions) => LeafRemoteOptions) | null = null;

  constructor(id: number, options: LeafRemoteOptions, host: RemoteHost) {
    this.id = id;
    this.options = options;
    this.identity = remoteIdentity(options);
    this.#host = host;
    this.#tls = host.clientTls(options);
    const [first = NO_URL, ...others] = options.urls;
    const policy = (): DialPolicy => this.#policy();
    const dialHost = {
      get policy(): DialPolicy {
        return policy();
      },
      random: Math.random,
      discovered: sibling,
    };
    this.dialler = new Dialler(dialHost, [first, ...others], !options.noRandomize, now());
  }

  get account(): string {
    return this.options.account;
  }

  /** What its options let through, for link views. */
  get rules(): LeafRemoteOptions {
    return this.options;
  }

  get state(): DialState {
    return this.dialler.state;
  }

  get since(): Millis {
    return this.dialler.since;
  }

  get lastError(): string {
    return this.dialler.lastError;
  }

  get lastErrorAt(): Millis | null {
    return this.dialler.lastErrorAt;
  }

  get attempts(): number {
    return this.dialler.attempts;
  }

  get nextRetry(): Millis | null {
    return this.dialler.nextDeadline();
  }

  get flaps(): number {
    return this.dialler.flaps;
  }

  get currentUrl(): ServerUrl {
    return this.dialler.currentUrl;
  }

  /** Messages that were not sent since the link was full. */
  get dropped(): number {
    return this.#droppedBefore + (this.link?.paced?.droppedMsgs ?? 0);
  }

  get required(): boolean {
    return this.options.required;
  }

  get urls(): readonly string[] {
    const urls = this.dialler.urls.filter((url) => url !== NO_URL);
    return urls.map((url) => joinHostPort(url.host, url.port));
  }

  get configuredUrls(): readonly string[] {
    return this.options.urls.map((url) => redactedUrl(url.text));
  }

  get credentials(): "creds" | "nkey" | "user" | "token" | "none" {
    if (this.options.credentials !== null) return "creds";
    if (this.options.nkey !== null) return "nkey";
    const url = this.options.urls.find((one) => one.user !== null);
    if (url === undefined) return "none";
    return url.password === null ? "token" : "user";
  }

  start(): void {
    if (this.options.disabled || this.state === "stopped") return;
    if (this.options.urls.length === 0) {
      this.#host.log("debug", "", "Empty remote leafnode definition, nothing to connect");
      return;
    }
    this.#stop = new AbortController();
    this.dialler.start(now());
    this.#dial();
  }

  /** Ends the link and all attempts. */
  stop(reason: ClosedState, final: boolean): void {
    if (final) this.dialler.end(now());
    else this.dialler.stop(now());
    this.#giveUp();
    if (this.link !== null) this.#host.closeLink(this.link, reason);
  }

  /** Lame duck mode: the link may live on, but there is no next attempt. */
  pauseDialling(): void {
    this.dialler.rest();
    this.#giveUp();
  }

  #giveUp(): void {
    this.#stop.abort();
    this.#arm();
  }

  /** The hub's URLs as it gossips them. */
  discovered(hosts: readonly string[], websocket: boolean): void {
    if (this.options.ignoreDiscoveredServers) return;
    if (isWebSocketUrl(this.currentUrl) === websocket) this.dialler.discovered(hosts);
  }

  /** New options for a remote of the same identity; they count from the next connection on. */
  replaceOptions(options: LeafRemoteOptions): void {
    const before = this.options;
    this.options = this.#rotation === null ? options : this.#rotation(options);
    this.#tls = this.#host.clientTls(options);
    const texts = (of: LeafRemoteOptions): string => of.urls.map((url) => url.text).join(" ");
    if (texts(before) !== texts(this.options)) {
      this.dialler.setUrls(this.options.urls, !this.options.noRandomize);
    }
  }

  /** Other credentials, from the next connection on; a reload that names the same ones as before keeps them. */
  rotate(change: (options: LeafRemoteOptions) => LeafRemoteOptions): void {
    this.#rotation = null;
    const given = this.options;
    this.#rotation = change;
    this.replaceOptions(given);
  }

  /** Closes the link, or ends the pause between attempts, and dials at once. */
  redial(): void {
    this.dialler.redial(now());
    if (this.link !== null) this.#host.closeLink(this.link, "Client Closed");
    else this.#arm();
  }

  /** Some link has ended. */
  ended(link: Link): void {
    if (this.#behind !== link) return;
    this.#behind = null;
    if (this.link === null) this.redial();
  }

  needsTls(): void {
    this.dialler.needsTls = true;
  }

  /** The link of this remote is past its handshake. */
  ready(): void {
    this.dialler.up(now());
    const text = `Connected leafnode to "${this.currentUrl.host}"`;
    this.#host.log("notice", this.link?.label ?? "", text);
  }

  #policy(): DialPolicy {
    const delay = this.#host.reconnect;
    const jitterMax = Math.max(this.options.reconnectMax, delay);
    return { delay, jitterMax, lossDelay: delay, lossJitter: 0, retries: Infinity };
  }

  #arm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const deadline = this.dialler.nextDeadline();
    if (deadline === null) return;
    const wait = Math.min(Math.max(0, deadline - now()), MAX_WAIT);
    this.#timer = setTimeout(() => this.#dial(), wait);
  }

  #dial(): void {
    const url = this.dialler.dial(now());
    if (url === null) {
      this.#arm();
      return;
    }
    const { signal } = this.#stop;
    this.#inBackground(this.#connect(url, signal), () => {
      // A defect costs the attempt at hand.
      if (signal.aborted) return;
      if (this.link !== null) this.#host.closeLink(this.link, "Read Error");
      else if (this.state === "connecting") this.dialler.failed(now(), "Internal error");
      else if (this.state === "handshake") this.dialler.down(now(), "Internal error", 0);
      this.#arm();
    });
  }

  #inBackground(work: Promise<void>, failed: () => void): void {
    inBackground(this.#host.log.bind(this.#host), "remote", work, failed);
  }

  async #connect(url: ServerUrl, signal: AbortSignal): Promise<void> {
    const where = joinHostPort(url.host, url.port);
    this.#host.log("debug", "", `Trying to connect as leafnode to remote server on "${where}"`);
    let wire: SocketWire;
    try {
      const timeoutMs = this.options.dialTimeout ?? this.#host.dialTimeout;
      wire = await dialRemote(this.options, url, { signal, timeoutMs, bounds: this.#host.bounds });
    } catch (error) {
      if (!signal.aborted) this.#unreachable(where, error);
      return;
    }
    // Stopped in the meantime: nobody would end the link.
    if (signal.aborted) wire.destroy();
    else {
      this.dialler.connected(now());
      await this.#connected(wire, signal);
    }
  }

  #unreachable(where: string, error: unknown): void {
    const { dialler } = this;
    const text = messageOf(error);
    dialler.failed(now(), text);
    this.#arm();
    const every = dialler.wasEverUp
      ? this.#host.reconnectErrorReports
      : this.#host.connectErrorReports;
    const isLoud = dialler.refusals === 1 || dialler.refusals % every === 0;
    this.#host.log(
      isLoud ? "error" : "debug",
      "",
      `Error trying to connect as leafnode to remote server "${where}" (attempt ${dialler.refusals}): ${text}`,
    );
  }

  async #connected(wire: SocketWire, signal: AbortSignal): Promise<void> {
    let fault: string | null;
    try {
      fault = await this.#host.accountFault(this.options.account);
    } catch (error) {
      wire.destroy();
      throw error;
    }
    if (signal.aborted) wire.destroy();
    else if (fault === null) this.#open(wire);
    else {
      // In operator mode the local account may not be known yet: nothing can be bound to it.
      this.#host.log("notice", "", "Leafnode connection closed: Missing Account");
      this.#host.log("error", "", fault);
      wire.destroy();
      this.dialler.down(now(), fault, 0);
      this.#arm();
    }
  }

  #open(wire: SocketWire): void {
    const url = this.currentUrl;
    const connection = new Connection(wire, this.#host.hub);
    wire.handler = connection;
    const guard = (work: Promise<void>): void => this.#inBackground(work, () => wire.destroy());
    connection.startTls = () => guard(this.#upgrade(wire, connection));
    this.#linkError = "";
    const place = {
      host: wire.remoteHost,
      port: wire.remotePort,
      connectionType: isWebSocketUrl(url) ? ("LEAFNODE_WS" as const) : ("LEAFNODE" as const),
      tls: wire.tls,
    };
    const spec = specOf(this, this.#host.crypto);
    this.#host.openRemote(this, connection, place, spec, (link) => this.#closed(link));
    if (hasEarlyHandshake(this.options, url)) guard(this.#handshake(wire, connection));
    else wire.resume();
  }

  #closed(link: Link): void {
    this.link = null;
    this.#behind = link.leaf?.behind ?? null;
    this.#droppedBefore += link.paced?.droppedMsgs ?? 0;
    if (this.state === "stopped" || this.state === "disabled") return;
    const error = link.leaf?.lastError || this.#linkError || (link.closedReason ?? "");
    this.dialler.down(now(), error, link.leaf?.connectDelay ?? 0);
    this.#arm();
  }

  /** TLS first, or the upgrade to a WebSocket. */
  async #handshake(wire: SocketWire, connection: Connection): Promise<void> {
    const { link } = connection;
    if (link === null) return;
    try {
      const ready = await earlyHandshake(wire, link, {
        options: this.options,
        url: this.currentUrl,
        sticksToTls: this.dialler.needsTls,
        tls: this.#tls,
        serverName: this.dialler.serverName,
        host: this.#host,
      });
      connection.wire = ready;
      ready.handler = connection;
      if (connection.link === null) ready.destroy();
      else ready.resume();
    } catch (error) {
      // The engine may have lost its patience first, and said so.
      if (connection.link === null) return;
      if (!(error instanceof WebSocketDialError)) {
        this.tlsFailed(link, error);
        return;
      }
      this.#linkError = `Error soliciting websocket connection: ${error.message}`;
      this.#host.log("error", link.label, this.#linkError);
      this.#host.transportFailed(link, "Read Error");
    }
  }

  /** INFO demands TLS, or the options do. */
  async #upgrade(wire: SocketWire, connection: Connection): Promise<void> {
    const { link } = connection;
    if (link === null) return;
    const { options } = this;
    if (options.proxy !== null && options.tls === null && this.currentUrl.scheme !== "tls") {
      this.#linkError =
        "TLS configuration mismatch: Hub requires TLS but leafnode remote is not configured for TLS. " +
        "When using a proxy, ensure TLS leafnode configuration matches the Hub requirements.";
      this.#host.log("error", link.label, this.#linkError);
      this.#host.transportFailed(link, "TLS Handshake Failure");
      return;
    }
    const tls = this.#tls ?? this.#host.defaultTls();
    if (tls === null) return;
    try {
      const state = await upgradeClientTls(wire, tls, {
        serverName: this.dialler.serverName,
        timeoutMs: options.tls?.timeout ?? 2000,
      });
      this.#host.tlsEstablished(link, state);
      wire.resume();
    } catch (error) {
      this.tlsFailed(link, error);
    }
  }

  tlsFailed(link: Link | null, error: unknown): void {
    const text = messageOf(error);
    this.#linkError = text;
    const certificates = error instanceof TlsHandshakeError ? error.certificates : "";
    // A remembered name that does not fit is forgotten for the next attempt.
    if (/x509: certificate is/.test(text)) this.dialler.wrongName();
    const line = `TLS leafnode handshake error: ${text}${certificates}`;
    this.#host.log("error", link?.label ?? "", line);
    if (link !== null) this.#host.transportFailed(link, "TLS Handshake Failure");
  }

  measured(rtt: Millis): void {
    this.rtts.push(rtt);
    if (this.rtts.length > RTTS_KEPT) this.rtts.shift();
  }
}

const NO_URL: ServerUrl = {
  scheme: "nats",
  host: "",
  port: 0,
  user: null,
  password: null,
  path: "",
  text: "",
};

/** The URL of another server of the hub's cluster; credentials are found in the configured ones. */
function sibling({ host, port }: DialUrl, like: ServerUrl): ServerUrl {
  return { ...like, host, port, user: null, password: null, text: joinHostPort(host, port) };
}
