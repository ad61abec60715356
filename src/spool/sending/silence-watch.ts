/**
 * Decides when to retry messages that no stream has answered. They may be lost, as at a change of
 * leader, or only late. A retry is made early only with a sign that they are lost.
 */
import type { Millis } from "../../core/index.ts";
import { backoff } from "../backoff.ts";
import type { Finding } from "../hub/stream-api.ts";
import type { Hold } from "./holds.ts";
import { POLICIES } from "../policy.ts";

/** Without such a sign, the first retry waits this long after the last answer. */
const FIRST_RETRY: Millis = 10_000;
/** A stream that has lost its quorum still names a leader for a while. After this, it does not. */
const CONCLUSIVE: Millis = 17_000;
const MIN_PROBE_DELAY: Millis = 1000;
/** How long answers may be stuck behind a download. */
const MAX_DOWNLOAD_DELAY: Millis = 120_000;
const DOWNLOAD_BYTES = 2048;

export class SilenceWatch {
  /** When the stream last answered, or when its answers became overdue. */
  readonly since: Millis;
  /** The hold whose last retry went to a stream that certainly had a leader. */
  ignored: Hold | null = null;
  #hasRetried = false;
  #lackedLeader = false;
  #lastSeq: number | undefined;
  #received: number;

  constructor(since: Millis, received: number) {
    this.since = since;
    this.#received = received;
  }

  nextProbeAt(now: Millis): Millis {
    const age = now - this.since;
    const next = now + backoff(age, 1 / 2, MIN_PROBE_DELAY, POLICIES.silence.longest);
    if (age >= CONCLUSIVE) return this.ignored === null ? next : now;
    const milestone =
      this.since + (this.#hasRetried || age >= FIRST_RETRY ? CONCLUSIVE : FIRST_RETRY);
    return this.#hasRetried && !this.#lackedLeader ? milestone : Math.min(next, milestone);
  }

  /** `received` counts the link's input that may have delayed answers. */
  shouldRetry(finding: Finding, now: Millis, received: number): boolean {
    const age = now - this.since;
    const facts = finding.kind === "stream" ? finding.facts : null;
    const [lackedLeader, lastSeq] = [this.#lackedLeader, this.#lastSeq];
    const isDownloading = received - this.#received > DOWNLOAD_BYTES && age < MAX_DOWNLOAD_DELAY;
    this.#received = received;
    this.#lackedLeader = finding.kind === "unavailable" || facts?.hasLeader === false;
    this.#lastSeq = facts?.state.last_seq;
    const isDue = age >= (this.#hasRetried ? CONCLUSIVE : FIRST_RETRY);
    if (facts === null) return isDue && !isDownloading;
    // The probe's answer came the same way as acknowledgements do, so the line has delayed none.
    const isIdle = lastSeq !== undefined && lastSeq === this.#lastSeq && !this.#hasRetried;
    return facts.hasLeader && this.ignored === null && (isDue || isIdle || lackedLeader);
  }

  /** Records the outcome of a probe: the hold that is retried, if any. */
  retried(hold: Hold | null, hasLeader: boolean, now: Millis): void {
    this.#hasRetried ||= hold !== null;
    this.ignored = hasLeader && now - this.since >= CONCLUSIVE ? hold : null;
  }
}
