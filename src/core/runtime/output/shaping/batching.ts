/** The size limit and the timer of a lingering batch, on a link with or without a shaper. */
import type { Millis } from "../../../contract/contract.ts";
import type { PacedOutput } from "../../../model/flow/paced-output.ts";
import type { Link } from "../../../model/link/link.ts";
import type { OutputHost } from "../../host.ts";
import { pendingLimit } from "../leaf-backpressure.ts";

/**
 * A batch of this size is sent without waiting. A larger one would hardly compress better, and
 * JetStream would take it for a backlog and stop its deliveries.
 */
export const BATCH_BYTES = 48 * 1024;

export function batchBytes(engine: OutputHost, link: Link): number {
  return Math.min(BATCH_BYTES, pendingLimit(engine, link) / 2);
}

/** Flushes the link at this time, instead of the one that was set before. 0 cancels the timer. */
export function flushAt(engine: OutputHost, link: Link, at: Millis): void {
  const output = link.paced as PacedOutput;
  if (at === (output.timer?.at ?? 0)) return;
  output.timer ??= engine.scheduler.timers.create(
    "link output",
    flushSoon.bind(null, engine, link),
  );
  output.timer.set(at);
}

export function flushSoon(engine: OutputHost, link: Link): void {
  if (!link.dirty) engine.output.markDirty(link);
}

/** HOT PATH. Whether the output of a link without a shaper waits for more readings. */
export function lingers(
  engine: OutputHost,
  link: Link,
  output: PacedOutput,
  room: number,
): boolean {
  const dueAt = output.defaultLinger.dueAt(link);
  if (dueAt <= engine.now || output.isHeld || output.pingWanted) return false;
  const { bytes } = link.out;
  if (bytes === 0 || bytes < output.waiting(link)) return false;
  if (bytes >= Math.min(room, batchBytes(engine, link))) return false;
  flushAt(engine, link, dueAt);
  return true;
}
