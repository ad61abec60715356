/**
 * How long the transport may take over what a link is sent. The time runs from the moment it holds bytes back
 * until it has taken all of them, and starts anew whenever some went out, unless the policy is `close`.
 */
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import { formatDuration } from "../../bytes/time.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { Link } from "../../model/link/link.ts";

/** A silent peer behind a slow line is given this many deadlines. */
const PATIENCE = 2;
/** So is one that takes nothing but says that it lives: it may wait for others. A stranger may hold us up no longer. */
const REST = 10;

/** The transport holds back what it was just given. */
export function writeBegan(engine: OutputHost, link: Link): void {
  const { writeDeadline } = link.kind.options(engine.options);
  if (writeDeadline <= 0 || link.readsAtOnce) return;
  link.deadlines.writeStarted = engine.now;
  link.deadlines.write = engine.now + writeDeadline;
  link.deadlines.writeProgress = progressOf(engine, link);
  link.deadlines.schedule();
}

/** The transport has taken everything. */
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

/** The same for a leaf link, whose output may also wait here for its window: `held`. */
export function watchWrite(engine: OutputHost, link: Link, held: boolean): void {
  if (link.queued > 0 || held) {
    if (link.deadlines.write === 0) writeBegan(engine, link);
  } else if (link.deadlines.write > 0) writeEnded(engine, link);
}

/** The deadline has come. Returns whether it closed the link. */
export function checkWrite(engine: OutputHost, link: Link): boolean {
  const { writeDeadline, writeTimeout } = link.kind.options(engine.options);
  // A reload has taken the deadline away.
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
  // A retried write has taken some in the beginning, or it would not be under way.
  const isRetried = writeTimeout === "retry" || (writeTimeout === "default" && !isClient);
  if (isRetried && (moved || !link.slow || isResting(engine, link, since))) {
    link.slow = true;
    return false;
  }
  engine.close(link, "Slow Consumer (Write Deadline)", false);
  return true;
}

/**
 * A leaf link whose transport has taken everything, and whose window is what holds output back: its peer is given
 * the time that the line was seen to need, and any byte from it is a sign of life.
 */
function isExcused(engine: OutputHost, link: Link, since: Millis): boolean {
  const output = link.paced;
  if (output === null || link.queued > 0) return false;
  const { writeDeadline } = link.kind.options(engine.options);
  return link.lastByte > since || !output.window.isLate(engine.now, PATIENCE * writeDeadline);
}

/** A server does not read a link while those behind it have too much waiting; a sign of life says so. */
function isResting(engine: OutputHost, link: Link, since: Millis): boolean {
  const { writeDeadline } = link.kind.options(engine.options);
  const time = engine.now - link.lastDrain;
  return link.kind.isServer && link.lastByte > since && time < REST * writeDeadline;
}

function report(engine: OutputHost, link: Link, writeDeadline: Millis): void {
  engine.output.counters.slowConsumers[link.kind.countedAs]++;
  engine.observer.slow?.(link);
  const state = link.slow ? "State" : "Detected";
  const after = `WriteDeadline of ${formatDuration(writeDeadline)} exceeded with ${amount(link)}`;
  engine.log("notice", link, `Slow Consumer ${state}: ${after}`);
}

function amount(link: Link): string {
  const chunks = link.out.chunks + (link.queued > 0 ? 1 : 0);
  return `${chunks} chunks of ${link.queued + link.out.bytes} total bytes.`;
}

function progressOf(engine: OutputHost, link: Link): number {
  return engine.outlet.progress?.(link.id) ?? link.queued;
}
