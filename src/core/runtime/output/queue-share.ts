/**
 * HOT PATH. Decides how much a relay (a spool) and live traffic may each add to a queue of a leaf
 * link. The shaper then divides the line between the urgent and the ordinary queue.
 */
import type { Outbox } from "../../model/flow/outbox.ts";
import { Overflow } from "../../model/flow/overflow.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { SendWindow } from "../../model/flow/send-window.ts";
import type { Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";
import { pendingLimit } from "./leaf-backpressure.ts";

/** The most that waits in a queue behind a full window. */
const MAX_WAITING_BYTES = 32 * 1024;
const MAX_BATCH_BYTES = 1024 * 1024;

/** The bytes that a relay may add to a queue now. */
export function roomForRelay(engine: OutputHost, link: Link, isUrgent: boolean): number {
  const output = link.paced as PacedOutput;
  const room = roomIn(engine, link, output, isUrgent);
  return output.overflow(isUrgent)?.shareOf(room) ?? room;
}

/** Where a frame for `queue` is appended, on a link with a relay or with overflow left from one. */
export function sharedQueue(engine: OutputHost, link: Link, queue: Outbox, length: number): Outbox {
  const output = link.paced as PacedOutput;
  const isUrgent = queue !== link.out;
  const overflow = output.overflow(isUrgent);
  if (link.leaf?.relay?.isSending === true || output.isIntakeSending) {
    overflow?.relayed(length);
    if (link.leaf?.solicited === true) output.relays(link, isUrgent);
    return queue;
  }
  if (overflow !== null && overflow.frames.bytes > 0) return overflow.frames;
  if (link.leaf?.relay === null) return queue;
  if (queue.bytes < (output.shaper?.queueBytes ?? queueBytes(output.window))) return queue;
  output.overflows ??= [new Overflow(engine.output.pool), new Overflow(engine.output.pool)];
  return (output.overflow(isUrgent) as Overflow).frames;
}

/** Moves waiting live messages into the room that the relay has left, or all of them. */
export function admitLive(engine: OutputHost, link: Link, output: PacedOutput, all = false): void {
  const { shaper } = output;
  const roomOf = (isUrgent: boolean): number =>
    all ? Infinity : roomIn(engine, link, output, isUrgent);
  if (output.admit(link, link.out, roomOf(false))) shaper?.endLinger();
  if (shaper !== null) output.admit(link, shaper.urgentQueue, roomOf(true));
}

function roomIn(engine: OutputHost, link: Link, output: PacedOutput, isUrgent: boolean): number {
  if (output.shaper !== null) return output.shaper.room(isUrgent);
  const size = queueBytes(output.window, pendingLimit(engine, link) / 2);
  return size - link.queued - output.sendable(link);
}

/** The queue size of a link without a shaper. A little more than the window takes makes it grow. */
function queueBytes({ bytes, inFlight }: SendWindow, maxExtra = Infinity): number {
  const extra = Math.min(bytes / 4, MAX_WAITING_BYTES, maxExtra);
  return Math.min(Math.ceil(Math.max(0, bytes - inFlight) + extra), MAX_BATCH_BYTES);
}
