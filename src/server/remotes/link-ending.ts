/** Tells why a remote's link or attempt ended, which decides when the next attempt follows. */
import { formatDuration, type Link, type Millis } from "../../core/index.ts";

/** The shortest default timeout of a hub is 2 s. */
const MIN_HUB_TIMEOUT: Millis = 1500;
/** A hub may accept a link, and close it with an error as soon as it has read its interest. */
const REFUSAL_TIME: Millis = 10_000;
/** What a hub's timeout looks like here. Its `-ERR` is unreadable once TLS or S2 has started. */
const CUT_OFF = /^(EOF|Client Closed|Read Error|Write Error|tls: first record does not look)/;
/** The spool and the renewal of logins act on these themselves. */
const HANDLED = /maximum payload|authentication expired/i;

export interface Ending {
  /**
   * `timeout`: this server gave up on the handshake. `unreachable`: the connection ended before any
   * input, as at a load balancer whose hub is down. `loss`: a link that worked has ended.
   */
  readonly kind: "timeout" | "unreachable" | "refusal" | "loss";
  readonly error: string;
}

interface Attempt {
  readonly error: string;
  /** When the link came up; null if it did not. */
  readonly upSince: Millis | null;
  readonly hasInput: boolean;
}

export function endingOf(link: Link, { error, upSince, hasInput }: Attempt, now: Millis): Ending {
  if (upSince !== null) {
    const isEarly = now - upSince < REFUSAL_TIME + (link.paced?.line.answerTime ?? 0);
    const isRefused = isEarly && Boolean(link.leaf?.lastError) && !HANDLED.test(error);
    return { kind: isRefused ? "refusal" : "loss", error };
  }
  if (link.leaf?.hasTimedOut === true || /handshake timeout|i\/o timeout/.test(error))
    return { kind: "timeout", error };
  const kind = hasInput ? "refusal" : "unreachable";
  const age = now - link.opened;
  if (age < MIN_HUB_TIMEOUT || !CUT_OFF.test(error)) return { kind, error };
  const time = formatDuration(100 * Math.round(age / 100));
  return { kind, error: `${error}: the hub ended the handshake after ${time}` };
}
