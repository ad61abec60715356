/**
 * The hub's time as a device knows it, by which commands expire.
 *
 * The device advances the hub's last known time only by what it has measured, so an age is never too
 * high. Its own dates say how long it was off, but may be wrong: a command that only they would
 * expire waits for the hub's time, and a date that is set back takes that downtime back.
 */
import type { Millis } from "../../core/index.ts";
import { EARLIEST_DATE } from "../../storage/index.ts";
import { DEFAULT_MAX_AGE } from "../contract/names.ts";
import type { State } from "./records.ts";

/** The hub's clock is taken to run this fast, so that a fast clock here expires nothing early. */
const HUB_CLOCK_RATE = 0.9995;
/** After this time without word from the hub, the device believes its own dates. */
const DOUBT_TIME: Millis = 3_600_000;
/** A command that seems expired at its arrival waits this long for the hub's time. */
const RECHECK_TIME: Millis = 60_000;
/** A smaller difference between the date and the monotonic clock is drift. */
const MIN_JUMP: Millis = 2000;

export interface DeviceClocks {
  now(): Millis;
  date(): number;
}

export interface Expiring {
  /** 0 for a plain command. */
  readonly streamSeq: number;
  /** The state's `downtime` when it arrived. */
  readonly downtime: Millis;
  readonly hubTime: number;
  /** Its `Nats-TTL`: 0 if it has none, and infinite for "never". */
  readonly ttl: Millis;
}

export class HubClock {
  /** How long before this start the state was saved, by the device's dates. */
  readonly downtime: Millis;
  /** Whether the hub has told its time since the start. */
  isKnown = false;
  /** Until then, a command with a TTL waits for that. Some hubs deliver one that has expired. */
  awaitedUntil: Millis = 0;
  readonly #clocks: DeviceClocks;
  readonly #state: State;
  readonly #startedAt: Millis;
  /** The date minus the monotonic clock. */
  #offset: Millis;
  /** Such commands, each with the end of its wait. */
  readonly #rechecks = new Map<Expiring, Millis>();
  /** A time that the hub had reached at `at`. */
  #mark: { readonly time: number; readonly at: Millis };

  constructor(clocks: DeviceClocks, state: State) {
    this.#clocks = clocks;
    this.#state = state;
    this.downtime =
      state.date < EARLIEST_DATE ? 0 : Math.max(0, Math.floor(clocks.date()) - state.date);
    state.downtime += this.downtime;
    this.#startedAt = clocks.now();
    this.#offset = state.date - this.#startedAt;
    this.#followDate();
    this.#mark = { time: state.hub_time, at: this.#startedAt };
  }

  /** Call it with the timestamp of a new command, before the state records that command. */
  stamped(time: number, seq: number): void {
    if (!this.isKnown) this.#state.untimed_seq ||= seq;
    // An earlier timestamp at a later sequence means that the hub's clock was set back.
    const isSetBack = time < this.#state.last_time && seq > this.#state.last_seq;
    if (isSetBack || time > this.#time) this.#mark = { time, at: this.#clocks.now() };
  }

  /** The hub sends no expired command, so its clock may have been set back since it told its time. */
  arrived(command: Expiring): void {
    if (this.#state.max_age !== 0 && this.timeLeft(command) <= 0)
      this.#rechecks.set(command, this.#clocks.now() + RECHECK_TIME);
  }

  /** Whether such a command waits for the hub's time. */
  needsRecheck(): boolean {
    for (const [command, end] of this.#rechecks)
      if (end <= this.#clocks.now()) this.#rechecks.delete(command);
    return this.#rechecks.size > 0;
  }

  /** The hub has told its time, and perhaps the `max_age` of its commands (0 for no limit). */
  told(time: number, maxAge: Millis | null): void {
    const state = this.#state;
    this.#mark = { time, at: this.#clocks.now() };
    if (maxAge !== null) state.max_age = Math.ceil(maxAge) || -1;
    state.checked_downtime = state.downtime;
    state.untimed_seq = 0;
    this.isKnown = true;
    this.#rechecks.clear();
  }

  /** The machine has measured a time for which its monotonic clock stood still. */
  slept(time: Millis): void {
    this.#mark = { ...this.#mark, at: this.#mark.at - time };
  }

  /** Writes both times into the state. */
  save(): void {
    this.#followDate();
    this.#state.hub_time = Math.floor(this.#time);
    this.#state.date = Math.floor(this.#clocks.date());
  }

  ageOf({ hubTime }: Expiring): Millis {
    return Math.max(0, this.#time - hubTime);
  }

  /** The time until a command expires. */
  timeLeft(command: Expiring): Millis {
    const { ttl } = command;
    return ttl === Infinity ? ttl : Math.min(ttl || Infinity, this.#maxAge) - this.ageOf(command);
  }

  /** Returns the limit that a command has reached. One in doubt is neither removed nor delivered. */
  judge(command: Expiring): "valid" | "doubtful" | "ttl" | "max_age" {
    this.#followDate();
    const { ttl, downtime } = command;
    const [state, now] = [this.#state, this.#clocks.now()];
    const byTtl = ttl === Infinity || (ttl > 0 && ttl < this.#maxAge);
    const left = this.timeLeft(command);
    const unmeasured = Math.max(0, state.downtime - Math.max(downtime, state.checked_downtime));
    if (left > unmeasured) {
      // The manager may have called such a request expired, so it waits for a hub that sends receipts.
      const isUntimed = state.max_age !== 0 && command.streamSeq >= (state.untimed_seq || Infinity);
      const awaitsHub =
        byTtl && ttl < Infinity && !this.isKnown && (isUntimed || now < this.awaitedUntil);
      return awaitsHub ? "doubtful" : "valid";
    }
    if (now < (this.#rechecks.get(command) ?? -Infinity)) return "doubtful";
    if (left > 0 && now < this.#startedAt + DOUBT_TIME) return "doubtful";
    return byTtl ? "ttl" : "max_age";
  }

  #followDate(): void {
    const state = this.#state;
    const date = this.#clocks.date();
    const offset = date - this.#clocks.now();
    const correction = Math.floor(this.#offset - offset);
    this.#offset = offset;
    // A command that has arrived since the start counts from the uncorrected downtime.
    if (correction >= MIN_JUMP && date >= EARLIEST_DATE && state.untimed_seq === 0)
      state.downtime = Math.max(state.checked_downtime, state.downtime - correction);
  }

  get #maxAge(): Millis {
    return this.#state.max_age < 0 ? Infinity : this.#state.max_age || DEFAULT_MAX_AGE;
  }

  /** The earliest that the hub's time can be, or 0. */
  get #time(): number {
    const { time, at } = this.#mark;
    return time === 0 ? 0 : time + (this.#clocks.now() - at) * HUB_CLOCK_RATE;
  }
}
