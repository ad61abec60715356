/**
 * Orders a hub's work when many leaf nodes connect at once. A login is cheap until its TLS handshake,
 * so connections wait here before that step, where those that their peer abandons cost little.
 *
 * - Each iteration of the event loop starts a few handshakes, after the input of all begun logins.
 *   The queue has no rate and no limit on concurrency, so a slow or silent peer delays no other.
 * - Accepting comes first, because a leaf node without an INFO soon opens further connections.
 *   libuv accepts only one connection in an iteration, so those iterations must be short.
 */
import { Timer } from "../../leaf/runtime/timer.ts";

const STARTS_PER_TURN = 4;
/** Handshakes continue during a flood of connections. */
const MAX_SKIPPED_TURNS = 64;

export class HandshakeQueue {
  /** Oldest first. */
  readonly #waiting = new Set<() => void>();
  readonly #timer = new Timer(() => this.#turn());
  #skipsTurn = false;
  #skipped = 0;

  /** A connection was accepted, so the kernel may hold more. */
  accepted(): void {
    this.#skipsTurn = true;
  }

  /** Calls `start` in its turn. Returns the function that withdraws it. */
  add(start: () => void): () => void {
    this.#waiting.add(start);
    if (!this.#timer.isSet) {
      // The end of a stream is read one iteration after its last bytes.
      this.#skipsTurn = true;
      this.#skipped = 0;
      this.#timer.soon();
    }
    return () => void this.#waiting.delete(start);
  }

  #turn(): void {
    if (!this.#skipsTurn || ++this.#skipped > MAX_SKIPPED_TURNS) this.#startSome();
    this.#skipsTurn = false;
    if (this.#waiting.size > 0) this.#timer.soon();
  }

  #startSome(): void {
    this.#skipped = 0;
    let left = STARTS_PER_TURN;
    for (const start of this.#waiting) {
      this.#waiting.delete(start);
      start();
      if (--left === 0) return;
    }
  }
}
