/**
 * Saves a file stream's runs in a log of their own, as `docs/internals/formats.md` describes.
 *
 * A record says what the stream had stored up to one sequence. It is written only after that
 * sequence is synced, so it never names a message that a power cut can lose. After a crash, the
 * messages behind the last record give the rest.
 */
import { messageOf, type Latin1, type Millis, utf8Bytes } from "../../../core/index.ts";
import { textOf } from "../../../storage/index.ts";
import type { Timer } from "../../base/host.ts";
import type { Work } from "../../base/worker.ts";
import type { Journal, MessageStore, MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import type { Run, Runs } from "./runs.ts";
import { areEntries, type SetChange } from "./sequence-set.ts";

/** The name of the log, and of the stream's note that says from which sequence on it applies. */
const NAME = "spool-ids";
const VERSION = 1;
const CHECK_INTERVAL: Millis = 1000;
const MAX_UNSAVED_TIME: Millis = 120_000;
/** What a start may have to read after a crash. A message counts with at least `MESSAGE_BYTES`. */
const MAX_UNSAVED_BYTES = 32 * 2 ** 20;
const MESSAGE_BYTES = 256;
const MIN_REPLACED_BYTES = 64 * 1024;

type SavedRun = readonly [Latin1, string, number, number, Run["pause"], ...SetChange];

interface Saved {
  readonly version: number;
  /** The stream's last sequence, the time of that message if it exists, and the bytes lost to damage. */
  readonly seq: number;
  readonly time: number | null;
  readonly lost: number;
  readonly runs: readonly SavedRun[];
}

export const hasJournal = ({ store }: StreamContext): boolean => store.getNote(NAME) !== null;

export const exportRun = ({ key, sender, seq, time, pause, sequences }: Run): string =>
  JSON.stringify([key, sender, seq, time, pause, 0, sequences.entries] satisfies SavedRun);

/** Writes the results of `exportRun` into a restored stream. Throws a `SyntaxError` if one is malformed. */
export function restoreJournal(store: MessageStore, texts: readonly string[]): void {
  if (texts.length === 0) return;
  const runs = texts.map((text) => parseRun(text, store.lastSeq));
  const saved: Saved = { version: VERSION, seq: store.lastSeq, time: null, lost: 0, runs };
  store.openJournal(NAME).replace(utf8Bytes(JSON.stringify(saved)));
  store.setNote(NAME, String(store.lastSeq + 1));
}

function parseRun(text: string, lastSeq: number): SavedRun {
  const run: unknown = JSON.parse(text);
  const [key, sender, seq, time, pause, from, entries] = (Array.isArray(run)
    ? run
    : []) as unknown as SavedRun;
  const numbers =
    pause === null ? [seq, time] : [seq, time, pause?.seq, pause?.time, pause?.highest];
  const hasNames = typeof key === "string" && typeof sender === "string";
  if (
    hasNames &&
    numbers.every(Number.isFinite) &&
    seq <= lastSeq &&
    from === 0 &&
    areEntries(entries)
  )
    return [key, sender, seq, time, pause, from, entries];
  throw new SyntaxError("invalid IDs of a spool");
}

export class RunJournal {
  /** Set while the stream's messages are being read, when a record would claim too much. */
  isPaused = false;
  readonly #stream: StreamContext;
  readonly #runs: Runs;
  readonly #timer: Timer;
  #log: Journal | null = null;
  #changed: Run[] = [];
  /** The first message whose ID is not saved, and the stream's gaps and the time when it was stored. */
  #unsaved = { seq: 0, gaps: 0, at: 0 };
  #unsavedBytes = 0;
  /** The lowest sequence among the changes that no record has, and among those of the unsynced records. */
  #changedFrom = Infinity;
  #takenFrom = Infinity;
  #taken = 0;
  /** 0 if the next record must be a snapshot. */
  #snapshotBytes = 0;
  #isSaving = false;
  #isStopped = false;

  constructor(stream: StreamContext, runs: Runs) {
    this.#stream = stream;
    this.#runs = runs;
    this.#timer = stream.host.timer(() => this.#check());
  }

  /** Reads the runs. Returns the sequence of the last message that they cover. */
  *load(): Work<number> {
    const { store } = this.#stream;
    const first = Number(store.getNote(NAME));
    let last: Saved | null = null;
    let isValid = true;
    for (const bytes of this.#read()) {
      last = JSON.parse(textOf(bytes)) as Saved;
      if (!(isValid = last.version === VERSION)) break;
      for (const run of last.runs) this.#restore(run);
      this.#snapshotBytes ||= bytes.length;
      yield;
    }
    if (last !== null && !(isValid && this.#describesStore(last))) {
      this.#runs.clear();
      this.#snapshotBytes = 0;
      this.#use((log) => log.replace(this.#encode([], first - 1, null)));
      last = null;
    }
    // The last run may have ended before it synced these records.
    this.#takenFrom = last === null ? Infinity : 0;
    if (last !== null && this.#isQueue) this.#sync();
    return last?.seq ?? first - 1;
  }

  /** HOT PATH. See `SpoolIds.mayLack`. */
  mayLack(seq: number): boolean {
    return this.isPaused || seq >= this.#changedFrom || seq >= this.#takenFrom;
  }

  /** HOT PATH. The run has got the ID of this message. */
  changed(run: Run, seq: number): void {
    if (seq < this.#changedFrom) this.#changedFrom = seq;
    if (run.isChanged) return;
    run.isChanged = true;
    if (this.#changed.push(run) > 1) return;
    const { store, host } = this.#stream;
    if (!hasJournal(this.#stream)) store.setNote(NAME, String(seq));
    this.#unsaved = { seq, gaps: store.numDeleted, at: host.now() };
    if (!this.#timer.isSet) this.#timer.set(CHECK_INTERVAL);
  }

  /** HOT PATH. Called for every message of the stream. */
  count({ payloadStart, payloadEnd }: MessageView): void {
    const before = this.#unsavedBytes;
    this.#unsavedBytes += MESSAGE_BYTES + payloadEnd - payloadStart;
    if (before < MAX_UNSAVED_BYTES && this.#unsavedBytes >= MAX_UNSAVED_BYTES) this.#timer.set(0);
  }

  stop(): void {
    const { store } = this.#stream;
    this.#timer.clear();
    const isSynced = store.failure === null && store.syncedSeq >= store.lastSeq;
    if (!this.isPaused && isSynced && (this.#unsavedBytes > 0 || this.#isSaving)) {
      // The record that waits for its callback will not be written.
      if (this.#isSaving) this.#snapshotBytes = 0;
      this.#use(this.#take());
    }
    this.#isStopped = true;
  }

  /** The ID of a message that has left the stream could not be read again, so it is saved at once, unless syncs have an interval. */
  #check(): void {
    const { store, host, options } = this.#stream;
    const { seq, gaps, at } = this.#unsaved;
    const isChanged = this.#changed.length > 0;
    const isFull = this.#unsavedBytes >= MAX_UNSAVED_BYTES;
    const mayBeGone =
      options.syncsFirst && isChanged && (!store.has(seq) || store.numDeleted > gaps);
    const isDue = isFull || mayBeGone || (isChanged && host.now() - at >= MAX_UNSAVED_TIME);
    if (!isDue || this.#isSaving || this.isPaused) {
      if (isChanged || isFull) this.#timer.set(CHECK_INTERVAL);
      return;
    }
    const write = this.#take();
    this.#isSaving = true;
    store.sync((error) => {
      this.#isSaving = false;
      if (error !== null) this.#snapshotBytes = 0;
      else if (!this.#isStopped) this.#use(write);
      if (error === null && (mayBeGone || this.#isQueue) && !this.#isStopped) this.#sync();
    });
  }

  /** A work queue stores each ID separately until this log has synced it. */
  get #isQueue(): boolean {
    return this.#stream.config.retention === "workqueue";
  }

  #sync(): void {
    const taken = this.#taken;
    this.#log?.sync((error) => {
      const hasAll = error === null && taken === this.#taken && this.#snapshotBytes > 0;
      if (hasAll) this.#takenFrom = Infinity;
    });
  }

  /** Encodes the present state. Returns the function that writes it. */
  #take(): (log: Journal) => void {
    const { store } = this.#stream;
    const limit = Math.max(MIN_REPLACED_BYTES, 3 * this.#snapshotBytes);
    const isWhole = this.#snapshotBytes === 0 || (this.#log?.journalBytes ?? 0) > limit;
    const { byKey } = this.#runs;
    const runs = isWhole ? [...byKey.values()] : this.#changed;
    const saved = runs.map((run): SavedRun => {
      const { key, sender, seq, time, pause, sequences } = run;
      return [key, sender, seq, time, pause, ...sequences.takeChange(isWhole)];
    });
    for (const run of this.#changed) run.isChanged = false;
    this.#changed = [];
    this.#takenFrom = Math.min(this.#takenFrom, this.#changedFrom);
    this.#changedFrom = Infinity;
    this.#taken++;
    this.#unsavedBytes = 0;
    const bytes = this.#encode(saved, store.lastSeq, store.lastTime()?.time ?? null);
    if (isWhole) this.#snapshotBytes = bytes.length;
    return (log) => (isWhole ? log.replace(bytes) : log.append(bytes, 0, bytes.length));
  }

  #encode(runs: readonly SavedRun[], seq: number, time: number | null): Uint8Array {
    const lost = this.#stream.store.lost?.bytes ?? 0;
    return utf8Bytes(JSON.stringify({ version: VERSION, seq, time, lost, runs } satisfies Saved));
  }

  /** Damage, or a copy that was made while the server ran, can leave the stream behind this log. */
  #describesStore({ seq, time, lost }: Saved): boolean {
    const { store } = this.#stream;
    if (seq > store.lastSeq || (store.lost?.bytes ?? 0) > lost) return false;
    return time === null || (store.timeAt(seq)?.time ?? time) === time;
  }

  #restore([key, sender, seq, time, pause, ...change]: SavedRun): void {
    const runs = this.#runs;
    const run = runs.byKey.get(key) ?? runs.open(key, sender);
    const { size } = run.sequences;
    Object.assign(run, { seq, time, pause }).sequences.apply(change);
    runs.grew(run.sequences.size - size);
  }

  #read(): Uint8Array[] {
    let records: Uint8Array[] = [];
    this.#use((log) => (records = log.read()));
    return records;
  }

  /** Without this log, the stream only stores more repeats, so its errors must not stop the stream. */
  #use(action: (log: Journal) => void): void {
    const stream = this.#stream;
    try {
      action((this.#log ??= stream.store.openJournal(NAME)));
    } catch (error) {
      this.#snapshotBytes = 0;
      const what = `Stream '${stream.label}' cannot keep the IDs of spools across a restart`;
      stream.warnRarely(`${what}: ${messageOf(error)}`);
    }
  }
}
