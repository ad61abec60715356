/**
 * Backpressure: stops reading from a producer until the backlog of its slow receiver has shrunk, so
 * that a fast producer causes no message loss.
 *
 * A shared producer, one that also serves other receivers, pauses only at a large backlog, and in
 * total for at most `max_producer_stall`. A receiver that makes no progress does not pause
 * producers for long, so two links that wait for each other slow down but never deadlock. A client
 * that has been seen to read may stop reading for up to `write_deadline`, while its producers
 * continue slowly.
 *
 * `check` closes a receiver that exceeds `max_pending` as a slow consumer. `leaf-backpressure.ts` has
 * the rule for a leaf link, and `write-deadline.ts` closes a receiver whose writes take too long.
 */
import type { Millis } from "../../contract/contract.ts";
import { Backlog } from "../../model/flow/backlog.ts";
import { StallHistory } from "../../model/flow/stall-history.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { send } from "./send.ts";
import type { OutputHost } from "../host.ts";
import {
  checkPending,
  pacedMark,
  mayWaitFor,
  pendingLimit,
  readAlready,
  waitingFor,
} from "./leaf-backpressure.ts";

/** The backlog of a reading client at which a producer without other receivers is paused. */
const ALONE_BYTES = 8 * 1024 * 1024;
/** The fraction of `max_pending` at which a shared producer is paused. */
const SHARED_PART = 0.75;
/** Headroom for input that was already read, in case `max_pending` is small. */
const ROOM = 1024 * 1024;
/**
 * A shared producer resumes once the backlog has shrunk this much, which keeps its pauses short.
 */
const SHARED_STEP = 256 * 1024;
/** How often a paused producer checks its receiver's progress; a shared one checks more often. */
const CHECK_INTERVAL: Millis = 100;
const SHARED_CHECK_INTERVAL: Millis = 20;
/**
 * How long a receiver may make no progress before it counts as stuck, if no one else is delayed.
 */
const STUCK_AFTER: Millis = 5000;
/** The same while the receiver still has room, and the same if a shared producer is waiting. */
const BUSY_STUCK_AFTER: Millis = 100;
const SHARED_STUCK_AFTER: Millis = 400;
/**
 * For `WARY_TIME` after one stuck receiver, others get only this long, which limits the total
 * delay.
 */
const WARY_STUCK_AFTER: Millis = 20;
const WARY_TIME: Millis = 10_000;
/** More than a kernel buffers, so a client that was sent this much has certainly been reading. */
const PROOF_BYTES = 8 * 1024 * 1024;
/** How long a client may stop reading if `write_deadline` is not set. */
const REST_TIME: Millis = 10_000;
/** How often a paused leaf link sends a keepalive, so that its peer does not consider it stale. */
const KEEPALIVE_INTERVAL: Millis = 1000;
/** The same for a detained link. Thousands are detained at once, and their peers need one in 5 s. */
const DETAINED_INTERVAL: Millis = 3000;
const MINUTE: Millis = 60_000;
const LOG_AFTER: Millis = 1000;

export class Stalls {
  /** How often a producer had to wait. */
  count = 0;
  readonly #engine: OutputHost;
  readonly #history = new StallHistory();
  /** Receivers with a backlog, among those flushed in this call. */
  readonly #behind: Link[] = [];
  /** The producers that are paused until `proceed`. */
  readonly #detained = new Set<Link>();
  /** When a stuck receiver last delayed a shared producer. */
  #waryAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  /** Records that a flush left output pending for this link. */
  behind(link: Link): void {
    const backlog = this.#backlogOf(link);
    if (backlog.isOver) backlog.begin(this.#engine.now, this.#progress(link));
    link.full = waitingFor(link) > this.#mark(link, false);
    this.#behind.push(link);
  }

  /**
   * After a flush, pauses `source` if one of its receivers is too far behind. `receivers` is their
   * count.
   */
  settle(source: Link | null, receivers: number): void {
    const behind = this.#behind;
    source?.producerStats.sent(source.inMsgs, source.inBytes, source.stalled);
    if (behind.length === 0) return;
    if (source?.shutdown.isDisconnected === false && !this.#engine.options.noStall) {
      const isShared = receivers > behind.length - (behind.includes(source) ? 1 : 0);
      let time = 0;
      // A client may be a slow reader of its own messages.
      for (const link of behind)
        if (link !== source || !source.kind.isServer)
          time = Math.max(
            time,
            this.#hold(source, link, isShared || this.#hasOtherReader(source, link)),
          );
      if (time > 0) this.#pause(source, time);
    }
    for (const link of behind) if (isOpen(link)) this.check(link);
    behind.length = 0;
  }

  /** Whether the producer recently served another receiver that has no backlog. */
  #hasOtherReader({ producerStats }: Link, receiver: Link): boolean {
    const { links, now } = this.#engine;
    return links.get(producerStats.otherReceiver(receiver.id, now))?.queued === 0;
  }

  /**
   * With `no_fast_producer_stall`, a slow client misses other clients' messages, as in nats-server.
   */
  skips(source: Link | null, receiver: Link): boolean {
    if (!this.#engine.options.noStall || source?.kind !== KIND_CLIENT) return false;
    return receiver.kind === KIND_CLIENT && waitingFor(receiver) > this.#mark(receiver, true);
  }

  /** Enforces `max_pending` on the link's output. */
  check(link: Link): void {
    const engine = this.#engine;
    if (link.paced !== null) {
      checkPending(engine, link);
      return;
    }
    const limit = engine.options.maxPending;
    const waiting = waitingFor(link);
    if (waiting <= limit || link.readsAtOnce) return;
    // A receiver that still makes progress gets extra room for input that was already read.
    const isWaitedFor = this.#isWorthWaitingFor(link, link.backlog?.isShared === true);
    if (isWaitedFor && waiting <= limit + readAlready(engine, link)) return;
    engine.output.counters.slowConsumers[link.kind.countedAs]++;
    engine.observer.slow?.(link);
    engine.log("notice", link, `Slow Consumer Detected: MaxPending of ${limit} Exceeded`);
    engine.close(link, "Slow Consumer (Pending Bytes)", false);
  }

  /** Called when a receiver's transport has written buffered output. */
  drained(receiver: Link): void {
    // No output was added, so no limit needs checking.
    this.#behind.length = 0;
    this.#observeProgress(receiver);
    if (receiver.paced !== null) checkPending(this.#engine, receiver);
    this.relieved(receiver);
  }

  /** Called when a receiver's backlog shrank. Resumes the producers whose mark it has reached. */
  relieved(receiver: Link): void {
    const { backlog } = receiver;
    if (backlog === null) return;
    const waiting = waitingFor(receiver);
    if (waiting === 0) backlog.isOver = true;
    if (receiver.full) receiver.full = waiting > this.#mark(receiver, false);
    for (const [source, { mark }] of backlog.holds)
      if (waiting <= mark) this.#release(source, receiver);
  }

  /** Pauses a producer after its current message, for a queue beyond this server. */
  detain(source: Link): void {
    this.#detained.add(source);
    this.#engine.scheduler.deferredInput.hold(source, this);
    this.#pause(source, DETAINED_INTERVAL);
  }

  /** Ends `detain`. The transport resumes when the input that it has already read is used up. */
  proceed(source: Link): void {
    if (!this.#detained.delete(source) || source.waitsFor.size > 0) return;
    this.forget(source);
    source.paced?.wasPaused(this.#engine.now - source.stalledAt);
  }

  /** Called by a paused producer's timer. Extends the pause or resumes the producer. */
  recheck(source: Link): void {
    source.deadlines.resume = 0;
    if (this.#detained.has(source)) {
      source.deadlines.resume = this.#engine.now + DETAINED_INTERVAL;
      source.deadlines.schedule();
      return this.#sendKeepalive(source);
    }
    for (const receiver of source.stalled ? source.waitsFor : []) {
      const isShared = receiver.backlog?.holds.get(source)?.isShared === true;
      if (!mayWaitFor(this.#engine, receiver)) continue;
      if (!this.#isWorthWaitingFor(receiver, isShared)) continue;
      if (waitingFor(receiver) <= this.#resumeMark(source, receiver)) continue;
      if (isShared && this.#hasWaited(source, receiver)) continue;
      source.deadlines.resume =
        this.#engine.now + (isShared ? SHARED_CHECK_INTERVAL : CHECK_INTERVAL);
      source.deadlines.schedule();
      this.#sendKeepalive(source);
      return;
    }
    this.resume(source);
  }

  /**
   * Sends +OK to a paused leaf link. Its PINGs go unanswered during the pause, so the peer could
   * consider the link stale or slow. Frond reads +OK as "paused", and nats-server ignores it.
   */
  #sendKeepalive(source: Link): void {
    const { now } = this.#engine;
    const { paced } = source;
    if (paced === null) return;
    // A detained link gets its first +OK at once, because its spool's timeout may be running.
    const pausedAt = this.#detained.has(source) ? 0 : source.stalledAt;
    // Many short pauses add up, since they look like one long pause to the peer.
    if (paced.pausedFor + now - Math.max(source.pingSent, pausedAt) < KEEPALIVE_INTERVAL) return;
    paced.pausedFor = 0;
    source.pingSent = now;
    paced.pingWanted = paced.window.mayPing;
    send(this.#engine, source, "+OK\r\n");
  }

  resume(source: Link): void {
    if (!source.stalled) return;
    const engine = this.#engine;
    this.#waited(source);
    this.forget(source);
    if (!isOpen(source)) return;
    source.paced?.wasPaused(engine.now - source.stalledAt);
    engine.outlet.resume(source.id);
  }

  /** Clears the link's state as a paused producer. */
  forget(link: Link): void {
    link.deadlines.resume = 0;
    link.stalled = false;
    this.#detained.delete(link);
    this.#engine.scheduler.deferredInput.release(link, this);
    for (const receiver of link.waitsFor) receiver.backlog?.release(link, this.#engine.now);
    link.waitsFor.clear();
  }

  /** Resumes all producers that wait for a closing receiver. */
  releaseAll(receiver: Link): void {
    const { backlog } = receiver;
    if (backlog === null) return;
    for (const source of backlog.holds.keys()) this.#release(source, receiver);
    if (receiver.kind === KIND_CLIENT) this.#history.keep(receiver, backlog.cost, this.#engine.now);
  }

  #backlogOf(link: Link): Backlog {
    return (link.backlog ??= new Backlog(this.#history.of(link)));
  }

  /** The backlog at which the receiver's producers are paused. */
  #mark(link: Link, isShared: boolean): number {
    if (link.paced !== null) {
      const limit = pendingLimit(this.#engine, link);
      const mark = pacedMark(link.paced, limit);
      // A paused producer's urgent messages are not read, so it is paused as late as possible.
      return link.paced.shaper?.urgent.isEmpty === false
        ? Math.max(mark, limit * SHARED_PART)
        : mark;
    }
    const { maxPending } = this.#engine.options;
    const highMark = Math.max(
      maxPending / 4,
      Math.min(maxPending * SHARED_PART, maxPending - ROOM),
    );
    return isShared ? highMark : Math.min(ALONE_BYTES, highMark / 2);
  }

  /**
   * The backlog above which a paused server link stays paused: halfway from the mark to the limit.
   */
  #serverMark(receiver: Link): number {
    const mark = this.#mark(receiver, true);
    const isPaced = receiver.paced !== null;
    const { maxPending } = this.#engine.options;
    const halfway = (mark + (isPaced ? pendingLimit(this.#engine, receiver) : maxPending)) / 2;
    return isPaced ? Math.min(4 * mark, halfway) : halfway;
  }

  /**
   * Makes `source` wait if the receiver's backlog is too large. Returns the time to the first
   * check, or 0 for no wait.
   */
  #hold(source: Link, receiver: Link, isOthers: boolean): Millis {
    const engine = this.#engine;
    const isShared = isOthers || source.kind.isServer;
    const highMark = this.#mark(receiver, isShared);
    if (waitingFor(receiver) <= highMark || !mayWaitFor(engine, receiver)) return 0;
    const shaper = receiver.paced?.shaper;
    if (shaper?.gotOnlyUrgent === true && shaper.urgentBytes <= highMark / 4) return 0;
    // Do not wait for a stuck receiver, which soon reaches its limit, or for a busy one with room
    // left.
    if ((isOthers || this.#hasRoom(receiver)) && !this.#isWorthWaitingFor(receiver, isOthers))
      return 0;
    const backlog = this.#backlogOf(receiver);
    const mark = isShared ? Math.max(highMark / 2, highMark - SHARED_STEP) : highMark / 2;
    backlog.hold(source, { mark, isShared: isOthers }, engine.now);
    source.waitsFor.add(receiver);
    return isOthers ? SHARED_CHECK_INTERVAL : CHECK_INTERVAL;
  }

  /** Whether the receiver is worth waiting for: it is not stuck and has stall time left. */
  #isWorthWaitingFor(receiver: Link, isShared: boolean): boolean {
    if (!isShared && this.#hasRoom(receiver)) return !this.#isSilent(receiver, BUSY_STUCK_AFTER);
    if (receiver.paced === null && (!isShared || this.#isReader(receiver)))
      return this.silence(receiver) < this.#restTime && !(isShared && this.#isSpent(receiver));
    if (!isShared) return !this.#isSilent(receiver, STUCK_AFTER);
    const isWary = this.#engine.now - this.#waryAt < WARY_TIME;
    const isSilent = this.#isSilent(receiver, isWary ? WARY_STUCK_AFTER : SHARED_STUCK_AFTER);
    if (isSilent && !isWary) this.#waryAt = this.#engine.now;
    return !isSilent && !this.#isSpent(receiver);
  }

  /** The time since the transport of a backlogged link last made progress. */
  silence(link: Link): Millis {
    this.#observeProgress(link);
    return link.backlog?.silence(this.#engine.now) ?? 0;
  }

  get #restTime(): Millis {
    return this.#engine.options.writeDeadline || REST_TIME;
  }

  /** Whether the peer has been seen to read, so that a pause does not mean it is dead. */
  #isReader(receiver: Link): boolean {
    if (receiver.backlog?.isReading === true) return true;
    return receiver.outBytes - waitingFor(receiver) > PROOF_BYTES;
  }

  /**
   * The backlog up to which a paused producer may resume. A server link stays paused only when
   * little room is left. While a client is not reading, its room is released gradually over the
   * time that it may pause.
   */
  #resumeMark({ kind }: Link, receiver: Link): number {
    const from = kind.isServer ? this.#serverMark(receiver) : 0;
    const silence = receiver.paced === null ? this.silence(receiver) : 0;
    if (silence <= SHARED_STUCK_AFTER) return from;
    const least = Math.max(from, this.#mark(receiver, true));
    const room = this.#engine.options.maxPending - least;
    return least + room * Math.min(1, silence / this.#restTime);
  }

  /**
   * Whether a shared producer has paused long enough. It continues however slow the client is, at a
   * pace at which the client's room lasts twice the time that it may stop reading.
   */
  #hasWaited(source: Link, { paced, backlog }: Link): boolean {
    if (paced !== null || backlog === null) return false;
    const { maxPending } = this.#engine.options;
    const room = maxPending * (1 - SHARED_PART);
    const time = (source.producerStats.chunk * backlog.holds.size * 2 * this.#restTime) / room;
    return this.#engine.now - source.stalledAt >= time;
  }

  /** Whether the backlog is below the mark for shared producers. */
  #hasRoom(receiver: Link): boolean {
    const highMark =
      receiver.paced === null
        ? this.#mark(receiver, true)
        : SHARED_PART * pendingLimit(this.#engine, receiver);
    return waitingFor(receiver) <= highMark;
  }

  /** Whether the receiver has made no progress for longer than `timeout`. */
  #isSilent(receiver: Link, timeout: Millis): boolean {
    // A stuck leaf link is soon marked as too slow, which ends the wait.
    if (receiver.paced !== null && !this.#hasRoom(receiver)) return false;
    this.#observeProgress(receiver);
    return receiver.backlog?.isSilent(this.#engine.now, timeout) === true;
  }

  /** Records the transport's current progress. */
  #observeProgress(link: Link): void {
    link.backlog?.observe(this.#engine.now, this.#progress(link));
  }

  #progress({ id, lastDrain }: Link): number {
    return this.#engine.outlet.progress?.(id) ?? lastDrain;
  }

  /** Whether the receiver has used up its `max_producer_stall`. */
  #isSpent({ backlog }: Link): boolean {
    const { now, options } = this.#engine;
    return backlog !== null && backlog.heldBack(now) > options.maxProducerStall;
  }

  #pause(source: Link, time: Millis): void {
    const engine = this.#engine;
    // Like nats-server, count the stall on the server and on the receiver.
    this.count++;
    for (const receiver of source.waitsFor) receiver.stalls++;
    source.deadlines.resume = engine.now + time;
    source.deadlines.schedule();
    if (source.stalled) return;
    source.stalled = true;
    source.stalledAt = engine.now;
    this.#sendKeepalive(source);
    // Input that was already read waits too.
    const { deferredInput } = engine.scheduler;
    if (deferredInput.has(source)) deferredInput.hold(source, this);
    // Flush it: its window is ignored during the pause, because its PONGs are not read.
    if (source.paced !== null && !source.dirty) engine.output.markDirty(source);
    engine.outlet.pause(source.id);
  }

  #release(source: Link, receiver: Link): void {
    if (source.waitsFor.size === 1 && !this.#detained.has(source)) this.resume(source);
    else {
      receiver.backlog?.release(source, this.#engine.now);
      source.waitsFor.delete(receiver);
    }
  }

  /**
   * Adds up the pause, and logs once a minute if the producer was stalled for more than a second.
   */
  #waited(source: Link): void {
    const { now } = this.#engine;
    const since = source.stalledAt;
    const [receiver] = source.waitsFor;
    let waits = source.waits;
    if (waits === null || now - waits.since > MINUTE)
      waits = source.waits = { since, last: now, time: 0, isLogged: false, by: "" };
    waits.time += now - since;
    waits.last = now;
    if (receiver !== undefined) waits.by = receiver.label;
    if (waits.time <= LOG_AFTER || waits.isLogged) return;
    waits.isLogged = true;
    const total = (waits.time / 1000).toFixed(1);
    const text = `Producer was stalled for a total of ${total}s within a minute, by the slower ${waits.by}`;
    this.#engine.log("warn", source, text);
  }
}
