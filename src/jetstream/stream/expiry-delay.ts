/**
 * What a stream does after a `LateStart`. It hides the expired messages, and deletes them when
 * `frond.expiry_delay` is over. If the date is corrected before, the account opens the stream again,
 * which brings them back.
 */
import { counted, formatDuration, type Latin1, type Millis, rfc3339 } from "../../core/index.ts";
import { LateStart } from "../../storage/index.ts";
import type { Timer } from "../base/host.ts";
import type { BulkRemovals } from "./bulk-removals.ts";
import type { StreamContext } from "./context.ts";

/** The purges that hidden messages have missed. `docs/internals/formats.md` describes the value. */
const PURGES_NOTE = "late-purges";
const VERSION = "1";
/** Beyond this size, a further purge does not apply to the messages that come back. */
const MAX_PURGES_LENGTH = 16 * 1024;
/** A longer downtime is unusual enough for a warning. */
const DAY: Millis = 86_400_000;

export interface DelayingStream extends StreamContext {
  readonly removals: BulkRemovals;
  /** Stops the stream and starts it again from its files. */
  reopen(): void;
  /** The hidden messages are deleted. */
  hidingEnded(): void;
}

export class ExpiryDelay {
  /** The last hidden message of each subject that needs a delete marker. */
  readonly unmarked = new Map<Latin1, number>();
  readonly #stream: DelayingStream;
  readonly #start: LateStart;
  readonly #timer: Timer;
  /** The end of the purged sequences, by filter. */
  readonly #purges = new Map<Latin1, number>();
  #mustReopen = false;

  /** Null after an ordinary start. `downtime` is the age of the account's newest message. */
  static detect(stream: DelayingStream, downtime: Millis, ended: () => void): ExpiryDelay | null {
    const { store, clock, config, options } = stream;
    const mayExpire = store.messages > 0 && (config.max_age > 0 || config.allow_msg_ttl);
    const start = LateStart.detect(store, clock, {
      delay: options.expiryDelay,
      downtime: mayExpire ? downtime : 0,
      ageUpTo(seq) {
        const last = store.previousSeq(null, seq);
        return clock.date() - clock.dateOf(last, store.timeAt(last)?.time ?? 0);
      },
    });
    return start && new ExpiryDelay(stream, start, ended);
  }

  private constructor(stream: DelayingStream, start: LateStart, ended: () => void) {
    const { store, host, options } = stream;
    const [version, ...purges] = store.getNote(PURGES_NOTE)?.split("\n") ?? [];
    this.#stream = stream;
    this.#start = start;
    for (const line of version === VERSION ? purges : []) {
      const [below, filter = ""] = line.split(" ");
      this.#purges.set(filter as Latin1, Number(below));
    }
    this.#timer = host.timer(() => {
      // Reading the date makes the clock notice a jump.
      stream.clock.date();
      if (this.#mustReopen) return stream.reopen();
      start.end();
      this.logDeletion(store.hiddenCount);
      this.#deleteHidden();
      ended();
    });
    this.#timer.set(options.expiryDelay);
  }

  get isOver(): boolean {
    return this.#start.heldUpTo === 0;
  }

  /** Whether the date still says that more than a day has passed. */
  get isSuspect(): boolean {
    return !this.isOver && this.#start.gap > DAY;
  }

  holds(seq: number, expiredAt: number): boolean {
    return this.#start.holds(seq, expiredAt);
  }

  /** Applies the purges of an earlier run to the messages that were hidden then. */
  repeatPurges(): void {
    for (const [filter, below] of this.#purges) this.#stream.removals.purge({ filter, below });
  }

  /** The messages below a sequence were purged or rolled up. `filter` is empty for all subjects. */
  purged(filter: Latin1, below: number): void {
    const { store } = this.#stream;
    // No subject has white space.
    if (store.hiddenCount === 0 || /[ \n]/.test(filter)) return;
    if ((filter === "" || filter === ">") && below > store.hiddenUpTo) {
      this.unmarked.clear();
      return this.#deleteHidden();
    }
    const length = (store.getNote(PURGES_NOTE)?.length ?? 0) + filter.length;
    if (length > MAX_PURGES_LENGTH || below <= (this.#purges.get(filter) ?? 0)) return;
    this.#purges.set(filter, Math.min(below, this.#start.heldUpTo + 1));
    const lines = Array.from(this.#purges, ([subjects, end]) => `${end} ${subjects}`);
    store.setNote(PURGES_NOTE, [VERSION, ...lines].join("\n"));
  }

  /** A full disk has refused a message, which matters more than the oldest expired ones. */
  makeRoom(): void {
    const { store, host } = this.#stream;
    const before = store.hiddenCount;
    if (before === 0 || this.#mustReopen || !this.#start.makesRoom(host.now())) return;
    store.removeOldestHidden();
    this.#warn("has deleted", before - store.hiddenCount, " to make room on the full disk");
    if (store.hiddenCount === 0) this.#deleteHidden();
  }

  dateJumped(jump: Millis): void {
    if (!this.#start.dateJumped(jump) || this.#stream.store.hiddenCount === 0) return;
    this.#mustReopen = true;
    this.#timer.set(0);
  }

  logHiding(): void {
    const { store, options } = this.#stream;
    const delay = formatDuration(options.expiryDelay);
    this.#warn("hides", store.hiddenCount, `, and will delete them in ${delay}`);
  }

  logDeletion(count: number): void {
    this.#warn("has deleted", count, "");
  }

  stop(): void {
    this.#timer.clear();
  }

  #deleteHidden(): void {
    const { store } = this.#stream;
    store.removeHidden();
    store.setNote(PURGES_NOTE, null);
    this.#purges.clear();
    this.#stream.hidingEnded();
  }

  #warn(verb: string, count: number, rest: string): void {
    const { host, label } = this.#stream;
    const { gap } = this.#start;
    if (count === 0 || gap <= DAY) return;
    const event = `${verb} ${counted(count, "expired message", String)}${rest}`;
    const cause = `this start came ${(gap / DAY).toFixed(1)} days after the last message`;
    const advice = `Check that the date ${rfc3339(host.date())} is right`;
    host.log("warn", `Stream '${label}' ${event}: ${cause}. ${advice}`);
  }
}
