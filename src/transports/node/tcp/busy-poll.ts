/**
 * Polls briefly after input, before the thread sleeps. HOT PATH (the latency rows).
 *
 * Waking a thread on an idle core can cost more than a whole round trip through the server: a
 * two-hop relay on a virtual machine took 137 us without polling and 45 us with it. So after input,
 * the event loop keeps polling for `SPIN_MS` and catches a quick reply from a local peer, as Go's
 * scheduler does for nats-server. If input usually arrives later than that, polling only wastes the
 * core, so it stops except for an occasional probe.
 */
import { availableParallelism } from "node:os";
import { performanceNow, setImmediate } from "../../timers.ts";

/** Longer than three hops on one machine, which is the wait for a reply across a leaf link. */
export const SPIN_MS = 0.1;
/** Input after a longer pause starts no polling, so that a mostly idle device pays nothing. */
export const SPARSE_MS = 2;
const MAX_CONFIDENCE = 16;
/** Below this confidence only one input in `PROBE_EVERY` is followed by polling. */
const CONFIDENT = 8;
/** Confidence rises by 1 when polling finds input, and falls by this much when it does not. */
const MISS_PENALTY = 4;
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

  /** Reports input, and starts or extends polling if more is likely to follow. */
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
    this.#confidence = Math.max(0, this.#confidence - MISS_PENALTY);
  }
}

const spinner = new Spinner(() => performanceNow(), setImmediate);
/** With one core, polling would keep the peer from answering. */
const enabled = availableParallelism() > 1;

/** Call this when input arrives on any socket of the thread. */
export function stayAwake(): void {
  if (enabled) spinner.input();
}
