/**
 * The messages that a sender's cursor has passed because the peer does not take them now. Some of
 * them are removed later: those that no subscriber will need, and those that `no_interest` limits.
 */
import type { Latin1, Millis } from "../../core/index.ts";
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import type { SpoolSettings } from "../types.ts";
import { Parked } from "./parked.ts";
import type { Peer, Verdict } from "./peer.ts";

const MAX_STEPS = 4096;

interface SkippingSender {
  /** The verdict on a message, or null if it is another lane's. */
  judgeAgain(record: SpoolRecord): Verdict | null;
  /** Removes a message that needs no sending, or that has waited for a subscriber too long. */
  drop(seq: number, isLost: boolean): void;
}

interface Range {
  from: number;
  to: number;
}

/** A range with `unneeded` messages, and the number of the answer after which they are removed. */
interface Unneeded extends Range {
  readonly answer: number;
}

export class Skipped {
  readonly #sender: SkippingSender;
  readonly #queue: SpoolQueue;
  readonly #peer: Peer;
  readonly #record = new SpoolRecord();
  readonly #parked = new Parked();
  readonly #unneeded: Unneeded[] = [];
  /** The first message that is blocked until the hub knows more, or until a limit is raised. */
  #firstBlocked = Infinity;

  constructor(sender: SkippingSender, queue: SpoolQueue, peer: Peer) {
    this.#sender = sender;
    this.#queue = queue;
    this.#peer = peer;
  }

  get isEmpty(): boolean {
    return this.#parked.isEmpty;
  }

  get needsPong(): boolean {
    return this.#unneeded.length > 0;
  }

  add(record: SpoolRecord, verdict: Verdict, { noInterest }: SpoolSettings, now: Millis): void {
    const { seq } = record;
    if (verdict === "served") return this.#sender.drop(seq, false);
    if (verdict === "unwanted" && noInterest === "drop") return this.#sender.drop(seq, true);
    this.#parked.add(record);
    if (verdict === "unneeded") this.#addUnneeded(seq);
    if (verdict === "unwanted" && typeof noInterest === "number")
      this.#parked.expireLater(seq, now, noInterest);
  }

  /** The hub may decide otherwise about this message. */
  awaitDecision(seq: number): void {
    this.#firstBlocked = Math.min(this.#firstBlocked, seq);
  }

  /** These return where a rescan must start, or Infinity. */
  takeDecided(): number {
    const first = this.#firstBlocked;
    this.#firstBlocked = Infinity;
    return first;
  }

  take(pattern: Latin1): number {
    return this.#parked.take(pattern);
  }

  clear(): void {
    this.#parked.clear();
    this.#firstBlocked = Infinity;
  }

  /** Removes the messages that are due. Returns when to call again. */
  run(now: Millis): Millis {
    const { expiries } = this.#parked;
    const unneeded = this.#unneeded;
    if (unneeded.length + expiries.length === 0) return Infinity;
    const { answered } = this.#peer;
    const hasMore =
      this.#remove(unneeded, ({ answer }) => answer <= answered, "unneeded") ||
      this.#remove(expiries, ({ deadline }) => deadline <= now, "unwanted");
    const deadline = expiries[0]?.deadline ?? Infinity;
    return hasMore ? now : deadline > now ? deadline : Infinity;
  }

  /** A subscription may be on its way, so the message waits for the peer's next answer. */
  #addUnneeded(seq: number): void {
    const answer = this.#peer.asked + 1;
    const last = this.#unneeded.at(-1);
    if (last?.answer === answer && seq > last.to) last.to = seq;
    else this.#unneeded.push({ from: seq, to: seq, answer });
  }

  /** Drops the messages of due ranges that still have this verdict. Returns true to go on at once. */
  #remove<R extends Range>(ranges: R[], isDue: (range: R) => boolean, verdict: Verdict): boolean {
    const record = this.#record;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      const range = ranges[0];
      if (range === undefined || !isDue(range)) return false;
      const found = this.#queue.poll(range.from, record);
      if (found === "later") return false;
      if (found === "end" || record.seq > range.to) {
        ranges.shift();
        continue;
      }
      range.from = record.seq + 1;
      if (this.#sender.judgeAgain(record) === verdict)
        this.#sender.drop(record.seq, verdict === "unwanted");
    }
    return true;
  }
}
