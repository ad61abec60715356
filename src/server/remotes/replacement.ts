/**
 * Decides when a second connection may log in and replace a suspect link. The hub closes the old
 * link at that login, and the messages that are still on their way in it are lost.
 *
 * A hub that answers again may have paused, or its line may have been down. The old link then
 * recovers by itself: at once after a pause, and after an outage when TCP next repeats a packet. TCP
 * doubles its intervals, so the old link gets as long again as it has been silent.
 */
import type { Millis } from "../../core/index.ts";

/** A hub answers the old link within this time of the new connection, or after a pause the second. */
const MIN_WAIT: Millis = 1000;
const WAIT_AFTER_PAUSE: Millis = 5000;
/** TCP's longest interval. */
const MAX_WAIT: Millis = 120_000;
/** A link that is unlikely to recover, or that holds up a spool, gets this much silence in all. */
const SHORT_SILENCE: Millis = 40_000;
/** With default pings, a hub may close the old link after this silence. */
const STALE_SILENCE: Millis = 240_000;

export interface Suspicion {
  readonly silence: Millis;
  readonly roundTrip: Millis;
  /** An attempt has failed since the link became suspect, so the whole line may have been down. */
  readonly sawOutage: boolean;
  /** A connection was accepted and not answered in time, as by a hub that pauses. */
  readonly sawPause: boolean;
  /** A spool has messages to send, and a replacement would lose none that this side has sent. */
  readonly holdsUpSpool: boolean;
}

/** How long the old link has to recover, now that a hub has answered. */
export function timeToRecover(facts: Suspicion): Millis {
  const { silence, roundTrip, sawOutage, sawPause, holdsUpSpool } = facts;
  const isPatient = sawOutage && !holdsUpSpool && silence < STALE_SILENCE;
  const wait = Math.min(
    silence + MIN_WAIT,
    isPatient ? MAX_WAIT + MIN_WAIT : SHORT_SILENCE - silence,
  );
  // The rest of the handshake takes a round trip too.
  return Math.max(wait, (sawPause ? WAIT_AFTER_PAUSE : MIN_WAIT) - roundTrip, 0);
}
