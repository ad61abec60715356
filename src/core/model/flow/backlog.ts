/**
 * What a receiver's backlog costs others: who waits for it, whether it moves, and for how long it has held back producers
 * that others read from too. Made when a link's transport first holds output back.
 */
import type { Millis } from "../../contract/contract.ts";
import { FORGET_TIME, NO_COST, type StallRecord } from "./stall-history.ts";
import type { Link } from "../link/link.ts";

/**
 * Kernels take output in bursts, the longer apart the slower the reader. One that has taken nothing for so many times as
 * long as it did before has stopped.
 */
const GAPS = 4;
const MAX_SILENT: Millis = 5000;
/** What a reader takes so long after it fell behind no kernel has taken for it. */
const PROOF_TIME: Millis = 200;

/** A producer that waits: until no more than `mark` bytes are left; `isShared`: others read from it too. */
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
  /** Nothing waits. */
  isOver = true;
  /** It has worked on a backlog: its peer reads, and a pause is not its end. */
  isReading = false;
  /** The longest time between two bursts of late. */
  #gap: Millis = 0;
  /** For how long producers of others were held back, and since when one of them is now; 0 = none is. */
  #heldBack: Millis;
  #heldSince: Millis = 0;
  #heldUntil: Millis;
  #shared = 0;

  /** `before`: what connections of the same client cost others that ended. */
  constructor(before: StallRecord = NO_COST) {
    this.#heldBack = before.time;
    this.#heldUntil = before.until;
  }

  /** Producers that are paused for this receiver, with what each waits for. */
  get holds(): ReadonlyMap<Link, Hold> {
    return this.#holds;
  }

  /** `progress`: a number that changes whenever the transport gets rid of something; when it did is not known exactly. */
  observe(now: Millis, progress: number): void {
    const before = this.#seenAt;
    this.#seenAt = now;
    if (progress === this.#progress) return;
    this.#progress = progress;
    this.#gap = Math.max(before - this.#movedAt, this.#gap / 2);
    this.#movedAt = now;
    if (!this.isOver && before - this.#beganAt > PROOF_TIME) this.isReading = true;
  }

  /** Output waits, and none did before: it is only from now on the reader who takes time. */
  begin(now: Millis, progress: number): void {
    this.isOver = false;
    this.#progress = progress;
    this.#beganAt = this.#movedAt = this.#seenAt = now;
  }

  /** For how long it has taken nothing. */
  silence(now: Millis): Millis {
    return now - this.#movedAt;
  }

  /** It has stopped; `patience`: how long any reader may take before that is said of it. */
  isSilent(now: Millis, patience: Millis): boolean {
    return now - this.#movedAt > Math.min(Math.max(patience, GAPS * this.#gap), MAX_SILENT);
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

  /** A producer waits for it that others read from too. */
  get isShared(): boolean {
    return this.#shared > 0;
  }

  get cost(): StallRecord {
    return { time: this.#heldBack, until: this.#heldUntil };
  }

  /** For how long this receiver has held back others in all. */
  heldBack(now: Millis): Millis {
    return this.#heldBack + (this.#shared > 0 ? now - this.#heldSince : 0);
  }
}

/** What a producer had to wait within a minute. */
export interface Waits {
  since: Millis;
  last: Millis;
  time: Millis;
  /** The log was told. */
  told: boolean;
  /** The receiver that it waited for last. */
  by: string;
}
