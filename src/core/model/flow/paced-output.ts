/** What waits to leave on a paced link, as leaf links are, and what may overtake it; `runtime/output/flush.ts` says why. */
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { Millis } from "../../contract/contract.ts";
import { SendWindow } from "./send-window.ts";
import type { Link } from "../link/link.ts";
import { Outbox } from "./outbox.ts";

export class PacedOutput {
  /** Bytes of control lines that were handed to the transport while it still held others. */
  forcedControl = 0;
  readonly window = new SendWindow();
  /** Output waits, for the window or for the transport. */
  isHeld = false;
  /** Control lines that overtake the held data in the link's outbox. */
  lane: Outbox | null = null;
  /** PONGs to be sent in front of held output. */
  pongs = 0;
  /** A PING is to be sent whether or not the window wants one. */
  pingWanted = false;
  /** Messages that were not sent, and bytes of their payloads, since the link's outbox was full. */
  droppedMsgs = 0;
  droppedBytes = 0;
  /** Dropping right now, and what was said about it when. */
  isDropping = false;
  reportedAt = 0;
  /** Payload of the last message that is large enough to stand in pieces of its own. */
  largeFrame = 0;
  /** The line is too slow for its traffic: `pending_policy` applies, and no producer waits. */
  isTooSlow = false;
  /** When the peer last said that it does not read since receivers of its own are slow: that says nothing of the line. */
  heldUpAt: Millis = Number.NEGATIVE_INFINITY;
  /** For how long we did not read the peer, in pauses that are over, since it was last told. */
  pausedFor: Millis = 0;
  /** Since when the line has seemed too slow. */
  slowSince: Millis = Number.POSITIVE_INFINITY;
  /** Bytes that the outbox has handed over in all, and of them the end of its last control line. */
  handedOver = 0;
  lastControl = 0;
  /** Bytes of control lines in the outbox, until the last of them has left. */
  #controlBytes = 0;

  /** We did not read the peer for so long: that time proves nothing about the line. */
  wasPaused(time: Millis): void {
    this.window.excuse(time);
    this.slowSince += time;
    this.pausedFor += time;
  }

  /** Where the next control line goes. */
  controlBox(link: Link, pool: BufferPool): Outbox {
    if (!this.isHeld || this.lastControl > this.handedOver) return link.out;
    return (this.lane ??= new Outbox(pool));
  }

  /** A control line was appended to the link's outbox itself. */
  controlEnds(link: Link, length: number): void {
    if (this.lastControl <= this.handedOver) this.#controlBytes = 0;
    this.#controlBytes += length;
    this.lastControl = this.handedOver + link.out.bytes;
  }

  /** Bytes of control lines that wait, about: those that left from among others still count. */
  waitingControl(link: Link): number {
    const own = this.lastControl <= this.handedOver ? 0 : this.#controlBytes;
    return Math.min(own, link.out.bytes) + (this.lane?.bytes ?? 0);
  }

  /** Bytes that wait on our side of the transport. */
  waiting(link: Link): number {
    return link.out.bytes + (this.lane?.bytes ?? 0);
  }
}
