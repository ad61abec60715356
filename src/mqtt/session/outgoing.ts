/**
 * HOT PATH (MQTT QoS 1 benchmark). The deliveries to one client at QoS 1 and 2: their window,
 * packet identifiers, repeats and acknowledgements.
 *
 * The identifier of a stored message is derived from its sequence. It is therefore the same after a
 * crash or on another server, without a write for each message.
 */
import { countOut, type Latin1, latin1ToUtf8, type Millis, type Timer } from "../../core/index.ts";
import { Fifo } from "../fifo.ts";
import type { Context } from "../host.ts";
import type { KeptPacket, Recipient } from "../messages/publish-encoder.ts";
import { DUP, MAX_PACKET_ID, PUBACK, PUBCOMP, PUBREL, REASON } from "../packets/codes.ts";
import { sendAck } from "../packets/writer.ts";
import type { Receipt } from "../store/feed.ts";
import type { Progress } from "../store/session-record.ts";
import { TopicOrder } from "./topic-order.ts";

/** The distance between the identifiers of a message's copies for overlapping filters. */
const COPY_STRIDE = 8191;
/** The share of `max_pending` that may be in flight, so that a backlog makes no slow consumer. */
const IN_FLIGHT_SHARE = 1 / 4;

export class Delivery {
  /** Null once the client has sent PUBREC. */
  packet: KeptPacket | null;
  readonly qos: number;
  /** Null for a message that is not stored. */
  receipt: Receipt | null;
  /** The number of this copy among those of one message. */
  copy = 0;
  /** The packet identifier, or 0 if none is chosen yet. */
  id = 0;
  isDuplicate = false;
  /** When it was last sent. Infinity while its PUBREL waits for the session record. */
  sentAt: Millis = Infinity;
  /** The subject, if it is a retained message. */
  retained: Latin1 = "";
  /** Its subscription. A delivery that has not been sent ends with it. */
  filter: { readonly isRemoved: boolean } | null = null;

  constructor(packet: KeptPacket | null, qos: number, receipt: Receipt | null) {
    this.packet = packet;
    this.qos = qos;
    this.receipt = receipt;
  }
}

type Copy = Pick<Delivery, "receipt" | "copy">;

export interface OutgoingClient extends Recipient {
  readonly receiveMaximum: number;
}

export class Outgoing {
  /** The highest sequence of the session's feed that was sent. */
  lastSent = 0;
  /** The size of the waiting deliveries that no consumer's window limits. */
  unstoredBytes = 0;
  readonly order: TopicOrder;
  readonly #context: Context;
  readonly #client: OutgoingClient;
  /** Stores the session, and then calls back. */
  readonly #save: (saved: () => void) => void;
  readonly #waiting = new Fifo<Delivery>();
  /** By packet identifier, in the order of their last transmission. */
  readonly #inFlight = new Map<number, Delivery>();
  #inFlightBytes = 0;
  /** Completed copies that the feed's floor has not passed yet. */
  readonly #completed = new Fifo<Copy>();
  readonly #timer: Timer;
  /** Messages that are not stored count down, away from the identifiers of stored ones. */
  #lastUnstoredId = MAX_PACKET_ID + 1;

  constructor(context: Context, client: OutgoingClient, save: (saved: () => void) => void) {
    this.#context = context;
    this.#client = client;
    this.#save = save;
    this.order = new TopicOrder(context.engine, client.link, this.#waiting);
    this.#timer = context.engine.scheduler.timers.create("MQTT repeat", (now) => this.#repeat(now));
  }

  add(delivery: Delivery): void {
    if (delivery.receipt !== null) delivery.receipt.open++;
    else this.unstoredBytes += sizeOf(delivery);
    // A stored message was announced by its live copy.
    if (delivery.receipt === null && delivery.packet !== null)
      this.order.expect(delivery.packet.topicHash);
    this.#waiting.push(delivery);
    this.#fill();
  }

  /** Continues an exchange of an earlier connection with its PUBREL. */
  resumeRelease(id: number): void {
    const delivery = new Delivery(null, 2, null);
    delivery.id = id;
    this.#transmit(delivery);
  }

  /** Whether an acknowledgement fits its delivery. One for an unknown identifier is harmless. */
  accepts(type: number, id: number): boolean {
    const delivery = this.#inFlight.get(id);
    if (delivery === undefined) return true;
    return type === PUBCOMP ? delivery.packet === null : (type === PUBACK) === (delivery.qos === 1);
  }

  /** Handles PUBACK, and a PUBREC that refuses the message. */
  acknowledged(id: number, qos: number): void {
    const delivery = this.#inFlight.get(id);
    if (delivery?.qos !== qos) return;
    this.#inFlight.delete(id);
    this.#inFlightBytes -= sizeOf(delivery);
    this.#settle(delivery);
    this.#fill();
  }

  /** Handles PUBREC. The PUBREL waits until a crash could no longer repeat the message. */
  received(id: number): void {
    const { link, isV5 } = this.#client;
    const delivery = this.#inFlight.get(id);
    if (delivery?.qos !== 2) {
      sendAck(this.#context.engine, link, PUBREL, id, isV5 ? REASON.unknownPacketId : 0);
      return;
    }
    this.#inFlightBytes -= sizeOf(delivery);
    delivery.packet = null;
    delivery.sentAt = Infinity;
    this.#save(() => {
      this.#settle(delivery);
      if (this.#inFlight.get(id) === delivery) this.#transmit(delivery);
    });
  }

  /** Handles PUBCOMP. Returns whether it ended an exchange. */
  completed(id: number): boolean {
    if (this.#inFlight.get(id)?.packet !== null) return false;
    this.acknowledged(id, 2);
    return true;
  }

  /** What a later connection needs to continue the deliveries of `feed`. */
  progress(feed: { readonly floor: number } | null): Omit<Progress, "sent"> {
    const floor = feed?.floor ?? 0;
    const copies: [number, number, number][] = [];
    const released: number[] = [];
    const retained: [string, number, number][] = [];
    const record = ({ receipt, copy }: Copy, id: number): void => {
      if (receipt === null || !Object.is(receipt.feed, feed) || receipt.seq <= floor) return;
      if (id !== usualId(receipt.seq, copy)) copies.push([receipt.seq, copy, id]);
    };
    for (const delivery of this.#completed.values()) record(delivery, 0);
    for (const delivery of [...this.#inFlight.values(), ...this.#waiting.values()]) {
      const { packet, id, qos } = delivery;
      if (packet === null) released.push(id);
      if (packet === null || id !== 0) record(delivery, packet === null ? 0 : id);
      if (packet !== null && delivery.retained !== "")
        retained.push([latin1ToUtf8(delivery.retained), qos, id]);
    }
    return { floor, copies, released, retained };
  }

  /** Records that a copy is complete, for as long as the feed could deliver its message again. */
  remember(receipt: Receipt, copy: number): void {
    const completed = this.#completed;
    while (completed.first?.receipt?.isPassed === true) completed.shift();
    if (!receipt.isPassed) completed.push({ receipt, copy });
  }

  close(): void {
    this.#timer.cancel();
    this.order.close();
  }

  #fill(): void {
    const { engine, host, encoder } = this.#context;
    const maxBytes = engine.options.maxPending * IN_FLIGHT_SHARE;
    const window = Math.min(host.settings.maxAckPending, this.#client.receiveMaximum);
    while (this.#inFlight.size < window) {
      const delivery = this.#waiting.first;
      if (delivery === undefined) return;
      if (this.#inFlightBytes > 0 && this.#inFlightBytes + sizeOf(delivery) > maxBytes) return;
      this.#waiting.shift();
      const { receipt, packet } = delivery;
      if (receipt === null) this.unstoredBytes -= sizeOf(delivery);
      const hasExpired =
        packet !== null && packet.expires > 0 && encoder.secondsLeft(packet.expires) === 0;
      if (delivery.filter?.isRemoved === true || hasExpired) {
        this.#settle(delivery);
        this.#dequeued(delivery);
        continue;
      }
      let id =
        delivery.id ||
        (receipt === null ? this.#unstoredId() : usualId(receipt.seq, delivery.copy));
      while (this.#inFlight.has(id)) id = (id % MAX_PACKET_ID) + 1;
      delivery.id = id;
      this.#inFlightBytes += sizeOf(delivery);
      if (receipt !== null && delivery.copy >= 0) this.lastSent = receipt.seq;
      this.#transmit(delivery);
      this.#dequeued(delivery);
    }
  }

  #dequeued({ packet, copy }: Delivery): void {
    if (packet !== null && copy !== SHARED_COPY) this.order.sent(packet.topicHash);
  }

  #unstoredId(): number {
    do this.#lastUnstoredId = this.#lastUnstoredId - 1 || MAX_PACKET_ID;
    while (this.#inFlight.has(this.#lastUnstoredId));
    return this.#lastUnstoredId;
  }

  #transmit(delivery: Delivery): void {
    const { engine, encoder, host } = this.#context;
    const { link, isV5 } = this.#client;
    const { packet, id } = delivery;
    if (link.state !== "active") return;
    if (delivery.sentAt !== Infinity || packet === null) this.#inFlight.delete(id);
    this.#inFlight.set(id, delivery);
    delivery.sentAt = engine.now;
    // MQTT 5 allows a repeat only after a reconnect.
    if (!isV5 && this.#timer.at === 0) this.#timer.set(engine.now + host.settings.ackWait);
    if (packet === null) return sendAck(engine, link, PUBREL, id);
    const { slab, start, expiryAt } = packet;
    if (delivery.isDuplicate) slab.bytes[start] = (slab.bytes[start] as number) | DUP;
    slab.view.setUint16(packet.idAt, id);
    if (expiryAt > 0) slab.view.setUint32(expiryAt, encoder.secondsLeft(packet.expires));
    link.out.append(slab, start, packet.end);
    countOut(engine, link, packet.payloadSize);
  }

  #settle(delivery: Delivery): void {
    const { receipt } = delivery;
    if (receipt === null) return;
    delivery.receipt = null;
    receipt.open--;
    receipt.feed.settled();
    this.remember(receipt, delivery.copy);
  }

  #repeat(now: Millis): void {
    const { ackWait } = this.#context.host.settings;
    // A client that has not read the first transmission gains nothing from a second.
    const isBacklogged = this.#client.link.queued > 0;
    let next = now + ackWait;
    const due: Delivery[] = [];
    for (const delivery of this.#inFlight.values()) {
      if (delivery.sentAt + ackWait > now) next = Math.min(next, delivery.sentAt + ackWait);
      else if (!isBacklogged) due.push(delivery);
    }
    for (const delivery of due) {
      delivery.isDuplicate = true;
      this.#transmit(delivery);
    }
    this.#timer.set(this.#inFlight.size > 0 ? next : 0);
  }
}

/** Stored messages of a shared subscription have the copy number -1. */
export const SHARED_COPY = -1;

const usualId = (seq: number, copy: number): number =>
  ((seq - 1 + (copy < 0 ? MAX_PACKET_ID >> 1 : copy * COPY_STRIDE)) % MAX_PACKET_ID) + 1;

const sizeOf = ({ packet }: Delivery): number => (packet === null ? 0 : packet.end - packet.start);
