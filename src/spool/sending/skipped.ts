/**
 * The messages that a sender's cursor has passed because the peer does not take them now. Some of
 * them are removed later: those that no subscriber will need, and those that `no_interest` limits.
 */
import {
  hasWildcard,
  isSubset,
  type Latin1,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../core/index.ts";
import { SpoolRecord } from "../record.ts";
import type { Named } from "./holds.ts";
import type { LaneOutput, Verdict } from "../peer.ts";
import type { SenderOwner } from "./send-buffer.ts";

const MAX_STEPS = 4096;
const MAX_SUBJECTS = 10_000;
const MAX_SUBJECT_LENGTH = 256;
/** Messages that are skipped within this part of `no_interest` expire together. */
const EXPIRY_PARTS = 50;

/** Messages that are removed at a time, or after the peer's answer with that number. */
interface Range {
  from: number;
  to: number;
  readonly due: number;
}

export class Skipped {
  readonly #spool: SenderOwner;
  readonly #output: LaneOutput;
  /** The verdict on a message, or null if it is another lane's. */
  readonly #judge: (record: SpoolRecord) => Verdict | null;
  readonly #record = new SpoolRecord();
  /** The first skipped sequence of each subject, so that new interest rescans only what it must. */
  #first: LazyMap<Latin1, number> = NO_ENTRIES;
  /** The first skipped sequence whose subject did not fit into the map. */
  #firstUnlisted = Infinity;
  /** The first message that is blocked until the hub knows more, or until a limit is raised. */
  #firstBlocked = Infinity;
  readonly #unwanted: Range[] = [];
  readonly #unneeded: Range[] = [];

  constructor(
    spool: SenderOwner,
    output: LaneOutput,
    judge: (record: SpoolRecord) => Verdict | null,
  ) {
    this.#spool = spool;
    this.#output = output;
    this.#judge = judge;
  }

  get isEmpty(): boolean {
    return this.#first.size === 0 && this.#firstUnlisted === Infinity;
  }

  get needsPong(): boolean {
    return this.#unneeded.length > 0;
  }

  /** Whether a subscription to its subject would move the cursor back to this message. */
  has({ seq, subject }: Named): boolean {
    return seq >= Math.min(this.#first.get(subject) ?? Infinity, this.#firstUnlisted);
  }

  add({ seq, subject }: SpoolRecord, verdict: Verdict, now: Millis): void {
    const { noInterest: wait } = this.#spool.settings;
    if (verdict === "served") return this.#spool.drop(seq, verdict);
    if (verdict === "unwanted" && wait === "drop") return this.#spool.drop(seq, "noInterest");
    const known = this.#first.get(subject);
    const fits = this.#first.size < MAX_SUBJECTS && subject.length <= MAX_SUBJECT_LENGTH;
    if (known === undefined && !fits) this.#firstUnlisted = Math.min(this.#firstUnlisted, seq);
    else if (known === undefined || seq < known) this.#first = withEntry(this.#first, subject, seq);
    // A subscription may be on its way, so the message waits for the peer's next answer.
    if (verdict === "unneeded") extend(this.#unneeded, seq, this.#output.asked + 1, 0);
    if (verdict === "unwanted" && typeof wait === "number")
      extend(this.#unwanted, seq, now + wait, wait / EXPIRY_PARTS);
  }

  /** The hub may decide otherwise about this message. */
  awaitDecision(seq: number): void {
    this.#firstBlocked = Math.min(this.#firstBlocked, seq);
  }

  /** These forget some messages, and return where a rescan must start, or Infinity. */
  takeDecided(): number {
    const first = this.#firstBlocked;
    this.#firstBlocked = Infinity;
    return first;
  }

  take(pattern: Latin1): number {
    let first = this.#firstUnlisted;
    this.#firstUnlisted = Infinity;
    for (const subject of hasWildcard(pattern) ? this.#first.keys() : [pattern]) {
      const seq = this.#first.get(subject);
      if (seq === undefined || !isSubset(subject, pattern)) continue;
      first = Math.min(first, seq);
      this.#first.delete(subject);
    }
    return first;
  }

  clear(): void {
    if (this.#first.size > 0) this.#first.clear();
    this.#firstUnlisted = this.#firstBlocked = Infinity;
    this.#unwanted.length = 0;
  }

  /** Removes the messages that are due. Returns when to call again. */
  run(now: Millis): Millis {
    const hasMore =
      this.#remove(this.#unneeded, this.#output.answered, "unneeded") ||
      this.#remove(this.#unwanted, now, "unwanted");
    const deadline = this.#unwanted[0]?.due ?? Infinity;
    return hasMore ? now : deadline > now ? deadline : Infinity;
  }

  /** Drops the messages of due ranges that still have this verdict. Returns true to go on at once. */
  #remove(ranges: Range[], reached: number, verdict: "unneeded" | "unwanted"): boolean {
    const record = this.#record;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      const range = ranges[0];
      if (range === undefined || range.due > reached) return false;
      const found = this.#spool.queue.poll(range.from, record);
      if (found === "later") return false;
      if (found === "end" || record.seq > range.to) ranges.shift();
      else {
        range.from = record.seq + 1;
        if (this.#judge(record) === verdict)
          this.#spool.drop(record.seq, verdict === "unwanted" ? "noInterest" : verdict);
      }
    }
    return true;
  }
}

/** Adds a message to the last range if that is due late enough. A new range gets `slack`. */
function extend(ranges: Range[], seq: number, due: number, slack: number): void {
  const last = ranges.at(-1);
  if (last !== undefined && seq > last.to && last.due >= due) last.to = seq;
  else ranges.push({ from: seq, to: seq, due: due + slack });
}
