/**
 * HOT PATH. Sends one lane of a spool over one connection: the urgent messages, or the others. It
 * removes a message when the peer has confirmed it. A new connection gets new senders, which start
 * at the oldest message.
 *
 * A cursor moves through the queue and skips the messages that the peer does not want or has
 * refused. When one of those can go, sending stops until nothing is in flight, and the cursor moves
 * back. So each subject keeps its order, and no message is in flight twice.
 */
import { goQuote, type Latin1, type Millis } from "../../core/index.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { SubjectIndex } from "../subject-index.ts";
import type { Removal, SpoolSettings } from "../types.ts";
import { type FlightOwner, Flights } from "./flights.ts";
import { type Hold, Holds } from "./holds.ts";
import { Parked } from "./parked.ts";
import { BY_ACK, type Confirmation, type Peer, type Refusal, type Verdict } from "./peer.ts";

/** One call looks at this many messages at most, so that other work gets its turn. */
const MAX_STEPS = 4096;
/** A paced replay sends the messages of this time at once. */
const BURST_TIME: Millis = 50;
/** A link may keep a reference to a larger record, so it must not come from the write buffer. */
const MAX_DIRECT_BYTES = 16 * 1024;
/**
 * The weight that may await acknowledgements grows with each answer. The maximum is below the
 * smallest default ingest queue of a nats-server stream, which is 10,000 messages.
 */
const FIRST_WINDOW = 1024;
const WINDOW_AFTER_REFUSAL = 32;
const MAX_WINDOW = 8192;
const FIRST_ACK_WAIT: Millis = 3000;
const MAX_ACK_WAIT: Millis = 60_000;
/** Each retry of a subject takes one more of its oldest messages, up to this number. */
const MAX_RETRIED = 8;

export interface SenderOwner {
  readonly queue: SpoolQueue;
  readonly index: SubjectIndex;
  readonly settings: SpoolSettings;
  delivered(): void;
  /** Counts a message that left the spool without a confirmation. */
  countRemoval(removal: Removal): void;
  /** Counts a refusal. `key` identifies its cause. */
  refused(key: string, report: string): void;
}

/** What the senders of one lane pass on from connection to connection. */
export class Lane {
  readonly isUrgent: boolean;
  resent = 0;
  /** The number of messages that lost links left unconfirmed, and the highest sequence of them. */
  unconfirmed = 0;
  lastUnconfirmed = 0;

  constructor(isUrgent: boolean) {
    this.isUrgent = isUrgent;
  }
}

/** A range with `unneeded` messages, and the number of the answer after which they are removed. */
interface Unneeded {
  from: number;
  to: number;
  readonly answer: number;
}

export class Sender implements FlightOwner {
  ackWait = FIRST_ACK_WAIT;
  readonly #owner: SenderOwner;
  readonly #lane: Lane;
  readonly #peer: Peer;
  readonly #record = new SpoolRecord();
  readonly #parked = new Parked();
  readonly #holds = new Holds();
  readonly #flights = new Flights(this);
  /** Retries lie behind the cursor, so they have their own table. */
  readonly #retries = new Flights(this);
  readonly #retried = new Map<number, Hold>();
  readonly #unneeded: Unneeded[] = [];
  /** The position up to which `sendNewest` may send, or -1 if it has not asked since `run`. */
  #directEnd = -1;
  #cursor = 0;
  #rewindTo = Infinity;
  /** The acknowledgement window is this plus `flights.answered`. */
  #windowBase = FIRST_WINDOW;
  #hasTimedOut = false;
  /** A message that was blocked, and why. */
  #blocked = { seq: 0, obstacle: "", report: "" };
  /** `rate` applies to the messages up to this sequence. */
  #replayEnd: number;
  #tokens = 1;
  #tokensAt: Millis;
  #now: Millis;

  constructor(owner: SenderOwner, lane: Lane, peer: Peer, now: Millis) {
    this.#owner = owner;
    this.#lane = lane;
    this.#peer = peer;
    this.#replayEnd = owner.queue.log.lastSeq;
    this.#now = this.#tokensAt = now;
  }

  get inFlight(): number {
    return this.#flights.count + this.#retries.count;
  }

  /** The messages below this sequence were sent or skipped. */
  get cursor(): number {
    return Math.min(this.#cursor, this.#rewindTo);
  }

  get isIdle(): boolean {
    return this.#flights.isEmpty && this.#retries.isEmpty;
  }

  /** Why a stored message is not accepted, or "". */
  get refusal(): string {
    const { seq, report } = this.#blocked;
    return this.#holds.report || (this.#owner.queue.has(seq) ? report : "");
  }

  /** The peer subscribed to `pattern`. */
  reconsider(pattern: Latin1, now: Millis): void {
    this.#rewind(this.#parked.take(pattern));
    this.#holds.retrySoon(now);
  }

  /** The rules have changed, so all skipped messages are judged again. */
  reconsiderAll(): void {
    this.#rewind(Math.min(this.#parked.take(">" as Latin1), this.#holds.releaseAll()));
  }

  /** Starts again at the oldest message. The waits of `no_interest` start anew. */
  restart(): void {
    this.#parked.clear();
    this.#holds.releaseAll();
    this.#rewind(0);
  }

  /** Removes what the peer has confirmed. Returns when an acknowledgement is overdue. */
  settle(now: Millis): Millis {
    this.#now = now;
    if (this.isIdle) return Infinity;
    const { confirmed } = this.#peer;
    return Math.min(this.#flights.settle(confirmed, now), this.#retries.settle(confirmed, now));
  }

  /** Sends what is possible now. Returns when to call again, unless the peer answers before. */
  run(now: Millis): Millis {
    this.#directEnd = -1;
    // The peer's first answer follows its subscriptions. Until then, its interest is incomplete.
    if (this.#peer.confirmed < 0) return Infinity;
    if (this.#owner.queue.count === 0) {
      this.#parked.clear();
      if (!this.#holds.isEmpty) this.#holds.releaseAll();
    }
    const nextRetry = this.#holds.isEmpty ? Infinity : this.#retry(now);
    if (this.#rewindTo < Infinity && this.isIdle) {
      this.#cursor = this.#rewindTo;
      this.#rewindTo = Infinity;
      this.#replayEnd = this.#owner.queue.log.lastSeq;
    }
    const nextSend = this.#rewindTo < Infinity ? Infinity : this.#send(now);
    return Math.min(nextRetry, nextSend, this.#removeUnneeded(now), this.#expire(now));
  }

  /** Asks for a PONG if anything depends on one. */
  askToConfirm(): void {
    const { confirmed } = this.#peer;
    const last = Math.max(this.#flights.lastPosition, this.#retries.lastPosition);
    if (confirmed >= 0 && last <= confirmed && this.#unneeded.length === 0) return;
    this.#peer.askToConfirm(confirmed < 0 || this.#isWindowFull || this.#rewindTo < Infinity);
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
    if (!peer.isReady || this.#isWindowFull) return;
    if (this.#directEnd < 0) this.#directEnd = peer.position + peer.room();
    if (peer.position >= this.#directEnd) return;
    record.parse();
    if (this.#isOurs(record)) {
      if (this.#holds.of(record) !== undefined || peer.judge(record) !== "wanted") return;
      this.#transmit(record, this.#flights);
    }
    this.#cursor++;
  }

  /** A stream has answered. Returns false if the message is not this lane's. */
  answer(seq: number, refusal: Refusal | null, now: Millis): boolean {
    this.#now = now;
    if (this.#flights.answer(seq, refusal) || this.#retries.answer(seq, refusal)) return true;
    if (refusal !== null || this.#holds.isEmpty) return false;
    const record = this.#record;
    if (!this.#owner.queue.read(seq, record) || this.#holds.of(record) === undefined) return false;
    // The acknowledgement came after its timeout, which is therefore too short for this stream.
    if (this.#hasTimedOut) this.ackWait = Math.min(2 * this.ackWait, MAX_ACK_WAIT);
    this.#hasTimedOut = false;
    this.delivered(seq, seq);
    return true;
  }

  /** The spool has removed a message. Returns true if it is in flight, and so may still arrive. */
  removed(seq: number, removal: Removal): boolean {
    return this.#flights.removed(seq, removal) || this.#retries.removed(seq, removal);
  }

  /** The connection is lost. */
  end(): void {
    const lane = this.#lane;
    for (const flights of [this.#flights, this.#retries]) {
      flights.end(this.#peer.confirmed);
      lane.unconfirmed += flights.count;
      lane.lastUnconfirmed = Math.max(lane.lastUnconfirmed, flights.lastSeq);
    }
  }

  decide(seq: number): Confirmation {
    const ofAny = this.#peer.decide(null);
    if (ofAny !== BY_ACK || !this.#owner.queue.read(seq, this.#record)) return ofAny;
    return this.#peer.decide(this.#record);
  }

  delivered(from: number, to: number): void {
    this.#owner.queue.removeRange(from, to);
    this.#owner.delivered();
    if (this.#retried.size === 0) return;
    for (const [seq, hold] of this.#retried) {
      if (seq < from || seq > to) continue;
      this.#retried.delete(seq);
      this.#rewind(this.#holds.accepted(hold, seq, this.#now));
      this.#windowBase = WINDOW_AFTER_REFUSAL - this.#flights.answered;
    }
  }

  failed(seq: number, refusal: Refusal | null): void {
    const record = this.#record;
    this.#retried.delete(seq);
    if (refusal === null || !this.#owner.queue.read(seq, record)) return this.#rewind(seq);
    const report = reportOf(record, refusal.text);
    this.#holds.add(record, refusal, report, this.#now);
    this.#owner.refused(refusal.key, report);
  }

  lost(removal: Removal): void {
    this.#owner.countRemoval(removal);
  }

  timedOut(): void {
    this.#hasTimedOut = true;
    this.#peer.missedAck(this.#holds.silentSubjects(this.#now));
  }

  get #isWindowFull(): boolean {
    const { unanswered, answered, isFull } = this.#flights;
    return isFull || unanswered >= Math.min(this.#windowBase + answered, MAX_WINDOW);
  }

  #rewind(seq: number): void {
    if (seq < this.#cursor) this.#rewindTo = Math.min(this.#rewindTo, seq);
  }

  #isOurs(record: SpoolRecord): boolean {
    return this.#owner.index.urgent.match(record) === this.#lane.isUrgent;
  }

  /** The first sequence at or after `from` that may belong to this lane. */
  #candidate(from: number): number {
    return this.#lane.isUrgent ? this.#owner.index.nextUrgent(from) : from;
  }

  #send(now: Millis): Millis {
    const { queue, settings } = this.#owner;
    this.#cursor = this.#candidate(this.#cursor);
    if (this.#cursor > queue.log.lastSeq) return Infinity;
    const peer = this.#peer;
    const record = this.#record;
    const end = peer.position + peer.room();
    const rate = settings.rate || peer.safeRate;
    for (let steps = 0; peer.position < end; steps++) {
      if (steps === MAX_STEPS) return now;
      if (!peer.isReady || this.#isWindowFull) break;
      const found = queue.poll(this.#cursor, record);
      if (found === "end") this.#cursor = queue.log.lastSeq + 1;
      if (found !== "read") break;
      const { seq } = record;
      const hold = this.#holds.of(record);
      if (hold !== undefined) hold.first = Math.min(hold.first, seq);
      else if (this.#isOurs(record)) {
        const verdict = peer.judge(record);
        if (verdict === "wait") break;
        if (verdict === "wanted") {
          const wait = rate > 0 && seq <= this.#replayEnd ? this.#takeToken(rate, now) : 0;
          if (wait > 0) return now + wait;
          this.#transmit(record, this.#flights);
        } else this.#skip(verdict, now);
      }
      this.#cursor = this.#candidate(seq + 1);
    }
    return Infinity;
  }

  #transmit(record: SpoolRecord, flights: Flights): void {
    const { seq } = record;
    const confirmation = this.#peer.send(record);
    flights.add(seq, this.#peer.position, confirmation, record.size);
    const lane = this.#lane;
    if (lane.unconfirmed === 0) return;
    if (seq > lane.lastUnconfirmed) lane.unconfirmed = 0;
    else {
      lane.unconfirmed--;
      lane.resent++;
    }
  }

  /** Sends the oldest messages of the holds that are due. Returns when the next ones are. */
  #retry(now: Millis): Millis {
    const holds = this.#holds;
    if (!this.#retries.isEmpty || this.#rewindTo < Infinity || !this.#peer.isReady) return Infinity;
    if (holds.retryAt > now) return holds.retryAt;
    const record = this.#record;
    this.#retried.clear();
    const due = holds.takeDue(now).flatMap((hold) => this.#oldestOf(hold, now));
    for (const seq of due.toSorted((a, b) => a - b)) {
      const hold = this.#owner.queue.read(seq, record) ? holds.of(record) : undefined;
      if (hold === undefined) continue;
      if (this.#peer.judge(record) !== "wanted") this.#rewind(holds.release(hold));
      else {
        hold.cause.bytes += record.size;
        this.#retried.set(seq, hold);
        this.#transmit(record, this.#retries);
      }
    }
    return holds.retryAt;
  }

  /** Chooses the messages for a retry, and ends a hold that has none left. */
  #oldestOf(hold: Hold, now: Millis): number[] {
    const { queue } = this.#owner;
    const record = this.#record;
    const count = Math.min(hold.tried.length + 1, MAX_RETRIED);
    const end = typeof hold.key === "number" ? hold.key + 1 : this.#cursor;
    const found: number[] = (hold.tried = []);
    for (let steps = 0, from = hold.first; found.length < count; steps++) {
      if (!queue.next(this.#candidate(from), record) || record.seq >= end) {
        if (found.length > 0) break;
        const first = this.#holds.release(hold);
        this.#rewind(queue.log.index.next(first) || Infinity);
        break;
      }
      from = record.seq + 1;
      if (this.#holds.of(record) === hold) {
        if (this.#flights.has(record.seq)) break;
        found.push(record.seq);
      } else if (found.length === 0) hold.first = from;
      if (steps < MAX_STEPS) continue;
      if (found.length === 0) hold.cause.retryAt = now;
      break;
    }
    return found;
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
      this.lost("noInterest");
    } else {
      this.#parked.add(record);
      if (verdict === "blocked") this.#noteBlocked(record);
      if (verdict === "unneeded") this.#addUnneeded(record.seq);
      if (verdict === "unwanted" && typeof noInterest === "number") {
        this.#parked.expireLater(record.seq, now, noInterest);
      }
    }
  }

  #noteBlocked(record: SpoolRecord): void {
    const { obstacle } = this.#peer;
    if (obstacle === "") return;
    if (obstacle === this.#blocked.obstacle && this.#owner.queue.has(this.#blocked.seq)) return;
    this.#blocked = { seq: record.seq, obstacle, report: reportOf(record, obstacle) };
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
      const found = queue.poll(range.from, record);
      if (found === "later") return Infinity;
      if (found === "end" || record.seq > range.to) {
        this.#unneeded.shift();
        continue;
      }
      range.from = record.seq + 1;
      if (!this.#isOurs(record) || this.#peer.judge(record) !== "unneeded") continue;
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
      const found = queue.poll(expiry.from, record);
      if (found === "later") return Infinity;
      if (found === "end" || record.seq > expiry.to) {
        expiries.shift();
        continue;
      }
      expiry.from = record.seq + 1;
      if (!this.#isOurs(record) || this.#peer.judge(record) !== "unwanted") continue;
      queue.remove(record.seq);
      if (!this.removed(record.seq, "noInterest")) this.lost("noInterest");
    }
    return now;
  }
}

function reportOf({ subject }: SpoolRecord, cause: string): string {
  return `a message on ${goQuote(subject.slice(0, 256) as Latin1)}: ${cause}`;
}
