/** When the next probe or retry is due for each cause of holds on one link. `retries.ts` takes those steps. */
import { isSubset, type Latin1, type Millis } from "../../core/index.ts";
import type { Hub } from "../hub/hub.ts";
import type { Finding } from "../hub/stream-api.ts";
import type { StreamRoom } from "../hub/stream-room.ts";
import type { SpoolQueue } from "../queue.ts";
import type { Cause } from "./holds.ts";
import type { Lane } from "./lane.ts";
import { POLICIES } from "../policy.ts";
import { SilenceWatch } from "./silence-watch.ts";

export const MIN_DELAY: Millis = 500;
/** A retry without a sign of success waits at least this long for each byte. */
export const DELAY_PER_BYTE: Millis = 0.2;
/** A stream that has given a late answer is not probed for this long. */
const LATE_ANSWER_DELAY: Millis = 10_000;
/** After this time, the budget may pay for a large message on a link that is no longer than before. */
const INTERRUPTED_DELAY: Millis = 600_000;

export interface Schedule {
  /** `waiting`: the next step is due at `at`. `probing`: it follows the result. `ready`: it is due. */
  state: "waiting" | "probing" | "ready";
  at: Millis;
  /** The result of a probe, or `likely` if something else shows that a retry should succeed. */
  evidence: Finding | "likely" | null;
  /** The stream's condition at the last retry, and when a retry is due without a change in it. */
  condition: string;
  blindAt: Millis;
  silence: SilenceWatch;
  /** The room that the stream has left after the last retry, if that is known and limited. */
  room: StreamRoom | null;
}

export const dueAt = ({ state, at }: Schedule): Millis =>
  state === "waiting" ? at : state === "ready" ? 0 : Infinity;

export class RetrySchedules {
  /** How long a stream was full before it last had some room. */
  lastWait: { readonly key: string; readonly wait: Millis } | null = null;
  readonly #lane: Lane;
  readonly #hub: Hub;
  readonly #queue: SpoolQueue;
  readonly #schedules = new WeakMap<Cause, Schedule>();
  readonly #startedAt: Millis;

  constructor(lane: Lane, hub: Hub, queue: SpoolQueue) {
    this.#lane = lane;
    this.#hub = hub;
    this.#queue = queue;
    this.#startedAt = hub.now;
  }

  get nextAt(): Millis {
    return Math.min(...this.#lane.holds.causes.map((cause) => dueAt(this.of(cause))));
  }

  /** The peer subscribed to `pattern`, as a stream does when it has a new leader. */
  subscribed(pattern: Latin1): void {
    for (const cause of this.#lane.holds.causes) {
      const [{ key } = { key: 0 }] = cause.holds;
      if (cause.refusal.kind === "silence" && typeof key === "string" && isSubset(key, pattern))
        this.expectSuccess(cause, MIN_DELAY / 2);
    }
  }

  /** Retries after this delay, without a probe. */
  expectSuccess(cause: Cause, delay: Millis = 0): void {
    const schedule = this.of(cause);
    const at = Math.min(dueAt(schedule), this.#hub.now + delay);
    Object.assign(schedule, { state: "waiting", at, evidence: "likely" });
  }

  /** A silent stream has given a late answer, so more may follow. */
  postpone(cause: Cause): void {
    const { now, link } = this.#hub;
    const silence = new SilenceWatch(now, link.bytesAheadOfAnswers);
    const at = now + LATE_ANSWER_DELAY;
    Object.assign(this.of(cause), { state: "waiting", at, evidence: null, silence });
  }

  /** A stream has accepted a retry. Returns the room that it has left, if that is known and limited. */
  accepted(cause: Cause): StreamRoom | null {
    const { room } = this.of(cause);
    const wait = Math.min(this.#hub.now - cause.since, POLICIES.stream.longest);
    this.lastWait = room === null ? null : { key: cause.refusal.key, wait };
    return room;
  }

  of(cause: Cause): Schedule {
    let schedule = this.#schedules.get(cause);
    if (schedule !== undefined) return schedule;
    const silence = new SilenceWatch(cause.since, this.#hub.link.bytesAheadOfAnswers);
    const [{ first } = { first: 0 }] = cause.holds;
    const blindAt = cause.since + this.#queue.sizeOf(first) * DELAY_PER_BYTE;
    const at = this.#firstStepAt(cause);
    schedule = {
      state: "waiting",
      at,
      evidence: null,
      condition: "",
      blindAt,
      silence,
      room: null,
    };
    this.#schedules.set(cause, schedule);
    return schedule;
  }

  #firstStepAt({ refusal, since }: Cause): Millis {
    const { now, budget } = this.#hub;
    const { first } = POLICIES[refusal.kind];
    if (refusal.kind !== "interrupted") return now + first;
    const isAffordable = now - since > INTERRUPTED_DELAY && budget.hasNoDebt;
    return this.#startedAt + (isAffordable ? first : 2 * this.#lane.longestInterrupted);
  }
}
