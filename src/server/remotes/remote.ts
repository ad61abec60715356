/**
 * One leaf remote: dials its hub and hands each connection to the engine. It keeps the state and
 * the history that monitoring shows, whether the link is up or not.
 */
import {
  type LeafRemoteOptions,
  type Options,
  type OptionsOrigin,
  remoteIdentity,
  type ServerUrl,
} from "../../config/index.ts";
import {
  type ClosedState,
  type Dialler,
  type DialPolicy,
  type DialState,
  type DialUrl,
  type BaseEngine,
  isLoopback,
  LineEstimate,
  type Link,
  messageOf,
  type Millis,
  redactedUrl,
  type RemoteSpec,
  type WireTraffic,
} from "../../core/index.ts";
import { addTraffic, NO_TRAFFIC, type Traffic } from "../../monitoring/connection-snapshot.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { inBackground } from "../background-errors.ts";
import { date } from "../clock.ts";
import { Connection, type ConnectionHub } from "../connection.ts";
import { DialLoop } from "../dial-loop.ts";
import type { Connector, Outgoing, LeafPlatform } from "../platform.ts";
import { crossingFilter } from "../program/link-filter.ts";
import { fetchSecrets, remoteCredentials, type Secrets } from "./credentials.ts";
import { Handshake, type HandshakeHost, isWebSocketUrl, wantsTls } from "./handshake.ts";
import { endingOf } from "./link-ending.ts";
import { datedRefusal } from "./login-dates.ts";
import { RefusalBackoff } from "./refusal-backoff.ts";
import { Renewal } from "./renewal.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { addWireTraffic, NO_WIRE_TRAFFIC } from "../../monitoring/link-bytes.ts";

/** The server's options that apply to all its remotes. */
export interface DialOptions extends Pick<
  Options,
  "serverName" | "bounds" | "connectErrorReports" | "reconnectErrorReports"
> {
  readonly leafnodes: Pick<Options["leafnodes"], "reconnect" | "dialTimeout" | "tls">;
}

/** What a remote needs of its server. */
export interface RemoteHost extends HandshakeHost {
  readonly platform: LeafPlatform;
  readonly options: DialOptions;
  /** Tells which options were given. */
  readonly origin?: OptionsOrigin | null;
  readonly engine: BaseEngine;
  readonly hub: ConnectionHub;
  readonly mqtt?: { denyList(account: string, subjects: readonly string[]): readonly string[] };
  /** Why no link can be bound to this account now, as a log line; null if one can. */
  accountFault(account: string): Promise<string | null>;
  closeLink(link: Link, reason: ClosedState): void;
}

const MAX_RTT_SAMPLES = 128;
/** While the line is down, a remote with a spool dials this often, so that a short contact is used. */
const CONTACT_JITTER: Millis = 7000;

export class Remote {
  readonly id: number;
  options: LeafRemoteOptions;
  /** Identifies the remote at a reload. Rotating credentials does not change it. */
  readonly identity: string;
  link: Link | null = null;
  readonly rtts: number[] = [];
  /** Added through the library, so a reload keeps it. */
  addedByProgram = false;
  readonly line = new LineEstimate();
  readonly #host: RemoteHost;
  readonly #loop: DialLoop<ServerUrl>;
  readonly #linkOpened: (link: Link) => void;
  readonly #renewal: Renewal;
  readonly #refusals: RefusalBackoff;
  #connector: Connector;
  /** The last attempt did not reach the hub's machine. */
  #isLineDown = false;
  #secrets: Secrets = {};
  /** The JWT or token of the last CONNECT. */
  #sentJwt = "";
  #handshake: Handshake | null = null;
  /** Messages dropped on this remote's earlier links. */
  #droppedBefore = 0;
  #trafficBefore = NO_TRAFFIC;
  #wireBefore = NO_WIRE_TRAFFIC;
  #connection: Connection | null = null;
  /** Another remote's link into the same cluster. This remote redials when that link ends. */
  #standbyFor: Link | null = null;
  #rotation: ((options: LeafRemoteOptions) => LeafRemoteOptions) | null = null;

  constructor(
    id: number,
    options: LeafRemoteOptions,
    host: RemoteHost,
    linkOpened: (link: Link) => void,
  ) {
    this.id = id;
    this.options = options;
    this.identity = remoteIdentity(options);
    this.#host = host;
    this.#linkOpened = linkOpened;
    this.#connector = this.#newConnector();
    const [first = NO_URL, ...others] = options.urls;
    const owner = {
      policy: () => this.#policy(),
      attempt: (url: ServerUrl, signal: AbortSignal) => this.#attempt(url, signal),
      discovered: discoveredUrl,
    };
    this.#loop = new DialLoop(host.platform, [first, ...others], owner, !options.noRandomize);
    this.#renewal = new Renewal(
      {
        fetchSecrets: (signal) => fetchSecrets(this.options.secrets ?? {}, host.platform, signal),
        connect: (signal) => this.#openConnection(this.currentUrl, signal),
        closeLink: () => this.redial(),
        failed: (error) => host.log("warn", "", `Cannot renew the login yet: ${messageOf(error)}`),
      },
      host.platform.clock,
    );
    this.#refusals = new RefusalBackoff(
      { readLogin: () => this.#readCredentials(), retry: () => this.retryIfRefused() },
      host.platform.clock,
    );
  }

  get dialler(): Dialler<ServerUrl> {
    return this.#loop.dialler;
  }

  get account(): string {
    return this.options.account;
  }

  /** The import and export rules, for monitoring. */
  get rules(): LeafRemoteOptions {
    return this.options;
  }

  get state(): DialState {
    return this.dialler.state;
  }

  get since(): Millis {
    return this.dialler.since;
  }

  get changed(): Millis {
    return this.dialler.changed;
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

  /** Messages dropped because the link's buffer was full. */
  get dropped(): number {
    return this.#droppedBefore + (this.link?.paced?.droppedMsgs ?? 0);
  }

  get traffic(): Traffic {
    return addTraffic(this.#trafficBefore, this.link ?? NO_TRAFFIC);
  }

  /** The bytes of all connections, including failed attempts. */
  get wireTraffic(): WireTraffic {
    return addWireTraffic(this.#wireBefore, this.#connection?.traffic() ?? NO_WIRE_TRAFFIC);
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
    const { credentials, secrets } = this.options;
    if ((secrets?.credentials ?? credentials) !== null) return "creds";
    if (this.options.nkey !== null) return "nkey";
    const url = this.options.urls.find((one) => one.user !== null);
    if (url === undefined) return secrets?.token === undefined ? "none" : "token";
    return url.password === null ? "token" : "user";
  }

  /** Makes monitoring show the remote as waiting while the server opens its stores. */
  awaitStart(): void {
    if (this.options.disabled || this.options.urls.length === 0) return;
    this.#loop.start();
    this.#loop.pause();
  }

  start(): void {
    if (this.options.disabled || this.state === "stopped") return;
    if (this.options.urls.length === 0) {
      this.#host.log("debug", "", "Empty remote leafnode definition, nothing to connect");
      return;
    }
    if (this.state === "waiting") this.#loop.stop();
    this.#loop.start();
    this.#loop.dial();
  }

  /** Closes the link and stops dialling. Unless `final`, `start` can resume it. */
  stop(reason: ClosedState, final: boolean): void {
    this.#refusals.reset();
    if (final) this.#loop.end();
    else this.#loop.stop();
    if (this.link !== null) this.#host.closeLink(this.link, reason);
  }

  /** For lame duck mode: the link stays, but is not dialled again. */
  pauseDialling(): void {
    this.#loop.pause();
  }

  /** The hub announced the addresses of its cluster. */
  discovered(hosts: readonly string[], websocket: boolean): void {
    if (this.options.ignoreDiscoveredServers) return;
    if (isWebSocketUrl(this.currentUrl) === websocket) this.dialler.discovered(hosts);
  }

  /** Sets new options of the same identity. They apply from the next connection on. */
  replaceOptions(options: LeafRemoteOptions): void {
    const before = this.options;
    this.options = this.#rotation === null ? options : this.#rotation(options);
    this.#connector = this.#newConnector();
    const texts = (of: LeafRemoteOptions): string => of.urls.map((url) => url.text).join(" ");
    if (texts(before) !== texts(this.options)) {
      this.dialler.setUrls(this.options.urls, !this.options.noRandomize);
    }
  }

  /** Changes the credentials from the next connection on. The change survives reloads. */
  rotate(change: (options: LeafRemoteOptions) => LeafRemoteOptions): void {
    this.#rotation = change;
    this.replaceOptions(this.options);
  }

  /** Closes the link, or ends the pause between attempts, and dials at once. */
  redial(): void {
    this.#loop.redial();
    if (this.link !== null) this.#host.closeLink(this.link, "Client Closed");
  }

  /** The login may have changed, so a remote that the hub refuses dials at once. */
  retryIfRefused(): void {
    if (this.#refusals.reset() && this.state === "waiting") this.#loop.redial();
  }

  needsTls(): void {
    this.dialler.needsTls = true;
  }

  /** This remote's link has completed its handshake. */
  ready(): void {
    this.#loop.up();
    if (this.options.secrets !== undefined) this.#renewal.linkUp(this.#secrets);
    this.shapeLink();
    const text = `Connected leafnode to "${this.currentUrl.host}"`;
    this.#host.log("notice", this.link?.label ?? "", text);
  }

  /** Applies `urgent`, `linger` and `max_bandwidth` to the link. Call it inside an engine call. */
  shapeLink(): void {
    if (this.link !== null) this.#host.engine.protocols.leaf.shape(this.link, this.options);
  }

  measured(rtt: Millis): void {
    this.rtts.push(rtt);
    if (this.rtts.length > MAX_RTT_SAMPLES) this.rtts.shift();
  }

  linkClosed(link: Link): void {
    this.link = null;
    this.#standbyFor = link.leaf?.duplicateOf ?? null;
    this.#droppedBefore += link.paced?.droppedMsgs ?? 0;
    this.#trafficBefore = addTraffic(this.#trafficBefore, link);
    const wire = this.#connection?.traffic() ?? NO_WIRE_TRAFFIC;
    this.#wireBefore = this.wireTraffic;
    this.#connection = null;
    const stated = link.leaf?.lastError || this.#handshake?.error;
    const rejection = stated || this.state === "up" ? "" : this.#handshake?.rejection();
    if (rejection)
      this.#host.log("error", link.label, `TLS leafnode handshake error: ${rejection}`);
    const said = stated || rejection || (link.shutdown.reason ?? "");
    const upSince = this.state === "up" ? this.since : null;
    const attempt = { error: said, upSince, hasInput: wire.in.wire > 0 };
    const { error, kind } = endingOf(link, attempt, this.#host.engine.now);
    this.#handshake = null;
    if (kind === "timeout") this.line.timedOut("handshake");
    if (kind === "loss") this.#refusals.reset();
    const backsOff = kind === "refusal" && this.options.hasReconnectMax !== true;
    const pause = kind === "refusal" ? this.#refusals.refused(wire.in.wire + wire.out.wire) : 0;
    const dated = datedRefusal(error, this.#sentJwt, date());
    if (dated !== null) this.#host.log("error", link.label, dated);
    this.#loop.down(dated ?? error, Math.max(link.leaf?.connectDelay ?? 0, backsOff ? pause : 0));
    if (this.#renewal.linkClosed(error) && this.options.secrets !== undefined) this.#logInAgain();
  }

  otherLinkClosed(link: Link): void {
    if (this.#standbyFor !== link) return;
    this.#standbyFor = null;
    if (this.link === null) this.redial();
  }

  /** Dials the same hub without a timer, which a hidden tab would delay. */
  #logInAgain(): void {
    this.dialler.keepsUrl = true;
    this.#loop.redial();
    queueMicrotask(() => {
      this.#loop.dial();
      this.#renewal.take()?.outgoing.wire.destroy();
    });
  }

  #policy(): DialPolicy {
    const delay = this.#host.options.leafnodes.reconnect;
    const { reconnectMax, hasReconnectMax, spool } = this.options;
    const awaitsContact = spool !== null && hasReconnectMax !== true && this.#isLineDown;
    const jitterMax = Math.max(awaitsContact ? CONTACT_JITTER : reconnectMax, delay);
    return {
      delay,
      jitterMax,
      lossDelay: delay,
      lossJitter: 0,
      retries: Infinity,
    };
  }

  #newConnector(): Connector {
    const host = this.#host;
    return host.platform.connector({
      tls: this.options.tls,
      // As in nats-server, the listener's pinned certificates apply to outgoing links too.
      pinnedCerts: host.options.leafnodes.tls?.pinnedCerts ?? [],
      proxy: this.options.proxy,
      resumesTls: true,
      limits: () => host.options.bounds,
    });
  }

  #readCredentials(): string {
    const { credentials } = this.options;
    try {
      return credentials === null ? "" : this.#host.platform.files.readCredentials(credentials);
    } catch {
      return "";
    }
  }

  #attempt(url: ServerUrl, signal: AbortSignal): void {
    this.#refusals.stopWatching();
    this.#inBackground(this.#connect(url, signal), () => {
      // An internal error fails this attempt only.
      if (signal.aborted) return;
      if (this.link !== null) this.#host.closeLink(this.link, "Read Error");
      else if (this.state === "connecting") this.#loop.failed("Internal error");
      else if (this.state === "handshake") this.#loop.down("Internal error");
    });
  }

  #inBackground(work: Promise<void>, failed: () => void): void {
    inBackground(this.#host.log.bind(this.#host), "remote", work, failed);
  }

  async #connect(url: ServerUrl, signal: AbortSignal): Promise<void> {
    const host = this.#host;
    const where = joinHostPort(url.host, url.port);
    host.log("debug", "", `Trying to connect as leafnode to remote server on "${where}"`);
    const opening = this.#dial(url, signal);
    const outgoing = await this.#loop.connect(opening, (error) => this.#logFailure(where, error));
    if (outgoing === null) return;
    let fault: string | null;
    try {
      fault = await host.accountFault(this.options.account);
    } catch (error) {
      outgoing.wire.destroy();
      throw error;
    }
    if (signal.aborted) outgoing.wire.destroy();
    else if (fault === null) this.#open(outgoing);
    else {
      // In operator mode the local account may not be known yet.
      host.log("notice", "", "Leafnode connection closed: Missing Account");
      host.log("error", "", fault);
      outgoing.wire.destroy();
      this.#loop.down(fault);
    }
  }

  /** Fetches the secrets first, because the hub's timeout for the login starts when it accepts. */
  async #dial(url: ServerUrl, signal: AbortSignal): Promise<Outgoing | null> {
    const renewed = this.#renewal.take();
    if (renewed !== null) {
      this.#secrets = renewed.secrets;
      return renewed.outgoing;
    }
    const { secrets } = this.options;
    const { platform } = this.#host;
    if (secrets !== undefined) this.#secrets = await fetchSecrets(secrets, platform, signal);
    signal.throwIfAborted();
    return this.#openConnection(url, signal);
  }

  async #openConnection(url: ServerUrl, signal: AbortSignal): Promise<Outgoing | null> {
    const { options, origin, platform } = this.#host;
    const { line } = this;
    const usual = options.leafnodes.dialTimeout;
    const isGiven = origin?.explicit.has("leafnodes.dialTimeout") === true;
    const timeoutMs = this.options.dialTimeout ?? (isGiven ? usual : line.dialTime(usual));
    const began = platform.clock.now();
    try {
      const outgoing = await this.#connector.connect(url, { signal, timeoutMs });
      const now = platform.clock.now();
      this.#isLineDown = false;
      // A connection within this machine shows only how busy the machine is.
      line.connected(isLoopback(outgoing?.wire.remoteHost ?? "") ? 1 : now - began, now);
      return outgoing;
    } catch (error) {
      const isTimeout = /timeout|timed out/.test(messageOf(error));
      if (isTimeout) line.timedOut("dial");
      this.#isLineDown = isTimeout || /unreachable|no route/.test(messageOf(error));
      throw error;
    }
  }

  #logFailure(where: string, error: string): void {
    const { wasEverUp, refusals } = this.dialler;
    const { connectErrorReports, reconnectErrorReports } = this.#host.options;
    const every = wasEverUp ? reconnectErrorReports : connectErrorReports;
    this.#host.log(
      this.#loop.shouldReport(every) ? "error" : "debug",
      "",
      `Error trying to connect as leafnode to remote server "${where}" (attempt ${refusals}): ${error}`,
    );
  }

  #open({ wire, upgrade }: Outgoing): void {
    const { hub, engine, platform } = this.#host;
    const connection = new Connection(wire, hub);
    wire.handler = connection;
    this.#connection = connection;
    const handshake = upgrade && new Handshake(this.#host, this, connection, upgrade);
    this.#handshake = handshake;
    const run = (step: Promise<void>): void => this.#inBackground(step, () => wire.destroy());
    if (handshake !== null) connection.startTls = () => run(handshake.afterInfo());
    const place = {
      host: wire.remoteHost,
      port: wire.remotePort,
      connectionType: isWebSocketUrl(this.currentUrl) ? "LEAFNODE_WS" : "LEAFNODE",
      tls: wire.tls,
      line: this.line,
    } as const;
    const link = hub.open(connection, () =>
      engine.open("leaf", place, platform.clock.now(), this.#spec()),
    );
    this.link = link;
    if (link.state === "closed") this.linkClosed(link);
    else this.#linkOpened(link);
    if (handshake === null) wire.resume();
    else run(handshake.beforeInfo());
  }

  /** What the engine needs to know of this remote for one connection. */
  #spec(): RemoteSpec {
    const { options, currentUrl: url } = this;
    const denied = (subjects: readonly string[]): readonly string[] =>
      this.#host.mqtt?.denyList(options.account, subjects) ?? subjects;
    return {
      id: String(this.id),
      address: joinHostPort(url.host, url.port),
      account: options.account,
      hub: options.hub,
      denyImports: denied(options.denyImports),
      denyExports: denied(options.denyExports),
      allowImports: options.allowImports,
      allowExports: options.allowExports,
      isolated: options.isolateLeafnodeInterest,
      requestIsolation: options.requestIsolation,
      compression: options.compression.mode,
      rttThresholds: options.compression.rttThresholds,
      firstInfoTimeout: options.firstInfoTimeout,
      adaptsInfoTimeout: options.hasInfoTimeout !== true,
      tlsTimeout: options.tls?.timeout ?? 0,
      maxPending: options.maxPending,
      pendingPolicy: options.pendingPolicy,
      maxLag: options.maxLag,
      filter: options.filter && crossingFilter(options.filter),
      tls: wantsTls(this),
      websocket: isWebSocketUrl(url),
      // Read when CONNECT is sent, because the credentials may have been rotated by then.
      credentials: (nonce) => {
        const sent = remoteCredentials(
          this.options,
          url,
          nonce,
          this.#host.platform,
          this.#secrets,
        );
        this.#sentJwt = sent.jwt ?? sent.authToken ?? sent.pass ?? "";
        return sent;
      },
    };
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
function discoveredUrl({ host, port }: DialUrl, like: ServerUrl): ServerUrl {
  return { ...like, host, port, user: null, password: null, text: joinHostPort(host, port) };
}
