/** HOT PATH. The messages that were sent and await their confirmation, in order of sequence. */
import type { Millis } from "../../core/index.ts";
import { REMOVALS, type Removal } from "../types.ts";
import { BY_ACK, BY_PONG, type Confirmation, NO_ANSWER, type Refusal, UNDECIDED } from "./peer.ts";

/** The columns of a row. `REMOVAL` is an index of `REMOVALS`, or -1 while the message is stored. */
const [SEQ, POSITION, STATE, WEIGHT, REMOVAL] = [0, 1, 2, 3, 4];
const COLUMNS = 5;
/** The states after those of `Confirmation`. */
const ACKNOWLEDGED = 3;
const FAILED = 4;
const MIN_ROWS = 64;
const MAX_ROWS = 131_072;

export interface FlightOwner {
  /** How long an acknowledgement may take after the PONG that followed its message. */
  readonly ackWait: Millis;
  decide(seq: number): Confirmation;
  delivered(from: number, to: number): void;
  /** The message must be sent again: later if it was refused, or else at once. */
  failed(seq: number, refusal: Refusal | null): void;
  /** A message that was removed in flight has not been confirmed. */
  lost(removal: Removal): void;
  timedOut(): void;
}

export class Flights {
  /** The messages in flight that are still stored. */
  count = 0;
  /** The weight of the messages that await an acknowledgement, and of those that no longer do. */
  unanswered = 0;
  answered = 0;
  readonly #owner: FlightOwner;
  #table = new Float64Array(MIN_ROWS * COLUMNS);
  /** The rows in use are `table[head, tail)`. */
  #head = 0;
  #tail = 0;
  /** The row after the one that was found last. Acknowledgements mostly arrive in order. */
  #hint = 0;
  /** At the deadline, the messages up to `#duePosition` fail if they have no answer. */
  #deadline: Millis = Infinity;
  #duePosition = 0;

  constructor(owner: FlightOwner) {
    this.#owner = owner;
  }

  get isEmpty(): boolean {
    return this.#head === this.#tail;
  }

  get isFull(): boolean {
    return this.#tail - this.#head >= MAX_ROWS * COLUMNS;
  }

  get lastSeq(): number {
    return this.isEmpty ? 0 : this.#get(this.#tail - COLUMNS, SEQ);
  }

  get lastPosition(): number {
    return this.isEmpty ? -1 : this.#get(this.#tail - COLUMNS, POSITION);
  }

  /** A message weighs 1, plus 1 for each KiB. */
  add(seq: number, position: number, confirmation: Confirmation, size: number): void {
    if (this.#tail === this.#table.length) this.#makeRoom();
    const table = this.#table;
    const row = this.#tail;
    const weight = confirmation === BY_ACK ? 1 + (size >> 10) : 0;
    table[row + SEQ] = seq;
    table[row + POSITION] = position;
    table[row + STATE] = confirmation;
    table[row + WEIGHT] = weight;
    table[row + REMOVAL] = -1;
    this.#tail += COLUMNS;
    this.unanswered += weight;
    this.count++;
  }

  has(seq: number): boolean {
    return this.#find(seq) >= 0;
  }

  /** Records a stream's answer. False if the message is not in flight. */
  answer(seq: number, refusal: Refusal | null): boolean {
    const row = this.#find(seq);
    if (row < 0) return false;
    if (this.#get(row, STATE) === ACKNOWLEDGED) return true;
    if (refusal === null) this.#close(row, ACKNOWLEDGED);
    else this.#fail(row, refusal);
    return true;
  }

  /** The spool has removed a message. Returns true if it is in flight, and so may still arrive. */
  removed(seq: number, removal: Removal): boolean {
    const row = this.#find(seq);
    if (row < 0) return false;
    this.#table[row + REMOVAL] = REMOVALS.indexOf(removal);
    this.count--;
    return true;
  }

  /** Completes the oldest messages. `confirmed` is the last PONG's position. Returns a deadline. */
  settle(confirmed: number, now: Millis): Millis {
    const start = this.#head;
    const overdue = now >= this.#deadline && this.#get(start, STATE) === BY_ACK;
    if (overdue) this.#timeOut();
    let [from, to] = [0, -1];
    for (; this.#head < this.#tail; this.#head += COLUMNS) {
      const row = this.#head;
      if (this.#get(row, STATE) === UNDECIDED) this.#decide(row);
      const state = this.#get(row, STATE);
      if (state === FAILED) continue;
      const isPonged = state === BY_PONG && this.#get(row, POSITION) <= confirmed;
      if (state !== ACKNOWLEDGED && !isPonged) break;
      if (this.#get(row, REMOVAL) < 0) this.count--;
      const seq = this.#get(row, SEQ);
      if (seq !== to + 1) {
        if (to > 0) this.#owner.delivered(from, to);
        from = seq;
      }
      to = seq;
    }
    if (to > 0) this.#owner.delivered(from, to);
    // The timeout measures a lack of progress, so that a slow stream gets no repeats.
    if (this.#head !== start) this.#deadline = Infinity;
    if (this.isEmpty) this.#head = this.#tail = this.#hint = 0;
    else if (this.#deadline === Infinity && this.#isAckDue(this.#head, confirmed)) {
      this.#deadline = now + this.#owner.ackWait;
      this.#duePosition = confirmed;
    }
    return this.#deadline;
  }

  /** The connection is lost. `count` is then the number of messages to send again. */
  end(confirmed: number): void {
    for (let row = this.#head; row < this.#tail; row += COLUMNS) {
      const [seq, state] = [this.#get(row, SEQ), this.#get(row, STATE)];
      const removal = REMOVALS[this.#get(row, REMOVAL)];
      if (state === ACKNOWLEDGED || (state === BY_PONG && this.#get(row, POSITION) <= confirmed)) {
        if (removal === undefined) this.count--;
        this.#owner.delivered(seq, seq);
      } else if (state !== FAILED && removal !== undefined) this.#owner.lost(removal);
    }
  }

  #get(row: number, column: number): number {
    return this.#table[row + column] as number;
  }

  #isAckDue(row: number, confirmed: number): boolean {
    return this.#get(row, STATE) === BY_ACK && this.#get(row, POSITION) <= confirmed;
  }

  #timeOut(): void {
    for (let row = this.#head; row < this.#tail; row += COLUMNS) {
      if (this.#isAckDue(row, this.#duePosition)) this.#fail(row, NO_ANSWER);
    }
    this.#owner.timedOut();
  }

  #decide(row: number): void {
    const confirmation = this.#owner.decide(this.#get(row, SEQ));
    if (confirmation === BY_ACK) this.#fail(row, null);
    else this.#table[row + STATE] = confirmation;
  }

  #close(row: number, state: number): void {
    this.#table[row + STATE] = state;
    this.unanswered -= this.#get(row, WEIGHT);
    this.answered += this.#get(row, WEIGHT);
  }

  #fail(row: number, refusal: Refusal | null): void {
    this.#close(row, FAILED);
    const removal = REMOVALS[this.#get(row, REMOVAL)];
    if (removal !== undefined) return this.#owner.lost(removal);
    this.count--;
    this.#owner.failed(this.#get(row, SEQ), refusal);
  }

  /** The row of a message that has not failed, or -1. */
  #find(seq: number): number {
    let row = this.#hint;
    if (row < this.#head || row >= this.#tail || this.#get(row, SEQ) !== seq) {
      let low = this.#head / COLUMNS;
      for (let high = this.#tail / COLUMNS; low < high;) {
        const middle = (low + high) >> 1;
        if (this.#get(middle * COLUMNS, SEQ) < seq) low = middle + 1;
        else high = middle;
      }
      row = low * COLUMNS;
      if (row === this.#tail || this.#get(row, SEQ) !== seq) return -1;
    }
    this.#hint = row + COLUMNS;
    return this.#get(row, STATE) === FAILED ? -1 : row;
  }

  #makeRoom(): void {
    const used = this.#table.subarray(this.#head, this.#tail);
    if (2 * used.length > this.#table.length)
      this.#table = new Float64Array(2 * this.#table.length);
    this.#table.set(used);
    this.#head = 0;
    this.#tail = used.length;
  }
}
