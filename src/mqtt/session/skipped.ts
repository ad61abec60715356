/**
 * Finds the messages that a client has skipped, once they block its session's feed. The feed's floor cannot pass
 * an open message, so one such message fills the feed with acknowledged ones.
 *
 * A client has skipped the open messages before its highest acknowledgement if its feed is full and has not
 * changed for `ack_wait`. A client that is only slow acknowledges in order, or acknowledges something in that time.
 *
 * Only the oldest message of a full feed blocks it. If the client has skipped that one, an MQTT 3 client gets it
 * again, and then after each further `ack_wait` without a change. MQTT 5 forbids that repeat. The log has one
 * warning if a client cannot get the repeat, or skips it too.
 *
 * When the next skipped message becomes the oldest, it waits for `NEXT_WAIT` without a change. A client that had
 * only paused acknowledges it in that time, and one that has skipped many does not wait `ack_wait` for each.
 */
import { goQuote, latin1, type Latin1, type Millis, type Timer } from "../../core/index.ts";
import type { Context } from "../host.ts";
import type { KeptMessage, Recipient } from "../messages/publish-encoder.ts";
import type { Feed, Receipt } from "../store/feed.ts";
import type { Outgoing } from "./outgoing.ts";

type Client = Recipient & { readonly clientId: Latin1 };

/** A fraction of `ack_wait`: 2 s by default. */
const NEXT_WAIT = 1 / 15;

export class SkippedMessages {
  readonly #context: Context;
  readonly #client: Client;
  readonly #outgoing: Outgoing;
  readonly #feed: Feed;
  readonly #timer: Timer;
  #changedAt: Millis = 0;
  /** The client has skipped the open messages before this sequence. */
  #skippedBefore = 0;
  /** The last message that has blocked the feed. */
  #blocker: Receipt | null = null;
  #hasWarned = false;

  constructor(context: Context, client: Client, outgoing: Outgoing, feed: Feed) {
    this.#context = context;
    this.#client = client;
    this.#outgoing = outgoing;
    this.#feed = feed;
    this.#timer = context.port.timer(() => this.#check());
  }

  /** The feed has changed, and is full. */
  watch(): void {
    this.#changedAt = this.#context.engine.now;
    const oldest = this.#feed.oldestIfFull;
    if (oldest === undefined) return;
    const dueAt = this.#dueAt(oldest);
    if (this.#timer.at === 0 || dueAt < this.#timer.at) this.#timer.set(dueAt);
  }

  close(): void {
    this.#timer.cancel();
  }

  #dueAt(oldest: Receipt): Millis {
    const isNextBlocker = oldest.seq < this.#skippedBefore && oldest !== this.#blocker;
    return this.#changedAt + this.#context.host.settings.ackWait * (isNextBlocker ? NEXT_WAIT : 1);
  }

  #check(): void {
    const { now } = this.#context.engine;
    const { ackWait, repeats } = this.#context.host.settings;
    const oldest = this.#feed.oldestIfFull;
    if (oldest === undefined) return;
    if (this.#dueAt(oldest) > now) return this.#timer.set(this.#dueAt(oldest));
    this.#timer.set(now + ackWait);
    // A client that has not read its socket cannot have skipped what is still in there.
    if (this.#client.link.queued > 0) return;
    if (now >= this.#changedAt + ackWait) this.#skippedBefore = this.#outgoing.lastAcknowledged;
    if (oldest.seq >= this.#skippedBefore) return;
    const deliveries = this.#outgoing.sentOf(oldest);
    const message = deliveries[0]?.message ?? null;
    if (message === null) return;
    if (this.#client.isV5 || oldest === this.#blocker) this.#warnOnce(message);
    this.#blocker = oldest;
    // With `repeats`, every open message is repeated anyway.
    if (!this.#client.isV5 && !repeats) this.#outgoing.sendAgain(deliveries);
  }

  #warnOnce({ slab, start, topicEnd }: KeptMessage): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { link, clientId } = this.#client;
    const text = `MQTT client ${goQuote(clientId)} gets no more messages at QoS 1 or 2 until it acknowledges an earlier one on ${goQuote(latin1(slab.bytes, start, topicEnd))}. Make it acknowledge every message, also one that it cannot process, or reconnect it`;
    this.#context.engine.log("warn", link, text);
  }
}
