/**
 * Orders a hub's work when many leaf nodes connect at once. A login is cheap until its TLS handshake,
 * so connections wait here before that step, where those that their peer abandons cost little.
 *
 * Each iteration of the event loop reads the input of all begun logins, starts a few handshakes, and
 * accepts one connection. The others stay in the kernel's queue, whose overflow costs the hub nothing.
 * There is no limit on concurrency, so a slow or silent peer delays no other. There is a rate only
 * while the devices that have logged in already wait for a front's cluster.
 */
import type { Millis } from "../../core/index.ts";
import { Timer } from "../../runtime/timer.ts";

const STARTS_PER_TURN = 4;
/** 5,000 devices then log in before they give up their first attempts, after five minutes. */
const SLOWED_TURN: Millis = 200;

export class HandshakeQueue {
  isSlowed: () => boolean = () => false;
  /** The turn before which each was added, oldest first. */
  readonly #waiting = new Map<() => void, number>();
  readonly #timer = new Timer(() => this.#startSome());
  #turn = 0;

  /** Calls `start` in its turn. Returns the function that withdraws it. */
  add(start: () => void): () => void {
    this.#waiting.set(start, this.#turn);
    if (!this.#timer.isSet) this.#setTimer();
    return () => void this.#waiting.delete(start);
  }

  #startSome(): void {
    let left = STARTS_PER_TURN;
    for (const [start, turn] of this.#waiting) {
      // The end of a stream is read one iteration after its last bytes, so a new entry waits for that.
      if (turn === this.#turn || left-- === 0) break;
      this.#waiting.delete(start);
      start();
    }
    this.#turn++;
    if (this.#waiting.size > 0) this.#setTimer();
  }

  #setTimer(): void {
    if (this.isSlowed()) this.#timer.after(SLOWED_TURN);
    else this.#timer.soon();
  }
}
