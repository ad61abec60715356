/**
 * Applies the deny lists of the leaf link behind which the store is. The link cannot do that for
 * the consumers' deliveries, whose subject is not that of the message.
 *
 * A message on a subject in `deny_imports` may return only if this server has stored it. Anybody at
 * the hub can write this server's name into a copy, so the copy also has a keyed hash. This server
 * has no store for the key, and so accepts the name alone in copies from before its start.
 */
import {
  type Account,
  accountHash,
  collide,
  goQuote,
  latin1,
  type Latin1,
  latin1Bytes,
  type Link,
  type Message,
  parseRule,
  sha256,
  type SubjectFilter,
} from "../../core/index.ts";
import type { MqttHost } from "../host.ts";
import type { Frames, Range } from "../messages/frames.ts";
import { headerValue } from "../messages/headers.ts";
import { RepeatedCopies, STAMPS_PER_MILLI } from "./repeated-copies.ts";

const KEY_BYTES = 16;
const PROOF_BYTES = 12;
/** JetStream may add `Nats-` headers, which no MQTT client sees. */
const UNPROVEN_LINE = /(?<=\r\n)(nats-|nmqtt-proof:).*\r\n/gi;
/** An upper bound of what `mark` adds. */
const MARK_SIZE = 88;

/** A message in `$MQTT_msgs` or `$MQTT_rmsgs`. */
interface Copy {
  readonly seq: number;
  readonly header: string;
  readonly payload: Uint8Array;
}

interface Sequences {
  readonly messages: number;
  readonly retained: number;
}

const overlaps = (filter: SubjectFilter | null, pattern: Latin1): boolean =>
  filter?.rules.deny.some((rule) => collide(parseRule(rule).subject, pattern)) === true;

export class LinkRules {
  /** Identifies this server in the messages that it stores. */
  readonly origin: string;
  readonly #host: MqttHost;
  readonly #account: Account;
  #link: Link | null = null;
  /** The link's filters if they deny something. They still apply while the link is down. */
  #exports: SubjectFilter | null = null;
  #imports: SubjectFilter | null = null;
  readonly #key: Uint8Array;
  /** The last copies that need no proof, and the store and the rules that they were noted for. */
  #unproven = { messages: 0, retained: 0, scope: "" };
  #repeats: Partial<Record<keyof Sequences, RepeatedCopies>> = {};
  #lastStamp = 0;
  #hasWarned = false;

  constructor(host: MqttHost, account: Account) {
    const { engine } = host;
    this.#host = host;
    this.#account = account;
    this.#key = engine.world.randomBytes(KEY_BYTES);
    this.origin = accountHash(engine.options.serverName);
  }

  /** Finds the link that announces a subject of the store, whose streams end at `last`. */
  locate(subject: Latin1, identity: string, last: Sequences): void {
    const links = [...this.#account.leaves.values()];
    this.#link = links.find(({ subs }) => subs?.has(subject) === true) ?? null;
    this.#refresh();
    const scope = [identity, this.#imports?.rules.deny].join(" ");
    if (scope === this.#unproven.scope) return;
    this.#unproven = { ...last, scope };
    this.#repeats = {};
  }

  /** HOT PATH. A consumer delivers over a new link before `locate` has found it, and its rules may be new too. */
  deliveredOver(source: Link | null): void {
    const last = this.#link;
    if (last === null || last.state === "active") return;
    const [now, before] = [source?.leaf, last.leaf];
    if (now?.solicited === before?.solicited && now?.remoteDomain === before?.remoteDomain)
      this.#link = source;
  }

  /** HOT PATH. Whether the message in `frames` must not be sent to the store. */
  deniesExport(frames: Frames): boolean {
    this.#refresh();
    if (this.#exports?.denies(frames.subjectText, "") !== true) return false;
    if (!this.#hasWarned) {
      const text = `MQTT messages on ${goQuote(frames.subjectText)} and other denied subjects are not stored, because the store is behind this link: they are kept in memory only`;
      this.#host.engine.log("warn", this.#link, text);
    }
    return (this.#hasWarned = true);
  }

  /** HOT PATH. The bytes that `mark` adds for the message in `frames`. */
  markSize(frames: Frames): number {
    this.#refresh();
    return this.#imports?.denies(frames.subjectText, "") === true ? MARK_SIZE : 0;
  }

  /** HOT PATH. Adds the headers by which a copy of the message in `frames` may return. */
  mark(frames: Frames, header: string, payload: Range): string {
    if (this.markSize(frames) === 0) return header;
    const time = Math.floor(this.#host.engine.now * STAMPS_PER_MILLI);
    const stamp = (this.#lastStamp = Math.max(time, this.#lastStamp + 1));
    const named = `${header.slice(0, -2)}Nmqtt-Origin:${this.origin}\r\nNmqtt-Stamp:${stamp}\r\n`;
    const proof = this.#proofOf(frames.subjectText, `${named}\r\n`, payload.copy());
    return `${named}Nmqtt-Proof:${proof}\r\n\r\n`;
  }

  /** HOT PATH. Whether a consumer's delivery must be discarded. Its subject ends its reply. */
  deniesDelivery(
    m: Message,
    { seq, subjectStart }: { seq: number; subjectStart: number },
  ): boolean {
    this.#refresh();
    if (this.#imports === null) return false;
    const start = m.payloadStart + m.headerLength;
    const header = latin1(m.bytes, m.payloadStart, start);
    const copy = { seq, header, payload: m.bytes.subarray(start, m.payloadStart + m.size) };
    return this.deniesImport("messages", latin1(m.bytes, subjectStart, m.replyEnd), copy);
  }

  /** Whether a stored message is on a denied subject and was published on another server. */
  deniesImport(stream: keyof Sequences, subject: Latin1, { seq, header, payload }: Copy): boolean {
    if (this.#imports?.denies(subject, "") !== true) return false;
    const origin = headerValue(header, "Nmqtt-Origin") || headerValue(header, "Nmqtt-ROrigin");
    if (origin !== this.origin) return true;
    if (seq <= this.#unproven[stream]) return false;
    // The proof covers this header, so a copy cannot be moved to the other stream.
    if ((headerValue(header, "Nmqtt-ROrigin") !== "") !== (stream === "retained")) return true;
    if (headerValue(header, "Nmqtt-Proof") !== this.#proofOf(subject, header, payload)) return true;
    const repeats = (this.#repeats[stream] ??= new RepeatedCopies());
    const stamp = Number(headerValue(header, "Nmqtt-Stamp"));
    return repeats.isRepeat(stamp, seq, this.#host.settings.jsApiTimeout);
  }

  /** Whether this server discards some of the stored messages that a pattern matches. */
  deniesPartOf(pattern: Latin1): boolean {
    this.#refresh();
    return overlaps(this.#imports, pattern);
  }

  /** How many of this server's messages that a pattern matches cannot be stored. */
  unstoredPartOf(pattern: Latin1): "none" | "some" | "all" {
    this.#refresh();
    if (!overlaps(this.#exports, pattern)) return "none";
    return this.#exports?.coversDenied(pattern) === true ? "all" : "some";
  }

  #proofOf(subject: Latin1, header: string, payload: Uint8Array): string {
    const head = sha256(latin1Bytes(`${subject} ${header.replace(UNPROVEN_LINE, "")}`));
    // The input has a fixed length, so the hash cannot be extended.
    const hash = sha256(Uint8Array.of(...this.#key, ...head, ...sha256(payload)));
    return hash.subarray(0, PROOF_BYTES).toBase64();
  }

  /** The hub may change the permissions of a live link. */
  #refresh(): void {
    const link = this.#link;
    if (link?.state !== "active" || link.leaf === null) return;
    const { sendFilter, receiveFilter } = link.leaf;
    this.#exports = sendFilter?.hasDeny === true ? sendFilter : null;
    this.#imports = receiveFilter?.hasDeny === true ? receiveFilter : null;
  }
}
