/**
 * Decides which message a consumer delivers next, and when: a new one, or one whose ack wait has
 * ended, unless a pause holds it back. It builds the message and hands it to the outlet.
 *
 * Everything that may allow a delivery calls `wake`. The loop then runs once, after the current
 * batch of input, until a message or a receiver is missing.
 */
import { ByteWriter, effort, type Latin1, type Millis, type Task } from "../../core/index.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import { Outbound, type Timer } from "../base/host.ts";
import { ZERO_TIME } from "../base/time.ts";
import { SLICE_EFFORT } from "../base/worker.ts";
import { MessageView } from "../store/index.ts";
import { holdsRetainedMessages } from "../stream/publish/demand-sync.ts";
import type { Stream } from "../stream/stream.ts";
import { AckSubjectWriter } from "./ack-subject.ts";
import { deliversCommands, isInternal, pauseEnd } from "./config.ts";
import type { Consumer } from "./consumer.ts";
import { Deadline } from "./deadline.ts";
import { beginExtraHeader, endExtraHeader, type StopReason } from "./outlet/outlet.ts";
import { Pacer } from "./pacer.ts";
import { NO_SLOT } from "./state/pending-table.ts";

/** Bytes that one run delivers before the network gets a turn. */
const MAX_BYTES_PER_RUN = 512 * 1024;
/** The wait before asking a store again whose write or sync has failed. */
const STORE_RETRY_DELAY: Millis = 1000;
const MEMORY_RETRY_DELAY: Millis = 1000;
const PURGE_POLL_DELAY: Millis = 20;
/** A scan visits every pending message, so scans are spaced by this much time per message. */
const SCAN_SPACING_PER_MESSAGE: Millis = 1 / 5000;
const NO_BYTES = new Uint8Array(0);

/** The views of the message that is being delivered. Runs never nest, so consumers share them. */
interface Scratch {
  readonly stored: MessageView;
  readonly message: Outbound;
}

const scratches = new WeakMap<Stream, Scratch>();

function scratchOf(stream: Stream): Scratch {
  const scratch = scratches.get(stream) ?? {
    stored: new MessageView({ isTransient: true }),
    message: new Outbound(),
  };
  scratches.set(stream, scratch);
  return scratch;
}

export class DeliveryLoop {
  /** Whether a receiver waits and only a message is missing. */
  wantsMessages = false;
  readonly #consumer: Consumer;
  readonly #ackPrefix: Latin1;
  /** Made for the first delivery. */
  #ackSubject: AckSubjectWriter | null = null;
  /** Null unless the consumer has had a replay policy or a rate limit. */
  #pacer: Pacer | null;
  #later: Deadline | null = null;
  readonly #stored: MessageView;
  readonly #message: Outbound;
  #headers: ByteWriter | null = null;
  #isScheduled = false;
  #isWaitingForStore = false;
  #isClosed = false;
  /** The number of tasks that deliveries wait for. */
  #holds = 0;
  /** The command whose delivery is in the state, but which has not been sent, or 0. */
  #unsent = 0;

  /** The ack wait after the first delivery, the second and so on. The last one repeats. */
  #waits: readonly Millis[] = [];
  /** Made for the first delivery. */
  #scanDeadline: Deadline | null = null;
  #nextScan: Millis = 0;

  /** Milliseconds since 1970; 0 without a pause. */
  #pauseEnd = 0;
  #pauseTimer: Timer | null = null;

  constructor(consumer: Consumer, ackPrefix: Latin1) {
    const { config, stream } = consumer;
    this.#consumer = consumer;
    this.#ackPrefix = ackPrefix;
    this.#pacer =
      config.replay_policy === "original" ? new Pacer(stream.clock, stream.store.lastSeq) : null;
    ({ stored: this.#stored, message: this.#message } = scratchOf(stream));
  }

  configure(): void {
    const { config, state, stream } = this.#consumer;
    const waits = config.backoff.length > 0 ? config.backoff : [config.ack_wait];
    // Without an ack wait, as under the ack policy `flow_control`, nothing is redelivered.
    this.#waits = waits.map((wait) =>
      config.ack_wait === 0 ? Number.POSITIVE_INFINITY : wait / NANOS_PER_MILLI,
    );
    if (state.pending.size > 0) this.#scanBy(stream.host.now());
    this.#schedulePause();
    const { max_msg_size: maxSize } = stream.config;
    if (config.rate_limit_bps > 0) this.#pacer ??= new Pacer(stream.clock, 0);
    this.#pacer?.setRate(config.rate_limit_bps, maxSize > 0 ? maxSize : stream.options.maxPayload);
    this.#headers = config.headers_only ? new ByteWriter() : null;
    this.wake();
  }

  close(): void {
    this.#isClosed = true;
    this.#scanDeadline?.clear();
    this.#pauseTimer?.clear();
    this.#later?.clear();
  }

  /** HOT PATH. */
  readonly wake = (): void => {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    this.wantsMessages = false;
    this.#consumer.stream.host.defer(this.#run);
  };

  /** Makes no deliveries until the task has ended or the consumer is closed. */
  after(task: Task): Task {
    this.#holds++;
    return this.#release(task);
  }

  *#release(task: Task): Task {
    try {
      while (!this.#isClosed && task.next().done !== true) yield;
    } finally {
      this.#holds--;
      this.wake();
    }
  }

  wakeAt(time: Millis): void {
    this.#later ??= new Deadline(this.#consumer.stream.host, this.wake);
    this.#later.noLaterThan(time);
  }

  /** HOT PATH. The ack wait of a message with so many deliveries begins at `time`. */
  awaitAck(time: Millis, deliveries: number): void {
    this.#scanBy(Math.max(time + this.waitAfter(deliveries), this.#nextScan));
  }

  /** Queues every pending message, as after a change of the deliver subject. */
  redeliverAll(): void {
    const { pending } = this.#consumer.state;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      pending.setDue(slot, true);
    }
  }

  /** When the last ack wait ends; minus infinity without one. */
  lastAckDeadline(): Millis {
    const { pending } = this.#consumer.state;
    let last = Number.NEGATIVE_INFINITY;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      last = Math.max(last, pending.time(slot) + this.waitAfter(pending.deliveries(slot)));
    }
    return last;
  }

  /** How long `pause_until` still holds back the deliveries. */
  pauseRemaining(): Millis {
    const end = this.#pauseEnd;
    return end === 0 ? 0 : Math.max(0, end - this.#consumer.stream.host.date());
  }

  announcePause(): void {
    this.#consumer.advise("PAUSE", "consumer_pause", () => ({
      paused: this.pauseRemaining() > 0,
      pause_until: this.#consumer.config.pause_until ?? ZERO_TIME,
    }));
  }

  /** The pause may now end at another time, or apply again. */
  clockSet(): void {
    if (this.#pauseTimer?.isSet === true) this.#endPause();
    else this.#schedulePause();
  }

  readonly #run = (): void => {
    this.#isScheduled = false;
    const consumer = this.#consumer;
    consumer.acks.finishBatch();
    if (this.#isClosed || this.#holds > 0) return;
    const { state, stream, outlet } = consumer;
    const now = stream.host.now();
    const before = state.deliveredConsumer;
    const reason = this.pauseRemaining() > 0 ? "end" : this.#deliver(now);
    if (state.deliveredConsumer !== before) {
      consumer.lastDelivery = stream.host.date();
      consumer.markUsed(now);
      consumer.journal.touch();
    }
    consumer.countMemory();
    if (reason !== null) outlet.stopped(reason);
    this.wantsMessages = !this.#isScheduled && reason === "end" && outlet.isReady();
    // The views would keep a block of the store in memory.
    this.#stored.set(NO_BYTES, null, NO_BYTES);
    this.#message.setSubject(NO_BYTES).setHeader().setBody();
  };

  /** HOT PATH. Returns null if deliveries go on later without a new message or acknowledgement. */
  #deliver(now: Millis): StopReason | null {
    const { config, state, stream, cursor, outlet, acks } = this.#consumer;
    const { pending } = state;
    const stored = this.#stored;
    const needsAck = config.ack_policy !== "none";
    const maxPending = this.#maxPending(now);
    const until = effort.steps + SLICE_EFFORT;
    if (stream.removals.isPurging) return this.#resumeAt(now + PURGE_POLL_DELAY);
    if (this.#unsent !== 0) return this.#sendRecorded(now);
    const isCommand = deliversCommands(config);
    let safeThrough = this.#safeThrough();
    for (let bytes = 0; outlet.isReady();) {
      if (bytes >= MAX_BYTES_PER_RUN || effort.steps >= until) return this.#resumeAt(now);
      if (bytes === 0 && !cursor.count()) return this.#catchUp();
      const slot = pending.dueCount === 0 ? NO_SLOT : this.#nextDue();
      const isNew = slot === NO_SLOT;
      if (isNew) {
        if (pending.size >= maxPending) return "acks";
        if (!cursor.peek(stored, this.wake)) {
          if (cursor.isBehind) return this.#catchUp();
          return cursor.isWaiting ? null : "end";
        }
        if (stored.seq > safeThrough) safeThrough = this.#awaitStore(stored.seq);
        if (stored.seq > safeThrough) return null;
      } else if (!stream.store.load(pending.sequence(slot), stored, this.wake)) {
        if (stream.store.isWaiting) return null;
        acks.removed(pending.sequence(slot), true);
        continue;
      }
      const deliveries = isNew ? 1 : pending.deliveries(slot) + 1;
      const size = this.#build(deliveries, cursor.numPending() - (isNew ? 1 : 0));
      const dueAt = this.#pacer?.isActive === true ? this.#pacer.dueAt(stored, size) : now;
      if (dueAt > now) return this.#resumeAt(dueAt);
      if (isCommand && isNew && stream.options.syncsFirst) return this.#record(now);
      if (!outlet.send(this.#message, size, now)) return "end";
      bytes += size;
      if (this.#pacer?.isActive === true) this.#pacer.sent(stored, size, now);
      if (isNew) {
        cursor.advance(stored.seq);
        state.delivered(stored.seq, needsAck, now);
      } else state.redelivered(slot, now);
      if (needsAck) this.awaitAck(now, deliveries);
      else stream.acked(stored.seq);
    }
    return null;
  }

  /**
   * Syncs the delivery of a command before it is sent. The consumer's position then proves, also after
   * a power cut, that a cancelled or expired command has not run. A failing disk stops no command.
   */
  #record(now: Millis): null {
    const { cursor, state, journal } = this.#consumer;
    this.#unsent = this.#stored.seq;
    cursor.advance(this.#unsent);
    state.delivered(this.#unsent, true, now);
    journal.touch();
    journal.flush();
    this.#holds++;
    journal.syncConfig(() => {
      this.#holds--;
      this.wake();
    });
    return null;
  }

  #sendRecorded(now: Millis): null {
    const { cursor, state, stream, outlet } = this.#consumer;
    if (!outlet.isReady()) return null;
    const isLoaded = stream.store.load(this.#unsent, this.#stored, this.wake);
    if (!isLoaded && stream.store.isWaiting) return null;
    const slot = state.pending.find(this.#unsent);
    if (isLoaded && slot !== NO_SLOT) {
      const size = this.#build(1, cursor.numPending(), state.pending.consumerSequence(slot));
      if (!outlet.send(this.#message, size, now)) return null;
      if (this.#pacer?.isActive === true) this.#pacer.sent(this.#stored, size, now);
      state.restartWait(slot, now);
      this.awaitAck(now, 1);
    }
    this.#unsent = 0;
    this.wake();
    return null;
  }

  /** HOT PATH. Fills `#message` from `#stored` and returns its size. */
  #build(
    deliveries: number,
    numPending: number,
    consumerSequence = this.#consumer.state.deliveredConsumer + 1,
  ): number {
    const stored = this.#stored;
    const message = this.#message;
    this.#ackSubject ??= new AckSubjectWriter(this.#ackPrefix);
    this.#ackSubject.write(message, stored, deliveries, consumerSequence, numPending);
    message.setSubject(stored.subjectBytes, stored.subjectStart, stored.subjectEnd);
    message.setHeader(stored.headerBytes, stored.headerStart, stored.headerEnd);
    message.setBody(stored.payloadBytes, stored.payloadStart, stored.payloadEnd);
    if (this.#headers !== null) {
      const bodySize = stored.payloadEnd - stored.payloadStart;
      beginExtraHeader(this.#headers, message, "Nats-Msg-Size").decimal(bodySize);
      endExtraHeader(this.#headers, message);
      message.setBody();
    }
    const subjects = stored.subjectEnd - stored.subjectStart + message.replyEnd;
    return subjects + message.headerEnd - message.headerStart + message.bodyEnd - message.bodyStart;
  }

  /** `max_ack_pending`, or 0 while there is no memory to track more messages. */
  #maxPending(now: Millis): number {
    const { config, state, stream } = this.#consumer;
    if (state.pending.size + state.exhausted.size === 0 || stream.memory.deliveries.admits(0)) {
      return config.max_ack_pending > 0 ? config.max_ack_pending : Infinity;
    }
    this.wakeAt(now + MEMORY_RETRY_DELAY);
    return 0;
  }

  #catchUp(): null {
    const { stream, cursor } = this.#consumer;
    stream.worker.start(this.after(cursor.catchUp()));
    return null;
  }

  #resumeAt(time: Millis): null {
    this.wakeAt(time);
    return null;
  }

  /**
   * The last sequence that may be delivered. After a crash, the stream reuses the sequences of
   * messages that it lost, so no receiver may have seen them. A mirror or source would skip the
   * new messages, so it gets only those that also survive a power failure.
   */
  #safeThrough(): number {
    const { config, stream } = this.#consumer;
    const isSourced = isInternal(config) || config.ack_policy === "flow_control";
    if (isSourced) return stream.store.syncedSeq;
    return holdsRetainedMessages(stream) ? stream.store.writtenSeq : stream.store.committedSeq;
  }

  /** Asks the store to make a message safe, and returns `#safeThrough()`. */
  #awaitStore(sequence: number): number {
    const { stream } = this.#consumer;
    const { store, host } = stream;
    store.flush();
    if (this.#safeThrough() < sequence && !this.#isWaitingForStore) {
      this.#isWaitingForStore = true;
      const done = (error: Error | null): void => {
        this.#isWaitingForStore = false;
        if (error === null || this.#safeThrough() >= sequence) this.wake();
        else if (!this.#isClosed) this.wakeAt(host.now() + STORE_RETRY_DELAY);
      };
      if (store.writtenSeq < sequence && holdsRetainedMessages(stream)) store.whenWritten(done);
      else if (store.committedSeq < sequence) store.whenCommitted(done);
      else store.sync(done);
    }
    return this.#safeThrough();
  }

  /** The slot of the next message to redeliver, or `NO_SLOT`. */
  #nextDue(): number {
    const { pending } = this.#consumer.state;
    for (;;) {
      const slot = pending.firstDue();
      if (slot === NO_SLOT || !this.#isSpent(slot)) return slot;
      this.#giveUp(slot);
    }
  }

  #scanBy(time: Millis): void {
    this.#scanDeadline ??= new Deadline(this.#consumer.stream.host, this.#scan.bind(this));
    this.#scanDeadline.noLaterThan(time);
  }

  /** The ack wait or backoff that follows this many deliveries. */
  waitAfter(deliveries: number): Millis {
    return this.#waits[Math.min(deliveries, this.#waits.length) - 1] as Millis;
  }

  /** Queues the messages whose ack wait or backoff has ended, up to `max_deliver`. */
  #scan(): void {
    const { state, stream } = this.#consumer;
    const { pending } = state;
    const now = stream.host.now();
    let earliest = Number.POSITIVE_INFINITY;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      if (pending.isDue(slot)) continue;
      const deadline = pending.time(slot) + this.waitAfter(pending.deliveries(slot));
      if (deadline > now) earliest = Math.min(earliest, deadline);
      else if (this.#isSpent(slot)) this.#giveUp(slot);
      else pending.setDue(slot, true);
    }
    pending.trim();
    this.#nextScan = now + pending.size * SCAN_SPACING_PER_MESSAGE;
    this.#scanBy(Math.max(earliest, this.#nextScan));
    this.wake();
  }

  #isSpent(slot: number): boolean {
    const { config, state } = this.#consumer;
    return config.max_deliver > 0 && state.pending.deliveries(slot) >= config.max_deliver;
  }

  #giveUp(slot: number): void {
    const consumer = this.#consumer;
    const { pending } = consumer.state;
    consumer.advise("MAX_DELIVERIES", "max_deliver", () => ({
      stream_seq: pending.sequence(slot),
      deliveries: pending.deliveries(slot),
    }));
    consumer.state.exhaust(slot);
    consumer.journal.touch();
  }

  /** Returns whether the consumer is paused. */
  #schedulePause(): boolean {
    this.#pauseEnd = pauseEnd(this.#consumer.config);
    const remaining = this.pauseRemaining();
    if (remaining > 0) {
      this.#pauseTimer ??= this.#consumer.stream.host.timer(() => this.#endPause());
      this.#pauseTimer.set(Math.ceil(remaining));
    } else this.#pauseTimer?.clear();
    return remaining > 0;
  }

  #endPause(): void {
    // The wall clock may lag behind the timer's clock.
    if (this.#schedulePause()) return;
    this.announcePause();
    this.wake();
  }
}
