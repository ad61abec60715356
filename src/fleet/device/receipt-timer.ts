/** Estimates the hub's present time from the receipt of a status, on one link. */
import type { Millis } from "../../core/index.ts";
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
  #unanswered: { readonly at: Millis; readonly date: number }[] = [];

  constructor(clocks: DeviceClocks) {
    this.#clocks = clocks;
  }

  sent(): void {
    const at = this.#clocks.now();
    this.#unanswered = this.#unanswered.filter((one) => at - one.at < LOST_AFTER);
    this.#unanswered.push({ at, date: this.#clocks.date() });
  }

  /** A receipt does not name its status. The newest gives the estimate, and the oldest its bound. */
  received(storedAt: number): HubTime | null {
    const [newest, oldest] = [this.#unanswered.at(-1), this.#unanswered.shift()];
    if (newest === undefined || oldest === undefined) return null;
    const now = this.#clocks.now();
    const roundTrip = now - oldest.at;
    // The receipt may have waited in the socket while the machine was suspended.
    if (Math.abs(this.#clocks.date() - oldest.date - roundTrip) >= MIN_JUMP) return null;
    return { time: storedAt + (now - newest.at) / 2, roundTrip };
  }
}
