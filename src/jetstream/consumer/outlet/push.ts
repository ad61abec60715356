/** The outlet of a push consumer: interest in the deliver subject, heartbeats and flow control. */
import { getHeader, type Latin1, type Millis, utf8ToLatin1 } from "../../../core/index.ts";
import { newNuid } from "../../base/advisories.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import { headerOf } from "../../base/headers.ts";
import type { Closable, Inbound, Outbound, Target } from "../../base/host.ts";
import { subjectOf } from "../../base/messaging.ts";
import { prefixesOf } from "../ack-subject.ts";
import { isInternal } from "../config.ts";
import type { Consumer } from "../consumer.ts";
import { Deadline } from "../deadline.ts";
import {
  BYTES_PER_CHECK,
  LAST_CONSUMER,
  LAST_STREAM,
  type Outlet,
  sendStatus,
  type StopReason,
} from "./outlet.ts";

const INITIAL_WINDOW = 2 * 1024 * 1024;
const MAX_WINDOW = 32 * 1024 * 1024;
/** The wait after a delivery that reached nobody in spite of interest, as under a deny rule. */
const UNDELIVERED_RETRY_DELAY: Millis = 250;
/** Under the ack policy `flow_control`, a message waits at most this long for a request. */
const MAX_REQUEST_DELAY: Millis = 1000;

export class PushOutlet implements Outlet {
  /** Whether the deliver subject has interest. */
  isBound = false;
  readonly #consumer: Consumer;
  /** Null without `idle_heartbeat`. */
  readonly #heartbeat: Deadline | null;
  readonly #interval: Millis;
  readonly #subscriptions: Closable[] = [];
  readonly #flowPrefix: Latin1 = "";
  /** The receiver is a mirror or source, and the stream keeps what that has not stored. */
  readonly #isFetchedAgain: boolean;
  #target: Target;
  #watcher: Closable;
  #isCongested = false;
  #uncheckedBytes = BYTES_PER_CHECK;
  #lastSent: Millis = 0;

  /** Infinite without flow control. */
  #window = Number.POSITIVE_INFINITY;
  /** Bytes that the receiver has not confirmed yet. */
  #inFlight = 0;
  /** The reply subject of the open flow-control request, and the bytes that its answer confirms. */
  #request: Latin1 = "";
  #requestedBytes = 0;
  #requestedAt: Millis = -Infinity;

  constructor(consumer: Consumer) {
    const { config, stream, name } = consumer;
    this.#consumer = consumer;
    this.#isFetchedAgain =
      config.ack_policy === "flow_control" ||
      (isInternal(config) && stream.config.retention === "limits");
    this.#interval = config.idle_heartbeat / NANOS_PER_MILLI;
    this.#heartbeat = this.#interval > 0 ? new Deadline(stream.host, () => this.#beat()) : null;
    this.#target = this.#makeTarget();
    this.#watcher = this.#watch();
    if (!config.flow_control) return;
    const { v1, v2, used } = prefixesOf("FC", stream, name);
    this.#flowPrefix = used;
    this.#window = INITIAL_WINDOW;
    this.#subscriptions = [v1, v2].map((prefix) =>
      stream.bus.subscribe(`${prefix}*` as Latin1, (message) => this.#answered(message)),
    );
  }

  /** Follows a change of `deliver_subject` or `deliver_group`. */
  retarget(): void {
    this.#watcher.close();
    this.#target = this.#makeTarget();
    this.#isCongested = false;
    this.#watcher = this.#watch();
    this.resetFlowControl();
  }

  /** Forgets the open request and the bytes in flight, which a new receiver has never seen. */
  resetFlowControl(): void {
    this.#request = "";
    this.#inFlight = this.#requestedBytes = 0;
  }

  /** HOT PATH. */
  isReady(): boolean {
    if (!this.isBound || this.#isCongested || this.#inFlight > this.#window) return false;
    return this.#uncheckedBytes < BYTES_PER_CHECK || this.#checkCongestion();
  }

  /** HOT PATH. */
  send(message: Outbound, size: number, now: Millis): boolean {
    message.isExpendable = this.#isFetchedAgain;
    const isDelivered = this.#target.deliver(message);
    message.isExpendable = false;
    if (!isDelivered) {
      this.#consumer.delivery.wakeAt(now + UNDELIVERED_RETRY_DELAY);
      return false;
    }
    this.#lastSent = now;
    this.#uncheckedBytes += size;
    if (this.#flowPrefix === "") return true;
    this.#inFlight += size;
    if (this.#inFlight * 2 > this.#window) this.#requestFlowControl();
    return true;
  }

  stopped(reason: StopReason): void {
    const acksByFlow = this.#consumer.config.ack_policy === "flow_control";
    if (reason === "acks" && acksByFlow && this.#inFlight > 0) this.#requestFlowControl();
    else this.#scheduleRequest();
  }

  isInUse(): boolean {
    return this.isBound;
  }

  close(): void {
    this.#watcher.close();
    this.#heartbeat?.clear();
    for (const subscription of this.#subscriptions) subscription.close();
  }

  #makeTarget(): Target {
    const { config, stream } = this.#consumer;
    const subject = utf8ToLatin1(config.deliver_subject);
    return stream.bus.target(subject, utf8ToLatin1(config.deliver_group));
  }

  #watch(): Closable {
    this.#setBound(this.#target.hasInterest());
    return this.#target.watchInterest((isBound) => {
      this.#setBound(isBound);
      if (isBound) this.#consumer.delivery.wake();
    });
  }

  #setBound(isBound: boolean): void {
    const now = this.#consumer.stream.host.now();
    this.isBound = isBound;
    this.#lastSent = now;
    this.#consumer.markUsed(now);
    if (isBound) this.#heartbeat?.noLaterThan(now + this.#interval);
    else this.#heartbeat?.clear();
  }

  #checkCongestion(): boolean {
    const target = this.#target;
    if (!target.isCongested()) {
      this.#uncheckedBytes = 0;
      return true;
    }
    this.#isCongested = true;
    target.whenDrained(() => {
      if (target !== this.#target) return;
      this.#isCongested = false;
      this.#consumer.delivery.wake();
    });
    return false;
  }

  #beat(): void {
    const consumer = this.#consumer;
    const { pending } = consumer.state;
    const now = consumer.stream.host.now();
    const isIdle = now >= this.#lastSent + this.#interval;
    if (isIdle) {
      const stalled = this.#request === "" ? [] : [`Nats-Consumer-Stalled: ${this.#request}`];
      consumer.sendHeartbeat(this.#target, stalled);
      this.#lastSent = now;
    }
    if (consumer.config.ack_policy === "flow_control" && pending.size > 0) {
      // A steady trickle causes no heartbeat, but a work queue must drain under it too.
      const isOverdue = now >= pending.time(pending.first) + MAX_REQUEST_DELAY;
      if (isIdle || isOverdue) this.#requestFlowControl();
    }
    this.#heartbeat?.noLaterThan(this.#lastSent + this.#interval);
    this.#scheduleRequest();
  }

  /** The end of a burst is acknowledged without waiting for a long heartbeat interval. */
  #scheduleRequest(): void {
    const { config, state } = this.#consumer;
    const { pending } = state;
    if (this.#interval <= MAX_REQUEST_DELAY || config.ack_policy !== "flow_control") return;
    if (!this.isBound || this.#request !== "" || pending.size === 0) return;
    const oldest = Math.max(pending.time(pending.first), this.#requestedAt);
    this.#heartbeat?.noLaterThan(oldest + MAX_REQUEST_DELAY);
  }

  #requestFlowControl(): void {
    if (this.#request !== "") return;
    this.#request = (this.#flowPrefix + newNuid(this.#consumer.stream.host, 4)) as Latin1;
    this.#requestedBytes = this.#inFlight;
    this.#requestedAt = this.#consumer.stream.host.now();
    sendStatus(this.#target, "100 FlowControl Request", [], this.#request);
  }

  #answered(message: Inbound): void {
    if (subjectOf(message) !== this.#request) return;
    const { config, acks, delivery } = this.#consumer;
    this.#request = "";
    this.#window = Math.min(this.#window * 2, MAX_WINDOW);
    this.#inFlight -= this.#requestedBytes;
    if (config.ack_policy === "flow_control") {
      const header = headerOf(message);
      acks.acknowledgeAll(sequenceIn(header, LAST_STREAM), sequenceIn(header, LAST_CONSUMER));
    }
    // Large messages may have filled the next window already, and no delivery would ask again.
    if (this.#inFlight > this.#window) this.#requestFlowControl();
    delivery.wake();
  }
}

function sequenceIn(header: Latin1, name: string): number {
  const value = getHeader(header, name) ?? "";
  return /^\d{1,16}$/.test(value) ? Number(value) : 0;
}
