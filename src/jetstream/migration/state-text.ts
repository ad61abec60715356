/** Removes the deleted sequences from a stream's state. The list is not needed and may be very long. */
import { detached, latin1, type Latin1, latin1ToUtf8 } from "../../core/index.ts";

const OPEN_LIST = /("deleted":\s*\[)[\d,\s]*$/;
/** Enough characters to hold the start of the list. */
const TAIL_LENGTH = 32;

export function withoutDeleted(json: string): string {
  return json.replace(/"deleted":\s*\[[\d,\s]*\]/, '"deleted":[]');
}

/** Collects a backup's `state.json` from pieces, and drops the list as it arrives. */
export class StateText {
  #kept = "";
  #tail = "";

  get size(): number {
    return this.#kept.length + this.#tail.length;
  }

  push(piece: Uint8Array): void {
    const text = (this.#tail + latin1(piece, 0, piece.length)).replace(OPEN_LIST, "$1");
    this.#kept += detached(text.slice(0, -TAIL_LENGTH));
    this.#tail = detached(text.slice(-TAIL_LENGTH));
  }

  finish(): string {
    return withoutDeleted(latin1ToUtf8((this.#kept + this.#tail) as Latin1));
  }
}
