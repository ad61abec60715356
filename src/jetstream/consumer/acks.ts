/** Receives a consumer's acknowledgements and applies them. */
import {
  effort,
  type Latin1,
  type Millis,
  omitEmpty,
  parseDuration,
  rfc3339,
  utf8ToLatin1,
  writeJson,
} from "../../core/index.ts";
import { FailedSync } from "../../storage/index.ts";
import { newNuid } from "../base/advisories.ts";
import { type Decode, duration, record } from "../base/codec.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import { ApiError } from "../base/errors.ts";
import type { Inbound } from "../base/host.ts";
import { bodyTextOf, replyOf, send } from "../base/messaging.ts";
import { AckSubject } from "./ack-subject.ts";
import { samplePercent } from "./config.ts";
import type { Consumer } from "./consumer.ts";
import { NO_SLOT } from "./state/pending-table.ts";

export const NAK_OPTIONS = record("ConsumerNakOptions", { delay: duration });
const NO_BODY = new Uint8Array(0);
const DELETED_REASON = "Unacknowledged message was deleted";

export class Acks {
  readonly #consumer: Consumer;
  readonly #subject = new AckSubject();
  /** The reply subjects of this batch's acknowledgements. */
  #replies: Latin1[] = [];
  #hasReceived = false;
  #hasAcknowledged = false;
  #samplePercent = 0;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  configure(): void {
    this.#samplePercent = samplePercent(this.#consumer.config);
  }

  /**
   * Does once per batch what would cost too much per acknowledgement. An acknowledgement with a
   * reply subject is answered only when the state that includes it is written.
   */
  finishBatch(): void {
    if (!this.#hasReceived) return;
    const consumer = this.#consumer;
    const { host, bus } = consumer.stream;
    if (this.#hasAcknowledged) consumer.lastAck = host.date();
    this.#hasReceived = this.#hasAcknowledged = false;
    consumer.markUsed(host.now());
    consumer.journal.touch();
    if (this.#replies.length === 0) return;
    const replies = this.#replies;
    this.#replies = [];
    consumer.journal.commit((error) => {
      // A failed write is repeated, and a reader must be able to empty a full disk.
      if (error instanceof FailedSync) return;
      for (const reply of replies) send(bus, reply, NO_BODY);
    }, consumer.stream.options.syncsFirst);
  }

  /** Acknowledges every pending message up to a stream sequence. */
  acknowledgeAll(sequence: number, consumerSequence: number): void {
    const { state, stream } = this.#consumer;
    if (consumerSequence <= state.floorConsumer || sequence <= state.floorStream) return;
    const { pending } = state;
    const slot = pending.find(sequence);
    const floorConsumer = slot === NO_SLOT ? consumerSequence : pending.consumerSequence(slot);
    while (pending.size > 0 && pending.sequence(pending.first) <= sequence) {
      const lowest = pending.sequence(pending.first);
      state.settle(pending.first);
      stream.acked(lowest);
    }
    effort.steps += state.exhausted.size;
    for (const exhausted of state.exhausted.keys()) {
      if (exhausted <= sequence) this.#acknowledgeOne(exhausted);
    }
    state.raiseFloor();
    if (pending.size > 0) {
      state.floorConsumer = Math.min(state.floorConsumer, floorConsumer);
      state.floorStream = sequence;
    }
    this.#hasAcknowledged = true;
    this.#noteReceipt();
  }

  /** A message that was already delivered has left the stream. */
  removed(sequence: number, isAnnounced: boolean): void {
    const { state } = this.#consumer;
    const { pending } = state;
    const slot = pending.find(sequence);
    if (slot === NO_SLOT) {
      if (state.forgetExhausted(sequence)) this.#consumer.journal.touch();
      return;
    }
    if (isAnnounced) {
      const [consumerSequence, deliveries] = [
        pending.consumerSequence(slot),
        pending.deliveries(slot),
      ];
      this.#adviseTerminated({ sequence, consumerSequence, deliveries }, DELETED_REASON);
    }
    state.settle(slot);
    this.#consumer.journal.touch();
    this.#consumer.delivery.wake();
  }

  /** HOT PATH. */
  receive(message: Inbound, prefixLength: number): void {
    if (!this.#subject.read(message, prefixLength)) return;
    this.#noteReceipt();
    const isAnswered = isPlainAck(message) ? this.#acknowledge(true) : this.#applyVerb(message);
    if (isAnswered && message.replyEnd > message.replyStart) this.#replies.push(replyOf(message));
  }

  #noteReceipt(): void {
    this.#hasReceived = true;
    this.#consumer.delivery.wake();
  }

  /** Returns whether the sender gets an empty answer. */
  #applyVerb(message: Inbound): boolean {
    const body = bodyTextOf(message);
    if (body === "+OK") return this.#acknowledge(true);
    if (body.startsWith("+NXT")) {
      this.#acknowledge(true);
      this.#consumer.pull(replyOf(message), body.slice("+NXT".length));
      return false;
    }
    if (body.startsWith("+TERM")) {
      if (!this.#acknowledge(false)) return false;
      this.#adviseTerminated(this.#subject, body.slice("+TERM".length).trim());
    } else if (body.startsWith("-NAK")) this.#nak(body.slice("-NAK".length).trim());
    else if (body === "+WPI") this.#restartWait(this.#consumer.stream.host.now());
    return true;
  }

  /** HOT PATH. Returns false for a message that was never delivered. */
  #acknowledge(isSampled: boolean): boolean {
    const consumer = this.#consumer;
    const { sequence, consumerSequence } = this.#subject;
    if (sequence >= consumer.cursor.next) {
      this.#warnIfPastEnd(sequence);
      return false;
    }
    if (consumer.config.ack_policy === "all") {
      this.acknowledgeAll(sequence, consumerSequence);
      return true;
    }
    if (this.#samplePercent > 0 && isSampled) this.#sample();
    this.#acknowledgeOne(sequence);
    this.#hasAcknowledged = true;
    return true;
  }

  #acknowledgeOne(sequence: number): void {
    const { state, stream } = this.#consumer;
    const slot = state.pending.find(sequence);
    if (slot !== NO_SLOT) state.settle(slot);
    else if (!state.forgetExhausted(sequence)) return;
    stream.acked(sequence);
  }

  #nak(argument: string): void {
    const consumer = this.#consumer;
    const { state } = consumer;
    const { sequence, consumerSequence, deliveries } = this.#subject;
    const slot = state.pending.find(sequence);
    if (slot === NO_SLOT) return;
    if (consumerSequence <= state.floorConsumer || consumerSequence > state.deliveredConsumer)
      return;
    consumer.advise("MSG_NAKED", "nak", () => ({
      consumer_seq: consumerSequence,
      stream_seq: sequence,
      deliveries,
    }));
    const delay = argument === "" ? null : parseNakDelay(argument, consumer.stream.account.decode);
    if (delay !== null) {
      const wait = consumer.delivery.waitAfter(state.pending.deliveries(slot));
      this.#restartWait(consumer.stream.host.now() - wait + delay);
      return;
    }
    if (argument !== "") {
      consumer.warn(`bad NAK delay value: ${JSON.stringify(argument.slice(0, 64))}`);
    }
    state.pending.setDue(slot, true);
  }

  #restartWait(time: Millis): void {
    const { state, delivery } = this.#consumer;
    const slot = state.pending.find(this.#subject.sequence);
    if (slot === NO_SLOT) return;
    state.restartWait(slot, time);
    delivery.awaitAck(time, state.pending.deliveries(slot));
  }

  #warnIfPastEnd(sequence: number): void {
    const { lastSeq } = this.#consumer.stream.store;
    if (sequence <= lastSeq) return;
    this.#consumer.warn(`ACK sequence ${sequence} past last stream sequence of ${lastSeq}`);
  }

  #adviseTerminated({ sequence, consumerSequence, deliveries }: Delivered, reason: string): void {
    this.#consumer.advise("MSG_TERMINATED", "terminated", () => ({
      consumer_seq: consumerSequence,
      stream_seq: sequence,
      deliveries,
      reason: omitEmpty(reason),
    }));
  }

  #sample(): void {
    const { stream, state, name } = this.#consumer;
    const { host, bus } = stream;
    const { sequence, consumerSequence, deliveries } = this.#subject;
    const slot = state.pending.find(sequence);
    if (slot === NO_SLOT || host.random() * 100 >= this.#samplePercent) return;
    const subject = utf8ToLatin1(`$JS.EVENT.METRIC.CONSUMER.ACK.${stream.name}.${name}`);
    if (!bus.hasInterest(subject)) return;
    const metric = {
      type: "io.nats.jetstream.metric.v1.consumer_ack",
      id: newNuid(host),
      timestamp: rfc3339(host.date()),
      stream: stream.name,
      consumer: name,
      consumer_seq: consumerSequence,
      stream_seq: sequence,
      ack_time: Math.round((host.now() - state.pending.time(slot)) * NANOS_PER_MILLI),
      deliveries,
      domain: omitEmpty(stream.options.domain),
    };
    send(bus, subject, writeJson(metric));
  }
}

type Delivered = Pick<AckSubject, "sequence" | "consumerSequence" | "deliveries">;

/** HOT PATH. Whether the body is empty or `+ACK`. */
function isPlainAck({ bytes, payloadStart, headerLength, size }: Inbound): boolean {
  if (size === headerLength) return true;
  if (size !== headerLength + 4) return false;
  const at = payloadStart + headerLength;
  return bytes[at] === 43 && bytes[at + 1] === 65 && bytes[at + 2] === 67 && bytes[at + 3] === 75;
}

/** A Go duration or `{"delay": nanoseconds}`; null if it is neither. */
function parseNakDelay(argument: string, decode: Decode): Millis | null {
  if (!argument.startsWith("{")) {
    const delay = parseDuration(argument);
    return typeof delay === "number" ? delay : null;
  }
  try {
    return decode(argument, NAK_OPTIONS).delay / NANOS_PER_MILLI;
  } catch (cause) {
    if (cause instanceof ApiError) return null;
    throw cause;
  }
}
