/**
 * HOT PATH. Knows where each message of one lane is on one connection, and moves it from state to state.
 * `message-states.ts` has the table. Its collections are `cursor`, `skipped`, `flights` and the
 * lane's `holds`. The buffer sends no message: `Sender`, `Retries` and `Batches` choose what goes next,
 * and it calls none of them.
 *
 * The history test checks the table and these invariants:
 *
 * - No message is in flight twice, and `flights.count` counts exactly the stored ones.
 * - Each subject keeps its order, except for what a stream has refused or has not answered.
 * - Each message that has left the spool, and is not in flight, was counted once.
 */
import { collide, goQuote, type Latin1, type Millis } from "../../core/index.ts";
import type { Change } from "../hub/connection.ts";
import type { Decision } from "../hub/decision.ts";
import type { Hub } from "../hub/hub.ts";
import { type Subjected, withSubject } from "../patterns.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { SubjectIndex } from "../subject-index.ts";
import type { Counters, Removal, SpoolSettings } from "../types.ts";
import type { Batch } from "./batch.ts";
import { Cursor } from "./cursor.ts";
import { ACKNOWLEDGED, FAILED, type FlightQueue, Flights, NO_ROW } from "./flights.ts";
import type { Cause, Hold } from "./holds.ts";
import type { Lane } from "./lane.ts";
import { BY_ACK, BY_BATCH, BY_PONG, type LaneOutput, UNDECIDED } from "../peer.ts";
import { type Answer, POLICIES, type Refusal } from "../policy.ts";
import { RetrySchedules } from "./retry-schedules.ts";
import { Skipped } from "./skipped.ts";

const ALL = ">" as Latin1;
const NO_DECISION: Refusal = { kind: "undecided", key: "undecided", text: "" };
const INTERRUPTED: Refusal = {
  kind: "interrupted",
  key: "interrupted",
  text: "three links in a row ended before it had crossed, so it waits for a longer one",
};

/** The spool, which has the limits and the counters, and outlives its senders. */
export interface SenderOwner extends Counters {
  readonly queue: SpoolQueue;
  readonly index: SubjectIndex;
  readonly settings: SpoolSettings;
  readonly isStopping: boolean;
  delivered(): void;
  /** Removes and counts a message that will not be sent. */
  drop(seq: number, removal: Removal): void;
  /** Counts a refusal. `key` identifies its cause. */
  refused(key: string, report: string): void;
}

export class SendBuffer {
  readonly spool: SenderOwner;
  readonly lane: Lane;
  readonly hub: Hub;
  readonly output: LaneOutput;
  readonly cursor = new Cursor();
  readonly skipped: Skipped;
  readonly flights: Flights;
  readonly schedules: RetrySchedules;
  /** The messages up to this sequence may have been in a batch that failed. */
  lastInFailedBatch = 0;
  readonly #record = new SpoolRecord();
  /** A message that was blocked, and why. */
  #blocked = { seq: 0, obstacle: "", report: "" };
  readonly #startedAt: Millis;

  constructor(spool: SenderOwner, lane: Lane, hub: Hub, output: LaneOutput) {
    this.spool = spool;
    this.lane = lane;
    this.hub = hub;
    this.output = output;
    this.skipped = new Skipped(spool, output, (one) =>
      this.isOurs(one) ? this.judge(one).verdict : null,
    );
    this.flights = new Flights(spool);
    this.schedules = new RetrySchedules(lane, hub, spool.queue);
    this.#startedAt = hub.now;
  }

  /** Why a stored message is not accepted, or "". */
  get refusal(): string {
    const { seq, report } = this.#blocked;
    return this.lane.holds.report || (this.spool.queue.has(seq) ? report : "");
  }

  isOurs(m: Subjected): boolean {
    return this.spool.index.isUrgent(m) === this.lane.isUrgent;
  }

  /** For a message that the cursor has yet to pass. */
  isQueued(record: SpoolRecord): boolean {
    if (!this.isOurs(record) || this.lane.holds.of(record) !== undefined) return false;
    return !this.flights.isAhead(record.seq);
  }

  /** The first sequence at or after `from` that may belong to the lane. */
  candidate(from: number): number {
    return this.lane.isUrgent ? this.spool.index.nextUrgent(from) : from;
  }

  judge(record: SpoolRecord): Decision {
    return this.hub.judge(record, this.output, this.lane.isUrgent);
  }

  #holdOf(seq: number): Hold | undefined {
    const record = this.#record;
    return this.spool.queue.read(seq, record) ? this.lane.holds.of(record) : undefined;
  }

  // Moves of queued and skipped messages.

  /** Deals with a message unless it is `wanted` or must `wait`. An early visit only looks. */
  visit(record: SpoolRecord, isEarly: boolean): Decision | null {
    const { seq } = record;
    const hold = this.lane.holds.of(record);
    if (hold !== undefined) hold.first = Math.min(hold.first, seq);
    if (hold !== undefined || !this.isOurs(record) || this.flights.isAhead(seq)) return null;
    const decision = this.judge(record);
    const { verdict } = decision;
    if (verdict === "wanted" && this.cursor.releasedOf(record)?.isConfirmed === true) {
      this.#confirm(seq, false);
      return null;
    }
    if (verdict === "wanted" || verdict === "wait" || isEarly) return decision;
    this.skipped.add(record, verdict, this.hub.now);
    if (verdict === "blocked") this.#noteBlocked(record, decision);
    return decision;
  }

  /** Takes room for a wanted message. Returns false, and holds the subject, if its stream is full again. */
  takeRoom(record: SpoolRecord, decision: Decision): boolean {
    const { holds } = this.lane;
    const cause = this.cursor.takeRoom(decision.record);
    if (cause === null) return true;
    holds.addUnsent(record, cause, this.hub.now);
    this.cursor.heldAgain(holds.of(record));
    return false;
  }

  /** The peer subscribed to `pattern`. */
  reconsider(pattern: Latin1): void {
    this.#rewind(this.skipped.take(pattern));
    this.schedules.subscribed(pattern);
    this.#revisitValues(pattern);
  }

  /** Judges again the skipped and held messages that a change may concern. */
  review(change: Change): void {
    this.#rewind(change === "decided" ? this.skipped.takeDecided() : this.skipped.take(ALL));
    if (change === "rules") return this.#releaseAll();
    for (const hold of this.lane.holds.where(isUnanswered)) {
      if (typeof hold.key === "number") continue;
      const confirmation = this.hub.decide(withSubject(hold.key));
      const wasSilent = hold.cause.refusal !== NO_DECISION;
      // Messages that were sent for a stream that is gone may have reached nobody.
      if (change === "forgotten" && confirmation !== BY_ACK && wasSilent) this.release(hold);
      else if (confirmation === BY_PONG) this.release(hold, !this.hub.hasSkippedLarge);
      else if (confirmation === BY_ACK && !wasSilent) this.release(hold);
    }
  }

  /** Starts again at the oldest message. The waits of `no_interest` start anew. */
  restart(): void {
    this.skipped.clear();
    this.#releaseAll();
    this.#rewind(0);
  }

  /** The spool is empty, so nothing is skipped or held. */
  clear(): void {
    this.skipped.clear();
    if (!this.lane.holds.isEmpty) this.#releaseAll();
  }

  /** Sending stops until the sender lets the cursor move back. */
  #rewind(seq: number): void {
    if (seq >= this.cursor.next) return;
    this.cursor.rewindTo = Math.min(this.cursor.rewindTo, seq);
    this.endBatch();
  }

  /** A `latest` value that could not be sent at its place may go now. */
  #revisitValues(pattern: Latin1): void {
    if (this.spool.index.latest.list.some((one) => collide(one, pattern))) this.cursor.place = 0;
  }

  #noteBlocked(record: SpoolRecord, { obstacle, mayReconsider }: Decision): void {
    if (mayReconsider) this.skipped.awaitDecision(record.seq);
    if (obstacle === "") return;
    if (obstacle === this.#blocked.obstacle && this.spool.queue.has(this.#blocked.seq)) return;
    this.#blocked = { seq: record.seq, obstacle, report: reportOf(record, obstacle) };
  }

  // Moves of messages in flight.

  /** Takes an answer. Returns false if the message is not this lane's. */
  answer(seq: number, answer: Answer, isOfRetry: boolean): boolean {
    const { inTurn, promoted, retries, testedHolds } = this.flights;
    if (this.#answer(inTurn, seq, answer) || this.#answer(promoted, seq, answer)) return true;
    for (const queue of this.flights.parked) if (this.#answer(queue, seq, answer)) return true;
    const isLate = !isOfRetry && typeof answer === "string" && !this.lane.holds.isEmpty;
    const hold = isLate ? this.#holdOf(seq) : undefined;
    if (hold === undefined) return this.#answer(retries, seq, answer);
    // A site's stream does not outweigh the refusal of its spool.
    if (this.hub.link.isSite && !isUnanswered(hold.cause.refusal)) return true;
    // The first transmission was only slow. That says nothing about the messages behind it.
    testedHolds.delete(seq);
    if (!this.#answer(retries, seq, answer)) this.#confirm(seq, answer === "stream");
    if (hold.cause.refusal.kind !== "silence") return true;
    this.schedules.postpone(hold.cause);
    if (seq >= hold.last) this.release(hold);
    return true;
  }

  /** Removes what the peer has confirmed, and holds what has timed out. Returns when the next timeout is due. */
  settle(now: Millis): Millis {
    const { output } = this;
    const { link } = this.hub;
    let next = Infinity;
    for (const queue of this.flights.queues) {
      if (queue.isEmpty) continue;
      const { first } = queue;
      this.#complete(queue);
      if (queue.first === first && queue.isOverdue(output, link, now)) {
        this.#timeOut(queue);
        this.#complete(queue);
      }
      next = Math.min(next, queue.schedule(queue.first !== first, output, link, now));
    }
    return next;
  }

  /** The open batch gets no further message. */
  endBatch(): void {
    const { batch } = this.flights.inTurn;
    if (batch?.isOpen !== true) return;
    batch.end(this.hub.now);
    this.output.askToConfirm(true);
  }

  /** Queues the unconfirmed messages of a failed batch again. */
  withdrawBatch(batch: Batch): void {
    const { inTurn } = this.flights;
    inTurn.batch = null;
    this.lastInFailedBatch = Math.max(this.lastInFailedBatch, batch.last);
    if (inTurn.withdrawBatch(batch)) this.#rewind(batch.first);
  }

  /** The connection is lost. */
  end(): void {
    const { lane } = this;
    for (const queue of this.flights.queues) this.#end(queue);
    // A long batch cannot carry the ages of its messages, so all that lack an answer will go alone.
    const unanswered = lane.holds.where(isUnanswered);
    const lasts = unanswered.map(({ last }) => last).concat(this.lastInFailedBatch);
    lane.lastUnconfirmed = lasts.reduce((a, b) => Math.max(a, b), lane.lastUnconfirmed);
    for (const hold of unanswered) this.release(hold);
  }

  /** Returns false if the message is not in this queue. */
  #answer(queue: FlightQueue, seq: number, answer: Answer): boolean {
    const row = queue.find(seq);
    if (row === NO_ROW) return false;
    const state = queue.state(row);
    // A batch is confirmed by counting its rows, so a late answer must not take one out.
    if (state === BY_BATCH) return true;
    const { isSite } = this.hub.link;
    if (typeof answer !== "string") {
      if (state !== ACKNOWLEDGED || isSite) this.#fail(queue, row, answer);
    } else if (state !== ACKNOWLEDGED) queue.acknowledge(row, isSite);
    return true;
  }

  /** Takes the rows that need nothing more off the front of a queue. */
  #complete(queue: FlightQueue): void {
    const confirmed = this.output.passedOn;
    let [from, to, byStream, byHub] = [0, -1, 0, 0];
    for (let row = queue.first; row !== NO_ROW; row = queue.first) {
      if (queue.state(row) === UNDECIDED && queue.isPonged(row, confirmed))
        this.#decide(queue, row);
      const state = queue.state(row);
      if (state !== FAILED && !queue.isConfirmed(row, confirmed)) break;
      const seq = queue.seq(row);
      queue.shift();
      if (state === FAILED) continue;
      if (state === BY_PONG) byHub++;
      else byStream++;
      if (seq !== to + 1) {
        if (to > 0) this.#delivered(from, to);
        from = seq;
      }
      to = seq;
    }
    if (to < 0) return;
    this.#delivered(from, to);
    this.spool.countConfirmed(byStream, byHub);
  }

  #decide(queue: FlightQueue, row: number): void {
    const record = this.#record;
    // The subject of a removed message is unknown, so only an acknowledgement can confirm it.
    const isStored = this.spool.queue.read(queue.seq(row), record);
    const confirmation = isStored ? this.hub.decide(record) : BY_ACK;
    if (confirmation === BY_PONG || confirmation === BY_ACK) queue.decide(row, confirmation);
    // An undecided message would block the queue for long.
    else if (this.hub.auto?.isDecisionFar === true) this.#fail(queue, row, null);
  }

  #timeOut(queue: FlightQueue): void {
    for (let row = queue.first; row !== NO_ROW; row = queue.after(row)) {
      const state = queue.state(row);
      const isDue = queue.isDue(row);
      if (isDue && (state === BY_ACK || state === UNDECIDED)) this.#fail(queue, row, null);
      else if (isDue && state === BY_BATCH && queue.batch !== null) {
        queue.batch.hasTimedOut = true;
        this.withdrawBatch(queue.batch);
      } else if (state === ACKNOWLEDGED) {
        // A stream answers in order, so the earlier messages on this subject are lost and not late.
        const cause = this.#holdOf(queue.seq(row))?.cause;
        if (cause?.refusal.kind === "silence") this.schedules.expectSuccess(cause);
      }
    }
  }

  /** A stream has refused a message, or with null has not answered in time. */
  #fail(queue: FlightQueue, row: number, refusal: Refusal | null): void {
    if (!queue.withdraw(row)) return;
    const seq = queue.seq(row);
    const hub = this.hub;
    const record = this.#record;
    const isRetry = this.flights.testedHolds.delete(seq);
    if (!this.spool.queue.read(seq, record)) return this.#rewind(seq);
    const confirmation = refusal === null ? hub.decide(record) : BY_ACK;
    if (confirmation === BY_PONG) return this.#confirm(seq, false);
    const cause =
      refusal ?? (confirmation === BY_ACK ? hub.silenceOn(record.subject) : NO_DECISION);
    const isRepeat = isRetry || this.cursor.releasedOf(record) !== undefined;
    if (isRepeat && POLICIES[cause.kind].budgeted) hub.budget.wasted(record.size);
    if (cause.kind === "busy" && this.lane.holds.where(({ key }) => key === cause.key).length === 0)
      this.flights.window.halve();
    this.#hold(record, cause, isRetry);
  }

  /** Completes what is confirmed, and tells the lane what the next link must send again. */
  #end(queue: FlightQueue): void {
    const { lane, hub } = this;
    const confirmed = this.output.passedOn;
    let crossing = 0;
    for (let row = queue.first; row !== NO_ROW; row = queue.after(row)) {
      const [seq, state, removal] = [queue.seq(row), queue.state(row), queue.removal(row)];
      if (state === FAILED) continue;
      if (queue.isConfirmed(row, confirmed)) this.#confirm(seq, state === ACKNOWLEDGED);
      else if (removal !== undefined) this.spool.countRemoval(removal);
      else {
        lane.unconfirmed++;
        if (!queue.isPonged(row, confirmed)) crossing ||= seq;
      }
    }
    lane.lastUnconfirmed = Math.max(lane.lastUnconfirmed, queue.lastSeq);
    const record = this.#record;
    if (!this.spool.queue.read(crossing, record)) return;
    if (queue === this.flights.retries) hub.budget.wasted(record.size);
    if (lane.interrupted(crossing, record.size, hub.now - this.#startedAt))
      this.#hold(record, INTERRUPTED);
  }

  #confirm(seq: number, isByStream: boolean): void {
    this.spool.countConfirmed(Number(isByStream), Number(!isByStream));
    this.#delivered(seq, seq);
  }

  #delivered(from: number, to: number): void {
    this.spool.queue.delivered(from, to);
    this.spool.delivered();
    const { testedHolds } = this.flights;
    if (testedHolds.size === 0) return;
    for (const [seq, hold] of testedHolds) {
      if (seq < from || seq > to) continue;
      testedHolds.delete(seq);
      if (this.lane.holds.has(hold)) this.#accepted(hold, seq);
    }
  }

  // Moves of held messages.

  release(hold: Hold, isConfirmed = false): void {
    const first = this.lane.holds.release(hold);
    this.cursor.addReleased(hold, isConfirmed);
    this.#rewind(this.spool.queue.log.index.next(first) || Infinity);
    if (typeof hold.key === "string") this.#revisitValues(hold.key);
  }

  /** A silence has turned out to be no mere delay. */
  report(cause: Cause, record: SpoolRecord): void {
    cause.report = reportOf(record, cause.refusal.text);
    this.spool.refused(cause.refusal.key, cause.report);
  }

  #hold(record: SpoolRecord, refusal: Refusal, isRetry = false): void {
    // A Frond server's PONG overtakes a download, and acknowledgements do not, so they may be late.
    const { isNatsServer, inboxProblem } = this.hub.link;
    const mayBeLate = refusal.kind === "silence" && !isRetry && !isNatsServer && !inboxProblem;
    const report = refusal === NO_DECISION || mayBeLate ? "" : reportOf(record, refusal.text);
    this.lane.holds.add(record, refusal, report, this.hub.now, isRetry);
    if (refusal.kind === "stream") this.cursor.heldAgain(this.lane.holds.of(record));
    if (report !== "") this.spool.refused(refusal.key, report);
  }

  #releaseAll(): void {
    for (const hold of this.lane.holds.where(() => true)) this.release(hold);
  }

  /** A retry was accepted. */
  #accepted(hold: Hold, seq: number): void {
    const { cause } = hold;
    if (typeof hold.key === "number") {
      this.release(hold);
      return this.schedules.expectSuccess(cause);
    }
    // The stream answers in order, so what was sent before the retry is lost.
    if (cause.refusal.kind === "silence") this.#abandon(cause);
    for (const other of cause.holds) this.release(other);
    if (cause.refusal.kind === "stream") {
      this.cursor.setRoom(cause, this.schedules.accepted(cause));
      this.flights.window.restart();
    }
    // The stream works, so the older messages of this retry were refused for their own sake.
    for (const older of hold.tried)
      if (older < seq && this.spool.queue.has(older))
        this.lane.holds.addMessage(older, cause, this.hub.now);
  }

  /** Fails the flights on the subjects of a cause without waiting for their timeout. */
  #abandon(cause: Cause): void {
    const queue = this.flights.inTurn;
    for (let row = queue.first; row !== NO_ROW; row = queue.after(row))
      if (queue.state(row) === BY_ACK && this.#holdOf(queue.seq(row))?.cause === cause)
        this.#fail(queue, row, null);
  }
}

const isUnanswered = ({ kind }: Refusal): boolean => !POLICIES[kind].outlivesLink;

function reportOf({ subject }: SpoolRecord, cause: string): string {
  return `a message on ${goQuote(subject.slice(0, 256) as Latin1)}: ${cause}`;
}
