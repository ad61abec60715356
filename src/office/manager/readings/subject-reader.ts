/** Reads one subject's history for the check for silence, in as few round trips as the hub can afford. */
import { isFrond, type JetStreamApi, type StreamInfo } from "../api.ts";
import type { Stored } from "../stored.ts";
import { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading } from "./decode.ts";

export const SAMPLE_BATCH_BYTES = 256 * 1024;
const BUDGET_BYTES = 32 * 2 ** 20;
/** For a batch, the hub counts all later matches. That is cheap from the start, and anywhere in a stream of this size. */
const SMALL_STREAM_BYTES = 128 * 2 ** 20;
/** Frond counts in its index. It examines either all of the stream's messages, or only the subject's. */
const [FEW_MESSAGES, FEW_READINGS] = [2_000_000, 8192];
/** About the size of a reading's subject and headers. */
const ENVELOPE_BYTES = 128;

export interface Listed {
  readonly stream: StreamInfo;
  readonly subject: string;
  readonly count: number;
}

/** What the quiet subjects of one device may read together. */
export interface SilenceBudgets {
  /** For the oldest readings and the samples of rhythms. */
  readonly samples: ReadBudget;
  /** For longer parts of a history, which must not displace another subject's sample. */
  readonly histories: ReadBudget;
  readonly isFrondHub: boolean;
}

export function silenceBudgets(api: JetStreamApi, calls = Infinity): SilenceBudgets {
  const { jetstream = false } = api.nc.info ?? {};
  return {
    samples: new ReadBudget(api, calls, BUDGET_BYTES),
    histories: new ReadBudget(api, calls, BUDGET_BYTES),
    // With another prefix, or without JetStream, the server only forwards the calls.
    isFrondHub: isFrond(api.nc) && jetstream && api.prefix === "$JS.API",
  };
}

/** Consecutive messages, of which the first is the next one at `from`. */
interface Run {
  readonly from: number;
  readonly messages: readonly Stored[];
}

export class SubjectReader {
  /** About this many readings fit into one batch. */
  readonly batchSize: number;
  readonly #budgets: SilenceBudgets;
  readonly #listed: Listed;
  readonly #lastSeq: number;
  readonly #runs: Run[] = [];
  #budget: ReadBudget;
  #hasAskedForAll = false;

  constructor(budgets: SilenceBudgets, listed: Listed, last: Decoded) {
    this.batchSize = Math.ceil(SAMPLE_BATCH_BYTES / (last.size + ENVELOPE_BYTES));
    this.#budgets = budgets;
    this.#budget = budgets.samples;
    this.#listed = listed;
    this.#lastSeq = last.seq;
  }

  get isSpent(): boolean {
    return this.#budget.isSpent;
  }

  /** Charges all further reads to `histories`. */
  endSamples(): void {
    this.#budget = this.#budgets.histories;
  }

  /** Fetches about `count` readings for `next` in one batch, unless that is needless or costly. */
  async readAhead(from: number, count: number): Promise<void> {
    if (from > this.#lastSeq || this.#runAt(from) !== undefined) return;
    if (from === 1 || this.#countsCheaply) return this.#fetch(this.#budget, from, count);
    if (this.#hasAskedForAll || this.#listed.count > this.batchSize) return;
    this.#hasAskedForAll = true;
    await this.#fetch(this.#budgets.histories, 1, this.#listed.count);
  }

  /** The consecutive readings from `seq` on that `readAhead` has fetched. */
  fetched(seq: number): Decoded[] {
    const messages = this.#runAt(seq)?.messages ?? [];
    return messages.filter((one) => one.seq >= seq).map(decodeReading);
  }

  /** The first reading at or after `seq`. Null if there is none, or if the budget is spent. */
  async next(seq: number): Promise<Decoded | null> {
    if (seq > this.#lastSeq) return null;
    const { stream, subject } = this.#listed;
    const message =
      this.#runAt(seq)?.messages.find((one) => one.seq >= seq) ??
      (await this.#budget.one(stream.config.name, { seq, next_by_subj: subject }));
    return message && decodeReading(message);
  }

  get #countsCheaply(): boolean {
    const { stream, count } = this.#listed;
    if (stream.state.bytes <= SMALL_STREAM_BYTES) return true;
    const isFew = stream.state.messages <= FEW_MESSAGES || count <= FEW_READINGS;
    return isFew && this.#budgets.isFrondHub;
  }

  async #fetch(budget: ReadBudget, from: number, count: number): Promise<void> {
    const { stream, subject } = this.#listed;
    const query = { seq: from, next_by_subj: subject, max_bytes: SAMPLE_BATCH_BYTES };
    this.#runs.push({ from, messages: await budget.batch(stream.config.name, query, count) });
  }

  #runAt(seq: number): Run | undefined {
    return this.#runs.find(
      ({ from, messages }) => from <= seq && seq <= (messages.at(-1)?.seq ?? 0),
    );
  }
}
