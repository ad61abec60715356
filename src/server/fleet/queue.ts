/**
 * The commands that a device has received and no subscriber has read yet, on a record log.
 *
 * A command's age is the sum of two intervals, each measured on one clock: its time at the hub, by
 * the hub's timestamps, and its time here. Where the hub's time is uncertain, the age is too low.
 */
import { getHeader, type Latin1, latin1, type Millis, parseDuration } from "../../core/index.ts";
import {
  type Completion,
  DATES_NOTE,
  type Disk,
  Log,
  LogClock,
  RecordView,
  type StorageHost,
} from "../../storage/index.ts";
import { type Delivery, isRepeat, withDelivery } from "./delivery.ts";
import { DEFAULT_MAX_AGE } from "./names.ts";
import { type CommandRecord, decode, emptyState, encodeCommand, encodeState } from "./records.ts";

const LOG_FOLDER = "commands";
/** Applies to removals. A new command is synced before it is acknowledged. */
const SYNC_INTERVAL: Millis = 1000;
const SEGMENT_BYTES = 2 ** 20;
const MAX_COMMANDS = 10_000;
/** The hub's clock is taken to run this fast, so that a fast clock here expires nothing early. */
const HUB_CLOCK_RATE = 0.9995;

export interface QueueHost extends StorageHost {
  now(): Millis;
  date(): number;
}

export interface Command {
  readonly seq: number;
  readonly subject: Latin1;
  readonly size: number;
  readonly date: number;
  readonly hubTime: number;
  /** Its `Nats-TTL`: 0 if it has none, and infinite for "never". */
  readonly ttl: Millis;
  /** Its age at `date`. */
  ageAtArrival: Millis;
}

export class CommandQueue {
  /** In the order of arrival. */
  readonly commands = new Set<Command>();
  readonly state = emptyState();
  /** How long before this start the state was saved. */
  readonly downtime: Millis = 0;
  bytes = 0;
  /** Gives the value of `state.status_debt` for each save. */
  statusDebt = (): number => 0;
  readonly #host: QueueHost;
  readonly #log: Log;
  readonly #clock: LogClock;
  #stateSeq = 0;
  #malformed = 0;
  /**
   * A time of the hub, and when it was heard. One from before this start never applies to a new
   * command, because nothing has measured the downtime reliably.
   */
  #hub: { readonly time: number; readonly at: Millis; readonly isOld?: true } | null = null;

  /** Throws a `StorageError` if the log cannot be opened. */
  constructor(host: QueueHost, disk: Disk, label: string) {
    this.#host = host;
    const settings = { syncInterval: SYNC_INTERVAL, segmentBytes: SEGMENT_BYTES, isQueue: true };
    const log = new Log({
      disk,
      host,
      folder: LOG_FOLDER,
      label,
      vitalNotes: [DATES_NOTE],
      ...settings,
    });
    this.#log = log;
    let savedAt = 0;
    try {
      savedAt = this.#recover();
    } catch (error) {
      log.abandon(() => {});
      throw error;
    }
    const newest = this.#stateSeq === 0 ? null : { seq: this.#stateSeq, time: savedAt };
    this.#clock = new LogClock(log, host, { newest });
    if (newest === null) return;
    this.downtime = Math.max(0, this.#clock.date() - this.#clock.dateOf(newest.seq, savedAt));
    if (this.state.hub_time === 0) return;
    this.#hub = { time: this.state.hub_time + this.downtime, at: host.now(), isOld: true };
    this.#raiseAges();
  }

  get damaged(): number {
    return this.#log.lost.count + this.#malformed;
  }

  /** Why the queue cannot be written, or "". */
  get error(): string {
    return this.#log.failure?.message ?? "";
  }

  get maxAge(): Millis {
    const known = this.state.max_age;
    return known < 0 ? Infinity : known || DEFAULT_MAX_AGE;
  }

  /** `maxBytes` is 0 for no limit. */
  isFull(maxBytes: number): boolean {
    const bytes = this.bytes + (this.#log.failure === null ? 0 : this.#log.pendingBytes);
    return this.commands.size >= MAX_COMMANDS || (maxBytes > 0 && bytes >= maxBytes);
  }

  /** Returns null, and stores nothing, for a repeat or for the marker of an expired command. */
  add(delivery: Delivery, header: Uint8Array, payload: Uint8Array): Command | null {
    const { state } = this;
    if (isRepeat(state, delivery)) return null;
    const { subject, time } = delivery;
    // An earlier timestamp than the last one means that the hub's clock was set back.
    if (this.#hub?.isOld === true || time < state.last_time) this.#hub = null;
    this.#hub = { time: Math.max(time, this.#hubTime()), at: this.#host.now() };
    Object.assign(state, withDelivery(state, delivery));
    const marker = getHeader(latin1(header, 0, header.length), "Nats-Marker-Reason");
    if (marker !== undefined && payload.length === 0) {
      if (marker === "MaxAge") state.discarded_max_age++;
      this.save();
      return null;
    }
    const record = {
      date: Math.floor(this.#clock.date()),
      hubTime: time,
      subject,
      header,
      payload,
    };
    let seq = 0;
    this.#log.atomically(() => {
      seq = this.#log.append(encodeCommand(record));
      this.save();
    });
    const command = this.#list(seq, record);
    command.ageAtArrival = this.#hub.time - time;
    return command;
  }

  /** The hub has told its time, and perhaps the `max_age` of its commands (0 for no limit). */
  heard(hubTime: number, maxAge: Millis | null): void {
    this.#hub = { time: hubTime, at: this.#host.now() };
    if (maxAge !== null) this.state.max_age = Math.ceil(maxAge) || -1;
    this.#raiseAges();
    this.save();
  }

  /** Null if the command is damaged, and then removed, or if the disk fails. */
  read(command: Command): CommandRecord | null {
    const record = this.#read(command.seq);
    if (record !== null && "subject" in record) return record;
    if (!this.#log.index.has(command.seq)) this.#unlist(command);
    return null;
  }

  ageOf({ seq, date, ageAtArrival }: Command, today: number = this.#clock.date()): Millis {
    return ageAtArrival + Math.max(0, today - this.#clock.dateOf(seq, date));
  }

  /** Removes and counts the command if it is too old. */
  discardIfExpired(command: Command): boolean {
    const { ttl } = command;
    const byTtl = ttl === Infinity || (ttl > 0 && ttl < this.maxAge);
    if (this.ageOf(command) < (byTtl ? ttl : this.maxAge)) return false;
    this.remove(command, byTtl ? "discarded_ttl" : "discarded_max_age");
    return true;
  }

  remove(command: Command, counter: "delivered" | "discarded_ttl" | "discarded_max_age"): void {
    this.#unlist(command);
    this.#log.remove(command.seq, true);
    this.state[counter]++;
    this.save();
  }

  /** Replaces the record of `state`. */
  save(): void {
    const { state } = this;
    state.hub_time = Math.floor(this.#hubTime());
    state.status_debt = this.statusDebt();
    const before = this.#stateSeq;
    this.#stateSeq = this.#log.append(encodeState({ date: this.#clock.date(), state }));
    this.#log.remove(before);
  }

  sync(done: Completion): void {
    this.#log.sync(done);
  }

  clockSet(slept: Millis): void {
    this.#clock.clockSet(slept);
  }

  close(done: Completion): void {
    this.#clock.stop();
    this.#log.close(done);
  }

  #hubTime(): number {
    const hub = this.#hub;
    return hub === null ? 0 : hub.time + (this.#host.now() - hub.at) * HUB_CLOCK_RATE;
  }

  #raiseAges(): void {
    const [hubTime, today] = [this.#hubTime(), this.#clock.date()];
    for (const command of this.commands)
      command.ageAtArrival += Math.max(0, hubTime - command.hubTime - this.ageOf(command, today));
  }

  /** Returns the date of the newest state. A crash can leave an older one too. */
  #recover(): number {
    const log = this.#log;
    let savedAt = 0;
    for (let seq = log.index.next(1); seq !== 0; seq = log.index.next(seq + 1)) {
      const record = this.#read(seq);
      if (record === null && log.index.has(seq)) throw new Error("a record cannot be read");
      if (record === null) continue;
      if ("subject" in record) this.#list(seq, record);
      else {
        log.remove(this.#stateSeq);
        Object.assign(this.state, record.state);
        [this.#stateSeq, savedAt] = [seq, record.date];
      }
    }
    return savedAt;
  }

  #read(seq: number): ReturnType<typeof decode> {
    const view = new RecordView();
    if (!this.#log.read(seq, view)) return null;
    const record = decode(view.bytes.subarray(view.start, view.end));
    if (record === null && this.#log.remove(seq, true)) this.#malformed++;
    return record;
  }

  #list(seq: number, { date, hubTime, subject, header, payload }: CommandRecord): Command {
    const size = subject.length + header.length + payload.length;
    const command = { seq, subject, size, date, hubTime, ttl: ttlOf(header), ageAtArrival: 0 };
    this.commands.add(command);
    this.bytes += size;
    return command;
  }

  #unlist(command: Command): void {
    if (this.commands.delete(command)) this.bytes -= command.size;
  }
}

function ttlOf(header: Uint8Array): Millis {
  const text = getHeader(latin1(header, 0, header.length), "Nats-TTL") ?? "";
  if (text.toLowerCase() === "never") return Infinity;
  const time = /^\d+$/.test(text) ? 1000 * Number(text) : parseDuration(text);
  return typeof time === "number" && time > 0 ? time : 0;
}
