/**
 * HOT PATH. Sends a backlog in JetStream's fast batches, each of which one answer confirms. After
 * any other outcome, the sender repeats the batch's messages one by one.
 *
 * A stream drops the rest of a batch after a refused message, but still stores later batches. To keep
 * the order, a link's first batch has one message, and nothing follows until it is answered. Later
 * batches take only what `BatchFilter` expects the stream to accept. Other messages go between them.
 */
import { type Millis, quoteText } from "../../core/index.ts";
import type { Hub } from "../hub/hub.ts";
import { readBatchAnswer } from "../hub/publish-ack.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import { type AckWindow, weightOf } from "./ack-window.ts";
import { BatchFilter, isPlain } from "./batch-filter.ts";
import type { Flights } from "./flights.ts";
import { type BatchPlace, BY_ACK, MAX_BATCH, type Peer } from "./peer.ts";

/** A shorter backlog does not repay the round trip of the first batch. */
const MIN_BACKLOG = 32;
/** A batch holds at most this much of the line's traffic, so that short contacts make progress. */
const BATCH_TIME: Millis = 1000;
/** Batches grow from this size with the stream's speed, so that a slow stream answers each in time. */
const FIRST_SIZE = 64;
/** A stream forgets an open batch after this time without a message. */
const MAX_OPEN_TIME: Millis = 10_000;
/** How many messages are read in search of one that can close a batch. */
const MAX_SEARCH = 32;
/** Each failure repeats the batches in flight, so a link gives up after this many. */
const MAX_FAILURES = 3;
const NO_BATCHES = "the other end answers each message, as a spool or a server before 2.14 does";
const DISABLED = 10205;
const TOO_MANY_OPEN = 10211;

export interface BatchOwner {
  readonly hub: Hub;
  readonly window: AckWindow;
  /** Whether the cursor sends this message for the first time, and no newer one can replace it. */
  mayBatch(record: SpoolRecord): boolean;
  rewind(seq: number): void;
}

interface Batch {
  readonly first: number;
  last: number;
  count: number;
  isClosed: boolean;
}

export class Batches {
  /** Why some or all messages go one by one on this link, or "". */
  problem = "";
  /** The number of messages that batches have confirmed on this link. */
  confirmed = 0;
  /** The messages up to this sequence may have been in a batch that failed. */
  lastRepeat = 0;
  readonly #owner: BatchOwner;
  readonly #queue: SpoolQueue;
  readonly #flights: Flights;
  readonly #peer: Peer;
  readonly #filter = new BatchFilter();
  readonly #record = new SpoolRecord();
  /** By the sequence of their first message. */
  readonly #unanswered = new Map<number, Batch>();
  #open: Batch | null = null;
  #openedAt: Millis = 0;
  #openPosition = 0;
  #isOverdue = false;
  /** When the link's first batch was confirmed. */
  #startedAt: Millis = 0;
  /** The cursor for which the next batch was planned, and whether `rate` applies to it. */
  #plannedFrom = 0;
  #isPaced = false;
  /** The last message that fits the next batch, and the one that will close it, or 0. */
  #limit = 0;
  #closer = 0;
  #searchesLeft = 0;
  #lastBatched = 0;
  #failures = 0;
  #isStopped = false;

  constructor(owner: BatchOwner, queue: SpoolQueue, flights: Flights, peer: Peer) {
    this.#owner = owner;
    this.#queue = queue;
    this.#flights = flights;
    this.#peer = peer;
  }

  get isOpen(): boolean {
    return this.#open !== null;
  }

  /**
   * Call it before each message of a backlog that ends at `end`. Returns false if the sender must
   * wait for the first answer or for the disk.
   */
  prepare(cursor: number, end: number, rate: number): boolean {
    if (this.#open !== null) return cursor <= this.#closer;
    if (this.#filter.stream === "") return this.#unanswered.size === 0;
    if (this.#isStopped || this.#filter.isEmpty) return true;
    if (cursor > this.#limit || cursor < this.#plannedFrom) this.#plan(cursor, end, rate);
    return this.#searchesLeft === 0 || this.#findCloser(cursor);
  }

  /** Adds the message that was judged last. Null if it must go alone. */
  add(record: SpoolRecord, end: number): BatchPlace | null {
    const { seq } = record;
    if (this.#isStopped || seq <= this.#lastBatched || !isPlain(record)) return null;
    if (!this.#owner.hub.isRepeatable(record) || !this.#owner.mayBatch(record)) return null;
    const { interestKey } = this.#peer;
    if (this.#filter.stream === "") {
      if (Math.min(end - seq, this.#queue.count) < MIN_BACKLOG) return null;
      this.#filter.watch(record, interestKey);
      this.#closer = seq;
    } else if (!this.#filter.accepts(record, interestKey)) {
      this.#filter.watch(record, interestKey);
      return null;
    } else if (seq >= this.#closer && this.#open === null) return null;
    const batch = this.#open ?? this.#begin(seq);
    batch.count++;
    batch.last = this.#lastBatched = seq;
    // A limit may have evicted the message that was to close the batch.
    batch.isClosed = seq >= this.#closer || this.#isOverdue;
    return batch;
  }

  /** The message that `add` took is in flight. */
  sent(): void {
    const batch = this.#open;
    if (batch === null || !batch.isClosed) return;
    this.#open = null;
    this.#limit = batch.last;
    this.#flights.closeBatch(batch, this.#peer.position);
    // A long `linger` would otherwise keep the rest until the stream has forgotten the batch.
    const isPartlyWritten = this.#isPaced && this.#peer.written > this.#openPosition;
    if (this.#filter.stream === "" || isPartlyWritten) this.#peer.askToConfirm(true);
  }

  /** Gives up an open batch that the cursor will not close. Returns when to call again. */
  check(cursor: number, now: Millis): Millis {
    const batch = this.#open;
    if (batch === null) return Infinity;
    const deadline = this.#openedAt + MAX_OPEN_TIME;
    this.#isOverdue = now >= this.#openedAt + BATCH_TIME;
    if (cursor > batch.last && cursor <= this.#closer && now < deadline) return deadline;
    this.abandon();
    return now;
  }

  /** Gives up the open batch. Its messages go again, one by one. */
  abandon(): void {
    if (this.#open !== null) this.#fail(this.#open, "a batch could not be closed");
  }

  /** Takes an answer to a message of the batch that starts at `first`. */
  answer(first: number, bytes: Uint8Array, start: number, end: number): void {
    const batch = this.#unanswered.get(first);
    const answer = batch === undefined ? null : readBatchAnswer(bytes, start, end);
    if (batch === undefined || answer === null) return;
    const { outcome, count } = answer;
    if (outcome !== null && typeof outcome !== "string") {
      if (outcome.kind === "busy" && first > this.lastRepeat) this.#owner.window.halve();
      if (outcome.code === DISABLED) this.#stop(`${outcome.text}. Give the stream --allow-fast`);
      if (outcome.code === TOO_MANY_OPEN) this.#stop(outcome.text);
      return this.#fail(batch, outcome.text);
    }
    if (count === undefined) {
      if (this.#filter.stream === "")
        return this.#owner.hub.answer(first, false, bytes, start, end);
      this.#stop(NO_BATCHES);
      return this.#fail(batch, NO_BATCHES);
    }
    if (!batch.isClosed || count !== batch.count || outcome !== "stream")
      return this.#fail(batch, `a stream has confirmed ${outcome ? count : 0} of ${batch.count}`);
    this.#unanswered.delete(first);
    this.#flights.confirmBatch(batch);
    if (this.confirmed === 0) this.#startedAt = this.#owner.hub.now;
    this.confirmed += count;
    this.#filter.stream ||= answer.stream;
    this.#filter.answered(first, answer);
  }

  /** Takes the answer to a message that went alone. */
  answerOne(seq: number, bytes: Uint8Array, start: number, end: number): void {
    const filter = this.#filter;
    const answer = filter.isWatching(seq) ? readBatchAnswer(bytes, start, end) : null;
    if (answer === null) return;
    if (filter.stream === "") {
      this.#unanswered.clear();
      this.#flights.awaitAlone(seq);
      return this.#stop(NO_BATCHES);
    }
    filter.answered(seq, answer);
    if (answer.outcome === "stream" && answer.stream !== filter.stream)
      this.problem ||= `batches go only to stream ${quoteText(filter.stream)}, and not to ${quoteText(answer.stream)}`;
  }

  /** The batch with this message has had no answer in time. */
  timedOut(seq: number): void {
    for (const batch of this.#unanswered.values())
      if (seq >= batch.first && seq <= batch.last) this.#fail(batch, "no stream has answered");
  }

  #begin(first: number): Batch {
    const batch = (this.#open = { first, last: first, count: 0, isClosed: false });
    this.#unanswered.set(first, batch);
    this.#openedAt = this.#owner.hub.now;
    this.#openPosition = this.#peer.position;
    this.#isOverdue = false;
    return batch;
  }

  #plan(cursor: number, end: number, rate: number): void {
    const queue = this.#queue;
    const { index } = queue.log;
    let bytes = this.#peer.pace * BATCH_TIME;
    const age = Math.max(BATCH_TIME, this.#owner.hub.now - this.#startedAt);
    const ofStream = Math.max(FIRST_SIZE, (this.confirmed * BATCH_TIME) / age);
    let weight = Math.min(MAX_BATCH, ofStream, this.#owner.window.size / 2, rate || Infinity);
    this.#isPaced = rate > 0;
    this.#limit = this.#plannedFrom = cursor;
    for (let seq = index.next(cursor); seq !== 0 && seq <= end; seq = index.next(seq + 1)) {
      const size = queue.sizeOf(seq);
      if ((bytes -= size) < 0 || (weight -= weightOf(size)) < 0) break;
      this.#limit = seq;
    }
    this.#closer = this.#limit;
    this.#searchesLeft = MAX_SEARCH;
  }

  /** A batch's last message must say that it is the last, so it is chosen in advance. */
  #findCloser(cursor: number): boolean {
    const record = this.#record;
    for (; this.#searchesLeft > 0 && this.#closer > cursor; this.#searchesLeft--) {
      const found = this.#queue.poll(this.#closer, record);
      if (found === "later") return false;
      if (found === "read" && record.seq === this.#closer && this.#canClose(record)) break;
      this.#closer = this.#queue.log.index.previous(this.#closer - 1);
    }
    if (this.#searchesLeft === 0) this.#closer = 0;
    this.#searchesLeft = 0;
    return true;
  }

  #canClose(record: SpoolRecord): boolean {
    const owner = this.#owner;
    if (!isPlain(record) || !owner.mayBatch(record) || this.#peer.judge(record) !== "wanted")
      return false;
    return (
      this.#filter.accepts(record, this.#peer.interestKey) && owner.hub.decide(record) === BY_ACK
    );
  }

  #fail(batch: Batch, cause: string): void {
    if (batch === this.#open) this.#open = null;
    this.#unanswered.delete(batch.first);
    this.#limit = this.#closer = this.#searchesLeft = 0;
    if (!this.#flights.withdrawBatch(batch)) return;
    this.#owner.rewind(batch.first);
    // The batches that were in flight together count as one failure.
    if (batch.first <= this.lastRepeat) return;
    this.lastRepeat = this.#lastBatched;
    if (this.#filter.stream === "" || ++this.#failures === MAX_FAILURES) this.#stop(cause);
    this.#filter.clear();
  }

  #stop(cause: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.problem = `batches have stopped on this link: ${cause}`;
    this.#owner.hub.link.log("warn", `sends its backlog without batches: ${cause}`);
  }
}
