/** A reader's position in a stream. It notices when messages that it has read are deleted. */
import type { StreamInfo } from "../api.ts";

export class Cursor {
  next = 1;
  /** The stream's first sequence at the last check. */
  first = 0;
  /** The runs of consecutive sequences that were read. */
  #runs: { from: number; to: number }[] = [];
  #created: string | undefined;
  #missing = 0;
  /** What `next` would be if the reader had skipped no sequence since the last check. */
  #nextWithoutGaps = 1;

  saw(seq: number): void {
    const last = this.#runs.at(-1);
    if (last?.to === seq - 1) last.to = seq;
    else this.#runs.push({ from: seq, to: seq });
    this.next = seq + 1;
    this.#nextWithoutGaps++;
  }

  /**
   * What has happened since the last check, apart from new messages and the removal of the oldest.
   * A stream is `replaced` if it was recreated, or restored from a backup.
   */
  check({ created, state }: StreamInfo): "nothing" | "deletions" | "replaced" {
    const { first_seq: first, last_seq: last, messages } = state;
    this.#created ??= created;
    if (created !== this.#created || last < this.next - 1) return "replaced";
    this.#runs = this.#runs.filter(({ to }) => to >= first);
    const read = this.#runs.reduce((sum, { from, to }) => sum + to + 1 - Math.max(from, first), 0);
    const missing = read === 0 ? 0 : read + (last + 1 - this.next) - messages;
    // Earlier deletions leave the count when the stream's start or the reader passes them, which can hide new ones.
    const isComparable = first === this.first && this.next === this.#nextWithoutGaps;
    const isSame = missing === 0 || (missing === this.#missing && isComparable);
    [this.first, this.#missing, this.#nextWithoutGaps] = [first, missing, this.next];
    return isSame ? "nothing" : "deletions";
  }
}
