/**
 * Handles a start which finds that more than a day has passed. The server may have been off, or its
 * date may be wrong. With `frond.expiry_delay`, the stored messages do not expire for a while, and get
 * their ages back if the date is corrected meanwhile. A note carries that state across a restart.
 */
import { counted, formatDuration, type Millis, rfc3339 } from "../../core/index.ts";
import type { Timer } from "../base/host.ts";
import type { StreamContext } from "./context.ts";

/** `docs/internals/formats.md` describes the value. */
const NOTE = "late-start";
const VERSION = 1;
const DAY: Millis = 86_400_000;

export class LateStart {
  /** The messages up to this sequence must not expire yet. */
  heldUpTo = 0;
  readonly #stream: StreamContext;
  readonly #timer: Timer;
  /** The time that has passed according to the date, less the corrections since. */
  #gap: Millis;
  /** The clock's shift for the held messages when `#gap` was last adjusted. */
  #shift: Millis = 0;

  /** Null after an ordinary start. `downtime` is the age of the account's newest message. */
  static detect(stream: StreamContext, downtime: Millis, released: () => void): LateStart | null {
    const { store, config } = stream;
    const mayExpire = store.messages > 0 && (config.max_age > 0 || config.allow_msg_ttl);
    const isLate = (mayExpire && downtime > DAY) || store.getNote(NOTE) !== null;
    return isLate ? new LateStart(stream, downtime, released) : null;
  }

  private constructor(stream: StreamContext, downtime: Millis, released: () => void) {
    const { store, clock, host, options } = stream;
    const [version, seq = 0, gap = 0, shift = 0] =
      store.getNote(NOTE)?.split(" ").map(Number) ?? [];
    this.#stream = stream;
    this.#gap = version === VERSION ? gap : 0;
    this.#timer = host.timer(() => {
      this.#release();
      released();
    });
    if (version === VERSION) {
      [this.heldUpTo, this.#shift] = [Math.min(seq, store.lastSeq), shift];
      this.dateJumped();
      // A stream that has stored nothing under the wrong date sees no jump.
      const last = store.previousSeq(null, this.heldUpTo);
      const age = clock.date() - clock.dateOf(last, store.timeAt(last)?.time ?? 0);
      this.#gap = Math.max(0, Math.min(this.#gap, age));
    }
    if (downtime > DAY) {
      this.#gap = Math.max(this.#gap, downtime);
      [this.heldUpTo, this.#shift] = [store.lastSeq, clock.shiftOf(store.lastSeq)];
    }
    if (options.expiryDelay === 0) this.#release();
    else {
      this.#save();
      this.#timer.set(options.expiryDelay);
      this.#warn(`delays the expiry of its messages for ${formatDuration(options.expiryDelay)}`);
    }
  }

  /** Whether messages are held, and the date still says that more than a day has passed. */
  get isSuspect(): boolean {
    return this.heldUpTo > 0 && this.#gap > DAY;
  }

  /** The clock keeps all ages at a jump. A jump back shows that the held messages were never that old. */
  dateJumped(): void {
    if (this.heldUpTo === 0) return;
    const { clock } = this.#stream;
    const error = Math.min(this.#gap, Math.max(0, this.#shift - clock.shiftOf(this.heldUpTo)));
    if (error > 0) clock.reduceAges(this.heldUpTo, error);
    this.#gap -= error;
    this.#shift = clock.shiftOf(this.heldUpTo);
    this.#save();
  }

  logExpiry(count: number): void {
    if (count > 0) this.#warn(`has deleted ${counted(count, "expired message", String)}`);
  }

  stop(): void {
    this.#timer.clear();
  }

  #release(): void {
    // Reading the date makes the clock notice a jump.
    this.#stream.clock.date();
    this.heldUpTo = 0;
    this.#stream.store.setNote(NOTE, null);
  }

  #save(): void {
    const numbers = [VERSION, this.heldUpTo, this.#gap, this.#shift];
    this.#stream.store.setNote(NOTE, numbers.map(Math.round).join(" "));
  }

  #warn(event: string): void {
    const { host, label } = this.#stream;
    if (this.#gap <= DAY) return;
    const cause = `this start came ${(this.#gap / DAY).toFixed(1)} days after the last message`;
    host.log(
      "warn",
      `Stream '${label}' ${event}: ${cause}. Check that the date ${rfc3339(host.date())} is right`,
    );
  }
}
