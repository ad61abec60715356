/**
 * Tells an outage of the hub from a hub without a stream for results. Both are silent, but results must
 * outlast the first, and give way to commands below the second.
 *
 * 1. While the device's consumer is down too, no command could use the room, so the outage goes on.
 * 2. After the consumer has returned, the stream gets `ELECTION_GRACE` to follow.
 * 3. A stream that has worked since the device's start gets `STREAM_GRACE`, because it may have lost its
 *    members while the consumer has not. A cluster that has deleted the stream looks the same.
 *
 * Both outlive a link, and only run down while the consumer works.
 */
import type { Millis } from "../../../core/index.ts";

const ELECTION_GRACE: Millis = 60_000;
const STREAM_GRACE: Millis = 300_000;

/** A new link is `unknown` until the hub has had time to announce the consumer. */
export type ConsumerHealth = "up" | "down" | "unknown";

export class OutageGrace {
  hasSeenStream = false;
  /** What is left of each grace. */
  #election: Millis = 0;
  #stream: Millis = 0;

  /** `isAbsent`: the link proves that the hub has no such stream now. */
  lasts(isAbsent: boolean): boolean {
    return this.#election > 0 || (this.#stream > 0 && !isAbsent);
  }

  /** Call it for each stored result, but only for the first announcement, which may be a plain subscriber's. */
  streamWorks(): void {
    this.hasSeenStream = true;
    this.#stream = STREAM_GRACE;
  }

  /** Call it every few seconds while a link is up. */
  observe(elapsed: Millis, consumer: ConsumerHealth, areResultsFailing: boolean): void {
    if (consumer === "down") this.#election = ELECTION_GRACE;
    if (consumer !== "up") return;
    this.#election -= elapsed;
    if (areResultsFailing) this.#stream -= elapsed;
  }
}
