/**
 * A device's use of one link to its hub: it takes the consumer's deliveries, acknowledges them, and
 * keeps the consumer from sending a command again while that command is still arriving.
 */
import {
  appendHeader,
  getHeader,
  type Intake,
  isSubset,
  json,
  type Latin1,
  latin1Bytes,
  type LeafState,
  type Link,
  matchesBytes,
  type Message,
  type Millis,
  replyOf,
  subjectOf,
  type Subscription,
  utf8ToLatin1,
} from "../../core/index.ts";
import { textOf } from "../../storage/index.ts";
import {
  ACK_WAIT,
  ackPrefix,
  deliverSubject,
  FULL_DELAY,
  inboxPrefix,
  statusSubject,
} from "../contract/names.ts";
import { AUDIT_TOKEN } from "../contract/repair.ts";
import { answerInbox } from "./answers.ts";
import { type Delivery, readDelivery } from "./delivery.ts";
import { DeliveryState } from "./delivery-state.ts";
import type { ConsumerHealth, OutageGrace } from "./full-queue/outage-grace.ts";
import {
  type Content,
  contentOf,
  DELIVERED_HEADER,
  receiptId,
  STATUS_HEADER,
  termsOf,
} from "./headers.ts";
import type { DeviceHost } from "./host.ts";
import { consumerInterest, missingPermissions, ReceiptOutlook } from "./link-checks.ts";
import { noteReceipt } from "./other-stores.ts";
import type { CommandQueue } from "./queue.ts";
import { type HubTime, ReceiptTimer } from "./receipt-timer.ts";
import { ResultSender, STREAM_ACK } from "./result-sender.ts";
import type { SizeLimit } from "./size-limit.ts";
import { isHandler, subscribersOf } from "./subscribers.ts";

/** The rest of `ACK_WAIT` is for the first packet, and for the way back to the hub. */
const MAX_BLOCK_TIME: Millis = 0.4 * ACK_WAIT;
/** TLS and WebSockets send a few bytes of their own, which never become input. */
const MIN_BLOCK_BYTES = 1000;
const ARRIVAL_DELAY: Millis = 2 * ACK_WAIT;
const HUB_DELAY: Millis = 50;
const MIN_ANSWER_TIME: Millis = 5000;
const TOKEN_LENGTH = 6;
const STATUS_ID_LENGTH = 4;
/** The positions in the list of taken subjects. The subjects of commands come last. */
const [DELIVERIES, INBOX, COMMANDS] = [0, 1, 3];
/** A larger answer than this server's `max_payload` would close the link. */
const MIN_PAYLOAD_FOR_INFO = 16 * 1024;
const STORED = "stored";

const ANSWER = json.struct("answer", {
  ...STREAM_ACK.members,
  ts: json.string,
  config: json.struct("config", { max_age: json.int }),
});

export interface HubLinkOwner {
  readonly host: DeviceHost;
  readonly queue: CommandQueue;
  readonly sizes: SizeLimit;
  readonly grace: OutageGrace;
  /** The payload is valid only during the call. `done` learns whether the command may be acknowledged. */
  received(delivery: Delivery, content: Content, done: (isSafe: boolean) => void): void;
  /** `maxAge` is 0 for no limit. */
  setHubTime(hubTime: number, maxAge: Millis | null): void;
  hubTimeMeasured(hubTime: HubTime): void;
  statusStored(): void;
  /** See `noteReceipt`. */
  otherStoreSeen(since: number): void;
  readonly audits: { asked(): void };
}

/** A delivery that the consumer must not repeat before `until`. */
export interface Postponed {
  readonly acks: readonly string[];
  readonly until: Millis;
}

export class HubLink implements Intake {
  readonly link: Link;
  readonly results: ResultSender;
  /** The first reading that the link's permissions have stopped, and the time of the last. */
  deniedReading: { readonly subject: Latin1; readonly at: Millis } | null = null;
  /** The `receiptId` of the last receipt, or "". */
  lastReceipt = "";
  readonly #host: DeviceHost;
  /** It belongs to the link: on a later one, its acknowledgement could hit a new stream's command. */
  readonly #current = new DeliveryState();
  readonly #owner: HubLinkOwner;
  readonly #leaf: LeafState;
  readonly #receipts: ReceiptTimer;
  readonly #outlook: ReceiptOutlook;
  readonly #deliverSubject: Latin1;
  readonly #inbox: Latin1;
  /** All that `takes` matches, and that as bytes. */
  readonly #taken: readonly Latin1[];
  readonly #patterns: readonly Uint8Array[];
  /** Begins the reply subjects on which only the hub can answer, because nobody else knows it. */
  readonly #token: string;
  readonly #openedAt: Millis;
  #hasSeenConsumer = false;
  #isListening = false;
  #hasInbox = false;
  #hasInfo = false;
  #isStopping = false;
  /** The link's counters at the last check, and since when its input has not been readable. */
  #input = { wire: 0, decodedAt: 0, checkedAt: 0 };
  #block: { readonly since: Millis; readonly wire: number } | null = null;
  #answeredAt: Millis = -Infinity;

  constructor(owner: HubLinkOwner, link: Link) {
    const { port, name } = (this.#host = owner.host);
    this.#owner = owner;
    this.link = link;
    this.#receipts = new ReceiptTimer(owner.host);
    this.#outlook = new ReceiptOutlook(link, name, owner.host.now());
    this.#leaf = link.leaf as LeafState;
    this.#deliverSubject = utf8ToLatin1(deliverSubject(name));
    this.#inbox = utf8ToLatin1(inboxPrefix(name));
    this.#taken = [
      this.#deliverSubject,
      `${this.#inbox}*` as Latin1,
      answerInbox(owner.queue),
      ...owner.queue.settings.subjects,
    ];
    this.#patterns = this.#taken.map(latin1Bytes);
    this.#token = owner.host.newToken(TOKEN_LENGTH);
    const inbox = (): Latin1 | null =>
      this.#hasInbox ? ((this.#inbox + this.#token) as Latin1) : null;
    const { sizes, grace, queue } = owner;
    this.#input.checkedAt = this.#openedAt = owner.host.now();
    this.results = new ResultSender({ port, name, link, inbox, sizes, grace }, queue);
    port.setIntake(link, this);
    this.#openInbox();
  }

  /** The subjects that the device needs and may not use, such as `publish to fleet.status.a`. */
  get missingPermissions(): string[] {
    return missingPermissions(this.#leaf, this.#host.name);
  }

  /** When the hub will have the results, and the delivery that the last answer has set off will have arrived. */
  get settledAt(): Millis {
    if (this.#current.state === "storing" || this.results.isSending) return Infinity;
    return this.#answeredAt + (this.link.paced?.line.answerTime ?? 0) + HUB_DELAY;
  }

  /** How long the hub may take to announce a consumer, or to send a receipt. */
  get answerTime(): Millis {
    return MIN_ANSWER_TIME + 4 * (this.link.paced?.line.answerTime ?? 0);
  }

  get mayGetReceipt(): boolean {
    return this.lastReceipt !== "" || !this.#outlook.isHopeless(this.#host.now(), this.answerTime);
  }

  get hasDelivered(): boolean {
    return this.#current.delivery !== null;
  }

  /** The device listens, and no delivery is arriving or unacknowledged. */
  get awaitsDelivery(): boolean {
    const { state } = this.#current;
    return this.#isListening && ["none", "unstored", "acknowledged"].includes(state);
  }

  get unacknowledged(): Delivery | null {
    return this.#current.unacknowledged;
  }

  get postponed(): Postponed | null {
    const { delivery, repeatAt } = this.#current;
    return delivery === null || repeatAt === 0 ? null : { acks: delivery.acks, until: repeatAt };
  }

  get hasInbox(): boolean {
    return this.#hasInbox;
  }

  /** The hub's announcement of the consumer. A restart or an election usually replaces it. */
  get consumer(): Subscription | null {
    const { stream } = this.#owner.queue.state;
    return consumerInterest(this.link, this.#host.name, stream || undefined);
  }

  consumerHealth(now: Millis): ConsumerHealth {
    const isAnnounced = this.consumer !== null;
    this.#hasSeenConsumer ||= isAnnounced;
    if (this.#hasSeenConsumer) return isAnnounced ? "up" : "down";
    // Isolation hides a consumer that works.
    if (this.hasDelivered) return "up";
    return now < this.#openedAt + this.answerTime ? "unknown" : "down";
  }

  /** A live message on a command's subject is dropped, because the stream delivers it too. */
  takes(m: Message): boolean {
    const at = this.#indexOf(m, DELIVERIES);
    if (at === DELIVERIES) this.#delivered(m);
    else if (at === INBOX && this.#hasInbox)
      this.#answered(subjectOf(m).slice(this.#inbox.length), contentOf(m));
    return at >= 0;
  }

  /** Marks a command that was published here and has a local subscriber, because the stream returns it. */
  headerFor(source: Link, m: Message): Uint8Array | null {
    if (this.#indexOf(m, COMMANDS) < 0) return null;
    // With `strip_prefix`, its handlers listen on another subject and have not had it.
    if (this.#host.localSubject(subjectOf(m)) !== subjectOf(m)) return null;
    const [{ header, payload }, { id }] = [contentOf(m), this.#owner.queue];
    if (getHeader(header, DELIVERED_HEADER) !== undefined) return null;
    const command = { request: termsOf(header) };
    const isEchoed = source.echo && !source.kind.isServer && source.codec === null;
    const subs = subscribersOf(this.link.account, subjectOf(m));
    if (!subs.some((sub) => isHandler(command, sub) && (sub.link !== source || isEchoed)))
      return null;
    const marked = appendHeader(header, DELIVERED_HEADER, id);
    const fits = marked.length + payload.length <= (this.#leaf.peerMaxPayload || Infinity);
    return fits ? latin1Bytes(marked) : null;
  }

  denied(subject: Latin1): void {
    if (!subject.startsWith("telemetry.")) return;
    this.deniedReading = { subject: this.deniedReading?.subject ?? subject, at: this.#host.now() };
  }

  covers(subject: Latin1): boolean {
    return this.#taken.some((pattern) => isSubset(subject, pattern));
  }

  /** Asks for commands, unless that is denied or would repeat one. Call it every few seconds. */
  check(): void {
    if (this.#isStopping) return;
    const now = this.#host.now();
    this.#openInbox();
    const { checkedAt } = this.#input;
    const isInsideBlock = this.#isInsideBlock(now);
    const arriving = this.#arriving();
    if (arriving !== null) this.#delay("arrive", arriving, ARRIVAL_DELAY);
    // The hub must process the last answer before it learns that the device listens again.
    const mayResume = this.#current.state !== "storing" && this.#answeredAt < checkedAt;
    const isWanted =
      (!isInsideBlock || arriving !== null) && this.#mayReceive(this.#deliverSubject);
    if (!isWanted || mayResume) this.#listen(isWanted);
  }

  /** The queue is empty, so a delivery that it could not store may be acknowledged. */
  finished(): void {
    const { state, delivery } = this.#current;
    if (state === "unstored" && delivery !== null) this.#current.enter("finish", delivery);
  }

  /** Acknowledges the stored delivery, if there is one. */
  acknowledge(): void {
    const delivery = this.unacknowledged;
    if (delivery === null) return;
    this.#current.enter("acknowledge", delivery);
    this.#answer(delivery, "");
  }

  /** Keeps the stored delivery unacknowledged. Call it every few seconds while the queue is full. */
  postpone(): void {
    if (this.unacknowledged !== null) this.#delay("postpone", this.unacknowledged, FULL_DELAY);
  }

  /** Asks for a delivery that was postponed. */
  resume(postponed: Postponed): void {
    // If the consumer is about to repeat it anyway, a request could cause a second copy.
    if (postponed.until - this.#host.now() > MAX_BLOCK_TIME) this.#answer(postponed, "-NAK");
  }

  /**
   * Cuts the delay of a command to `ack_wait`, if the consumer has it outstanding. Unlike a NAK, this needs no
   * delivery number, which a hub that has lost state gives out again, and it causes no second copy.
   */
  shortenDelay(seq: number): void {
    const prefix = ackPrefix(this.#host.name, this.#owner.queue.state.stream);
    this.#send(`${prefix}1.${seq}.0.0.0`, "", "+WPI");
  }

  /** With `wantsAck`, the stream's acknowledgement is requested too. False if it is denied. */
  sendStatus(text: string, wantsAck: boolean): boolean {
    const { name } = this.#host;
    const reply = wantsAck && this.#hasInbox ? inboxPrefix(name) + STORED : "";
    const id = this.#host.newToken(STATUS_ID_LENGTH);
    const header = appendHeader("", STATUS_HEADER, id);
    const fitted = this.#owner.sizes.forStatus(text, header.length);
    const size = header.length + utf8ToLatin1(fitted).length;
    this.#receipts.sent(id, size);
    this.#owner.sizes.sent(size);
    const isAllowed = this.#send(statusSubject(name), reply, fitted, header);
    if (!isAllowed) this.#outlook.refused();
    return isAllowed;
  }

  /** Asks for a stream's `max_age`, if the login may. */
  askForInfo(stream: string): void {
    if (!this.#hasInbox || this.#host.maxPayload() < MIN_PAYLOAD_FOR_INFO) return;
    this.#send(`$JS.API.STREAM.INFO.${stream}`, inboxPrefix(this.#host.name) + this.#token, "");
  }

  /** Stops asking for commands. Those that still arrive are returned to the consumer. */
  stopListening(): void {
    this.#isStopping = true;
    this.#listen(false);
  }

  close(): void {
    this.stopListening();
    if (this.#hasInbox)
      this.#host.port.announceMarker(this.link, `${this.#inbox}*` as Latin1, false);
    this.#hasInbox = false;
  }

  #openInbox(): void {
    if (!this.#hasInbox && this.#mayReceive(`${this.#inbox}0` as Latin1))
      this.#hasInbox = this.#host.port.announceMarker(this.link, `${this.#inbox}*` as Latin1, true);
  }

  /** HOT PATH. The first of the taken subjects, from `start` on, that matches the message, or -1. */
  #indexOf({ bytes, subjectStart, subjectEnd }: Message, start: number): number {
    const patterns = this.#patterns;
    for (let at = start; at < patterns.length; at++)
      if (matchesBytes(patterns[at] as Uint8Array, bytes, subjectStart, subjectEnd)) return at;
    return -1;
  }

  #delivered(m: Message): void {
    const delivery = m.replyEnd === 0 ? null : readDelivery(replyOf(m));
    if (delivery === null || !this.#mayReceive(this.#deliverSubject)) return;
    if (this.#isStopping) return this.#answer(delivery, "-NAK");
    const current = this.#current;
    current.enter("receive", delivery);
    this.#owner.received(delivery, contentOf(m), (isSafe) => {
      if (current.state === "storing" && current.isOf(delivery))
        current.enter(isSafe ? "sync" : "fail", delivery);
      this.#host.port.requestFlush();
    });
  }

  /** Makes the consumer wait before it repeats a delivery. Call it again within half of `delay`. */
  #delay(event: "arrive" | "postpone", delivery: Delivery, delay: Millis): void {
    const [current, now] = [this.#current, this.#host.now()];
    current.enter(event, delivery);
    if (current.repeatAt > now + delay / 2) return;
    current.repeatAt = now + delay;
    this.#answer(delivery, `-NAK ${delay}ms`);
  }

  #answered(token: string, { header, payload }: Content): void {
    const owner = this.#owner;
    if (token === AUDIT_TOKEN) return owner.audits.asked();
    const stored = Date.parse(getHeader(header, "Nats-Time-Stamp") ?? "");
    if (/^\d{1,15}$/.test(token) && stored > 0) {
      this.lastReceipt = receiptId(header);
      const status = this.#receipts.answered(getHeader(header, STATUS_HEADER));
      const other = noteReceipt(owner.queue.state, header, stored, this.#receipts.unanswered);
      const measured = status && this.#receipts.hubTime(status, stored);
      if (measured !== null) owner.hubTimeMeasured(measured);
      // The audit's record of the other store uses this run's clock, so that clock is corrected first.
      if (other !== null) owner.otherStoreSeen(other);
      if (status === null) return;
      owner.statusStored();
      owner.sizes.passed(status.size);
      // Somebody may have changed the stream since `frond fleet init` wrote this token.
      return owner.setHubTime(stored, this.#hasInfo ? null : Number(token));
    }
    const read = json.readStruct(textOf(payload), ANSWER);
    if (!read.ok) return;
    const { seq = 0, ts = "", config, error } = read.value;
    if (token === STORED && seq > 0) {
      owner.statusStored();
      this.#outlook.stored(this.#host.now());
    } else if (token === STORED && error !== undefined) this.#outlook.refused(error.err_code);
    if (!token.startsWith(this.#token)) return;
    if (token !== this.#token) {
      this.results.answered(token.slice(TOKEN_LENGTH), read.value, this.#host.now());
      return this.#host.port.requestFlush();
    }
    if (config === undefined || !(Date.parse(ts) > 0)) return;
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

  #arriving(): Delivery | null {
    const message = this.#host.port.arriving(this.link);
    return message?.subject === this.#deliverSubject ? readDelivery(message.reply) : null;
  }

  #listen(isOn: boolean): void {
    const { port } = this.#host;
    if (isOn === this.#isListening || !port.announceMarker(this.link, this.#deliverSubject, isOn))
      return;
    this.#isListening = isOn;
    if (!isOn) this.#sendAtOnce();
  }

  #answer({ acks }: Pick<Delivery, "acks">, body: string): void {
    this.#answeredAt = this.#host.now();
    if (acks.some((subject) => this.#send(subject, "", body))) this.#sendAtOnce();
  }

  /** The send window may be full, because the hub's PONGs wait behind the command that is arriving. */
  #sendAtOnce(): void {
    this.#host.port.sendInterest(this.link);
  }

  #send(subject: string, reply: string, body: string, header = ""): boolean {
    const isAllowed = this.#leaf.sendFilter?.allows(utf8ToLatin1(subject)) !== false;
    if (isAllowed && this.link.state === "active")
      this.#host.port.askPeer(this.link, subject, reply, body, header);
    return isAllowed;
  }

  #mayReceive(subject: Latin1): boolean {
    return this.#leaf.receiveFilter?.allows(subject) !== false;
  }
}
