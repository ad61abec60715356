/**
 * A client's membership in a shared subscription at QoS 1. The group has one consumer, which
 * delivers to a queue group. A member that leaves returns its unacknowledged messages to the group.
 */
import {
  accountHash,
  collide,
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
import { deliveryInfo, type FeedReader, READ_AHEAD_SHARE, type Receipt } from "../store/feed.ts";
import { CONSUMER_NOT_SAVED, MESSAGES, NANOS_PER_MILLI, type Store } from "../store/store.ts";
import type { Filter } from "./filter.ts";

/** How long a group's queue is kept while no member is connected: at least and at most. */
const MIN_LIFETIME: Millis = 5000;
const MAX_LIFETIME: Millis = 24 * 3_600_000;
const CONSUMER_EXISTS = 10148;
const QUEUE = "members" as Latin1;
const ACK = textRange("");
const NAK = textRange("-NAK");

export class Share {
  readonly #store: Store;
  readonly #filter: Filter;
  readonly #reader: FeedReader;
  /** The acknowledgement subjects of the open deliveries, by sequence. */
  readonly #open = new Map<number, string>();
  #openBytes = 0;
  /** Like `#open`, for the messages that did not fit into memory and must be requested again. */
  readonly #skipped = new Map<number, string>();
  #sub: Subscription | null = null;

  constructor(store: Store, filter: Filter, reader: FeedReader) {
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
    const receive = (source: Link | null, m: Message): number => this.#receive(source, m);
    this.#sub = port.subscribe(store.account, subject, { receive }, QUEUE);
  }

  leave(): void {
    const { port } = this.#store.context;
    if (this.#sub !== null) port.unsubscribe(this.#sub);
    const open = [...this.#open.values(), ...this.#skipped.values()];
    this.#open.clear();
    this.#skipped.clear();
    port.defer(() => {
      for (const subject of open) this.#store.send(subject, NAK);
    });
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

  /** Returns one skipped message to the group, or all of them if no delivery is open. */
  #requestSkipped(): void {
    for (const [seq, subject] of this.#skipped) {
      this.#skipped.delete(seq);
      this.#store.context.port.defer(() => this.#store.send(subject, NAK));
      if (this.#open.size > 0) return;
    }
  }

  #receive(source: Link | null, m: Message): number {
    if (!this.#reader.isReading || !deliveryInfo.read(source, m, MESSAGES)) return 0;
    const { seq, ackEnd } = deliveryInfo;
    if (this.#open.has(seq)) return 1;
    const subject = latin1(m.bytes, m.replyStart, ackEnd);
    if (this.#openBytes > this.#store.context.engine.options.maxPending * READ_AHEAD_SHARE) {
      this.#skipped.set(seq, subject);
      return 1;
    }
    const { size } = m;
    this.#skipped.delete(seq);
    this.#open.set(seq, subject);
    this.#openBytes += size;
    const settled = (): void => {
      if (receipt.open > 0 || !this.#open.delete(seq)) return;
      this.#openBytes -= size;
      this.#requestSkipped();
      this.#store.context.port.defer(() => this.#store.send(subject, ACK));
    };
    const receipt: Receipt = { seq, open: 1, size, isPassed: true, feed: { settled } };
    this.#reader.take(m, receipt);
    receipt.open--;
    settled();
    return 1;
  }
}
