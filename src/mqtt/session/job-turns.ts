/**
 * The order of a client's open jobs from shared subscriptions. A job is not late while the client still
 * acknowledges the jobs before it, so each acknowledgement restarts the wait of all later jobs.
 */
import type { Millis } from "../../core/index.ts";

export interface Turn {
  previous: Turn | null;
  next: Turn | null;
  /** When the job directly before this one was acknowledged. It also applies to all later jobs. */
  advancedAt: Millis;
}

export class JobTurns {
  #last: Turn | null = null;

  /** Puts a job that is being sent at the end. `old` is its turn from an earlier transmission. */
  append(old: Turn | null): Turn {
    if (old !== null) this.#remove(old);
    const turn: Turn = { previous: this.#last, next: null, advancedAt: -Infinity };
    if (this.#last !== null) this.#last.next = turn;
    return (this.#last = turn);
  }

  acknowledged(turn: Turn, now: Millis): void {
    if (turn.next !== null) turn.next.advancedAt = now;
    this.#remove(turn);
  }

  #remove(turn: Turn): void {
    const { previous, next } = turn;
    if (previous !== null) previous.next = next;
    if (next === null) this.#last = previous;
    else next.previous = previous;
    turn.previous = turn.next = null;
  }
}
