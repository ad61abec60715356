/** HOT PATH. A spool: applies the limits to its queue, makes it durable, and drives its sender. */
import {
  formatDuration,
  friendlyBytes,
  isValidSubject,
  type Latin1,
  type Millis,
  utf8ToLatin1,
} from "../core/index.ts";
import { type Completion, readFile, StorageError, textOf } from "../storage/index.ts";
import { PURGE_FILE } from "./folder.ts";
import { type QueuePlace, type SpoolHost, SpoolQueue } from "./queue.ts";
import { type Incoming, SpoolRecord } from "./record.ts";
import { type Peer, Sender, type SenderOwner } from "./sender.ts";
import type { DiscardReason, SpoolEvent, SpoolSettings, SpoolState } from "./types.ts";

/** While the disk cannot be written, messages are kept in memory up to this size. */
const MAX_UNWRITTEN_BYTES = 64 * 1024 * 1024;
/** Publishers wait while more than this is queued for a slow disk. */
const MAX_PENDING_BYTES = 8 * 1024 * 1024;
/** How often a spool with messages checks their age, the clock and requests to purge. */
const UPKEEP_INTERVAL: Millis = 500;
const MAX_EXPIRED_AT_ONCE = 16_384;
/** Discards are logged again after this time without one. */
const QUIET_TIME: Millis = 60_000;

export class Spool implements SenderOwner {
  readonly queue: SpoolQueue;
  settings: SpoolSettings;
  readonly #host: SpoolHost;
  readonly #place: QueuePlace;
  readonly #notify: (event: SpoolEvent) => void;
  readonly #record = new SpoolRecord();
  readonly #discarded = { maxBytes: 0, maxMsgs: 0, maxAge: 0, noInterest: 0 };
  readonly #discardedAt = new Map<DiscardReason, Millis>();
  #sender: Sender | null = null;
  #resent = 0;
  /** The number of messages that lost links left unconfirmed, and the highest sequence of them. */
  #unconfirmed = 0;
  #lastUnconfirmed = 0;
  #hasBacklog = false;
  /** A limit caused a discard, and no message has left since. */
  #hasOverflowed = false;
  #wasFull = false;
  /** The size of the newest message. The spool is full if another one of this size does not fit. */
  #lastSize: number;
  /** A sync was requested for the messages up to this sequence. */
  #syncRequested = 0;
  #syncAt: Millis = Infinity;
  #upkeepAt: Millis = 0;
  #wakeAt: Millis = Infinity;
  #cancelWake: (() => void) | null = null;
  #isClosed = false;

  /** Opens or creates a spool. Throws a `StorageError` if its files cannot be read. */
  constructor(
    host: SpoolHost,
    place: QueuePlace,
    settings: SpoolSettings,
    notify: (event: SpoolEvent) => void,
  ) {
    this.#host = host;
    this.#place = place;
    this.#notify = notify;
    this.settings = settings;
    this.queue = new SpoolQueue(host, place);
    this.#lastSize = this.queue.recoveredSize;
    // A request that an earlier run left behind must not remove newer messages.
    place.disk.remove(`${place.folder}/${PURGE_FILE}`, () => {});
    this.#evict(0, 0);
  }

  get state(): SpoolState {
    const { queue } = this;
    return {
      oldestAge: queue.oldestAge,
      msgs: queue.count,
      bytes: queue.bytes,
      inFlight: Math.min(queue.count, this.#sender?.inFlight ?? 0),
      resent: this.#resent,
      discarded: { ...this.#discarded },
      damaged: queue.log.lost.count,
      isFull: this.#isFull,
      error: queue.log.failure?.message ?? "",
    };
  }

  /** The disk works, but is slower than the publishers. They should wait for `commit`. */
  get isDiskBehind(): boolean {
    const { log } = this.queue;
    return log.pendingBytes > MAX_PENDING_BYTES && log.failure === null;
  }

  configure(settings: SpoolSettings): void {
    const before = this.settings;
    this.settings = settings;
    this.#hasOverflowed = false;
    if (settings.sync !== before.sync) this.#syncAt = Infinity;
    if (settings.noInterest !== before.noInterest) this.#sender?.restartWaiting();
    this.#evict(0, 0);
  }

  /** Stores a message. `served` lists the queue groups that have it, separated by blanks. */
  add(m: Incoming, served: string): boolean {
    const { queue, settings } = this;
    const size = queue.measure(m, served);
    const { log } = queue;
    if (size === Infinity || (settings.maxBytes > 0 && size > settings.maxBytes)) {
      this.discarded("maxBytes", 1, `a message on "${subjectOf(m)}" is too large for it`);
      return false;
    }
    if (log.failure !== null && log.pendingBytes > MAX_UNWRITTEN_BYTES) {
      this.discarded("maxBytes", 1, `its disk cannot be written: ${log.failure.message}`);
      return false;
    }
    this.#lastSize = size;
    if (this.#exceeded(1, size) !== null && !this.#makeRoom(size)) return false;
    queue.append(m, served, size);
    this.#sender?.sendNewest();
    return true;
  }

  connect(peer: Peer): void {
    this.disconnect();
    this.#sender = new Sender(this, peer, this.#host.now());
    this.#hasBacklog = this.queue.count > 0;
  }

  disconnect(): void {
    const sender = this.#sender;
    if (sender === null) return;
    sender.end();
    this.#sender = null;
    this.#unconfirmed += sender.inFlight;
    this.#lastUnconfirmed = Math.max(this.#lastUnconfirmed, sender.lastInFlight);
  }

  /** The peer subscribed to `pattern`, or the rules for its subjects changed. */
  reconsider(pattern: Latin1): void {
    this.#sender?.reconsider(pattern);
  }

  /** Does all work that is due. Call it after each batch of input, and after each host task. */
  run(): void {
    if (this.#isClosed) return;
    const now = this.#host.now();
    const { queue } = this;
    if (queue.count > 0 && now >= this.#upkeepAt) this.#upkeep(now);
    // An expired message must not be sent, so the sender waits until all of them are gone.
    const nextSend = this.#expire() ? (this.#sender?.run(now) ?? Infinity) : now;
    this.#sync(now);
    this.#report();
    this.#wake(Math.min(nextSend, this.#syncAt, queue.count > 0 ? this.#upkeepAt : Infinity), now);
  }

  /** Whether the messages up to `seq` are as durable as `sync` promises. */
  isCommitted(seq: number): boolean {
    const { log } = this.queue;
    if (this.#isClosed) return true;
    if (this.settings.sync === "always") return log.syncedSeq >= seq;
    return log.committedSeq >= seq || log.failure !== null;
  }

  /** Calls back when the messages so far are committed, or when the disk has failed. */
  commit(done: Completion): void {
    if (this.settings.sync === "always") this.queue.log.sync(done);
    else this.queue.log.whenCommitted(done);
  }

  purge(subject = ">"): number {
    const count = this.queue.purge(subject);
    this.#hasOverflowed = false;
    this.#host.log("notice", `Purged ${count} messages on "${subject}" from ${this.#place.label}`);
    return count;
  }

  close(done: Completion): void {
    this.disconnect();
    this.#isClosed = true;
    this.#cancelWake?.();
    this.queue.checkClock();
    this.queue.log.close(done);
  }

  sending(seq: number): void {
    if (this.#unconfirmed === 0) return;
    if (seq > this.#lastUnconfirmed) this.#unconfirmed = 0;
    else {
      this.#unconfirmed--;
      this.#resent++;
    }
  }

  delivered(): void {
    this.#hasOverflowed = false;
  }

  discarded(reason: DiscardReason, count: number, cause?: string): void {
    this.#discarded[reason] += count;
    const now = this.#host.now();
    const last = this.#discardedAt.get(reason) ?? -Infinity;
    if (now === last) return;
    this.#discardedAt.set(reason, now);
    if (now - last < QUIET_TIME) return;
    const why = cause ?? causeOf(reason, this.settings);
    this.#host.log("warn", `Discarding messages from ${this.#place.label}: ${why}`);
    this.#notify({ type: "spool.discarding", reason });
  }

  get #isFull(): boolean {
    return this.#hasOverflowed || this.#exceeded(1, this.#lastSize) !== null;
  }

  /** The limit that would be exceeded with so many more messages and bytes. */
  #exceeded(msgs: number, bytes: number): DiscardReason | null {
    const { queue, settings } = this;
    if (settings.maxMsgs > 0 && queue.count + msgs > settings.maxMsgs) return "maxMsgs";
    return settings.maxBytes > 0 && queue.bytes + bytes > settings.maxBytes ? "maxBytes" : null;
  }

  #makeRoom(size: number): boolean {
    // A burst may exceed a small limit before the sender has had its turn.
    if (this.#expire()) this.#sender?.run(this.#host.now());
    const reason = this.#exceeded(1, size);
    if (reason === null) return true;
    this.#hasOverflowed = true;
    if (this.settings.discard === "old") {
      this.#evict(1, size);
      return true;
    }
    this.discarded(reason, 1);
    return false;
  }

  /** With `discard: old`, removes the oldest messages until so many more fit. */
  #evict(msgs: number, bytes: number): void {
    while (this.settings.discard === "old" && this.queue.count > 0) {
      const reason = this.#exceeded(msgs, bytes);
      if (reason === null) return;
      this.#discard(this.queue.log.index.next(0), reason);
    }
  }

  #discard(seq: number, reason: DiscardReason): void {
    if (!this.queue.remove(seq)) return;
    if (this.#sender?.evicting(seq, reason) !== true) this.discarded(reason, 1);
  }

  /** Discards messages above `max_age`. Returns false if some are left for the next turn. */
  #expire(): boolean {
    const { queue, settings } = this;
    if (settings.maxAge === 0 || queue.count === 0) return true;
    const record = this.#record;
    // The record that was read last is at least as old as all that are left.
    if (record.seq > 0 && queue.ageOf(record) < settings.maxAge) return true;
    for (let left = MAX_EXPIRED_AT_ONCE; left > 0; left--) {
      if (!queue.next(0, record) || queue.ageOf(record) < settings.maxAge) return true;
      this.#discard(record.seq, "maxAge");
      this.#hasOverflowed = false;
    }
    return false;
  }

  #sync(now: Millis): void {
    const { log } = this.queue;
    if (this.#syncRequested === log.lastSeq) return;
    const { sync } = this.settings;
    if (sync !== "always" && this.#syncAt === Infinity) this.#syncAt = now + sync;
    if (sync !== "always" && now < this.#syncAt) return;
    this.#syncAt = Infinity;
    if (log.failure !== null) return;
    this.#syncRequested = log.lastSeq;
    log.sync((error) => {
      if (error !== null) this.#syncRequested = -1;
    });
  }

  #upkeep(now: Millis): void {
    this.#upkeepAt = now + UPKEEP_INTERVAL;
    this.queue.checkClock();
    const { disk, folder, label } = this.#place;
    const path = `${folder}/${PURGE_FILE}`;
    try {
      const request = readFile(disk, path);
      if (request === null) return;
      const subject = textOf(request);
      if (isValidSubject(utf8ToLatin1(subject))) this.purge(subject);
      this.queue.log.flush();
      disk.remove(path, () => {});
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      this.#host.log("debug", `Cannot look for a request to purge ${label}: ${error.message}`);
    }
  }

  #report(): void {
    const isFull = this.#isFull;
    if (isFull && !this.#wasFull) this.#notify({ type: "spool.full" });
    // A spool that hovers at its limit is reported once.
    this.#wasFull = isFull || (this.#wasFull && this.queue.count > 0);
    if (!this.#hasBacklog || this.queue.count > 0) return;
    this.#hasBacklog = false;
    this.#host.log("notice", `The backlog of ${this.#place.label} is cleared`);
    this.#notify({ type: "spool.drained" });
  }

  /** An earlier timer is left alone: a needless `run` costs less than moving it for each batch. */
  #wake(at: Millis, now: Millis): void {
    if (at >= this.#wakeAt) return;
    this.#cancelWake?.();
    this.#wakeAt = at;
    this.#cancelWake = this.#host.after(Math.max(0, at - now), () => {
      this.#cancelWake = null;
      this.#wakeAt = Infinity;
    });
  }
}

function subjectOf({ bytes, subjectStart, subjectEnd }: Incoming): string {
  return textOf(bytes.subarray(subjectStart, Math.min(subjectEnd, subjectStart + 256)));
}

function causeOf(reason: DiscardReason, settings: SpoolSettings): string {
  const { maxBytes, maxMsgs, maxAge, noInterest, discard } = settings;
  switch (reason) {
    case "maxBytes":
      return `max_bytes of ${friendlyBytes(maxBytes)} is reached (discard: ${discard})`;
    case "maxMsgs":
      return `max_msgs of ${maxMsgs} is reached (discard: ${discard})`;
    case "maxAge":
      return `they are older than max_age of ${formatDuration(maxAge)}`;
    case "noInterest": {
      const setting = typeof noInterest === "number" ? formatDuration(noInterest) : noInterest;
      return `nobody at the other end subscribes to them (no_interest: ${setting})`;
    }
  }
}
