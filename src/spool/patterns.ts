/** HOT PATH. A short list of subjects with wildcards, matched against bytes. */
import { type Latin1, latin1, latin1Bytes, matchesBytes } from "../core/index.ts";
import type { Incoming } from "./record.ts";

/** Anything that has a subject as a range of bytes. */
export type Subjected = Pick<Incoming, "bytes" | "subjectStart" | "subjectEnd">;

export const subjectOf = (m: Subjected): Latin1 => latin1(m.bytes, m.subjectStart, m.subjectEnd);

export function withSubject(subject: Latin1): Subjected {
  return { bytes: latin1Bytes(subject), subjectStart: 0, subjectEnd: subject.length };
}

export class Patterns {
  readonly list: readonly Latin1[];
  readonly #bytes: readonly Uint8Array[];

  constructor(list: Iterable<Latin1> = []) {
    this.list = [...new Set(list)];
    this.#bytes = this.list.map((one) => latin1Bytes(one));
  }

  get isEmpty(): boolean {
    return this.list.length === 0;
  }

  match(m: Subjected): boolean {
    const patterns = this.#bytes;
    for (let i = 0; i < patterns.length; i++) {
      if (matchesBytes(patterns[i] as Uint8Array, m.bytes, m.subjectStart, m.subjectEnd))
        return true;
    }
    return false;
  }
}
