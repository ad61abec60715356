/**
 * The bytes that a spool may spend on anything but the first transmission of a message: lookups,
 * probes, and retries that fail. It starts with an allowance, and grows by a tenth of the link's
 * other output and by a daily amount.
 */
import type { Millis } from "../../core/index.ts";

const ALLOWANCE = 128 * 1024;
const DAILY_BYTES = 1_000_000;
const DAY: Millis = 86_400_000;
const EARNED_PART = 0.1;
const MAX_BALANCE = 1024 * 1024;
/** Probes leave this much, so that a lasting refusal cannot stop the lookups of other subjects. */
const RESERVE = 32 * 1024;
/** A probe that has waited this long may overdraw the balance, so that lookups cannot stop probes. */
const MAX_PROBE_WAIT: Millis = 240_000;
/** A message may be larger than the balance ever gets, so retries may run up this debt. */
const CREDIT = 256 * 1024;
/** A handshake with TLS and a credentials file, with its packet headers. */
const RECONNECT_BYTES = 10_000;

export class Budget {
  /** All bytes that were not first transmissions, including the retries that succeeded. */
  overhead = 0;
  #balance = ALLOWANCE;
  /** What retries and reconnects cost beyond their part of the balance. Half of the income repays it. */
  #debt = 0;
  /** Spent bytes that the link has yet to report as output. They earn nothing. */
  #unearned = 0;
  #updatedAt: Millis;
  #probedAt: Millis = -Infinity;

  constructor(now: Millis) {
    this.#updatedAt = now;
  }

  get allowsLookup(): boolean {
    return this.#balance > 0;
  }

  /** Whether a request that is not urgent may go. */
  get exceedsReserve(): boolean {
    return this.#balance > RESERVE;
  }

  /** Whether an attempt that can wait may go, whatever its size. */
  get hasNoDebt(): boolean {
    return this.#debt === 0;
  }

  get allowsReconnect(): boolean {
    return this.hasNoDebt || this.covers(RECONNECT_BYTES);
  }

  /** Returns true if a probe may go now. */
  takeProbe(): boolean {
    const isOverdue = this.#updatedAt - this.#probedAt >= MAX_PROBE_WAIT;
    if (this.#balance <= (isOverdue ? -RESERVE : RESERVE)) return false;
    this.#probedAt = this.#updatedAt;
    return true;
  }

  /** A retry with a sign of success has more credit, so that those without one cannot block it. */
  allowsRetry(bytes: number, isPromising: boolean): boolean {
    return this.covers(bytes) || this.#debt <= CREDIT + (isPromising ? 2 * bytes : 0);
  }

  /** Whether retries of this size need no credit. */
  covers(bytes: number): boolean {
    return bytes <= this.#spare;
  }

  /** Retries and reconnects take at most half of what probes may use, so probes always continue. */
  get #spare(): number {
    return Math.max(0, this.#balance - RESERVE) / 2;
  }

  /** Adds the income of the time until `now`, in which the link wrote these bytes. */
  update(now: Millis, written: number): void {
    const useful = Math.max(0, written - this.#unearned);
    this.#unearned = Math.max(0, this.#unearned - written);
    const income = useful * EARNED_PART + ((now - this.#updatedAt) * DAILY_BYTES) / DAY;
    this.#updatedAt = now;
    const repaid = Math.min(this.#debt, Math.max(income / 2, this.#balance + income - ALLOWANCE));
    this.#debt -= repaid;
    this.#balance = Math.min(this.#balance + income - repaid, MAX_BALANCE);
  }

  /** Pays for a request or an answer. */
  spend(bytes: number): void {
    this.overhead += bytes;
    this.#unearned += bytes;
    this.#balance -= bytes;
  }

  /** The link ends because of the spool. */
  reconnected(): void {
    this.repeated(RECONNECT_BYTES);
    this.wasted(RECONNECT_BYTES);
  }

  /** A message is sent again. */
  repeated(bytes: number): void {
    this.overhead += bytes;
  }

  /** A message was sent again in vain. */
  wasted(bytes: number): void {
    const paid = Math.min(bytes, this.#spare);
    this.#unearned += bytes;
    this.#balance -= paid;
    this.#debt += bytes - paid;
  }
}
