/**
 * The removals that wait in a log's write queue. If the disk is full they are saved in the mark,
 * so that removed records do not return after a restart.
 */
import { ByteReader } from "../bytes.ts";
import { StorageError } from "../disk.ts";
import type { LogState } from "../log-state.ts";
import type { Mark } from "../mark.ts";
import { eachRange, type Range } from "../removals.ts";
import { isSegmentName, MARK_FILE } from "../segment.ts";
import type { Steps } from "../steps.ts";
import type { WriteQueue } from "../write-queue.ts";

/** About as many as a mark has room for. */
const MAX_RANGES = 1024;

export class UnwrittenRemovals {
  readonly #queue: WriteQueue;
  readonly #mark: Mark;
  #ranges: Range[] = [];
  /** The write that holds the last of them. */
  #lastWrite = 0;
  /** The highest removed sequence that the list had no room for, or 0. */
  #omittedUpTo = 0;
  #changes = 0;
  #savedChanges = 0;

  constructor(queue: WriteQueue, mark: Mark) {
    this.#queue = queue;
    this.#mark = mark;
  }

  /** Whether `save` has something new to save. */
  get hasChanged(): boolean {
    return this.#changes > this.#savedChanges && this.#lastWrite > this.#queue.written;
  }

  /** Whether the mark holds all of them. */
  get areSaved(): boolean {
    const isComplete = this.#mark.backup.removed.length >= this.#ranges.length;
    const isWritten = this.#lastWrite <= this.#queue.written;
    return isWritten || (!this.hasChanged && isComplete && this.#omittedUpTo === 0);
  }

  /** The mark says that all records up to this sequence are removed. */
  get savedFloor(): number {
    const [first] = this.#mark.backup.removed;
    return first?.[0] === 1 ? first[1] : 0;
  }

  /** Takes a REMOVE frame that was just queued. All records up to `floor` are removed too. */
  add(frame: Uint8Array, floor: number): void {
    if (this.#lastWrite <= this.#queue.written) {
      this.#ranges = [];
      this.#omittedUpTo = 0;
    }
    this.#lastWrite = this.#queue.queued;
    this.#changes++;
    if (floor > 0) this.#ranges = [[1, floor], ...this.#ranges.filter(([, to]) => to > floor)];
    if (floor >= this.#omittedUpTo) this.#omittedUpTo = 0;
    const body = new ByteReader(frame);
    // A record that was replaced must stay until the new one is written.
    if (body.varint() > 0) return;
    const ranges = this.#ranges;
    eachRange(body, (from, to) => {
      const last = ranges.at(-1);
      if (to <= floor) return;
      if (last?.[1] === from - 1) ranges[ranges.length - 1] = [last[0], to];
      else if (ranges.length < MAX_RANGES) ranges.push([from, to]);
      else this.#omittedUpTo = Math.max(this.#omittedUpTo, to);
    });
  }

  /** Segments are deleted although `save` has failed. The next start must not count them as lost. */
  giveUp(): void {
    this.#mark.clear();
  }

  /**
   * Syncs what is written, and saves the removals and the notes. Returns false if even the mark
   * finds no room, as on a copy-on-write file system.
   */
  *save(): Steps<boolean> {
    const { writtenSeq } = this.#queue;
    const changes = this.#changes;
    yield (done) => this.#queue.syncWritten(done);
    while (this.#mark.isWriting) yield (done) => this.#mark.afterWrite(() => done(null));
    if (this.#queue.failure?.code === "closed") throw this.#queue.failure;
    try {
      yield* this.#mark.save(writtenSeq, this.#ranges);
    } catch (error) {
      if (error instanceof StorageError && error.code === "full") return false;
      throw error;
    }
    this.#savedChanges = Math.max(this.#savedChanges, changes);
    return true;
  }
}

/** On a disk that cannot even overwrite the mark, only this keeps removed records from returning. */
export function* deleteEmptyQueue(state: LogState, abandon: (done: () => void) => void): Steps {
  const { disk, options } = state;
  if (options.isQueue !== true || !state.isEmpty) return;
  // A retried write would create a deleted file again.
  yield (done) => abandon(() => done(null));
  for (const name of [MARK_FILE, ...disk.list(options.folder).filter(isSegmentName).sort()])
    yield (done) => disk.remove(state.pathOf(name), done);
}
