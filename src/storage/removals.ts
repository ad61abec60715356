/** The body of a REMOVE frame: ranges of removed sequences. */
import { ByteReader, ByteWriter } from "./bytes.ts";

export type Range = readonly [from: number, to: number];

/** Collects removed sequences, and joins adjacent ones into ranges. */
export class Removals {
  /** The lowest sequence added since the last `take`; Infinity if there is none. */
  lowest = Infinity;
  readonly #ranges = new ByteWriter();
  /** The valid length of `#ranges`. A stopped script can leave half of a range after it. */
  #complete = 0;
  #from = 0;
  #to = -1;

  add(from: number, to: number): void {
    if (from < this.lowest) this.lowest = from;
    if (from !== this.#to + 1) {
      this.#closeRange();
      this.#from = from;
    }
    this.#to = to;
  }

  /** Returns the body. `batch` is the number of sequences that were appended with these removals. */
  take(batch: number): Uint8Array {
    this.#closeRange();
    const body = new ByteWriter().varint(batch).put(this.#ranges.written()).written();
    this.#complete = 0;
    this.lowest = Infinity;
    return body;
  }

  #closeRange(): void {
    this.#ranges.length = this.#complete;
    if (this.#to >= this.#from) this.#ranges.varint(this.#from).varint(this.#to - this.#from);
    this.#complete = this.#ranges.length;
    this.#to = -1;
  }
}

/** Visits the ranges of a body whose batch size has been read. */
export function eachRange(body: ByteReader, visit: (from: number, to: number) => void): void {
  while (body.remaining > 0) {
    const from = body.varint();
    visit(from, from + body.varint());
  }
}
