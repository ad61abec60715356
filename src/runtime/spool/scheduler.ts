/**
 * HOT PATH (bench rows with a spool). Runs the spools that have work before each flush. A spool has
 * work after one of its tasks or timers, a message for it, or input from its link.
 */
import { type Link, type Millis, type Timer } from "../../core/index.ts";
import { CommitPongs } from "./held-pongs.ts";
import type { ServerSpoolHost } from "./host.ts";
import type { AttachedSpool } from "./attached-spool.ts";

/** One timer serves all spools with messages. Each tick checks this many of each kind, in turn. */
const UPKEEP_INTERVAL: Millis = 500;
const SPOOLS_PER_TICK = 16;
/** The ticks of a round that checks all spools follow each other at this interval. */
const ROUND_INTERVAL: Millis = 1;
const MIN_CLOCK_JUMP: Millis = 1000;

export class SpoolScheduler {
  readonly #host: ServerSpoolHost;
  readonly #hasRequests: () => boolean;
  readonly #due = new Set<AttachedSpool>();
  /** The spools with writes that were not committed at their last run. */
  readonly #uncommitted = new Set<AttachedSpool>();
  /**
   * The spools with waiting or kept messages, in the order of their next upkeep. Those of remotes also watch their
   * link at each tick, so they must not wait for thousands of devices.
   */
  readonly #waiting = { remote: new Set<AttachedSpool>(), leaf: new Set<AttachedSpool>() };
  readonly #pongs = new CommitPongs((link) => this.#host.fail(link));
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

  wake(linked: AttachedSpool): void {
    if (!linked.isActive) return;
    this.#due.add(linked);
    this.#host.port.requestFlush();
  }

  remove(linked: AttachedSpool): void {
    const { remote, leaf } = this.#waiting;
    for (const set of [this.#due, this.#uncommitted, remote, leaf]) set.delete(linked);
    if (remote.size + leaf.size > 0) return;
    this.#timer.cancel();
    this.#isTicking = false;
  }

  /** See `SpoolService.whenCommitted`. */
  whenCommitted(link: Link, done: (isKept: boolean) => void, outlastsLink: boolean): boolean {
    const writes = [...this.#due, ...this.#uncommitted]
      .map((linked) => [linked, linked.writtenBy(link)] as const)
      .filter(([linked, seq]) => !linked.isSafe(link, seq));
    return this.#pongs.hold(link, writes, done, outlastsLink);
  }

  readonly #runDue = (): void => {
    if (this.#due.size > 0) for (const linked of this.#due) this.#run(linked);
    this.#pongs.release();
  };

  #run(linked: AttachedSpool): void {
    const { spool } = linked;
    const { queue } = spool;
    linked.run();
    if (queue.isUnused || linked.isSafe(null, queue.log.lastSeq)) this.#uncommitted.delete(linked);
    else this.#uncommitted.add(linked);
    const waiting = this.#waiting[linked.wanted.owner.kind];
    if (spool.needsUpkeep) waiting.add(linked);
    else waiting.delete(linked);
    if (spool.needsUpkeep && !this.#isTicking) this.#startTicking();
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
    const { remote, leaf } = this.#waiting;
    this.#isTicking = remote.size + leaf.size > 0;
    if (!this.#isTicking) return;
    const now = this.#host.now();
    const offset = this.#host.date() - now;
    const hasJumped = Math.abs(offset - this.#clockOffset) >= MIN_CLOCK_JUMP;
    this.#clockOffset = offset;
    if (this.#hasRequests() || hasJumped) this.#leftInRound = Math.max(remote.size, leaf.size);
    this.#leftInRound = Math.max(0, this.#leftInRound - SPOOLS_PER_TICK);
    this.#timer.set(now + (this.#leftInRound > 0 ? ROUND_INTERVAL : UPKEEP_INTERVAL));
    this.#checkNext(remote);
    this.#checkNext(leaf);
  }

  #checkNext(waiting: Set<AttachedSpool>): void {
    for (let left = Math.min(waiting.size, SPOOLS_PER_TICK); left > 0; left--) {
      const linked = waiting.values().next().value as AttachedSpool;
      waiting.delete(linked);
      waiting.add(linked);
      linked.spool.upkeep();
      this.wake(linked);
    }
  }
}
