/** HOT PATH. One fast batch, and how much of it the stream has acknowledged. Places count from 1. */
import type { Millis } from "../../core/index.ts";
import type { BatchPlace } from "../peer.ts";

export class Batch implements BatchPlace {
  readonly id: number;
  readonly flow: number;
  readonly openedAt: Millis;
  /** The link's position before the first message. */
  readonly start: number;
  /** The link's position after the last message so far. */
  position = 0;
  count = 0;
  isClosed = false;
  acknowledged = 0;
  /** The range of sequences that holds the unconfirmed messages. */
  first: number;
  last: number;
  /** The first place that the stream has refused, and why. No answer confirms it or a later one. */
  refused: { readonly place: number; readonly text: string } | null = null;
  /** When the batch stopped taking messages: it was closed, refused or abandoned. */
  endedAt: Millis = Infinity;
  /** An answer is due once the hub has the link's output up to this position. */
  duePosition = Infinity;
  /** The next message closes the batch, because another flow would suit the line better. */
  needsNewFlow = false;
  flushedAt: Millis;
  /** No answer came in time, and its messages are queued again. */
  hasTimedOut = false;

  constructor(id: number, flow: number, first: number, start: number, now: Millis) {
    this.id = id;
    this.flow = flow;
    this.first = this.last = first;
    this.start = start;
    this.openedAt = this.flushedAt = now;
  }

  get isOpen(): boolean {
    return this.endedAt === Infinity;
  }

  /** The number of messages that the stream may still confirm. */
  get outstanding(): number {
    return (this.refused === null ? this.count : this.refused.place - 1) - this.acknowledged;
  }

  /** Whether the stream will answer without a further message. */
  get expectsAnswer(): boolean {
    return this.outstanding >= this.flow || (this.isClosed && this.refused === null);
  }

  end(now: Millis): void {
    this.endedAt = Math.min(this.endedAt, now);
  }
}
