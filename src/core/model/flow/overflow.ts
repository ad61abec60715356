/**
 * Shares one queue of a leaf link between live messages and a relay's (a spool's).
 *
 * A relay adds messages only while the queue is short. Live messages that would make it longer wait
 * here instead. While both wait, each gets half of the bytes: the relay may add as much as was
 * admitted from here.
 */
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import { FrameWalk } from "./frame-walk.ts";
import { Outbox } from "./outbox.ts";

export class Overflow {
  readonly frames: Outbox;
  /** Where the expendable frames start, counted from the first byte that has ever waited here. */
  readonly expendable: number[] = [];
  admittedBytes = 0;
  /** The bytes that the relay may add before live messages have their next turn. */
  #credit = 0;

  constructor(pool: BufferPool) {
    this.frames = new Outbox(pool);
  }

  /** The relay's part of the queue's free `room`. */
  shareOf(room: number): number {
    return this.frames.bytes === 0 ? room : Math.min(room, this.#credit);
  }

  relayed(bytes: number): void {
    // The relay owes nothing for what it sends while no live message waits.
    this.#credit = this.frames.bytes > 0 ? this.#credit - bytes : 0;
  }

  /** Moves whole frames of about `room` bytes to the queue. Returns whether there were any. */
  admit(queue: Outbox, room: number): boolean {
    const { frames } = this;
    const bytes = room > 0 && frames.bytes > 0 ? frames.moveTo(queue, room, new FrameWalk()) : 0;
    frames.settle();
    this.admittedBytes += bytes;
    // The relay has had its turn. Credit that it did not use is not saved up.
    if (bytes > 0) this.#credit = Math.min(this.#credit, 0) + bytes;
    return bytes > 0;
  }
}
