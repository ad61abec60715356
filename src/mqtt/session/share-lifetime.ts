/** A group's queue lasts as long as the longest session of its members. No member shortens that time. */
import type { Millis, Procedure } from "../../core/index.ts";
import { type Answer, wholeConfigOf } from "../store/answers.ts";
import { CONSUMER_NOT_FOUND } from "../store/feed.ts";
import { CONSUMER_NOT_SAVED, MESSAGES, NANOS_PER_MILLI, type Store } from "../store/store.ts";

/** How long a group's queue is kept while no member is connected: at least and at most. */
const MIN_LIFETIME: Millis = 5000;
const MAX_LIFETIME: Millis = 24 * 3_600_000;
/** An update cannot be conditional, so that of another member may overwrite it. */
const MAX_UPDATES = 3;
const CONSUMER_DOES_NOT_EXIST = 10149;

export function queueInfo(store: Store, consumer: string): Procedure<Answer> {
  return store.call(`CONSUMER.INFO.${MESSAGES.name}.${consumer}`, null, CONSUMER_NOT_FOUND);
}

/** The consumer's `inactive_threshold` for a session's lifetime and the consumer's present info. */
export function thresholdFor(store: Store, lifetime: Millis, { config }: Answer): number {
  const limit = store.context.host.settings.consumerInactiveThreshold || MAX_LIFETIME;
  const longest = Math.max(lifetime, (config?.inactive_threshold ?? 0) / NANOS_PER_MILLI);
  return Math.round(Math.max(MIN_LIFETIME, Math.min(longest, limit)) * NANOS_PER_MILLI);
}

/** Raises the threshold of an existing consumer until it covers the lifetime. */
export function* extendQueue(store: Store, consumer: string, lifetime: Millis): Procedure {
  for (let updates = 0; updates < MAX_UPDATES; updates++) {
    const info = yield* queueInfo(store, consumer);
    const threshold = thresholdFor(store, lifetime, info);
    if ((info.config?.inactive_threshold ?? Infinity) >= threshold) return;
    const config = { ...wholeConfigOf(info), inactive_threshold: threshold };
    const request = { stream_name: MESSAGES.name, config, action: "update" };
    const action = `CONSUMER.CREATE.${MESSAGES.name}.${consumer}`;
    yield* store.call(action, request, CONSUMER_NOT_SAVED, CONSUMER_DOES_NOT_EXIST);
  }
}
