/** Logs a spool's discards and refusals, once for each cause while it lasts. */
import {
  formatDuration,
  friendlyBytes,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../core/index.ts";
import { textOf } from "../storage/index.ts";
import type { SpoolHost } from "./queue.ts";
import type { Incoming } from "./record.ts";
import type { DiscardReason, SpoolSettings } from "./types.ts";

const MAX_LOGGED_CAUSES = 64;
/** Discards and refusals are logged again after this time without one. */
const QUIET_TIME: Millis = 60_000;

export class Warnings {
  readonly #host: SpoolHost;
  readonly #label: string;
  /** When each cause of a discard or refusal occurred last. */
  #occurredAt: LazyMap<string, Millis> = NO_ENTRIES;

  constructor(host: SpoolHost, label: string) {
    this.#host = host;
    this.#label = label;
  }

  /** `cause` is a text, the disk's failure, or null for a limit. Returns whether it was logged. */
  discard(reason: DiscardReason, settings: SpoolSettings, cause: string | Error | null): boolean {
    if (!this.#isNews(reason)) return false;
    const why =
      cause instanceof Error
        ? `its disk cannot be written: ${cause.message}`
        : (cause ?? causeOf(reason, settings));
    this.#host.log("warn", `Discarding messages from ${this.#label}: ${why}`);
    return true;
  }

  refusal(key: string, report: string): void {
    if (!this.#isNews(`refusal ${key}`)) return;
    this.#host.log("warn", `${this.#label.replace(/^t/, "T")} keeps ${report}`);
  }

  /** Records that a cause occurred. Returns true if it should be logged. */
  #isNews(cause: string): boolean {
    const now = this.#host.now();
    const last = this.#occurredAt.get(cause) ?? -Infinity;
    if (now === last) return false;
    if (this.#occurredAt.size > MAX_LOGGED_CAUSES) this.#occurredAt.clear();
    this.#occurredAt = withEntry(this.#occurredAt, cause, now);
    return now - last >= QUIET_TIME;
  }
}

/** The cause for a message that exceeds the size of the whole spool. */
export function tooLarge({ bytes, subjectStart, subjectEnd }: Incoming): string {
  const subject = textOf(bytes.subarray(subjectStart, Math.min(subjectEnd, subjectStart + 256)));
  return `a message on "${subject}" is too large for it`;
}

function causeOf(reason: DiscardReason, settings: SpoolSettings): string {
  const { maxBytes, maxMsgs, maxAge, noInterest, discard } = settings;
  switch (reason) {
    case "maxBytes":
      return `max_bytes of ${friendlyBytes(maxBytes)} is reached (discard: ${discard})`;
    case "maxMsgs":
      return `max_msgs of ${maxMsgs} is reached (discard: ${discard})`;
    case "maxAge":
      return `they are older than max_age of ${formatDuration(maxAge)}`;
    case "noInterest": {
      const setting = typeof noInterest === "number" ? formatDuration(noInterest) : noInterest;
      return `nobody at the other end subscribes to them (no_interest: ${setting})`;
    }
  }
}
