/**
 * A write-ahead log for the configurations of all consumers of a server. Each consumer has files of its
 * own, which cannot share an fsync. A change is therefore synced here, and stays until those files are.
 */
import { messageOf, type Millis, utf8Bytes } from "../../core/index.ts";
import {
  ByteReader,
  ByteWriter,
  type Completion,
  Log,
  type LogOptions,
  RecordView,
  runSteps,
  startOrFail,
  type Steps,
  textOf,
} from "../../storage/index.ts";
import type { Syncable } from "./background-syncs.ts";

const VERSION = 2;
const NO_WITNESS = 0;
const SEGMENT_BYTES = 1024 * 1024;
/** The consumers' files are synced after this delay, so that a burst of changes has the disk to itself. */
const CHECKPOINT_DELAY: Millis = 10_000;
const READ_ATTEMPTS = 3;
const LABEL = "the recent changes of consumers";

export interface ConsumerChange {
  /** The consumer's folder. */
  readonly folder: string;
  readonly name: string;
  readonly meta: string;
  /** The consumer's state, and the last record of its journal at that time. */
  readonly snapshot: Uint8Array;
  readonly journalSeq: number;
  readonly startAhead: number;
}

interface Replayable extends Syncable {
  supersedes(change: ConsumerChange): boolean;
  redo(change: ConsumerChange): void;
}

interface LoggedChange extends ConsumerChange {
  readonly version: number;
  /** Records of 0.7.0 to 1.1.0 name an empty file, and are void if a run that ignored them has deleted it. */
  readonly witness: number;
}

interface Entry {
  readonly seq: number;
  /** Null while the consumer is not open. */
  journal: Syncable | null;
  /** Null unless it is a change of the last run. */
  readonly recovered: LoggedChange | null;
}

type ChangesPlace = Pick<LogOptions, "disk" | "host" | "folder" | "cipher">;

export class ConsumerChanges {
  readonly #place: ChangesPlace;
  /** The files that recovered changes name. */
  readonly #witnesses = new Set<string>();
  /** The last change of each consumer, by its folder. */
  readonly #entries = new Map<string, Entry>();
  /** Forgotten changes whose removal is not synced, by folder. */
  readonly #removing = new Map<string, Entry>();
  /** Null until it is needed, and if it cannot be opened. */
  #log: Log | null = null;
  #isUnusable = false;
  /** The files of a consumer have shown that a later run ignored the records of version 1. */
  #wasIgnored = false;
  /** Set from the scheduling of a checkpoint until its end. */
  #cancelCheckpoint: (() => void) | null = null;

  constructor(place: ChangesPlace) {
    this.#place = place;
    if (this.#mayHaveFiles()) this.#open();
  }

  /** Whether a start could apply a change to this consumer, and so replace a newer configuration. */
  has(folder: string): boolean {
    return this.#entries.has(folder) || this.#removing.has(folder);
  }

  /** Whether recovery must keep this file. */
  needs(path: string): boolean {
    return this.#witnesses.has(path);
  }

  /** Calls back when the change would survive a power cut. */
  save(change: ConsumerChange, journal: Syncable, done: Completion): void {
    const log = this.#open();
    if (log === null) return journal.sync(done);
    const hasEarlier = this.has(change.folder);
    const synced: Completion = (error) =>
      error === null || hasEarlier ? done(error) : journal.sync(done);
    if (log.failure !== null) return synced(log.failure);
    const seq = log.append(encode(change));
    this.#replace(change.folder, { seq, journal, recovered: null });
    this.#scheduleCheckpoint();
    log.sync(synced);
  }

  /** The names of the consumers below a folder that have a change to replay. */
  recoveredBelow(parent: string): string[] {
    return this.#below(parent).flatMap(([, { recovered }]) => recovered?.name ?? []);
  }

  /** Applies the last run's change of a consumer. The change of an offline consumer stays in the log. */
  replay(folder: string, journal: Replayable): void {
    const entry = this.#entries.get(folder);
    if (!entry?.recovered || entry.journal !== null) return;
    if (entry.recovered.version === 1) {
      this.#wasIgnored ||= journal.supersedes(entry.recovered);
      if (this.#wasIgnored) return this.forget(folder);
    }
    journal.redo(entry.recovered);
    entry.journal = journal;
    this.#scheduleCheckpoint();
  }

  /** The consumer's files were closed unsynced, so its change stays for the next time that they are opened. */
  detach(folder: string): void {
    const entry = this.#entries.get(folder);
    if (entry !== undefined) entry.journal = null;
  }

  /** The consumer was deleted, or its own files are synced. */
  forget(folder: string): void {
    const entry = this.#entries.get(folder);
    if (entry === undefined) return;
    this.#entries.delete(folder);
    this.#log?.remove(entry.seq, true);
    this.#removing.set(folder, entry);
    // A change that came back would revive a deleted consumer.
    this.#log?.sync((error) => {
      if (error === null && this.#removing.get(folder) === entry) this.#removing.delete(folder);
    });
  }

  /** Calls back when no forgotten change can return. */
  sync(done: Completion): void {
    if (this.#log === null) done(null);
    else this.#log.sync(done);
  }

  /** The folder of a consumer or of a stream was deleted. */
  forgetFolder(parent: string): void {
    if (isConsumerFolder(parent)) return this.forget(parent);
    for (const [folder] of this.#below(parent)) this.forget(folder);
  }

  /** Call it after the consumers have closed. An empty log leaves no files. */
  close(done: () => void): void {
    const log = this.#log;
    this.#log = null;
    this.#isUnusable = true;
    this.#cancelCheckpoint?.();
    this.#entries.clear();
    if (log === null) return done();
    log.close(() => {
      if (log.index.count > 0) done();
      else runSteps(this.#place.host, this.#removeFiles(), () => done());
    });
  }

  #mayHaveFiles(): boolean {
    try {
      return this.#place.disk.list(this.#place.folder).length > 0;
    } catch {
      return true;
    }
  }

  *#removeFiles(): Steps {
    for (const path of [this.#place.folder, ...this.#witnesses])
      yield (done) => this.#place.disk.remove(path, done);
  }

  #open(attempt = 1): Log | null {
    if (this.#log !== null || this.#isUnusable) return this.#log;
    try {
      const settings = { syncInterval: CHECKPOINT_DELAY, segmentBytes: SEGMENT_BYTES };
      this.#log = new Log({ ...this.#place, ...settings, label: LABEL, isQueue: true });
    } catch (error) {
      if (attempt < READ_ATTEMPTS) return this.#open(attempt + 1);
      this.#isUnusable = true;
      this.#place.host.log("warn", `Cannot read ${LABEL}: ${messageOf(error)}`);
      // At a later start, its changes would replace newer ones.
      startOrFail(
        (done) => this.#place.disk.remove(this.#place.folder, done),
        () => {},
      );
      return null;
    }
    const { index } = this.#log;
    for (let seq = index.next(0); seq !== 0; seq = index.next(seq + 1)) {
      const recovered = this.#read(this.#log, seq);
      if (recovered !== null) this.#replace(recovered.folder, { seq, journal: null, recovered });
    }
    for (const [folder, { recovered }] of this.#entries) {
      const witness = recovered?.witness ?? NO_WITNESS;
      if (witness !== NO_WITNESS && !this.#findWitness(folder, witness)) this.forget(folder);
    }
    return this.#log;
  }

  #findWitness(consumer: string, id: number): boolean {
    // A consumer's folder is `<account>/<stream>/consumers/<consumer>`.
    const path = `${consumer.split("/").slice(0, -3).join("/")}/deleted.witness-${id}`;
    try {
      if (this.#place.disk.size(path) < 0) return false;
    } catch {
      // Only a missing file voids the change.
    }
    this.#witnesses.add(path);
    return true;
  }

  #below(parent: string): [string, Entry][] {
    const prefix = `${parent}/`;
    return [...this.#entries].filter(([folder]) => folder.startsWith(prefix));
  }

  #replace(folder: string, entry: Entry): void {
    const earlier = this.#entries.get(folder);
    if (earlier !== undefined) this.#log?.remove(earlier.seq);
    this.#entries.set(folder, entry);
  }

  #read(log: Log, seq: number): LoggedChange | null {
    const record = new RecordView();
    let cause = "";
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      try {
        if (log.read(seq, record))
          return decode(new ByteReader(record.bytes, record.start, record.end));
      } catch (error) {
        cause = `: ${messageOf(error)}`;
      }
    }
    this.#place.host.log("warn", `Cannot read one of ${LABEL}${cause}`);
    log.remove(seq, true);
    return null;
  }

  #scheduleCheckpoint(): void {
    const { host } = this.#place;
    this.#cancelCheckpoint ??= host.after(CHECKPOINT_DELAY, () => {
      runSteps(host, this.#checkpoint(), () => {
        this.#cancelCheckpoint = null;
        if ([...this.#entries.values()].some(({ journal }) => journal !== null))
          this.#scheduleCheckpoint();
      });
    });
  }

  /** Syncs one consumer at a time, so that the syncs which clients wait for do not queue behind them. */
  *#checkpoint(): Steps {
    const synced: [string, Entry][] = [];
    for (const [folder, entry] of new Map(this.#entries)) {
      const { journal } = entry;
      if (journal === null || this.#entries.get(folder) !== entry) continue;
      yield (done) =>
        journal.sync((error) => {
          if (error === null) synced.push([folder, entry]);
          done(null);
        });
    }
    for (const [folder, entry] of synced)
      if (this.#entries.get(folder) === entry) this.forget(folder);
  }
}

/** A stream's folder is named after its account's, which ends with a hash. */
const isConsumerFolder = (folder: string): boolean => folder.split("/").at(-2) === "consumers";

function encode(change: ConsumerChange): Uint8Array {
  const { folder, name, meta, journalSeq, startAhead, snapshot } = change;
  const out = new ByteWriter().varint(VERSION).varint(NO_WITNESS).varint(journalSeq);
  for (const text of [folder, name, meta]) {
    const bytes = utf8Bytes(text);
    out.varint(bytes.length).put(bytes);
  }
  return out.varint(startAhead).put(snapshot).written();
}

/** Null for another version. */
function decode(body: ByteReader): LoggedChange | null {
  const version = body.varint();
  if (version !== 1 && version !== VERSION) return null;
  const witness = version === 1 ? NO_WITNESS : body.varint();
  const text = (): string => textOf(body.take(body.varint()));
  const head = { journalSeq: body.varint(), folder: text(), name: text(), meta: text() };
  return {
    ...head,
    version,
    witness,
    startAhead: body.varint(),
    snapshot: Uint8Array.from(body.take(body.remaining)),
  };
}
