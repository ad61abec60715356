/**
 * Tells a dead line from a slow one. Only input from the peer proves that a leaf link's output
 * arrives. When an answer is overdue, bytes that TCP reports as moving extend the wait.
 *
 * A silent link that this server dialled becomes suspect and stays open, and its remote looks for a
 * better one. Keepalives do not start the watch, so an idle link sends and waits as configured.
 */
import type { Millis } from "../../contract/contract.ts";
import { type PacedOutput, PING_DELAY } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

const CHECK_INTERVAL: Millis = 2000;
/** A link that was heard this recently needs no check. */
const HEARD_TIME: Millis = 10_000;
/** A lasting refusal of one device must not keep the others busy, so checks of a link are limited. */
const TIME_PER_CHECK: Millis = 3_600_000;
const SAVED_CHECKS = 4;
const SUSPECT = "Leafnode link is suspect: the hub does not answer. Dialling a second connection";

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
  output.progressAt = engine.now;
  output.hasInput(link);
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

/** Handles the watch's timer. Returns true if an accepted link is dead. */
export function checkLine(engine: OutputHost, link: Link): boolean {
  const output = link.paced as PacedOutput;
  link.deadlines.line = engine.now + CHECK_INTERVAL;
  // Only progress ends a suspicion. A second connection may change the estimate of the line.
  const isSilent = hasFallenSilent(engine, link, output) || output.suspectAt > output.progressAt;
  const remote = link.leaf?.remote ?? null;
  if (remote?.suspicionChanged === undefined) return isSilent;
  if (isSilent !== output.suspectAt > 0) {
    output.suspectAt = isSilent ? engine.now : 0;
    if (isSilent) engine.log("warn", link, SUSPECT);
    else engine.log("notice", link, "Leafnode link is no longer suspect");
    // A NAT or balancer that has forgotten the connection may answer the next packet with a reset.
    // If TCP has nothing to retransmit, the link sends one PING to provide that packet.
    const isIdle = isSilent && output.observeSendQueue(engine.now)?.isDelivered === true;
    if (isIdle && link.lastByte >= output.resetProbeAt) {
      output.resetProbeAt = engine.now;
      ping(engine, link, output);
    }
    remote.suspicionChanged();
  }
  return false;
}

function hasFallenSilent(engine: OutputHost, link: Link, output: PacedOutput): boolean {
  const { now } = engine;
  const { line, window } = output;
  // A paused link is not read.
  if ((!output.isSuspect(link) && output.hasInput(link)) || link.stalled) output.progressAt = now;
  if (window.unanswered > 0) {
    const wait = Math.min(window.silence(now), now - link.lastByte);
    return wait > line.answerTime + CHECK_INTERVAL && isOutputStuck(engine, link);
  }
  if (output.shaper?.isInFrame === true) {
    // No PING fits into a message that is written in pieces, so only TCP can show a dead line.
    if (output.observeSendQueue(now)?.isRetrying !== true) output.progressAt = now;
    return now - output.progressAt > line.patience;
  }
  // Input that came late enough may be the answer to the last messages.
  const isAnswered = link.lastByte >= output.sentAt + Math.max(0, line.roundTrip - line.variation);
  if (window.inFlight === 0 || isAnswered) link.deadlines.line = 0;
  else if (now - output.progressAt > PING_DELAY + line.roundTrip) ping(engine, link, output);
  return false;
}

/** Whether the line has made no progress for longer than its estimate allows. */
export function isOutputStuck({ now }: OutputHost, link: Link): boolean {
  const output = link.paced as PacedOutput;
  const { line } = output;
  const report = output.observeSendQueue(now);
  const sizeTime =
    report?.isRetrying === true ? 0 : line.messageTime(output.window.wireBytesBeforePing);
  return now - output.progressAt > line.patience + sizeTime;
}

function ping(engine: OutputHost, link: Link, output: PacedOutput): void {
  output.pingWanted = output.window.mayPing;
  if (!link.dirty) engine.output.markDirty(link);
}
