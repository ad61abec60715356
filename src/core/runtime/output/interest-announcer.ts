/**
 * Decides when interest changes are announced: before the next message could overtake them, or else
 * at the end of the call. In accounts with many leaf links, changes from other leaves are briefly
 * delayed and batched, so that a reconnect storm does not hold up handshakes.
 */
import { copyBytes } from "../../bytes/put.ts";
import { latin1ToUtf8 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Millis } from "../../contract/contract.ts";
import { effort } from "../../contract/effort.ts";
import type { OutputHost } from "../host.ts";
import { failed } from "../failure.ts";
import type { Link } from "../../model/link/link.ts";
import {
  announcementLine,
  announcementText,
  type InterestEntry,
} from "../../model/interest/interest.ts";
import { traceOperation } from "../log/protocol-trace.ts";
import type { Timer } from "../../contract/timer-queue.ts";
import { fitsLine } from "./server-limits.ts";

/**
 * Above this number of leaf links in an account, their interest changes are batched for `DELAY`.
 */
const MANY_LEAVES = 32;
const DELAY: Millis = 5;
/** The keys announced to a new link in one step. */
const KEYS_AT_ONCE = 1024;
/** The most new links served in one time slice (benchmark "1000 leaves storm"). */
const LINKS_AT_ONCE = 16;
const NEXT_TURN: Millis = 1;

export class Announcer {
  /** Set while changed interest waits to be announced in one batch. */
  readonly #batchTimer: Timer;
  /** Set while new links wait for more of the existing interest. */
  readonly #openingTimer: Timer;
  readonly #engine: OutputHost;
  readonly #dirty = new Set<Account>();
  /** Links whose announcement threw. They are closed after all other links are served. */
  readonly #broken = new Map<Link, unknown>();
  /** Links that have not received all existing interest yet. */
  readonly #opening = new Set<Link>();

  constructor(engine: OutputHost) {
    this.#engine = engine;
    const { timers } = engine.scheduler;
    this.#batchTimer = timers.create("interest batch", () => this.announceNow());
    this.#openingTimer = timers.create("initial interest", (now) => this.#continueOpening(now));
  }

  /** When the batch of changed interest is announced; 0 if none waits. */
  get deadline(): Millis {
    return this.#batchTimer.at;
  }

  /**
   * Starts announcing all interest to a new link, in steps. Its input waits until that is done, so
   * that it causes no request whose reply the peer would drop.
   */
  open(link: Link): void {
    link.paced?.initialInterest.began();
    link.account.interest.open(link, link.account.sublist);
    this.#announceSome(link, KEYS_AT_ONCE);
    if (this.#opening.has(link)) this.#engine.scheduler.deferredInput.hold(link, this);
  }

  /** Announces or withdraws interest after the link's permissions changed. */
  reannounce(link: Link): void {
    link.account.interest.reconsider(link);
    this.#announceSome(link, KEYS_AT_ONCE);
  }

  /**
   * Announces all remaining interest before a message is sent, so that the peer can route the
   * reply.
   */
  finish(link: Link): void {
    this.#announceSome(link, Infinity);
  }

  #continueOpening(now: Millis): void {
    const { world } = this.#engine;
    let left = Math.min(this.#opening.size, LINKS_AT_ONCE);
    for (const link of this.#opening) {
      // If keys remain, the link is added again at the end of the queue.
      this.#opening.delete(link);
      this.#announceSome(link, KEYS_AT_ONCE);
      if (--left === 0 || world.isTurnOver?.(now) === true) break;
    }
    if (this.#opening.size > 0) this.#openingTimer.set(now + NEXT_TURN);
  }

  #announceSome(link: Link, limit: number): void {
    const engine = this.#engine;
    try {
      link.account.interest.announceSome(link, this.writeInterest, limit);
    } catch (error) {
      this.#opening.delete(link);
      failed(engine, link, "announce", error);
      return;
    }
    if ((link.leaf?.unannounced ?? null) === null) {
      this.#opening.delete(link);
      link.paced?.initialInterest.queued();
      engine.scheduler.deferredInput.release(link, this);
    } else {
      this.#opening.add(link);
      this.#openingTimer.set(engine.now + NEXT_TURN);
    }
  }

  /** Something must be announced before this call ends. */
  get isPending(): boolean {
    return this.#dirty.size > 0 && this.deadline === 0;
  }

  changed(account: Account): void {
    if (account.interest.isDirty) this.#dirty.add(account);
  }

  announceNow(): void {
    if (this.#dirty.size === 0) return;
    this.#batchTimer.cancel();
    for (const account of this.#dirty) {
      account.interest.announce(this.writeInterest, this.#failed);
      this.#engine.clustering?.announce(this.#engine, account);
    }
    this.#dirty.clear();
    if (this.#broken.size === 0) return;
    const broken = [...this.#broken];
    this.#broken.clear();
    for (const [link, error] of broken) failed(this.#engine, link, "announce", error);
  }

  /** Called at the end of a call. Announces changes now, or starts the batch timer. */
  announceSoon(): void {
    if (this.#dirty.size === 0) return;
    for (const account of this.#dirty) {
      if (account.leaves.size > MANY_LEAVES && !account.interest.localChanged) continue;
      this.announceNow();
      return;
    }
    if (this.deadline === 0) this.#batchTimer.set(this.#engine.now + DELAY);
  }

  readonly #failed = (link: Link, error: unknown): void => void this.#broken.set(link, error);

  /** Writes one LS+ line to a link, or LS- if `weight` is 0. */
  readonly writeInterest = (link: Link, entry: InterestEntry, weight: number): void => {
    const engine = this.#engine;
    // Cache the encoded line only if many links will need it.
    const isKept = link.account.leaves.size >= MANY_LEAVES;
    const line = isKept ? announcementLine(entry, weight) : null;
    const text = line === null ? `${announcementText(entry, weight)}\r\n` : "";
    const length = line?.bytes.length ?? text.length;
    // Long subjects use more of the step's work budget.
    effort.steps += length >> 4;
    // Another account's import can make the subject too long.
    if (!fitsLine(engine, link, link.account, length - "LS+ \r\n".length)) return;
    const output = link.paced;
    const out = output === null ? link.out : output.controlBox(link, engine.output.pool);
    const slab = out.reserve(length);
    const at = out.position;
    if (line === null) {
      for (let i = 0; i < length; i++) slab.bytes[at + i] = text.charCodeAt(i);
      out.advance(at + length);
    } else out.advance(copyBytes(slab, at, line, 0, length));
    if (output !== null && out === link.out) output.controlEnds(link, length);
    if (!link.dirty) engine.output.markDirty(link);
    if (engine.options.trace)
      traceOperation(engine, link, "->>", latin1ToUtf8(announcementText(entry, weight)));
  };
}
