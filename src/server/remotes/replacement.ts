/**
 * Decides when a second connection may log in and replace a suspect link. The hub closes the old
 * link at that login, and the messages that are still on their way in it are lost.
 *
 * A hub that answers again may have paused, or its line may have been down. The old link then
 * recovers by itself: at once after a pause, and after an outage when TCP next repeats a packet. TCP
 * doubles its intervals, so the old link gets as long again as it has been silent.
 */
import type { Millis } from "../../core/index.ts";

/** A hub that has paused answers the old link within this time of the new connection. */
const MIN_WAIT: Millis = 1000;
/** TCP's longest interval. */
const MAX_WAIT: Millis = 120_000;
/** A spool must use a brief contact, so it waits only until the link has been silent this long. */
const SPOOL_SILENCE: Millis = 36_000;
/** A hub's answer counts this long after the wait. A later contact starts a new wait. */
const VALID_TIME: Millis = 60_000;

/** The time from which the link may be replaced, now that a hub has answered. `before` is the last result. */
export function replacementTime(
  before: Millis,
  silence: Millis,
  hasSpool: boolean,
  now: Millis,
): Millis {
  if (before > 0 && now < before + VALID_TIME) return before;
  return (
    now + MIN_WAIT + Math.max(0, Math.min(silence, hasSpool ? SPOOL_SILENCE - silence : MAX_WAIT))
  );
}
