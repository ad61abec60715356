/**
 * Diagnoses the silence of a follower's origin: when it has lasted too long, and what has caused it.
 * The follower decides what to do about it.
 */
import type { Latin1, Millis } from "../../core/index.ts";
import type { Timer } from "../base/host.ts";
import type { Origin } from "./origin.ts";
import type { SourcingSession } from "./session.ts";
import { labelOf, type SourcingTarget } from "./target.ts";

/** The origin counts as silent after this long, or after three heartbeats if that is longer. */
const MAX_SILENCE: Millis = 10_000;
const MISSED_HEARTBEATS = 3;
/** The same after a stall, and after a new link that may lead to the origin. */
const MAX_SILENCE_IN_DOUBT: Millis = 1300;
const LINK_CHECK_INTERVAL: Millis = 500;
const NO_HEARTBEATS = "the origin stopped sending heartbeats";

export class Silence {
  /** When the origin was last heard from; null if never. */
  heardAt: Millis | null = null;
  /** When the last request or echo left. */
  askedAt: Millis = -Infinity;
  readonly #target: SourcingTarget;
  readonly #origin: Origin;
  readonly #apiSubject: Latin1;
  /** New links have their own timer, so that a steady series of them postpones no timeout. */
  readonly #linkTimer: Timer;
  #linkUpAt: Millis = 0;
  /** The ID of the newest leaf link that the last request or echo could take. */
  #newestAsked = 0;
  #limit = MAX_SILENCE;
  /** The origin must have been heard since this time when a timeout ends. */
  #checkedAt: Millis = 0;
  /** What has happened since anything last arrived on a deliver subject. See `explain`. */
  #history: "none" | "lateAnswer" | "excused" | "logged" = "none";

  /** `askAgain` is called if the origin is quiet, and a link that has not been asked yet leads to it. */
  constructor(target: SourcingTarget, origin: Origin, apiSubject: Latin1, askAgain: () => void) {
    this.#target = target;
    this.#origin = origin;
    this.#apiSubject = apiSubject;
    this.#linkTimer = target.host.timer(() => this.#checkLink(askAgain));
  }

  /** A request or an echo is leaving. */
  asked(): void {
    this.askedAt = this.#target.host.now();
    this.#newestAsked = this.#target.bus.newestLeafFor(this.#apiSubject);
  }

  answerIsLate(): void {
    if (this.#history === "none") this.#history = "lateAnswer";
  }

  /** The origin has set up a consumer with this time between its heartbeats. */
  answered(heartbeat: Millis): void {
    this.heardAt = this.#target.host.now();
    this.#limit = Math.max(MAX_SILENCE, MISSED_HEARTBEATS * heartbeat);
  }

  /** HOT PATH. Something has arrived on the deliver subject. */
  heard(): void {
    this.heardAt = this.#target.host.now();
    this.#history = "none";
  }

  /** Starts a timeout, which anything that arrives from now on extends. Returns its length. */
  startTimeout(isInDoubt = false): Millis {
    this.#checkedAt = this.#target.host.now();
    return isInDoubt ? MAX_SILENCE_IN_DOUBT : this.#limit;
  }

  /** The timeout has ended. Returns the time that is left, or null if nothing has arrived meanwhile. */
  extendTimeout(): Millis | null {
    const heardAt = this.heardAt ?? 0;
    if (heardAt <= this.#checkedAt) return null;
    this.#checkedAt = heardAt;
    return heardAt + this.#limit - this.#target.host.now();
  }

  watchNewLink(): void {
    this.#linkUpAt = this.#target.host.now();
    if (!this.#linkTimer.isSet) this.#linkTimer.set(LINK_CHECK_INTERVAL);
  }

  stopWatchingLink(): void {
    this.#linkTimer.clear();
  }

  /**
   * Names the cause after an echo has overtaken the session's next heartbeat. If nothing has ever arrived,
   * it blames the deliver subject, and logs that once. An outage that holds back the subscription has
   * the same effect, but it also delays a response or echo. In that case only a second session counts.
   */
  explain(session: SourcingSession): string {
    // After a reconnect the echo is requested early, which says nothing about the deliver subject.
    if (!session.isSilent || this.askedAt - (this.heardAt ?? 0) < this.#limit) return NO_HEARTBEATS;
    if (this.#history === "lateAnswer") {
      this.#history = "excused";
      return NO_HEARTBEATS;
    }
    const { kind, config } = this.#origin;
    const subject = config.consumer?.deliver_subject ?? this.#origin.deliverSubject(">");
    const text = `the origin has answered, but no message or heartbeat has arrived; the likely cause is that permissions, filters or imports do not let "${subject}" through`;
    const line = `JetStream ${kind} "${config.name}" of ${labelOf(this.#target)}: ${text}`;
    if (this.#history !== "logged") this.#target.host.log("warn", line);
    this.#history = "logged";
    return text;
  }

  /**
   * A new link matters only if it offers the origin's API. Its interest may come late, so this check
   * repeats until the origin is heard, or until the ordinary timeout has had its turn.
   */
  #checkLink(askAgain: () => void): void {
    const { bus, host } = this.#target;
    const [now, heardAt] = [host.now(), this.heardAt ?? 0];
    if (heardAt > this.#linkUpAt || now - this.#linkUpAt > MAX_SILENCE) return;
    const isQuiet = now - Math.max(heardAt, this.askedAt) >= MAX_SILENCE_IN_DOUBT;
    if (isQuiet && bus.newestLeafFor(this.#apiSubject) > this.#newestAsked) askAgain();
    else this.#linkTimer.set(LINK_CHECK_INTERVAL);
  }
}
