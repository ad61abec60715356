/**
 * Finds a `max_payload` that the hub does not announce: that of the link's account or user. The hub
 * closes the link for a larger message. After that, the spool sends the small messages first and
 * raises the size step by step, so that few steps fail.
 */
import type { Millis } from "../../core/index.ts";
import { backoff } from "../backoff.ts";

/** A step covers this part of the sizes that are still in doubt, or else the next waiting message. */
const STEP_PART = 1 / 8;
/** The limit may be raised, so the smallest refused size is tried again at doubling intervals. */
const FIRST_RETEST: Millis = 120_000;
const MAX_RETEST: Millis = 6 * 3_600_000;
const SMALL_BYTES = 4096;

export class PayloadLimit {
  /** The largest size that may be sent now. */
  allowed = Infinity;
  /** The largest size that the hub has taken. */
  fits = 0;
  /** The largest size that was sent on this link. */
  largest = 0;
  /** The largest result or status of the remote's fleet that the hub has not confirmed on this link. */
  unconfirmed = 0;
  /** The smallest size that is known to close a link. */
  #refused = Infinity;
  /** The smallest message that waits for a higher limit. */
  #smallestKept = Infinity;
  #retestAt: Millis = Infinity;
  #retestDelay: Millis = 0;
  /** The size that `retest` has allowed, until its outcome is known. */
  #retested = Infinity;

  get refused(): number {
    return this.#refused;
  }

  get description(): string {
    return `it exceeds the max_payload of the link's account, which is below ${this.#refused}`;
  }

  /** When a kept message may be tried, or Infinity. `mayRetest` says that a failure is affordable. */
  nextStepAt(mayRetest: boolean): Millis {
    if (this.#smallestKept < this.#refused) return 0;
    return mayRetest && this.#smallestKept < Infinity ? this.#retestAt : Infinity;
  }

  /** Whether a message that is not allowed has a better chance without its generated ID. */
  mayFitWithout(size: number, idBytes: number): boolean {
    const rest = size - idBytes;
    if (idBytes === 0 || rest <= this.fits) return idBytes > 0;
    if (size < this.#refused || rest >= this.#refused) return false;
    // Another closed link is worth it for a small message, or if a round limit would explain the last.
    const isRound = (unit: number): boolean => Math.ceil(rest / unit) * unit < this.#refused;
    return size <= SMALL_BYTES || isRound(1000) || isRound(1024);
  }

  /** Whether a message must be sent in a `smaller` form, because this size is likely to close the link. */
  rulesOut(size: number, smaller: number): boolean {
    if (size <= this.allowed) return false;
    return size >= this.#refused || this.mayFitWithout(size, size - smaller);
  }

  kept(size: number): void {
    this.#smallestKept = Math.min(this.#smallestKept, size);
  }

  /** The hub has taken every message up to this size that was sent. */
  passed(size: number): void {
    this.fits = Math.max(this.fits, size);
    if (this.fits >= this.#refused) this.reset();
    else if (this.fits >= this.#retested) {
      // The test has closed no link, so the next size need not wait.
      this.#retested = Infinity;
      this.#retestAt = 0;
      this.#retestDelay /= 2;
    }
  }

  /** Whether a fleet may try a refused size again now. */
  beginRetest(now: Millis): boolean {
    if (now < this.#retestAt) return false;
    this.#scheduleRetest(now);
    return true;
  }

  /** Allows a message of this size, in place of its shorter form, if a test is due. */
  retest(size: number, now: Millis): boolean {
    if (!this.beginRetest(now)) return false;
    this.allowed = this.#retested = size;
    return true;
  }

  /** Allows the next larger messages. */
  step(now: Millis): void {
    if (this.#smallestKept >= this.#refused) this.#scheduleRetest(now);
    if (this.#smallestKept < Infinity) this.allowed = Math.max(this.#smallestKept, this.#nextSize);
    this.#smallestKept = Infinity;
  }

  /** The hub has closed the link for a payload. `mayBeOther` says that others sent messages too. */
  exceeded(now: Millis, mayBeOther: boolean): void {
    const size = Math.max(this.largest, this.unconfirmed);
    if (size === 0 || (mayBeOther && size <= this.fits)) return;
    if (size <= this.fits) this.fits = 0;
    if (this.#refused === Infinity) this.#scheduleRetest(now);
    this.#refused = Math.min(this.#refused, size);
    this.allowed = this.#nextSize;
  }

  /** A new link judges all messages again. */
  linkChanged(): void {
    this.largest = 0;
    this.#smallestKept = this.#retested = Infinity;
    this.allowed = Math.min(this.allowed, this.#refused - 1);
  }

  reset(): void {
    this.allowed = this.#refused = this.#retestAt = this.#retested = Infinity;
    this.#retestDelay = 0;
  }

  get #nextSize(): number {
    return Math.floor(this.fits + (this.#refused - this.fits) * STEP_PART);
  }

  #scheduleRetest(now: Millis): void {
    this.#retestDelay = backoff(this.#retestDelay, 2, FIRST_RETEST, MAX_RETEST);
    this.#retestAt = now + this.#retestDelay;
  }
}
