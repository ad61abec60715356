/**
 * What waits for a leaf link, which is paced. While the line carries its traffic, producers wait for it (`backpressure.ts`) and nothing is
 * lost. A line that would need longer than `max_lag` for what waits is too slow: then up to `max_pending` is kept, and
 * `pending_policy` says what happens beyond: `drop` loses whole messages and counts them, `pause` still makes producers
 * wait, `close` ends the link. Control lines are never dropped; a link that cannot take even those is closed.
 */
import type { OutputHost } from "../host.ts";
import type { Millis } from "../../contract/contract.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";

/** So much may always wait before producers do: a line needs it to stay busy. */
const LEAST_WAITING = 64 * 1024;
const EASED_PART = 0.5;
/** How long a line must seem slow before it counts as slow: a rate measured with little traffic says little. */
const PROOF_TIME: Millis = 2500;
/** A peer that others hold up says so every second. */
const HELD_UP_TIME: Millis = 5000;
/** What one chunk of input can add to a backlog, besides the payload that it ends. */
const CHUNK_BYTES = 512 * 1024;
/** What a PONG that is owed counts for: more than its bytes, as all of them may have to be sent in one turn. */
const OWED_PONG_BYTES = 64;
/** Lines about dropping come no more often. */
const REPORT_TIME = 60_000;
const RESTART_TIME = 10_000;

interface PendingRule {
  readonly limit: number;
  readonly policy: "drop" | "pause" | "close";
  readonly maxLag: Millis;
}

/** What waits of messages, held by us and by the transport; interest does not count, as it must be told. */
function messageBytes(link: Link, output: PacedOutput): number {
  return link.queued + output.waiting(link) - output.waitingControl(link);
}

function ruleFor(engine: OutputHost, link: Link): PendingRule {
  const { maxPending, pendingPolicy, maxLag } = engine.options.leaf;
  const remote = link.leaf?.remote ?? null;
  return {
    limit: remote?.maxPending ?? maxPending,
    policy: remote?.pendingPolicy ?? pendingPolicy,
    maxLag: remote?.maxLag ?? maxLag,
  };
}

/** `max_pending` of a leaf link. */
export function pendingLimit(engine: OutputHost, link: Link): number {
  return ruleFor(engine, link).limit;
}

/** Bytes that wait for a link, here and in its transport. */
export function waitingFor(link: Link): number {
  return link.queued + (link.paced?.waiting(link) ?? link.out.bytes);
}

/** Bytes that may wait for a line before producers do: what it takes within moments, and well below its `limit`. */
export function pacedMark(output: PacedOutput, limit = Number.POSITIVE_INFINITY): number {
  // The next large message is read while the last one is being sent.
  const wanted = Math.max(LEAST_WAITING, output.window.bytes) + 2 * output.largeFrame;
  return Math.max(LEAST_WAITING, Math.min(wanted, limit / 2));
}

/** Whether producers wait for this receiver: not for a line that is too slow for them. */
export function mayWaitFor(engine: OutputHost, link: Link): boolean {
  const output = link.paced;
  return output === null || !output.isTooSlow || ruleFor(engine, link).policy === "pause";
}

/** Room above the limit for what producers had sent before they were paused. */
export function readAlready({ options }: OutputHost, { backlog }: Link): number {
  if (options.noStall) return 0;
  return (1 + (backlog?.holds.size ?? 0)) * (CHUNK_BYTES + Math.max(0, options.maxPayload));
}

/** Whether a message of `frame` bytes may join what is held for a link; if not, it is counted as dropped. */
export function admits(engine: OutputHost, link: Link, frame: number, payload: number): boolean {
  const output = link.paced;
  if (output === null) return true;
  const { limit, policy } = ruleFor(engine, link);
  const after = messageBytes(link, output) + frame;
  if (policy === "close" || after <= limit) return true;
  const isHeld = engine.scheduler.current !== null && mayWaitFor(engine, link);
  if (isHeld && after <= limit + readAlready(engine, link)) return true;
  output.droppedMsgs++;
  output.droppedBytes += payload;
  engine.output.counters.dropped.msgs++;
  engine.output.counters.dropped.bytes += payload;
  engine.limits.report("max_pending of a leaf link", link.account.name);
  reportDrop(engine, link, output, limit);
  return false;
}

/** Looks at what waits for a paced link: is the line too slow, and must the link be closed? */
export function checkPending(engine: OutputHost, link: Link): void {
  const output = link.paced;
  if (output === null) return;
  const { limit, policy, maxLag } = ruleFor(engine, link);
  const waiting = messageBytes(link, output);
  // While the link is not read, nothing is known of the line.
  if (!link.stalled) output.isTooSlow = isTooSlow(engine.now, link, output, maxLag);
  const most = output.isTooSlow ? limit : limit + readAlready(engine, link);
  const isOver = policy === "close" && waiting > most;
  // A peer that leaves even what it must be told unread is no better than a dead one.
  const mostControl = Math.max(limit, engine.options.maxPending);
  const control = output.waitingControl(link) + Math.min(output.forcedControl, link.queued);
  if (!isOver && control + output.pongs * OWED_PONG_BYTES <= mostControl) return;
  engine.output.counters.slowConsumers[link.kind.countedAs]++;
  engine.observer.slow?.(link);
  engine.log("notice", link, `Slow Consumer Detected: MaxPending of ${limit} Exceeded`);
  engine.close(link, "Slow Consumer (Pending Bytes)", false);
}

/**
 * Whether a line that producers wait for would still need longer than `maxLag`, or has said nothing for so long. More than
 * they leave for it may wait where others did not wait: that says nothing of the line.
 */
function isTooSlow(now: Millis, link: Link, output: PacedOutput, maxLag: Millis): boolean {
  if (now - output.heldUpAt < HELD_UP_TIME) {
    output.slowSince = Number.POSITIVE_INFINITY;
    return false;
  }
  const { window } = output;
  const most = output.isTooSlow ? maxLag * EASED_PART : maxLag;
  // A peer that does not read us for a while, as others have to wait there, says that it lives.
  if (Math.min(window.silence(now), now - link.lastByte) > most) return true;
  const waiting = Math.min(messageBytes(link, output), pacedMark(output) + LEAST_WAITING);
  if (window.timeFor(waiting) <= most) {
    output.slowSince = Number.POSITIVE_INFINITY;
    return false;
  }
  output.slowSince = Math.min(output.slowSince, now);
  return output.isTooSlow || now - output.slowSince > PROOF_TIME;
}

/** Output was handed over. */
export function easePressure(engine: OutputHost, link: Link, output: PacedOutput): void {
  if (messageBytes(link, output) > ruleFor(engine, link).limit * EASED_PART) return;
  output.isDropping = false;
  engine.log(
    "notice",
    link,
    `Slow Leafnode Recovered: ${count(output)} dropped on this link in all`,
  );
}

function reportDrop(engine: OutputHost, link: Link, output: PacedOutput, limit: number): void {
  const since = engine.now - output.reportedAt;
  const isFirst = output.reportedAt === 0;
  const wasDropping = output.isDropping;
  output.isDropping = true;
  if (!isFirst && since < (wasDropping ? REPORT_TIME : RESTART_TIME)) return;
  output.reportedAt = engine.now;
  engine.log(
    "warn",
    link,
    `Slow Leafnode: ${wasDropping ? "still dropping" : "dropping"} messages, max_pending of ${limit} ` +
      `bytes reached; ${count(output)} dropped on this link so far`,
  );
}

function count(output: PacedOutput): string {
  return `${output.droppedMsgs} messages (${output.droppedBytes} bytes)`;
}
