/**
 * The composition root of a leaf node in a browser: an engine with only the client and leaf
 * protocols, its remotes and its spools.
 */
import { encodePublicKey } from "../auth/keys/nkeys.ts";
import {
  anonymousUser,
  type Authenticator,
  BaseEngine,
  type ClosedState,
  KIND_LEAF,
  type Link,
  type LogLevel,
  messageOf,
  type Reason,
} from "../core/index.ts";
import { camelCase } from "../core/contract/limits.ts";
import { ClientProtocol } from "../core/links/client/client.ts";
import { LeafProtocol } from "../core/links/leaf/leaf.ts";
import type { ExplainState } from "../monitoring/endpoints/explainz.ts";
import { now } from "../runtime/clock.ts";
import { closingLine } from "../runtime/close-log-line.ts";
import { Connection, ConnectionHub } from "../runtime/connection.ts";
import { EngineTimer } from "../runtime/engine-timer.ts";
import { PrintableLogger } from "../runtime/logger.ts";
import { Events } from "../runtime/program/events.ts";
import { ProgramLog } from "../runtime/program/log.ts";
import { LeafRemotes } from "../runtime/remotes/leaf-remotes.ts";
import type { RemoteHost } from "../runtime/remotes/host.ts";
import { type LockedDisk, SpoolSlot } from "../runtime/spool/slot.ts";
import { StartError } from "../runtime/start-error.ts";
import type { Wire } from "../transports/wire.ts";
import type { LeafOptions } from "./input.ts";
import { hasLocks, lockFirstFree, type Unlock } from "./locks.ts";
import { checkOptions, type NodeOptions } from "./options.ts";
import { BrowserPlatform, randomBytes } from "./platform.ts";
import { BrowserRemoteReader } from "./remote-reader.ts";
import type { TabStore } from "./tab-store.ts";

/** Only the page's own code can connect. */
const NO_AUTHENTICATION: Authenticator = {
  required: () => false,
  advertised: () => false,
  admitsWithoutConnect: () => true,
  needsNonce: () => false,
  authenticate: () => anonymousUser(null),
};

export class LeafNode implements RemoteHost {
  readonly reader = new BrowserRemoteReader();
  readonly platform = new BrowserPlatform(this.reader.files);
  readonly options: NodeOptions;
  readonly engine: BaseEngine;
  readonly hub = new ConnectionHub();
  readonly remotes = new LeafRemotes(this);
  readonly events = new Events();
  readonly spools: SpoolSlot = new SpoolSlot(
    this,
    (directory) => this.#openDisk(directory),
    // A database belongs to one application, whose tokens may change with each visit.
    () => "page",
  );
  readonly sharesSpools = true;
  /** By spool directory. */
  readonly #stores = new Map<string, TabStore>();
  #nameLock: Unlock | null = null;
  readonly #log: PrintableLogger;
  readonly #timer: EngineTimer;
  readonly #listening = new AbortController();
  #stopping: Promise<void> | null = null;

  constructor(input: LeafOptions) {
    // Nothing is signed with the server's key, so its ID needs no private key.
    const serverId = encodePublicKey("server", randomBytes(32));
    const { options, engine, log: sink, debug } = checkOptions(input, serverId, this.reader);
    this.options = options;
    const log = new ProgramLog({ debug, trace: false }, sink, (text) =>
      reportError(new Error(text)),
    );
    log.isRunning = true;
    this.#log = new PrintableLogger(log);
    this.engine = new BaseEngine(
      engine,
      this.platform.world(this.log.bind(this), () => debug),
      this.hub,
      NO_AUTHENTICATION,
      {
        ready: (link) => this.#ready(link),
        denied: (link, what, subject) => this.events.denied(link, what, subject),
        slow: (link) => this.events.slow(link),
        measured: (link) => this.remotes.of(link)?.measured(link.rtt),
        closed: (link, reason) => this.#closed(link, reason),
        gossip: (link, _urls, websocketUrls) =>
          this.remotes.of(link)?.discovered(websocketUrls, true),
      },
      {
        protocolsOf: (host) => ({
          client: new ClientProtocol(host),
          leaf: new LeafProtocol(host, null),
        }),
        clustering: null,
        tracing: null,
      },
    );
    this.#timer = new EngineTimer(this.engine, this.platform.clock);
    this.hub.engine = this.engine;
    this.hub.afterCall = () => this.#timer.update();
  }

  get isStopping(): boolean {
    return this.#stopping !== null;
  }

  async start(): Promise<void> {
    const { remotes } = this.options.leafnodes;
    try {
      await this.#lockName();
      // Load it now, because the page may be offline later and browsers do not retry an import.
      await Promise.all([this.spools.start(), this.#loadSigner(remotes)]);
      await this.#collect();
    } catch (error) {
      await this.stop();
      throw error;
    }
    for (const remote of remotes) this.remotes.add(remote);
    const until = { signal: this.#listening.signal };
    globalThis.addEventListener?.("online", () => this.#networkChanged(), until);
    // A hidden tab may run its timers only once a minute. A worker has no document.
    globalThis.document?.addEventListener("visibilitychange", () => this.#retryNow(), until);
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  checkRunning(): void {
    if (this.isStopping) throw new StartError("STOPPED", "the server was stopped");
  }

  log(level: LogLevel, label: string, text: string): void {
    this.#log.log(level, label, text);
  }

  /** Runs `work` inside an engine call at the current time, then updates the engine's timer. */
  drive(work: () => void): void {
    this.engine.at(now(), work);
    this.#timer.update();
  }

  openInProcess(wire: Wire): Link {
    const connection = new Connection(wire, this.hub);
    wire.handler = connection;
    const place = { host: "127.0.0.1", port: 0, connectionType: "IN_PROCESS" } as const;
    const link = this.hub.open(connection, () => this.engine.open("client", place, now()));
    wire.resume();
    return link;
  }

  explainState(): ExplainState {
    return {
      engine: this.engine,
      remotes: this.remotes.all,
      spools: this.spools.service?.views() ?? [],
      place: (reason) => this.#placeOf(reason),
    };
  }

  // Methods that remotes call.

  /** Runs before each handshake, and so also covers remotes that were added or rotated later. */
  accountFault(): Promise<string | null> {
    return this.#loadSigner(this.remotes.all.map(({ options }) => options)).then(
      () => null,
      (error: unknown) => `Cannot load the code for signatures: ${messageOf(error)}`,
    );
  }

  /** Never called: the browser does all handshakes before the link opens. */
  tlsEstablished(): void {}

  transportFailed(link: Link, reason: ClosedState): void {
    this.closeLink(link, reason);
  }

  closeLink(link: Link, reason: ClosedState): void {
    this.drive(() => this.engine.close(link, reason));
  }

  /** A hub keeps one link for each name, so tabs with the same options need different names. */
  async #lockName(): Promise<void> {
    const { serverName } = this.options;
    if (serverName === null || !hasLocks()) return;
    // A browser that denies storage denies locks too.
    const held = await lockFirstFree(`frond-name:${serverName}`).catch(() => null);
    if (held === null) return;
    this.#nameLock = held.unlock;
    const name = serverName + held.suffix;
    Object.assign(this.engine.options, { serverName: name, clusterName: name });
  }

  async #openDisk(directory: string): Promise<LockedDisk> {
    const store = new (await import("./tab-store.ts")).TabStore(this, directory);
    const disk = await store.open();
    this.#stores.set(directory, store);
    return disk;
  }

  /** Takes over the spooled messages of tabs that have closed. */
  async #collect(): Promise<void> {
    // The slot logs a spool that cannot be opened.
    await this.spools.settled.catch(() => {});
    await Promise.all([...this.#stores.values()].map((store) => store.collect()));
  }

  async #loadSigner(remotes: NodeOptions["leafnodes"]["remotes"]): Promise<void> {
    if (remotes.some((one) => (one.secrets?.credentials ?? one.credentials ?? one.nkey) !== null))
      await this.platform.loadSigner();
  }

  #placeOf({ source, rule }: Reason): string {
    if (source?.kind !== "remote") return "";
    const index = this.remotes.all.findIndex(({ id }) => String(id) === source.id);
    return `remotes[${index}].${/^(deny|allow)_/.test(rule) ? camelCase(rule) : "url"}`;
  }

  /** After a network change the old socket is probably dead, and the browser may notice that late. */
  #networkChanged(): void {
    for (const remote of this.remotes.all) {
      if (remote.state === "disabled") continue;
      remote.stop("Stale Connection", false);
      remote.start();
    }
  }

  #retryNow(): void {
    for (const remote of this.remotes.all) if (remote.state === "waiting") remote.redial();
  }

  #ready(link: Link): void {
    if (link.kind === KIND_LEAF) {
      this.remotes.of(link)?.ready(link);
      this.spools.service?.linkUp(link);
      void this.#collect();
    }
    this.events.connected(link);
  }

  #closed(link: Link, reason: ClosedState): void {
    this.events.closed(link, reason);
    const { level, text } = closingLine(link, reason);
    this.log(level, link.label, text);
    this.remotes.closed(link);
    if (link.leaf !== null) this.spools.service?.linkClosed(link, reason);
  }

  async #stop(): Promise<void> {
    this.#listening.abort();
    for (const remote of this.remotes.all) remote.stop("Server Shutdown", true);
    this.drive(() => {
      for (const link of this.engine.links.values()) this.engine.close(link, "Server Shutdown");
    });
    this.#nameLock?.();
    await Promise.all([...this.#stores.values()].map((store) => store.stop()));
    await this.spools.stop();
    this.#timer.stop();
    await this.hub.allClosed();
    this.events.end();
  }
}
