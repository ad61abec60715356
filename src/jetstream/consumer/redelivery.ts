/** Queues messages for redelivery when their ack wait or backoff ends, up to `max_deliver`. */
import type { Millis } from "../../core/index.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import type { Consumer } from "./consumer.ts";
import { Deadline } from "./deadline.ts";
import { NO_SLOT } from "./state/pending-table.ts";

/** A scan visits every pending message, so scans are spaced by this much time per message. */
const SCAN_SPACING_PER_MESSAGE: Millis = 1 / 5000;

export class Redelivery {
  readonly #consumer: Consumer;
  /** Made for the first delivery. */
  #deadline: Deadline | null = null;
  /** The wait after the first delivery, the second and so on. The last one repeats. */
  #waits: readonly Millis[] = [];
  #nextScan: Millis = 0;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  configure(): void {
    const { config, state, stream } = this.#consumer;
    const waits = config.backoff.length > 0 ? config.backoff : [config.ack_wait];
    // Without an ack wait, as under the ack policy `flow_control`, nothing is redelivered.
    this.#waits = waits.map((wait) =>
      config.ack_wait === 0 ? Number.POSITIVE_INFINITY : wait / NANOS_PER_MILLI,
    );
    if (state.pending.size > 0) this.#scanBy(stream.host.now());
  }

  close(): void {
    this.#deadline?.clear();
  }

  /** HOT PATH. The ack wait of a message with so many deliveries begins at `time`. */
  expect(time: Millis, deliveries: number): void {
    this.#scanBy(Math.max(time + this.#waitAfter(deliveries), this.#nextScan));
  }

  /** The slot of the next message to redeliver, or `NO_SLOT`. */
  next(): number {
    const { pending } = this.#consumer.state;
    for (;;) {
      const slot = pending.firstDue();
      if (slot === NO_SLOT || !this.#isSpent(slot)) return slot;
      this.#giveUp(slot);
    }
  }

  /** Queues every pending message, as after a change of the deliver subject. */
  expireAll(): void {
    const { pending } = this.#consumer.state;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      pending.setDue(slot, true);
    }
  }

  /** When the last ack wait ends; minus infinity without one. */
  lastDeadline(): Millis {
    const { pending } = this.#consumer.state;
    let last = Number.NEGATIVE_INFINITY;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      last = Math.max(last, pending.time(slot) + this.#waitAfter(pending.deliveries(slot)));
    }
    return last;
  }

  #scanBy(time: Millis): void {
    this.#deadline ??= new Deadline(this.#consumer.stream.host, this.#scan.bind(this));
    this.#deadline.noLaterThan(time);
  }

  #waitAfter(deliveries: number): Millis {
    return this.#waits[Math.min(deliveries, this.#waits.length) - 1] as Millis;
  }

  #scan(): void {
    const { state, stream, delivery } = this.#consumer;
    const { pending } = state;
    const now = stream.host.now();
    let earliest = Number.POSITIVE_INFINITY;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      if (pending.isDue(slot)) continue;
      const deadline = pending.time(slot) + this.#waitAfter(pending.deliveries(slot));
      if (deadline > now) earliest = Math.min(earliest, deadline);
      else if (this.#isSpent(slot)) this.#giveUp(slot);
      else pending.setDue(slot, true);
    }
    pending.trim();
    this.#nextScan = now + pending.size * SCAN_SPACING_PER_MESSAGE;
    this.#scanBy(Math.max(earliest, this.#nextScan));
    delivery.wake();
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
}
