/**
 * Applies the deny lists of the leaf link behind which the store is. The link itself sees only the
 * subjects of the copies and of the consumers, not the subject of the message.
 */
import {
  type Account,
  accountHash,
  collide,
  type Engine,
  goQuote,
  latin1,
  type Latin1,
  type Link,
  type Message,
  parseRule,
  type SubjectFilter,
} from "../../core/index.ts";
import type { Frames } from "../messages/frames.ts";
import { headerValue } from "../messages/headers.ts";

export class LinkRules {
  /** Identifies this server in the messages that it stores. */
  readonly origin: string;
  readonly #engine: Engine;
  readonly #account: Account;
  #link: Link | null = null;
  /** The link's filters if they deny something. They still apply while the link is down. */
  #exports: SubjectFilter | null = null;
  #imports: SubjectFilter | null = null;
  #hasWarned = false;

  constructor(engine: Engine, account: Account) {
    this.#engine = engine;
    this.#account = account;
    this.origin = accountHash(engine.options.serverName);
  }

  /** Finds the link that announces a subject of the store. */
  locate(subject: Latin1): void {
    const links = [...this.#account.leaves.values()];
    this.#link = links.find(({ subs }) => subs?.has(subject) === true) ?? null;
    this.#refresh();
  }

  /** HOT PATH. Whether the message in `frames` must not be sent to the store. */
  deniesExport(frames: Frames): boolean {
    this.#refresh();
    if (this.#exports?.denies(frames.subjectText, "") !== true) return false;
    if (!this.#hasWarned) {
      const text = `MQTT messages on ${goQuote(frames.subjectText)} and other denied subjects are not stored, because the store is behind this link: only connected clients get them`;
      this.#engine.log("warn", this.#link, text);
    }
    return (this.#hasWarned = true);
  }

  /** HOT PATH. The header line by which the stored copy of the message in `frames` may return. */
  originLine(frames: Frames): string {
    this.#refresh();
    const isDenied = this.#imports?.denies(frames.subjectText, "") === true;
    return isDenied ? `Nmqtt-Origin:${this.origin}\r\n` : "";
  }

  /** HOT PATH. Whether a consumer's delivery must be discarded. Its subject ends its reply. */
  deniesDelivery(m: Message, subjectStart: number): boolean {
    this.#refresh();
    if (this.#imports === null) return false;
    const header = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
    return this.deniesImport(latin1(m.bytes, subjectStart, m.replyEnd), header);
  }

  /** Whether a stored message is on a denied subject and was published on another server. */
  deniesImport(subject: Latin1, header: string): boolean {
    if (this.#imports?.denies(subject, "") !== true) return false;
    const origin = headerValue(header, "Nmqtt-Origin") || headerValue(header, "Nmqtt-ROrigin");
    return origin !== this.origin;
  }

  /** Whether this server discards some of the stored messages that a pattern matches. */
  deniesPartOf(pattern: Latin1): boolean {
    this.#refresh();
    const rules = this.#imports?.rules.deny ?? [];
    return rules.some((rule) => collide(parseRule(rule).subject, pattern));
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
