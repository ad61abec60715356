/**
 * Acknowledges a stored delivery, or postpones it while the queue is full. If the acknowledgement of a
 * postponed one is lost, the consumer waits out the whole delay. So the device asks for it again,
 * until another delivery shows that the consumer has gone on.
 *
 * A hub can also return to a delivery that was postponed earlier. While no delivery arrives, the device
 * asks for each of those:
 * - once after `ASK_INTERVAL`, because a link does not show every change of the consumer's leader;
 * - again whenever the consumer is announced anew, as on a new link;
 * - every `HIDDEN_INTERVAL` while it is not announced, because isolation may hide it.
 */
import type { Millis, Subscription } from "../../core/index.ts";
import { ACK_WAIT, FULL_DELAY } from "../contract/names.ts";
import type { HubLink } from "./hub-link.ts";
import type { CommandQueue } from "./queue.ts";

const ASK_INTERVAL: Millis = 2 * ACK_WAIT;
const HIDDEN_INTERVAL: Millis = 4 * ACK_WAIT;
/** This many requests per check fit through a line of 9.6 kbit/s. */
const EARLIER_PER_CHECK = 32;

export class HeldDelivery {
  readonly #queue: CommandQueue;
  /** When the consumer repeats the delivery by itself. */
  #until: Millis;
  #askAt: Millis = 0;
  #askEarlierAt: Millis = 0;
  /** The consumer's announcement, or null, when the earlier deliveries were last marked as unasked. */
  #consumer: { readonly interest: Subscription | null; readonly at: Millis } | null = null;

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
    this.#askEarlierAt = now + ASK_INTERVAL;
    if (isFull) hub.postpone();
    else hub.acknowledge();
  }

  /** `hasAsked`: the new link has already asked for a postponed delivery. */
  linkUp(hub: HubLink, now: Millis, hasAsked: boolean): void {
    [this.#askAt, this.#consumer] = [0, null];
    if (!hasAsked) this.check(hub, now);
    this.#askAt = now + ACK_WAIT;
  }

  /** Call it every few seconds. A consumer ignores the request if it has the acknowledgement. */
  check(hub: HubLink, now: Millis): void {
    this.#askForEarlier(hub, now);
    const ack = this.#queue.state.held_ack;
    if (ack === "" || now < this.#askAt || !hub.awaitsDelivery) return;
    if (now > this.#until) return this.#hold("");
    this.#askAt = now + ASK_INTERVAL;
    // Requests that are not urgent share the packet of the next one.
    if (this.#askEarlierAt > now + hub.answerTime) this.#askEarlierAt = this.#askAt;
    hub.resume({ acks: [ack], until: this.#until });
  }

  #askForEarlier(hub: HubLink, now: Millis): void {
    const { postponements } = this.#queue;
    const [interest, last] = [hub.consumer, this.#consumer];
    if (interest !== last?.interest || (interest === null && now >= last.at + HIDDEN_INTERVAL)) {
      this.#askEarlierAt = now + hub.answerTime;
      this.#consumer = { interest, at: now };
      postponements.askAgain();
    }
    if (now < this.#askEarlierAt || !hub.awaitsDelivery) return;
    for (const seq of postponements.takeUnasked(EARLIER_PER_CHECK)) hub.shortenDelay(seq);
  }

  #hold(ack: string): void {
    const { state, postponements } = this.#queue;
    if (ack === state.held_ack) return;
    // The subject is `$JS.ACK.stream.consumer.count.seq.…`.
    const seq = Number(state.held_ack.split(".")[5]);
    if (seq > 0) postponements.add(seq, this.#until);
    state.held_ack = ack;
    this.#queue.save();
  }
}
