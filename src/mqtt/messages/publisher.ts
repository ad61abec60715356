/**
 * HOT PATH (MQTT benchmarks). Publishes an MQTT message in an account: live on its subject, to
 * `$MQTT.msgs` at QoS 1 and 2, and to `$MQTT.rmsgs` if it is retained.
 */
import {
  type Account,
  hashBytes,
  type Latin1,
  type Link,
  latin1Bytes,
  utf8ToLatin1,
} from "../../core/index.ts";
import { Message } from "../../core/model/message.ts";
import { deliver } from "../../core/routing/deliver/deliver.ts";
import { isReserved, refusePublish } from "../../core/routing/publish.ts";
import { mayAnswer } from "../../core/routing/replies/reply-permissions.ts";
import type { Context } from "../host.ts";
import type { RetainedMessages } from "../store/retained.ts";
import { MESSAGES, type Store, type Waiter } from "../store/store.ts";
import { Range } from "./frames.ts";
import { headerValue, messageHeader, PLAIN_HEADERS, storedLines } from "./headers.ts";
import { CERTIFICATES, isBirth } from "./sparkplug.ts";

const [DOLLAR, UNDERSCORE] = [36, 95];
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

/** The configured user behind a link, or "". */
export function authorOf({ user }: Link): string {
  return user?.identity.startsWith("user:") === true ? user.identity.slice("user:".length) : "";
}

/** The subject of each call is the one that was last set in `context.frames`. */
export class Publisher {
  readonly #context: Context;
  readonly #account: Account;
  readonly #store: Store;
  readonly #retained: RetainedMessages;

  constructor(context: Context, account: Account, store: Store, retained: RetainedMessages) {
    this.#context = context;
    this.#account = account;
    this.#store = store;
    this.#retained = retained;
  }

  /**
   * Publishes a message for `link`, or for the server if it is null. `waiter` is told of each copy
   * that is stored. Returns false if the link may not publish there.
   */
  publish(link: Link | null, message: Publication, payload: Range, waiter: Waiter): boolean {
    const { engine, frames } = this.#context;
    let m = this.layOutLive(message, payload);
    const mapped = link === null ? null : (this.#account.mappings?.choose(m) ?? null);
    if (mapped !== null) {
      if (mapped.text === "") return true;
      frames.setSubject(mapped.text);
      m = this.layOutLive(message, payload);
    }
    if (link !== null && !this.#permits(link, m)) return false;
    const match = this.#account.resolve(m);
    const { result } = match;
    // Interest in the reply must reach a peer before the message does.
    if (result.servers.length > 0 || result.queues.length > 0)
      engine.output.announcer.announceNow();
    frames.isRetained = message.retain;
    if (result.count > 0) deliver(engine, link, m, match);
    frames.isRetained = false;
    m.release();
    if (message.qos > 0 || message.retain) this.store(link, message, payload, waiter);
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
    const mark = this.#store.rules.originLine(frames).length;
    return size + stored + mark + (isRetained ? RETAINED_OVERHEAD + origin : 0);
  }

  publishHeld(link: Link | null, message: HeldMessage, waiter: Waiter): boolean {
    this.#context.frames.setSubject(message.subject);
    return this.publish(link, message, Range.of(message.payload), waiter);
  }

  /** Writes the stored and the retained copy of a message that was published live. */
  store(link: Link | null, message: Publication, payload: Range, waiter: Waiter): void {
    const lines = storedLines(message.lines);
    const expires = lines === "" ? 0 : Number(headerValue(`\n${lines}`, "Nmqtt-Expires"));
    if (message.retain) this.#retained.save(link, { ...message, lines }, payload, expires, waiter);
    const { frames } = this.#context;
    const { rules } = this.#store;
    if (message.qos === 0 || rules.deniesExport(frames)) return;
    const flag = message.retain ? "Nmqtt-Retain:1\r\n" : "";
    const header = messageHeader(
      message.qos,
      lines + flag + message.storeLines + rules.originLine(frames),
    );
    this.#store.saveShared(link, MESSAGES, header, payload, expires, waiter);
  }

  /**
   * The subject after the account's mappings, or null if the link may not publish there. It does
   * not use the shared frame, so it may be called while another message is routed.
   */
  admit(link: Link, subject: Latin1): Latin1 | null {
    const m = new Message();
    m.use(latin1Bytes(subject));
    m.subjectEnd = subject.length;
    m.hash = hashBytes(this.#context.engine.accounts.hashKey, m.bytes, 0, subject.length);
    const mapped = this.#account.mappings?.choose(m)?.text ?? subject;
    return mapped === "" || this.#permitsSubject(link, mapped) ? mapped : null;
  }

  /** Makes no string of a subject that the match cache knows to be allowed. */
  #permits(link: Link, m: Message): boolean {
    const first = m.bytes[0];
    const filter = link.publishFilter;
    if (first !== DOLLAR && first !== UNDERSCORE) {
      if (filter === null) return true;
      if (this.#account.resolveForFilters(m).allows(filter, this.#subject)) return true;
    }
    return this.#permitsSubject(link, this.#subject());
  }

  #permitsSubject(link: Link, subject: Latin1): boolean {
    const { engine } = this.#context;
    const isOwn = subject.startsWith("$MQTT.") || isReserved(engine, link, subject);
    const isAllowed = link.publishFilter?.allows(subject) !== false;
    if (!isOwn && (isAllowed || mayAnswer(engine, link, subject))) return true;
    refusePublish(engine, link, subject, null);
    return false;
  }

  readonly #subject = (): Latin1 => this.#context.frames.subjectText;

  /** Publishes and retains a Sparkplug birth message under the certificates' prefix. */
  #certify(birth: Publication, payload: Range, waiter: Waiter): void {
    const { frames } = this.#context;
    frames.setSubject(CERTIFICATES + frames.subjectText);
    const message = { ...birth, reply: "", author: "", storeLines: "" };
    this.publish(null, { ...message, qos: 0, retain: false }, payload, waiter);
    this.#retained.save(null, { ...message, lines: storedLines(birth.lines) }, payload, 0, waiter);
  }
}

export const textRange = (text: string): Range => Range.of(latin1Bytes(text));
