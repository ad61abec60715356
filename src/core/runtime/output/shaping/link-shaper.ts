/**
 * Writes the output of a leaf link that has `urgent`, `linger` or `max_bandwidth`.
 *
 * Each write is one block, which the transport compresses and encrypts as a whole: control lines,
 * PONGs, messages of one queue and a PING, in this order. The send window and the bandwidth count a
 * block's bytes after compression, so a block holds as many messages as fit once it is compressed.
 *
 * Messages wait for both limits. Control lines and a few urgent messages are charged, but go at
 * once. A message that exceeds a second of bandwidth is written in pieces. Nothing can be inserted
 * into a frame, so control lines wait for its end. Its rest goes at once only for an urgent message,
 * or for a peer that would otherwise miss a second PONG.
 */
import { latin1Bytes } from "../../../bytes/ascii.ts";
import { Slab } from "../../../bytes/buffer-pool.ts";
import type { Millis } from "../../../contract/contract.ts";
import { ANYWHERE, FrameWalk } from "../../../model/flow/frame-walk.ts";
import { Outbox } from "../../../model/flow/outbox.ts";
import type { PacedOutput } from "../../../model/flow/paced-output.ts";
import {
  hasShaping,
  NO_SHAPING,
  type Shaper,
  type Shaping,
  type UrgentSubjects,
} from "../../../model/flow/shaper.ts";
import type { Link } from "../../../model/link/link.ts";
import type { Message } from "../../../model/message.ts";
import type { OutputHost } from "../../host.ts";
import { traceOperation } from "../../log/protocol-trace.ts";
import { pendingLimit } from "../leaf-backpressure.ts";
import { admitLive } from "../queue-share.ts";
import { watchWrite } from "../write-deadline.ts";
import { BATCH_BYTES, flushAt, flushSoon } from "./batching.ts";
import { Queues } from "./queues.ts";

const PING = new Slab(latin1Bytes("PING\r\n"));
const PONG = new Slab(latin1Bytes("PONG\r\n"));
const SECOND: Millis = 1000;
/** A backlog is sent in blocks of this part of the window, or of a second's bandwidth. */
const BLOCK_PART = 1 / 4;
/** Smaller blocks compress badly. */
const MIN_BLOCK_BYTES = 1024;
const MAX_BLOCK_BYTES = 1024 * 1024;
/** More control lines than this, such as the interest of a large account, wait like messages. */
const FREE_CONTROL_BYTES = 16 * 1024;
/** Urgent messages may pass a full window while fewer of their bytes than this are in flight. */
const EXPRESS_BYTES = 2048;
/** The part of the bandwidth that urgent messages may use ahead of their turn. */
const EXPRESS_SHARE = 0.5;
/** Unused bandwidth is saved this long: to make up for late timers, and for urgent messages. */
const SAVED_TIME: Millis = 100;
const EXPRESS_SAVED_TIME: Millis = 2000;

export class LinkShaper implements Shaper {
  options = NO_SHAPING;
  readonly #engine: OutputHost;
  readonly #link: Link;
  readonly #output: PacedOutput;
  readonly #queues: Queues;
  /** The block being assembled. Between flushes it holds only the rest of a large message. */
  readonly #block: Outbox;
  /** When the bandwidth allows the next block, and the next urgent block ahead of its turn. */
  #freeAt: Millis = 0;
  #expressFreeAt: Millis = 0;
  /** The compression ratio of the last block of some size. */
  #ratio = 1;
  #isWindowFull = false;
  /** The message that is written in pieces is urgent itself. */
  #isFrameUrgent = false;
  #wantsConfirmation = false;
  /** Messages were written since the last PING. */
  #hasUnprobed = true;

  constructor(engine: OutputHost, link: Link, output: PacedOutput) {
    this.#engine = engine;
    this.#link = link;
    this.#output = output;
    this.#queues = new Queues(engine, link, output);
    this.#block = new Outbox(engine.output.pool);
  }

  get urgent(): UrgentSubjects {
    return this.#queues.subjects;
  }

  get linger(): Millis {
    return this.options.linger ?? 0;
  }

  get urgentQueue(): Outbox {
    return this.#queues.urgent;
  }

  get queueBytes(): number {
    return Math.max(this.#nextBytes, this.linger > 0 ? this.#queues.batchBytes : 0);
  }

  get isInFrame(): boolean {
    return this.#block.bytes > 0;
  }

  get urgentBytes(): number {
    return this.#queues.urgent.bytes;
  }

  get bytes(): number {
    return this.urgentBytes + this.#block.bytes;
  }

  get gotOnlyUrgent(): boolean {
    return this.#queues.gotOnlyUrgent;
  }

  configure(options: Shaping): void {
    const before = this.options;
    this.options = options;
    if (options.urgent.join(" ") !== before.urgent.join(" ")) {
      admitLive(this.#engine, this.#link, this.#output, true);
      this.#queues.setUrgent(options.urgent);
      this.#output.window.keepShort(options.urgent.length > 0);
    }
    if (options.maxBandwidth !== before.maxBandwidth) this.#freeAt = this.#expressFreeAt = 0;
    flushSoon(this.#engine, this.#link);
  }

  queueFor(m: Message, length: number): Outbox | null {
    return this.#queues.queueFor(m, length, this.linger);
  }

  requested(m: Message): void {
    if (this.linger > 0) this.#queues.replies.add(m);
  }

  release(): void {
    this.endLinger();
    flushSoon(this.#engine, this.#link);
  }

  endLinger(): void {
    this.#queues.dueAt = 0;
  }

  /** Enough for the next blocks, or to complete a batch. More would only delay live traffic. */
  room(isUrgent: boolean): number {
    const link = this.#link;
    const queues = this.#queues;
    const isCollecting = !isUrgent && this.linger > 0 && queues.dueAt > this.#engine.now;
    const wanted = Math.max(this.#nextBytes, isCollecting ? queues.batchBytes : 0);
    const most = Math.min(wanted, MAX_BLOCK_BYTES, pendingLimit(this.#engine, link) / 2);
    return Math.ceil(most) - (isUrgent ? queues.urgent : link.out).bytes;
  }

  askToConfirm(): void {
    const { window } = this.#output;
    this.#wantsConfirmation = true;
    const isIdle = this.bytes + this.#link.out.bytes === 0 || window.answered === 0;
    if (isIdle && window.unanswered === 0) this.#output.pingWanted = true;
  }

  timeFor(bytes: number): Millis {
    const onWire = bytes / this.#ratio;
    return Math.max(this.#output.window.timeFor(onWire), (SECOND * onWire) / this.#bandwidth);
  }

  flush(): void {
    const link = this.#link;
    const output = this.#output;
    const queues = this.#queues;
    const { now } = this.#engine;
    if (output.overflows !== null) admitLive(this.#engine, link, output);
    queues.collected(this.linger);
    this.#isWindowFull = false;
    while (link.queued === 0 && (this.#writeBlock() || this.#admitMore())) link.lastDrain = now;
    link.out.settle();
    queues.urgent.settle();
    const waiting = this.#block.bytes + this.#controlBytes + output.overflowBytes;
    output.isHeld = queues.next() !== null || waiting > 0;
    this.#setTimer();
    // Output that waits for the clock does not show that the peer is slow.
    watchWrite(this.#engine, link, this.#isWindowFull);
    if (!hasShaping(this.options) && !output.isHeld && link.queued === 0) output.shaper = null;
  }

  flushNow(withMessages: boolean): void {
    const queues = this.#queues;
    const output = this.#output;
    if (this.isInFrame && !withMessages) return;
    if (this.#link.queued > 0) output.forcedControl += this.#controlBytes;
    output.lane?.moveTo(this.#block, Infinity, ANYWHERE);
    if (withMessages) {
      queues.dueAt = 0;
      for (let queue = queues.next(); queue !== null; queue = queues.next())
        this.#take(queue, queues.due(queue));
    }
    if (this.#block.bytes > 0) this.#write(Infinity);
  }

  returned(): void {
    this.#block.returned();
  }

  clear(): void {
    this.#block.clear();
    this.#queues.clear();
  }

  get #bandwidth(): number {
    return this.options.maxBandwidth || Infinity;
  }

  /** The bytes of a queue that the next blocks take. */
  get #nextBytes(): number {
    return 1.25 * Math.min(this.#output.window.bytes, this.#bandwidth) * Math.max(1, this.#ratio);
  }

  get #controlBytes(): number {
    return this.#output.lane?.bytes ?? 0;
  }

  /** The size on the wire of one block of a backlog. */
  get #blockBytes(): number {
    const part = Math.min(this.#output.window.bytes, this.#bandwidth) * BLOCK_PART;
    return Math.ceil(Math.min(Math.max(part, MIN_BLOCK_BYTES), this.#bandwidth, MAX_BLOCK_BYTES));
  }

  /** The window's room. It is infinite while the peer's PONGs are not read or prove nothing. */
  get #windowRoom(): number {
    const link = this.#link;
    return link.stalled ? Infinity : this.#output.room(link, this.#engine.now);
  }

  /** Wakes the link at the next time that its output waits for. */
  #setTimer(): void {
    const ahead = (at: Millis): Millis => (at > this.#engine.now ? at : Infinity);
    const wakeAt = Math.min(
      ahead(this.#queues.dueAt),
      ahead(this.#output.isHeld ? this.#freeAt : 0),
      ahead(this.urgentBytes > 0 ? this.#expressFreeAt : 0),
    );
    flushAt(this.#engine, this.#link, wakeAt < Infinity ? wakeAt : 0);
  }

  /** Refills empty queues from the overflow, if the line has room that the relay has not used. */
  #admitMore(): boolean {
    const output = this.#output;
    if (output.overflowBytes === 0 || !this.#queues.isEmpty || this.isInFrame) return false;
    if (!this.#mayWrite()) {
      // A full window needs a PING.
      this.#finishBlock();
      return false;
    }
    admitLive(this.#engine, this.#link, output);
    return !this.#queues.isEmpty;
  }

  /** Writes the next block or piece of one. Returns false if nothing may be sent now. */
  #writeBlock(): boolean {
    const block = this.#block;
    const output = this.#output;
    if (block.bytes > 0) {
      const isInTheWay = output.pongs > 1 || (this.urgentBytes > 0 && !this.#isFrameUrgent);
      if (!isInTheWay) return this.#freeAt <= this.#engine.now && this.#writePiece();
    }
    const hasRest = block.bytes > 0;
    this.#addControl();
    let queue = this.#controlBytes === 0 && !hasRest ? this.#queues.next() : null;
    if (queue === null) return this.#finishBlock();
    const mayWrite = this.#mayWrite();
    if (!mayWrite) queue = this.#queues.urgent;
    const budget = mayWrite ? this.#budgetFor(queue) : this.#expressBudget();
    if (budget === 0) return this.#finishBlock();
    const before = block.bytes;
    this.#take(queue, budget);
    const taken = block.bytes - before;
    if (!mayWrite) this.#chargeExpress(taken);
    this.#isFrameUrgent = queue === this.#queues.urgent;
    return mayWrite && taken - budget > this.#bandwidth ? this.#writePiece() : this.#finishBlock();
  }

  #addControl(): void {
    const output = this.#output;
    const { lane } = output;
    if (lane !== null && lane.bytes > 0) {
      const budget = lane.bytes <= FREE_CONTROL_BYTES || this.#mayWrite() ? FREE_CONTROL_BYTES : 0;
      lane.moveTo(this.#block, budget, new FrameWalk());
    }
    if (output.initialInterest.holdsPongs()) return;
    for (; output.pongs > 0; output.pongs--) this.#block.append(PONG, 0, PONG.bytes.length);
  }

  #take(queue: Outbox, budget: number): void {
    this.#queues.take(queue, budget, this.#block);
    this.#hasUnprobed = true;
  }

  /** Whether both the window and the bandwidth allow a block now. */
  #mayWrite(): boolean {
    this.#isWindowFull = this.#windowRoom <= 0;
    return !this.#isWindowFull && this.#freeAt <= this.#engine.now;
  }

  /** The bytes of a queue that the next block takes. */
  #budgetFor(queue: Outbox): number {
    const due = this.#queues.due(queue);
    const room = Math.min(this.#windowRoom, this.#output.window.bytes, this.#bandwidth);
    if (due <= Math.min(room, MAX_BLOCK_BYTES) && !this.#output.isHeld) return due;
    const isNewBatch = !this.#output.isHeld && due <= 2 * BATCH_BYTES;
    return isNewBatch && this.#sizeOf(queue, due) <= room ? due : this.#fitBlock(queue, due);
  }

  /** The urgent bytes that may go although the window is full or the bandwidth is used up. */
  #expressBudget(): number {
    const output = this.#output;
    const inFlight = output.urgentHandedOver - output.confirmed(true);
    const isBlocked = this.#isWindowFull && inFlight > EXPRESS_BYTES;
    if (isBlocked || this.#expressFreeAt > this.#engine.now) return 0;
    const due = this.#queues.due(this.#queues.urgent);
    // Many urgent bytes wait for their turn, unless an earlier burst has moved that far away.
    const isTurnNear = this.#freeAt < this.#engine.now + SECOND;
    return due > EXPRESS_BYTES && isTurnNear ? 0 : Math.min(due, EXPRESS_BYTES);
  }

  #chargeExpress(bytes: number): void {
    const time = (SECOND * bytes) / (this.#bandwidth * EXPRESS_SHARE);
    this.#expressFreeAt =
      Math.max(this.#expressFreeAt, this.#engine.now - EXPRESS_SAVED_TIME) + time;
  }

  /** How many of a queue's first `due` bytes compress to about one block. */
  #fitBlock(queue: Outbox, due: number): number {
    const target = this.#blockBytes;
    let bytes = Math.ceil(Math.min(due, BATCH_BYTES, 2 * target * this.#ratio));
    while (bytes > target) {
      const size = this.#sizeOf(queue, bytes);
      if (size <= target) return bytes;
      bytes = Math.floor(bytes * Math.min(target / size, 0.75));
    }
    return Math.min(due, target);
  }

  #sizeOf(queue: Outbox, bytes: number): number {
    return this.#output.meter?.compressedSize(queue.peek(bytes)) ?? bytes;
  }

  #writePiece(): boolean {
    const block = this.#block;
    const bytes = this.#fitBlock(block, block.bytes);
    if (bytes === block.bytes) return this.#finishBlock();
    this.#write(bytes);
    return true;
  }

  /** Ends the block with a PING if one is due, and writes it. Returns false if it is empty. */
  #finishBlock(): boolean {
    const engine = this.#engine;
    const link = this.#link;
    const output = this.#output;
    const hasPing = this.#wantsPing();
    if (hasPing) this.#block.append(PING, 0, PING.bytes.length);
    if (this.#block.bytes === 0) return false;
    this.#write(Infinity);
    if (!hasPing) return true;
    output.pinged(engine.now, link, 0);
    output.wrote(engine.now);
    this.#hasUnprobed = false;
    if (this.#queues.isEmpty) this.#wantsConfirmation = false;
    if (engine.options.trace) traceOperation(engine, link, "->>", "PING");
    return true;
  }

  #wantsPing(): boolean {
    const { window, pingWanted } = this.#output;
    const { bytes } = this.#block;
    // A PING of its own costs a packet, so the window gets one only when it is full.
    const mayProbe = bytes > 0 || this.#isWindowFull;
    if (mayProbe && window.wantsProbe(this.#engine.now, this.#isWindowFull, bytes)) return true;
    if (bytes > 0 && this.#output.wantsAnswer(this.#link, this.#engine.now)) return true;
    const mayConfirm = window.unanswered === 0 || (this.linger > 0 && window.mayPing);
    return pingWanted || (this.#wantsConfirmation && this.#hasUnprobed && mayConfirm);
  }

  /** Writes up to `most` bytes of the block, and charges them to the window and the bandwidth. */
  #write(most: number): void {
    const { outlet, now } = this.#engine;
    const link = this.#link;
    const { window } = this.#output;
    const { meter } = this.#output;
    const bytes = Math.min(most, this.#block.bytes);
    const before = meter?.written ?? 0;
    link.queued = this.#block.flushSome(outlet, link.id, bytes, ANYWHERE);
    const onWire = meter === null ? bytes : Math.max(1, meter.written - before);
    if (bytes >= MIN_BLOCK_BYTES) this.#ratio = bytes / onWire;
    // Without a usable window, only pacing keeps the backlog here, where it can be overtaken.
    const hasUrgent = !this.urgent.isEmpty || link.leaf?.relay?.hasUrgent === true;
    const isUnchecked = hasUrgent && this.#windowRoom === Infinity;
    const rate = Math.min(this.#bandwidth / SECOND, isUnchecked ? window.pace : Infinity);
    this.#freeAt = Math.max(this.#freeAt, now - SAVED_TIME) + onWire / rate;
    window.sent(onWire);
    this.#output.wrote(now);
  }
}
