/**
 * Encodes PUBLISH packets. The caller loads a message, and then writes it to an outbox at QoS 0 or
 * keeps it until it is acknowledged. HOT PATH for QoS 0 without properties or the retain flag.
 * Outboxes refer to a large payload instead of copying it.
 */
import {
  copyBytes,
  countOut,
  effort,
  type Engine,
  hashBytes,
  isText,
  latin1,
  type Latin1,
  latin1Bytes,
  type Link,
  Message,
  MIN_SLICE_SIZE,
  putText,
  Slab,
} from "../../core/index.ts";
import { MAX_REMAINING_LENGTH, MAX_STRING, PUBLISH } from "../packets/codes.ts";
import { PROPERTY } from "../packets/properties.ts";
import { byte, putVarint, uint32, varint, varintSize } from "../packets/writer.ts";
import { BYTES_PER_STEP, ITEM_BYTES } from "../store/store.ts";
import { Range } from "./frames.ts";
import { type Expiry, factsOf, type MessageFacts, noFacts, PLAIN_HEADERS } from "./headers.ts";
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

/**
 * The topic, the properties and the payload of a message, one after the other. What depends on the
 * filter is added when it is sent, so the copies for overlapping filters share these bytes.
 */
export interface KeptMessage {
  readonly slab: Slab;
  readonly start: number;
  readonly topicEnd: number;
  readonly payloadStart: number;
  readonly end: number;
  /** On the engine's clock, or 0. */
  readonly expires: number;
  readonly topicHash: number;
}

/** The memory that a queued message takes. */
export const keptSize = ({ start, end }: KeptMessage): number => ITEM_BYTES + end - start;

const fits = ({ maxPacketSize }: Recipient, length: number): boolean =>
  length <= MAX_REMAINING_LENGTH && 1 + varintSize(length) + length <= maxPacketSize;

/** Compares `length` bytes, which must be at least 4, word by word. */
function isSame(expected: DataView, view: DataView, start: number, length: number): boolean {
  const last = length - 4;
  for (let i = 0; i < last; i += 4)
    if (view.getInt32(start + i, true) !== expected.getInt32(i, true)) return false;
  return view.getInt32(start + last, true) === expected.getInt32(last, true);
}

export class PublishEncoder {
  facts: MessageFacts = NO_FACTS;
  /** When the loaded message expires on the engine's clock, or 0. */
  #expires = 0;
  readonly #engine: Engine;
  readonly #topic = new Slab(new Uint8Array(MAX_GROWTH * MAX_STRING));
  #topicLength = 0;
  #topicHash = -1;
  /** The result of `load` for the fan-out that is in progress. */
  #loaded: { fanOut: object; bytes: Uint8Array; isLoaded: boolean } | null = null;
  readonly #payload = new Range();
  /** The last header that was parsed, which all subscribers of a message share. */
  #parsed = { block: "", isStored: false, facts: NO_FACTS };
  /** Holds a small retained message, because copying is faster than making a view of it. */
  readonly #scratch = new Slab(new Uint8Array(ARENA_SIZE));
  #arena = new Slab(new Uint8Array(0));
  #arenaUsed = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** A hash of the loaded message's topic, small enough to need no heap number. */
  get topicHash(): number {
    if (this.#topicHash < 0)
      this.#topicHash =
        hashBytes(this.#engine.accounts.hashKey, this.#topic.bytes, 0, this.#topicLength) >>> 2;
    return this.#topicHash;
  }

  get #now(): number {
    return this.#engine.world.date(this.#engine.now);
  }

  /** Loads a routed message. `start` and `end` are the subject's position in its frame. */
  load(
    m: Message,
    start: number,
    end: number,
    stored: { expiryOf(expiry: Expiry): number } | null,
  ): boolean {
    const fanOut = stored === null ? m.fanOut : null;
    const loaded = this.#loaded;
    // Another receiver may have moved the frame to a buffer of its own.
    if (loaded?.fanOut === fanOut && loaded.bytes === m.bytes) return loaded.isLoaded;
    this.facts = m.headerLength === 0 ? NO_FACTS : this.#factsOf(m, stored !== null);
    const { facts } = this;
    const canExpire = facts.expires > 0 || facts.expiresIn !== null;
    this.#expires = canExpire ? (stored ?? this).expiryOf(facts) : 0;
    this.#payload.set(m, m.payloadStart + m.headerLength, m.payloadStart + m.size);
    const isLoaded = this.#loadSubject(m.bytes, start, end);
    if (fanOut !== null) this.#loaded = { fanOut, isLoaded, bytes: m.bytes };
    return isLoaded;
  }

  /** Like `load`. Both return false if the message has expired or its subject has no topic. */
  loadRetained(subject: Latin1, header: string, payload: Uint8Array, deadline?: number): boolean {
    this.facts = header === "" ? NO_FACTS : factsOf(header, true);
    this.#expires = deadline ?? this.expiryOf(this.facts);
    const { length } = subject;
    const scratch = this.#scratch;
    if (length + payload.length > ARENA_SIZE) {
      this.#payload.set(new Slab(payload), 0, payload.length);
      return this.#loadSubject(latin1Bytes(subject), 0, length);
    }
    scratch.bytes.set(payload, putText(scratch.bytes, 0, subject));
    this.#payload.set(scratch, length, length + payload.length);
    return this.#loadSubject(scratch.bytes, 0, length);
  }

  /** Whether the loaded message is within the client's maximum packet size. */
  fits(to: Recipient, qos: number, subscriptionId: number, more = ""): boolean {
    const last = to.isV5 ? this.#lastProperties(subscriptionId, this.#expires) : "";
    const propertiesSize = this.facts.properties.length + more.length + last.length;
    const listSize = to.isV5 ? varintSize(propertiesSize) + propertiesSize : 0;
    return fits(to, 2 + this.#topicLength + (qos > 0 ? 2 : 0) + listSize + this.#payload.length);
  }

  /** Writes the loaded message at QoS 0, unless it is too large for the client. */
  send(to: Recipient, flags: number, subscriptionId: number, more = ""): void {
    const { facts } = this;
    const { source, start, end, length: size } = this.#payload;
    const properties = to.isV5
      ? facts.properties + more + this.#lastProperties(subscriptionId, this.#expires)
      : "";
    const listSize = to.isV5 ? varintSize(properties.length) + properties.length : 0;
    const length = 2 + this.#topicLength + listSize + size;
    if (!fits(to, length)) return;
    const { out } = to.link;
    const isShared = size >= MIN_SLICE_SIZE && source instanceof Message && source.owned;
    const slab = out.reserve(5 + length - (isShared ? size : 0));
    let at = putHead(slab, out.position, flags, length, this.#topicLength);
    at = copyBytes(slab, at, this.#topic, 0, this.#topicLength);
    if (to.isV5) at = putText(slab.bytes, putVarint(slab.bytes, at, properties.length), properties);
    out.advance(isShared ? at : copyBytes(slab, at, source, start, end));
    if (isShared) out.appendPiece(source.bytes.subarray(start, end), source.slab);
    countOut(this.#engine, to.link, size);
  }

  /** Copies the loaded message. `more` are further properties. */
  keep(more = ""): KeptMessage {
    const payload = this.#payload;
    const properties = this.facts.properties + more;
    const size = this.#topicLength + properties.length + payload.length;
    if (this.#arenaUsed + size > this.#arena.bytes.length) {
      this.#arena = new Slab(
        this.#engine.world.allocate(size > ARENA_SIZE / 2 ? size : ARENA_SIZE),
      );
      this.#arenaUsed = 0;
    }
    const slab = this.#arena;
    const start = this.#arenaUsed;
    const topicEnd = copyBytes(slab, start, this.#topic, 0, this.#topicLength);
    const payloadStart = putText(slab.bytes, topicEnd, properties);
    const end = copyBytes(slab, payloadStart, payload.source, payload.start, payload.end);
    this.#arenaUsed = end;
    const expires = this.#expires;
    return { slab, start, topicEnd, payloadStart, end, expires, topicHash: this.topicHash };
  }

  /** Writes a kept message. `id` is 0 at QoS 0. Returns false if it is too large for the client. */
  sendKept(
    to: Recipient,
    kept: KeptMessage,
    flags: number,
    subscriptionId: number,
    id = 0,
  ): boolean {
    const { slab: from, start, topicEnd, payloadStart, end } = kept;
    const last = to.isV5 ? this.#lastProperties(subscriptionId, kept.expires) : "";
    const propertiesSize = payloadStart - topicEnd + last.length;
    const listSize = to.isV5 ? varintSize(propertiesSize) + propertiesSize : 0;
    const length = 2 + topicEnd - start + (id === 0 ? 0 : 2) + listSize + end - payloadStart;
    if (!fits(to, length)) return false;
    const { out } = to.link;
    const size = end - payloadStart;
    const isShared = size >= MIN_SLICE_SIZE;
    const slab = out.reserve(5 + length - (isShared ? size : 0));
    let at = putHead(slab, out.position, flags, length, topicEnd - start);
    at = copyBytes(slab, at, from, start, topicEnd);
    if (id !== 0) {
      slab.view.setUint16(at, id);
      at += 2;
    }
    if (to.isV5) {
      at = copyBytes(slab, putVarint(slab.bytes, at, propertiesSize), from, topicEnd, payloadStart);
      at = putText(slab.bytes, at, last);
    }
    out.advance(isShared ? at : copyBytes(slab, at, from, payloadStart, end));
    if (isShared) out.appendPiece(from.bytes.subarray(payloadStart, end), null);
    countOut(this.#engine, to.link, size);
    return true;
  }

  /** When a message that has just arrived expires on the engine's clock. 0 stands for never. */
  expiryOf({ expires, expiresIn }: Expiry): number {
    if (expiresIn === null) return this.deadlineOf(expires);
    return Math.max(Number.MIN_VALUE, this.#engine.now + expiresIn);
  }

  /** Converts a date of expiry to the engine's clock, which does not jump. 0 stands for never. */
  deadlineOf(date: number, shift = 0): number {
    return date > 0 ? Math.max(Number.MIN_VALUE, date + shift - this.#now + this.#engine.now) : 0;
  }

  /** The seconds until a deadline, rounded up. */
  secondsLeft(expires: number): number {
    return Math.min(0xffffffff, Math.max(0, Math.ceil((expires - this.#engine.now) / 1000)));
  }

  #loadSubject(bytes: Uint8Array, start: number, end: number): boolean {
    this.#loaded = null;
    this.#topicHash = -1;
    // Topics and properties are converted byte by byte, while payloads are only copied.
    const converted = end - start + this.facts.properties.length;
    effort.steps += (converted >> 4) + ((this.#payload.length / BYTES_PER_STEP) | 0);
    if (this.#expires > 0 && this.#expires <= this.#engine.now) return false;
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

  /** The properties that differ between the transmissions of one message. */
  #lastProperties(subscriptionId: number, expires: number): string {
    const id = subscriptionId > 0 ? byte(PROPERTY.subscriptionId) + varint(subscriptionId) : "";
    return expires > 0 ? id + byte(PROPERTY.messageExpiry) + uint32(this.secondsLeft(expires)) : id;
  }
}

/** Writes the fixed header and the length of the topic. */
function putHead(slab: Slab, start: number, flags: number, length: number, topic: number): number {
  slab.bytes[start] = (PUBLISH << 4) | flags;
  const at = putVarint(slab.bytes, start + 1, length);
  slab.view.setUint16(at, topic);
  return at + 2;
}
