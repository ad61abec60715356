/**
 * Runs the removals of a stream that may affect many messages: purges, rollups, lowered limits and
 * changes of interest. They run in order, and a small one is complete when its call returns.
 */
import { atOnce, type Latin1, LinkedQueue, type Task } from "../../core/index.ts";
import { MAX_FIRST_SEQ } from "../base/constants.ts";
import type { Work } from "../base/worker.ts";
import { StepMeter, type StoreFilter } from "../store/index.ts";
import type { RemovalReason, StreamConsumer } from "./attachments.ts";
import type { StreamContext } from "./context.ts";

interface PurgedStream extends StreamContext {
  readonly consumers: ReadonlyMap<string, StreamConsumer>;
  readonly backups: ReadonlySet<(seq: number) => void>;
  readonly expiry: { purged(filter: Latin1, below: number): void };
}

/** Set if the stream was purged before it had a message. */
export const PURGED_NOTE = "purged";

/** The sender of a further removal is paused until that removal is done. */
const MAX_WAITING = 64;
/** The memory of a waiting task, without its subject. */
const TASK_BYTES = 1024;

interface PurgeOptions {
  readonly filter?: Latin1;
  readonly below?: number;
  readonly keep?: number;
  /** A newer message replaces the purged ones. */
  readonly isRollup?: boolean;
}

function* followedBy(task: Task, ended: () => void): Task {
  try {
    yield* task;
  } finally {
    ended();
  }
}

export class BulkRemovals {
  /** Consumers learn of a purge at its end, and must not deliver until then. */
  isPurging = false;
  /** A task that applies `max_msgs` and `max_bytes` is unfinished. */
  isTrimming = false;
  readonly #stream: PurgedStream;
  readonly #waiting = new LinkedQueue<Task>();
  #current: Task | undefined;

  constructor(stream: PurgedStream) {
    this.#stream = stream;
  }

  /** `subjectBytes` is the size of the subject or filter that the task keeps. */
  add(task: Task, subjectBytes = 0): void {
    if (this.#current !== undefined) return this.#enqueue(task, TASK_BYTES + subjectBytes);
    this.#current = task;
    if (this.#step()) this.#stream.bus.job(this.run());
  }

  /** Calls back after the removals that were added so far, or when the stream is deleted. */
  whenDone(done: () => void): void {
    this.add(atOnce(done));
  }

  /** Waits for the removals that were added so far. */
  *finished(): Work {
    if (this.#current !== undefined) yield (resume) => this.whenDone(resume);
  }

  /** Messages that are stored after this call stay. `done` receives the number of removed ones. */
  purge(
    { filter = "", below = 0, keep = 0, isRollup = false }: PurgeOptions = {},
    done?: (count: number) => void,
  ): void {
    const { store } = this.#stream;
    const end = Math.min(below || Infinity, store.lastSeq + 1);
    // As in nats-server, a purge up to a future sequence makes that the next one.
    if ((filter === "" || filter === ">") && below > end && below <= MAX_FIRST_SEQ)
      store.skipTo(below - 1);
    if (filter === "" && below === 0 && keep === 0 && end === 1) store.setNote(PURGED_NOTE, "1");
    this.add(this.#purge({ filter, below: end, keep, isRollup }, done), filter.length);
  }

  /** Removes the present messages that match the filter and pass the test. */
  removeWhere(
    filter: StoreFilter | null,
    reason: RemovalReason,
    test: (seq: number) => boolean,
  ): void {
    this.add(this.#removeWhere(filter, this.#stream.store.lastSeq, reason, test));
  }

  /** Works until no removal is left. */
  *run(): Task {
    const meter = new StepMeter();
    for (let task = this.#current; this.#step(); task = this.#current) {
      if (meter.isSpent() || task === this.#current) yield;
    }
  }

  #enqueue(task: Task, bytes: number): void {
    const { bus, memory } = this.#stream;
    const resume = this.#waiting.size >= MAX_WAITING ? bus.pauseSender() : null;
    memory.requests.charge(bytes);
    const ended = (): void => {
      memory.requests.release(bytes);
      resume?.();
    };
    this.#waiting.add(followedBy(task, ended));
  }

  /** Returns whether work is left. */
  #step(): boolean {
    let isDone = true;
    try {
      isDone = this.#current?.next().done !== false;
    } catch (error) {
      // Consumers and later removals must not wait for a task that has failed.
      this.isPurging = this.isTrimming = false;
      this.#stream.bus.job(this.run());
      throw error;
    } finally {
      if (isDone) this.#current = this.#waiting.shift();
    }
    return this.#current !== undefined;
  }

  *#purge(
    { filter, below, keep, isRollup }: Required<PurgeOptions>,
    done?: (count: number) => void,
  ): Task {
    const stream = this.#stream;
    const { store } = stream;
    this.isPurging = true;
    const set = filter === "" ? null : store.filter([filter]);
    const tellBackups = (seq: number): void => stream.backups.forEach((backup) => backup(seq));
    const removed = isRollup ? tellBackups : undefined;
    const count = yield* store.purge({ filter: set, below, keep, removed });
    if (store.hiddenCount > 0 && !stream.isStopped && (keep === 0 || count > 0))
      stream.expiry.purged(filter, Math.min(below, store.nextSeq(set, 1) || below));
    stream.countUsage();
    const meter = new StepMeter();
    for (const consumer of stream.consumers.values()) {
      if (stream.isStopped) break;
      consumer.purged(filter);
      if (meter.isSpent()) yield;
    }
    this.isPurging = false;
    done?.(count);
  }

  *#removeWhere(
    filter: StoreFilter | null,
    last: number,
    reason: RemovalReason,
    test: (seq: number) => boolean,
  ): Task {
    const stream = this.#stream;
    const meter = new StepMeter();
    for (let from = 1; !stream.isStopped;) {
      const seq = stream.store.search(filter, from, 1);
      if (seq === 0 || Math.abs(seq) > last) return;
      if (seq > 0 && test(seq)) stream.remove(seq, reason);
      from = seq > 0 ? seq + 1 : -seq;
      if (meter.isSpent()) yield;
    }
  }
}
