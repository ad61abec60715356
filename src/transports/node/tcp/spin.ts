/**
 * HOT PATH (the latency rows). Looks again for a moment before the thread sleeps.
 *
 * Waking a thread whose core went idle can cost more than a whole round trip through this server: 137 us against
 * 45 for a relay of two hops on a virtual machine. So after input the event loop goes on polling for `SPIN_MS`
 * instead of waiting in the kernel, and what a peer on the same machine answers at once finds us awake, as Go's
 * scheduler does for nats-server. Where the next input mostly comes later than that, polling would only take
 * the core from others: it stops, but for a try now and then.
 */
import { availableParallelism } from "node:os";
import { performanceNow, setImmediate } from "../../timers.ts";

/** More than three hops on one machine take, which is what a server waits for across a leaf (bench, 2026-11). */
export const SPIN_MS = 0.1;
/** Input that comes after a longer pause is sparse: a device that sends now and then must not pay for polling. */
export const SPARSE_MS = 2;
const MAX_CONFIDENCE = 16;
/** Below this confidence only one input in `PROBE_EVERY` is followed by polling. */
const CONFIDENT = 8;
/** Finding input while polling adds 1, finding none takes this. */
const DISAPPOINTED = 4;
const PROBE_EVERY = 256;

export class Spinner {
  readonly #now: () => number;
  readonly #soon: (turn: () => void) => void;
  readonly #turn: () => void;
  #until = 0;
  #lastInput = -SPARSE_MS;
  #polling = false;
  #confidence = MAX_CONFIDENCE;
  #skipped = 0;

  /** `now` in milliseconds; `soon` runs a turn after the event loop has polled once more. */
  constructor(now: () => number, soon: (turn: () => void) => void) {
    this.#now = now;
    this.#soon = soon;
    this.#turn = (): void => this.#poll();
  }

  /** Input came: the next may follow soon. */
  input(): void {
    const now = this.#now();
    const isSparse = now - this.#lastInput > SPARSE_MS;
    this.#lastInput = now;
    if (this.#polling) {
      if (this.#confidence < MAX_CONFIDENCE) this.#confidence++;
    } else {
      if (isSparse) return;
      if (this.#confidence < CONFIDENT && ++this.#skipped < PROBE_EVERY) return;
      this.#skipped = 0;
      this.#polling = true;
      this.#soon(this.#turn);
    }
    this.#until = now + SPIN_MS;
  }

  #poll(): void {
    if (this.#now() < this.#until) {
      this.#soon(this.#turn);
      return;
    }
    this.#polling = false;
    this.#confidence = Math.max(0, this.#confidence - DISAPPOINTED);
  }
}

const spinner = new Spinner(() => performanceNow(), setImmediate);
/** With one core, polling would keep the peer from answering. */
const enabled = availableParallelism() > 1;

/** Input came on some socket of this thread. */
export function stayAwake(): void {
  if (enabled) spinner.input();
}
