/**
 * Implements `keep_delivered`. A confirmed message is removed from the log as always, but its bytes are
 * still in a segment. This class delays the rewrite of such a segment, and moves it to the folder `kept`
 * instead of its deletion. See `docs/internals/audit.md`.
 */
import type { Millis } from "../../core/index.ts";
import {
  type Disk,
  type Log,
  onDiskFailure,
  type Retention,
  type Segment,
} from "../../storage/index.ts";
import type { HistoryClocks } from "./history.ts";

const KEPT_NOTE = "kept";
/** Each batch replaces these two notes. Their earlier values stay in the segments, where a resend reads them. */
export const DROPPED_NOTE = "kept.dropped";
export const DELIVERY_NOTE = "kept.delivery";
const VERSION = "1";
const FOLDER = "kept";
const FILE_NAME = /^\d{10}-[0-9a-f]{8}\.log\.(\d+)\.(\d+)$/;
const SHARE = 1 / 10;
/** What a spool without `max_bytes` may keep. */
const UNLIMITED_BYTES = 2 ** 30 * SHARE;
/** Kept messages leave this much of the disk free, or a tenth of a smaller disk. */
const MIN_FREE_BYTES = 128 * 2 ** 20;
const CHECK_INTERVAL: Millis = 2000;
/** Deliveries are dated in steps of this part of `keep_delivered`. */
export const DATE_STEP = 1 / 8;
const MAX_PURGES = 16;

interface KeptFile {
  readonly name: string;
  /** The log's last sequence at the end of the file. */
  readonly last: number;
  /** When its last message had left the spool. */
  readonly date: number;
  readonly size: number;
}

/** The messages on this subject are purged up to a sequence. */
type Purge = readonly [subject: string, last: number];

/** The sequence up to which nothing is kept. Infinity without `keep_delivered`. */
export function keptFloor(log: Log): number {
  const [version, floor] = log.getNote(KEPT_NOTE)?.split(" ") ?? [];
  return version === VERSION ? Number(floor) : Infinity;
}

export class Kept implements Retention {
  /** 0 if nothing is kept. */
  time: Millis = 0;
  floor: number;
  purges: Purge[] = [];
  purgeCount = 0;
  /** Oldest first. */
  readonly files: KeptFile[] = [];
  readonly folder: string;
  /** A resend is reading the files. */
  isRead = false;
  readonly #log: Log;
  readonly #disk: Disk;
  readonly #clocks: HistoryClocks;
  #maxBytes = 0;
  /** The log may rewrite its segments up to this sequence. */
  #released = 0;
  /** When each closed segment of the log was first seen with removed messages. */
  readonly #seenAt = new WeakMap<Segment, number>();
  #dropped: number[] = [];
  #datedAt: Millis = -Infinity;
  #checkedAt: Millis = -Infinity;

  constructor(log: Log, disk: Disk, folder: string, clocks: HistoryClocks) {
    this.#log = log;
    this.#disk = disk;
    this.#clocks = clocks;
    this.folder = `${folder}/${FOLDER}`;
    this.floor = keptFloor(log);
    if (this.floor === Infinity) return;
    const [, , time, ...words] = (log.getNote(KEPT_NOTE) ?? "").split(" ");
    this.time = Number(time);
    for (let at = 0; at < words.length; at += 2)
      this.purges.push([words[at] as string, Number(words[at + 1])]);
    try {
      for (const name of disk.list(this.folder).sort()) {
        const [, last, date] = FILE_NAME.exec(name) ?? [];
        const size = last === undefined ? -1 : disk.size(`${this.folder}/${name}`);
        if (size >= 0) this.files.push({ name, last: Number(last), date: Number(date), size });
      }
    } catch (error) {
      // The backlog must open without them.
      onDiskFailure(error, null);
    }
  }

  /** The size of the kept files, and of the removed messages that wait for a rewrite. */
  get bytes(): number {
    const sizes = [
      ...this.files.map(({ size }) => size),
      ...this.#held.map((one) => one.garbageBytes),
    ];
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  configure(time: Millis, maxBytes: number): void {
    const [log, before] = [this.#log, this.time];
    this.time = this.#disk.isVolatile ? 0 : time;
    this.#maxBytes = maxBytes;
    this.#checkedAt = -Infinity;
    if (this.time === before) return;
    if (this.time === 0) return this.#clear(Infinity);
    // No note says why the earlier messages have left.
    const first = log.index.next(0);
    const isWhole = first > 0 && log.index.count === log.lastSeq - first + 1;
    if (before === 0) this.floor = isWhole ? first - 1 : log.lastSeq;
    this.#saveNote();
  }

  linkUp(): void {
    this.#datedAt = -Infinity;
  }

  /** HOT PATH. Call it before confirmed messages are removed. */
  delivering(): void {
    if (this.time === 0) return;
    const now = this.#clocks.now();
    if (now - this.#datedAt < this.time * DATE_STEP) return;
    this.#datedAt = now;
    const first = this.#log.index.next(0) || this.#log.lastSeq + 1;
    this.#log.setNote(DELIVERY_NOTE, `${Math.round(Math.abs(this.#clocks.date()))} ${first}`);
    this.#saveNote();
  }

  /** HOT PATH. A message has left without a confirmation, and must not be sent later. */
  dropped(seq: number): void {
    const ranges = this.#dropped;
    if (this.time === 0) return;
    if (ranges.at(-1) === seq - 1) ranges[ranges.length - 1] = seq;
    else ranges.push(seq, seq);
  }

  purge(subject: string): void {
    if (this.time === 0) return;
    const { lastSeq } = this.#log;
    this.purgeCount++;
    if (subject === ">") return this.#clear(lastSeq);
    this.purges = [...this.purges.filter(([one]) => one !== subject), [subject, lastSeq]];
    for (const [, last] of this.purges.slice(0, -MAX_PURGES)) this.#raise(last);
    this.#saveNote();
  }

  /** Call it before the log ends a batch. */
  save(): void {
    if (this.#dropped.length > 0)
      this.#log.setNote(DROPPED_NOTE, this.#dropped.splice(0).join(" "));
  }

  /** Gives up the oldest messages until the rest is within all limits. `backlog` is in bytes. */
  trim(backlog: number): void {
    if (this.files.length === 0 && (this.time === 0 || this.#log.index.segments.length === 1))
      return;
    const [max, now] = [this.#maxBytes, this.#clocks.now()];
    const isPressed = this.#log.failure !== null || (max > 0 && backlog > max * (1 - 2 * SHARE));
    if (!isPressed && now - this.#checkedAt < CHECK_INTERVAL) return;
    this.#checkedAt = now;
    const share = max === 0 ? UNLIMITED_BYTES : max * SHARE;
    // The copies of a resend must not displace the messages that it has yet to read.
    const limit = Math.min(this.isRead ? 2 * share : share, max === 0 ? Infinity : max - backlog);
    const { bytes } = this;
    if (bytes === 0) return;
    let excess = Math.max(bytes - limit, this.#shortage);
    const date = Math.abs(this.#clocks.date());
    const held = this.#held.map((segment) => {
      if (!this.#seenAt.has(segment)) this.#seenAt.set(segment, date);
      return {
        last: segment.last,
        size: segment.garbageBytes,
        date: this.#seenAt.get(segment) ?? 0,
      };
    });
    for (const one of [...this.files, ...held].sort((a, b) => a.last - b.last)) {
      if (excess <= 0 && date - one.date < this.time && one.last > this.floor) continue;
      excess -= one.size;
      if ("name" in one) this.#raise(one.last);
      else {
        this.#released = Math.max(this.#released, one.last);
        this.#log.compact();
      }
    }
  }

  holds(segment: Segment): boolean {
    return this.time > 0 && segment.last > Math.max(this.floor, this.#released);
  }

  take(segment: Segment): string | null {
    if (this.time === 0 || segment.last <= this.floor) return null;
    const [{ last, size }, date] = [segment, Math.round(Math.abs(this.#clocks.date()))];
    const name = `${segment.name}.${last}.${date}`;
    try {
      this.#disk.rename(segment.path, `${this.folder}/${name}`);
    } catch (error) {
      return onDiskFailure(error, null);
    }
    this.files.push({ name, last, date, size });
    this.files.sort((a, b) => a.last - b.last);
    this.#checkedAt = -Infinity;
    return this.folder;
  }

  destroyed(last: number): void {
    if (this.time === 0 || last <= this.floor) return;
    this.#raise(last);
    this.#saveNote();
  }

  get #held(): Segment[] {
    const { segments } = this.#log.index;
    return segments.filter(
      (one, at) => at < segments.length - 1 && one.live < one.count && this.holds(one),
    );
  }

  /** How many bytes the disk lacks. */
  get #shortage(): number {
    if (this.#log.failure?.code === "full") return Infinity;
    const wanted = Math.min(MIN_FREE_BYTES, (this.#disk.totalBytes?.() ?? Infinity) * SHARE);
    return wanted - this.#disk.freeBytes(true);
  }

  #raise(floor: number): void {
    this.floor = Math.max(this.floor, floor);
    this.purges = this.purges.filter(([, last]) => last > this.floor);
    // A start tries again if a file stays.
    while (this.files[0] !== undefined && this.files[0].last <= this.floor)
      this.#disk.remove(`${this.folder}/${this.files.shift()?.name}`, () => {});
  }

  #clear(floor: number): void {
    this.#raise(floor);
    this.#saveNote();
    this.#log.compact();
  }

  #saveNote(): void {
    const words = [VERSION, this.floor, this.time, ...this.purges.flat()];
    this.#log.setNote(KEPT_NOTE, this.time === 0 ? null : words.join(" "));
  }
}
