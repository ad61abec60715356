/** Finds the cause with which a remote's link ended. Only the texts of `-ERR` lines are matched. */
import { type DialCause, formatDuration, type Link, type Millis } from "../../core/index.ts";
import type { Handshake } from "./handshake.ts";

/** The shortest default timeout of a hub is 2 s. */
const MIN_HUB_TIMEOUT: Millis = 1500;
/** A hub may accept a link, and close it with an error as soon as it has read its interest. */
const REFUSAL_TIME: Millis = 10_000;
/** The spool and the renewal of logins act on these themselves. */
const HANDLED = /maximum payload|authentication expired/i;

/** The first match applies. Any other `-ERR` is a protocol error. */
const HUB_ERRORS: readonly (readonly [RegExp, DialCause])[] = [
  [/authentication timeout|stale/i, "timeout"],
  [/authorization|authentication|permissions violation/i, "authentication"],
  [/maximum .* exceeded|throttling/i, "limit"],
];

export interface Ending {
  readonly cause: DialCause;
  readonly error: string;
  /** This server gave up on the handshake, so the next one gets more time. */
  readonly hasTimedOut?: boolean;
}

const causeOfError = (text: string): DialCause =>
  HUB_ERRORS.find(([pattern]) => pattern.test(text))?.[1] ?? "protocol";

/** Whether the hub may still have a link that has ended here. It closes it if the leaf returns. */
export const isOneSided = (link: Link | null): boolean =>
  link?.shutdown.reason === "Stale Connection" || link?.shutdown.reason === "Read Error";

/** The ending of a link that had been up for `age`. */
export function endingOfLink(link: Link, age: Millis): Ending {
  const error = link.leaf?.lastError ?? "";
  if (error === "") return { cause: "lost", error: link.shutdown.reason ?? "" };
  const isEarly = age < REFUSAL_TIME + (link.paced?.line.answerTime ?? 0);
  return { cause: isEarly && !HANDLED.test(error) ? causeOfError(error) : "lost", error };
}

/** The ending of a link in its handshake. `rejection` is that of `handshake`. */
export function endingOfHandshake(
  link: Link,
  handshake: Handshake | null,
  rejection: Ending | null,
  hasAnswered: boolean,
  now: Millis,
): Ending {
  const { reason } = link.shutdown;
  const said = link.leaf?.lastError ?? "";
  const error = said || handshake?.error || rejection?.error || (reason ?? "");
  if (link.leaf?.hasTimedOut === true || handshake?.cause === "timeout")
    return { cause: "timeout", error, hasTimedOut: true };
  // This server closes with that reason when it cannot read its credentials.
  if (said !== "")
    return { cause: reason === "Authentication Failure" ? "local" : causeOfError(said), error };
  if (rejection !== null) return rejection;
  const isUnreadable = reason === "Protocol Violation" || reason === "Parse Error";
  const cause = handshake?.cause ?? (isUnreadable ? "protocol" : "closed");
  const age = now - link.opened;
  const hasBegun = hasAnswered || Boolean(handshake?.error);
  if (cause !== "closed" || age < MIN_HUB_TIMEOUT || !hasBegun) return { cause, error };
  // The `-ERR` of a hub's timeout is unreadable once TLS or S2 has started.
  const time = formatDuration(100 * Math.round(age / 100));
  return { cause, error: `${error}: the hub ended the handshake after ${time}` };
}
