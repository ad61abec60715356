/** Sequences ordered by a deadline, for per-message TTLs and schedules. */
import type { Task } from "../../core/index.ts";
import { StepMeter } from "../store/index.ts";

/** Two numbers, with the spare capacity of their arrays. */
const BYTES_PER_ENTRY = 24;

export class DeadlineHeap {
  #deadlines: number[] = [];
  #seqs: number[] = [];

  get size(): number {
    return this.#seqs.length;
  }

  get bytes(): number {
    return this.size * BYTES_PER_ENTRY;
  }

  /** The earliest deadline; `Infinity` if the heap is empty. */
  get next(): number {
    return this.#deadlines[0] ?? Infinity;
  }

  push(deadline: number, seq: number): void {
    let at = this.size;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#precedes(parent, deadline, seq)) break;
      this.#move(parent, at);
      at = parent;
    }
    this.#deadlines[at] = deadline;
    this.#seqs[at] = seq;
  }

  /** Removes and returns the sequence with the earliest deadline; 0 if the heap is empty. */
  pop(): number {
    const first = this.#seqs[0] ?? 0;
    const deadline = this.#deadlines.pop() ?? 0;
    const seq = this.#seqs.pop() ?? 0;
    if (this.size === 0) return first;
    let at = 0;
    for (let child = 1; child < this.size; child = 2 * at + 1) {
      const right = child + 1;
      if (this.#precedes(right, this.#deadlines[child] ?? 0, this.#seqs[child] ?? 0)) child = right;
      if (!this.#precedes(child, deadline, seq)) break;
      this.#move(child, at);
      at = child;
    }
    this.#deadlines[at] = deadline;
    this.#seqs[at] = seq;
    return first;
  }

  /** Drops the entries whose sequence fails the test. The others return to the heap step by step. */
  *retain(test: (seq: number) => boolean): Task {
    const [deadlines, seqs] = [this.#deadlines, this.#seqs];
    this.#deadlines = [];
    this.#seqs = [];
    const meter = new StepMeter();
    for (const [at, seq] of seqs.entries()) {
      if (test(seq)) this.push(deadlines[at] ?? 0, seq);
      if (meter.isSpent()) yield;
    }
  }

  /** Equal deadlines are ordered by sequence. */
  #precedes(at: number, deadline: number, seq: number): boolean {
    const own = this.#deadlines[at] ?? Infinity;
    return own < deadline || (own === deadline && (this.#seqs[at] ?? 0) < seq);
  }

  #move(from: number, to: number): void {
    this.#deadlines[to] = this.#deadlines[from] ?? 0;
    this.#seqs[to] = this.#seqs[from] ?? 0;
  }
}
