/**
 * HOT PATH. Reads ahead of the cursor, because a batch's last message must say that it is the last.
 * JetStream can also close a batch with an empty message, but plain subscribers would receive that.
 */
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";

/**
 * - `member`: the message can join a batch.
 * - `unrelated`: no batch holds its subject, so it may be sent while one is open.
 * - `single`: it goes alone, and could overtake older messages of its subject in a batch that fails.
 */
export type Role = "member" | "unrelated" | "single";

const MAX_MESSAGES = 128;
const MAX_BYTES = 64 * 1024;

/** No `single` message follows `from` up to `scanned`, and `last` is the last member among them. */
interface Plan {
  readonly from: number;
  last: number;
  scanned: number;
}

export class BatchPlanner {
  readonly #queue: SpoolQueue;
  readonly #roleOf: (record: SpoolRecord) => Role;
  readonly #record = new SpoolRecord();
  #plan: Plan | null = null;

  constructor(queue: SpoolQueue, roleOf: (record: SpoolRecord) => Role) {
    this.#queue = queue;
    this.#roleOf = roleOf;
  }

  /** The last message that is known to continue a batch, or 0. */
  get last(): number {
    return this.#plan?.last ?? 0;
  }

  clear(): void {
    this.#plan = null;
  }

  covers(seq: number): boolean {
    return this.#plan !== null && seq > this.#plan.from && seq <= this.#plan.last;
  }

  /** Looks for a member after the cursor's message, up to `end`. Returns false while the disk is read. */
  advance(cursor: number, end: number, rate: number): boolean {
    const seq = this.#queue.log.index.next(cursor);
    if (seq === 0) return true;
    if (this.#plan === null || seq < this.#plan.from || seq > this.#plan.scanned)
      this.#plan = { from: seq, last: seq, scanned: seq };
    const plan = this.#plan;
    if (seq !== plan.last && seq < plan.scanned) return true;
    const record = this.#record;
    // With `rate`, a distant member would come after the stream has forgotten the batch.
    let left = Math.min(MAX_MESSAGES, rate || Infinity);
    for (let bytes = 0; left > 0 && bytes < MAX_BYTES; left--, bytes += record.size) {
      const found = this.#queue.poll(plan.scanned + 1, record);
      if (found === "later") return plan.last > seq;
      if (found === "end" || record.seq > end) break;
      const role = this.#roleOf(record);
      if (role === "single") break;
      plan.scanned = record.seq;
      if (role === "member") plan.last = record.seq;
    }
    return true;
  }
}
