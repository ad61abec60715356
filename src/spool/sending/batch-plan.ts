/**
 * HOT PATH. Reads ahead of the cursor, because a batch's last message must say that it is the last.
 * JetStream can also close a batch with an empty message, but plain subscribers would receive that.
 */
import type { SpoolQueue } from "../queue.ts";
import { SpoolRecord } from "../record.ts";
import { BatchSubjects, subjectOf } from "./batch-subjects.ts";

/**
 * - `member`: the message can join a batch.
 * - `unrelated`: no batch holds its subject, so it may be sent while one is open.
 * - `alone`: it cannot join a batch, and waits for one that holds older messages of its subject.
 * - `single`: it cannot join a batch, and waits for any.
 */
export type Role = "member" | "unrelated" | "alone" | "single";

const MAX_MESSAGES = 128;
const MAX_BYTES = 64 * 1024;

/** No message after `from` up to `scanned` must wait, and `last` is the last member among them. */
interface Plan {
  readonly from: number;
  last: number;
  scanned: number;
  /** The bytes of the `alone` messages after `last`. */
  gap: number;
}

export interface PlanOwner {
  roleOf(record: SpoolRecord): Role;
  /** The stream may forget a batch while more bytes than this cross the line. */
  maxGap(): number;
}

export class BatchPlanner {
  readonly subjects = new BatchSubjects();
  /** The subject whose order ends the plan, or null. */
  obstacle: number | null = null;
  readonly #queue: SpoolQueue;
  readonly #owner: PlanOwner;
  readonly #record = new SpoolRecord();
  #plan: Plan | null = null;

  constructor(queue: SpoolQueue, owner: PlanOwner) {
    this.#queue = queue;
    this.#owner = owner;
  }

  /** The last message that is known to continue a batch, or 0. */
  get last(): number {
    return this.#plan?.last ?? 0;
  }

  clear(): void {
    this.#plan = null;
    this.subjects.clear();
  }

  covers(seq: number): boolean {
    return this.#plan !== null && seq > this.#plan.from && seq <= this.#plan.last;
  }

  /**
   * Looks for a member after the cursor's message, up to `end`. `unconfirmed` is the open batch's first
   * such message. Returns false while the disk is read.
   */
  advance(cursor: number, end: number, rate: number, unconfirmed = cursor): boolean {
    const seq = this.#queue.log.index.next(cursor);
    if (seq === 0) return true;
    const record = this.#record;
    if (this.#plan === null || seq < this.#plan.from || seq > this.#plan.scanned) {
      if (this.#queue.poll(seq, record) === "later") return false;
      if (this.#owner.roleOf(record) === "member") this.subjects.planMember(record);
      this.#plan = { from: seq, last: seq, scanned: seq, gap: 0 };
    }
    const plan = this.#plan;
    if (seq !== plan.last && seq < plan.scanned) return true;
    this.obstacle = null;
    // With `rate`, a distant member would come after the stream has forgotten the batch.
    let left = Math.min(MAX_MESSAGES, rate || Infinity);
    for (
      let bytes = 0;
      left > 0 && (bytes < MAX_BYTES || plan.gap > 0);
      left--, bytes += record.size
    ) {
      const found = this.#queue.poll(plan.scanned + 1, record);
      if (found === "later") return plan.last > seq;
      if (found === "end" || record.seq > end) break;
      if (!this.#extend(plan, record, unconfirmed)) break;
      plan.scanned = record.seq;
    }
    return true;
  }

  /** Returns false if the batch must end before this message. */
  #extend(plan: Plan, record: SpoolRecord, unconfirmed: number): boolean {
    const role = this.#owner.roleOf(record);
    if (role === "member") {
      plan.last = record.seq;
      plan.gap = 0;
      this.subjects.planMember(record);
    }
    if (role !== "alone") return role !== "single";
    if (plan.gap + record.size > this.#owner.maxGap()) return false;
    if (!this.subjects.planAlone(record, unconfirmed)) {
      this.obstacle = subjectOf(record);
      return false;
    }
    plan.gap += record.size;
    return true;
  }
}
