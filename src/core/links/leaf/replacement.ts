/**
 * Decides when a second connection may log in and replace a suspect link. The hub closes the old
 * link at that login, and the messages that are still on their way in it are lost.
 *
 * A hub that answers again may have paused, or its line may have been down. The old link then
 * recovers by itself: at once after a pause, and after an outage when TCP next repeats a packet. TCP
 * doubles its intervals, so the old link gets as long again as it has been silent.
 *
 * Only the member that has the old link closes it. After a login at another member, the old link
 * keeps its share of each queue group, so an answer of the same member is preferred.
 *
 * Neither matters if a spool or the fleet repeats all that the old link can hold. Waiting could then
 * use up a short contact, so that link gets only the time to show that it works after all.
 */
import type { Millis } from "../../contract/contract.ts";
import { isLoopback } from "../../bytes/network.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";
import { receivesLiveMessages } from "../../model/interest/live-interest.ts";

/** A hub answers the old link within this time of the new connection, or after a pause the second. */
const MIN_WAIT: Millis = 1000;
const WAIT_AFTER_PAUSE: Millis = 5000;
/** TCP's longest interval. */
const MAX_WAIT: Millis = 120_000;
/** A link that is unlikely to recover gets this much silence in all. */
const SHORT_SILENCE: Millis = 40_000;
/** With default pings, a hub may close the old link after this silence. */
const STALE_SILENCE: Millis = 240_000;
/** A first answer after this time shows an outage too, where long timeouts let no attempt fail. */
const LATE_ANSWER: Millis = 10_000;
/** How often and how long a balancer is dialled again, if it leads to other members. */
const SEARCH_DIALS = 12;
const SEARCH_TIME: Millis = 10_000;
/** A hub's answer counts this long after the old link's time to recover. A later contact starts anew. */
const ANSWER_VALID_TIME: Millis = 60_000;

/** A hub's answer to a second connection. */
interface Answer {
  readonly serverId: string | undefined;
  readonly roundTrip: Millis;
  readonly isAtOldAddress: boolean;
  /** An attempt has failed beside the old link, so this line may have outages. */
  readonly sawOutage: boolean;
  /** A connection was accepted and not answered in time, as by a hub that pauses. */
  readonly sawPause: boolean;
}

export class Replacement {
  /** When the old link may be replaced; 0 until a hub has answered. */
  at: Millis = 0;
  /** When a working old link has answered, and when TCP has recovered one after an outage. */
  #answersBy: Millis = 0;
  #recoversBy: Millis = 0;
  /** The answers of servers other than the old link's. */
  #misses = 0;

  admits(old: Link, answer: Answer, now: Millis): boolean {
    const { leaf, paced } = old;
    if (this.at === 0 || now > this.at + ANSWER_VALID_TIME) {
      // The rest of the handshake takes a round trip too.
      this.#answersBy =
        now + Math.max(0, (answer.sawPause ? WAIT_AFTER_PAUSE : MIN_WAIT) - answer.roundTrip);
      this.#recoversBy = Math.max(
        this.#answersBy,
        now + timeToRecover(paced as PacedOutput, answer, now),
        answer.sawPause ? 0 : hubRetransmitsBy(old, now),
      );
      this.#misses = 0;
    }
    const losesNothing = paced?.liveInFlight === 0 && !receivesLiveMessages(old);
    this.at = losesNothing ? this.#answersBy : this.#recoversBy;
    if (losesNothing || answer.serverId === leaf?.remoteId || leaf?.remoteCluster === "")
      return now >= this.at;
    const limit = answer.isAtOldAddress && !answer.sawPause ? SEARCH_DIALS : 1;
    return now >= this.at + (++this.#misses > limit ? 0 : SEARCH_TIME);
  }
}

/** How long the old link has to recover, now that a hub has answered. */
function timeToRecover(old: PacedOutput, { sawOutage }: Answer, now: Millis): Millis {
  const silence = now - old.progressAt;
  const isPatient = (sawOutage || now - old.suspectAt > LATE_ANSWER) && silence < STALE_SILENCE;
  return Math.min(silence + MIN_WAIT, isPatient ? MAX_WAIT + MIN_WAIT : SHORT_SILENCE - silence);
}

/**
 * If TCP has delivered this side's output, the answer may wait behind a packet that the hub lost in
 * an outage since the last input. Returns when the hub has repeated that packet at the latest, or 0.
 */
function hubRetransmitsBy({ paced, lastByte, host }: Link, now: Millis): Millis {
  if (isLoopback(host) || paced?.observeSendQueue(now)?.isDelivered !== true) return 0;
  const quiet = paced.progressAt - lastByte;
  return quiet < STALE_SILENCE
    ? paced.progressAt + Math.min(quiet, MAX_WAIT) + WAIT_AFTER_PAUSE
    : 0;
}
