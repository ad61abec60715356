/**
 * Back-pressure: who sends faster than a receiver takes is not read until the receiver's backlog has shrunk. Nobody loses
 * a message because somebody else is fast.
 *
 * A producer that others read from too, such as a leaf link, waits only once much is held for the slow one, and in all no
 * longer than `max_producer_stall`. Nobody waits for long on a receiver that takes nothing: two that wait for each other
 * (clients that write without reading, two full directions of one link) go on slowly, and never stop. A client that has
 * been seen to read may rest until `write_deadline`; its producers go on slowly too.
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

/** What may wait for a client before its only producer does, as long as the client reads. */
const ALONE_BYTES = 8 * 1024 * 1024;
/** What may wait, as a part of `max_pending`, before a producer waits that others read from too. */
const SHARED_PART = 0.75;
/** Room for what was read already, where `max_pending` is small. */
const ROOM = 1024 * 1024;
/** Such a producer goes on as soon as so little more may wait: the others are to notice as little as can be. */
const SHARED_STEP = 256 * 1024;
/** A producer looks so often whether the receiver that it waits for still moves; one that others read from more often. */
const LOOK_TIME: Millis = 100;
const SHARED_LOOK_TIME: Millis = 20;
/** How long a receiver may take nothing before it has stopped: if only its own producer waits, or others too. */
const PATIENCE: Millis = 5000;
/** A client that does something else for a moment may have more waiting: nobody has to wait for it yet. */
const BUSY_PATIENCE: Millis = 100;
const SHARED_PATIENCE: Millis = 400;
/** After one that had, the next ones of the same time get less: those who stall cost the others little in all. */
const NEXT_PATIENCE: Millis = 20;
const WARY_TIME: Millis = 10_000;
/** More than kernels keep for a client that never read: whoever was sent so much has. */
const PROOF_BYTES = 8 * 1024 * 1024;
/** How long a client may rest where `write_deadline` sets no time. */
const REST_TIME: Millis = 10_000;
/** How often a link that waits sends a PING, so that its peer does not take it for dead. */
const SIGN_TIME: Millis = 1000;
const MINUTE: Millis = 60_000;
const TOLD_AFTER: Millis = 1000;

export class Stalls {
  /** How often a producer had to wait. */
  count = 0;
  readonly #engine: OutputHost;
  readonly #costs = new StallHistory();
  /** Receivers with a backlog, among those flushed in this call. */
  readonly #behind: Link[] = [];
  /** When others were last held back for a receiver that had stopped. */
  #waryAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  /** Output of this link was left over by the flush. */
  behind(link: Link): void {
    const backlog = this.#backlogOf(link);
    if (backlog.isOver) backlog.begin(this.#engine.now, this.#progress(link));
    link.full = waitingFor(link) > this.#mark(link, false);
    this.#behind.push(link);
  }

  /** All output of a call was flushed: `source`, whose input it was, waits for the slow ones of its `receivers`. */
  settle(source: Link | null, receivers: number): void {
    const behind = this.#behind;
    source?.share.sent(source.inMsgs, source.inBytes, source.stalled);
    if (behind.length === 0) return;
    if (source?.shutdown.isDisconnected === false && !this.#engine.options.noStall) {
      const isShared = receivers > behind.length - (behind.includes(source) ? 1 : 0);
      let time = 0;
      // A client may be a slow reader of its own messages.
      for (const link of behind)
        if (link !== source || !source.kind.isServer)
          time = Math.max(time, this.#hold(source, link, isShared || this.#isHeard(source, link)));
      if (time > 0) this.#pause(source, time);
    }
    for (const link of behind) if (isOpen(link)) this.check(link);
    behind.length = 0;
  }

  /** Another client or link, which has nothing waiting, reads other messages of the same producer. */
  #isHeard({ share }: Link, receiver: Link): boolean {
    const { links, now } = this.#engine;
    return links.get(share.hearerBeside(receiver.id, now))?.queued === 0;
  }

  /** With `no_fast_producer_stall` a slow client does without what other clients publish, as in nats-server. */
  skips(source: Link | null, receiver: Link): boolean {
    if (!this.#engine.options.noStall || source?.kind !== KIND_CLIENT) return false;
    return receiver.kind === KIND_CLIENT && waitingFor(receiver) > this.#mark(receiver, true);
  }

  /** Enforces the bound on what waits for a link. */
  check(link: Link): void {
    const engine = this.#engine;
    if (link.paced !== null) {
      checkPending(engine, link);
      return;
    }
    const limit = engine.options.maxPending;
    const waiting = waitingFor(link);
    if (waiting <= limit || link.readsAtOnce) return;
    // As long as it takes output at all.
    const isWaitedFor = this.#deserves(link, link.backlog?.isShared === true);
    if (isWaitedFor && waiting <= limit + readAlready(engine, link)) return;
    engine.output.counters.slowConsumers[link.kind.countedAs]++;
    engine.observer.slow?.(link);
    engine.log("notice", link, `Slow Consumer Detected: MaxPending of ${limit} Exceeded`);
    engine.close(link, "Slow Consumer (Pending Bytes)", false);
  }

  /** The transport of a receiver took output. */
  drained(receiver: Link): void {
    // Nothing was added to what waits, so nobody reaches a bound.
    this.#behind.length = 0;
    this.#look(receiver);
    if (receiver.paced !== null) checkPending(this.#engine, receiver);
    this.relieved(receiver);
  }

  /** Less waits for a receiver: whoever waits for it to have no more than that goes on. */
  relieved(receiver: Link): void {
    const { backlog } = receiver;
    if (backlog === null) return;
    const waiting = waitingFor(receiver);
    if (waiting === 0) backlog.isOver = true;
    if (receiver.full) receiver.full = waiting > this.#mark(receiver, false);
    for (const [source, { mark }] of backlog.holds)
      if (waiting <= mark) this.#release(source, receiver);
  }

  /** The time of a paused producer has come: does it wait on? */
  look(source: Link): void {
    source.deadlines.resume = 0;
    for (const receiver of source.stalled ? source.waitsFor : []) {
      const isShared = receiver.backlog?.holds.get(source)?.isShared === true;
      if (!mayWaitFor(this.#engine, receiver)) continue;
      if (!this.#deserves(receiver, isShared)) continue;
      if (waitingFor(receiver) <= this.#ration(source, receiver)) continue;
      if (isShared && this.#hasWaited(source, receiver)) continue;
      source.deadlines.resume = this.#engine.now + (isShared ? SHARED_LOOK_TIME : LOOK_TIME);
      source.deadlines.schedule();
      this.#signOfLife(source);
      return;
    }
    this.resume(source);
  }

  /**
   * A link that is not read gets no answers: it could be taken for dead, or its line for slow. The +OK says that it is neither;
   * nats-server takes no notice of one.
   */
  #signOfLife(source: Link): void {
    const { now } = this.#engine;
    const { paced } = source;
    if (paced === null) return;
    // Many short pauses look the same from there as a long one.
    if (paced.pausedFor + now - Math.max(source.pingSent, source.stalledAt) < SIGN_TIME) return;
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

  /** A link has closed: it waits for nobody. */
  forget(link: Link): void {
    link.deadlines.resume = 0;
    link.stalled = false;
    this.#engine.scheduler.deferredInput.release(link, this);
    for (const receiver of link.waitsFor) receiver.backlog?.release(link, this.#engine.now);
    link.waitsFor.clear();
  }

  /** Nobody waits for this receiver any more, as it closes. */
  releaseAll(receiver: Link): void {
    const { backlog } = receiver;
    if (backlog === null) return;
    for (const source of backlog.holds.keys()) this.#release(source, receiver);
    if (receiver.kind === KIND_CLIENT) this.#costs.keep(receiver, backlog.cost, this.#engine.now);
  }

  #backlogOf(link: Link): Backlog {
    return (link.backlog ??= new Backlog(this.#costs.of(link)));
  }

  /** Bytes that may wait for a receiver before its producers do. */
  #mark(link: Link, isShared: boolean): number {
    if (link.paced !== null) return pacedMark(link.paced, pendingLimit(this.#engine, link));
    const { maxPending } = this.#engine.options;
    const most = Math.max(maxPending / 4, Math.min(maxPending * SHARED_PART, maxPending - ROOM));
    return isShared ? most : Math.min(ALONE_BYTES, most / 2);
  }

  /** Beyond this a link waits on for a receiver, whatever else it carries: halfway from the mark to the bound. */
  #most(receiver: Link): number {
    const mark = this.#mark(receiver, true);
    const isPaced = receiver.paced !== null;
    const { maxPending } = this.#engine.options;
    const halfway = (mark + (isPaced ? pendingLimit(this.#engine, receiver) : maxPending)) / 2;
    return isPaced ? Math.min(4 * mark, halfway) : halfway;
  }

  /** Makes `source` wait for a receiver if that has too much waiting; returns for how long at first. */
  #hold(source: Link, receiver: Link, isOthers: boolean): Millis {
    const engine = this.#engine;
    const isShared = isOthers || source.kind.isServer;
    const most = this.#mark(receiver, isShared);
    if (waitingFor(receiver) <= most || !mayWaitFor(engine, receiver)) return 0;
    // One that has stopped reaches its bound soon, at no cost to the others; and one that is busy has room left.
    if ((isOthers || this.#hasRoom(receiver)) && !this.#deserves(receiver, isOthers)) return 0;
    const backlog = this.#backlogOf(receiver);
    const mark = isShared ? Math.max(most / 2, most - SHARED_STEP) : most / 2;
    backlog.hold(source, { mark, isShared: isOthers }, engine.now);
    source.waitsFor.add(receiver);
    return isOthers ? SHARED_LOOK_TIME : LOOK_TIME;
  }

  /** It still takes output, or rests, and has not held back others for too long. */
  #deserves(receiver: Link, isShared: boolean): boolean {
    if (!isShared && this.#hasRoom(receiver)) return !this.#isSilent(receiver, BUSY_PATIENCE);
    if (receiver.paced === null && (!isShared || this.#isReader(receiver)))
      return this.silence(receiver) < this.#restTime && !(isShared && this.#isSpent(receiver));
    if (!isShared) return !this.#isSilent(receiver, PATIENCE);
    const isWary = this.#engine.now - this.#waryAt < WARY_TIME;
    const isSilent = this.#isSilent(receiver, isWary ? NEXT_PATIENCE : SHARED_PATIENCE);
    if (isSilent && !isWary) this.#waryAt = this.#engine.now;
    return !isSilent && !this.#isSpent(receiver);
  }

  /** For how long the transport of a link with a backlog has taken nothing. */
  silence(link: Link): Millis {
    this.#look(link);
    return link.backlog?.silence(this.#engine.now) ?? 0;
  }

  get #restTime(): Millis {
    return this.#engine.options.writeDeadline || REST_TIME;
  }

  /** Its peer was seen to read, so that a pause says little. */
  #isReader(receiver: Link): boolean {
    if (receiver.backlog?.isReading === true) return true;
    return receiver.outBytes - waitingFor(receiver) > PROOF_BYTES;
  }

  /**
   * As long as no more waits for a receiver, a paused producer goes on again. A link, which others need, waits only if hardly
   * any room is left. What room a client has left when it rests is to last as long as it may rest.
   */
  #ration({ kind }: Link, receiver: Link): number {
    const from = kind.isServer ? this.#most(receiver) : 0;
    const silence = receiver.paced === null ? this.silence(receiver) : 0;
    if (silence <= SHARED_PATIENCE) return from;
    const least = Math.max(from, this.#mark(receiver, true));
    const room = this.#engine.options.maxPending - least;
    return least + room * Math.min(1, silence / this.#restTime);
  }

  /**
   * What others read too goes on, however slow the client is and whatever waits for it: at a pace at which its room lasts twice
   * as long as it may rest.
   */
  #hasWaited(source: Link, { paced, backlog }: Link): boolean {
    if (paced !== null || backlog === null) return false;
    const { maxPending } = this.#engine.options;
    const room = maxPending * (1 - SHARED_PART);
    const time = (source.share.chunk * backlog.holds.size * 2 * this.#restTime) / room;
    return this.#engine.now - source.stalledAt >= time;
  }

  /** Less waits for it than may wait where a producer has other readers. */
  #hasRoom(receiver: Link): boolean {
    const most =
      receiver.paced === null
        ? this.#mark(receiver, true)
        : SHARED_PART * pendingLimit(this.#engine, receiver);
    return waitingFor(receiver) <= most;
  }

  /** It takes nothing of what waits for it. */
  #isSilent(receiver: Link, patience: Millis): boolean {
    // A line that takes nothing is too slow for its traffic before long, and then nobody waits for it.
    if (receiver.paced !== null && !this.#hasRoom(receiver)) return false;
    this.#look(receiver);
    return receiver.backlog?.isSilent(this.#engine.now, patience) === true;
  }

  /** Has the transport got rid of something? */
  #look(link: Link): void {
    link.backlog?.observe(this.#engine.now, this.#progress(link));
  }

  #progress({ id, lastDrain }: Link): number {
    return this.#engine.outlet.progress?.(id) ?? lastDrain;
  }

  /** It has held back others for as long as one may. */
  #isSpent({ backlog }: Link): boolean {
    const { now, options } = this.#engine;
    return backlog !== null && backlog.heldBack(now) > options.maxProducerStall;
  }

  #pause(source: Link, time: Millis): void {
    const engine = this.#engine;
    // As nats-server counts them: at the server and at the receiver.
    this.count++;
    for (const receiver of source.waitsFor) receiver.stalls++;
    source.deadlines.resume = engine.now + time;
    source.deadlines.schedule();
    if (source.stalled) return;
    source.stalled = true;
    source.stalledAt = engine.now;
    this.#signOfLife(source);
    // What was read of it already waits too.
    const { deferredInput } = engine.scheduler;
    if (deferredInput.has(source)) deferredInput.hold(source, this);
    // Its window has no say as long as we do not read what it would say.
    if (source.paced !== null && !source.dirty) engine.output.markDirty(source);
    engine.outlet.pause(source.id);
  }

  #release(source: Link, receiver: Link): void {
    if (source.waitsFor.size === 1) this.resume(source);
    else {
      receiver.backlog?.release(source, this.#engine.now);
      source.waitsFor.delete(receiver);
    }
  }

  /** One line a minute for a producer that had to wait for more than a second of it. */
  #waited(source: Link): void {
    const { now } = this.#engine;
    const since = source.stalledAt;
    const [receiver] = source.waitsFor;
    let waits = source.waits;
    if (waits === null || now - waits.since > MINUTE)
      waits = source.waits = { since, last: now, time: 0, told: false, by: "" };
    waits.time += now - since;
    waits.last = now;
    if (receiver !== undefined) waits.by = receiver.label;
    if (waits.time <= TOLD_AFTER || waits.told) return;
    waits.told = true;
    const total = (waits.time / 1000).toFixed(1);
    const text = `Producer was stalled for a total of ${total}s within a minute, by the slower ${waits.by}`;
    this.#engine.log("warn", source, text);
  }
}
