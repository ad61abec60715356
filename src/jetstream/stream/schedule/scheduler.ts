/** Fires the schedules of a stream. The last message on a subject is that subject's schedule. */
import {
  appendHeader,
  finish,
  getHeader,
  latin1Bytes,
  type Millis,
  removeHeadersWithPrefix,
  rfc3339,
  wallTime,
} from "../../../core/index.ts";
import { ApiError } from "../../errors.ts";
import type { Timer } from "../../host.ts";
import { MessageView } from "../../store/index.ts";
import { DeadlineHeap } from "../deadline-heap.ts";
import { lastSeqOn } from "../publish/checks.ts";
import { headerText, readHeaders } from "../publish/publication.ts";
import type { Stream } from "../stream.ts";
import { readSchedule } from "./pattern.ts";

const RETRY_DELAY: Millis = 1000;
/** The timer also fires this often, because the wall clock may have been set. */
const MAX_DELAY: Millis = 60_000;
const MAX_FIRINGS_PER_TURN = 1024;
/** The store's note with the time up to which all schedules have fired. */
const FIRED_NOTE = "schedules-fired";
const DROPPED_HEADERS = [
  "Nats-Schedule",
  "Nats-Expected-",
  "Nats-Msg-Id:",
  "Nats-TTL:",
  "Nats-Rollup:",
];

export class Scheduler {
  readonly #stream: Stream;
  readonly #timer: Timer;
  readonly #due = new DeadlineHeap();

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#timer = stream.host.timer(() => this.#fireDue());
  }

  /** Finds the stored schedules. One that came due while the server was down fires once. */
  start(): void {
    const { store, config } = this.#stream;
    if (!config.allow_msg_schedules) return;
    const firedUntil = Number(store.getNote(FIRED_NOTE) ?? 0);
    const view = new MessageView();
    for (const seq of finish(store.lastPerSubject(null))) {
      if (store.load(seq, view) && readHeaders(view).schedule !== "") this.add(view, firedUntil);
    }
  }

  stop(): void {
    this.#timer.clear();
  }

  /** Takes a stored schedule, without its due times up to `firedUntil`. */
  add(view: MessageView, firedUntil = 0): void {
    const schedule = readSchedule(headerText(view));
    const dueAt = schedule instanceof ApiError ? null : schedule.firstAfter(view.time, firedUntil);
    if (dueAt === null) return;
    const { store } = this.#stream;
    if (this.#due.size > 2 * store.numSubjects + 1024) this.#due.retain((seq) => store.has(seq));
    this.#due.push(dueAt, view.seq);
    this.#setTimer();
  }

  #setTimer(): void {
    if (this.#due.size === 0) return;
    this.#timer.set(Math.min(Math.max(this.#due.next - this.#stream.host.date(), 0), MAX_DELAY));
  }

  #fireDue(): void {
    const { store, host } = this.#stream;
    const now = host.date();
    const view = new MessageView();
    let firedUntil = 0;
    for (let count = 0; count < MAX_FIRINGS_PER_TURN && this.#due.next <= now; count++) {
      const dueAt = this.#due.next;
      const seq = this.#due.pop();
      if (!store.load(seq, view)) {
        if (store.has(seq)) this.#due.push(now + RETRY_DELAY, seq);
        continue;
      }
      if (lastSeqOn(this.#stream, view) !== seq) continue;
      const next = this.#fire(view, dueAt, now);
      if (next !== null) this.#due.push(next, view.seq);
      firedUntil = this.#due.next <= now ? this.#due.next - 1 : Math.floor(now);
    }
    if (firedUntil > 0) store.setNote(FIRED_NOTE, String(firedUntil));
    this.#setTimer();
  }

  /** Stores the scheduled message, and returns the next due time. */
  #fire(view: MessageView, dueAt: number, now: number): number | null {
    const stream = this.#stream;
    const own = headerText(view);
    const schedule = readSchedule(own);
    const target = getHeader(own, "Nats-Schedule-Target") ?? "";
    if (schedule instanceof ApiError || target === "") return null;
    let next = schedule.repeats ? schedule.after(dueAt) : null;
    if (next !== null && next <= now) next = schedule.after(now);

    const source = getHeader(own, "Nats-Schedule-Source") ?? "";
    const sampled = new MessageView();
    const content =
      source !== "" && stream.store.load(stream.lastSeqOf(source), sampled) ? sampled : view;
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
    stream.js.warnRarely(
      `Stream '${stream.label}' could not store a scheduled message: ${error.message}`,
    );
    return next ?? (stream.config.sealed ? null : now + RETRY_DELAY);
  }
}
