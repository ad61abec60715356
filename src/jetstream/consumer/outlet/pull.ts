/** The outlet of a pull consumer: its waiting requests, which are served round robin. */
import { effort, type Latin1, type Millis } from "../../../core/index.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import type { Outbound, Target } from "../../base/host.ts";
import type { Consumer } from "../consumer.ts";
import { Deadline } from "../deadline.ts";
import { BYTES_PER_CHECK, type Outlet, sendStatus, type StopReason } from "./outlet.ts";
import { Pin } from "./pin.ts";
import { type PullRequest, readPullRequest } from "./pull-request.ts";

/** Over a leaf link, the subscription to a request's inbox may arrive this much later. */
const INTEREST_GRACE: Millis = 2000;
const INTEREST_RETRY_DELAY: Millis = 20;
/** A full queue is searched for abandoned requests at most this often. */
const MIN_SWEEP_INTERVAL: Millis = 1000;
/** Longer bodies are parsed every time instead of being kept. */
const MAX_CACHED_BODY = 512;

/** The memory of a waiting request. */
const memoryFor = ({ subject }: Target): number => 768 + 2 * subject.length;

class Waiter {
  readonly request: PullRequest;
  readonly target: Target;
  readonly receivedAt: Millis;
  /** Infinite without an expiry. The same holds for the heartbeat. */
  readonly expiresAt: Millis;
  readonly heartbeatInterval: Millis;
  lastSentAt: Millis;
  messagesLeft: number;
  /** 0 without `max_bytes`. */
  bytesLeft: number;
  pinId: string;
  uncheckedBytes = BYTES_PER_CHECK;
  isCongested = false;

  constructor(request: PullRequest, target: Target, now: Millis) {
    const { expires, idle_heartbeat: heartbeat } = request;
    this.request = request;
    this.target = target;
    this.receivedAt = this.lastSentAt = now;
    this.expiresAt = expires === 0 ? Infinity : now + expires / NANOS_PER_MILLI;
    this.heartbeatInterval = heartbeat > 0 ? heartbeat / NANOS_PER_MILLI : Infinity;
    this.messagesLeft = request.batch;
    this.bytesLeft = request.max_bytes;
    this.pinId = request.id;
  }

  get isImported(): boolean {
    return this.target.subject.startsWith("_R_.");
  }

  get nextDeadline(): Millis {
    return Math.min(this.expiresAt, this.lastSentAt + this.heartbeatInterval);
  }

  /** Ends the request with a status that says how much of it was left. */
  end(status: string): void {
    sendStatus(this.target, status, [
      `Nats-Pending-Messages: ${this.messagesLeft}`,
      `Nats-Pending-Bytes: ${this.bytesLeft}`,
    ]);
  }
}

/** What became of a request that was offered a message. */
type Offer = "delivered" | "skipped" | "ended";

export class PullOutlet implements Outlet {
  readonly pin: Pin;
  readonly #consumer: Consumer;
  readonly #deadline: Deadline;
  /** In the order of service. */
  #waiters: Waiter[] = [];
  #mayHaveNoWait = false;
  #lastSweep = Number.NEGATIVE_INFINITY;
  // Clients repeat the same request with the same inbox.
  #lastBody: string | null = null;
  #lastRequest: PullRequest | string = "";
  #lastTarget: Target | null = null;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
    this.pin = new Pin(consumer);
    this.#deadline = new Deadline(consumer.stream.host, () => this.#sweep());
  }

  configure(): void {
    this.#lastBody = null;
    if (this.#consumer.config.priority_policy !== "pinned_client") this.pin.clear();
  }

  /** The number of requests whose requester is still there. */
  countWaiting(): number {
    this.#sweep();
    return this.#waiters.length;
  }

  receive(reply: Latin1, body: string): void {
    const { config, stream, delivery } = this.#consumer;
    const last = this.#lastTarget;
    const target = last !== null && last.subject === reply ? last : stream.bus.target(reply);
    this.#lastTarget = target;
    if (body !== this.#lastBody) {
      this.#lastRequest = readPullRequest(body, config, stream.account.decode);
      this.#lastBody = body.length <= MAX_CACHED_BODY ? body : null;
    }
    const request = this.#lastRequest;
    if (typeof request === "string") {
      sendStatus(target, request);
      return;
    }
    const now = stream.host.now();
    this.#consumer.markUsed(now);
    const refusal =
      this.#checkPin(request) ?? this.#checkNoWait(request) ?? this.#checkServerLimits(target);
    if (refusal !== null) sendStatus(target, refusal);
    else if (this.#hasRoom(now)) {
      const waiter = new Waiter(request, target, now);
      stream.memory.pulls.charge(memoryFor(target));
      this.#enqueue(waiter);
      this.#mayHaveNoWait ||= request.no_wait;
      this.#deadline.noLaterThan(waiter.nextDeadline);
      delivery.wake();
    } else if (request.idle_heartbeat <= 0) sendStatus(target, "409 Exceeded MaxWaiting");
  }

  isReady(): boolean {
    return this.#waiters.length > 0;
  }

  /** HOT PATH. */
  send(message: Outbound, size: number, now: Millis): boolean {
    const waiters = this.#waiters;
    for (let index = 0; index < waiters.length;) {
      const waiter = waiters[index] as Waiter;
      const offer = this.#offer(waiter, message, size, now);
      if (offer === "skipped") {
        index++;
        effort.steps++;
        continue;
      }
      const goesOn = offer === "delivered" && waiter.messagesLeft > 0;
      if (goesOn && index === waiters.length - 1) return true;
      if (index === 0) waiters.shift();
      else waiters.splice(index, 1);
      if (goesOn) this.#enqueue(waiter);
      else this.#release(waiter);
      if (offer === "delivered") return true;
    }
    return false;
  }

  /** At the end of the stream, `no_wait` requests end. With `expires` they first need a message. */
  stopped(reason: StopReason): void {
    if (reason !== "end" || !this.#mayHaveNoWait) return;
    this.#retain(({ request, messagesLeft, isCongested, target }) => {
      const isOver = request.no_wait && (request.expires === 0 || messagesLeft < request.batch);
      if (isOver && !isCongested) sendStatus(target, "404 No Messages");
      return !isOver || isCongested;
    });
    this.#mayHaveNoWait = this.#waiters.some(({ request }) => request.no_wait);
  }

  isInUse(): boolean {
    return this.countWaiting() > 0;
  }

  close(isDeleted: boolean): void {
    for (const waiter of this.#waiters) {
      if (isDeleted) sendStatus(waiter.target, "409 Consumer Deleted");
      else waiter.end("409 Server Shutdown");
    }
    this.#retain(() => false);
    this.#deadline.clear();
    this.pin.clear();
  }

  #checkPin({ id }: PullRequest): string | null {
    if (id === "" || this.pin.id === "") return null;
    if (id !== this.pin.id) return "423 Nats-Pin-Id mismatch";
    this.pin.renew();
    return null;
  }

  #checkNoWait({ no_wait, expires }: PullRequest): string | null {
    if (!no_wait) return null;
    const { cursor, state } = this.#consumer;
    if (!cursor.count()) return null;
    const available = cursor.numPending() + state.pending.dueCount;
    if (available === 0) return expires === 0 ? "404 No Messages" : null;
    this.#sweep();
    const wanted = this.#waiters.reduce((sum, { messagesLeft }) => sum + messagesLeft, 0);
    return available < wanted ? "408 Requests Pending" : null;
  }

  #checkServerLimits(target: Target): string | null {
    const { options, bus, memory, host } = this.#consumer.stream;
    const limit = options.bounds.waitingPulls;
    if (this.#waiters.length < limit && memory.pulls.fits(memoryFor(target))) return null;
    if (host.now() - this.#lastSweep > MIN_SWEEP_INTERVAL) this.#sweep();
    // A consumer's first request is part of its own size, so a flood elsewhere cannot starve it.
    if (this.#waiters.length > 0 && !memory.pulls.admits(memoryFor(target)))
      return "409 Exceeded MaxWaiting of max_feature_memory";
    if (this.#waiters.length < limit) return null;
    bus.reportLimit("waiting_pulls");
    return "409 Exceeded MaxWaiting of bounds.waiting_pulls";
  }

  #retain(isKept: (waiter: Waiter) => boolean): void {
    effort.steps += 8 * this.#waiters.length;
    this.#waiters = this.#waiters.filter((waiter) => {
      if (isKept(waiter)) return true;
      this.#release(waiter);
      return false;
    });
  }

  #release({ target }: Waiter): void {
    this.#consumer.stream.memory.pulls.release(memoryFor(target));
  }

  #hasRoom(now: Millis): boolean {
    const { max_waiting: limit } = this.#consumer.config;
    if (this.#waiters.length >= limit && now - this.#lastSweep > MIN_SWEEP_INTERVAL) this.#sweep();
    return this.#waiters.length < limit;
  }

  /** Appends a request; under the policy `prioritized`, behind those of its priority. */
  #enqueue(waiter: Waiter): void {
    const waiters = this.#waiters;
    if (this.#consumer.config.priority_policy !== "prioritized") {
      waiters.push(waiter);
      return;
    }
    const { priority } = waiter.request;
    const before = waiters.findLastIndex(({ request }) => request.priority <= priority);
    waiters.splice(before + 1, 0, waiter);
  }

  /** HOT PATH. */
  #offer(waiter: Waiter, message: Outbound, size: number, now: Millis): Offer {
    if (now >= waiter.expiresAt) return this.#end(waiter, "408 Request Timeout");
    const policy = this.#consumer.config.priority_policy;
    const isPinning = policy === "pinned_client";
    if (isPinning && waiter.pinId !== this.pin.id) {
      return waiter.pinId === "" ? "skipped" : this.#end(waiter, "423 Nats-Wrong-Pin-Id");
    }
    if (policy === "overflow" && !this.#isOverflowing(waiter.request)) return "skipped";
    if (waiter.bytesLeft > 0 && size > waiter.bytesLeft) {
      return this.#end(waiter, "409 Message Size Exceeds MaxBytes");
    }
    if (waiter.uncheckedBytes >= BYTES_PER_CHECK && this.#isCongested(waiter)) return "skipped";
    if (isPinning ? !this.#deliverPinned(waiter, message) : !waiter.target.deliver(message)) {
      return this.#undelivered(waiter, now);
    }
    waiter.uncheckedBytes += size;
    waiter.lastSentAt = now;
    waiter.messagesLeft--;
    if (waiter.bytesLeft > 0) {
      waiter.bytesLeft -= size;
      if (waiter.bytesLeft === 0) waiter.messagesLeft = 0;
      else if (waiter.messagesLeft <= 0) waiter.end("409 Batch Completed");
    }
    return "delivered";
  }

  #end(waiter: Waiter, status: string): Offer {
    waiter.end(status);
    return "ended";
  }

  #isOverflowing({
    min_pending: minPending,
    min_ack_pending: minAckPending,
  }: PullRequest): boolean {
    const { cursor, state } = this.#consumer;
    if (minPending > 0 && cursor.numPending() + state.pending.dueCount >= minPending) return true;
    return minAckPending > 0 ? state.pending.size >= minAckPending : minPending <= 0;
  }

  /** The first request that names a group and whose requester is still there gets the pin. */
  #deliverPinned(waiter: Waiter, message: Outbound): boolean {
    const { pin } = this;
    const { request, target } = waiter;
    if (pin.id === "" && request.group !== "") {
      if (!this.#hasInterest(waiter)) return false;
      pin.assign(request.group);
      waiter.pinId = pin.id;
    }
    const { header, headerStart, headerEnd } = message;
    pin.mark(message);
    const isDelivered = target.deliver(message);
    message.setHeader(header, headerStart, headerEnd);
    return isDelivered;
  }

  #isCongested(waiter: Waiter): boolean {
    if (waiter.isCongested) return true;
    if (!waiter.target.isCongested()) {
      waiter.uncheckedBytes = 0;
      return false;
    }
    waiter.isCongested = true;
    waiter.target.whenDrained(() => {
      waiter.isCongested = false;
      this.#consumer.delivery.wake();
    });
    return true;
  }

  #undelivered(waiter: Waiter, now: Millis): Offer {
    if (this.#mayGainInterest(waiter, now)) {
      this.#consumer.delivery.wakeAt(now + INTEREST_RETRY_DELAY);
      return "skipped";
    }
    // The status also releases the response mapping of a request that came through an import.
    return waiter.isImported ? this.#end(waiter, "408 Interest Expired") : "ended";
  }

  #hasInterest({ target }: Waiter): boolean {
    return this.#consumer.stream.bus.hasInterest(target.subject);
  }

  #mayGainInterest(waiter: Waiter, now: Millis): boolean {
    return now - waiter.receivedAt < INTEREST_GRACE && this.#consumer.stream.bus.hasLeafLinks();
  }

  /** A partly served `no_wait` request that `max_ack_pending` holds up ends at its heartbeat. */
  #isHeldByAcks({ request, messagesLeft }: Waiter): boolean {
    const { config, state } = this.#consumer;
    const isFull = config.max_ack_pending > 0 && state.pending.size >= config.max_ack_pending;
    return isFull && request.no_wait && messagesLeft < request.batch;
  }

  /** Ends expired requests, drops abandoned ones, and sends the heartbeats that are due. */
  #sweep(): void {
    if (this.#waiters.length === 0) return;
    const consumer = this.#consumer;
    const now = consumer.stream.host.now();
    this.#lastSweep = now;
    this.#retain((waiter) => {
      if (now >= waiter.expiresAt) {
        waiter.end("408 Request Timeout");
        consumer.markUsed(now);
        return false;
      }
      if (!this.#hasInterest(waiter) && !this.#mayGainInterest(waiter, now)) return false;
      if (now >= waiter.nextDeadline) {
        if (this.#isHeldByAcks(waiter)) {
          sendStatus(waiter.target, "404 No Messages");
          return false;
        }
        consumer.sendHeartbeat(waiter.target, []);
        waiter.lastSentAt = now;
      }
      this.#deadline.noLaterThan(waiter.nextDeadline);
      return true;
    });
  }
}
