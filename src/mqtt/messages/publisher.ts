/**
 * Publishes an MQTT message in an account: live on its subject, to `$MQTT.msgs` at QoS 1 and 2, and
 * to `$MQTT.rmsgs` if it is retained. HOT PATH for QoS 0 without properties or the retain flag.
 */
import {
  type Account,
  DENIED,
  type Engine,
  hashBytes,
  type Latin1,
  latin1Bytes,
  Link,
  Message,
  type Origin,
  refusePublish,
  utf8ToLatin1,
} from "../../core/index.ts";
import type { Context } from "../host.ts";
import { LocalQueues } from "../linked-stores/local-queues.ts";
import type { RetainedMessages } from "../store/retained.ts";
import { ITEM_BYTES, MESSAGES, type Store, type Waiter } from "../store/store.ts";
import { Range } from "./frames.ts";
import { expiryIn, headerBlock, messageHeader, PLAIN_HEADERS, storedLines } from "./headers.ts";
import { CERTIFICATES, isBirth } from "./sparkplug.ts";

const DOLLAR = 36;
/** The subjects of the streams, shared filters and status values. A bridge reports its connection. */
const OWN_SUBJECT = /^\$(MQTT|share|SYS\.broker(?!\.connection\.[^.]+\.state$))\./;
export const PLAIN_HEADER_SIZE = PLAIN_HEADERS[0]?.length ?? 0;
/** Upper bounds of the header bytes that a copy adds, besides the topic and the author. */
const RETAINED_OVERHEAD = 64;
const QOS_2_OVERHEAD = 36;

/** A message, without its subject and payload. */
export interface Publication {
  qos: number;
  retain: boolean;
  /** The header lines of its properties. */
  lines: string;
  /** Header lines for the stored copy only. */
  storeLines: string;
  reply: string;
  /** The user that a retained message is recorded under. */
  author: string;
}

/** A message that is published later, such as a will. */
export interface HeldMessage extends Publication {
  readonly subject: Latin1;
  readonly payload: Uint8Array;
}

/** The memory that a held message takes. */
export function heldSize(message: Omit<HeldMessage, "payload">, payloadSize: number): number {
  const { subject, lines, storeLines, reply } = message;
  const texts = subject.length + lines.length + storeLines.length + reply.length;
  return ITEM_BYTES + texts + payloadSize;
}

/** The configured user behind a link, or "". */
export function authorOf({ user }: Link): string {
  return user?.identity.startsWith("user:") === true ? user.identity.slice("user:".length) : "";
}

/** The subject of each call is the one that was last set in `context.frames`. */
export class Publisher {
  readonly localQueues: LocalQueues;
  readonly #context: Context;
  readonly #account: Account;
  readonly #store: Store;
  readonly #retained: RetainedMessages;

  constructor(context: Context, account: Account, store: Store, retained: RetainedMessages) {
    this.#context = context;
    this.#account = account;
    this.#store = store;
    this.#retained = retained;
    this.localQueues = new LocalQueues(store);
  }

  /**
   * Publishes a message for `origin`. `waiter` is told of each copy that is stored. Returns false
   * if the origin may not publish there.
   */
  publish(origin: Origin, message: Publication, payload: Range, waiter: Waiter): boolean {
    const { port, frames } = this.#context;
    let m = this.layOutLive(message, payload);
    if (origin instanceof Link) this.#context.engine.hooks.published?.(origin, m);
    // The subject of a will was mapped by `admit`.
    const { mappings } = this.#account;
    const mapped = mappings !== null && origin instanceof Link ? mappings.choose(m) : null;
    if (mapped !== null) {
      if (mapped.text === "") return true;
      frames.setSubject(mapped.text);
      m = this.layOutLive(message, payload);
    }
    if (m.bytes[0] === DOLLAR && this.#refusesOwnSubject(origin, frames.subjectText)) return false;
    frames.isRetained = message.retain;
    const receivers = port.publish(origin, m);
    frames.isRetained = false;
    if (receivers === DENIED) return false;
    if (message.qos > 0 || message.retain) this.store(origin, message, payload, waiter);
    if (isBirth(frames.subject.bytes, 0, frames.subjectLength))
      this.#certify(message, payload, waiter);
    return true;
  }

  /** Lays out the live message. If no stored copy follows, it asks for its QoS itself. */
  layOutLive({ qos, lines, reply }: Publication, payload: Range): Message {
    const { frames } = this.#context;
    const header = messageHeader(qos, lines);
    const isUnstored = qos > 0 && this.#store.rules.deniesExport(frames);
    const own = isUnstored ? header.replace("Nmqtt-Pub", "Nmqtt-QoS") : header;
    return frames.layOut("", reply, own, payload);
  }

  /**
   * The size that counts against `max_payload`. A server closes a link for a larger message, so on
   * a server with links the headers of the stored and the retained copy count too.
   */
  sizeOf({ qos, retain, lines, storeLines, author }: Publication, payloadSize: number): number {
    const { host, frames } = this.#context;
    const size = PLAIN_HEADER_SIZE + payloadSize;
    const isRetained = retain || isBirth(frames.subject.bytes, 0, frames.subjectLength);
    if ((qos === 0 && !isRetained) || !host.hasLinks) return size + lines.length;
    const origin = frames.subjectLength + (retain ? utf8ToLatin1(author) : CERTIFICATES).length;
    const stored = storedLines(lines).length + storeLines.length + (qos === 2 ? QOS_2_OVERHEAD : 0);
    const mark = this.#store.rules.markSize(frames);
    return size + stored + mark + (isRetained ? RETAINED_OVERHEAD + origin : 0);
  }

  publishHeld(origin: Origin, message: HeldMessage, waiter: Waiter): boolean {
    this.#context.frames.setSubject(message.subject);
    return this.publish(origin, message, Range.of(message.payload), waiter);
  }

  /** Writes the stored and the retained copy of a message that was published live. */
  store(origin: Origin, message: Publication, payload: Range, waiter: Waiter): void {
    const lines = storedLines(message.lines);
    const expires = this.#expiryOf(lines);
    if (message.retain)
      this.#retained.save(origin, { ...message, lines }, payload, expires, waiter);
    const { frames } = this.#context;
    const { rules } = this.#store;
    if (message.qos === 0) return;
    const flag = message.retain ? "Nmqtt-Retain:1\r\n" : "";
    const header = messageHeader(message.qos, lines + flag + message.storeLines);
    if (rules.deniesExport(frames)) this.localQueues.add(message.qos, header, payload, waiter);
    else this.#store.saveShared(origin, MESSAGES, header, payload, expires, waiter);
  }

  /**
   * The subject after the account's mappings, or null if the link may not publish there. It does
   * not use the shared frame, so it may be called while another message is routed.
   */
  admit(link: Link, subject: Latin1): Latin1 | null {
    const mapped = mappedSubject(this.#context.engine, this.#account, subject);
    if (this.#refusesOwnSubject(link, mapped)) return null;
    return mapped === "" || this.#context.port.permits(link, mapped) ? mapped : null;
  }

  #expiryOf(lines: string): number {
    return lines === "" ? 0 : this.#context.encoder.expiryOf(expiryIn(headerBlock(lines)));
  }

  #refusesOwnSubject(origin: Origin, subject: Latin1): boolean {
    if (!OWN_SUBJECT.test(subject)) return false;
    if (origin instanceof Link) refusePublish(this.#context.engine, origin, subject, null);
    return true;
  }

  /** Publishes and retains a Sparkplug birth message under the certificates' prefix. */
  #certify(birth: Publication, payload: Range, waiter: Waiter): void {
    const { frames } = this.#context;
    frames.setSubject(CERTIFICATES + frames.subjectText);
    const message = { ...birth, reply: "", author: "", storeLines: "" };
    this.publish(this.#store.origin, { ...message, qos: 0, retain: false }, payload, waiter);
    const lines = storedLines(birth.lines);
    this.#retained.save(
      this.#store.origin,
      { ...message, lines },
      payload,
      this.#expiryOf(lines),
      waiter,
    );
  }
}

export const textRange = (text: string): Range => Range.of(latin1Bytes(text));

/** A subject after the account's mappings, or "" if they drop it. */
export function mappedSubject(engine: Engine, { mappings }: Account, subject: Latin1): Latin1 {
  if (mappings === null) return subject;
  const m = new Message();
  m.use(latin1Bytes(subject));
  m.subjectEnd = subject.length;
  m.hash = hashBytes(engine.accounts.hashKey, m.bytes, 0, subject.length);
  return mappings.choose(m)?.text ?? subject;
}
