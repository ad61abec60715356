/**
 * Tells a dead line from a slow one. A leaf link whose output is unconfirmed must show progress:
 * input, or bytes that TCP reports as acknowledged. Otherwise it is closed, so that the remote dials
 * again. Keepalives do not start the watch, so an idle link sends and waits as configured.
 */
import type { Millis } from "../../contract/contract.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

const CHECK_INTERVAL: Millis = 2000;
/** Messages that nothing has confirmed get a PING after this, which leaves TCP time for a report. */
const PING_DELAY: Millis = 3000;
/** Where a proxy may hold the output, it gets this multiple of the time that its size needs. */
const SIZE_MARGIN = 2;
/** A link that was heard this recently needs no check. */
const HEARD_TIME: Millis = 10_000;

/** HOT PATH. Messages were passed to the transport. Only the side that can dial again watches. */
export function messagesSent(engine: OutputHost, link: Link, output: PacedOutput): void {
  output.sentAt = engine.now;
  if (link.deadlines.line === 0 && link.leaf?.solicited === true) watchLine(engine, link, output);
}

/** Starts the deadline for the link's output so far. */
function watchLine(engine: OutputHost, link: Link, output: PacedOutput): void {
  if (link.deadlines.line > 0 || !link.isRegistered) return;
  output.line.progressAt = engine.now;
  output.hasInput(link);
  link.deadlines.line = engine.now + CHECK_INTERVAL;
  link.deadlines.schedule();
}

/** Sends a PING to a link that may be dead, and closes the link if that shows no progress. */
export function checkAlive(engine: OutputHost, link: Link): void {
  const output = link.paced;
  if (output === null || link.deadlines.line > 0 || engine.now - link.lastByte < HEARD_TIME) return;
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
    line.timedOut("link");
    return true;
  }
  // Input proves the line, but only for what was sent a while before it.
  const isAnswered = wasHeard && link.lastByte >= output.sentAt;
  if (window.inFlight === 0 || isAnswered || output.observeSendQueue(now)?.isDelivered === true)
    link.deadlines.line = 0;
  else if (now - line.progressAt > PING_DELAY + line.roundTrip) ping(engine, link, output);
  return false;
}

/** Whether the line has made no progress for longer than its estimate allows. */
export function isOutputStuck({ now }: OutputHost, link: Link): boolean {
  const output = link.paced as PacedOutput;
  const { line } = output;
  const report = output.observeSendQueue(now);
  const sizeTime =
    report?.isRetrying === true ? 0 : line.timeFor(output.window.wireBytesBeforePing);
  return now - line.progressAt > line.patience + SIZE_MARGIN * sizeTime;
}

function ping(engine: OutputHost, link: Link, output: PacedOutput): void {
  output.pingWanted = output.window.mayPing;
  if (!link.dirty) engine.output.markDirty(link);
}
