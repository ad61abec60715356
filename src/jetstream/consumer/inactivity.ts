/** Deletes a consumer that nobody has used for its `inactive_threshold`. */
import type { Millis } from "../../core/index.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import { isPush } from "./config.ts";
import type { Consumer } from "./consumer.ts";
import { Deadline } from "./deadline.ts";
import { DEFAULT_INACTIVE_THRESHOLD } from "./defaults.ts";

/** Pull consumers and those with the default threshold get between these two times more. */
const MIN_GRACE: Millis = 100;
const MAX_GRACE: Millis = 1000;

export class Inactivity {
  readonly #consumer: Consumer;
  /** Made with the first threshold. */
  #deadline: Deadline | null = null;
  #configured = 0;
  #threshold: Millis = 0;
  #lastUse: Millis = 0;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
  }

  /** A changed threshold is counted from now. */
  configure(): void {
    const { config, stream } = this.#consumer;
    const configured = Math.max(0, config.inactive_threshold);
    if (configured === this.#configured) return;
    this.#configured = configured;
    this.#deadline?.clear();
    if (configured === 0) return;
    const hasGrace = !isPush(config) || configured === DEFAULT_INACTIVE_THRESHOLD;
    const grace = hasGrace ? MIN_GRACE + stream.host.random() * (MAX_GRACE - MIN_GRACE) : 0;
    this.#threshold = configured / NANOS_PER_MILLI + grace;
    this.#lastUse = stream.host.now();
    this.#deadline ??= new Deadline(stream.host, () => this.#check());
    this.#deadline.noLaterThan(this.#lastUse + this.#threshold);
  }

  touch(now: Millis): void {
    this.#lastUse = now;
  }

  close(): void {
    this.#deadline?.clear();
  }

  #check(): void {
    const { config, outlet, redelivery, stream } = this.#consumer;
    const now = stream.host.now();
    if (outlet.isInUse()) this.#lastUse = now;
    const since = isPush(config)
      ? this.#lastUse
      : Math.max(this.#lastUse, redelivery.lastDeadline());
    if (since + this.#threshold <= now) this.#consumer.delete();
    // An acknowledgement may end the ack wait early, so the wait is not slept through.
    else this.#deadline?.noLaterThan(Math.min(since, now) + this.#threshold);
  }
}
