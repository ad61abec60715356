/** Lets a stopping server wait briefly for the confirmations that are under way, so that its next start repeats nothing. */
import type { Millis } from "../../core/index.ts";
import { now } from "../clock.ts";
import { Timer } from "../timer.ts";
import type { AttachedSpool } from "./attached-spool.ts";

/** A dead line delays the stop by less than a second, even if the timer is late. */
const MAX_WAIT: Millis = 900;
const POLL_INTERVAL: Millis = 5;

/**
 * Null if nothing is in flight. Otherwise the spools keep all further messages for the next start.
 * A spool in memory has no next start, so it sends until its link closes.
 */
export function lastConfirmations(
  spools: readonly AttachedSpool[],
  maxWait = MAX_WAIT,
): Promise<void> | null {
  const onDisk = spools.filter(({ path }) => path !== "");
  const isDone = (): boolean => onDisk.every(({ spool }) => spool.isIdle);
  if (isDone()) return null;
  for (const linked of onDisk) {
    linked.spool.isStopping = true;
    linked.wake();
  }
  const deadline = now() + maxWait;
  return new Promise((resolve) => {
    const timer = new Timer(() => {
      if (isDone() || now() >= deadline) resolve();
      else timer.after(POLL_INTERVAL);
    });
    timer.after(POLL_INTERVAL);
  });
}
