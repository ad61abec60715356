/**
 * A client's membership in a shared subscription at QoS 1. The group has one consumer, which
 * delivers to a queue group. A member that leaves returns its unacknowledged messages to the group.
 */
import {
  accountHash,
  collide,
  effort,
  latin1,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Message,
  type Millis,
  type Procedure,
  type Subscription,
  utf8ToLatin1,
} from "../../core/index.ts";
import { textRange } from "../messages/publisher.ts";
import { QueueMemory } from "../queue-memory.ts";
import {
  deliveredSize,
  deliveryInfo,
  type FeedReader,
  READ_AHEAD_SHARE,
  type Receipt,
} from "../store/feed.ts";
import {
  BYTES_PER_STEP,
  CONSUMER_NOT_SAVED,
  MESSAGES,
  NANOS_PER_MILLI,
  type Store,
} from "../store/store.ts";
import type { Filter } from "./filter.ts";

/** How long a group's queue is kept while no member is connected: at least and at most. */
const MIN_LIFETIME: Millis = 5000;
const MAX_LIFETIME: Millis = 24 * 3_600_000;
const CONSUMER_EXISTS = 10148;
const QUEUE = "members" as Latin1;
const ACK = textRange("");
const NAK = textRange("-NAK");
/** Further skipped messages are not noted, and return to their group after `ack_wait`. */
const MAX_SKIPPED = 4096;

/** The memory that all shared subscriptions of one client have together. */
export class ShareMemory extends QueueMemory {
  readonly #store: Store;
  /** The acknowledgement subjects of the messages that did not fit, by consumer and sequence. */
  readonly #skipped = new Map<string, string>();

  constructor(store: Store) {
    super(store.context.engine, store.account, READ_AHEAD_SHARE);
    this.#store = store;
  }

  /** Counts a message, or notes that it must be requested again. */
  admits(size: number, consumer: string, seq: number, ackSubject: string): boolean {
    const skipped = this.#skipped;
    if (skipped.size > 0) skipped.delete(`${consumer} ${seq}`);
    const fits = this.exceeded === null;
    if (fits) this.add(size);
    else if (skipped.size < MAX_SKIPPED) skipped.set(`${consumer} ${seq}`, ackSubject);
    return fits;
  }

  /** Also returns one skipped message to its group, or all of them if no delivery is open. */
  release(size: number): void {
    this.add(-size);
    for (const [key, subject] of this.#skipped) {
      this.#skipped.delete(key);
      this.#store.context.port.defer(() => this.#store.send(subject, NAK));
      if (this.used > 0) return;
    }
  }
}

export class Share {
  readonly #store: Store;
  readonly #filter: Filter;
  readonly #reader: FeedReader;
  /** The acknowledgement subjects of the open deliveries, by sequence. */
  readonly #open = new Map<number, string>();
  #openBytes = 0;
  readonly #memory: ShareMemory;
  #sub: Subscription | null = null;

  constructor(store: Store, filter: Filter, memory: ShareMemory, reader: FeedReader) {
    this.#memory = memory;
    this.#store = store;
    this.#filter = filter;
    this.#reader = reader;
  }

  /** Creates the group's consumer if necessary. A persistent member extends its lifetime. */
  *join(sessionLifetime: Millis): Procedure {
    const store = this.#store;
    const { port, host } = store.context;
    const { ackWait, maxAckPending, consumerInactiveThreshold } = host.settings;
    const subjects = this.#filter.subs.map(
      ({ subject }) => MESSAGES.prefix + latin1ToUtf8(subject),
    );
    const parts = [this.#filter.queue, ...subjects, ...this.#denied()];
    const name = `share_${accountHash(parts.join(" "))}`;
    const subject = `$MQTT.sub.${store.identity}_${name}` as Latin1;
    const lifetime = Math.min(sessionLifetime, consumerInactiveThreshold || MAX_LIFETIME);
    const config = {
      durable_name: name,
      deliver_subject: subject,
      deliver_group: QUEUE,
      deliver_policy: "new",
      filter_subjects: subjects,
      ack_policy: "explicit",
      ack_wait: ackWait * NANOS_PER_MILLI,
      max_ack_pending: maxAckPending,
      inactive_threshold: Math.max(MIN_LIFETIME, lifetime) * NANOS_PER_MILLI,
    };
    const request = { stream_name: MESSAGES.name, config, action: lifetime > 0 ? "" : "create" };
    // The members must be able to take the messages that fill a disk.
    const action = `CONSUMER.CREATE.${MESSAGES.name}.${name}`;
    yield* store.call(action, request, CONSUMER_EXISTS, CONSUMER_NOT_SAVED);
    if (this.#sub !== null || this.#filter.isRemoved || !this.#reader.isReading) return;
    const receive = (source: Link | null, m: Message): number => this.#receive(source, m, name);
    this.#sub = port.subscribe(store.account, subject, { receive }, QUEUE);
  }

  leave(): void {
    const { port } = this.#store.context;
    if (this.#sub !== null) port.unsubscribe(this.#sub);
    const open = [...this.#open.values()];
    this.#open.clear();
    port.defer(() => {
      for (const subject of open) this.#store.send(subject, NAK);
    });
    this.#memory.release(this.#openBytes);
    this.#openBytes = 0;
  }

  /**
   * The member's deny rules that cut into the filter. Members with other rules read another
   * consumer, because a member discards the messages that it may not see. If the link to the store
   * denies a part of the filter, this server's members have a consumer of their own.
   */
  #denied(): string[] {
    const rules = this.#filter.subs.flatMap(({ link, subject }) =>
      (link.permissions?.subscribe.rules.deny ?? []).filter((rule) =>
        collide(utf8ToLatin1(rule.trim().split(/\s/)[0] ?? ""), subject),
      ),
    );
    const { rules: ofLink } = this.#store;
    const isLimited = this.#filter.subs.some(({ subject }) => ofLink.deniesPartOf(subject));
    const parts = rules.toSorted().map((rule) => `!${rule}`);
    return isLimited ? [...parts, `@${ofLink.origin}`] : parts;
  }

  #receive(source: Link | null, m: Message, consumer: string): number {
    if (!this.#reader.isReading || !deliveryInfo.read(source, m, MESSAGES)) return 0;
    const { seq, ackEnd } = deliveryInfo;
    if (this.#open.has(seq)) return 1;
    const subject = latin1(m.bytes, m.replyStart, ackEnd);
    const size = deliveredSize(m, 1);
    // Each group's consumer has copied the message, even if it is skipped here.
    effort.steps += (size / BYTES_PER_STEP) | 0;
    if (!this.#memory.admits(size, consumer, seq, subject)) return 1;
    this.#open.set(seq, subject);
    this.#openBytes += size;
    const settled = (): void => {
      if (receipt.open > 0 || !this.#open.delete(seq)) return;
      this.#openBytes -= size;
      this.#memory.release(size);
      this.#store.context.port.defer(() => this.#store.send(subject, ACK));
    };
    const receipt: Receipt = { seq, open: 1, size, isPassed: true, feed: { settled } };
    this.#reader.take(m, receipt);
    receipt.open--;
    settled();
    return 1;
  }
}
