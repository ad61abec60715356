/** One connection of a remote to one address: its dial, its handshakes, and then its link. */
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import {
  causeOf,
  type ClosedState,
  isAddress,
  isLoopback,
  type LineEstimate,
  type Link,
  messageOf,
  type Millis,
  type RemoteSpec,
  type WireTraffic,
} from "../../core/index.ts";
import { MAX_HANDSHAKE_TIME } from "../../core/contract/line-estimate.ts";
import { NO_WIRE_TRAFFIC } from "../../monitoring/link-bytes.ts";
import { inBackground } from "../background-errors.ts";
import { date } from "../clock.ts";
import { Connection } from "../connection.ts";
import type { Connector, Outgoing } from "../platform.ts";
import { crossingFilter } from "../program/link-filter.ts";
import type { Address } from "./addresses.ts";
import { fetchSecrets, remoteCredentials, type Secrets } from "./credentials.ts";
import { Handshake, isWebSocketUrl, TLS_BYTES } from "./handshake.ts";
import type { RemoteHost } from "./host.ts";
import { type Ending, endingOfHandshake, endingOfLink } from "./link-ending.ts";
import { datedRefusal } from "./login-dates.ts";
import type { Renewed } from "./renewal.ts";
import { dialsWithTls } from "./remote-tls.ts";
import { hidesToken, withoutTokenAsUser } from "./token-login.ts";

/** An attempt that receives nothing holds back the next one for its line's time, within these limits. */
const HEAD_START: Millis = 1000;
const QUIET_TIME: Millis = 10_000;
/** Beside a suspect link it waits longer, because a hub that pauses must later serve them all. */
const SPARE_QUIET_TIME: Millis = 30_000;
/** What crosses the line before the first input: an INFO, or the first packets of TLS. */
const [INFO_BYTES, HELLO_BYTES] = [500, 3000];

/** What an attempt reads of its remote. */
export interface AttemptRemote {
  readonly id: number;
  readonly options: LeafRemoteOptions;
  readonly connector: Connector;
  /** A hub has required TLS before. */
  readonly isTlsRequired: boolean;
  serverName(url: ServerUrl): string;
}

export interface AttemptEvents {
  /** The attempt has ended without a link. `isLogged` is false for a failed dial. */
  failed(attempt: Attempt, ending: Ending, isLogged: boolean): void;
  opened(attempt: Attempt, link: Link): void;
  proceeds(attempt: Attempt, stage: "answered" | "login"): boolean;
  /** A step has timed out. Returns whether the attempt stays open for a late answer. */
  overdue(attempt: Attempt, ending: Ending): boolean;
  suspicionChanged(): void;
}

export class Attempt {
  readonly address: Address;
  readonly url: ServerUrl;
  readonly began: Millis;
  stage: "secrets" | "dial" | "connected" | "answered" | "login" = "secrets";
  link: Link | null = null;
  upSince: Millis | null = null;
  secrets: Secrets = {};
  checkedName = "";
  /** This server has ended the attempt or its link on purpose, which is no failure. */
  isCancelled = false;
  /** It has stayed open after a timeout, and so keeps its place in the queue of a busy hub. */
  isKept = false;
  readonly #host: RemoteHost;
  readonly #remote: AttemptRemote;
  readonly #events: AttemptEvents;
  readonly #abort = new AbortController();
  #connection: Connection | null = null;
  #handshake: Handshake | null = null;
  /** The JWT or token of the CONNECT. */
  /** Whether CONNECT had a token, but not as the user name. */
  hasHiddenToken = false;
  #sentJwt = "";
  #activeAt: Millis;
  #received = 0;
  #record = 0;

  constructor(host: RemoteHost, remote: AttemptRemote, address: Address, events: AttemptEvents) {
    this.#host = host;
    this.#remote = remote;
    this.#events = events;
    this.address = address;
    this.url = address.url;
    this.began = this.#activeAt = host.platform.clock.now();
  }

  get options(): LeafRemoteOptions {
    return this.#remote.options;
  }

  get line(): LineEstimate {
    return this.address.line;
  }

  get wantsTls(): boolean {
    return dialsWithTls(this.options, this.url) || this.#remote.isTlsRequired;
  }

  get serverName(): string {
    return this.#remote.serverName(this.url);
  }

  get hasAnswered(): boolean {
    return this.stage === "answered" || this.stage === "login";
  }

  /** A fleet's device may wait for a busy hub. Other remotes close at a timeout, as nats-server does. */
  get isPatient(): boolean {
    return this.options.fleet !== null && this.options.firstInfoTimeout === null;
  }

  /** It counts as failed until the hub answers after all. */
  get isOverdue(): boolean {
    return this.link?.leaf?.isOverdue === true;
  }

  get traffic(): WireTraffic {
    return this.#connection?.traffic() ?? NO_WIRE_TRAFFIC;
  }

  /** Until when this attempt holds back one at `address`. It notes new input, so call it about once a second. */
  holdsBack(address: Address, now: Millis): Millis {
    if (this.isOverdue) return 0;
    if (this.stage === "secrets" || this.stage === "login") return Infinity;
    const received = this.traffic.in.wire;
    if (received !== this.#received) [this.#activeAt, this.#received] = [now, received];
    if (address === this.address) return this.#activeAt + this.#quietTime;
    if (this.hasAnswered) return this.#activeAt + QUIET_TIME;
    // An address that has never worked delays no other.
    if (this.stage === "dial" && this.address.failures > 0 && !this.address.hasAnswered) return 0;
    return this.#activeAt + Math.min(HEAD_START + 2 * this.line.answerTime, QUIET_TIME);
  }

  /** A balancer or a host name may lead the next attempt at the same address to another member. */
  get #quietTime(): Millis {
    const { line, link, url } = this;
    if (link?.leaf?.isSpare === true) return SPARE_QUIET_TIME;
    if (link === null) return isAddress(url.host) ? QUIET_TIME : HEAD_START + line.answerTime;
    const sendsFirst = this.traffic.out.wire > 0;
    // A local proxy hides a thin line, which further handshakes would fill.
    if (this.hasAnswered || (sendsFirst && isLoopback(link.host))) return QUIET_TIME;
    const time = line.answerTime + line.timeFor(sendsFirst ? HELLO_BYTES : INFO_BYTES);
    return Math.min(HEAD_START + time, QUIET_TIME);
  }

  /** `renewed` has the secrets and the connection, if a renewal has prepared them. */
  start(renewed: Renewed | null): void {
    this.#inBackground(this.#run(renewed), () => {
      // An internal error fails this attempt only.
      if (this.link !== null) this.#host.closeLink(this.link, "Read Error");
      else this.#fail({ cause: "local", error: "Internal error" }, true);
    });
  }

  /** Ends the attempt. Call it inside an engine call if it has a link. */
  cancel(reason: ClosedState): void {
    this.isCancelled = true;
    this.#abort.abort();
    if (this.link !== null) this.#host.engine.close(this.link, reason);
  }

  /** Returns the address, and makes its next attempt use the same DNS record as this one. */
  retrace(): Address {
    this.address.record = this.#record;
    return this.address;
  }

  /** Opens a connection to the address. */
  async connect(signal: AbortSignal): Promise<Outgoing | null> {
    const { options, origin, platform } = this.#host;
    const { line } = this;
    const usual = options.leafnodes.dialTimeout;
    const isGiven = origin?.explicit.has("leafnodes.dialTimeout") === true;
    const timeoutMs = this.options.dialTimeout ?? (isGiven ? usual : line.dialTime(usual));
    const began = platform.clock.now();
    let stage: "dial" | "handshake" = "dial";
    // A connection within this machine shows only how busy the machine is.
    const connected = (isLocal: boolean): void =>
      line.connected(isLocal ? 1 : platform.clock.now() - began);
    const lineTime = (): Millis => {
      stage = "handshake";
      connected(false);
      return line.stepTime(HEAD_START, TLS_BYTES) - HEAD_START;
    };
    try {
      const outgoing = await this.#remote.connector.connect(this.url, {
        signal,
        timeoutMs,
        record: (this.#record = this.address.record++),
        lineTime,
      });
      // Behind a proxy, `lineTime` has taken the sample, and the wire names the target.
      if (!this.options.proxy) connected(isLoopback(outgoing?.wire.remoteHost ?? ""));
      return outgoing;
    } catch (error) {
      if (causeOf(error) === "timeout") line.timedOut(stage);
      throw error;
    }
  }

  /** Why the link has closed. Logs what the engine could not know. */
  ending(link: Link, now: Millis): Ending {
    if (this.upSince !== null) return this.#dated(link, endingOfLink(link, now - this.upSince));
    const handshake = this.#handshake;
    const isExplained = Boolean(link.leaf?.lastError || handshake?.error);
    const rejection = (isExplained ? null : handshake?.rejection()) ?? null;
    if (rejection !== null)
      this.#host.log("error", link.label, `TLS leafnode handshake error: ${rejection.error}`);
    const ending = endingOfHandshake(link, handshake, rejection, this.hasAnswered, now);
    if (ending.hasTimedOut === true) this.line.timedOut("handshake");
    return this.#dated(link, ending);
  }

  /** Returns until when the link stays open after a timeout, or 0. */
  #overdue(): Millis {
    const end = this.began + MAX_HANDSHAKE_TIME;
    // TLS or an upgrade before the INFO has its own timeout.
    const isUpgrading = !this.hasAnswered && this.traffic.out.wire > 0;
    const isOver = this.#host.platform.clock.now() >= end;
    if (!this.isPatient || isUpgrading || isOver) return 0;
    const error = this.stage === "login" ? "Stale Connection" : "Read Error";
    return this.#events.overdue(this, { cause: "timeout", error }) ? end : 0;
  }

  #dated(link: Link, ending: Ending): Ending {
    const error = datedRefusal(ending.error, this.#sentJwt, date());
    if (error === null) return ending;
    this.#host.log("error", link.label, error);
    return { ...ending, error };
  }

  #inBackground(work: Promise<void>, failed: () => void): void {
    inBackground(this.#host.log.bind(this.#host), "remote", work, failed);
  }

  #fail(ending: Ending, isLogged: boolean): void {
    if (!this.isCancelled) this.#events.failed(this, ending, isLogged);
  }

  #enter(stage: Attempt["stage"]): void {
    this.stage = stage;
    this.#activeAt = this.#host.platform.clock.now();
  }

  async #run(renewed: Renewed | null): Promise<void> {
    const host = this.#host;
    const target = `"${this.address.text}"`;
    host.log("debug", "", `Trying to connect as leafnode to remote server on ${target}`);
    const outgoing = await this.#dial(renewed);
    if (outgoing === null) return;
    this.#enter("connected");
    let fault: string | null;
    try {
      fault = this.isCancelled ? null : await host.accountFault(this.options.account);
    } catch (error) {
      outgoing.wire.destroy();
      throw error;
    }
    if (this.isCancelled) outgoing.wire.destroy();
    else if (fault === null) this.#open(outgoing);
    else {
      // In operator mode the local account may not be known yet.
      host.log("notice", "", "Leafnode connection closed: Missing Account");
      host.log("error", "", fault);
      outgoing.wire.destroy();
      this.#fail({ cause: "local", error: fault }, true);
    }
  }

  /** Fetches the secrets first, because the hub's timeout for the login starts when it accepts. */
  async #dial(renewed: Renewed | null): Promise<Outgoing | null> {
    if (renewed !== null) {
      this.secrets = renewed.secrets;
      return renewed.outgoing;
    }
    const { signal } = this.#abort;
    const { secrets } = this.options;
    try {
      if (secrets !== undefined)
        this.secrets = await fetchSecrets(secrets, this.#host.platform, signal);
      signal.throwIfAborted();
      this.#enter("dial");
      return await this.connect(signal);
    } catch (error) {
      const cause = this.stage === "secrets" ? "local" : (causeOf(error) ?? "closed");
      this.#fail({ cause, error: messageOf(error) }, false);
      return null;
    }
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
      connectionType: isWebSocketUrl(this.url) ? "LEAFNODE_WS" : "LEAFNODE",
      tls: wire.tls,
      line: this.line,
    } as const;
    const link = hub.open(connection, () =>
      engine.open("leaf", place, platform.clock.now(), this.#spec()),
    );
    this.link = link;
    this.#events.opened(this, link);
    if (handshake === null) wire.resume();
    else run(handshake.beforeInfo());
  }

  /** What the engine needs to know of the remote for this connection. */
  #spec(): RemoteSpec {
    const { options, url } = this;
    const denied = (subjects: readonly string[]): readonly string[] =>
      this.#host.mqtt?.denyList(options.account, subjects) ?? subjects;
    return {
      id: String(this.#remote.id),
      address: this.address.text,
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
      firstInfoTimeout: options.firstInfoTimeout ?? this.#host.platform.firstInfoTimeout,
      adaptsInfoTimeout: options.firstInfoTimeout === null,
      tlsTimeout: options.tls?.timeout ?? 0,
      maxPending: options.maxPending,
      pendingPolicy: options.pendingPolicy,
      maxLag: options.maxLag,
      awaitsInterest: options.spool !== null,
      filter: options.filter && crossingFilter(options.filter),
      tls: this.wantsTls,
      websocket: isWebSocketUrl(url),
      proceeds: (stage) => {
        this.#enter(stage);
        this.address.hasAnswered = true;
        return this.#events.proceeds(this, stage);
      },
      overdue: () => this.#overdue(),
      isLive: (subject) => this.#host.isLiveSubject?.(this.link as Link, subject),
      suspicionChanged: () => this.#events.suspicionChanged(),
      // Read when CONNECT is sent, because the credentials may have been rotated by then.
      credentials: (nonce) => {
        const sent = remoteCredentials(this.options, url, nonce, this.#host.platform, this.secrets);
        this.#sentJwt = sent.jwt ?? sent.authToken ?? sent.pass ?? "";
        const isFrondHub = this.link?.leaf?.peerKind === "frond";
        this.hasHiddenToken = sent.authToken !== undefined && hidesToken(this.options, isFrondHub);
        return this.hasHiddenToken ? withoutTokenAsUser(sent, this.link) : sent;
      },
    };
  }
}
