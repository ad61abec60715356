/**
 * The two message queues of a shaped link. This file decides which queue a message joins, which
 * messages a full link discards, and which queue sends next.
 */
import type { Millis } from "../../../contract/contract.ts";
import { FrameWalk } from "../../../model/flow/frame-walk.ts";
import { Outbox } from "../../../model/flow/outbox.ts";
import type { PacedOutput } from "../../../model/flow/paced-output.ts";
import { UrgentSubjects } from "../../../model/flow/shaper.ts";
import type { Link } from "../../../model/link/link.ts";
import type { Message } from "../../../model/message.ts";
import type { OutputHost } from "../../host.ts";
import { countDropped, hasRoomFor, pendingLimit } from "../leaf-backpressure.ts";
import { AwaitedReplies } from "./awaited-replies.ts";
import { batchBytes } from "./batching.ts";

/** While both queues wait, the ordinary one sends this much for each urgent byte. */
const ORDINARY_SHARE = 1 / 4;
/** The ordinary queue takes its turn once it has earned this much. */
const MIN_TURN_BYTES = 2048;
/** The part of `max_pending` from which urgent messages do not evict ordinary ones. */
const ORDINARY_RESERVE = 1 / 8;
/** The length of `LMSG ` and `HMSG `. */
const VERB_LENGTH = 5;
const BLANK = 32;
const TAB = 9;

/**
 * Positions after the messages whose subjects a reload may have moved to the other queue. Both
 * queues are sent up to here before either continues, so that those subjects keep their order.
 */
interface Fence {
  readonly urgent: number;
  readonly ordinary: number;
}

export class Queues {
  subjects = new UrgentSubjects([]);
  readonly urgent: Outbox;
  readonly replies = new AwaitedReplies();
  /** When the ordinary messages stop lingering. Infinity until a flush has seen the first one. */
  dueAt: Millis = Infinity;
  gotOnlyUrgent = false;
  readonly #engine: OutputHost;
  readonly #link: Link;
  readonly #output: PacedOutput;
  readonly #fences: Fence[] = [];
  #gotUrgent = false;
  #gotOrdinary = false;
  /** The bytes that the ordinary queue has earned by waiting for urgent messages. */
  #earned = 0;
  /** The position of a relay's last frame. Evicting it would make the next PONG confirm it. */
  #lastRelayed: number;

  constructor(engine: OutputHost, link: Link, output: PacedOutput) {
    this.#engine = engine;
    this.#link = link;
    this.#output = output;
    this.urgent = new Outbox(engine.output.pool);
    this.#lastRelayed = output.position(link, false) - 1;
  }

  get isEmpty(): boolean {
    return this.urgent.bytes + this.#link.out.bytes === 0;
  }

  get batchBytes(): number {
    return batchBytes(this.#engine, this.#link);
  }

  setUrgent(subjects: readonly string[]): void {
    const [link, output] = [this.#link, this.#output];
    this.subjects = new UrgentSubjects(subjects);
    if (this.isEmpty) return;
    this.#fences.push({
      urgent: output.position(link, true),
      ordinary: output.handedOver + this.#endOfNewlyUrgent(),
    });
  }

  /** HOT PATH. Returns null if the message is dropped. */
  queueFor(m: Message, length: number, linger: Millis): Outbox | null {
    const link = this.#link;
    const relay = link.leaf?.relay;
    const isRelayed = relay?.isSending === true;
    const isUrgent = isRelayed
      ? relay.sendsUrgent === true
      : this.subjects.has(m.bytes, m.subjectStart, m.subjectEnd);
    if (!isRelayed && this.#output.isHeld && !this.#makeRoom(length, isUrgent)) {
      countDropped(this.#engine, link, 1, m.size);
      return null;
    }
    if (isUrgent) {
      this.#gotUrgent = true;
      return this.urgent;
    }
    this.#gotOrdinary = true;
    if (isRelayed || this.#output.isIntakeSending)
      this.#lastRelayed = this.#output.position(link, false);
    if (isRelayed) {
      if (this.dueAt > 0 && linger > 0)
        this.dueAt = Math.min(this.dueAt, this.#engine.now + linger - (relay.sendingAge ?? 0));
    } else if (this.dueAt > 0 && (m.replyEnd !== 0 || this.replies.has(m))) {
      // A request or reply takes the batch along, because it may depend on an earlier message.
      this.dueAt = 0;
    }
    return link.out;
  }

  /** Call this at the start of a flush. */
  collected(linger: Millis): void {
    const { bytes } = this.#link.out;
    this.gotOnlyUrgent = this.#gotUrgent && !this.#gotOrdinary;
    this.#gotUrgent = this.#gotOrdinary = false;
    if (bytes === 0) this.dueAt = Infinity;
    else if (bytes >= this.batchBytes) this.dueAt = 0;
    else if (linger > 0) this.dueAt = Math.min(this.dueAt, this.#engine.now + linger);
    else this.dueAt = Math.min(this.dueAt, this.#output.defaultLinger.dueAt(this.#link));
  }

  /** The queue whose turn it is, or null if no message is due. */
  next(): Outbox | null {
    const { urgent } = this;
    const { out } = this.#link;
    while (this.#fences.length > 0 && this.due(urgent) + this.due(out) === 0) this.#fences.shift();
    if (this.due(urgent) === 0) return this.due(out) > 0 ? out : null;
    return this.due(out) > 0 && this.#earned >= MIN_TURN_BYTES ? out : urgent;
  }

  /** The bytes of a queue that may be sent as soon as the line has room. */
  due(queue: Outbox): number {
    const output = this.#output;
    const fence = this.#fences[0];
    if (queue === this.urgent) return fence ? fence.urgent - output.urgentHandedOver : queue.bytes;
    if (fence) return Math.max(0, fence.ordinary - output.handedOver);
    return this.dueAt <= this.#engine.now ? queue.bytes : 0;
  }

  /** Moves whole frames of at least `budget` bytes from a queue to `block`. */
  take(queue: Outbox, budget: number, block: Outbox): void {
    const walk = new FrameWalk();
    const bytes = queue.moveTo(block, budget, walk);
    this.#output.sentMsgs += walk.messages;
    if (queue === this.urgent) {
      this.#output.urgentHandedOver += bytes;
      if (this.due(this.#link.out) > 0) this.#earned += bytes * ORDINARY_SHARE;
      return;
    }
    this.#output.handedOver += bytes;
    this.#earned = this.urgent.bytes > 0 ? this.#earned - bytes : 0;
    if (queue.bytes === 0) this.dueAt = Infinity;
  }

  clear(): void {
    this.urgent.clear();
    this.#fences.length = 0;
  }

  /** The offset in the ordinary queue after its last message whose subject is now urgent. */
  #endOfNewlyUrgent(): number {
    const { out, leaf } = this.#link;
    // A relay chooses the queue before a filter rewrites the subject.
    if (leaf?.relay && leaf.filter) return out.bytes;
    const walk = new FrameWalk();
    let offset = 0;
    let end = 0;
    let isUrgent = false;
    for (const piece of out.peek(out.bytes)) {
      for (let at = 0; at < piece.length;) {
        const start = at + VERB_LENGTH;
        if (walk.atBoundary) isUrgent = this.subjects.has(piece, start, endOfWord(piece, start));
        at = walk.advance(piece, at, piece.length, 1);
        if (isUrgent) end = offset + at;
      }
      offset += piece.length;
    }
    return end;
  }

  /** Whether a frame may be queued. An urgent one evicts the oldest ordinary ones if it must. */
  #makeRoom(length: number, isUrgent: boolean): boolean {
    const engine = this.#engine;
    const link = this.#link;
    if (hasRoomFor(engine, link, length)) return true;
    const limit = pendingLimit(engine, link);
    const reserve = limit * ORDINARY_RESERVE;
    const output = this.#output;
    const overflow = output.overflow(false)?.frames;
    const ordinary = link.out.bytes + (overflow?.bytes ?? 0);
    if (!isUrgent) return ordinary + length <= reserve;
    const urgent = this.urgent.bytes + (output.overflow(true)?.frames.bytes ?? 0);
    if (urgent + length > limit - reserve) return false;
    const hasOverflow = overflow !== undefined && overflow.bytes > 0;
    if ((hasOverflow || output.handedOver > this.#lastRelayed) && ordinary > reserve) {
      const walk = new FrameWalk();
      if (hasOverflow) overflow.moveTo(null, length, walk);
      else output.handedOver += link.out.moveTo(null, length, walk);
      link.outMsgs -= walk.messages;
      link.outBytes -= walk.payloadBytes;
      countDropped(engine, link, walk.messages, walk.payloadBytes);
    }
    return true;
  }
}

function endOfWord(bytes: Uint8Array, start: number): number {
  let end = start;
  while (end < bytes.length && bytes[end] !== BLANK && bytes[end] !== TAB) end++;
  return end;
}
