/**
 * A device's use of one link to its hub: it takes the consumer's deliveries, acknowledges them, and
 * keeps the consumer from sending a command again while that command is still arriving.
 */
import {
  type FeaturePort,
  getHeader,
  type Intake,
  isSubset,
  json,
  type Latin1,
  latin1,
  latin1Bytes,
  type LeafState,
  type Link,
  matchesBytes,
  type Message,
  type Millis,
  replyOf,
  subjectOf,
  utf8ToLatin1,
} from "../../core/index.ts";
import { textOf } from "../../storage/index.ts";
import { type Delivery, readDelivery } from "./delivery.ts";
import { missingPermissions } from "./link-checks.ts";
import { ACK_WAIT, deliverSubject, inboxPrefix, statusSubject } from "../contract/names.ts";

/** The rest of `ACK_WAIT` is for the first packet, and for the way back to the hub. */
const MAX_BLOCK_TIME: Millis = 0.4 * ACK_WAIT;
/** TLS and WebSockets send a few bytes of their own, which never become input. */
const MIN_BLOCK_BYTES = 1000;
const ARRIVAL_DELAY: Millis = 2 * ACK_WAIT;
const HUB_DELAY: Millis = 50;
const MAX_CONTROL_LINE = 8192;
/** A larger answer than this server's `max_payload` would close the link. */
const MIN_PAYLOAD_FOR_INFO = 16 * 1024;
const STORED = "stored";

const ANSWER = json.struct("answer", {
  seq: json.int,
  ts: json.string,
  config: json.struct("config", { max_age: json.int }),
});

export interface HubLinkOwner {
  readonly port: FeaturePort;
  readonly name: string;
  /** The subjects of its commands. */
  readonly subjects: readonly Latin1[];
  now(): Millis;
  /** The parts of the message are valid only during the call. */
  received(delivery: Delivery, header: Uint8Array, payload: Uint8Array): void;
  /** `maxAge` is 0 for no limit. */
  setHubTime(hubTime: number, maxAge: Millis | null): void;
  statusStored(): void;
}

/** A delivery that the consumer must not repeat before `until`. */
export interface Postponed {
  readonly delivery: Delivery;
  readonly until: Millis;
}

export class HubLink implements Intake {
  readonly link: Link;
  postponed: Postponed | null = null;
  hasDelivered = false;
  readonly #owner: HubLinkOwner;
  readonly #leaf: LeafState;
  readonly #deliverSubject: Latin1;
  readonly #inbox: Latin1;
  /** All that `takes` matches, and that as bytes. */
  readonly #taken: readonly Latin1[];
  readonly #patterns: readonly Uint8Array[];
  /** Only the hub can answer on this subject, because nobody else knows it. */
  readonly #infoToken: string;
  #isListening = false;
  #hasInbox = false;
  #hasInfo = false;
  #isClosed = false;
  /** The link's counters at the last check, and since when its input has not been readable. */
  #input = { wire: 0, decodedAt: 0, checkedAt: 0 };
  #block: { readonly since: Millis; readonly wire: number } | null = null;
  #answeredAt: Millis = -Infinity;

  constructor(owner: HubLinkOwner, link: Link, random: number) {
    this.#owner = owner;
    this.link = link;
    this.#leaf = link.leaf as LeafState;
    this.#deliverSubject = utf8ToLatin1(deliverSubject(owner.name));
    this.#inbox = utf8ToLatin1(inboxPrefix(owner.name));
    this.#taken = [this.#deliverSubject, `${this.#inbox}*` as Latin1, ...owner.subjects];
    this.#patterns = this.#taken.map(latin1Bytes);
    this.#infoToken = `i${random.toString(36).slice(2)}`;
    this.#input.checkedAt = owner.now();
    owner.port.setIntake(link, this);
    this.#openInbox();
  }

  /** The subjects that the device needs and may not use, such as `publish to fleet.status.a`. */
  get missingPermissions(): string[] {
    return missingPermissions(this.#leaf, this.#owner.name);
  }

  /** When a delivery that the last acknowledgement has set off will have arrived. */
  get settledAt(): Millis {
    return this.#answeredAt + (this.link.paced?.line.answerTime ?? 0) + HUB_DELAY;
  }

  get hasInbox(): boolean {
    return this.#hasInbox;
  }

  /** A live message on a command's subject is dropped, because the stream delivers it too. */
  takes(m: Message): boolean {
    const { bytes, subjectStart, subjectEnd } = m;
    const patterns = this.#patterns;
    let at = 0;
    while (
      at < patterns.length &&
      !matchesBytes(patterns[at] as Uint8Array, bytes, subjectStart, subjectEnd)
    )
      at++;
    if (at < 2) this.#take(m, at === 0);
    return at < patterns.length;
  }

  covers(subject: Latin1): boolean {
    return this.#taken.some((pattern) => isSubset(subject, pattern));
  }

  /** Asks for commands, unless that is denied or would repeat one. Call it every few seconds. */
  check(): void {
    if (this.#isClosed) return;
    const now = this.#owner.now();
    this.#openInbox();
    const { checkedAt } = this.#input;
    const isInsideBlock = this.#isInsideBlock(now);
    const arriving = this.#arriving();
    if (arriving !== null) this.postpone(arriving, ARRIVAL_DELAY);
    // The hub must process the last answer before it learns that the device listens again.
    const mayResume = this.#answeredAt < checkedAt;
    const isWanted =
      (!isInsideBlock || arriving !== null) && this.#mayReceive(this.#deliverSubject);
    if (!isWanted || mayResume) this.#listen(isWanted);
  }

  acknowledge(delivery: Delivery): void {
    this.postponed = null;
    this.#answer(delivery, "");
  }

  /** Makes the consumer wait before it repeats a delivery. Call it again within half of `delay`. */
  postpone(delivery: Delivery, delay: Millis): void {
    const now = this.#owner.now();
    const known = this.postponed?.delivery.seq === delivery.seq ? this.postponed.until : 0;
    if (known > now + delay / 2) return;
    this.postponed = { delivery, until: now + delay };
    this.#answer(delivery, `-NAK ${delay}ms`);
  }

  /** Asks for a delivery that an earlier link has postponed. */
  resume({ delivery, until }: { delivery: Pick<Delivery, "acks">; until: Millis }): void {
    // If the consumer is about to repeat it anyway, a request could cause a second copy.
    if (until - this.#owner.now() > MAX_BLOCK_TIME) this.#answer(delivery, "-NAK");
  }

  /** With `wantsAck`, the stream's acknowledgement is requested too. False if it is denied. */
  sendStatus(text: string, wantsAck: boolean): boolean {
    const { name } = this.#owner;
    const reply = wantsAck && this.#hasInbox ? inboxPrefix(name) + STORED : "";
    return this.#send(statusSubject(name), reply, text);
  }

  /** Asks for a stream's `max_age`, if the login may. */
  askForInfo(stream: string, maxPayload: number): void {
    if (!this.#hasInbox || maxPayload < MIN_PAYLOAD_FOR_INFO) return;
    this.#send(
      `$JS.API.STREAM.INFO.${stream}`,
      inboxPrefix(this.#owner.name) + this.#infoToken,
      "",
    );
  }

  /** Stops asking for commands. Those that still arrive are returned to the consumer. */
  close(): void {
    this.#isClosed = true;
    this.#listen(false);
    if (this.#hasInbox)
      this.#owner.port.announceMarker(this.link, `${this.#inbox}*` as Latin1, false);
    this.#hasInbox = false;
  }

  #openInbox(): void {
    if (!this.#hasInbox && this.#mayReceive(`${this.#inbox}0` as Latin1))
      this.#hasInbox = this.#owner.port.announceMarker(
        this.link,
        `${this.#inbox}*` as Latin1,
        true,
      );
  }

  #take(m: Message, isDelivery: boolean): void {
    const start = m.payloadStart + m.headerLength;
    const header = m.bytes.subarray(m.payloadStart, start);
    const payload = m.bytes.subarray(start, m.payloadStart + m.size);
    const token = subjectOf(m).slice(this.#inbox.length);
    if (!isDelivery) return this.#isClosed ? undefined : this.#answered(token, header, payload);
    const delivery = m.replyEnd === 0 ? null : readDelivery(replyOf(m));
    if (delivery === null || !this.#mayReceive(this.#deliverSubject)) return;
    if (this.#isClosed) return this.#answer(delivery, "-NAK");
    this.hasDelivered = true;
    // Listening again before the acknowledgement could cause a second copy.
    this.#answeredAt = this.#owner.now() + ACK_WAIT;
    this.#owner.received(delivery, header, payload);
  }

  #answered(token: string, header: Uint8Array, payload: Uint8Array): void {
    const owner = this.#owner;
    const stored = Date.parse(getHeader(latin1(header, 0, header.length), "Nats-Time-Stamp") ?? "");
    if (/^\d{1,15}$/.test(token) && stored > 0) {
      owner.statusStored();
      // Somebody may have changed the stream since `frond fleet init` wrote this token.
      return owner.setHubTime(stored, this.#hasInfo ? null : Number(token));
    }
    const read = json.readStruct(textOf(payload), ANSWER);
    if (!read.ok) return;
    const { seq = 0, ts = "", config } = read.value;
    if (token === STORED && seq > 0) owner.statusStored();
    if (token !== this.#infoToken || config === undefined || !(Date.parse(ts) > 0)) return;
    this.#hasInfo = true;
    owner.setHubTime(Date.parse(ts), (config.max_age ?? 0) / 1e6);
  }

  /**
   * Whether bytes have been arriving for some time inside one S2 block or TLS record. They may be a
   * command, whose reply subject cannot be read yet. A consumer without a listener repeats nothing.
   */
  #isInsideBlock(now: Millis): boolean {
    const { link } = this;
    const last = this.#input;
    const wire = link.paced?.wireBytesIn(link) ?? 0;
    this.#input = { wire, decodedAt: link.lastByte, checkedAt: now };
    // After a lost packet, TCP can deliver nothing for a long time, so a pause ends nothing.
    if (link.lastByte !== last.decodedAt) this.#block = null;
    else if (wire !== last.wire) this.#block ??= { since: last.checkedAt, wire: last.wire };
    const block = this.#block;
    return (
      block !== null && now - block.since >= MAX_BLOCK_TIME && wire - block.wire >= MIN_BLOCK_BYTES
    );
  }

  /** The delivery of which the parser has the control line, but not the whole payload. */
  #arriving(): Delivery | null {
    const { carry, length, need } = this.link.parse;
    if (carry === null || need === 0) return null;
    const [line = ""] = latin1(carry.bytes, 0, Math.min(length, MAX_CONTROL_LINE)).split("\r\n", 1);
    const [, subject, second = "", third = ""] = line.split(" ");
    return subject === this.#deliverSubject
      ? readDelivery((second === "+" ? third : second) as Latin1)
      : null;
  }

  #listen(isOn: boolean): void {
    const { port } = this.#owner;
    if (isOn === this.#isListening || !port.announceMarker(this.link, this.#deliverSubject, isOn))
      return;
    this.#isListening = isOn;
    if (!isOn) this.#sendAtOnce();
  }

  #answer({ acks }: Pick<Delivery, "acks">, body: string): void {
    this.#answeredAt = this.#owner.now();
    if (acks.some((subject) => this.#send(subject, "", body))) this.#sendAtOnce();
  }

  /** The send window may be full, because the hub's PONGs wait behind the command that is arriving. */
  #sendAtOnce(): void {
    this.#owner.port.sendInterest(this.link);
  }

  #send(subject: string, reply: string, body: string): boolean {
    const isAllowed = this.#leaf.sendFilter?.allows(utf8ToLatin1(subject)) !== false;
    if (isAllowed && this.link.state === "active")
      this.#owner.port.askPeer(this.link, subject, reply, body);
    return isAllowed;
  }

  #mayReceive(subject: Latin1): boolean {
    return this.#leaf.receiveFilter?.allows(subject) !== false;
  }
}
