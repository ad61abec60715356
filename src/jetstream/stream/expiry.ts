/** Removes messages by `max_age` and by their own TTL, and writes subject delete markers. */
import {
  formatDuration,
  getHeader,
  type Latin1,
  latin1Bytes,
  type Millis,
  type Task,
  VERSION_LINE,
} from "../../core/index.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import type { Timer } from "../base/host.ts";
import type { Work } from "../base/worker.ts";
import {
  loadCached,
  loadMessage,
  MessageView,
  StepMeter,
  withBlockingReads,
} from "../store/index.ts";
import type { SelfWritingStream } from "./context.ts";
import { DeadlineHeap } from "./deadline-heap.ts";
import { type DelayingStream, ExpiryDelay } from "./expiry-delay.ts";
import { headerText, parseTtl, readHeaders, TTL_NEVER } from "./publish/publication.ts";

/** Messages that expire within this time of each other are removed together. */
const MIN_DELAY: Millis = 50;
/** The timer also fires this often, because the date and the monotonic clock drift apart. */
const MAX_DELAY: Millis = 60_000;
/** After the device has failed a read, the run is repeated with this delay. */
const RETRY_DELAY: Millis = 1000;

export class Expiry {
  readonly #stream: SelfWritingStream & DelayingStream;
  readonly #timer: Timer;
  /** Replaced when the date jumps or the stream stops, which also ends the run in progress. */
  #ttls = new DeadlineHeap();
  /** The TTLs of the messages up to this sequence are not in the heap yet. */
  #unreadUpTo = 0;
  /** All messages below this sequence have `Nats-TTL: never`. */
  #ageCursor = 0;
  /** The date that the timer is set for. Minus infinity while a run is due or in progress. */
  #dueAt = Infinity;
  #maxAge: Millis = 0;
  #allowsTtl = false;
  #isRunning = false;
  /** Null after an ordinary start. */
  #delay: ExpiryDelay | null = null;
  /** The number of messages that the present run has removed. */
  #removed = 0;
  /** Called after the next run. */
  readonly #waiters: (() => void)[] = [];

  constructor(stream: SelfWritingStream & DelayingStream) {
    this.#stream = stream;
    this.#timer = stream.host.timer(() => stream.worker.start(this.#run()));
  }

  get memory(): number {
    return this.#ttls.bytes;
  }

  /** Whether a start over a day after the last message still delays deletions. */
  get isDateSuspect(): boolean {
    return this.#delay?.isSuspect === true;
  }

  /** Call it before `start` for a recovered stream. `downtime` is the age of the account's newest message. */
  recovered(downtime: Millis): void {
    this.#delay = ExpiryDelay.detect(this.#stream, downtime, () => this.#wakeAt(-Infinity));
  }

  /** The messages below a sequence were purged or rolled up. `filter` is empty for all subjects. */
  purged(filter: Latin1, below: number): void {
    this.#delay?.purged(filter, below);
  }

  /** A full disk has refused a message. */
  makeRoom(): void {
    this.#delay?.makeRoom();
  }

  /** Reads the TTLs of stored messages, and removes or hides what expired while the server was down. */
  *start(): Task {
    this.#delay?.repeatPurges();
    this.#forgetTtls();
    this.#maxAge = this.#stream.config.max_age / NANOS_PER_MILLI;
    yield* withBlockingReads(this.#run());
    this.#delay?.logHiding();
    if (this.#delay?.isOver === true) this.#delay.logDeletion(this.#removed);
  }

  /** Applies a changed `max_age` or `allow_msg_ttl`, and calls back when what has expired is removed. */
  configure(done: () => void): void {
    const { max_age, allow_msg_ttl } = this.#stream.config;
    // A mirror or source stores TTL headers that it does not yet apply.
    const startsTtls = allow_msg_ttl && !this.#allowsTtl;
    if (startsTtls) this.#forgetTtls();
    this.#maxAge = max_age / NANOS_PER_MILLI;
    if (this.#maxAge <= 0 && !startsTtls) return done();
    this.#waiters.push(done);
    this.#stream.worker.start(this.#run());
  }

  dateJumped(jump: Millis): void {
    this.#delay?.dateJumped(jump);
    this.#forgetTtls();
    this.#wakeAt(-Infinity);
  }

  stop(): void {
    this.#delay?.stop();
    this.#forgetTtls();
    this.#timer.clear();
    for (const done of this.#waiters.splice(0)) done();
  }

  /** HOT PATH. A message was stored at `time`; `ttl` is in seconds, or not positive for none. */
  stored(seq: number, time: number, ttl: number): void {
    if (this.#maxAge > 0 && time + this.#maxAge < this.#dueAt) this.#wakeAt(time + this.#maxAge);
    if (ttl <= 0 || !this.#stream.config.allow_msg_ttl) return;
    const deadline = time + ttl * 1000;
    this.#ttls.push(deadline, seq);
    const dueAt = this.#hasStaleTtls ? -Infinity : deadline;
    if (dueAt < this.#dueAt) this.#wakeAt(dueAt);
  }

  /** Entries of replaced messages would otherwise stay for as long as their TTL. */
  get #hasStaleTtls(): boolean {
    return this.#ttls.size > 2 * this.#stream.store.messages + 1024;
  }

  #forgetTtls(): void {
    const { config, store } = this.#stream;
    this.#ttls = new DeadlineHeap();
    this.#allowsTtl = config.allow_msg_ttl;
    this.#unreadUpTo = config.allow_msg_ttl ? store.lastSeq : 0;
  }

  #wakeAt(dueAt: number): void {
    this.#dueAt = dueAt;
    const delay = dueAt - this.#stream.host.date();
    if (dueAt === Infinity || this.#stream.isStopped) this.#timer.clear();
    else this.#timer.set(Math.min(Math.max(delay, MIN_DELAY), MAX_DELAY));
  }

  *#run(): Work {
    const { clock, store, isStopped } = this.#stream;
    if (this.#isRunning || isStopped) return;
    this.#isRunning = true;
    this.#dueAt = -Infinity;
    const waiters = this.#waiters.splice(0);
    const now = clock.date();
    const ttls = this.#ttls;
    const view = new MessageView({ isTransient: true });
    this.#removed = 0;
    try {
      yield* this.#readTtls(ttls, view);
      if (this.#hasStaleTtls) yield* ttls.retain((seq) => store.has(seq));
      yield* this.#expireByTtl(ttls, now, view);
      const nextByAge = yield* this.#expireByAge(ttls, now, view);
      if (this.#delay?.isOver === true) yield* this.#markDeleted(this.#delay.unmarked);
      const isOutdated = ttls !== this.#ttls || this.#waiters.length > 0;
      this.#wakeAt(
        isOutdated
          ? -Infinity
          : Math.min(nextByAge, ttls.next, this.#unreadUpTo > 0 ? now + RETRY_DELAY : Infinity),
      );
      this.#stream.countUsage();
    } finally {
      this.#isRunning = false;
      for (const done of waiters) done();
    }
  }

  *#readTtls(ttls: DeadlineHeap, view: MessageView): Work {
    const stream = this.#stream;
    const { store, clock } = stream;
    const last = this.#unreadUpTo;
    const meter = new StepMeter();
    this.#unreadUpTo = 0;
    for (
      let seq = store.nextSeq(null, 1);
      seq !== 0 && seq <= last;
      seq = store.nextSeq(null, seq + 1)
    ) {
      const ttl = (yield* loadMessage(stream.store, seq, view))
        ? parseTtl(readHeaders(view).ttl)
        : 0;
      if (ttls !== this.#ttls) return;
      if (store.isWaiting) return void (this.#unreadUpTo = last);
      if (ttl > 0) ttls.push(clock.dateOf(seq, view.time) + ttl * 1000, seq);
      if (meter.isSpent()) yield;
    }
  }

  *#expireByTtl(ttls: DeadlineHeap, now: number, view: MessageView): Work {
    const stream = this.#stream;
    const meter = new StepMeter();
    while (ttls === this.#ttls && ttls.next <= now) {
      const [dueAt, seq] = [ttls.next, ttls.pop()];
      if (stream.config.subject_delete_marker_ttl <= 0) this.#remove(seq, dueAt);
      else if (yield* loadMessage(stream.store, seq, view)) this.#removeExpired(view, dueAt);
      if (stream.store.has(seq)) ttls.push(now + RETRY_DELAY, seq);
      if (meter.isSpent()) yield;
    }
  }

  /** Returns when the next message reaches `max_age`. */
  *#expireByAge(ttls: DeadlineHeap, now: number, view: MessageView): Work<number> {
    const stream = this.#stream;
    const meter = new StepMeter();
    for (let seq; this.#maxAge > 0 && (seq = stream.store.nextSeq(null, this.#ageCursor)) !== 0;) {
      if (loadCached(stream.store, seq, view) || (yield* loadMessage(stream.store, seq, view))) {
        const dueAt = stream.clock.dateOf(seq, view.time) + (this.#maxAge || Infinity);
        if (dueAt > now || ttls !== this.#ttls) return dueAt;
        if (parseTtl(readHeaders(view).ttl) !== TTL_NEVER) {
          this.#removeExpired(view, dueAt);
          if (stream.store.has(seq)) return now + RETRY_DELAY;
        }
      } else if (stream.store.has(seq)) return now + RETRY_DELAY;
      this.#ageCursor = seq + 1;
      if (meter.isSpent()) yield;
    }
    return Infinity;
  }

  /** Returns whether the message was only hidden. */
  #remove(seq: number, expiredAt: number): boolean {
    const isHeld = this.#delay?.holds(seq, expiredAt) === true;
    if (this.#stream.remove(seq, isHeld ? "hidden" : "limits")) this.#removed++;
    return isHeld;
  }

  /** Removes a loaded message. The last one of its subject leaves a marker if so configured. */
  #removeExpired(view: MessageView, expiredAt: number): void {
    const stream = this.#stream;
    if (stream.isStopped) return;
    const isHidden = this.#remove(view.seq, expiredAt);
    if (stream.config.subject_delete_marker_ttl <= 0 || isMarker(headerText(view))) return;
    // A marker would replace the message if that came back.
    if (isHidden) this.#delay?.unmarked.set(view.subject(), view.seq);
    else this.#markIfEmpty(latin1Bytes(view.subject()), view.seq);
  }

  *#markDeleted(unmarked: Map<Latin1, number>): Task {
    const meter = new StepMeter();
    for (const [subject, seq] of unmarked) {
      unmarked.delete(subject);
      this.#markIfEmpty(latin1Bytes(subject), seq);
      if (meter.isSpent()) yield;
    }
  }

  #markIfEmpty(subject: Uint8Array, expiredSeq: number): void {
    const stream = this.#stream;
    const markerTtl = stream.config.subject_delete_marker_ttl;
    if (stream.isStopped || markerTtl <= 0) return;
    if (stream.store.findSubject(subject, 0, subject.length) !== 0) return;
    const ttl = formatDuration(Math.floor(markerTtl / NANOS_PER_MILLI / 1000) * 1000);
    const lines = `Nats-Marker-Reason: MaxAge\r\nNats-TTL: ${ttl}\r\nNats-Rollup: sub\r\n\r\n`;
    const header = latin1Bytes(VERSION_LINE + lines);
    stream.writer.storeOwn(subject, header, new Uint8Array(0), expiredSeq);
  }
}

function isMarker(header: string): boolean {
  const reason = getHeader(header, "Nats-Marker-Reason") ?? "";
  return reason !== "" || getHeader(header, "KV-Operation") === "PURGE";
}
