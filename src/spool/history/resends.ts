/** Copies kept messages back into the backlog, one request after the other. The copies keep their IDs and times. */
import type { Millis } from "../../core/index.ts";
import {
  type Completion,
  type Disk,
  runSteps,
  type Steps,
  StorageError,
} from "../../storage/index.ts";
import type { SpoolHost, SpoolQueue } from "../queue.ts";
import type { SpoolRecord } from "../record.ts";
import type { SubjectIndex } from "../subject-index.ts";
import type { Spans } from "../time/spans.ts";
import type { Timestamps } from "../time/timestamps.ts";
import type { SpoolSettings } from "../types.ts";
import { KeptReader, type Wanted } from "./kept-reader.ts";

const POLL: Millis = 50;
/** Compaction waits for a resend, so one that finds no room for this long starts again later. */
const MAX_WAIT: Millis = 20_000;
const RETRY_PAUSE: Millis = 5000;
const MAX_FAILURES = 3;
const LATER = new StorageError("busy", "the resend must start again");

interface Owner {
  readonly queue: SpoolQueue;
  readonly settings: SpoolSettings;
  readonly isDiskBehind: boolean;
  readonly index: SubjectIndex;
  readonly times: Timestamps | null;
}

/** Gets the number of copies once they are on the disk. */
export type Resent = (error: Error | null, count: number) => void;

interface Job {
  readonly wanted: Wanted;
  readonly done: Resent;
  count: number;
  failures: number;
}

export class Resends {
  readonly #spool: Owner;
  readonly #host: SpoolHost;
  readonly #disk: Disk;
  readonly #jobs: Job[] = [];
  #cancel: (() => void) | null = null;
  #isClosed = false;

  constructor(spool: Owner, host: SpoolHost, disk: Disk) {
    this.#spool = spool;
    this.#host = host;
    this.#disk = disk;
  }

  add(wanted: Wanted, done: Resent): void {
    if (this.#jobs.push({ wanted, done, count: 0, failures: 0 }) === 1) this.#startAfter(0);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
    for (const { done, count } of this.#jobs.splice(0))
      done(new StorageError("closed", "the spool was closed"), count);
  }

  #startAfter(delay: Millis): void {
    this.#cancel = this.#host.after(delay, () => {
      const [job, { kept, log }] = [this.#jobs[0] as Job, this.#spool.queue];
      if (!this.#hasRoom(0)) return this.#startAfter(RETRY_PAUSE);
      kept.isRead = true;
      runSteps(this.#host, this.#copy(job), (error) => {
        kept.isRead = false;
        if (this.#isClosed) return;
        log.compact();
        // A file may have been deleted for room while it was read.
        if (error === LATER || (error !== null && ++job.failures < MAX_FAILURES))
          return this.#startAfter(error === LATER ? RETRY_PAUSE : POLL);
        this.#jobs.shift();
        if (this.#jobs.length > 0) this.#startAfter(0);
        job.done(error, job.count);
      });
    });
  }

  *#copy(job: Job): Steps {
    const { queue } = this.#spool;
    yield* this.#until(() => !queue.log.isCompacting);
    yield (done) => queue.log.whenWritten(done);
    const reader = new KeptReader(queue, this.#disk, job.wanted, false);
    const [found, purges] = [[] as SpoolRecord[], queue.kept.purgeCount];
    yield* reader.read(
      (record) => found.push(record),
      () => this.#store(job, found.splice(0), reader.spans, purges),
    );
    yield* this.#until(() => true);
    yield (done) => queue.log.sync(done);
  }

  *#store(job: Job, records: readonly SpoolRecord[], spans: Spans, purges: number): Steps {
    const { kept } = this.#spool.queue;
    for (let at = 0; at < records.length;) {
      const fits = (): boolean => at < records.length && this.#hasRoom(records[at]?.end ?? 0);
      yield* this.#until(fits);
      // The next attempt selects the messages again.
      if (kept.purgeCount !== purges) throw LATER;
      while (fits()) this.#append(job, records[at++] as SpoolRecord, spans);
      this.#spool.times?.clock.resume();
    }
  }

  #append(job: Job, record: SpoolRecord, spans: Spans): void {
    const { queue, settings, index } = this.#spool;
    const age = queue.ageOf(record);
    if (settings.maxAge > 0 && age >= settings.maxAge) return;
    const seq = queue.appendCopy(record, age, spans.of(record.seq));
    // The index finds a site's mark by the sequence.
    record.seq = seq;
    index.appended(record, seq, index.isUrgent(record));
    // The hub may have a part of a period. With this mark, a Frond hub drops that part.
    if ("since" in job.wanted) queue.lastOfUnknownAge = seq;
    job.count++;
  }

  /** Half of each limit stays free, so that the copies cause no discards of new messages. */
  #hasRoom(size: number): boolean {
    const { queue, settings, isDiskBehind } = this.#spool;
    const fits = (amount: number, limit: number): boolean => limit === 0 || amount <= limit / 2;
    if (isDiskBehind || queue.log.failure !== null) return false;
    return (
      queue.count === 0 ||
      (fits(queue.count + 1, settings.maxMsgs) && fits(queue.bytes + size, settings.maxBytes))
    );
  }

  *#until(isMet: () => boolean): Steps {
    for (let waited = 0; ; waited += POLL) {
      if (this.#isClosed || waited > MAX_WAIT) throw LATER;
      if (isMet()) return;
      yield (done: Completion) => void (this.#cancel = this.#host.after(POLL, () => done(null)));
    }
  }
}
