/** Estimates the hub's present time from the receipt of a status, on one link. */
import { type Millis, utf8Bytes } from "../../core/index.ts";
import type { DeviceClocks } from "./hub-clock.ts";

/** A status without a receipt counts as lost after this time. */
const LOST_AFTER: Millis = 600_000;
const MIN_JUMP: Millis = 1000;

export interface HubTime {
  readonly time: number;
  /** The estimate is wrong by less than this. */
  readonly roundTrip: Millis;
}

export class ReceiptTimer {
  readonly #clocks: DeviceClocks;
  #unanswered: { readonly at: Millis; readonly date: number; readonly size: number }[] = [];

  constructor(clocks: DeviceClocks) {
    this.#clocks = clocks;
  }

  get unanswered(): number {
    return this.#unanswered.length;
  }

  /** A receipt tells only the size of its status, so spaces give each unanswered status another size. */
  padded(text: string): string {
    const sizes = new Set(this.#unanswered.map(({ size }) => size));
    const { length } = utf8Bytes(text);
    let spaces = 0;
    while (sizes.has(length + spaces)) spaces++;
    return text + " ".repeat(spaces);
  }

  sent(size: number): void {
    const at = this.#clocks.now();
    this.#unanswered = this.#unanswered.filter((one) => at - one.at < LOST_AFTER);
    this.#unanswered.push({ at, date: this.#clocks.date(), size });
  }

  /** If several statuses could have this receipt, the newest gives the estimate, and the oldest its bound. */
  received(storedAt: number, size: number): HubTime | null {
    const matching = this.#unanswered.filter((one) => one.size === size);
    const candidates = matching.length > 0 ? matching : this.#unanswered;
    const [newest, oldest] = [candidates.at(-1), candidates[0]];
    if (newest === undefined || oldest === undefined) return null;
    // The stream answers in order, so the earlier statuses are lost.
    this.#unanswered.splice(0, this.#unanswered.indexOf(oldest) + 1);
    const now = this.#clocks.now();
    const roundTrip = now - oldest.at;
    // The receipt may have waited in the socket while the machine was suspended.
    if (Math.abs(this.#clocks.date() - oldest.date - roundTrip) >= MIN_JUMP) return null;
    return { time: storedAt + (now - newest.at) / 2, roundTrip };
  }
}
