/**
 * Tells a dead line from a slow one. A leaf link whose output is unconfirmed must show progress:
 * input, or bytes that TCP reports as acknowledged. Otherwise it is closed, so that the remote dials
 * again. Keepalives do not start the watch, so an idle link sends and waits as configured.
 */
import type { Millis, SendQueueReport } from "../../contract/contract.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

const CHECK_INTERVAL: Millis = 2000;
/** Messages that nothing has confirmed get a PING after this, which leaves TCP time for a report. */
const PING_DELAY: Millis = 3000;
/** A link that was heard this recently needs no check. */
const HEARD_TIME: Millis = 10_000;
/** A lasting refusal of one device must not keep the others busy, so checks of a link are limited. */
const TIME_PER_CHECK: Millis = 3_600_000;
const SAVED_CHECKS = 4;

/**
 * HOT PATH. Messages were passed to the transport, or they wait for a PONG to open the window. Only
 * the side that can dial again watches.
 */
export function watchMessages(engine: OutputHost, link: Link, output: PacedOutput): void {
  output.sentAt = engine.now;
  if (link.deadlines.line === 0 && link.leaf?.solicited === true) watchLine(engine, link, output);
}

/** Starts the deadline for the link's output so far. */
function watchLine(engine: OutputHost, link: Link, output: PacedOutput): void {
  if (link.deadlines.line > 0 || !link.isRegistered) return;
  output.line.progressAt = engine.now;
  output.hasInput(link);
  // This asks for a report, so that the first check has a recent one.
  if (!output.isPeerLocal) output.observeSendQueue(engine.now);
  link.deadlines.line = engine.now + CHECK_INTERVAL;
  link.deadlines.schedule();
}

/** Sends a PING to a link that may be dead, and closes the link if that shows no progress. */
export function checkAlive(engine: OutputHost, link: Link): void {
  const output = link.paced;
  if (output === null || link.deadlines.line > 0 || engine.now - link.lastByte < HEARD_TIME) return;
  if (engine.now < output.nextCheckAt) return;
  output.nextCheckAt =
    Math.max(output.nextCheckAt, engine.now - SAVED_CHECKS * TIME_PER_CHECK) + TIME_PER_CHECK;
  watchLine(engine, link, output);
  ping(engine, link, output);
}

/** Handles the watch's timer. Returns true if the line is dead. */
export function isLineDead(engine: OutputHost, link: Link): boolean {
  const { now } = engine;
  const output = link.paced as PacedOutput;
  const { line, window } = output;
  link.deadlines.line = now + CHECK_INTERVAL;
  // A paused link is not read.
  const wasHeard = output.hasInput(link) || link.stalled;
  if (wasHeard) line.progressAt = now;
  if (window.unanswered > 0) {
    if (wasHeard || !isOutputStuck(engine, link)) return false;
    line.stuck(window.wireBytesBeforePing, now);
    return true;
  }
  const report = output.isPeerLocal ? null : output.observeSendQueue(now);
  if (output.shaper?.isInFrame === true) {
    // No PING fits into a message that is written in pieces, so only TCP can show a dead line.
    if (report?.isRetrying !== true) line.progressAt = now;
    return now - line.progressAt > line.patience;
  }
  if (window.inFlight === 0 || hasArrived(link, output, report)) link.deadlines.line = 0;
  else if (now - line.progressAt > PING_DELAY + line.roundTrip) ping(engine, link, output);
  return false;
}

/** Whether the last messages have arrived: TCP says so, or input came late enough to answer them. */
function hasArrived(link: Link, output: PacedOutput, report: SendQueueReport | null): boolean {
  if (report !== null) return report.isDelivered;
  const { roundTrip, variation } = output.line;
  return link.lastByte >= output.sentAt + Math.max(0, roundTrip - variation);
}

/** Whether the line has made no progress for longer than its estimate allows. */
export function isOutputStuck({ now }: OutputHost, link: Link): boolean {
  const output = link.paced as PacedOutput;
  const { line } = output;
  const report = output.observeSendQueue(now);
  const sizeTime =
    report?.isRetrying === true ? 0 : line.messageTime(output.window.wireBytesBeforePing);
  return now - line.progressAt > line.patience + sizeTime;
}

function ping(engine: OutputHost, link: Link, output: PacedOutput): void {
  output.pingWanted = output.window.mayPing;
  if (!link.dirty) engine.output.markDirty(link);
}
