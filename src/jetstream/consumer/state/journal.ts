/**
 * Writes a consumer's state to its store. Changes are collected for a short time, so a message
 * that is delivered and acknowledged within it is never written.
 */
import type { Millis } from "../../../core/index.ts";
import { type Completion, LogClock } from "../../../storage/index.ts";
import type { Host, Timer } from "../../base/host.ts";
import type { ConsumerStore } from "../../store/index.ts";
import type { ConsumerState } from "./consumer-state.ts";
import { decodeState, StateWriter, type SavedState } from "./format.ts";
import { NO_SLOT } from "./pending-table.ts";

/** How long a change that nobody waits for stays unwritten. */
const WRITE_DELAY: Millis = 50;
/** The delay while readings share syncs. The file system would journal the file with each of them. */
const SHARED_WRITE_DELAY: Millis = 1000;
/** While the store cannot write, it is checked this often. */
const RETRY_DELAY: Millis = 250;
/** A journal is replaced by a snapshot when it exceeds both of these sizes. */
const MIN_COMPACTED_SIZE = 256 * 1024;
const COMPACTED_SIZE_PER_ENTRY = 128;
/** A state with at most this many entries is synced in the log that all consumers share. */
const MAX_SHARED_ENTRIES = 256;

interface JournalStream {
  readonly host: Host;
  readonly sharesSyncs: boolean;
}

export class Journal {
  /** Saved with the next write. See `ConsumerStore`. */
  startAhead = 0;
  readonly #stream: JournalStream;
  readonly #host: Host;
  readonly #state: ConsumerState;
  /** Null if the state is not kept. */
  readonly #store: ConsumerStore | null;
  readonly #timer: Timer;
  /** Made when the first pending message is written or read. */
  #clock: LogClock | null = null;
  /** Changes were left out while the store could not write. */
  #needsSnapshot = false;

  constructor(stream: JournalStream, state: ConsumerState, store: ConsumerStore | null) {
    const { host } = (this.#stream = stream);
    this.#host = host;
    this.#state = state;
    this.#store = store?.isPersistent === true ? store : null;
    this.#timer = host.timer(() => this.#append());
  }

  /** Schedules a write. */
  touch(): void {
    if (this.#store === null || this.#timer.isSet) return;
    this.#timer.set(this.#stream.sharesSyncs ? SHARED_WRITE_DELAY : WRITE_DELAY);
  }

  /** Writes a scheduled change now. */
  flush(): void {
    if (!this.#timer.isSet) return;
    this.#append();
    this.#store?.flush();
  }

  /** Calls back when the state is written, or when the write has failed and will be retried. */
  commit(done: Completion, isSynced = false): void {
    const { pending, exhausted } = this.#state;
    this.flush();
    if (this.#store === null || this.#store.failure !== null) done(this.#store?.failure ?? null);
    else if (!isSynced) this.#store.whenCommitted(done);
    else if (pending.size + exhausted.size > MAX_SHARED_ENTRIES) this.#store.sync(done);
    else this.syncConfig(done);
  }

  /** Replaces the journal with the whole state. */
  writeSnapshot(): void {
    if (this.#store === null) return;
    this.#saveDate(this.#store);
    this.#store.startAhead = this.startAhead;
    this.#store.replace(this.#snapshot());
    this.#needsSnapshot = false;
    this.#markSaved();
  }

  /** Makes the configuration and the present state survive a power cut. */
  syncConfig(done: Completion): void {
    if (this.#store === null) return done(null);
    this.#store.startAhead = this.startAhead;
    this.#store.syncConfig(this.#snapshot(), done);
  }

  /** Drops a scheduled write. */
  cancel(): void {
    this.#timer.clear();
  }

  export(): SavedState {
    return decodeState([this.#snapshot()]) as SavedState;
  }

  /** Puts a saved state in force. `knownJump` is the `jumpAtStart` of the stream's clock. */
  load({ entries, ...positions }: SavedState, knownJump: Millis): void {
    const state = Object.assign(this.#state, positions);
    const offset = this.#clockOffset() - this.#shiftOf(entries, knownJump);
    for (const [sequence, entry] of [...entries].sort(([a], [b]) => a - b)) {
      const { deliveries, consumerSequence, time } = entry;
      if (consumerSequence === 0) state.addExhausted(sequence, deliveries);
      else state.pending.add(sequence, consumerSequence, time - offset, deliveries);
    }
    if (this.#store?.hasGap === true) this.writeSnapshot();
    else if (this.#store !== null) this.#markSaved();
  }

  /** What converts the saved times to the present clock. */
  #shiftOf(entries: SavedState["entries"], knownJump: Millis): Millis {
    const store = this.#store;
    if (store === null || entries.size === 0) return 0;
    let shift = 0;
    // A backup or an earlier release does not tell when it was written.
    if (knownJump < 0 && !LogClock.isSavedIn(store)) {
      const date = this.#host.date();
      for (const { time } of entries.values()) shift = Math.min(shift, date - time);
    }
    this.#clock = new LogClock(store, this.#host, { newest: null, shift, knownJump });
    return this.#clock.shiftOf(store.lastSeq);
  }

  /** A delayed NAK stores a future time, so the entries do not show when they were written. */
  #saveDate(store: ConsumerStore): void {
    if (this.#state.pending.size === 0) return;
    (this.#clock ??= new LogClock(store, this.#host, { newest: null })).saveDate();
  }

  #append(): void {
    const store = this.#store;
    if (store === null) return;
    if (store.failure !== null) return this.#postpone();
    const state = this.#state;
    const entries = state.pending.size + state.exhausted.size;
    this.#saveDate(store);
    // All times since a snapshot must be by the same clock.
    const hasJumped = (this.#clock?.shiftOf(store.lastSeq) ?? 0) !== 0;
    if (
      hasJumped ||
      this.#needsSnapshot ||
      store.journalBytes > Math.max(MIN_COMPACTED_SIZE, entries * COMPACTED_SIZE_PER_ENTRY)
    ) {
      this.writeSnapshot();
      return;
    }
    const writer = new StateWriter(state);
    const offset = this.#clockOffset();
    for (const sequence of state.changed) {
      const slot = state.pending.find(sequence);
      if (slot !== NO_SLOT) this.#writePending(writer, slot, offset);
      else writer.entry(sequence, state.exhausted.get(sequence) ?? 0, 0, 0);
    }
    this.#writePendingFrom(writer, state.savedThrough + 1);
    const bytes = writer.finish();
    store.startAhead = this.startAhead;
    store.append(bytes, 0, bytes.length);
    this.#markSaved();
  }

  /** The store would queue every change in memory, and a disk can stay read-only for months. */
  #postpone(): void {
    this.#needsSnapshot = true;
    this.#markSaved();
    this.#timer.set(RETRY_DELAY);
  }

  #snapshot(): Uint8Array {
    const writer = new StateWriter(this.#state);
    for (const [sequence, count] of this.#state.exhausted) writer.entry(sequence, count, 0, 0);
    this.#writePendingFrom(writer, 0);
    return writer.finish();
  }

  #writePendingFrom(writer: StateWriter, sequence: number): void {
    const { pending } = this.#state;
    const offset = this.#clockOffset();
    for (let slot = pending.findFrom(sequence); slot !== NO_SLOT; slot = pending.after(slot)) {
      this.#writePending(writer, slot, offset);
    }
  }

  #writePending(writer: StateWriter, slot: number, offset: number): void {
    const { pending } = this.#state;
    const time = pending.time(slot) + offset;
    writer.entry(
      pending.sequence(slot),
      pending.deliveries(slot),
      pending.consumerSequence(slot),
      time,
    );
  }

  #markSaved(): void {
    this.#state.savedThrough = this.#state.deliveredStream;
    this.#state.changed.length = 0;
    this.#timer.clear();
  }

  /** The wall clock minus the monotonic clock. */
  #clockOffset(): number {
    return this.#host.date() - this.#host.now();
  }
}
