/**
 * The entry point of the core: the data plane of one NATS server as a deterministic state machine.
 * Bytes and time are passed in as arguments, output leaves through the `Outlet`, and `nextDeadline`
 * says when to call `advance`.
 *
 * Outboxes are flushed once, after the whole chunk, except where a handshake or a bulk announcement
 * flushes early. The outlet never calls back into the engine.
 */
import type { Latin1 } from "./bytes/ascii.ts";
import type { ClosedState } from "./contract/closed-state.ts";
import type {
  AcceptedUser,
  Authenticator,
  AuthVerdict,
  LinkId,
  LogLevel,
  Millis,
  Outlet,
  World,
} from "./contract/contract.ts";
import { IdMap } from "./contract/id-map.ts";
import type { EngineOptions } from "./contract/options.ts";

import { guardCalls } from "./exception-guard.ts";
import type { Clustering, DialledSpec, LinksHost, Tracing } from "./links/host.ts";
import { Input, protocolOf } from "./links/input.ts";
import type { BaseProtocols, LinkProtocol } from "./links/protocols.ts";
import type { Account } from "./model/account/account.ts";
import type { Counters } from "./model/counters.ts";
import { KINDS, type WireKind } from "./model/link/kinds.ts";
import { type InternalHandler, isOpen, Link, type Subscription } from "./model/link/link.ts";
import type { EngineHooks, EngineObserver } from "./model/observer.ts";
import { expireWithUser, watchDeadlines } from "./runtime/schedule/deadlines.ts";
import { failed } from "./runtime/failure.ts";
import { drained, flushAll } from "./runtime/output/flush.ts";
import { Output } from "./runtime/output/output.ts";
import { refuse, sendUtf8 } from "./runtime/output/send.ts";
import { mayLog } from "./runtime/log/violations.ts";
import type { WireErrorName } from "./protocol/errors.ts";
import { Accounts, GLOBAL } from "./registry/accounts.ts";
import {
  closeLink,
  closeOnceSent,
  cutOff,
  keepsLastInput,
  isUnfinished,
} from "./registry/close.ts";
import { InternalLinks } from "./registry/internal-links.ts";
import { applyLimits, endOverfull } from "./registry/link-limits.ts";
import { labelOf, type LinkPlace, originOf } from "./registry/link-origin.ts";
import { removeSubscription } from "./registry/subscriptions.ts";
import type { ServerMessage } from "./model/server-message.ts";
import { Router } from "./routing/router.ts";
import { Scheduler } from "./runtime/schedule/scheduler.ts";
import { Limits } from "./runtime/limits/limits.ts";
import { Members } from "./model/link/members.ts";
import type { Cluster } from "./runtime/host.ts";
import { Gateways } from "./model/link/gateway-state.ts";

interface EngineParts<Protocols> {
  readonly protocolsOf: (engine: LinksHost) => Protocols;
  readonly clustering: Clustering | null;
  readonly tracing: Tracing | null;
}

/**
 * An engine with the optional parts that it is given. A bundle contains only the parts that it
 * names, so code that a browser runs uses this class and not `Engine`.
 */
export class BaseEngine<Protocols extends BaseProtocols = BaseProtocols> implements LinksHost {
  readonly options: EngineOptions;
  readonly world: World;
  readonly outlet: Outlet;
  authenticator: Authenticator;
  observer: EngineObserver;
  readonly hooks: EngineHooks = { holdsPong: null, takesMessage: null, leafInterest: null };
  now: Millis = 0;
  readonly links = new IdMap<Link>();
  readonly scheduler: Scheduler;
  readonly limits: Limits;
  readonly output: Output;
  readonly cluster: Cluster = { members: new Members(), gateways: new Gateways() };
  readonly clustering: Clustering | null;
  readonly tracing: Tracing | null;
  readonly accounts: Accounts;
  readonly router: Router;
  readonly internal: InternalLinks;
  readonly protocols: Protocols;
  readonly #input: Input;
  /** The link whose input this call is about. */
  #producer: Link | null = null;
  /** Whether a driver call is in progress (`exception-guard.ts`), and the link that it is opening. */
  isGuarded = false;
  opening: Link | null = null;

  constructor(
    options: EngineOptions,
    world: World,
    outlet: Outlet,
    authenticator: Authenticator,
    observer: EngineObserver,
    parts: EngineParts<Protocols>,
  ) {
    this.options = options;
    this.world = world;
    this.outlet = outlet;
    this.authenticator = authenticator;
    this.observer = observer;
    this.clustering = parts.clustering;
    this.tracing = parts.tracing;
    this.scheduler = new Scheduler(this);
    this.limits = new Limits(this);
    this.output = new Output(this);
    this.accounts = new Accounts(this);
    this.router = new Router(this);
    this.internal = new InternalLinks(this);
    this.protocols = parts.protocolsOf(this);
    this.#input = new Input(this);
    this.accounts.of(GLOBAL);
  }

  get counters(): Counters {
    return this.output.counters;
  }

  get global(): Account {
    return this.accounts.global;
  }

  /** Returns the account with this name, creating it if necessary. */
  account(name: string): Account {
    return this.accounts.of(name);
  }

  /**
   * Creates the link for a new connection: accepted, or dialled to `remote`. A refused link is
   * returned closed.
   */
  open(kind: WireKind, place: LinkPlace, now: Millis, remote: DialledSpec | null = null): Link {
    this.now = now;
    const id = this.output.nextLinkId();
    const account = this.accounts.of((remote && "account" in remote && remote.account) || GLOBAL);
    const origin = originOf(place, labelOf(place, KINDS[kind], id), this.options);
    const link = new Link(id, KINDS[kind], account, this.output.pool, origin, now);
    this.opening = link;
    this.links.set(id, link);
    watchDeadlines(this, link);
    this.#protocolOf(link).opened(link, place, remote);
    this.limits.preAuth.chargeHandshake(link, place.headerBytes);
    this.flush();
    return link;
  }

  /**
   * Processes a link's input. `owned` means that the caller will not overwrite the chunk
   * afterwards.
   */
  receive(id: LinkId, chunk: Uint8Array, now: Millis, owned = false): void {
    const link = this.links.get(id);
    if (link === undefined) return;
    this.now = now;
    this.#take(link, chunk, owned);
  }

  /**
   * Reports that a link's transport now buffers `queued` bytes, after it wrote some or added its
   * own.
   */
  drained(id: LinkId, queued: number, now: Millis): void {
    const link = this.links.get(id);
    if (link === undefined) return;
    this.now = now;
    drained(this, link, queued);
    if (this.output.announcer.isPending) this.flush();
  }

  /** The connection is lost. Input that was already read is still processed, in the usual turns. */
  closed(id: LinkId, reason: ClosedState, now: Millis): void {
    const link = this.links.get(id);
    if (link === undefined) return;
    this.now = now;
    const { shutdown } = link;
    const wasOrderly = shutdown.transport === "halfClosed" || shutdown.transport === "flushing";
    shutdown.connectionLost("disconnect", wasOrderly ? "Client Closed" : reason);
    if (keepsLastInput(this, link)) cutOff(this, link);
    else this.close(link, shutdown.disconnectReason);
    this.flush();
  }

  /**
   * The connection is lost while the driver still holds `packed` bytes of compressed input. If this
   * returns true, they fit: the driver delivers them when it is resumed, and then calls `closed`.
   */
  closing(id: LinkId, reason: ClosedState, packed: number, now: Millis): boolean {
    const link = this.links.get(id);
    const { deferredInput } = this.scheduler;
    if (link?.state !== "active" || !deferredInput.chargeLastInput(link, packed)) return false;
    this.now = now;
    link.shutdown.connectionLost("unpack", reason);
    cutOff(this, link);
    // Queues a turn, in which the driver is resumed.
    deferredInput.add(link, new Uint8Array(0), true);
    this.flush();
    return true;
  }

  /** The peer half-closed the connection. It still receives its pending messages. */
  ended(id: LinkId, now: Millis): void {
    const link = this.links.get(id);
    if (link === undefined) return;
    this.now = now;
    // Delay the close if more than a PING is buffered: it may hold a message.
    const mayHoldMessage = (link.login.bufferedInput?.length ?? 0) > "PING\r\n".length;
    if (mayHoldMessage || isUnfinished(this, link)) {
      if (link.shutdown.transport === "open") link.shutdown.inputEnded("halfClose");
      return;
    }
    closeOnceSent(this, link);
    this.flush();
  }

  /**
   * Reports that a link's TLS handshake is complete, whether `startTls` or the listener began it.
   */
  tlsEstablished(id: LinkId, tls: Link["tls"], now: Millis): void {
    const link = this.links.get(id);
    if (link === undefined) return;
    this.now = now;
    link.tls = tls;
    this.#protocolOf(link).tlsEstablished(link);
    this.limits.preAuth.chargeHandshake(link);
    this.flush();
  }

  /**
   * Ignores all further input, PINGs included. A stopping server calls this first, so that it
   * confirms nothing that it can no longer store or forward. Output continues.
   */
  stopInput(): void {
    this.#input.isStopped = true;
  }

  /** When `advance` must next be called; null = never. */
  nextDeadline(): Millis | null {
    return this.scheduler.nextDeadline(this.now);
  }

  /** Fires the timers that are due, then runs one slice of jobs or of deferred input. */
  advance(now: Millis): void {
    this.now = now;
    const { scheduler } = this;
    scheduler.timers.fire(now, scheduler.isTurnOver);
    const slice = scheduler.nextSlice();
    if (slice === "jobs") scheduler.jobs.runSlice();
    this.flush();
    if (slice !== "input") return;
    // Short turns share the slice, because a busy event loop runs only a few slices in a second.
    do this.#takeDeferredInput(now);
    while (!scheduler.deferredInput.isEmpty && this.world.isTurnOver?.(now) === false);
  }

  /** Runs the driver's own `work` on the engine: sets the time, catches exceptions and flushes. */
  at(now: Millis, work: () => void): void {
    this.#setTime(now);
    work();
    this.flush();
  }

  /** An internal subscription; the handler gets copies. */
  subscribeInternal(
    account: Account,
    subject: Latin1,
    queue: Latin1,
    handler: InternalHandler,
  ): Subscription {
    return this.internal.subscribe(this.internal.of(account), subject, queue, handler);
  }

  /**
   * Publishes a message from the server itself. If a link's input is being parsed, it is delivered
   * after that.
   */
  publish(message: ServerMessage, now: Millis): void {
    this.#setTime(now);
    this.router.queue.add(message);
    if (this.scheduler.current === null) this.flush();
  }

  /** Applies the result of an asynchronous authentication, and processes the buffered input. */
  authenticated(link: Link, verdict: AuthVerdict): void {
    if (link.state !== "authenticating") return;
    const held = this.limits.preAuth.release(link);
    try {
      this.#protocolOf(link).decided(link, verdict);
    } catch (error) {
      failed(this, link, "authenticated", error);
    }
    if (isOpen(link)) this.outlet.resume(link.id);
    if (held !== null) this.#input.feed(link, held, true);
    this.flush();
    if (link.shutdown.transport === "halfClosed") this.ended(link.id, this.now);
  }

  /** Authenticates a peer again after a reload. With `onKept`, a refused leaf node stays. */
  reauthorize(link: Link, onKept?: () => void): void {
    if (link.leaf === null) this.protocols.client.reauthorize(link);
    else this.protocols.leaf.reauthorize(link, onKept);
  }

  /** New rules for the user of a live link; subscriptions that they forbid are taken away. */
  updateUser(link: Link, user: AcceptedUser): void {
    this.#protocolOf(link).userChanged(link, user);
  }

  /** Reschedules credential expiry after the system clock was set or the machine slept. */
  clockSet(now: Millis): void {
    this.now = now;
    for (const link of this.links.values()) expireWithUser(this, link);
  }

  /** Recomputes a link's limits after those of its account changed. */
  refreshLimits(link: Link): void {
    applyLimits(this, link);
    endOverfull(this, link);
  }

  /** Closes a link, after writing its pending output if `flush` is set. Never throws. */
  close(link: Link, reason: ClosedState, flush = true): void {
    closeLink(this, link, reason, flush && !link.shutdown.isDisconnected);
    this.#input.forget(link);
  }

  refuse(link: Link, error: WireErrorName): void {
    refuse(this, link, error);
  }

  sendUtf8(link: Link, text: string): void {
    sendUtf8(this, link, text);
  }

  removeSubscription(sub: Subscription): void {
    removeSubscription(this, sub);
  }

  /** Sends out everything that this call produced. */
  flush(): void {
    const { output, router } = this;
    // A handler called this from inside a flush, which will write its output.
    if (router.queue.isDelivering) return;
    do {
      router.queue.deliverAll();
      this.scheduler.work.drain();
      output.announcer.announceSoon();
      flushAll(this, this.#producer);
      // Closing a slow consumer removes its interest, which must be announced in turn.
    } while (output.announcer.isPending || !router.queue.isEmpty);
  }

  log(level: LogLevel, link: Link | null, text: string): void {
    if (link === null || mayLog(this, link, level)) this.world.log(level, link?.label ?? "", text);
  }

  /**
   * Sets the time, except while input is being parsed, because its time slice is measured from
   * `now`.
   */
  #setTime(now: Millis): void {
    if (this.scheduler.current === null) this.now = now;
  }

  #protocolOf(link: Link): LinkProtocol {
    return protocolOf(this.protocols, link);
  }

  /** Gives one waiting link its turn. Once its input is used up, reading resumes or it closes. */
  #takeDeferredInput(now: Millis): void {
    const { deferredInput } = this.scheduler;
    const turn = deferredInput.next();
    if (turn === null) return;
    const [link, input] = turn;
    if (input.length > 0) this.#take(link, input, true);
    if (!isOpen(link) || deferredInput.has(link)) return;
    const { transport, disconnectReason } = link.shutdown;
    if (transport === "unpacking") this.outlet.resume(link.id);
    else if (transport === "disconnected") this.closed(link.id, disconnectReason, now);
    else if (transport === "halfClosed") this.ended(link.id, now);
    // An authenticating link is resumed by its verdict, a stalled one by its receivers.
    else if (link.state !== "authenticating" && !link.stalled) this.outlet.resume(link.id);
  }

  /** Parses input and flushes the output. The link is paused if its receivers are slow. */
  #take(link: Link, chunk: Uint8Array, owned: boolean): void {
    this.#producer = link;
    this.#input.feed(link, chunk, owned);
    this.flush();
    this.#producer = null;
  }
}

guardCalls(BaseEngine.prototype);
