/**
 * Chooses which held messages to send again, and when. Each cause has its own schedule.
 *
 * A retry costs its bytes, and subscribers get it too. So a probe first asks the hub about the
 * stream, and the retry follows only if the stream may take it now. Where the hub cannot tell, the
 * oldest message is retried at growing intervals. Probes and retries wait for the budget.
 */
import { isSubset, type Latin1, type Millis } from "../../core/index.ts";
import { backoff } from "../backoff.ts";
import type { Hub } from "../hub/hub.ts";
import { type Finding, type StreamFacts } from "../hub/stream-api.ts";
import { conditionOf, isFullFor, StreamRoom } from "../hub/stream-room.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { Cause, Hold } from "./holds.ts";
import type { Lane } from "./lane.ts";
import { POLICIES } from "./policy.ts";
import { SilenceWatch } from "./silence-watch.ts";

const MIN_DELAY: Millis = 500;
/** A retry without a sign of success waits at least this long for each byte. */
const DELAY_PER_BYTE: Millis = 0.2;
/** That wait doubles up to this, so that the budget's few large retries cover a long time. */
const MAX_DELAY_PER_BYTE: Millis = 20;
/** A stream that has given a late answer is not probed for this long. */
const LATE_ANSWER_DELAY: Millis = 10_000;
/** After this time, the budget may pay for a large message on a link that is no longer than before. */
const INTERRUPTED_DELAY: Millis = 600_000;
/** A stream that is full again is probed once, and then after this part of its last wait. */
const EXPECTED_PART = 0.9;
const MESSAGES_PER_RETRY = 16;
/** One message may be at fault for an error of the stream, so retries take up to this many. */
const MAX_RETRIED = 8;
const SLOW_WIDENING = 1 / 4;
const STORE_FAILED = 10077;
const MAX_STEPS = 4096;

export interface RetryOwner {
  /** The messages below this sequence were sent or skipped. */
  readonly cursor: number;
  /** The first sequence at or after `from` that may belong to the lane. */
  candidate(from: number): number;
  isInFlight(seq: number): boolean;
  release(hold: Hold): void;
  /** A silence has turned out to be no mere delay. */
  report(cause: Cause, record: SpoolRecord): void;
}

interface Schedule {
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

const dueAt = ({ state, at }: Schedule): Millis =>
  state === "waiting" ? at : state === "ready" ? 0 : Infinity;

function delayOf({ refusal, since }: Cause, part: number, now: Millis): Millis {
  const { first, longest } = POLICIES[refusal.kind];
  return backoff(now - since, part, first || MIN_DELAY, longest);
}

export class Retries {
  readonly #owner: RetryOwner;
  readonly #lane: Lane;
  readonly #hub: Hub;
  readonly #queue: SpoolQueue;
  readonly #record = new SpoolRecord();
  readonly #schedules = new WeakMap<Cause, Schedule>();
  readonly #startedAt: Millis;
  /** How long a stream was full before it last had some room. */
  #lastWait: { readonly key: string; readonly wait: Millis } | null = null;

  constructor(owner: RetryOwner, lane: Lane, hub: Hub, queue: SpoolQueue) {
    this.#owner = owner;
    this.#lane = lane;
    this.#hub = hub;
    this.#queue = queue;
    this.#startedAt = hub.now;
  }

  get nextAt(): Millis {
    return Math.min(...this.#lane.holds.causes.map((cause) => dueAt(this.#scheduleOf(cause))));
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
    const schedule = this.#scheduleOf(cause);
    const at = Math.min(dueAt(schedule), this.#hub.now + delay);
    Object.assign(schedule, { state: "waiting", at, evidence: "likely" });
  }

  /** A silent stream has given a late answer, so more may follow. */
  postpone(cause: Cause): void {
    const { now, link } = this.#hub;
    const silence = new SilenceWatch(now, link.bytesAheadOfAnswers);
    const at = now + LATE_ANSWER_DELAY;
    Object.assign(this.#scheduleOf(cause), { state: "waiting", at, evidence: null, silence });
  }

  /** A stream has accepted a retry. Returns the room that it has left, if that is known and limited. */
  accepted(cause: Cause): StreamRoom | null {
    const { room } = this.#scheduleOf(cause);
    const wait = Math.min(this.#hub.now - cause.since, POLICIES.stream.longest);
    this.#lastWait = room === null ? null : { key: cause.refusal.key, wait };
    return room;
  }

  /** Takes the steps that are due. Returns the holds whose `tried` messages are to be sent now. */
  takeDue(now: Millis): Hold[] {
    return this.#lane.holds.causes.flatMap((cause) => this.#step(cause, now));
  }

  #step(cause: Cause, now: Millis): Hold[] {
    const schedule = this.#scheduleOf(cause);
    if (dueAt(schedule) > now || cause.holds.size === 0) return [];
    const { kind } = cause.refusal;
    schedule.state = "waiting";
    schedule.at = now + delayOf(cause, 1 / 3, now);
    const holds = this.#nextHolds(cause);
    const [oldest] = holds;
    if (oldest === undefined) return [];
    const evidence = this.#evidence(cause, schedule, oldest);
    if (evidence === null) return [];
    schedule.evidence = null;
    const facts = evidence !== "likely" && evidence.kind === "stream" ? evidence.facts : null;
    const condition = facts === null ? schedule.condition : conditionOf(facts, kind === "stream");
    const isPromising = evidence === "likely" || condition !== schedule.condition;
    const mayWork =
      evidence !== "likely" && kind === "silence"
        ? this.#retriesSilence(schedule, oldest, evidence)
        : isPromising || now >= schedule.blindAt;
    const fitting = mayWork ? holds.filter((hold) => !this.#isFull(facts, hold)) : [];
    const due = this.#affordable(fitting, isPromising);
    const bytes = due.reduce((sum, hold) => sum + this.#sizeOf(hold), 0);
    if (bytes > 0) {
      const doubled = Math.min(now - cause.since, bytes * MAX_DELAY_PER_BYTE);
      schedule.blindAt =
        now + Math.max(delayOf(cause, 1 / 2, now), bytes * DELAY_PER_BYTE, doubled);
      schedule.condition = condition;
      schedule.room = facts !== null && kind === "stream" ? this.#roomAfter(facts, due) : null;
    }
    if (kind === "silence")
      schedule.silence.retried(due[0] ?? null, facts?.hasLeader === true, now);
    // The answer to a probe comes the same way as acknowledgements, so those are not merely late.
    if (cause.report === "" && (bytes > 0 || facts !== null))
      this.#owner.report(cause, this.#record);
    schedule.at = this.#nextStepAt(oldest, facts !== null, bytes > 0) ?? schedule.at;
    for (const hold of holds) this.#rotate(hold, schedule, due.includes(hold), facts !== null);
    return due;
  }

  /** The time of the next step, or null for the delay of the cause's policy. */
  #nextStepAt(hold: Hold, hasFacts: boolean, isRetried: boolean): Millis | null {
    const schedule = this.#scheduleOf(hold.cause);
    const { refusal, since } = hold.cause;
    const { now } = this.#hub;
    // What has settled one subject is likely to settle the next.
    if (refusal.kind === "silence")
      return this.#lane.holds.has(hold) ? schedule.silence.nextProbeAt(now) : now;
    if (refusal.kind === "staleId" && this.#record.addedBytes > 0) return now + MIN_DELAY;
    if (!hasFacts) return schedule.blindAt > now ? schedule.blindAt : null;
    if (isRetried || this.#lastWait?.key !== refusal.key) return null;
    return Math.max(schedule.at, since + this.#lastWait.wait * EXPECTED_PART);
  }

  #scheduleOf(cause: Cause): Schedule {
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

  /** The holds whose turn it is, each with the messages that a retry would take. */
  #nextHolds(cause: Cause): Hold[] {
    const holds: Hold[] = [];
    for (const hold of cause.holds) {
      hold.tried = this.#oldestOf(hold);
      if (hold.tried.length > 0) holds.push(hold);
      const limit = typeof hold.key === "number" ? MESSAGES_PER_RETRY : 1;
      if (holds.length === limit || (this.#lane.holds.has(hold) && hold.tried.length === 0)) break;
    }
    return holds;
  }

  /** Returns what is known about the cause, or null after starting to find out. */
  #evidence(cause: Cause, schedule: Schedule, { first, tried }: Hold): Finding | "likely" | null {
    const { refusal } = cause;
    if (!POLICIES[refusal.kind].probes) return "likely";
    if (schedule.evidence !== null) return schedule.evidence;
    if (!this.#queue.read(tried[0] ?? first, this.#record)) return null;
    schedule.state = "probing";
    const isAsked = this.#hub.probe(refusal, this.#record.subject, (evidence) => {
      // Only the first result counts, and only if nothing has happened meanwhile.
      if (schedule.state === "probing") Object.assign(schedule, { state: "ready", evidence });
    });
    if (!isAsked || dueAt(schedule) === 0) schedule.state = "waiting";
    return schedule.evidence;
  }

  /** Draws the conclusion from the probe of a silent subject. Returns true if a retry is due. */
  #retriesSilence({ silence }: Schedule, hold: Hold, finding: Finding): boolean {
    const hub = this.#hub;
    const { now } = hub;
    const { since } = hold.cause;
    if (!this.#queue.read(hold.tried[0] ?? 0, this.#record)) return false;
    const wasIgnored = silence.ignored === hold;
    if (hub.settlesSilence(this.#record.subject, finding, { since, wasIgnored })) return false;
    return silence.shouldRetry(finding, now, hub.link.bytesAheadOfAnswers);
  }

  #affordable(holds: readonly Hold[], isPromising: boolean): Hold[] {
    const { budget } = this.#hub;
    let bytes = 0;
    return holds.filter((hold, i) => {
      bytes += this.#sizeOf(hold);
      if (!POLICIES[hold.cause.refusal.kind].budgeted) return true;
      return i === 0 ? budget.allowsRetry(bytes, isPromising) : budget.covers(bytes);
    });
  }

  #isFull(facts: StreamFacts | null, { tried }: Hold): boolean {
    const record = this.#record;
    return (
      facts !== null &&
      tried.every((seq) => this.#queue.read(seq, record) && isFullFor(facts, record))
    );
  }

  #roomAfter(facts: StreamFacts, retried: readonly Hold[]): StreamRoom | null {
    const room = StreamRoom.of(facts);
    for (const seq of retried.flatMap(({ tried }) => tried))
      if (this.#queue.read(seq, this.#record)) room?.take(this.#record);
    return room;
  }

  #sizeOf({ tried }: Hold): number {
    return tried.reduce((sum, seq) => sum + this.#queue.sizeOf(seq), 0);
  }

  #rotate(hold: Hold, { silence }: Schedule, isRetried: boolean, hasFacts: boolean): void {
    const { holds, refusal } = hold.cause;
    // If the stream is known to have room, the oldest message is more likely at fault.
    if (isRetried && refusal.code === STORE_FAILED) hold.width += hasFacts ? 1 : SLOW_WIDENING;
    // A silent subject keeps its turn for the probe that follows its retry.
    if (silence.ignored !== hold && (isRetried || hasFacts) && holds.delete(hold)) holds.add(hold);
  }

  /** Chooses the messages for a retry, and ends a hold that has none left. */
  #oldestOf(hold: Hold): number[] {
    const record = this.#record;
    const { holds } = this.#lane;
    const { cursor } = this.#owner;
    if (hold.first >= cursor) return [];
    const count = Math.min(Math.floor(hold.width), MAX_RETRIED);
    const end = typeof hold.key === "number" ? hold.key + 1 : cursor;
    const found: number[] = [];
    for (let steps = 0, from = hold.first; found.length < count; steps++) {
      if (!this.#queue.next(this.#owner.candidate(from), record) || record.seq >= end) {
        if (found.length === 0) this.#owner.release(hold);
        break;
      }
      from = record.seq + 1;
      if (holds.of(record) === hold) {
        if (this.#owner.isInFlight(record.seq)) break;
        found.push(record.seq);
      } else if (found.length === 0) hold.first = from;
      if (steps < MAX_STEPS) continue;
      if (found.length === 0) this.#scheduleOf(hold.cause).state = "ready";
      break;
    }
    return found;
  }
}
