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

interface SentStatus {
  readonly id: string;
  readonly size: number;
  readonly at: Millis;
  readonly date: number;
}

export class ReceiptTimer {
  readonly #clocks: DeviceClocks;
  #unanswered: SentStatus[] = [];

  constructor(clocks: DeviceClocks) {
    this.#clocks = clocks;
  }

  get unanswered(): number {
    return this.#unanswered.length;
  }

  sent(id: string, size: number): void {
    const at = this.#clocks.now();
    this.#unanswered = this.#unanswered.filter((one) => at - one.at < LOST_AFTER);
    this.#unanswered.push({ id, size, at, date: this.#clocks.date() });
  }

  /** Null if the receipt is for a status of another link or run, which a stalled cluster can answer late. */
  answered(id: string | undefined): SentStatus | null {
    const index = this.#unanswered.findIndex((one) => one.id === id);
    // The stream answers in order, so the earlier statuses are lost.
    return this.#unanswered.splice(0, index + 1).at(-1) ?? null;
  }

  hubTime(status: SentStatus, storedAt: number): HubTime | null {
    const roundTrip = this.#clocks.now() - status.at;
    // The receipt may have waited in the socket while the machine was suspended.
    if (Math.abs(this.#clocks.date() - status.date - roundTrip) >= MIN_JUMP) return null;
    return { time: storedAt + roundTrip / 2, roundTrip };
  }
}
