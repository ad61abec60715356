/**
 * Chooses which held messages to send again, and when. Each cause has its own schedule.
 *
 * A retry costs its bytes, and subscribers get it too. So a probe first asks the hub about the
 * stream, and the retry follows only if the stream may take it now. Where the hub cannot tell, the
 * oldest message is retried at growing intervals. Probes and retries wait for the budget.
 */
import type { Millis } from "../../core/index.ts";
import { backoff } from "../backoff.ts";
import type { Hub } from "../hub/hub.ts";
import { type Finding, type StreamFacts } from "../hub/stream-api.ts";
import { conditionOf, isFullFor, StreamRoom } from "../hub/stream-room.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { Cause, Hold } from "./holds.ts";
import type { Lane } from "./lane.ts";
import { POLICIES } from "../policy.ts";
import {
  DELAY_PER_BYTE,
  dueAt,
  MIN_DELAY,
  type RetrySchedules,
  type Schedule,
} from "./retry-schedules.ts";
import type { SendBuffer } from "./send-buffer.ts";

/** The wait of `DELAY_PER_BYTE` doubles up to this, so that the budget's few large retries cover a long time. */
const MAX_DELAY_PER_BYTE: Millis = 20;
/** A stream that is full again is probed once, and then after this part of its last wait. */
const EXPECTED_PART = 0.9;
const MESSAGES_PER_RETRY = 16;
/** One message may be at fault for an error of the stream, so retries take up to this many. */
const MAX_RETRIED = 8;
const SLOW_WIDENING = 1 / 4;
const STORE_FAILED = 10077;
const MAX_STEPS = 4096;

function delayOf({ refusal, since }: Cause, part: number, now: Millis): Millis {
  const { first, longest } = POLICIES[refusal.kind];
  return backoff(now - since, part, first || MIN_DELAY, longest);
}

export class Retries {
  readonly #buffer: SendBuffer;
  readonly #lane: Lane;
  readonly #hub: Hub;
  readonly #queue: SpoolQueue;
  readonly #record = new SpoolRecord();
  readonly #schedules: RetrySchedules;

  constructor(buffer: SendBuffer) {
    this.#buffer = buffer;
    this.#lane = buffer.lane;
    this.#hub = buffer.hub;
    this.#queue = buffer.spool.queue;
    this.#schedules = buffer.schedules;
  }

  /** Takes the steps that are due. Returns the holds whose `tried` messages are to be sent now. */
  takeDue(now: Millis): Hold[] {
    return this.#lane.holds.causes.flatMap((cause) => this.#step(cause, now));
  }

  #step(cause: Cause, now: Millis): Hold[] {
    const schedule = this.#schedules.of(cause);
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
      this.#buffer.report(cause, this.#record);
    schedule.at = this.#nextStepAt(oldest, facts !== null, bytes > 0) ?? schedule.at;
    for (const hold of holds) this.#rotate(hold, schedule, due.includes(hold), facts !== null);
    return due;
  }

  /** The time of the next step, or null for the delay of the cause's policy. */
  #nextStepAt(hold: Hold, hasFacts: boolean, isRetried: boolean): Millis | null {
    const schedule = this.#schedules.of(hold.cause);
    const { refusal, since } = hold.cause;
    const { now } = this.#hub;
    // What has settled one subject is likely to settle the next.
    if (refusal.kind === "silence")
      return this.#lane.holds.has(hold) ? schedule.silence.nextProbeAt(now) : now;
    if (refusal.kind === "staleId" && this.#record.addedBytes > 0) return now + MIN_DELAY;
    if (!hasFacts) return schedule.blindAt > now ? schedule.blindAt : null;
    const { lastWait } = this.#schedules;
    if (isRetried || lastWait?.key !== refusal.key) return null;
    return Math.max(schedule.at, since + lastWait.wait * EXPECTED_PART);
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
    if (hub.auto?.settlesSilence(this.#record.subject, finding, { since, wasIgnored }) === true)
      return false;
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
    const { flights } = this.#buffer;
    const cursor = this.#buffer.cursor.first;
    if (hold.first >= cursor) return [];
    const count = Math.min(Math.floor(hold.width), MAX_RETRIED);
    const end = typeof hold.key === "number" ? hold.key + 1 : cursor;
    const found: number[] = [];
    for (let steps = 0, from = hold.first; found.length < count; steps++) {
      if (!this.#queue.next(this.#buffer.candidate(from), record) || record.seq >= end) {
        if (found.length === 0) this.#buffer.release(hold);
        break;
      }
      from = record.seq + 1;
      if (holds.of(record) === hold) {
        if (flights.inTurn.has(record.seq) || flights.isAhead(record.seq)) break;
        found.push(record.seq);
      } else if (found.length === 0) hold.first = from;
      if (steps < MAX_STEPS) continue;
      if (found.length === 0) this.#schedules.of(hold.cause).state = "ready";
      break;
    }
    return found;
  }
}
