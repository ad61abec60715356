/**
 * HOT PATH. The `queued` messages of a lane: all from the cursor on that are neither in flight nor held.
 * The messages of an ended hold are queued again. Until it has passed them, the cursor remembers which
 * of them were sent before, and how much room a stream has that was full.
 */
import { type LazyMap, NO_ENTRIES, withEntry } from "../../core/index.ts";
import type { StreamRoom } from "../hub/stream-room.ts";
import type { SpoolRecord } from "../record.ts";
import type { Cause, Hold, Key } from "./holds.ts";

/** A hold that has ended. The messages up to `last` were sent before. */
interface Released {
  readonly last: number;
  /** The hub's PONG was enough for those, so the cursor removes them instead of sending them. */
  readonly isConfirmed: boolean;
}

export class Cursor {
  /** The sequence at which the sender continues. */
  next = 0;
  /** The places of `latest` values below this were visited. */
  place = 0;
  /** Where `next` must move back to once the flights allow it, or Infinity. */
  rewindTo = Infinity;
  /** The highest sequence of any ended hold. */
  lastReleased = 0;
  #released: LazyMap<Key, Released> = NO_ENTRIES;
  /** By the name of the stream. */
  #rooms: LazyMap<string | undefined, { room: StreamRoom; cause: Cause }> = NO_ENTRIES;

  /** The messages below this sequence are not queued. */
  get first(): number {
    return Math.min(this.next, this.rewindTo);
  }

  get isRewinding(): boolean {
    return this.rewindTo < Infinity;
  }

  /** Whether each message must pass `takeRoom`. */
  get limitsRoom(): boolean {
    return this.#rooms.size > 0;
  }

  moveBack(): void {
    this.next = this.rewindTo;
    this.place = 0;
    this.rewindTo = Infinity;
  }

  addReleased({ key, last }: Hold, isConfirmed: boolean): void {
    this.#released = withEntry(this.#released, key, { last, isConfirmed });
    this.lastReleased = Math.max(this.lastReleased, last);
  }

  /** The ended hold under which a message was sent before. */
  releasedOf(record: SpoolRecord): Released | undefined {
    if (record.seq > this.lastReleased || this.#released.size === 0) return undefined;
    const released = this.#released.get(record.seq) ?? this.#released.get(record.subject);
    return released !== undefined && record.seq <= released.last ? released : undefined;
  }

  /** A subject is held again. What was sent under its last hold is still no first transmission. */
  heldAgain(hold: Hold | undefined): void {
    const before = hold === undefined ? undefined : this.#released.get(hold.key);
    if (hold !== undefined && before !== undefined) hold.last = Math.max(hold.last, before.last);
  }

  /** A stream accepts messages again. With null, its room does not limit them. */
  setRoom(cause: Cause, room: StreamRoom | null): void {
    if (room === null) this.#rooms.delete(cause.refusal.stream);
    else this.#rooms = withEntry(this.#rooms, cause.refusal.stream, { room, cause });
  }

  /** Returns null if the message fits, or else the cause of its stream's last hold. */
  takeRoom(record: SpoolRecord): Cause | null {
    for (const { room, cause } of this.#rooms.values()) if (!room.take(record)) return cause;
    return null;
  }

  /** Forgets what the cursor has passed. `lastSeq` is the end of the spool. */
  forget(lastSeq: number, isIdle: boolean): void {
    if (this.#released.size > 0 && this.first > this.lastReleased && isIdle) this.#released.clear();
    if (this.#rooms.size > 0 && this.first > lastSeq) this.#rooms.clear();
  }
}
