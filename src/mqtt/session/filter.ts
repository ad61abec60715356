/** One topic filter of a session, and the NATS subscriptions that stand for it. */
import {
  type Engine,
  isValidInterest,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  type Link,
  matchesBytes,
  MAX_HASHED,
  subscribeClient,
  type Subscription,
} from "../../core/index.ts";
import { type ParsedFilter, subjectsOf } from "../messages/topic.ts";
import { REASON } from "../packets/codes.ts";
import type { Backlog, SessionRecord, StoredFilter } from "../store/session-record.ts";
import { MESSAGES } from "../store/store.ts";

/** The bits of the subscription options, beside the QoS. */
export const NO_LOCAL = 4;
export const RETAIN_AS_PUBLISHED = 8;
export const retainHandling = (options: number): number => (options >> 4) & 3;

const DOLLAR = 36;
const NONE: readonly never[] = [];
/** A further backlog extends the last one, which may repeat messages but loses none. */
const MAX_BACKLOGS = 8;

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
  consumers: readonly string[] = NONE;
  /** In the order of their sequences. A removed filter stays in its session while it has one. */
  backlogs: readonly Backlog[] = NONE;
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

  get readsStore(): boolean {
    return (this.qos > 0 && !this.isRemoved) || this.backlogs.length > 0;
  }

  /** Call this before the filter is lowered to QoS 0. It keeps the stored messages up to `until`. */
  keepBacklog(until: number, numbered = until): void {
    const { backlogs, since, qos } = this;
    const first = backlogs[MAX_BACKLOGS - 1]?.[0] ?? since;
    if (qos > 0 && numbered > since)
      this.backlogs = [...backlogs.slice(0, MAX_BACKLOGS - 1), [first, until, numbered, qos]];
  }

  /** Ends the backlogs at these sequences. */
  limitBacklogs(until: number, numbered = until): void {
    this.backlogs = this.backlogs.map((one) => [
      one[0],
      Math.min(one[1], until),
      Math.min(one[2], numbered),
      one[3],
    ]);
  }

  /** HOT PATH. The QoS for a stored message, 0 if it only takes a copy's number, or -1 if it is not for this filter. */
  storedQos(seq: number): number {
    for (const [since, until, numbered, qos] of this.backlogs)
      if (seq > since && seq <= numbered) return seq <= until ? qos : 0;
    return seq > this.since && this.qos > 0 && !this.isRemoved ? this.qos : -1;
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

  /** HOT PATH. The subscription that matches a subject, or null. Only `mayBeClosed` finds one of a removed filter. */
  match(bytes: Uint8Array, start: number, end: number, mayBeClosed = false): Subscription | null {
    if (this.skipsDollar && bytes[start] === DOLLAR) return null;
    const patterns = (this.#patterns ??= this.subs.map(({ subject }) => latin1Bytes(subject)));
    for (let i = 0; i < patterns.length; i++) {
      const sub = this.subs[i] as Subscription;
      if (
        (mayBeClosed || !sub.closed) &&
        matchesBytes(patterns[i] as Uint8Array, bytes, start, end)
      )
        return sub;
    }
    return null;
  }
}

/** The members of a session's record that hold its filters. */
export function storedForm(all: Iterable<Filter>): Pick<SessionRecord, "filters" | "ended"> {
  const filters: StoredFilter[] = [];
  const ended: (StoredFilter & { at: number })[] = [];
  for (const { text, options, id, since, consumers, backlogs, isRemoved } of all) {
    const stored = {
      filter: latin1ToUtf8(text),
      options,
      id,
      since,
      ...(consumers.length > 0 && { consumers }),
      ...(backlogs.length > 0 && { backlogs }),
    };
    if (isRemoved) ended.push({ ...stored, at: filters.length + ended.length });
    else filters.push(stored);
  }
  return { filters, ended: ended.length > 0 ? ended : undefined };
}
