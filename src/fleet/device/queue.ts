/**
 * The commands that a device has received and no subscriber has read yet, on a record log.
 *
 * A command's age is the hub's time minus the hub's timestamp. The device advances the hub's last
 * known time only by what it has measured, so the age is never too high. Its own dates say how long
 * it was off, but may be wrong: a command that only they would expire waits for the hub's time.
 */
import { getHeader, type Latin1, latin1, type Millis, parseDuration } from "../../core/index.ts";
import {
  type Completion,
  type Disk,
  Log,
  RecordView,
  type StorageHost,
} from "../../storage/index.ts";
import { type Delivery, isRepeat, withDelivery } from "./delivery.ts";
import { DEFAULT_MAX_AGE } from "../contract/names.ts";
import { type CommandRecord, decode, emptyState, encodeCommand, encodeState } from "./records.ts";

const LOG_FOLDER = "commands";
/** Applies to removals. A new command is synced before it is acknowledged. */
const SYNC_INTERVAL: Millis = 1000;
const SEGMENT_BYTES = 2 ** 20;
const MAX_COMMANDS = 10_000;
/** The hub's clock is taken to run this fast, so that a fast clock here expires nothing early. */
const HUB_CLOCK_RATE = 0.9995;
/** After this time without word from the hub, the device believes its own dates. */
const DOUBT_TIME: Millis = 3_600_000;
/** 2025-01-01. A clock that shows an earlier date has not been set. */
const EARLIEST_DATE = 1_735_689_600_000;

export interface QueueHost extends StorageHost {
  now(): Millis;
  date(): number;
}

export interface Command {
  readonly seq: number;
  readonly subject: Latin1;
  readonly size: number;
  readonly downtime: Millis;
  readonly hubTime: number;
  /** Its `Nats-TTL`: 0 if it has none, and infinite for "never". */
  readonly ttl: Millis;
}

export class CommandQueue {
  /** In the order of arrival. */
  readonly commands = new Set<Command>();
  readonly state = emptyState();
  /** How long before this start the state was saved, by the device's dates. */
  readonly downtime: Millis;
  bytes = 0;
  /** Gives the value of `state.status_debt` for each save. */
  statusDebt = (): number => 0;
  /** Whether the hub has told its time since the start. */
  hasHubTime = false;
  /** Until then, a command with a TTL waits for that. Some hubs deliver one that has expired. */
  awaitsHubUntil: Millis = 0;
  readonly #host: QueueHost;
  readonly #log: Log;
  readonly #startedAt: Millis;
  #stateSeq = 0;
  #malformed = 0;
  /** A time that the hub had reached at `at`. */
  #hub: { readonly time: number; readonly at: Millis };

  /** Throws a `StorageError` if the log cannot be opened. */
  constructor(host: QueueHost, disk: Disk, label: string) {
    this.#host = host;
    const settings = { syncInterval: SYNC_INTERVAL, segmentBytes: SEGMENT_BYTES, isQueue: true };
    this.#log = new Log({ disk, host, folder: LOG_FOLDER, label, ...settings });
    try {
      this.#recover();
    } catch (error) {
      this.#log.abandon(() => {});
      throw error;
    }
    const { state } = this;
    this.downtime =
      state.date < EARLIEST_DATE ? 0 : Math.max(0, Math.floor(host.date()) - state.date);
    state.downtime += this.downtime;
    this.#startedAt = host.now();
    this.#hub = { time: state.hub_time, at: this.#startedAt };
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
    // An earlier timestamp at a later sequence means that the hub's clock was set back.
    const isSetBack = time < state.last_time && delivery.seq > state.last_seq;
    if (isSetBack || time > this.#hubTime()) this.#hub = { time, at: this.#host.now() };
    Object.assign(state, withDelivery(state, delivery));
    const marker = getHeader(latin1(header, 0, header.length), "Nats-Marker-Reason");
    if (marker !== undefined && payload.length === 0) {
      if (marker === "MaxAge") state.discarded_max_age++;
      this.save();
      return null;
    }
    const record = { downtime: state.downtime, hubTime: time, subject, header, payload };
    let seq = 0;
    this.#log.atomically(() => {
      seq = this.#log.append(encodeCommand(record));
      this.save();
    });
    return this.#list(seq, record);
  }

  /** The hub has told its time, and perhaps the `max_age` of its commands (0 for no limit). */
  setHubTime(hubTime: number, maxAge: Millis | null): void {
    this.#hub = { time: hubTime, at: this.#host.now() };
    if (maxAge !== null) this.state.max_age = Math.ceil(maxAge) || -1;
    this.state.checked_downtime = this.state.downtime;
    this.hasHubTime = true;
    this.save();
  }

  /** Null if the command is damaged, and then removed, or if the disk fails. */
  read(command: Command): CommandRecord | null {
    const record = this.#read(command.seq);
    if (record !== null && "subject" in record) return record;
    if (!this.#log.index.has(command.seq)) this.#unlist(command);
    return null;
  }

  ageOf({ hubTime }: Command): Millis {
    return Math.max(0, this.#hubTime() - hubTime);
  }

  /** An expired command is removed and counted. One in doubt must be neither that nor delivered. */
  judge(command: Command): "valid" | "expired" | "doubtful" {
    const { ttl, downtime } = command;
    const [{ state }, now] = [this, this.#host.now()];
    const byTtl = ttl === Infinity || (ttl > 0 && ttl < this.maxAge);
    const left = (byTtl ? ttl : this.maxAge) - this.ageOf(command);
    const unmeasured = state.downtime - Math.max(downtime, state.checked_downtime);
    if (left > unmeasured) {
      const awaitsHub = byTtl && ttl < Infinity && !this.hasHubTime && now < this.awaitsHubUntil;
      return awaitsHub ? "doubtful" : "valid";
    }
    if (left > 0 && now < this.#startedAt + DOUBT_TIME) return "doubtful";
    this.remove(command, byTtl ? "discarded_ttl" : "discarded_max_age");
    return "expired";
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
    state.date = Math.floor(this.#host.date());
    state.status_debt = this.statusDebt();
    const before = this.#stateSeq;
    this.#stateSeq = this.#log.append(encodeState(state));
    this.#log.remove(before);
  }

  sync(done: Completion): void {
    this.#log.sync(done);
  }

  /** The date has jumped. The machine has measured `slept`, for which its monotonic clock stood still. */
  clockSet(slept: Millis): void {
    this.#hub = { ...this.#hub, at: this.#hub.at - slept };
    if (this.commands.size > 0) this.save();
  }

  close(done: Completion): void {
    if (this.commands.size > 0) this.save();
    this.#log.close(done);
  }

  #hubTime(): number {
    const { time, at } = this.#hub;
    return time === 0 ? 0 : time + (this.#host.now() - at) * HUB_CLOCK_RATE;
  }

  /** The newest state counts. A crash can leave an older one too. */
  #recover(): void {
    const log = this.#log;
    for (let seq = log.index.next(1); seq !== 0; seq = log.index.next(seq + 1)) {
      const record = this.#read(seq);
      if (record === null && log.index.has(seq)) throw new Error("a record cannot be read");
      if (record === null) continue;
      if ("subject" in record) this.#list(seq, record);
      else {
        log.remove(this.#stateSeq);
        Object.assign(this.state, record);
        this.#stateSeq = seq;
      }
    }
  }

  #read(seq: number): ReturnType<typeof decode> {
    const view = new RecordView();
    if (!this.#log.read(seq, view)) return null;
    const record = decode(view.bytes.subarray(view.start, view.end));
    if (record === null && this.#log.remove(seq, true)) this.#malformed++;
    return record;
  }

  #list(seq: number, { downtime, hubTime, subject, header, payload }: CommandRecord): Command {
    const size = subject.length + header.length + payload.length;
    const command = { seq, subject, size, downtime, hubTime, ttl: ttlOf(header) };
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
