/**
 * HOT PATH. The `linger` of a leaf link that does not set the option. It applies only to a spool's
 * readings for a stream, and only while they follow each other closely. Any other frame in the
 * outbox ends the batch, so nothing else waits and the order stays.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "../link/link.ts";
import type { PacedOutput } from "./paced-output.ts";

const ROUND_TRIP_PART = 1 / 4;
const MAX_TIME: Millis = 20;

export class DefaultLinger {
  isEnabled = false;
  readonly #output: PacedOutput;
  /** When the last reading was added, and the outbox's position after it. */
  #addedAt: Millis = Number.NEGATIVE_INFINITY;
  #end = -1;
  #dueAt: Millis = 0;

  constructor(output: PacedOutput) {
    this.#output = output;
  }

  /** The link's relay has added a reading to the outbox, at the position `start`. */
  added(link: Link, start: number, now: Millis): void {
    const output = this.#output;
    if (start === output.handedOver) {
      // Timers count whole milliseconds, so readings on a local network do not wait.
      const time = Math.floor(Math.min(output.window.idleRtt * ROUND_TRIP_PART, MAX_TIME));
      const isBusy = this.isEnabled && now - this.#addedAt < time;
      this.#dueAt = isBusy ? now + time - (link.leaf?.relay?.sendingAge ?? 0) : 0;
    } else if (start !== this.#end) this.release();
    this.#addedAt = now;
    this.#end = output.position(link, false);
  }

  /** Whether the last reading ends at this position of the outbox. */
  hasReadingBefore(position: number): boolean {
    return position === this.#end;
  }

  /** When the outbox must be sent. */
  dueAt(link: Link): Millis {
    return this.hasReadingBefore(this.#output.position(link, false)) ? this.#dueAt : 0;
  }

  release(): void {
    this.#dueAt = 0;
  }
}
