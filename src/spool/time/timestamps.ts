/** HOT PATH. What `timestamp` adds to the sending of a spool. A spool without the option has none of it. */
import type { Millis } from "../../core/index.ts";
import type { Connection } from "../hub/connection.ts";
import { OUTSIDE, type SpoolRecord } from "../record.ts";
import type { SpoolSettings } from "../types.ts";
import { HubTimeWait } from "./hub-time-wait.ts";
import type { PublishClock } from "./publish-clock.ts";
import { TimeWriter } from "./time-writer.ts";

interface Owner {
  readonly settings: SpoolSettings;
}

export class Timestamps {
  readonly clock: PublishClock;
  readonly wait = new HubTimeWait();
  readonly #spool: Owner;
  #writer = new TimeWriter();

  constructor(spool: Owner, clock: PublishClock) {
    this.#spool = spool;
    this.clock = clock;
  }

  get needsHubTime(): boolean {
    return this.#spool.settings.hasFleet === true && !this.clock.isChecked;
  }

  linkUp(now: Millis): void {
    this.clock.check();
    if (this.needsHubTime) this.wait.begin(now);
  }

  /** Call it before the senders run. Returns when to call it again. */
  update(now: Millis, link: Connection | undefined): Millis {
    this.clock.check();
    return this.wait.update(now, link?.answerTime ?? 0, this.needsHubTime);
  }

  holds(isUrgent: boolean): boolean {
    return this.clock.isSaving || this.wait.holds(isUrgent);
  }

  /** The record with its time: the stored one, or a copy that is valid until the next call. */
  apply(stored: SpoolRecord): SpoolRecord {
    if (stored.wasServed(OUTSIDE)) return stored;
    const { settings } = this.#spool;
    const mode = settings.timestamp === "json" ? "json" : "header";
    const { timeKey } = settings;
    if (timeKey !== this.#writer.key) this.#writer = new TimeWriter(timeKey);
    const time = this.clock.timeOf(stored);
    return this.#writer.write(stored, mode, time, this.clock.isUncertain(stored.seq, time));
  }

  /** The message's time is final from now on. */
  sent(record: SpoolRecord): void {
    this.clock.sent.add(record.seq);
  }
}
