/**
 * When leaf links are told of changed interest: before the next message could overtake it, else at the end of
 * the call. Where many leaf links must be told, what other leaves want waits a moment: in a storm of them it goes
 * out together, and nobody's handshake stands behind it.
 */
import { latin1ToUtf8 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Millis } from "../../contract/contract.ts";
import { effort } from "../../contract/effort.ts";
import type { OutputHost } from "../host.ts";
import { tellMembers } from "./route-interest.ts";
import { failed } from "../failure.ts";
import type { Link } from "../../model/link/link.ts";
import { copyBytes } from "../../model/flow/outbox.ts";
import {
  announcementLine,
  announcementText,
  type InterestEntry,
} from "../../model/interest/interest.ts";
import { traceOperation } from "../log/protocol-trace.ts";
import type { Timer } from "../../contract/timer-queue.ts";

/** From so many leaf links in an account on, interest of leaves is announced in batches, this much later. */
const MANY_LEAVES = 32;
const DELAY: Millis = 5;
/** Keys that a new link is told of at once; others have their turn before the next ones. */
const KEYS_AT_ONCE = 1024;
/** Links that are told in one turn, if there is time (bench row "1000 leaves storm"). */
const LINKS_AT_ONCE = 16;
const NEXT_TURN: Millis = 1;

export class Announcer {
  /** Set while changed interest waits to be announced in one batch. */
  readonly #batchTimer: Timer;
  /** Set while new links wait to be told more of the existing interest. */
  readonly #openingTimer: Timer;
  readonly #engine: OutputHost;
  readonly #dirty = new Set<Account>();
  /** Links that could not be told, until all others are. */
  readonly #broken = new Map<Link, unknown>();
  /** Links that have not been told of everything yet. */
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
   * A new link takes part: it is told of all interest, little by little. Before that nothing more is taken from it, so no
   * message goes there that somebody could answer in vain.
   */
  open(link: Link): void {
    link.account.interest.open(link, link.account.sublist);
    this.#tellSome(link, KEYS_AT_ONCE);
    if (this.#opening.has(link)) this.#engine.scheduler.deferredInput.hold(link, this);
  }

  /** What a link may know has changed. */
  tellAgain(link: Link): void {
    link.account.interest.reconsider(link);
    this.#tellSome(link, KEYS_AT_ONCE);
  }

  /** A message is about to be sent to the link: what may answer it must be known there. */
  finish(link: Link): void {
    this.#tellSome(link, Infinity);
  }

  #continueOpening(now: Millis): void {
    const { world } = this.#engine;
    let left = Math.min(this.#opening.size, LINKS_AT_ONCE);
    for (const link of this.#opening) {
      // Behind the others, if there is more.
      this.#opening.delete(link);
      this.#tellSome(link, KEYS_AT_ONCE);
      if (--left === 0 || world.isTurnOver?.(now) === true) break;
    }
    if (this.#opening.size > 0) this.#openingTimer.set(now + NEXT_TURN);
  }

  #tellSome(link: Link, most: number): void {
    const engine = this.#engine;
    try {
      link.account.interest.tellSome(link, this.tell, most);
    } catch (error) {
      this.#opening.delete(link);
      failed(engine, link, "announce", error);
      return;
    }
    if ((link.leaf?.untold ?? null) === null) {
      this.#opening.delete(link);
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
      account.interest.announce(this.tell, this.#failed);
      if (account.interest.members?.isDirty === true) tellMembers(this.#engine, account);
    }
    this.#dirty.clear();
    if (this.#broken.size === 0) return;
    const broken = [...this.#broken];
    this.#broken.clear();
    for (const [link, error] of broken) failed(this.#engine, link, "announce", error);
  }

  /** At the end of a call: now, or a moment later. */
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

  /** Tells one link of one key; `weight` 0 takes it back. */
  readonly tell = (link: Link, entry: InterestEntry, weight: number): void => {
    const engine = this.#engine;
    // Lines are kept for those who tell them again and again.
    const isKept = link.account.leaves.size >= MANY_LEAVES;
    const line = isKept ? announcementLine(entry, weight) : null;
    const text = line === null ? `${announcementText(entry, weight)}\r\n` : "";
    const length = line?.bytes.length ?? text.length;
    // Long subjects count for more of a turn's keys.
    effort.steps += length >> 4;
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
