/** The timer class of the server layer. It runs on any `Clock`: the system's or the simulator's. */
import type { Millis } from "../core/index.ts";
import { type Clock, systemClock } from "./clock.ts";

export interface TimerOptions {
  /** The system clock by default. */
  readonly clock?: Clock;
  /** The process may exit while this timer is set. */
  readonly unref?: boolean;
}

/** Calls one function at a time that can be moved or cancelled. Each setting replaces the last. */
export class Timer {
  readonly #fire: () => void;
  readonly #clock: Clock;
  readonly #unref: boolean;
  #cancel: (() => void) | null = null;

  constructor(fire: () => void, { clock = systemClock, unref = false }: TimerOptions = {}) {
    this.#fire = fire;
    this.#clock = clock;
    this.#unref = unref;
  }

  get isSet(): boolean {
    return this.#cancel !== null;
  }

  /** Fires once at a time of the clock; null cancels. */
  at(deadline: Millis | null): this {
    this.cancel();
    if (deadline !== null) this.#cancel = this.#clock.at(deadline, this.#once, this.#unref);
    return this;
  }

  after(delay: Millis): this {
    return this.at(this.#clock.now() + delay);
  }

  /** Fires once, right after the input that is already waiting. */
  soon(): this {
    this.cancel();
    this.#cancel = this.#clock.soon(this.#once);
    return this;
  }

  /** Fires repeatedly until it is cancelled or set again. */
  every(interval: Millis): this {
    this.cancel();
    const repeat = (): void => {
      this.#cancel = null;
      this.every(interval);
      this.#fire();
    };
    this.#cancel = this.#clock.at(this.#clock.now() + interval, repeat, this.#unref);
    return this;
  }

  cancel(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  readonly #once = (): void => {
    this.#cancel = null;
    this.#fire();
  };
}
