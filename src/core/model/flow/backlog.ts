/**
 * Tracks a slow receiver: which producers wait for it, whether it makes progress, and how long it
 * has stalled producers that also serve other receivers. Created when a link's transport first
 * buffers output.
 */
import type { Millis } from "../../contract/contract.ts";
import { FORGET_TIME, NO_STALLS, type StallRecord } from "./stall-history.ts";
import type { Link } from "../link/link.ts";

/**
 * Kernels accept output in bursts, with longer gaps for slower readers. A reader counts as stuck
 * after this many times its recent gap.
 */
const GAPS = 4;
const MAX_SILENT: Millis = 5000;
/**
 * Progress this long after a backlog began comes from the peer reading, not from kernel buffers.
 */
const PROOF_TIME: Millis = 200;

/**
 * A paused producer. It resumes when at most `mark` bytes are pending. `isShared` means that other
 * receivers get its messages too.
 */
export interface Hold {
  readonly mark: number;
  readonly isShared: boolean;
}

export class Backlog {
  readonly #holds = new Map<Link, Hold>();
  #progress = 0;
  #movedAt: Millis = 0;
  #seenAt: Millis = 0;
  #beganAt: Millis = 0;
  /** True while there is no backlog. */
  isOver = true;
  /** The peer has been seen to read during a backlog, so a pause does not mean that it is dead. */
  isReading = false;
  /** The longest recent time between two bursts. */
  #gap: Millis = 0;
  /**
   * The total time for which shared producers were stalled, and the start of the current stall or
   * 0.
   */
  #heldBack: Millis;
  #heldSince: Millis = 0;
  #heldUntil: Millis;
  #shared = 0;

  /** `before` is the stall time of earlier connections of the same client. */
  constructor(before: StallRecord = NO_STALLS) {
    this.#heldBack = before.time;
    this.#heldUntil = before.until;
  }

  /** Producers that are paused for this receiver, with what each waits for. */
  get holds(): ReadonlyMap<Link, Hold> {
    return this.#holds;
  }

  /**
   * Records progress. `progress` changes whenever the transport writes something, which happened at
   * some time since the previous call.
   */
  observe(now: Millis, progress: number): void {
    const before = this.#seenAt;
    this.#seenAt = now;
    if (progress === this.#progress) return;
    this.#progress = progress;
    this.#gap = Math.max(before - this.#movedAt, this.#gap / 2);
    this.#movedAt = now;
    if (!this.isOver && before - this.#beganAt > PROOF_TIME) this.isReading = true;
  }

  /** Starts a backlog. The reader's silence is measured from now. */
  begin(now: Millis, progress: number): void {
    this.isOver = false;
    this.#progress = progress;
    this.#beganAt = this.#movedAt = this.#seenAt = now;
  }

  /** The time since the receiver last made progress. */
  silence(now: Millis): Millis {
    return now - this.#movedAt;
  }

  /**
   * Whether the receiver is stuck: it has made no progress for `timeout` or for `GAPS` times its
   * recent pause, whichever is longer, capped at `MAX_SILENT`.
   */
  isSilent(now: Millis, timeout: Millis): boolean {
    return now - this.#movedAt > Math.min(Math.max(timeout, GAPS * this.#gap), MAX_SILENT);
  }

  hold(producer: Link, hold: Hold, now: Millis): void {
    this.release(producer, now);
    this.#holds.set(producer, hold);
    if (!hold.isShared || this.#shared++ > 0) return;
    if (now - this.#heldUntil > FORGET_TIME) this.#heldBack = 0;
    this.#heldSince = now;
  }

  release(producer: Link, now: Millis): void {
    const hold = this.#holds.get(producer);
    this.#holds.delete(producer);
    if (hold?.isShared !== true || --this.#shared > 0) return;
    this.#heldBack += now - this.#heldSince;
    this.#heldSince = 0;
    this.#heldUntil = now;
  }

  /** Whether it stalls a producer that also serves other receivers. */
  get isShared(): boolean {
    return this.#shared > 0;
  }

  get cost(): StallRecord {
    return { time: this.#heldBack, until: this.#heldUntil };
  }

  /** The total time for which this receiver has stalled shared producers. */
  heldBack(now: Millis): Millis {
    return this.#heldBack + (this.#shared > 0 ? now - this.#heldSince : 0);
  }
}

/** The time that a producer was stalled within one minute. */
export interface Waits {
  since: Millis;
  last: Millis;
  time: Millis;
  /** Whether the stall has been logged. */
  isLogged: boolean;
  /** The receiver that it waited for last. */
  by: string;
}
