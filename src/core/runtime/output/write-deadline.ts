/**
 * Enforces `write_deadline`. The time runs from when the transport starts to buffer output until it
 * has written all of it. Progress restarts it, unless the policy is `close`. If the option is not
 * set, a leaf link also gets the time that its line needs.
 */
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import { isOutputStuck } from "../schedule/line-watch.ts";
import { waitingFor } from "./leaf-backpressure.ts";
import { formatDuration } from "../../bytes/time.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { Link } from "../../model/link/link.ts";

/** A silent peer on a slow link gets this many deadlines. */
const SLOW_PEER_DEADLINES = 2;
/**
 * A server that reads nothing but sends keepalives gets this many. It may be paused for its own
 * receivers, but an untrusted peer must not block us forever.
 */
const PAUSED_PEER_DEADLINES = 10;
/**
 * nats-server's deadline starts only when the socket's buffers are full. The send window keeps that
 * much output here instead, which must not close the link to a peer that has paused.
 */
const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/** Starts the deadline when the transport could not write everything. */
export function writeBegan(engine: OutputHost, link: Link): void {
  const { writeDeadline } = link.kind.options(engine.options);
  if (writeDeadline <= 0 || link.readsAtOnce) return;
  link.deadlines.writeStarted = engine.now;
  link.deadlines.write = engine.now + writeDeadline;
  link.deadlines.writeProgress = progressOf(engine, link);
  if (link.paced !== null && link.deadlines.line === 0) link.paced.progressAt = engine.now;
  link.deadlines.schedule();
}

/** Clears the deadline when the transport has written everything. */
export function writeEnded(engine: OutputHost, link: Link): void {
  link.deadlines.write = 0;
  if (!link.slow) return;
  link.slow = false;
  const seconds = ((engine.now - link.deadlines.writeStarted) / 1000).toFixed(3);
  engine.log(
    "notice",
    link,
    `Slow Consumer Recovered: Flush took ${seconds}s with ${amount(link)}`,
  );
}

/** Starts or clears a leaf link's deadline. `held` means that output waits for the send window. */
export function watchWrite(engine: OutputHost, link: Link, held: boolean): void {
  if (link.queued > 0 || held) {
    if (link.deadlines.write === 0) writeBegan(engine, link);
  } else if (link.deadlines.write > 0) writeEnded(engine, link);
}

/** Handles an expired write deadline. Returns whether it closed the link. */
export function checkWrite(engine: OutputHost, link: Link): boolean {
  const { writeDeadline, writeTimeout } = link.kind.options(engine.options);
  // A reload has disabled the deadline.
  if (writeDeadline <= 0) {
    link.deadlines.write = 0;
    return false;
  }
  const since = link.deadlines.write - writeDeadline;
  const progress = progressOf(engine, link);
  const moved = progress !== link.deadlines.writeProgress || isExcused(engine, link, since);
  link.deadlines.writeProgress = progress;
  link.deadlines.write = engine.now + writeDeadline;
  const isClient = link.kind === KIND_CLIENT;
  if (moved && !(isClient && writeTimeout !== "default")) return false;
  if (!isClient || link.state === "active") report(engine, link, writeDeadline);
  // The first miss counts as progress, since the transport took part of the write at its start.
  const isRetried = writeTimeout === "retry" || (writeTimeout === "default" && !isClient);
  if (isRetried && (moved || !link.slow || isPeerPaused(engine, link, since))) {
    link.slow = true;
    return false;
  }
  engine.close(link, "Slow Consumer (Write Deadline)", false);
  return true;
}

/**
 * Whether a leaf link counts as making progress although its transport took nothing: the line is
 * working, the peer has sent something, or its PONG is not yet late for the measured rate.
 */
function isExcused(engine: OutputHost, link: Link, since: Millis): boolean {
  const output = link.paced;
  if (output === null) return false;
  if (engine.options.leaf.adaptsWriteDeadline === true) {
    // A remote keeps its silent link until it has a better one.
    if (link.leaf?.remote?.suspicionChanged !== undefined) return true;
    if (link.queued === 0 && waitingFor(link) < SOCKET_BUFFER_BYTES) return true;
    if (!isOutputStuck(engine, link)) return true;
  }
  if (link.queued > 0) return false;
  const { writeDeadline } = link.kind.options(engine.options);
  return (
    link.lastByte > since || !output.window.isLate(engine.now, SLOW_PEER_DEADLINES * writeDeadline)
  );
}

/**
 * Whether a peer server has paused reading for its own slow receivers but still sends keepalives.
 */
function isPeerPaused(engine: OutputHost, link: Link, since: Millis): boolean {
  const { writeDeadline } = link.kind.options(engine.options);
  const time = engine.now - link.lastDrain;
  return (
    link.kind.isServer && link.lastByte > since && time < PAUSED_PEER_DEADLINES * writeDeadline
  );
}

function report(engine: OutputHost, link: Link, writeDeadline: Millis): void {
  // A route counts once until it recovers, as in nats-server.
  if (link.route === null || !link.slow)
    engine.output.counters.slowConsumers[link.kind.countedAs]++;
  engine.observer.slow?.(link);
  const state = link.slow ? "State" : "Detected";
  const after = `WriteDeadline of ${formatDuration(writeDeadline)} exceeded with ${amount(link)}`;
  engine.log("notice", link, `Slow Consumer ${state}: ${after}`);
}

function amount(link: Link): string {
  const chunks = link.out.chunks + (link.queued > 0 ? 1 : 0);
  return `${chunks} chunks of ${waitingFor(link)} total bytes.`;
}

function progressOf(engine: OutputHost, link: Link): number {
  return engine.outlet.progress?.(link.id) ?? link.queued;
}
