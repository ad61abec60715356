/**
 * Notices deliveries that went to another store of the same device, such as an earlier card or a
 * clone. The consumer numbers its deliveries, so those leave a gap. A command that went into a dead
 * link and then expired leaves one too, so a gap is reported only with a second sign of another store.
 */
import { getHeader, isTextSubset, type Latin1, latin1ToUtf8 } from "../../core/index.ts";
import { DEFAULT_MAX_AGE } from "../contract/names.ts";
import { type Delivery, isSameStream } from "./delivery.ts";
import type { Counter, State } from "./records.ts";

/** Call it for a new command, before the state records it. `subjects` are the device's. */
export function noteGap(state: State, delivery: Delivery, subjects: readonly Latin1[]): void {
  const { seq, consumerSeq, count, time } = delivery;
  const isContinued = isSameStream(state, delivery);
  if (!isContinued) state.consumer_seq = state.complete_after = state.taken_seq = 0;
  if (consumerSeq - count <= state.consumer_seq) return;
  state.complete_after = Math.max(state.complete_after, seq - 1);
  // A queue that 0.3.0 wrote has not recorded its deliveries.
  if (isContinued && state.consumer_seq === 0) return;
  state.taken_seq = Math.max(state.taken_seq, seq - 1);
  state.taken_subjects = subjects.map(latin1ToUtf8);
  state.missed_at = time;
  if (state.last_seq === 0) state.other_store_at = time;
}

/**
 * Call it for each delivery, before the state records it. A hub that is restored from a backup counts
 * deliveries again, and has lost results. A new leader of the consumer repeats only the last command.
 */
export function noteRewind(state: State, { consumerSeq, seq, time }: Delivery): void {
  const isLast = seq === state.last_seq && time === state.last_time;
  if (consumerSeq <= state.consumer_seq && !isLast) state.rewound_at = state.last_time;
}

/**
 * A receipt names the sequence of the device's previous status, which another store may have sent.
 * If it has, the result is the date of this store's last receipt, or 0 if there was none. Otherwise it is null.
 * `later` counts the statuses that are still on their way.
 */
export function noteReceipt(state: State, header: string, time: number, later = 0): number | null {
  const [seq = 0, previous = 0] = ["Nats-Sequence", "Nats-Last-Sequence"].map(
    (name) => Number(getHeader(header, name)) || 0,
  );
  if (seq === 0) return null;
  const isOther = state.unconfirmed_statuses - later <= 1 && previous > state.status_seq;
  const before = state.receipt_at;
  if (isOther && state.status_seq > 0) state.other_store_at = time;
  [state.status_seq, state.unconfirmed_statuses, state.receipt_at] = [seq, later, time];
  return isOther ? before : null;
}

/** When the device last missed commands that another store has taken, by the hub's clock, or 0. */
export const takenElsewhereAt = ({ missed_at, other_store_at }: State): number =>
  Math.abs(missed_at - other_store_at) < DEFAULT_MAX_AGE ? missed_at : 0;

/** Whether a recreated consumer repeats a command from before the last gap. */
export function isTakenElsewhere(state: State, delivery: Delivery): boolean {
  if (delivery.seq > state.taken_seq || !isSameStream(state, delivery)) return false;
  return state.taken_subjects.some((pattern) =>
    isTextSubset(latin1ToUtf8(delivery.subject), pattern),
  );
}

/** What a stand-in tells the queue that replaces it. */
export interface Handover {
  /** Its last finished command. The hub repeats that one if the acknowledgement was lost. */
  readonly finished: Delivery | null;
  readonly state: Readonly<State>;
}

/** Adds a stand-in's counts, and its statuses, which would otherwise pass for those of another store. */
export function continueState(state: State, { state: standIn }: Handover): void {
  for (const key of Object.keys(state) as (keyof State)[])
    if (isCounter(key)) state[key] += standIn[key];
  if (standIn.status_seq > 0)
    [state.status_seq, state.unconfirmed_statuses] = [standIn.status_seq, 0];
  state.unconfirmed_statuses += standIn.unconfirmed_statuses;
}

const isCounter = (key: keyof State): key is Counter =>
  key === "delivered" || key.startsWith("discarded_");

/**
 * Keeps a device whose queue could not be opened from taking a command that this queue may hold.
 * The queue would run that command again after its repair.
 *
 * The consumer has one unacknowledged command at a time, so only that one is in doubt. A command is
 * new if this run has seen its first delivery, or if the hub stored it during this run.
 */
export class StandInGuard {
  /** The last delivery was refused, and must stay unacknowledged at the hub. */
  isHolding = false;
  #hasTaken = false;
  #firstHubTime = Infinity;
  /** The last plain command, with its sequence in the queue. A stand-in runs no request. */
  #last: { readonly delivery: Delivery | null; readonly seq: number } = { delivery: null, seq: 0 };

  told(hubTime: number): void {
    this.#firstHubTime = Math.min(this.#firstHubTime, hubTime);
  }

  admits({ count, time }: Delivery): boolean {
    this.#hasTaken ||= count === 1 || time > this.#firstHubTime;
    this.isHolding = !this.#hasTaken;
    return this.#hasTaken;
  }

  /** `command` is null if an earlier stand-in has finished it. */
  took(delivery: Delivery | null, command: { readonly seq: number } | null): void {
    this.#last = { delivery, seq: command?.seq ?? 0 };
  }

  handover(state: State, commands: ReadonlyMap<number, unknown>): Handover {
    return { finished: commands.has(this.#last.seq) ? null : this.#last.delivery, state };
  }
}
