/**
 * HOT PATH. Sends a spool's messages over one connection, and removes them when the peer has
 * confirmed them. A new connection gets a new sender, which starts at the oldest message.
 *
 * A cursor moves through the queue and skips the messages that the peer does not want. When the
 * peer asks for one of those, sending stops until nothing is in flight, and the cursor moves back.
 * So each subject keeps its order, and no message is in flight twice.
 */
import type { Latin1, Millis } from "../core/index.ts";
import { Parked } from "./parked.ts";
import type { SpoolQueue } from "./queue.ts";
import { SpoolRecord } from "./record.ts";
import type { DiscardReason, SpoolSettings } from "./types.ts";

/** One call looks at this many messages at most, so that other work gets its turn. */
const MAX_STEPS = 4096;
/** A paced replay sends the messages of this time at once. */
const BURST_TIME: Millis = 50;
/** A link may keep a reference to a larger record, so it must not come from the write buffer. */
const MAX_DIRECT_BYTES = 16 * 1024;
const READ_RETRY_DELAY: Millis = 1000;

/**
 * - `wanted`: the peer has a subscriber.
 * - `unwanted`: it has none.
 * - `served`: it has only queue groups that got the message elsewhere.
 * - `unneeded`: it has no subscriber, and a later one must not get the message.
 * - `blocked`: it would refuse the message, which is kept whatever `no_interest` says.
 */
export type Verdict = "wanted" | "unwanted" | "served" | "unneeded" | "blocked";

/** The other end of one connection. Positions count the bytes of its output. */
export interface Peer {
  /** The position after the last message that was sent. */
  readonly position: number;
  /** The peer has processed everything up to this position. -1 until its first answer. */
  readonly confirmed: number;
  /** The numbers of answers that were asked for and that have come. */
  readonly asked: number;
  readonly answered: number;
  /** Whether a message can be sent at this moment. `room` is 0 if not. */
  readonly isReady: boolean;
  /** The messages per second of a backlog if `rate` is not set, or 0 for no limit. */
  readonly safeRate: number;
  /** The bytes that may be sent now without delaying other traffic. */
  room(): number;
  judge(record: SpoolRecord): Verdict;
  /** Sends the record that was judged last. */
  send(record: SpoolRecord): void;
  /** Makes sure that an answer is on its way. */
  askToConfirm(): void;
}

export interface SenderOwner {
  readonly queue: SpoolQueue;
  readonly settings: SpoolSettings;
  sending(seq: number): void;
  delivered(): void;
  discarded(reason: DiscardReason, count: number): void;
}

/** Sent messages that one answer confirms. No skipped message lies in `[from, to]`. */
interface Flight {
  readonly from: number;
  to: number;
  count: number;
  position: number;
  /** Messages that a limit removed meanwhile. They count as discarded only if the link is lost. */
  evicted: Partial<Record<DiscardReason, number>> | null;
}

/** A range with `unneeded` messages, and the number of the answer after which they are removed. */
interface Unneeded {
  from: number;
  to: number;
  readonly answer: number;
}

export class Sender {
  inFlight = 0;
  readonly #owner: SenderOwner;
  readonly #peer: Peer;
  readonly #record = new SpoolRecord();
  readonly #parked = new Parked();
  readonly #flights: Flight[] = [];
  readonly #unneeded: Unneeded[] = [];
  /** The flight that the next message joins. Each `run` and each skipped message ends it. */
  #openFlight: Flight | null = null;
  /** The position up to which `sendNewest` may send, or -1 if it has not asked since `run`. */
  #directEnd = -1;
  #cursor = 0;
  #rewindTo = Infinity;
  /** `rate` applies to the messages up to this sequence. */
  #replayEnd: number;
  #tokens = 1;
  #tokensAt: Millis;

  constructor(owner: SenderOwner, peer: Peer, now: Millis) {
    this.#owner = owner;
    this.#peer = peer;
    this.#replayEnd = owner.queue.log.lastSeq;
    this.#tokensAt = now;
  }

  /** The highest sequence in flight, or 0. */
  get lastInFlight(): number {
    return this.#flights.at(-1)?.to ?? 0;
  }

  /** The peer subscribed to `pattern`, or the rules for its subjects changed. */
  reconsider(pattern: Latin1): void {
    this.#rewindTo = Math.min(this.#rewindTo, this.#parked.take(pattern));
  }

  /** `no_interest` changed, so the skipped messages start to wait anew. */
  restartWaiting(): void {
    this.#parked.expiries.length = 0;
    this.reconsider(">" as Latin1);
  }

  /** Does what is possible now. Returns when to call again, unless the peer answers before. */
  run(now: Millis): Millis {
    const peer = this.#peer;
    this.#directEnd = -1;
    this.#openFlight = null;
    // The peer's first answer follows its subscriptions. Until then, its interest is incomplete.
    if (peer.confirmed < 0) {
      peer.askToConfirm();
      return Infinity;
    }
    this.#removeConfirmed();
    if (this.#owner.queue.count === 0) this.#parked.clear();
    if (this.#rewindTo < Infinity && this.#flights.length === 0) {
      this.#cursor = Math.min(this.#cursor, this.#rewindTo);
      this.#rewindTo = Infinity;
      this.#replayEnd = this.#owner.queue.log.lastSeq;
    }
    const nextSend = this.#rewindTo < Infinity ? Infinity : this.#send(now);
    this.#openFlight = null;
    const nextRemoval = this.#removeUnneeded(now);
    if (this.#flights.length + this.#unneeded.length > 0) peer.askToConfirm();
    return Math.min(nextSend, nextRemoval, this.#expire(now));
  }

  /**
   * Sends the message that was just appended, unless it has to wait. On a healthy link this saves
   * reading each message back from the log. `run` handles all other cases.
   */
  sendNewest(): void {
    const peer = this.#peer;
    const record = this.#owner.queue.newest;
    const isNext = record.seq === this.#cursor && this.#rewindTo === Infinity;
    if (!isNext || !this.#parked.isEmpty || record.end - record.start > MAX_DIRECT_BYTES) return;
    if (!peer.isReady) return;
    if (this.#directEnd < 0) this.#directEnd = peer.position + peer.room();
    if (peer.position >= this.#directEnd) return;
    record.parse();
    if (peer.judge(record) !== "wanted") return;
    this.#transmit(record);
    this.#cursor++;
  }

  /** A limit removes a message. Returns true if it is in flight, and so may still arrive. */
  evicting(seq: number, reason: DiscardReason): boolean {
    for (const flight of this.#flights) {
      if (seq < flight.from) return false;
      if (seq > flight.to) continue;
      flight.evicted ??= {};
      flight.evicted[reason] = (flight.evicted[reason] ?? 0) + 1;
      flight.count--;
      this.inFlight--;
      return true;
    }
    return false;
  }

  /** The connection is lost. */
  end(): void {
    this.#removeConfirmed();
    for (const { evicted } of this.#flights) {
      for (const [reason, count] of Object.entries(evicted ?? {})) {
        this.#owner.discarded(reason as DiscardReason, count);
      }
    }
  }

  #removeConfirmed(): void {
    const flights = this.#flights;
    const { confirmed } = this.#peer;
    let done = 0;
    for (const flight of flights) {
      if (flight.position > confirmed) break;
      this.#owner.queue.removeRange(flight.from, flight.to);
      this.inFlight -= flight.count;
      done++;
    }
    if (done === 0) return;
    flights.splice(0, done);
    this.#owner.delivered();
  }

  #send(now: Millis): Millis {
    const { queue, settings } = this.#owner;
    if (this.#cursor > queue.log.lastSeq) return Infinity;
    const peer = this.#peer;
    const record = this.#record;
    const end = peer.position + peer.room();
    const rate = settings.rate || peer.safeRate;
    for (let steps = 0; peer.position < end; steps++) {
      if (steps === MAX_STEPS) return now;
      if (!peer.isReady) break;
      if (!queue.next(this.#cursor, record)) {
        if (queue.log.index.next(this.#cursor) !== 0) return now + READ_RETRY_DELAY;
        this.#cursor = queue.log.lastSeq + 1;
        break;
      }
      const { seq } = record;
      const verdict = peer.judge(record);
      if (verdict !== "wanted") {
        this.#skip(verdict, now);
        this.#openFlight = null;
      } else {
        const wait = rate > 0 && seq <= this.#replayEnd ? this.#takeToken(rate, now) : 0;
        if (wait > 0) return now + wait;
        this.#transmit(record);
      }
      this.#cursor = seq + 1;
    }
    return Infinity;
  }

  #transmit(record: SpoolRecord): void {
    const { seq } = record;
    this.#peer.send(record);
    const flight = (this.#openFlight ??= this.#newFlight(seq));
    flight.to = seq;
    flight.count++;
    flight.position = this.#peer.position;
    this.inFlight++;
    this.#owner.sending(seq);
  }

  #newFlight(from: number): Flight {
    const flight = { from, to: from, count: 0, position: 0, evicted: null };
    this.#flights.push(flight);
    return flight;
  }

  #skip(verdict: Verdict, now: Millis): void {
    const record = this.#record;
    const { queue, settings } = this.#owner;
    const { noInterest } = settings;
    if (verdict === "served") {
      queue.remove(record.seq);
      this.#owner.delivered();
    } else if (verdict === "unwanted" && noInterest === "drop") {
      queue.remove(record.seq);
      this.#owner.discarded("noInterest", 1);
    } else {
      this.#parked.add(record);
      if (verdict === "unneeded") this.#addUnneeded(record.seq);
      if (verdict === "unwanted" && typeof noInterest === "number") {
        this.#parked.expireLater(record.seq, now, noInterest);
      }
    }
  }

  /** A subscription may be on its way, so the message waits for the peer's next answer. */
  #addUnneeded(seq: number): void {
    const answer = this.#peer.asked + 1;
    const last = this.#unneeded.at(-1);
    if (last?.answer === answer && seq > last.to) last.to = seq;
    else this.#unneeded.push({ from: seq, to: seq, answer });
  }

  /** Removes the messages that are still unneeded after their answer. Returns when to go on. */
  #removeUnneeded(now: Millis): Millis {
    const { queue } = this.#owner;
    const record = this.#record;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      const range = this.#unneeded[0];
      if (range === undefined || range.answer > this.#peer.answered) return Infinity;
      if (!queue.next(range.from, record) || record.seq > range.to) {
        this.#unneeded.shift();
        continue;
      }
      range.from = record.seq + 1;
      if (this.#peer.judge(record) !== "unneeded") continue;
      queue.remove(record.seq);
      this.#owner.delivered();
    }
    return now;
  }

  /** Returns 0 if a message may go now, or else how long to wait. */
  #takeToken(rate: number, now: Millis): Millis {
    const perMilli = rate / 1000;
    const earned = (now - this.#tokensAt) * perMilli;
    this.#tokens = Math.min(this.#tokens + earned, 1 + perMilli * BURST_TIME);
    this.#tokensAt = now;
    if (this.#tokens < 1) return Math.max(1, (1 - this.#tokens) / perMilli);
    this.#tokens--;
    return 0;
  }

  /** Discards the messages that have waited for interest too long. Returns the next deadline. */
  #expire(now: Millis): Millis {
    const { queue } = this.#owner;
    const { expiries } = this.#parked;
    const record = this.#record;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      const expiry = expiries[0];
      if (expiry === undefined || expiry.deadline > now) return expiry?.deadline ?? Infinity;
      if (!queue.next(expiry.from, record) || record.seq > expiry.to) {
        expiries.shift();
        continue;
      }
      expiry.from = record.seq + 1;
      if (this.#peer.judge(record) !== "unwanted") continue;
      queue.remove(record.seq);
      if (!this.evicting(record.seq, "noInterest")) this.#owner.discarded("noInterest", 1);
    }
    return now;
  }
}
