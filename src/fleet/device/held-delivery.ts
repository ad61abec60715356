/**
 * Acknowledges a stored delivery, or postpones it while the queue is full. If the acknowledgement of a
 * postponed one is lost, the consumer waits out the whole delay. So the device asks for it again,
 * until another delivery shows that the consumer has gone on.
 */
import type { Millis } from "../../core/index.ts";
import { ACK_WAIT, FULL_DELAY } from "../contract/names.ts";
import type { HubLink } from "./hub-link.ts";
import type { CommandQueue } from "./queue.ts";

const ASK_INTERVAL: Millis = 2 * ACK_WAIT;

export class HeldDelivery {
  readonly #queue: CommandQueue;
  /** When the consumer repeats the delivery by itself. */
  #until: Millis;
  #askAt: Millis = 0;

  constructor(queue: CommandQueue, now: Millis) {
    this.#queue = queue;
    this.#until = now + FULL_DELAY;
  }

  /** Runs before each flush. */
  answer(hub: HubLink, now: Millis): void {
    const ack = hub.unacknowledged?.acks.at(-1);
    if (ack === undefined) return;
    const { state, isFull } = this.#queue;
    this.#hold(isFull || ack === state.held_ack ? ack : "");
    [this.#until, this.#askAt] = [now + FULL_DELAY, now + hub.answerTime];
    if (isFull) hub.postpone();
    else hub.acknowledge();
  }

  /** `hasAsked`: the new link has already asked for a postponed delivery. */
  linkUp(hub: HubLink, now: Millis, hasAsked: boolean): void {
    this.#askAt = 0;
    if (!hasAsked) this.check(hub, now);
    this.#askAt = now + ACK_WAIT;
  }

  /** Call it every few seconds. A consumer ignores the request if it has the acknowledgement. */
  check(hub: HubLink, now: Millis): void {
    const ack = this.#queue.state.held_ack;
    if (ack === "" || now < this.#askAt || !hub.awaitsDelivery) return;
    if (now > this.#until) return this.#hold("");
    this.#askAt = now + ASK_INTERVAL;
    hub.resume({ acks: [ack], until: this.#until });
  }

  #hold(ack: string): void {
    if (ack === this.#queue.state.held_ack) return;
    this.#queue.state.held_ack = ack;
    this.#queue.save();
  }
}
