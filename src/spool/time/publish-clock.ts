/**
 * HOT PATH. Gives each message of a spool with `timestamp` the time of its publish, and corrects that
 * time until the message is sent. `LogClock` cannot do this: it shifts the records of earlier runs
 * too, which is right for ages only.
 *
 * - A correction shifts the unsent messages of this run. Other messages from the same clock keep
 *   their times, and are marked as uncertain.
 * - Nothing is sent until a correction is durable, so a repeat after a power failure has the same time.
 * - Times rise strictly, until a start or a correction takes them back. Each of those changes the
 *   microseconds of all further times, so that they fall between the earlier ones.
 */
import { formatDuration, type Millis } from "../../core/index.ts";
import { EARLIEST_DATE, type Log } from "../../storage/index.ts";
import type { SpoolRecord } from "../record.ts";
import { keptFloor } from "../history/kept.ts";
import { readTimes, writeTimes } from "./note.ts";
import { SentSet } from "./sent-set.ts";
import { type Micros, type Range, type Span, type Spans, timeIn, UNCERTAIN } from "./spans.ts";

/** A smaller error of a clock is not corrected. */
const MIN_ERROR: Millis = 2000;
/** A smaller change between the date and the monotonic clock is noise. */
const MIN_JUMP: Millis = 100;
/** The uptime may have only whole seconds. */
const MIN_SLEEP: Millis = 1000;
/** The distance between the times of a burst. So many phases in a row cannot share a time. */
const BURST_STEP: Micros = 4;
/** A burst whose times run this far ahead of the clock continues in steps of 1 µs. */
const MAX_LEAD: Micros = 250_000;
/** This step visits all 1,000 phases, and keeps the recent ones far apart. */
const PHASE_STEP: Micros = 619;

export interface ClockHost {
  now(): Millis;
  date(): number;
  /** The time since the machine booted, including suspends, or 0 if it is unknown. */
  uptime(): Millis;
  random(): number;
  warn(text: string): void;
  /** The true time is known, and the times of this run have changed by so much. */
  corrected(change: Millis): void;
}

export class PublishClock {
  readonly sent: SentSet;
  /** The hub has told its time since the start, and since the system clock was last set. */
  isChecked = false;
  readonly #log: Log;
  readonly #host: ClockHost;
  readonly #spans: Spans;
  readonly #runFrom: number;
  /** The records of the previous clock, unless the hub has checked them, and its last date. */
  readonly #previous: { readonly range: Range | null; readonly end: number };
  #clockFrom: number;
  /** When this run began, with all corrections. */
  #startedAt: number;
  /** The clock is wrong by an unknown amount. */
  #isInDoubt: boolean;
  /** The hub or a setting of the clock has given this run the true time. */
  #isConfirmed = false;
  #hasHubTime = false;
  /** What is added to the system's date. It is 0 unless that date is known to be wrong. */
  #error: Millis = 0;
  #phase: Micros;
  #last: Micros = -Infinity;
  /** The system's date at the last check, and the leads of date and uptime over the monotonic clock. */
  #date: number;
  #dateLead: Millis;
  #uptimeLead: Millis | null;
  #pendingSyncs = 0;

  /** `lastDate` is the last date that the system clock showed in an earlier run, or 0. */
  constructor(log: Log, host: ClockHost, lastDate: number) {
    this.#log = log;
    this.#host = host;
    this.sent = new SentSet((from) => log.index.next(from));
    const saved = readTimes(log);
    const date = (this.#date = this.#startedAt = host.date());
    this.#dateLead = date - host.now();
    this.#uptimeLead = this.#readUptimeLead();
    this.#spans = saved.spans;
    this.#runFrom = log.lastSeq + 1;
    const phase = saved.phase < 0 ? Math.floor(host.random() * 1000) : saved.phase;
    this.#phase = (phase + PHASE_STEP) % 1000;
    const isSameClock = saved.boot !== 0 && Math.abs(saved.boot - this.#boot) < MIN_ERROR;
    const hasRecords = saved.clockFrom > 0 && saved.clockFrom < this.#runFrom;
    this.#clockFrom = isSameClock && hasRecords ? saved.clockFrom : this.#runFrom;
    const end = Math.max(EARLIEST_DATE, saved.passed, saved.isWrong ? 0 : lastDate);
    this.#previous = { range: hasRecords ? [saved.clockFrom, log.lastSeq] : null, end };
    this.#isInDoubt = date <= end - MIN_ERROR || (isSameClock && saved.isWrong);
    if (this.#isInDoubt)
      host.warn("marks its times as uncertain until the clock is set, because the date is wrong");
    this.resume();
  }

  /** Nothing may be sent meanwhile. A disk that has failed holds back no message. */
  get isSaving(): boolean {
    return this.#pendingSyncs > 0 && this.#log.failure === null;
  }

  /** How the system clock differs from the hub's, such as "3m0s behind", or "". */
  get fault(): string {
    const error = this.#error;
    if (error === 0 || !this.#hasHubTime) return "";
    return `${formatDuration(Math.round(Math.abs(error) / 1000) * 1000)} ${error > 0 ? "behind" : "ahead"}`;
  }

  /** The present date with all corrections. It is negative if it is uncertain. */
  get date(): number {
    const date = this.#host.now() + this.#dateLead + this.#error;
    return this.#isInDoubt ? -date : date;
  }

  /** Reads the system clock. Call it before messages are stored or sent. */
  check(): void {
    this.#date = this.#host.date();
    const jump = this.#date - this.#host.now() - this.#dateLead;
    this.#dateLead += jump;
    if (Math.abs(jump) < MIN_JUMP) return;
    const step = Math.round(jump - this.#sleepIn(jump));
    if (Math.abs(step) >= MIN_ERROR) this.#clockSet(step);
  }

  /** The date to store in the next record. */
  next(): Millis {
    const time = (Math.floor(this.#date) + this.#error) * 1000 + this.#phase;
    this.#last = Math.max(time, this.#last + (this.#last - time < MAX_LEAD ? BURST_STEP : 1));
    return (this.#last - this.#error * 1000) / 1000;
  }

  timeOf(record: SpoolRecord): Micros {
    return timeIn(this.#spans.of(record.seq), record);
  }

  isUncertain(seq: number, time: Micros): boolean {
    if ((this.#spans.of(seq).flags & UNCERTAIN) !== 0 || time < EARLIEST_DATE * 1000) return true;
    // No earlier run can have published after this one began.
    return seq < this.#runFrom && this.#isConfirmed && time > (this.#startedAt + MIN_ERROR) * 1000;
  }

  /** The hub's clock shows `hubTime` now, as measured by an exchange that took `roundTrip`. */
  told(hubTime: number, roundTrip: Millis): void {
    this.check();
    this.isChecked = true;
    if (hubTime < EARLIEST_DATE) return;
    const measured = Math.round(hubTime - this.#date);
    const fits = (error: Millis): boolean => Math.abs(measured - error) <= MIN_ERROR + roundTrip;
    // NTP may have slewed the clock. A slow receipt cannot show that, because its estimate is too coarse.
    const isRight = Math.abs(measured) < MIN_ERROR && Math.abs(measured - this.#error) > roundTrip;
    const error = isRight ? 0 : ([this.#error, 0].find(fits) ?? measured);
    if (this.#hasHubTime && error === this.#error) return;
    this.#hasHubTime = true;
    this.#correct(error - this.#error);
    this.#error = error;
    if (error !== 0)
      this.#host.warn(`uses the hub's time, because the clock here is ${this.fault}`);
    this.resume();
  }

  /**
   * The date to store in the next record, which is a copy from another spool and keeps its time.
   * The result is close to `date`, which gives the record its age. Call `resume` after the last copy.
   */
  adopt(record: SpoolRecord, span: Span, date: Millis): Millis {
    const time = timeIn(span, record);
    const [from, flags] = [this.#log.lastSeq + 1, span.flags & UNCERTAIN];
    const [last, exact] = [this.#spans.of(from), time - Math.round(date * 1000)];
    const shift = [last.shift, 0].find((one) => Math.abs(one - exact) < MIN_ERROR * 1000) ?? exact;
    if (last.isOpen || last.shift !== shift || last.flags !== flags) {
      this.#spans.begin({ from, shift, flags, isOpen: false });
      this.#save();
    }
    return (time - shift) / 1000;
  }

  /** Begins a span for the messages that are published from now on. */
  resume(): void {
    const flags = this.#isInDoubt ? UNCERTAIN : 0;
    this.#spans.begin({
      from: this.#log.lastSeq + 1,
      shift: this.#error * 1000,
      flags,
      isOpen: true,
    });
    this.#save();
  }

  get #boot(): number {
    return this.#uptimeLead === null ? 0 : this.#dateLead - this.#uptimeLead;
  }

  #readUptimeLead(): Millis | null {
    const uptime = this.#host.uptime();
    return uptime === 0 ? null : uptime - this.#host.now();
  }

  /** The part of a jump of the date for which the machine was suspended. */
  #sleepIn(jump: Millis): Millis {
    const [before, after] = [this.#uptimeLead, this.#readUptimeLead()];
    this.#uptimeLead = after;
    if (before !== null && after !== null) return after - before < MIN_SLEEP ? 0 : after - before;
    // A page cannot tell, and its machine sleeps far more often than its clock is set.
    return this.#isInDoubt || this.#error !== 0 ? 0 : Math.max(0, jump);
  }

  #clockSet(step: Millis): void {
    this.isChecked = false;
    if (this.#hasHubTime || this.#date < EARLIEST_DATE) {
      // The times so far are more credible than the new date, so they continue without the step.
      this.#error = Math.abs(this.#error - step) < MIN_ERROR ? 0 : this.#error - step;
      // If the step made up for a pause of a virtual machine, the hub must correct only what follows.
      if (this.#hasHubTime) for (const span of this.#spans.open) span.isOpen = false;
    } else {
      this.#correct(step - this.#error);
      this.#error = 0;
    }
    this.resume();
  }

  /** The true time is now known, and is so much later than this clock's. */
  #correct(change: Millis): void {
    const spans = this.#spans;
    this.#closeDelivered();
    if (Math.abs(change) >= MIN_ERROR) {
      this.#mark([this.#clockFrom, this.#runFrom - 1]);
      this.#clockFrom = this.#runFrom;
      for (const span of this.sent.ranges().flatMap((range) => spans.within(range)))
        if (span.isOpen) [span.isOpen, span.flags] = [false, UNCERTAIN];
      const phase = (this.#phase + PHASE_STEP) % 1000;
      const shift = change * 1000 + phase - this.#phase;
      for (const span of spans.open) span.shift += shift;
      this.#phase = phase;
      this.#last += shift;
      this.#startedAt += change;
    }
    for (const span of spans.open) span.flags = 0;
    const { range, end } = this.#previous;
    if (range !== null && end > this.#startedAt + MIN_ERROR) this.#mark(range);
    this.#isInDoubt = false;
    this.#isConfirmed = true;
    this.#host.corrected(Math.abs(change) >= MIN_ERROR ? change : 0);
  }

  /** No correction applies to the messages that are kept after their delivery. */
  #closeDelivered(): void {
    const log = this.#log;
    const last = (log.index.next(0) || log.lastSeq + 1) - 1;
    if (keptFloor(log) < last)
      for (const span of this.#spans.within([0, last])) span.isOpen = false;
  }

  #mark(range: Range): void {
    for (const span of this.#spans.within(range)) span.flags |= UNCERTAIN;
  }

  /** The sync also puts the note in front of the records that depend on it. */
  #save(): void {
    this.#closeDelivered();
    writeTimes(this.#log, {
      phase: this.#phase,
      passed: this.#isInDoubt ? this.#previous.end : this.#date + this.#error,
      boot: this.#boot,
      isWrong: this.#isInDoubt || this.#error !== 0,
      clockFrom: this.#hasHubTime ? 0 : this.#clockFrom,
      spans: this.#spans,
    });
    this.#pendingSyncs++;
    this.#log.sync(() => this.#pendingSyncs--);
  }
}
