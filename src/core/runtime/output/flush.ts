/**
 * HOT PATH (all benchmarks). Writes outboxes to transports, once per link at the end of a call.
 *
 * A leaf link's output is paced by its send window. While the window is full, output waits here,
 * where it can be limited, overtaken or dropped by whole messages. In a kernel buffer it could not.
 *
 * These may overtake waiting messages:
 * - PONG, which acknowledges input and so does not depend on our output. A spoke closes the link if
 *   its PONG is late (nats-server #7615). It waits only for the link's `InitialInterest`.
 * - PING, which measures what was written before it.
 * - LS+, LS-, INFO and -ERR. Interest must precede the messages that depend on it, but need not
 *   follow any. These lines keep their order, so one stays behind messages only while an older one
 *   does.
 *
 * Messages keep their order. Output is split only between frames, so a frame larger than the window
 * goes out whole. `queue-share.ts` divides the outbox between live messages and a spool. A link
 * with `urgent`, `linger` or `max_bandwidth` is written by `shaping/`.
 */
import { Slab } from "../../bytes/buffer-pool.ts";
import type { Millis, Outlet } from "../../contract/contract.ts";
import type { Task } from "../../contract/task.ts";
import { ANYWHERE, FrameWalk, messagesIn } from "../../model/flow/frame-walk.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { Batch } from "../../model/flow/outbox.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import { failed } from "../failure.ts";
import type { OutputHost } from "../host.ts";
import { easePressure, waitingFor } from "./leaf-backpressure.ts";
import { admitLive } from "./queue-share.ts";
import { lingers } from "./shaping/batching.ts";
import { watchMessages } from "../schedule/line-watch.ts";
import { traceOperation } from "../log/protocol-trace.ts";
import { watchWrite, writeBegan, writeEnded } from "./write-deadline.ts";

/** The most bytes passed to a client's transport in one write. */
const MAX_WRITE = 1024 * 1024;
/** A stream acknowledges a message within this time, unless its disk stalls. */
const ACK_TIME: Millis = 500;
/** More links than this are flushed by a job, in steps. */
const LINKS_AT_ONCE = 256;
const LINKS_IN_STEP = 32;
/**
 * Fewer links are also flushed in steps, one each, if their transports would copy more than this.
 */
const BYTES_AT_ONCE = 32 * 1024 * 1024;
const FEW_LINKS = 16;
const PONG_BYTES = 6;
const PONGS = frame("PONG\r\n".repeat(1024));
const PING = new Slab(frame("PING\r\n"));

/** Flushes all output of the current call. `source` is the link whose input produced it. */
export function flushAll(engine: OutputHost, source: Link | null): void {
  const { output } = engine;
  const links = output.dirtyLinks;
  if (source !== null && (links.length > LINKS_AT_ONCE || isHeavy(links)))
    flushInSteps(engine, source, links.splice(0));
  const receivers = flushLinks(engine, source, links, 0, Infinity);
  // Setting the length is a call into V8's runtime, and frees the array's memory.
  while (links.length > 0) links.pop();
  output.stalls.settle(source, receivers);
  const { batches } = output;
  while (batches.length > 0) (batches.pop() as Batch).reset();
}

function isHeavy(links: readonly Link[]): boolean {
  if (links.length <= FEW_LINKS) return false;
  let bytes = 0;
  for (const { queued, out } of links)
    if (queued === 0 && out.bytes > MAX_WRITE / 4) bytes += out.bytes;
  return bytes > BYTES_AT_ONCE;
}

/** Flushes `links[from, to)`, which may grow meanwhile. Returns their number, without `source`. */
function flushLinks(
  engine: OutputHost,
  source: Link | null,
  links: readonly Link[],
  from: number,
  to: number,
): number {
  let receivers = 0;
  let reader: Link | null = null;
  for (let i = from; i < to && i < links.length; i++) {
    const link = links[i] as Link;
    link.dirty = false;
    if (isOpen(link)) flushSafely(engine, link);
    if (link === source) continue;
    receivers++;
    if (link.queued === 0) reader = link;
  }
  if (source !== null && reader !== null)
    source.producerStats.recordReceiver(reader.id, engine.now);
  return receivers;
}

/**
 * Flushes many links in steps, since each costs a system call. The source's input waits meanwhile.
 */
export function flushInSteps(engine: OutputHost, source: Link, links: readonly Link[]): void {
  const { stalls } = engine.output;
  // The source's own output is small, so flush it at once.
  flushLinks(engine, source, [source], 0, 1);
  const step = isHeavy(links) ? 1 : LINKS_IN_STEP;
  let at = 0;
  let receivers = 0;
  function* work(): Task {
    for (; at < links.length; at += step) {
      if (at > 0) yield;
      receivers += flushLinks(engine, source, links, at, at + step);
      stalls.settle(null, 0);
    }
    if (!isOpen(source)) return;
    for (const link of links)
      if (isOpen(link) && (link.queued > 0 || link.paced?.isHeld === true)) stalls.behind(link);
    stalls.settle(source, receivers);
  }
  engine.scheduler.jobs.addFor(source, work());
  for (let i = at; i < links.length; i++) {
    const link = links[i] as Link;
    link.out.detach();
    // If the link gets more output before its step, the next flush writes all of it.
    link.dirty = false;
  }
}

/** Writes one link's output now, ignoring its window. Needed before TLS or compression starts. */
export function flushNow(engine: OutputHost, link: Link): void {
  if (link.shutdown.isDisconnected) return;
  if (link.paced?.overflows) admitLive(engine, link, link.paced, true);
  if (link.paced?.shaper) link.paced.shaper.flushNow(true);
  else if (link.paced !== null) handOverAll(engine, link, link.paced, false);
  else if (link.out.bytes > 0) link.queued = link.out.flush(engine.outlet, link.id);
  if (link.queued > 0 && link.deadlines.write === 0) writeBegan(engine, link);
}

/** Writes a leaf link's output up to its last control line now, ignoring its window. */
export function flushControlLines(engine: OutputHost, link: Link): void {
  const { paced, out } = link;
  if (paced === null || link.state !== "active" || link.shutdown.isDisconnected) return;
  if (paced.shaper !== null) return paced.shaper.flushNow(false);
  const { outlet } = engine;
  const [waiting, inOutbox] = [paced.waiting(link), out.bytes];
  const control = paced.lastControl - paced.handedOver;
  if (link.queued > 0) paced.forcedControl += paced.waitingControl(link);
  if (paced.lane !== null && paced.lane.bytes > 0) link.queued = paced.lane.flush(outlet, link.id);
  const walk = new FrameWalk();
  if (control > 0 && inOutbox > 0) link.queued = out.flushSome(outlet, link.id, control, walk);
  paced.sentMsgs += walk.messages;
  paced.handedOver += inOutbox - out.bytes;
  paced.window.sent(waiting - paced.waiting(link));
  if (waiting > paced.waiting(link) && !link.dirty) engine.output.markDirty(link);
}

/** Called when the transport has written buffered output. `queued` bytes are left. */
export function drained(engine: OutputHost, link: Link, queued: number): void {
  link.queued = queued;
  link.lastDrain = engine.now;
  if (queued === 0) {
    link.out.returned();
    link.paced?.lane?.returned();
    link.paced?.shaper?.returned();
    if (link.paced !== null) link.paced.forcedControl = 0;
    if (link.deadlines.write > 0 && link.paced === null) writeEnded(engine, link);
  } else if (link.deadlines.write === 0) writeBegan(engine, link);
  if (queued === 0 && (link.out.bytes > 0 || link.paced !== null)) flushSafely(engine, link);
  engine.output.stalls.drained(link);
  if (link.shutdown.transport === "flushing") endIfSent(engine, link);
}

/** Closes a half-closed link once its pending output is written. */
export function endIfSent(engine: OutputHost, link: Link): void {
  // Ignore the window: a half-closed peer cannot answer the PINGs that would open it.
  if (link.queued === 0) flushNow(engine, link);
  if (waitingFor(link) === 0) engine.close(link, "Client Closed");
}

/** Discards unsent output and resumes the producers that wait for the link. */
export function discardOutput(engine: OutputHost, link: Link): void {
  link.out.clear();
  link.paced?.lane?.clear();
  link.paced?.shaper?.clear();
  link.paced?.timer?.cancel();
  for (const { frames } of link.paced?.overflows ?? []) frames.clear();
  engine.output.stalls.releaseAll(link);
}

function flushSafely(engine: OutputHost, link: Link): void {
  try {
    if (!link.shutdown.isDisconnected) flushLink(engine, link);
    else discardOutput(engine, link);
  } catch (error) {
    failed(engine, link, "flush", error);
  }
}

function flushLink(engine: OutputHost, link: Link): void {
  const { stalls } = engine.output;
  const paced = link.paced;
  if (paced !== null) {
    const before = paced.handedOver + paced.urgentHandedOver;
    if (paced.shaper === null) flushPaced(engine, link, paced);
    else paced.shaper.flush();
    // A PONG is in the outbox too, but answering a keepalive must not start the watch.
    const hasSent = paced.handedOver + paced.urgentHandedOver > before + PONG_BYTES;
    if (hasSent || (paced.isHeld && paced.window.unanswered > 0))
      watchMessages(engine, link, paced);
    if (!paced.isHeld && link.queued === 0) paced.largeFrame = 0;
    if (paced.isDropping) easePressure(engine, link, paced);
    stalls.relieved(link);
    if (paced.isHeld || link.queued > 0) stalls.behind(link);
    return;
  }
  if (link.queued > 0) link.out.settle();
  else if (link.out.bytes <= MAX_WRITE) link.queued = link.out.flush(engine.outlet, link.id);
  else flushParts(engine, link);
  if (link.queued === 0) {
    link.lastDrain = engine.now;
    return;
  }
  if (link.deadlines.write === 0) writeBegan(engine, link);
  stalls.behind(link);
}

/** Writes large output in parts, so that the transport's progress can be observed. */
function flushParts({ outlet }: OutputHost, link: Link): void {
  const { out } = link;
  while (out.bytes > 0 && link.queued === 0)
    link.queued = out.flushSome(outlet, link.id, MAX_WRITE, ANYWHERE);
}

/** Writes as much as the send window allows. */
function flushPaced(engine: OutputHost, link: Link, output: PacedOutput): void {
  if (output.pongs > 0) sendPongs(engine, link, output);
  // A paused link's PONGs are not read, so its window is ignored.
  const isPaced = link.isRegistered && !link.stalled;
  const room = isPaced ? output.room(link, engine.now) : Number.POSITIVE_INFINITY;
  if (output.overflows !== null) admitLive(engine, link, output, room === Number.POSITIVE_INFINITY);
  if (link.queued === 0 && lingers(engine, link, output, room))
    return watchWrite(engine, link, false);
  const waiting = output.sendable(link);
  const windowBefore = output.window.bytes;
  if (link.queued > 0) link.out.settle();
  else if (waiting > 0) {
    if (waiting <= room) handOverAll(engine, link, output, true);
    else handOverParts(engine, link, output, room);
    if (link.queued === 0) link.lastDrain = engine.now;
    // That may have been the last of the interest.
    if (output.pongs > 0) sendPongs(engine, link, output);
  }
  const left = output.waiting(link);
  output.isHeld = left > 0;
  ping(engine, link, output, left > 0 && link.queued === 0);
  output.wrote(engine.now);
  // Compression has made room that the relay could not foresee.
  if (output.window.bytes > windowBefore) link.leaf?.relay?.wake?.();
  watchWrite(engine, link, output.isHeld);
}

/** Writes everything, ignoring the window. With `mayPing`, a due PING joins the same write. */
function handOverAll(engine: OutputHost, link: Link, output: PacedOutput, mayPing: boolean): void {
  const { lane, window } = output;
  if (link.queued > 0) output.forcedControl += output.waitingControl(link);
  if (lane !== null && lane.bytes > 0) {
    window.sent(lane.bytes);
    link.queued = lane.flush(engine.outlet, link.id);
  }
  const bytes = link.out.bytes;
  if (bytes === 0) return;
  window.sent(bytes);
  output.handedOver += bytes;
  if (output.overflowBytes === 0) output.sentMsgs = link.outMsgs + output.controlMsgs;
  else output.sentMsgs += messagesIn(link.out.peek(bytes));
  if (mayPing && output.wantsAnswer(link, engine.now)) output.pingWanted = true;
  if (mayPing && beginPing(engine, link, output, false))
    link.out.append(PING, 0, PING.bytes.length);
  link.queued = link.out.flush(engine.outlet, link.id);
}

/** Writes in parts with a PING after each, so that PONGs reopen the window before it is empty. */
function handOverParts(engine: OutputHost, link: Link, output: PacedOutput, room: number): void {
  const { window } = output;
  let left = room;
  while (left > 0 && link.queued === 0 && output.sendable(link) > 0) {
    handOverSome(engine, link, output, Math.min(left, window.part));
    ping(engine, link, output, false);
    output.wrote(engine.now);
    left = Math.max(window.bytes - window.inFlight, output.initialInterest.exemptBytes);
  }
  link.out.settle();
}

function handOverSome(engine: OutputHost, link: Link, output: PacedOutput, room: number): void {
  const { lane, window } = output;
  let left = room;
  if (lane !== null && lane.bytes > 0) {
    const before = lane.bytes;
    link.queued = lane.flushSome(engine.outlet, link.id, left, new FrameWalk());
    window.sent(before - lane.bytes);
    left -= before - lane.bytes;
  }
  if (left <= 0 || link.queued > 0) return;
  const walk = new FrameWalk();
  const { sentMsgs } = output;
  // A PING in a write of its own would cost a packet.
  const writev: Outlet["writev"] = (id, frames) => {
    const bytes = frames.reduce((sum, { length }) => sum + length, 0);
    window.sent(bytes);
    output.handedOver += bytes;
    output.sentMsgs = sentMsgs + walk.messages;
    const hasPing = beginPing(engine, link, output, false);
    return engine.outlet.writev(id, hasPing ? [...frames, PING.bytes] : frames);
  };
  const withPing: Pick<Outlet, "write" | "writev"> = {
    writev,
    write: (id, one) => writev(id, [one]),
  };
  link.queued = link.out.flushSome(withPing, link.id, left, walk);
}

/**
 * Writes pending PONGs. While the transport is busy they stay a counter, as they could not leave
 * sooner.
 */
function sendPongs(engine: OutputHost, link: Link, output: PacedOutput): void {
  if (output.initialInterest.holdsPongs()) return;
  while (output.pongs > 0 && link.queued === 0) {
    const pongs = PONGS.subarray(0, output.pongs * PONG_BYTES);
    output.pongs -= pongs.length / PONG_BYTES;
    output.window.sent(pongs.length);
    link.queued = engine.outlet.write(link.id, pongs);
  }
}

function ping(engine: OutputHost, link: Link, output: PacedOutput, held: boolean): void {
  if (beginPing(engine, link, output, held)) link.queued = engine.outlet.write(link.id, PING.bytes);
}

/** Returns whether a PING is due, and if so records it as sent. */
function beginPing(engine: OutputHost, link: Link, output: PacedOutput, held: boolean): boolean {
  const { window } = output;
  if (!link.isRegistered && !output.pingWanted) return false;
  const isAcked =
    output.defaultLinger.hasReadingBefore(output.handedOver) || feedsStream(link, engine.now);
  if (!window.wantsProbe(engine.now, held, 0, isAcked) && !output.pingWanted) return false;
  output.pinged(engine.now, link, PING.bytes.length);
  if (engine.options.trace) traceOperation(engine, link, "->>", "PING");
  return true;
}

/** Such a link's output is mostly acknowledgements. Measuring it would cost the device packets. */
function feedsStream({ leaf }: Link, now: Millis): boolean {
  return leaf !== null && !leaf.solicited && now - leaf.capturedAt < ACK_TIME;
}

/** Encodes a constant frame. All links share the result, so it must not be modified. */
function frame(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
