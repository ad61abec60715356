/**
 * This server's readers of one consumer of a shared subscription. The consumer hands a message to any of
 * them, and that one may be unable to receive it, for example after a change of its permissions. Then:
 *
 * 1. Another reader on this server takes the message.
 * 2. If it is too large for them, members on other servers get a few chances. Then it is discarded.
 * 3. If the rules that name the consumer deny it, no member of this consumer may receive it, and it is discarded.
 * 4. Otherwise it stays in the consumer, for members that are elsewhere or away. The readers whose rules have
 *    changed move to the consumer for their new rules, so that such messages do not fill their window.
 *
 * A full reader (see `share-holders.ts`) takes a message only after the other readers on this server, and
 * after members on other servers have had a few chances.
 *
 * Those chances would use up the tries of step 2, after which a server discards a message. A server whose
 * readers have a Maximum Packet Size therefore announces that with a subscription. The readers on other
 * servers then never stall, and their jobs move on only after `ack_wait`.
 */
import {
  copyOf,
  goQuote,
  latin1,
  type Latin1,
  type Link,
  type Message,
  replyOf,
  type Subscription,
} from "../../core/index.ts";
import { textRange } from "../messages/publisher.ts";
import { deliveryInfo } from "../store/feed.ts";
import type { Store } from "../store/store.ts";

const ACK = textRange("");
const NAK = textRange("-NAK");
const IN_PROGRESS = textRange("+WPI");
/** Further messages are not noted, and return to the group after `ack_wait`. */
const MAX_HELD = 65_536;
const MAX_OVERSIZED_DELIVERIES = 10;
/** A full reader takes each fifth delivery of a message, because all members may be full. */
const FULL_TURN = 5;

/** `open`: the reader has it already. `notForMe`: the reader is leaving, or gets it from another consumer. */
export type Verdict = "wanted" | "open" | "denied" | "tooLarge" | "notForMe";

/** The consumer's delivery that `deliveryInfo` describes, and that the encoder has loaded. */
export interface SharedMessage {
  readonly m: Message;
  readonly seq: number;
  readonly subject: Latin1;
  readonly ackSubject: string;
  /** The link to the store denies it to all readers on this server. */
  readonly isDeniedByLink: boolean;
}

export interface GroupReader {
  /** Whether the consumer's name still describes the member's rules. */
  readonly isCurrent: boolean;
  readonly isFull: boolean;
  readonly hasSizeLimit: boolean;
  judge(message: SharedMessage): Verdict;
  take(message: SharedMessage): void;
  /** The member may not receive a message that stays in the consumer. */
  move(): void;
}

const groups = new WeakMap<Store, Map<Latin1, ShareGroup>>();

/** Acknowledges a delivery, or returns it to its group. */
export function answer(store: Store, ackSubject: string, isDone: boolean): void {
  store.context.port.defer(() => store.send(ackSubject, isDone ? ACK : NAK));
}

/** Restarts the consumer's `ack_wait` for a delivery. */
export function reportProgress(store: Store, ackSubject: string): void {
  store.context.port.defer(() => store.send(ackSubject, IN_PROGRESS));
}

export class ShareGroup {
  readonly #store: Store;
  readonly #deliverSubject: Latin1;
  readonly #readers = new Set<GroupReader>();
  /** The acknowledgement subjects of the messages that stay in the consumer, by sequence. */
  readonly #held = new Map<number, string>();
  /** A delivery goes from one link to another only once, so that it cannot circle between servers. */
  #lastForwarded = 0;
  /** It exists while a reader has a size limit. Nothing is published to it. */
  #limitNotice: Subscription | null = null;
  #hasWarned = false;

  private constructor(store: Store, deliverSubject: Latin1) {
    this.#store = store;
    this.#deliverSubject = deliverSubject;
  }

  static join(store: Store, deliverSubject: Latin1, reader: GroupReader): ShareGroup {
    const all = groups.get(store) ?? new Map<Latin1, ShareGroup>();
    const group = all.get(deliverSubject) ?? new ShareGroup(store, deliverSubject);
    groups.set(store, all.set(deliverSubject, group));
    group.#readers.add(reader);
    if (reader.hasSizeLimit)
      group.#limitNotice ??= store.context.port.subscribe(store.account, group.#limitSubject, {
        receive: () => 0,
      });
    group.#returnHeld();
    return group;
  }

  /** The number of places in the consumer's window that are taken by messages for other members. */
  get heldCount(): number {
    return this.#held.size;
  }

  /** Whether a member is known that could take over from a full one. */
  get hasTaker(): boolean {
    for (const { isFull } of this.#readers) if (!isFull) return true;
    return this.#remoteMembers().length > 0;
  }

  get hasSizeLimitElsewhere(): boolean {
    const notice = this.#limitSubject;
    const subs = this.#store.account.sublist.match(notice, []);
    return subs.some(({ link, subject }) => link.kind.isServer && subject === notice);
  }

  get #limitSubject(): Latin1 {
    return `${this.#deliverSubject}_limited` as Latin1;
  }

  leave(reader: GroupReader): void {
    this.#readers.delete(reader);
    if (this.#limitNotice !== null && ![...this.#readers].some((one) => one.hasSizeLimit)) {
      this.#store.context.port.unsubscribe(this.#limitNotice);
      this.#limitNotice = null;
    }
    if (this.#readers.size > 0) return;
    groups.get(this.#store)?.delete(this.#deliverSubject);
    this.#returnHeld();
  }

  /** Takes the delivery that `deliveryInfo` describes. `load` returns false for a message that no client can get. */
  receive(reader: GroupReader, source: Link | null, m: Message, load: () => boolean): void {
    const store = this.#store;
    const { seq, ackEnd, subjectStart } = deliveryInfo;
    const ackSubject = latin1(m.bytes, m.replyStart, ackEnd);
    this.#held.delete(seq);
    if (!load()) return answer(store, ackSubject, true);
    const subject = latin1(m.bytes, subjectStart, m.replyEnd);
    store.rules.deliveredOver(source);
    const isDeniedByLink = store.rules.deniesDelivery(m, deliveryInfo);
    const message = { m, seq, subject, ackSubject, isDeniedByLink };
    if (!reader.isFull && reader.judge(message) === "wanted") reader.take(message);
    else this.#passOn(source, message);
  }

  #passOn(source: Link | null, message: SharedMessage): void {
    const denied: GroupReader[] = [];
    let [isTooLarge, isOpen] = [false, false];
    let full: GroupReader | undefined;
    for (const reader of this.#readers) {
      const verdict = reader.judge(message);
      if (verdict === "denied") denied.push(reader);
      isTooLarge ||= verdict === "tooLarge";
      isOpen ||= verdict === "open";
      if (verdict !== "wanted") continue;
      if (!reader.isFull) return this.#give(reader, message);
      full ??= reader;
    }
    if (full !== undefined || isOpen) {
      const mayOffer = deliveryInfo.attempt % FULL_TURN > 0 && !this.hasSizeLimitElsewhere;
      const isOffered = mayOffer && this.#offerElsewhere(source, message);
      if (!isOffered && full !== undefined) this.#give(full, message);
      return;
    }
    if (isTooLarge) return this.#passOnOversized(source, message);
    if (denied.some(({ isCurrent }) => isCurrent)) answer(this.#store, message.ackSubject, true);
    else {
      if (this.#held.size < MAX_HELD) this.#held.set(message.seq, message.ackSubject);
      for (const reader of denied) reader.move();
    }
  }

  #give(reader: GroupReader, message: SharedMessage): void {
    // The readers take turns.
    this.#readers.delete(reader);
    this.#readers.add(reader);
    reader.take(message);
  }

  #passOnOversized(source: Link | null, message: SharedMessage): void {
    const hasTries = deliveryInfo.attempt < MAX_OVERSIZED_DELIVERIES;
    if (hasTries && this.#offerElsewhere(source, message)) return;
    answer(this.#store, message.ackSubject, true);
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const text = `An MQTT shared subscription discards a message on ${goQuote(message.subject)}, and any others that exceed the maximum packet size of its members`;
    this.#store.context.engine.log("warn", null, text);
  }

  #remoteMembers(): Subscription[] {
    const subs = this.#store.account.sublist.match(this.#deliverSubject, []);
    return subs.filter(({ link, queue }) => link.kind.isServer && queue !== "");
  }

  /** Returns false if no other server has a member. */
  #offerElsewhere(source: Link | null, { m, ackSubject }: SharedMessage): boolean {
    const store = this.#store;
    const { port } = store.context;
    const remote = this.#remoteMembers();
    if (remote.length === 0) return false;
    const onward = remote.filter(({ link }) => link !== source);
    const { consumerSeq } = deliveryInfo;
    if (source?.kind.isServer === true) {
      if (onward.length === 0 || consumerSeq <= this.#lastForwarded) {
        answer(store, ackSubject, false);
        return true;
      }
      this.#lastForwarded = consumerSeq;
    }
    // Each server prefers its own members, so a returned message would never get beyond this server.
    const headerEnd = m.payloadStart + m.headerLength;
    const copy = {
      subject: this.#deliverSubject,
      reply: replyOf(m),
      header: m.headerLength === 0 ? null : copyOf(m.bytes, m.payloadStart, headerEnd),
      payload: copyOf(m.bytes, headerEnd, m.payloadStart + m.size),
    };
    port.defer(() => port.publishTo(store.account, onward, copy));
    return true;
  }

  #returnHeld(): void {
    for (const ackSubject of this.#held.values()) answer(this.#store, ackSubject, false);
    this.#held.clear();
  }
}
