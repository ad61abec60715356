/**
 * Keeps a client's QoS 0 messages behind the earlier QoS 1 and 2 messages of the same topic.
 *
 * QoS 0 messages arrive live, while the others take the slower way through the store. Their live
 * copies still pass by in the publisher's order. So each topic counts the live copies and the
 * deliveries, and a QoS 0 message waits until the deliveries have caught up. This also works for
 * publishers on other servers. A stored copy may never come, so each wait has a timeout.
 */
import type { Engine, Millis, Timer } from "../../core/index.ts";
import { Fifo } from "../fifo.ts";
import type { Context } from "../host.ts";
import { type KeptMessage, keptSize, type Recipient } from "../messages/publish-encoder.ts";
import { QueueMemory } from "../queue-memory.ts";

/** How long a topic waits for its next delivery. */
const STORE_TIMEOUT: Millis = 2000;
/** After this time without an acknowledgement, QoS 0 passes a full window. */
const WINDOW_TIMEOUT: Millis = 500;
const CHECK_INTERVAL: Millis = 250;
const MAX_TOPICS = 4096;
/** Up to this many topics are kept between their messages, which saves an object per message. */
const REUSED_TOPICS = 64;
/** The share of `max_pending` that may wait. Above it, the messages are sent out of order. */
const HELD_SHARE = 1 / 8;

interface Held {
  readonly message: KeptMessage;
  readonly flags: number;
  readonly subscriptionId: number;
  /** It is due when its topic's `sent` reaches this. */
  readonly after: number;
}

interface Topic {
  expected: number;
  sent: number;
  deadline: Millis;
  held: Fifo<Held> | null;
}

export class TopicOrder {
  readonly #engine: Engine;
  readonly #context: Context;
  readonly #client: Recipient;
  /** The deliveries that wait for the client's window. */
  readonly #waiting: { readonly size: number };
  /** By hash. Topics that collide only wait for each other. */
  #topics: Map<number, Topic> | null = null;
  /** Stands for all topics while a resumed session reads its queue. */
  #backlog: Topic | null = null;
  readonly #memory: QueueMemory;
  #lastSent: Millis = 0;
  #timer: Timer | null = null;

  constructor(context: Context, client: Recipient, waiting: { readonly size: number }) {
    this.#engine = context.engine;
    this.#context = context;
    this.#client = client;
    this.#memory = new QueueMemory(context.engine, client.link.account, HELD_SHARE);
    this.#waiting = waiting;
  }

  /** Holds all topics until the queued messages, which `setBacklog` counts, have been sent. */
  awaitBacklog(): void {
    this.#backlog = this.#newTopic();
    this.#backlog.sent = -Infinity;
  }

  setBacklog(count: number): void {
    const backlog = this.#backlog;
    if (backlog?.sent === -Infinity) this.#advance(backlog, backlog.expected - count);
  }

  /** A delivery at QoS 1 or 2 is on its way. */
  expect(hash: number): void {
    let topic = this.#find(hash);
    if (topic === undefined) {
      this.#topics ??= new Map();
      if (this.#topics.size >= MAX_TOPICS) return;
      this.#topics.set(hash, (topic = this.#newTopic()));
    }
    if (topic.expected++ === topic.sent) topic.deadline = this.#engine.now + STORE_TIMEOUT;
  }

  /** A delivery at QoS 1 or 2 has been sent or dropped. */
  sent(hash: number): void {
    this.#lastSent = this.#engine.now;
    const topic = this.#find(hash);
    if (topic === undefined || topic.sent === topic.expected) return;
    if (topic !== this.#backlog) topic.deadline = this.#lastSent + STORE_TIMEOUT;
    this.#advance(topic, topic.sent + 1);
    if (topic.sent === topic.expected && (this.#topics?.size ?? 0) > REUSED_TOPICS)
      this.#topics?.delete(hash);
  }

  /** Whether a QoS 0 message would overtake a delivery. The hash is only read if necessary. */
  mustHold(message: { readonly topicHash: number }): boolean {
    if (this.#timer === null) return false;
    const topic = this.#find(message.topicHash);
    return topic !== undefined && topic.sent < topic.expected;
  }

  /** Takes a message for which `mustHold` was true. */
  hold(message: KeptMessage, flags: number, subscriptionId: number): void {
    const topic = this.#find(message.topicHash) as Topic;
    (topic.held ??= new Fifo()).push({ message, flags, subscriptionId, after: topic.expected });
    this.#memory.add(keptSize(message));
    if (this.#memory.exceeded !== null) this.#expire(Infinity);
  }

  close(): void {
    this.#memory.close();
    this.#timer?.cancel();
  }

  #find(hash: number): Topic | undefined {
    return this.#backlog ?? this.#topics?.get(hash);
  }

  #newTopic(): Topic {
    const { now } = this.#engine;
    if (this.#timer === null) {
      this.#timer = this.#context.port.timer(() => this.#check(this.#engine.now));
      this.#timer.set(now + CHECK_INTERVAL);
    }
    return { expected: 0, sent: 0, deadline: now + STORE_TIMEOUT, held: null };
  }

  #advance(topic: Topic, sent: number): void {
    const { held } = topic;
    topic.sent = sent;
    if (topic === this.#backlog && sent === topic.expected) this.#backlog = null;
    if (held === null) return;
    while (held.first !== undefined && held.first.after <= sent) {
      const { message, flags, subscriptionId } = held.first;
      held.shift();
      this.#memory.add(-keptSize(message));
      if (this.#client.link.state === "active")
        this.#context.encoder.sendKept(this.#client, message, flags, subscriptionId);
    }
  }

  #check(now: Millis): void {
    const isStalled = this.#waiting.size > 0 && now >= this.#lastSent + WINDOW_TIMEOUT;
    this.#expire(isStalled ? Infinity : now);
    if (this.#backlog === null && (this.#topics?.size ?? 0) === 0) this.#timer = null;
    else this.#timer?.set(now + CHECK_INTERVAL);
  }

  /** Sends what has waited until its deadline, and forgets the topics that wait for nothing. */
  #expire(now: Millis): void {
    const backlog = this.#backlog;
    if (backlog !== null && backlog.deadline <= now) this.#advance(backlog, backlog.expected);
    for (const [hash, topic] of this.#topics ?? []) {
      if (topic.deadline <= now) this.#advance(topic, topic.expected);
      if (topic.sent === topic.expected) this.#topics?.delete(hash);
    }
  }
}
