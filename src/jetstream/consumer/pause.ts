/** Holds back a consumer's deliveries until its `pause_until`. */
import type { Millis } from "../../core/index.ts";
import type { Timer } from "../base/host.ts";
import { ZERO_TIME } from "../base/time.ts";
import { pauseEnd } from "./config.ts";
import type { Consumer } from "./consumer.ts";

export class Pause {
  readonly #consumer: Consumer;
  #timer: Timer | null = null;
  /** Milliseconds since 1970; 0 without a pause. */
  #end = 0;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  /** Returns whether the consumer is paused. */
  configure(): boolean {
    this.#end = pauseEnd(this.#consumer.config);
    const remaining = this.remaining();
    if (remaining > 0) {
      this.#timer ??= this.#consumer.stream.host.timer(() => this.#ended());
      this.#timer.set(Math.ceil(remaining));
    } else this.#timer?.clear();
    return remaining > 0;
  }

  /** The pause may now end at another time, or apply again. */
  clockSet(): void {
    if (this.#timer?.isSet === true) this.#ended();
    else this.configure();
  }

  isPaused(): boolean {
    return this.remaining() > 0;
  }

  remaining(): Millis {
    return this.#end === 0 ? 0 : Math.max(0, this.#end - this.#consumer.stream.host.date());
  }

  announce(): void {
    this.#consumer.advise("PAUSE", "consumer_pause", () => ({
      paused: this.isPaused(),
      pause_until: this.#consumer.config.pause_until ?? ZERO_TIME,
    }));
  }

  close(): void {
    this.#timer?.clear();
  }

  #ended(): void {
    // The wall clock may lag behind the timer's clock.
    if (this.configure()) return;
    this.announce();
    this.#consumer.delivery.wake();
  }
}
