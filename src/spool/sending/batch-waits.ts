/**
 * HOT PATH. Limits the time that a lane waits for the ends of batches. Without it, a backlog with many
 * messages that go alone would take a round trip for each. Above the limit, the subjects that caused
 * the waits go one by one for a while, or all subjects if the waits have many causes.
 */
import type { Millis } from "../../core/index.ts";
import type { Hub } from "../hub/hub.ts";
import type { SpoolRecord } from "../record.ts";
import { subjectOf } from "./batch-subjects.ts";

/** The lane waits for at most this part of its time, after an allowance. */
export const WAIT_PART = 1 / 16;
const WAIT_ALLOWANCE: Millis = 1000;
const STORE_TIME: Millis = 20;
/** Each adds one wait to the allowance. */
const MAX_PAUSED_SUBJECTS = 2;

export class BatchWaits {
  readonly #hub: Hub;
  #pausedUntil: Millis = -Infinity;
  /** Null if the pause concerns all subjects. */
  #subjects: readonly number[] | null = null;

  constructor(hub: Hub) {
    this.#hub = hub;
  }

  get pausesAll(): boolean {
    return this.#subjects === null && this.#isPaused;
  }

  pauses(record: SpoolRecord): boolean {
    return this.#isPaused && this.#subjects?.includes(subjectOf(record)) === true;
  }

  /** `subject` is the one whose order needed the wait, or null. */
  charge(wait: Millis, subject: number | null): void {
    const paused = this.#isPaused ? this.#subjects : [];
    const hasRoom = paused !== null && paused.length < MAX_PAUSED_SUBJECTS;
    this.#subjects = subject !== null && hasRoom ? [...paused, subject] : null;
    this.#pausedUntil = this.#after(wait);
  }

  /** Charges a round trip, unless that would cause a pause. */
  takeRoundTrip(): boolean {
    if (this.#after(Infinity) > this.#hub.now) return false;
    this.charge(Infinity, null);
    return true;
  }

  get #isPaused(): boolean {
    return this.#hub.now < this.#pausedUntil;
  }

  /** When the pause ends after such a wait. A line that is still sending loses no time. */
  #after(wait: Millis): Millis {
    const { now, link } = this.#hub;
    const from = Math.max(this.#pausedUntil, now - WAIT_ALLOWANCE / WAIT_PART);
    return from + Math.min(wait, link.roundTrip + STORE_TIME) / WAIT_PART;
  }
}
