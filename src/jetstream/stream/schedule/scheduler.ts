/**
 * Fires the schedules of a stream. A schedule lasts until a later message on its subject replaces or
 * cancels it. A message that another schedule has fired there does neither.
 */
import {
  appendHeader,
  getHeader,
  latin1Bytes,
  type Millis,
  removeHeadersWithPrefix,
  rfc3339,
  wallTime,
} from "../../../core/index.ts";
import { ApiError } from "../../base/errors.ts";
import type { Timer } from "../../base/host.ts";
import type { Work } from "../../base/worker.ts";
import { loadMessage, loadNearest, MessageView, StepMeter } from "../../store/index.ts";
import type { SelfWritingStream } from "../context.ts";
import { DeadlineHeap } from "../deadline-heap.ts";
import { lastSeqOn } from "../publish/checks.ts";
import { headerText, readHeaders } from "../publish/publication.ts";
import { readSchedule, type Schedule } from "./pattern.ts";

const RETRY_DELAY: Millis = 1000;
/** The timer also fires this often, because the date and the monotonic clock drift apart. */
const MAX_DELAY: Millis = 60_000;
/** If the date goes back by less than this, a cron schedule does not fire for the same time again. */
const MAX_CORRECTION: Millis = 60_000;
/** A firing costs about as much as reading this many messages. */
const FIRING_COST = 16;
/** The store's note that says up to when all schedules have fired. See `Fired`. */
const FIRED_NOTE = "schedules-fired";
const DROPPED_HEADERS = [
  "Nats-Schedule",
  "Nats-Expected-",
  "Nats-Msg-Id:",
  "Nats-TTL:",
  "Nats-Rollup:",
];

/** The latest date of any firing; then the date and the stream's sequence at the last firing. */
type Fired = readonly [latest: number, date: number, seq: number];

function isFired(view: MessageView): boolean {
  const { schedule, scheduler } = readHeaders(view);
  return schedule === "" && scheduler !== "";
}

function firstSeqOn({ store }: SelfWritingStream, view: MessageView): number {
  const handle = store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd);
  return handle === 0 ? 0 : store.subjectFirstSeq(handle);
}

export class ScheduleRunner {
  readonly #stream: SelfWritingStream;
  readonly #timer: Timer;
  /** Replaced when the date jumps or the stream stops, which also ends the run in progress. */
  #due = new DeadlineHeap();
  /** The schedules up to this sequence are not in the heap yet. */
  #unreadUpTo = 0;
  /** By the sequence of a schedule, the last later message on its subject that has been checked. */
  readonly #checkedUpTo = new Map<number, number>();
  #isRunning = false;

  constructor(stream: SelfWritingStream) {
    this.#stream = stream;
    this.#timer = stream.host.timer(() => stream.worker.start(this.#run()));
  }

  get memory(): number {
    return this.#due.bytes;
  }

  /**
   * Finds the stored schedules, at the start and after the date has jumped. One that came due
   * meanwhile fires once.
   */
  start(): void {
    const { store, config } = this.#stream;
    if (!config.allow_msg_schedules) return;
    this.#due = new DeadlineHeap();
    this.#checkedUpTo.clear();
    this.#unreadUpTo = store.lastSeq;
    this.#setTimer();
  }

  stop(): void {
    this.#due = new DeadlineHeap();
    this.#unreadUpTo = 0;
    this.#timer.clear();
  }

  /** Takes a schedule that was just stored. */
  add(view: MessageView): void {
    const schedule = readSchedule(headerText(view));
    const dueAt = schedule instanceof ApiError ? null : schedule.firstAfter(view.time, 0);
    if (dueAt === null) return;
    this.#due.push(dueAt, view.seq);
    this.#setTimer();
  }

  get #hasStaleEntries(): boolean {
    return this.#due.size > 2 * this.#stream.store.messages + 1024;
  }

  #setTimer(): void {
    const next = this.#unreadUpTo > 0 || this.#hasStaleEntries ? -Infinity : this.#due.next;
    if (this.#isRunning || next === Infinity) return;
    this.#timer.set(Math.min(Math.max(next - this.#stream.host.date(), 0), MAX_DELAY));
  }

  *#run(): Work {
    const { store, clock } = this.#stream;
    if (this.#isRunning || this.#stream.isStopped) return;
    this.#isRunning = true;
    const now = clock.date();
    const due = this.#due;
    try {
      if (this.#unreadUpTo > 0) yield* this.#readStored(due, now);
      if (this.#hasStaleEntries) {
        this.#checkedUpTo.clear();
        yield* due.retain((seq) => store.has(seq));
      }
      yield* this.#fireDue(due, now);
    } finally {
      this.#isRunning = false;
    }
    this.#setTimer();
  }

  *#readStored(due: DeadlineHeap, now: number): Work {
    const stream = this.#stream;
    const last = this.#unreadUpTo;
    const view = new MessageView();
    const meter = new StepMeter();
    this.#unreadUpTo = 0;
    for (const seq of yield* stream.store.lastPerSubject(null, last)) {
      if (meter.isSpent()) yield;
      let isLoaded = yield* loadMessage(stream.store, seq, view);
      // A schedule removes the earlier messages of its subject, so it is the first one there.
      if (isLoaded && isFired(view))
        isLoaded = yield* loadMessage(stream.store, firstSeqOn(stream, view), view);
      if (due !== this.#due) return;
      if (stream.store.isWaiting) return this.start();
      if (!isLoaded || readHeaders(view).schedule === "") continue;
      const schedule = readSchedule(headerText(view));
      const dueAt = schedule instanceof ApiError ? null : this.#resume(schedule, view, now);
      if (dueAt !== null && view.seq <= last) due.push(dueAt, view.seq);
    }
  }

  /** The next due time of a stored schedule. */
  #resume(schedule: Schedule, view: MessageView, now: number): number | null {
    const { clock } = this.#stream;
    const [latest, date, seq] = this.#fired;
    const storedAt = clock.dateOf(view.seq, view.time);
    if (schedule.isInterval === true) {
      const firedAt = seq < view.seq ? -Infinity : clock.dateOf(seq, date);
      return schedule.firstAfter(Math.min(storedAt, now), Math.min(firedAt, now));
    }
    const doneUntil = Math.max(latest, storedAt, view.time);
    return schedule.after(doneUntil > now + MAX_CORRECTION ? now : doneUntil);
  }

  get #fired(): Fired {
    const { store } = this.#stream;
    const numbers = store.getNote(FIRED_NOTE)?.split(" ").map(Number) ?? [0, 0, 0];
    // An earlier release wrote only the first number.
    const [latest = 0, date = latest, seq = store.lastSeq] = numbers;
    return [latest, date, seq];
  }

  *#fireDue(due: DeadlineHeap, now: number): Work {
    const stream = this.#stream;
    const view = new MessageView();
    const meter = new StepMeter();
    while (due === this.#due && due.next <= now) {
      const dueAt = due.next;
      const seq = due.pop();
      if (meter.isSpent(FIRING_COST)) yield;
      const checked = this.#checkedUpTo.get(seq) ?? seq;
      this.#checkedUpTo.delete(seq);
      const isLoaded = yield* loadMessage(stream.store, seq, view);
      const content = isLoaded ? yield* this.#contentOf(view) : null;
      const isCancelled = isLoaded && (yield* this.#isCancelled(view, checked));
      if (stream.store.isWaiting) {
        due.push(now + RETRY_DELAY, seq);
        continue;
      }
      if (content === null || isCancelled || due !== this.#due || !stream.store.has(seq)) continue;
      const last = lastSeqOn(stream, view);
      const next = this.#fire(view, content, dueAt, now);
      if (next !== null) due.push(next, seq);
      if (next !== null && last > seq) this.#checkedUpTo.set(seq, last);
      const until = due.next <= now ? due.next - 1 : Math.floor(now);
      const fired: Fired = [Math.max(this.#fired[0], until), until, stream.store.lastSeq];
      stream.store.setNote(FIRED_NOTE, fired.join(" "));
    }
  }

  /** Whether the schedule's subject has a message after `checked` that no schedule has fired. */
  *#isCancelled(schedule: MessageView, checked: number): Work<boolean> {
    const stream = this.#stream;
    if (lastSeqOn(stream, schedule) <= checked) return false;
    const filter = stream.store.filter([schedule.subject()]);
    const later = new MessageView({ isTransient: true });
    const meter = new StepMeter();
    for (let seq = checked; yield* loadNearest(stream.store, filter, seq + 1, 1, later);) {
      if (!isFired(later)) return true;
      seq = later.seq;
      if (meter.isSpent()) yield;
    }
    return false;
  }

  /** The last message of the schedule's source, or else the schedule itself. */
  *#contentOf(schedule: MessageView): Work<MessageView> {
    const { store } = this.#stream;
    const source = getHeader(headerText(schedule), "Nats-Schedule-Source") ?? "";
    const sampled = new MessageView();
    return source !== "" &&
      (yield* loadNearest(store, store.filter([source]), Infinity, -1, sampled))
      ? sampled
      : schedule;
  }

  /** Stores the scheduled message, and returns the next due time. */
  #fire(view: MessageView, content: MessageView, dueAt: number, now: number): number | null {
    const stream = this.#stream;
    const own = headerText(view);
    const schedule = readSchedule(own);
    const target = getHeader(own, "Nats-Schedule-Target") ?? "";
    if (schedule instanceof ApiError || target === "") return null;
    let next = schedule.repeats ? schedule.after(dueAt) : null;
    if (next !== null && next <= now) next = schedule.after(now);

    let header = DROPPED_HEADERS.reduce(removeHeadersWithPrefix, headerText(content));
    header = appendHeader(header, "Nats-Scheduler", view.subject());
    header = appendHeader(
      header,
      "Nats-Schedule-Next",
      next === null ? "purge" : rfc3339(wallTime(next)),
    );
    for (const name of ["TTL", "Rollup"]) {
      const value = getHeader(own, `Nats-Schedule-${name}`) ?? "";
      if (value !== "") header = appendHeader(header, `Nats-${name}`, value);
    }
    const error = stream.writer.storeOwn(
      latin1Bytes(target),
      latin1Bytes(header),
      content.payload(),
    );
    if (error === null) return next;
    stream.warnRarely(
      `Stream '${stream.label}' could not store a scheduled message: ${error.message}`,
    );
    return next ?? (stream.config.sealed ? null : now + RETRY_DELAY);
  }
}
