/** HOT PATH. A short list of subjects with wildcards, matched against bytes. */
import { type Latin1, latin1Bytes, matchesBytes } from "../core/index.ts";
import type { Incoming } from "./record.ts";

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

  match(m: Pick<Incoming, "bytes" | "subjectStart" | "subjectEnd">): boolean {
    const patterns = this.#bytes;
    for (let i = 0; i < patterns.length; i++) {
      if (matchesBytes(patterns[i] as Uint8Array, m.bytes, m.subjectStart, m.subjectEnd))
        return true;
    }
    return false;
  }
}
