/**
 * HOT PATH. Sends a backlog in one of JetStream's fast batches, in the gap mode `fail`. The stream
 * stores nothing of such a batch after a missing message. Nothing that could overtake a message of its
 * subject in the batch is sent until that has ended, so each subject keeps its order.
 *
 * A plan reads ahead of the cursor, because a batch's last message must say that it is the last.
 * JetStream can also close a batch with an empty message, but plain subscribers would receive that.
 * docs/internals/spool-internals.md says what the stream's answers prove.
 */
import { type Millis, quoteText } from "../../core/index.ts";
import type { Decision } from "../hub/decision.ts";
import type { Hub } from "../hub/hub.ts";
import { type BatchAnswer, readBatchAnswer, readFlowAck } from "../hub/publish-ack.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import { type AckWindow, weightOf } from "./ack-window.ts";
import { Batch } from "./batch.ts";
import { BatchFilter, isPlain } from "./batch-filter.ts";
import { BatchSubjects, subjectOf } from "./batch-subjects.ts";
import { BatchWaits, WAIT_PART } from "./batch-waits.ts";
import type { FlightQueue } from "./flights.ts";
import { type Lane, MAX_FAILURES } from "./lane.ts";
import { type BatchPlace, BY_ACK, type LaneOutput } from "../peer.ts";
import type { Refusal } from "../policy.ts";
import type { SendBuffer } from "./send-buffer.ts";

/** Fewer messages do not repay the round trip of a probe. */
const MIN_BACKLOG = 32;
/** An acknowledgement covers at most this much of the line's traffic, so that short contacts make progress. */
const FLOW_TIME: Millis = 1000;
/** A stream may forget a batch after 10 s without a message, so a message that takes longer than this goes alone. */
const MAX_MESSAGE_TIME: Millis = 5000;
/** The flow grows from this with the stream's speed, so that a slow stream answers in time. */
const FIRST_FLOW = 64;
/** A stream acknowledges at least once in this many messages. */
const MAX_FLOW = 500;
/** A batch's flow is fixed, so a new batch follows when it is wrong by this factor. */
const FLOW_TOLERANCE = 4;
/** A busy stream is probed at this interval, and each such probe counts as a part of a failure. */
const BUSY_DELAY: Millis = 500;
const BUSY_COST = 1 / 8;
/** A stream with too many open batches still takes single messages, so the lane waits less for it. */
const CROWDED_COST = 1 / 2;
/** One step of the plan reads this far ahead. */
const MAX_PLANNED_MESSAGES = 128;
const MAX_PLANNED_BYTES = 64 * 1024;
const NO_BATCHES = "the other end answers each message, as a spool or a server before 2.14 does";
const STILL_STORING = 10158;
const DISABLED = 10205;
const TOO_MANY_OPEN = 10211;

/**
 * - `untried`: the link is new, or a batch has failed. The next batch is a probe, with one message.
 * - `probing`: the lane waits for the answer to the probe.
 * - `running`: batches take the messages that `BatchFilter` accepts.
 * - `stopped`: all messages go one by one until the next link.
 */
type Phase = "untried" | "probing" | "running" | "stopped";

/**
 * - `member`: the message can join a batch.
 * - `unrelated`: no batch holds its subject, so it may be sent while one is open.
 * - `alone`: it cannot join a batch, and waits for one that holds older messages of its subject.
 * - `single`: it cannot join a batch, and waits for any.
 */
type Role = "member" | "unrelated" | "alone" | "single";

/** No message after `from` up to `scanned` must wait, and `last` is the last member among them. */
interface Plan {
  readonly from: number;
  last: number;
  scanned: number;
  /** The bytes of the `alone` messages after `last`. */
  gap: number;
}

/** A batch may be repeated, so its messages must keep their IDs. */
export function wantsBatches({ spool, hub }: SendBuffer): boolean {
  const { keepsHeaders, isSite } = hub.link;
  return spool.settings.batch && !spool.isStopping && keepsHeaders && !isSite;
}

export class Batches {
  /** Why some or all messages go one by one on this link, or "". */
  problem = "";
  /** The number of messages that batches have confirmed on this link. */
  confirmed = 0;
  readonly #buffer: SendBuffer;
  readonly #hub: Hub;
  readonly #window: AckWindow;
  readonly #lane: Lane;
  readonly #queue: SpoolQueue;
  readonly #flights: FlightQueue;
  readonly #output: LaneOutput;
  readonly #filter = new BatchFilter();
  readonly #subjects = new BatchSubjects();
  readonly #record = new SpoolRecord();
  readonly #waits: BatchWaits;
  readonly #startedAt: Millis;
  #phase: Phase = "untried";
  #plan: Plan | null = null;
  /** The subject whose order ends the plan, or null. */
  #obstacle: number | null = null;
  #lastId = 0;
  #lastProbe = 0;
  #rate = 0;
  /** A failed batch has probably stored the messages up to this sequence. They go before the probe. */
  #lastTaken = 0;
  /** The lane waits until this time. */
  #probeAt: Millis = -Infinity;

  constructor(buffer: SendBuffer) {
    this.#buffer = buffer;
    this.#hub = buffer.hub;
    this.#window = buffer.flights.window;
    this.#lane = buffer.lane;
    this.#queue = buffer.spool.queue;
    this.#flights = buffer.flights.inTurn;
    this.#output = buffer.output;
    this.#waits = new BatchWaits(buffer.hub);
    this.#startedAt = buffer.hub.now;
  }

  /** Whether a batch is in flight. Each message must then pass `prepare` and `add`. */
  get isActive(): boolean {
    return this.#batch !== null;
  }

  get isOpen(): boolean {
    return this.#batch?.isOpen === true;
  }

  /** Whether the open batch gets no answer, and so frees no room, without a further message. */
  get needsMessage(): boolean {
    return this.#batch !== null && this.#batch.duePosition === Infinity && this.#batch.isOpen;
  }

  /** Call it before each message of a backlog that ends at `end`. Returns false if the sender must wait. */
  prepare(cursor: number, end: number, rate: number, now: Millis): boolean {
    this.#rate = rate;
    if (this.#batch !== null)
      return this.#batch.isOpen && this.#readAhead(cursor, end, this.#batch.first);
    if (this.#phase === "running" && !this.#filter.isEmpty && !this.#waits.pausesAll)
      return this.#readAhead(cursor, end);
    this.#clearPlan();
    return now >= this.#probeAt;
  }

  /** Adds a wanted message. Null if it goes alone, and `wait` if it cannot go yet. */
  add(record: SpoolRecord, decision: Decision, end: number): BatchPlace | "wait" | null {
    const { seq } = record;
    if (this.#phase === "stopped" || decision.method !== "ack") return null;
    const key = this.#output.interestKey;
    const role = this.#roleOf(record, key);
    if (role === "unrelated") return null;
    const isEligible = role === "member" && decision.keepsId(record);
    if (this.#phase === "untried") return isEligible ? this.#probe(record, key, end) : null;
    // The plan holds although a new subscriber at the hub changes the key, so the batch can be closed.
    const plan = this.#plan;
    const isPlanned = this.#batch !== null && plan !== null && seq > plan.from && seq <= plan.last;
    const subjects = this.#subjects;
    // The plan skips a subject whose stream is not known yet, and that may be another stream.
    const wasSkipped =
      isPlanned && !subjects.hasMember(subjectOf(record), this.#batch?.first ?? seq);
    const isAlone = subjects.takeAlone(seq) || wasSkipped;
    if (isAlone || !isEligible || !(isPlanned || this.#mayJoin(record, key))) {
      if (!isAlone && this.#batch !== null) {
        this.abandon();
        return "wait";
      }
      if (isEligible && this.#batch === null && this.#takeProbe(record, key))
        return this.#probe(record, key, end);
      this.#filter.watch(seq, isEligible ? record.size : 0, key);
      return null;
    }
    const isLast = seq >= this.#lastPlanned || !wantsBatches(this.#buffer);
    const batch = this.#batch ?? (isLast ? null : this.#open(seq));
    if (batch === null) return null;
    subjects.joined(record);
    batch.count++;
    batch.last = seq;
    batch.isClosed = batch.count > 1 && (isLast || batch.needsNewFlow || this.#window.isFull);
    return batch;
  }

  /** The message that `add` took is in flight. */
  sent(): void {
    const batch = this.#batch as Batch;
    const output = this.#output;
    batch.position = output.position;
    if (batch.duePosition === Infinity && batch.expectsAnswer) batch.duePosition = batch.position;
    if (!batch.isClosed && this.#rate === 0) return;
    const { now } = this.#hub;
    if (batch.isClosed) batch.end(now);
    else if (output.written <= batch.start || now < batch.flushedAt + FLOW_TIME) return;
    // A long `linger` would otherwise keep the rest until the stream has forgotten the batch.
    batch.flushedAt = now;
    output.askToConfirm(true);
  }

  /** Ends a batch that will get no further answer. Returns when to call again. */
  check(cursor: number, now: Millis): Millis {
    const batch = this.#batch;
    if (batch === null) return this.#probeAt > now ? this.#probeAt : Infinity;
    if (cursor > this.#lastPlanned) this.abandon();
    if (batch.isOpen || batch.expectsAnswer) return Infinity;
    this.#lastTaken = this.#flights.batchMember(batch.first, batch.outstanding);
    if (batch.refused === null) this.#chargeWait(batch);
    this.#fail(batch, batch.refused?.text ?? "a batch could not be closed");
    return now;
  }

  /** The open batch gets no further message. What its acknowledgements do not cover is sent again. */
  abandon(): void {
    this.#clearPlan();
    this.#buffer.endBatch();
  }

  /** Takes an answer to the message at a place of the batch `id`. */
  answer(id: number, place: number, bytes: Uint8Array, start: number, end: number): void {
    const batch = this.#batch;
    if (batch?.id !== id) return;
    const stored = this.#phase === "running" ? readFlowAck(bytes, start, end) : -1;
    if (stored >= 0) return this.#progress(batch, stored);
    const answer = readBatchAnswer(bytes, start, end);
    if (answer === null) return;
    const { outcome, count } = answer;
    const refusal = typeof outcome === "string" ? null : outcome;
    if (refusal?.code === DISABLED) this.#stop(`${refusal.text}. Give the stream --allow-fast`);
    else if (this.#phase === "probing") {
      if (this.#probed(batch, answer, refusal)) return;
      this.answerOne(id, bytes, start, end);
      this.#hub.answer(id, false, bytes, start, end);
    } else if (refusal !== null) this.#refused(batch, place, refusal);
    else if (count === undefined) this.#stop(NO_BATCHES);
    else this.#finished(batch, count);
  }

  /** Takes the answer to a message that went alone, or that the other end has taken for such a one. */
  answerOne(seq: number, bytes: Uint8Array, start: number, end: number): void {
    const answer = this.#filter.isWatching(seq) ? readBatchAnswer(bytes, start, end) : null;
    if (answer === null) return;
    const { outcome } = answer;
    if (this.#batch?.id === seq) {
      this.#flights.batch = null;
      this.#phase = "running";
      this.#flights.awaitAlone(seq);
      if (outcome === null || typeof outcome === "string") return this.#stop(NO_BATCHES);
      if (this.confirmed === 0) return this.#stop(outcome.text);
    }
    this.#learnFrom(seq, answer);
  }

  timedOut(batch: Batch): void {
    this.#fail(batch, "no stream has answered");
  }

  get #batch(): Batch | null {
    return this.#flights.batch;
  }

  #learnFrom(seq: number, answer: BatchAnswer): void {
    const [filter, { outcome, stream }] = [this.#filter, answer];
    filter.answered(seq, answer);
    if (outcome === "stream" && stream !== filter.stream)
      this.problem ||= `batches go only to stream ${quoteText(filter.stream)}, and not to ${quoteText(stream)}`;
  }

  /** The role of a message that goes to a stream, before `#isProven`. */
  #roleOf(record: SpoolRecord, key: number): Role {
    if (record.isReserved || this.#filter.isForeign(key)) return "unrelated";
    const buffer = this.#buffer;
    if (!buffer.isQueued(record) || buffer.spool.index.latest.match(record)) return "unrelated";
    if (record.seq <= buffer.cursor.lastReleased || buffer.cursor.limitsRoom) return "single";
    const fits = record.size <= this.#output.pace * MAX_MESSAGE_TIME;
    return fits && isPlain(record) ? "member" : "alone";
  }

  /** What a lost link has left unconfirmed may still be on its way to the stream. */
  #isProven(record: SpoolRecord, key: number): boolean {
    return record.seq > this.#lane.lastUnconfirmed && this.#filter.accepts(record, key);
  }

  #mayJoin(record: SpoolRecord, key: number): boolean {
    return this.#isProven(record, key) && !this.#waits.pauses(record);
  }

  /** Without a probe, a whole round trip of messages of a new size would go alone. */
  #takeProbe(record: SpoolRecord, key: number): boolean {
    if (this.#followsRepeats(record.seq)) return true;
    return this.#filter.isLarger(record, key) && this.#waits.takeRoundTrip();
  }

  /** Whether the repeats have ended without a newly stored message, so that another probe is due. */
  #followsRepeats(seq: number): boolean {
    const last = Math.max(this.#buffer.lastInFailedBatch, this.#lane.lastUnconfirmed);
    return this.#filter.isEmpty && this.#lastProbe <= last && seq > last;
  }

  #roleAhead(record: SpoolRecord): Role {
    if (!this.#hub.isWanted(record, this.#output) || this.#hub.decide(record) !== BY_ACK)
      return "unrelated";
    const key = this.#output.interestKey;
    const role = this.#roleOf(record, key);
    return role === "member" && !this.#mayJoin(record, key) ? "alone" : role;
  }

  /** The last message that is known to continue a batch, or 0. */
  get #lastPlanned(): number {
    return this.#plan?.last ?? 0;
  }

  #clearPlan(): void {
    this.#plan = null;
    this.#subjects.clear();
  }

  /**
   * Looks for a member after the cursor's message, up to `end`. `unconfirmed` is the open batch's first
   * such message. Returns false while the disk is read.
   */
  #readAhead(cursor: number, end: number, unconfirmed = cursor): boolean {
    const seq = this.#queue.log.index.next(cursor);
    if (seq === 0) return true;
    const record = this.#record;
    if (this.#plan === null || seq < this.#plan.from || seq > this.#plan.scanned) {
      if (this.#queue.poll(seq, record) === "later") return false;
      if (this.#roleAhead(record) === "member") this.#subjects.planMember(record);
      this.#plan = { from: seq, last: seq, scanned: seq, gap: 0 };
    }
    const plan = this.#plan;
    if (seq !== plan.last && seq < plan.scanned) return true;
    this.#obstacle = null;
    // With `rate`, a distant member would come after the stream has forgotten the batch.
    let left = Math.min(MAX_PLANNED_MESSAGES, this.#rate || Infinity);
    for (
      let bytes = 0;
      left > 0 && (bytes < MAX_PLANNED_BYTES || plan.gap > 0);
      left--, bytes += record.size
    ) {
      const found = this.#queue.poll(plan.scanned + 1, record);
      if (found === "later") return plan.last > seq;
      if (found === "end" || record.seq > end) break;
      if (!this.#extendPlan(plan, record, unconfirmed)) break;
      plan.scanned = record.seq;
    }
    return true;
  }

  /** Returns false if the batch must end before this message. */
  #extendPlan(plan: Plan, record: SpoolRecord, unconfirmed: number): boolean {
    const role = this.#roleAhead(record);
    if (role === "member") {
      plan.last = record.seq;
      plan.gap = 0;
      this.#subjects.planMember(record);
    }
    if (role !== "alone") return role !== "single";
    // The stream may forget a batch while more bytes than this cross the line.
    if (plan.gap + record.size > this.#output.pace * MAX_MESSAGE_TIME) return false;
    if (!this.#subjects.planAlone(record, unconfirmed)) {
      this.#obstacle = subjectOf(record);
      return false;
    }
    plan.gap += record.size;
    return true;
  }

  #probe({ seq, size }: SpoolRecord, key: number, end: number): Batch | null {
    const isShort =
      seq > this.#buffer.lastInFailedBatch && Math.min(end - seq, this.#queue.count) < MIN_BACKLOG;
    if (isShort || seq <= this.#lastTaken) return null;
    this.#phase = "probing";
    this.#clearPlan();
    this.#lastProbe = seq;
    this.#filter.watch(seq, size, key, true);
    const batch = (this.#flights.batch = new Batch(
      seq,
      1,
      seq,
      this.#output.position,
      this.#hub.now,
    ));
    batch.count = 1;
    batch.isClosed = true;
    return batch;
  }

  /** Returns false if the answer concerns the message and not its batch. */
  #probed(batch: Batch, answer: BatchAnswer, refusal: Refusal | null): boolean {
    const isCrowded = refusal?.code === TOO_MANY_OPEN;
    if (isCrowded || refusal?.kind === "busy" || refusal?.code === STILL_STORING) {
      this.#probeAt = this.#hub.now + BUSY_DELAY;
      this.#fail(batch, refusal.text, isCrowded ? CROWDED_COST : BUSY_COST);
      return true;
    }
    if (answer.outcome !== "stream" || answer.count !== 1) return false;
    if (this.confirmed === 0) this.#lane.batchFailuresLeft = MAX_FAILURES;
    this.#phase = "running";
    this.#flights.batch = null;
    this.#filter.stream ||= answer.stream;
    this.#learnFrom(batch.id, answer);
    this.#confirm(batch, 1);
    return true;
  }

  #open(seq: number): Batch | null {
    const flow = this.#bestFlow;
    if (flow < 2) return null;
    const { now } = this.#hub;
    return (this.#flights.batch = new Batch(--this.#lastId, flow, seq, this.#output.position, now));
  }

  get #bestFlow(): number {
    const window = this.#window;
    const size = this.#queue.bytes / Math.max(1, this.#queue.count);
    const age = Math.max(FLOW_TIME, this.#hub.now - this.#startedAt);
    const ofStream = Math.max(FIRST_FLOW, (this.confirmed * FLOW_TIME) / age);
    const ofLine = (this.#output.pace * FLOW_TIME) / size;
    const ofWindow = window.size / (2 * window.batchShare * weightOf(size));
    return Math.floor(Math.min(MAX_FLOW, ofStream, ofLine, ofWindow, this.#rate || Infinity));
  }

  #confirm(batch: Batch, place: number): void {
    const count = Math.min(place - batch.acknowledged, batch.outstanding);
    if (count <= 0) return;
    batch.first = this.#flights.confirmBatch(batch.first, count) + 1;
    batch.acknowledged += count;
    batch.duePosition = batch.expectsAnswer ? this.#output.position : Infinity;
    this.confirmed += count;
    if (batch.acknowledged >= MIN_BACKLOG) this.#lane.batchFailuresLeft = MAX_FAILURES;
  }

  #progress(batch: Batch, place: number): void {
    // A new leader may acknowledge all of a closed batch, and then sends no final answer.
    if (batch.isClosed && place === batch.count) return this.#finished(batch, place);
    this.#confirm(batch, place);
    const { now, link } = this.#hub;
    if ((now - batch.openedAt) * WAIT_PART < link.roundTrip) return;
    const ratio = this.#bestFlow / batch.flow;
    batch.needsNewFlow ||= batch.isOpen && Math.max(ratio, 1 / ratio) >= FLOW_TOLERANCE;
  }

  /** A refusal can overtake the acknowledgements of earlier messages, so the batch waits for those. */
  #refused(batch: Batch, place: number, { kind, text }: Refusal): void {
    if (kind === "busy" && batch.refused === null) this.#window.halve();
    if (place < (batch.refused?.place ?? batch.count + 1)) batch.refused = { place, text };
    this.abandon();
  }

  /** The stream has ended the batch after this many messages. */
  #finished(batch: Batch, count: number): void {
    this.#confirm(batch, count);
    if (batch.acknowledged < batch.count)
      return this.#fail(batch, `a stream has confirmed ${batch.acknowledged} of ${batch.count}`);
    this.#flights.batch = null;
    if (batch.isClosed && !batch.needsNewFlow) this.#chargeWait(batch);
  }

  #chargeWait({ endedAt, isClosed }: Batch): void {
    this.#waits.charge(this.#hub.now - endedAt, isClosed ? this.#obstacle : null);
  }

  #fail(batch: Batch, cause: string, cost = 1): void {
    this.#withdraw(batch);
    this.#phase = "untried";
    this.#filter.clear();
    // A further failure then repeats little more than the stream has confirmed since this one.
    if (batch.count > 1) this.#window.restart();
    if ((this.#lane.batchFailuresLeft -= cost) <= 0) this.#stop(cause);
  }

  #withdraw(batch: Batch): void {
    this.#clearPlan();
    this.#buffer.withdrawBatch(batch);
  }

  #stop(cause: string): void {
    if (this.#batch !== null) this.#withdraw(this.#batch);
    this.#phase = "stopped";
    this.#filter.clear();
    this.#lane.batchFailuresLeft = 1;
    this.problem = `batches have stopped on this link: ${cause}`;
    this.#hub.link.log("warn", `sends its backlog without batches: ${cause}`);
  }
}
