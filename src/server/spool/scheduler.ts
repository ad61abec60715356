/**
 * HOT PATH (bench rows with a spool). Runs the spools that have work before each flush. A spool has
 * work after one of its tasks or timers, a message for it, or input from its link.
 */
import { type Link, type Millis, type Timer } from "../../core/index.ts";
import { CommitPongs } from "./held-pongs.ts";
import type { ServerSpoolHost } from "./host.ts";
import type { LinkSpool } from "./link-spool.ts";

/** One timer serves all spools with messages. Each tick checks this many of them, in turn. */
const UPKEEP_INTERVAL: Millis = 500;
const SPOOLS_PER_TICK = 16;
/** The ticks of a round that checks all spools follow each other at this interval. */
const ROUND_INTERVAL: Millis = 1;
const MIN_CLOCK_JUMP: Millis = 1000;

export class SpoolScheduler {
  readonly #host: ServerSpoolHost;
  readonly #hasRequests: () => boolean;
  readonly #due = new Set<LinkSpool>();
  /** The spools with writes that were not committed at their last run. */
  readonly #uncommitted = new Set<LinkSpool>();
  /** The spools with messages, in the order of their next upkeep. */
  readonly #waiting = new Set<LinkSpool>();
  readonly #pongs = new CommitPongs();
  readonly #timer: Timer;
  #isTicking = false;
  #leftInRound = 0;
  /** The date minus the monotonic clock. */
  #clockOffset = 0;

  /** `hasRequests` returns true once after a command has left a request in some spool's folder. */
  constructor(host: ServerSpoolHost, hasRequests: () => boolean) {
    this.#host = host;
    this.#hasRequests = hasRequests;
    this.#timer = host.port.timer(() => this.#tick());
    host.port.beforeFlush(this.#runDue);
  }

  wake(linked: LinkSpool): void {
    if (!linked.isActive) return;
    this.#due.add(linked);
    this.#host.port.requestFlush();
  }

  remove(linked: LinkSpool): void {
    for (const set of [this.#due, this.#uncommitted, this.#waiting]) set.delete(linked);
    if (this.#waiting.size > 0) return;
    this.#timer.cancel();
    this.#isTicking = false;
  }

  /** See `SpoolService.whenCommitted`. */
  whenCommitted(link: Link, done: () => void): boolean {
    const writes = [...this.#due, ...this.#uncommitted]
      .map((linked) => [linked.spool, linked.writtenBy(link)] as const)
      .filter(([spool, seq]) => !spool.isCommitted(seq));
    return this.#pongs.hold(link, writes, done);
  }

  readonly #runDue = (): void => {
    if (this.#due.size > 0) for (const linked of this.#due) this.#run(linked);
    this.#pongs.release();
  };

  #run(linked: LinkSpool): void {
    const { spool } = linked;
    const { queue } = spool;
    linked.run();
    if (spool.isCommitted(queue.log.lastSeq)) this.#uncommitted.delete(linked);
    else this.#uncommitted.add(linked);
    if (queue.count === 0) this.#waiting.delete(linked);
    else this.#waiting.add(linked);
    if (queue.count > 0 && !this.#isTicking) this.#startTicking();
    // No event says that a link's output has left and made room, so the spool checks again.
    const { link } = linked;
    if (queue.count === 0 || !link?.paced?.waiting(link)) this.#due.delete(linked);
  }

  #startTicking(): void {
    this.#isTicking = true;
    this.#clockOffset = this.#host.date() - this.#host.now();
    this.#timer.set(this.#host.now() + UPKEEP_INTERVAL);
  }

  #tick(): void {
    const waiting = this.#waiting;
    this.#isTicking = waiting.size > 0;
    if (!this.#isTicking) return;
    const now = this.#host.now();
    const offset = this.#host.date() - now;
    const hasJumped = Math.abs(offset - this.#clockOffset) >= MIN_CLOCK_JUMP;
    this.#clockOffset = offset;
    const count = Math.min(waiting.size, SPOOLS_PER_TICK);
    if (this.#hasRequests() || hasJumped) this.#leftInRound = waiting.size;
    this.#leftInRound = Math.max(0, this.#leftInRound - count);
    this.#timer.set(now + (this.#leftInRound > 0 ? ROUND_INTERVAL : UPKEEP_INTERVAL));
    for (let i = 0; i < count; i++) {
      const linked = waiting.values().next().value as LinkSpool;
      waiting.delete(linked);
      waiting.add(linked);
      linked.spool.upkeep();
      this.wake(linked);
    }
  }
}
