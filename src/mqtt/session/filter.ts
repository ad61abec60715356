/** One topic filter of a session, and the NATS subscriptions that stand for it. */
import {
  type Engine,
  isValidInterest,
  type Latin1,
  latin1Bytes,
  type Link,
  matchesBytes,
  MAX_HASHED,
  subscribeClient,
  type Subscription,
} from "../../core/index.ts";
import { type ParsedFilter, subjectsOf } from "../messages/topic.ts";
import { REASON } from "../packets/codes.ts";
import { MESSAGES } from "../store/store.ts";

/** The bits of the subscription options, beside the QoS. */
export const NO_LOCAL = 4;
export const RETAIN_AS_PUBLISHED = 8;
export const retainHandling = (options: number): number => (options >> 4) & 3;

const DOLLAR = 36;
const NO_CONSUMERS: readonly string[] = [];

export class Filter {
  readonly text: Latin1;
  readonly subject: Latin1;
  readonly queue: Latin1;
  /** A filter that begins with a wildcard does not match topics that begin with `$`. */
  readonly skipsDollar: boolean;
  options = 0;
  /** The subscription identifier, or 0. */
  id = 0;
  /** Only stored messages after this sequence belong to the filter. */
  since = 0;
  /** What it counts towards the limit of a session's stored filters. */
  storedSize = 0;
  /** For a shared subscription: the consumers that may have messages for this member. */
  consumers: readonly string[] = NO_CONSUMERS;
  isRemoved = false;
  subs: readonly Subscription[] = [];
  #patterns: readonly Uint8Array[] | null = null;

  constructor(text: Latin1, { subject, queue }: ParsedFilter) {
    this.text = text;
    this.subject = subject;
    this.queue = queue;
    this.skipsDollar = /^[*>](\.|$)/.test(subject);
  }

  get qos(): number {
    return this.options & 3;
  }

  /** Subscribes the link. Returns 0, or the reason code of the refusal. */
  subscribe(engine: Engine, link: Link): number {
    const { subject, queue } = this;
    const rules = link.permissions?.subscribe;
    if (subject.startsWith("$MQTT.")) return REASON.notAuthorized;
    const isLong = queue.length > engine.options.bounds.queueNameLength;
    // The consumer's filter has two more tokens.
    const isValid = isValidInterest(MESSAGES.prefix + subject);
    if (!isValid || isLong || subject.length > MAX_HASHED) return REASON.badFilter;
    for (const one of subjectsOf(subject)) {
      const isPermitted = rules?.allowsSubscription(one, queue) !== false;
      // Permission for `a.>` is enough for `a/#`. The client then does not get `a`.
      if (!isPermitted && one !== subject) continue;
      const sid = `${queue === "" ? "" : `${queue} | `}${one}${one === subject ? "" : " fwc"}`;
      const names = { subject: one, queue, sid: sid as Latin1 };
      const sub = subscribeClient(engine, link, names);
      if (sub === null) {
        this.unsubscribe(engine);
        return isPermitted ? REASON.quota : REASON.notAuthorized;
      }
      // The filter and the session's index take about as much memory again.
      engine.limits.subscriptions.setSize(sub, 2 * sub.bytes);
      // Unlike `push`, `concat` reserves no spare capacity.
      this.subs = this.subs.concat(sub);
    }
    return REASON.success;
  }

  unsubscribe(engine: Engine): void {
    this.isRemoved = true;
    for (const sub of this.subs) engine.removeSubscription(sub);
  }

  /** HOT PATH. The open subscription that matches a subject, or null. */
  match(bytes: Uint8Array, start: number, end: number): Subscription | null {
    if (this.skipsDollar && bytes[start] === DOLLAR) return null;
    const patterns = (this.#patterns ??= this.subs.map(({ subject }) => latin1Bytes(subject)));
    for (let i = 0; i < patterns.length; i++) {
      const sub = this.subs[i] as Subscription;
      if (!sub.closed && matchesBytes(patterns[i] as Uint8Array, bytes, start, end)) return sub;
    }
    return null;
  }
}
