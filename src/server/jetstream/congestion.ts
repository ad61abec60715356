/**
 * Backpressure for deliveries. A consumer stops while a receiver has too much pending output, so a
 * slow reader neither fills the server's memory nor pauses the stream's publishers.
 */
import {
  type FeaturePort,
  KIND_INTERNAL,
  type MatchResult,
  pacedMark,
  type Subscription,
  waitingFor,
} from "../../core/index.ts";
import type { Timer } from "../../jetstream/index.ts";
import type { HandlerScheduler } from "./scheduler.ts";

/** Pending bytes at which a client, or JetStream's own queue, is congested. */
const MAX_PENDING_BYTES = 1024 * 1024;
/** A leaf link is congested below the mark at which the engine pauses publishers. */
const LEAF_SHARE = 0.75;
/** Catches a receiver that a timer closed, which no transport event announces. */
const POLL_INTERVAL = 100;

interface Waiter {
  isCongested(): boolean;
  readonly drained: () => void;
}

export class Congestion {
  readonly #port: FeaturePort;
  readonly #scheduler: HandlerScheduler;
  readonly #maxPending: () => number;
  readonly #timer: Timer;
  #waiters: Waiter[] = [];
  #isDue = false;

  /** `maxPending`: the size at which the engine closes a client as a slow consumer. */
  constructor(port: FeaturePort, scheduler: HandlerScheduler, maxPending: () => number) {
    this.#port = port;
    this.#scheduler = scheduler;
    this.#maxPending = maxPending;
    this.#timer = scheduler.timer(() => this.#check());
  }

  /** HOT PATH. A queue group is congested only if all its members are. */
  isCongested({ singles, fans, servers, queues }: MatchResult): boolean {
    for (const sub of singles) if (this.#isBehind(sub)) return true;
    for (const sub of servers) if (this.#isBehind(sub)) return true;
    for (const fan of fans) for (const sub of fan.subs) if (this.#isBehind(sub)) return true;
    for (const group of queues) if (this.#areAllBehind(group.subs)) return true;
    return false;
  }

  wait(waiter: Waiter): void {
    this.#waiters.push(waiter);
    this.transportMoved();
  }

  /** Pending output may have shrunk. The waiters are checked once per turn of the event loop. */
  transportMoved(): void {
    if (this.#waiters.length === 0 || this.#isDue) return;
    this.#isDue = true;
    this.#timer.set(0);
  }

  #check(): void {
    this.#isDue = false;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      if (waiter.isCongested()) this.#waiters.push(waiter);
      else this.#port.defer(waiter.drained);
    }
    if (this.#waiters.length > 0) this.#timer.set(POLL_INTERVAL);
  }

  #areAllBehind(subs: readonly Subscription[]): boolean {
    for (const sub of subs) if (!this.#isBehind(sub)) return false;
    return true;
  }

  #isBehind(sub: Subscription): boolean {
    // The shadow of a stream import stands for a subscription in another account.
    const { link } = sub.receiver?.target ?? sub;
    if (link.kind === KIND_INTERNAL) return this.#scheduler.inbound.bytes > MAX_PENDING_BYTES;
    const limit =
      link.paced === null
        ? Math.min(MAX_PENDING_BYTES, this.#maxPending() / 4)
        : LEAF_SHARE * pacedMark(link.paced);
    return waitingFor(link) > limit;
  }
}
