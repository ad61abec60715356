/** The `max_msg_size` of the hub's streams, and when to ask whether each has been raised. */
import { collide, isSubset, type Latin1, type Millis } from "../../core/index.ts";
import { backoff } from "../backoff.ts";
import type { HubContext } from "./connection.ts";
import type { StreamFacts } from "./stream-api.ts";

const MAX_LIMITS = 64;
const FIRST_CHECK: Millis = 5000;
const MAX_CHECK: Millis = 900_000;

export interface StreamLimit {
  readonly pattern: Latin1;
  readonly size: number;
  checkAt: Millis;
  delay: Millis;
  isChecking: boolean;
}

export class StreamLimits {
  smallest = Infinity;
  #limits: readonly StreamLimit[] = [];

  of(subject: Latin1): StreamLimit | undefined {
    return this.#limits.find(({ pattern }) => isSubset(subject, pattern));
  }

  learn({ subjects, maxMessageSize: size }: StreamFacts, now: Millis): void {
    for (const pattern of subjects.slice(0, MAX_LIMITS)) {
      const known = this.of(pattern);
      const delay = known?.size === size ? known.delay : FIRST_CHECK;
      // Streams do not overlap, so a colliding pattern is out of date.
      const others = this.#limits.filter((one) => !collide(one.pattern, pattern));
      if (others.length < MAX_LIMITS)
        this.#set([...others, { pattern, size, delay, checkAt: now + delay, isChecking: false }]);
    }
  }

  /** Each limit is checked before it shortens another message. */
  expire(): void {
    for (const limit of this.#limits)
      Object.assign(limit, { checkAt: -Infinity, isChecking: false });
  }

  /** The limit shortens a message on this subject. Asks the hub about it, if that is due. */
  check(limit: StreamLimit, subject: Latin1, hub: HubContext): void {
    const { api, budget, now } = hub;
    if (limit.isChecking || now < limit.checkAt) return;
    if (!api.isPermitted) return this.#forget(limit);
    if (!budget.takeProbe()) return;
    limit.delay = backoff(limit.delay, 2, FIRST_CHECK, MAX_CHECK);
    limit.isChecking = true;
    api.find(subject, (finding) => {
      limit.isChecking = false;
      limit.checkAt = hub.now + limit.delay;
      if (finding.kind === "none") this.#forget(limit);
      if (finding.kind === "stream" && finding.facts !== null) this.learn(finding.facts, hub.now);
    });
  }

  #forget(limit: StreamLimit): void {
    this.#set(this.#limits.filter((one) => one !== limit));
  }

  #set(limits: readonly StreamLimit[]): void {
    this.#limits = limits;
    this.smallest = Math.min(...limits.map(({ size }) => size));
  }
}
