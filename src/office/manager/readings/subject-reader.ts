/** Reads one subject's history for the samples of its rhythm, in as few round trips as the hub can afford. */
import type { StreamInfo } from "../api.ts";
import type { Stored } from "../stored.ts";
import type { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading } from "./decode.ts";

export const SAMPLE_BATCH_BYTES = 256 * 1024;
/** For a batch, the hub counts all later matches. That is cheap from the start, and anywhere in a stream of this size. */
const SMALL_STREAM_BYTES = 128 * 2 ** 20;

/** Consecutive messages, of which the first is the next one at `from`. */
interface Run {
  readonly from: number;
  readonly messages: readonly Stored[];
}

export class SubjectReader {
  readonly #budget: ReadBudget;
  readonly #stream: StreamInfo;
  readonly #subject: string;
  readonly #lastSeq: number;
  readonly #runs: Run[] = [];

  constructor(budget: ReadBudget, stream: StreamInfo, subject: string, lastSeq: number) {
    this.#budget = budget;
    this.#stream = stream;
    this.#subject = subject;
    this.#lastSeq = lastSeq;
  }

  /** Fetches up to `count` readings for `next` in one batch, unless that is needless or costly. */
  async readAhead(from: number, count: number): Promise<void> {
    const { config, state } = this.#stream;
    if (this.#fetched(from) !== undefined || (from > 1 && state.bytes > SMALL_STREAM_BYTES)) return;
    const query = { seq: from, next_by_subj: this.#subject, max_bytes: SAMPLE_BATCH_BYTES };
    this.#runs.push({ from, messages: await this.#budget.batch(config.name, query, count) });
  }

  /** The first reading at or after `seq`. Null if there is none, or if the budget is spent. */
  async next(seq: number): Promise<Decoded | null> {
    if (seq > this.#lastSeq) return null;
    const query = { seq, next_by_subj: this.#subject };
    const message = this.#fetched(seq) ?? (await this.#budget.one(this.#stream.config.name, query));
    return message && decodeReading(message);
  }

  #fetched(seq: number): Stored | undefined {
    for (const { from, messages } of this.#runs) {
      const message = from <= seq ? messages.find((one) => one.seq >= seq) : undefined;
      if (message !== undefined) return message;
    }
    return undefined;
  }
}
