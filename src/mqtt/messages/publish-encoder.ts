/**
 * HOT PATH (MQTT benchmarks). Encodes PUBLISH packets. The caller loads a message, and then writes
 * it to an outbox at QoS 0 or keeps it as a packet until it is acknowledged.
 */
import {
  copyBytes,
  countOut,
  type Engine,
  hashBytes,
  isText,
  latin1,
  latin1Bytes,
  type Link,
  type Message,
  putText,
  Slab,
} from "../../core/index.ts";
import { MAX_REMAINING_LENGTH, MAX_STRING, PUBLISH } from "../packets/codes.ts";
import { PROPERTY } from "../packets/properties.ts";
import { byte, putVarint, uint32, varint, varintSize } from "../packets/writer.ts";
import { Range } from "./frames.ts";
import { factsOf, type MessageFacts, noFacts, PLAIN_HEADERS } from "./headers.ts";
import { isDeath, withTimestamp } from "./sparkplug.ts";
import { MAX_GROWTH, writeTopic } from "./topic.ts";

/** Small packets share a buffer of this size, because each allocation is slow. */
const ARENA_SIZE = 8192;
const NO_FACTS = noFacts();
const PLAIN_FACTS = [0, 1, 2].map(noFacts);
const [PLAIN_HEADER = ""] = PLAIN_HEADERS;
/** The position of the QoS in a plain header. */
const QOS_AT = PLAIN_HEADER.indexOf(":") + 1;
const PLAIN_VIEWS = PLAIN_HEADERS.map((header) => new Slab(latin1Bytes(header)).view);

/** What the encoding depends on in a client. */
export interface Recipient {
  readonly link: Link;
  readonly isV5: boolean;
  readonly maxPacketSize: number;
}

/** An encoded PUBLISH. Its identifier and remaining lifetime are set when it is sent. */
export interface KeptPacket {
  readonly slab: Slab;
  readonly start: number;
  readonly end: number;
  readonly idAt: number;
  /** The position of the message expiry interval, or 0. */
  readonly expiryAt: number;
  readonly expires: number;
  readonly payloadSize: number;
  readonly topicHash: number;
}

/** Compares `length` bytes, which must be at least 4, word by word. */
function isSame(expected: DataView, view: DataView, start: number, length: number): boolean {
  const last = length - 4;
  for (let i = 0; i < last; i += 4)
    if (view.getInt32(start + i, true) !== expected.getInt32(i, true)) return false;
  return view.getInt32(start + last, true) === expected.getInt32(last, true);
}

export class PublishEncoder {
  facts: MessageFacts = NO_FACTS;
  readonly #engine: Engine;
  readonly #topic = new Slab(new Uint8Array(MAX_GROWTH * MAX_STRING));
  #topicLength = 0;
  readonly #payload = new Range();
  #properties = "";
  /** The last header that was parsed, which all subscribers of a message share. */
  #parsed = { block: "", isStored: false, facts: NO_FACTS };
  #arena = new Slab(new Uint8Array(0));
  #arenaUsed = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** A hash of the loaded message's topic, small enough to need no heap number. */
  get topicHash(): number {
    return hashBytes(this.#engine.accounts.hashKey, this.#topic.bytes, 0, this.#topicLength) >>> 2;
  }

  get #now(): number {
    return this.#engine.world.date(this.#engine.now);
  }

  /** Loads a routed message. `start` and `end` are the subject's position in its frame. */
  load(m: Message, start: number, end: number, isStored: boolean): boolean {
    this.facts = m.headerLength === 0 ? NO_FACTS : this.#factsOf(m, isStored);
    this.#payload.set(m, m.payloadStart + m.headerLength, m.payloadStart + m.size);
    return this.#loadSubject(m.bytes, start, end);
  }

  /** Like `load`. Both return false if the message has expired or its subject has no topic. */
  loadRetained(subject: Uint8Array, header: string, payload: Uint8Array): boolean {
    this.facts = factsOf(header, true);
    this.#payload.set(new Slab(payload), 0, payload.length);
    return this.#loadSubject(subject, 0, subject.length);
  }

  /** Writes the loaded message at QoS 0, unless it is too large for the client. */
  send(to: Recipient, flags: number, subscriptionId: number, more = ""): void {
    const length = this.#prepare(to, flags, subscriptionId, more);
    if (length < 0) return;
    const { out } = to.link;
    const slab = out.reserve(length + 5);
    out.advance(this.#putBody(slab, this.#putHead(slab, out.position, flags, length), to));
    countOut(this.#engine, to.link, this.#payload.length);
  }

  /** Encodes the loaded message for later. Returns null if it is too large for the client. */
  keep(to: Recipient, flags: number, subscriptionId: number, more = ""): KeptPacket | null {
    const length = this.#prepare(to, flags, subscriptionId, more);
    if (length < 0) return null;
    if (this.#arenaUsed + length + 5 > this.#arena.bytes.length) {
      const size = length > ARENA_SIZE / 2 ? length + 5 : ARENA_SIZE;
      this.#arena = new Slab(this.#engine.world.allocate(size));
      this.#arenaUsed = 0;
    }
    const slab = this.#arena;
    const start = this.#arenaUsed;
    const idAt = this.#putHead(slab, start, flags, length);
    const end = (this.#arenaUsed = this.#putBody(slab, idAt + (flags > 1 ? 2 : 0), to));
    const payloadSize = this.#payload.length;
    const { expires } = this.facts;
    const expiryAt = to.isV5 && expires > 0 ? end - payloadSize - 4 : 0;
    return { slab, start, end, idAt, expiryAt, expires, payloadSize, topicHash: this.topicHash };
  }

  /** The seconds until a message expires, rounded up. */
  secondsLeft(expires: number): number {
    return Math.min(0xffffffff, Math.max(0, Math.ceil((expires - this.#now) / 1000)));
  }

  #loadSubject(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.facts.expires > 0 && this.facts.expires <= this.#now) return false;
    if (isDeath(bytes, start, end)) {
      const stamped = withTimestamp(this.#payload.copy(), this.#now);
      this.#payload.set(new Slab(stamped), 0, stamped.length);
    }
    this.#topicLength = writeTopic(this.#topic.bytes, bytes, start, end);
    return this.#topicLength > 0;
  }

  #factsOf(
    { bytes, view, payloadStart: start, headerLength }: Message,
    isStored: boolean,
  ): MessageFacts {
    const end = start + headerLength;
    if (headerLength === PLAIN_HEADER.length) {
      const qos = (bytes[start + QOS_AT] as number) - 48;
      const plain = PLAIN_VIEWS[qos];
      if (plain !== undefined && isSame(plain, view, start, headerLength))
        return PLAIN_FACTS[qos] as MessageFacts;
    }
    if (this.#parsed.isStored !== isStored || !isText(this.#parsed.block, bytes, start, end)) {
      const block = latin1(bytes, start, end);
      this.#parsed = { block, isStored, facts: factsOf(block, isStored) };
    }
    return this.#parsed.facts;
  }

  /** Builds the properties. Returns the packet's remaining length, or -1 if it is too large. */
  #prepare(to: Recipient, flags: number, subscriptionId: number, more: string): number {
    let length = 2 + this.#topicLength + (flags > 1 ? 2 : 0) + this.#payload.length;
    if (to.isV5) {
      const { expires } = this.facts;
      let properties = this.facts.properties + more;
      if (subscriptionId > 0) properties += byte(PROPERTY.subscriptionId) + varint(subscriptionId);
      // The expiry comes last, where `keep` finds it.
      if (expires > 0)
        properties += byte(PROPERTY.messageExpiry) + uint32(this.secondsLeft(expires));
      this.#properties = properties;
      length += varintSize(properties.length) + properties.length;
    }
    const fits =
      length <= MAX_REMAINING_LENGTH && 1 + varintSize(length) + length <= to.maxPacketSize;
    return fits ? length : -1;
  }

  #putHead(slab: Slab, start: number, flags: number, length: number): number {
    slab.bytes[start] = (PUBLISH << 4) | flags;
    const at = putVarint(slab.bytes, start + 1, length);
    slab.view.setUint16(at, this.#topicLength);
    return copyBytes(slab, at + 2, this.#topic, 0, this.#topicLength);
  }

  #putBody(slab: Slab, at: number, { isV5 }: Recipient): number {
    const { bytes } = slab;
    if (isV5) at = putText(bytes, putVarint(bytes, at, this.#properties.length), this.#properties);
    const { source, start, end } = this.#payload;
    return copyBytes(slab, at, source, start, end);
  }
}
