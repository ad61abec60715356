/**
 * HOT PATH. What a sender remembers of its ended holds until its cursor has passed their messages:
 * which messages were sent before, and how much room a stream has that was full.
 */
import type { Hub } from "../hub/hub.ts";
import type { StreamRoom } from "../hub/stream-room.ts";
import type { SpoolRecord } from "../record.ts";
import type { Cause, Hold, Holds, Key } from "./holds.ts";

/** A hold that has ended. The messages up to `last` were sent before. */
interface Released {
  readonly last: number;
  /** The hub's PONG was enough for those, so the cursor removes them instead of sending them. */
  readonly isConfirmed: boolean;
}

export class ReleasedHolds {
  /** The highest sequence of any ended hold. */
  last = 0;
  readonly #holds: Holds;
  readonly #byKey = new Map<Key, Released>();
  /** By the name of the stream. */
  readonly #rooms = new Map<string | undefined, { room: StreamRoom; cause: Cause }>();

  constructor(holds: Holds) {
    this.#holds = holds;
  }

  /** Whether each message must pass `takeRoom`. */
  get limitsRoom(): boolean {
    return this.#rooms.size > 0;
  }

  add({ key, last }: Hold, isConfirmed: boolean): void {
    this.#byKey.set(key, { last, isConfirmed });
    this.last = Math.max(this.last, last);
  }

  /** The ended hold under which a message was sent before. */
  of(record: SpoolRecord): Released | undefined {
    if (record.seq > this.last || this.#byKey.size === 0) return undefined;
    const released = this.#byKey.get(record.seq) ?? this.#byKey.get(record.subject);
    return released !== undefined && record.seq <= released.last ? released : undefined;
  }

  /** A subject is held again. What was sent under its last hold is still no first transmission. */
  heldAgain(record: SpoolRecord): void {
    const hold = this.#holds.of(record);
    const before = hold === undefined ? undefined : this.#byKey.get(hold.key);
    if (hold !== undefined && before !== undefined) hold.last = Math.max(hold.last, before.last);
  }

  /** A stream accepts messages again. With null, its room does not limit them. */
  setRoom(cause: Cause, room: StreamRoom | null): void {
    if (room === null) this.#rooms.delete(cause.refusal.stream);
    else this.#rooms.set(cause.refusal.stream, { room, cause });
  }

  /** Returns false, and holds the subject, if the message's stream is full again. */
  takeRoom(record: SpoolRecord, hub: Hub): boolean {
    for (const { room, cause } of this.#rooms.values()) {
      if (room.take(hub.judged)) continue;
      this.#holds.addUnsent(record, cause, hub.now);
      this.heldAgain(record);
      return false;
    }
    return true;
  }

  /** Forgets what the cursor has passed. `lastSeq` is the end of the spool. */
  forget(cursor: number, lastSeq: number, isIdle: boolean): void {
    if (this.#byKey.size > 0 && cursor > this.last && isIdle) this.#byKey.clear();
    if (this.#rooms.size > 0 && cursor > lastSeq) this.#rooms.clear();
  }
}
