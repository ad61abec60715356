/** A stream message as offsets into byte arrays. Callers reuse one view for many messages. */
import { copyOf, latin1, wallTime, type Latin1, type WallTime } from "../../core/index.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * The input of `MessageStore.store` and the output of `MessageStore.load`.
 *
 * After a load, the three arrays are the same array, and the payload directly follows the header.
 * Loaded bytes stay valid for as long as they are referenced, unless the view is transient.
 */
export class MessageView {
  seq = 0;
  /** Whole milliseconds since 1970. */
  time: WallTime = wallTime(0);
  /** Nanoseconds within that millisecond, 0 to 999,999. */
  nanos = 0;

  subjectBytes = NO_BYTES;
  subjectStart = 0;
  subjectEnd = 0;
  /** The router's hash of the subject, or 0. The store verifies it, so it may be outdated. */
  likelyHash = 0;
  /** The whole header block from `NATS/1.0`. The range is empty if there are no headers. */
  headerBytes = NO_BYTES;
  headerStart = 0;
  headerEnd = 0;
  payloadBytes = NO_BYTES;
  payloadStart = 0;
  payloadEnd = 0;
  /** The store may overwrite the loaded bytes at its next load into any transient view. */
  readonly isTransient: boolean;

  constructor({ isTransient = false } = {}) {
    this.isTransient = isTransient;
  }

  /** Points the view at whole arrays. */
  set(subject: Uint8Array, header: Uint8Array | null, payload: Uint8Array): this {
    this.subjectBytes = subject;
    this.headerBytes = header ?? NO_BYTES;
    this.payloadBytes = payload;
    this.subjectStart = this.headerStart = this.payloadStart = 0;
    this.subjectEnd = subject.length;
    this.headerEnd = this.headerBytes.length;
    this.payloadEnd = payload.length;
    return this;
  }

  /** Sets `time` and `nanos` from a date with a fraction. */
  setTime(date: WallTime): this {
    const whole = Math.floor(date);
    this.time = wallTime(whole);
    this.nanos = Math.min(999_999, Math.round((date - whole) * 1000) * 1000);
    return this;
  }

  // The following methods allocate, so they are not for the hot path.

  /** A view with bytes of its own, which keeps no buffer of the store in memory. */
  copy(): MessageView {
    const { seq, time, nanos } = this;
    return Object.assign(new MessageView(), { seq, time, nanos }).set(
      copyOf(this.subjectBytes, this.subjectStart, this.subjectEnd),
      copyOf(this.headerBytes, this.headerStart, this.headerEnd),
      copyOf(this.payloadBytes, this.payloadStart, this.payloadEnd),
    );
  }

  subject(): Latin1 {
    return latin1(this.subjectBytes, this.subjectStart, this.subjectEnd);
  }

  header(): Uint8Array | null {
    if (this.headerStart === this.headerEnd) return null;
    return this.headerBytes.subarray(this.headerStart, this.headerEnd);
  }

  payload(): Uint8Array {
    return this.payloadBytes.subarray(this.payloadStart, this.payloadEnd);
  }
}
