/**
 * The messages that a consumer has delivered and that await an acknowledgement.
 *
 * HOT PATH. First deliveries come in ascending stream order, so the table is one sorted array of
 * numbers: an insert appends a row, and a removal marks one. A slot is the offset of a row and is
 * valid until the next `add` or `trim`.
 */

const SEQUENCE = 0;
/** The consumer sequence of the first delivery. */
const CONSUMER_SEQUENCE = 1;
/** When the ack wait began. */
const TIME = 2;
/** 0 marks a removed row. */
const DELIVERIES = 3;
/** 1 while the message is queued for redelivery. */
const DUE = 4;
const ROW = 5;

const MIN_ROWS = 16;
const EMPTY = new Float64Array(0);

export const NO_SLOT = -1;

export class PendingTable {
  size = 0;
  /** Messages queued for redelivery. */
  dueCount = 0;
  /** Messages delivered more than once. */
  redeliveredCount = 0;
  #rows = EMPTY;
  /** The first live row, or `#end`. */
  #start = 0;
  #end = 0;
  /** No row before this one is due. */
  #dueFrom = 0;

  /** The slot of the lowest stream sequence, or `NO_SLOT`. */
  get first(): number {
    return this.size === 0 ? NO_SLOT : this.#start;
  }

  /** The next live slot, or `NO_SLOT`. `slot` itself may have been removed. */
  after(slot: number): number {
    return this.#liveFrom(slot + ROW);
  }

  sequence(slot: number): number {
    return this.#rows[slot + SEQUENCE] as number;
  }

  consumerSequence(slot: number): number {
    return this.#rows[slot + CONSUMER_SEQUENCE] as number;
  }

  time(slot: number): number {
    return this.#rows[slot + TIME] as number;
  }

  deliveries(slot: number): number {
    return this.#rows[slot + DELIVERIES] as number;
  }

  isDue(slot: number): boolean {
    return this.#rows[slot + DUE] === 1;
  }

  /** `sequence` must be above every sequence in the table. */
  add(sequence: number, consumerSequence: number, time: number, deliveries: number): void {
    if (this.size === 0) this.#start = this.#end = 0;
    if (this.#end === this.#rows.length) this.#compact();
    const rows = this.#rows;
    const slot = this.#end;
    rows[slot + SEQUENCE] = sequence;
    rows[slot + CONSUMER_SEQUENCE] = consumerSequence;
    rows[slot + TIME] = time;
    rows[slot + DELIVERIES] = deliveries;
    rows[slot + DUE] = 0;
    this.#end = slot + ROW;
    this.size++;
    if (deliveries > 1) this.redeliveredCount++;
  }

  /** The slot of a stream sequence, or `NO_SLOT`. */
  find(sequence: number): number {
    if (this.size === 0) return NO_SLOT;
    const rows = this.#rows;
    const distance = sequence - (rows[this.#start] as number);
    if (distance === 0) return this.#start;
    if (distance < 0) return NO_SLOT;
    // An unfiltered consumer has consecutive sequences, so the guess is usually right.
    const guess = this.#start + distance * ROW;
    const slot = guess < this.#end && rows[guess] === sequence ? guess : this.#search(sequence);
    const isFound = slot < this.#end && rows[slot] === sequence && rows[slot + DELIVERIES] !== 0;
    return isFound ? slot : NO_SLOT;
  }

  /** The first live slot whose stream sequence is at least `sequence`, or `NO_SLOT`. */
  findFrom(sequence: number): number {
    return this.#liveFrom(this.#search(sequence));
  }

  remove(slot: number): void {
    const rows = this.#rows;
    if (rows[slot + DUE] === 1) this.setDue(slot, false);
    if ((rows[slot + DELIVERIES] as number) > 1) this.redeliveredCount--;
    rows[slot + DELIVERIES] = 0;
    this.size--;
    if (slot !== this.#start) return;
    const next = this.#liveFrom(slot + ROW);
    this.#start = next === NO_SLOT ? this.#end : next;
  }

  setTime(slot: number, time: number): void {
    this.#rows[slot + TIME] = time;
  }

  /** Counts one more delivery and takes the message off the redelivery queue. */
  redeliver(slot: number, time: number): void {
    const deliveries = this.deliveries(slot) + 1;
    if (deliveries === 2) this.redeliveredCount++;
    this.#rows[slot + DELIVERIES] = deliveries;
    this.setTime(slot, time);
    this.setDue(slot, false);
  }

  setDue(slot: number, isDue: boolean): void {
    if (this.isDue(slot) === isDue) return;
    this.#rows[slot + DUE] = isDue ? 1 : 0;
    if (isDue && (this.dueCount === 0 || slot < this.#dueFrom)) this.#dueFrom = slot;
    this.dueCount += isDue ? 1 : -1;
  }

  /** The lowest message that is queued for redelivery, or `NO_SLOT`. */
  firstDue(): number {
    if (this.dueCount === 0) return NO_SLOT;
    while (!this.isDue(this.#dueFrom)) this.#dueFrom += ROW;
    return this.#dueFrom;
  }

  clear(): void {
    this.size = this.dueCount = this.redeliveredCount = 0;
    this.trim();
  }

  /** Releases the memory of an empty table. */
  trim(): void {
    if (this.size > 0) return;
    this.#rows = EMPTY;
    this.#start = this.#end = 0;
  }

  #liveFrom(from: number): number {
    for (let slot = from; slot < this.#end; slot += ROW) {
      if (this.#rows[slot + DELIVERIES] !== 0) return slot;
    }
    return NO_SLOT;
  }

  /** The first row, live or removed, whose stream sequence is at least `sequence`. */
  #search(sequence: number): number {
    let low = this.#start / ROW;
    let high = this.#end / ROW;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#rows[middle * ROW] as number) < sequence) low = middle + 1;
      else high = middle;
    }
    return low * ROW;
  }

  /** Drops removed rows, and grows the array if more than half of it would still be in use. */
  #compact(): void {
    const from = this.#rows;
    const isCrowded = this.size * ROW * 2 >= from.length;
    const to = isCrowded ? new Float64Array(Math.max(MIN_ROWS * ROW, from.length * 2)) : from;
    let end = 0;
    for (let slot = this.#start; slot < this.#end; slot += ROW) {
      if (from[slot + DELIVERIES] === 0) continue;
      for (let field = 0; field < ROW; field++) to[end + field] = from[slot + field] as number;
      end += ROW;
    }
    this.#rows = to;
    this.#start = this.#dueFrom = 0;
    this.#end = end;
  }
}
