/**
 * Limits the backlog of a leaf link. While the link keeps up, producers pause for it
 * (`backpressure.ts`) and nothing is lost. A link whose backlog would take longer than `max_lag` is
 * too slow. It then buffers up to `max_pending`, beyond which `pending_policy` applies: `drop`
 * discards and counts whole messages, `pause` still pauses producers, and `close` closes the link.
 * Control lines are never dropped; a link that cannot take them is closed.
 */
import type { OutputHost } from "../host.ts";
import type { Millis } from "../../contract/contract.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";

/** The minimum backlog before producers are paused, which keeps the link busy. */
const MIN_BACKLOG = 64 * 1024;
const EASED_PART = 0.5;
/**
 * How long a link must appear slow to count as slow, since a rate from little traffic is
 * unreliable.
 */
const PROOF_TIME: Millis = 2500;
/** What one chunk of input can add to a backlog, besides the payload that it ends. */
const CHUNK_BYTES = 512 * 1024;
/**
 * The bytes charged per pending PONG. This exceeds its size, as all may have to be sent at once.
 */
const PENDING_PONG_BYTES = 64;
/** The minimum interval between log lines about dropped messages. */
const REPORT_TIME = 60_000;
const RESTART_TIME = 10_000;

interface PendingRule {
  readonly limit: number;
  readonly policy: "drop" | "pause" | "close";
  readonly maxLag: Millis;
}

/** The message bytes pending here and in the transport. Control lines are not counted. */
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

/** The backlog at which producers are paused: about one window, and well below `limit`. */
export function pacedMark(output: PacedOutput, limit = Number.POSITIVE_INFINITY): number {
  // The next large message is read while the last one is being sent.
  const wanted = Math.max(MIN_BACKLOG, output.window.bytes) + 2 * output.largeFrame;
  return Math.max(MIN_BACKLOG, Math.min(wanted, limit / 2));
}

/** Whether producers may be paused for this receiver. A too slow link needs the `pause` policy. */
export function mayWaitFor(engine: OutputHost, link: Link): boolean {
  const output = link.paced;
  return output === null || !output.isTooSlow || ruleFor(engine, link).policy === "pause";
}

/** Room above the limit for what producers had sent before they were paused. */
export function readAlready({ options }: OutputHost, { backlog }: Link): number {
  if (options.noStall) return 0;
  return (1 + (backlog?.holds.size ?? 0)) * (CHUNK_BYTES + Math.max(0, options.maxPayload));
}

/** Whether `bytes` more can be appended without asking `hasRoomFor` for each message. */
export function admitsAll(engine: OutputHost, link: Link, bytes: number): boolean {
  const output = link.paced;
  if (output === null || !output.isHeld) return true;
  return messageBytes(link, output) + bytes <= ruleFor(engine, link).limit;
}

/** Whether a frame of this size fits the link's backlog. */
export function hasRoomFor(engine: OutputHost, link: Link, frame: number): boolean {
  const { limit, policy } = ruleFor(engine, link);
  const after = messageBytes(link, link.paced as PacedOutput) + frame;
  if (policy === "close" || after <= limit) return true;
  const isHeld = engine.scheduler.current !== null && mayWaitFor(engine, link);
  return isHeld && after <= limit + readAlready(engine, link);
}

/** Counts and reports messages that did not fit the link's backlog. */
export function countDropped(engine: OutputHost, link: Link, msgs: number, payload: number): void {
  const output = link.paced as PacedOutput;
  output.droppedMsgs += msgs;
  output.droppedBytes += payload;
  engine.output.counters.dropped.msgs += msgs;
  engine.output.counters.dropped.bytes += payload;
  engine.limits.report("max_pending of a leaf link", link.account.name);
  reportDrop(engine, link, output, pendingLimit(engine, link));
}

/** Updates whether a paced link is too slow, and closes it if its backlog exceeds the limit. */
export function checkPending(engine: OutputHost, link: Link): void {
  const output = link.paced;
  if (output === null) return;
  const { limit, policy, maxLag } = ruleFor(engine, link);
  const waiting = messageBytes(link, output);
  // While the link is paused, its speed cannot be measured.
  if (!link.stalled) output.isTooSlow = isTooSlow(engine.now, link, output, maxLag);
  const allowed = output.isTooSlow ? limit : limit + readAlready(engine, link);
  const isOver = policy === "close" && waiting > allowed;
  // Control lines cannot be dropped, so a peer that does not read them must be closed.
  const controlLimit = Math.max(limit, engine.options.maxPending);
  const control = output.waitingControl(link) + Math.min(output.forcedControl, link.queued);
  if (!isOver && control + output.pongs * PENDING_PONG_BYTES <= controlLimit) return;
  engine.output.counters.slowConsumers[link.kind.countedAs]++;
  engine.observer.slow?.(link);
  engine.log("notice", link, `Slow Consumer Detected: MaxPending of ${limit} Exceeded`);
  engine.close(link, "Slow Consumer (Pending Bytes)", false);
}

/**
 * Whether the link needs longer than `maxLag` for its backlog, or has been silent for that long.
 * Backlog beyond the pause mark is ignored: it comes from producers that were not paused.
 */
function isTooSlow(now: Millis, link: Link, output: PacedOutput, maxLag: Millis): boolean {
  if (now < output.heldUpUntil) {
    output.slowSince = Number.POSITIVE_INFINITY;
    return false;
  }
  const { window } = output;
  const allowed = output.isTooSlow ? maxLag * EASED_PART : maxLag;
  // A peer that has paused reading still sends keepalives, so silence means a slow link.
  if (Math.min(window.silence(now), now - link.lastByte) > allowed) return true;
  const waiting = Math.min(messageBytes(link, output), pacedMark(output) + MIN_BACKLOG);
  if ((output.shaper ?? window).timeFor(waiting) <= allowed) {
    output.slowSince = Number.POSITIVE_INFINITY;
    return false;
  }
  output.slowSince = Math.min(output.slowSince, now);
  return output.isTooSlow || now - output.slowSince > PROOF_TIME;
}

/** Logs the recovery of a link that was dropping messages, once its backlog has halved. */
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
