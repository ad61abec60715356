/**
 * HOT PATH. Recognises a spool's repeats beyond the duplicate window, by their generated IDs.
 * Forgetting an ID can only cause a repeat. A wrong match would lose a message, so a message is a
 * repeat only if all of these hold:
 *
 * 1. The stream has stored exactly this ID. Messages overtake each other, so a higher one proves nothing.
 * 2. The spool has marked the message as possibly sent before. A tool that publishes it again does not.
 * 3. The message is old enough to be the one that was stored. A virtual machine that is resumed
 *    twice from one snapshot gives the same IDs to younger messages.
 */
import {
  detached,
  GENERATED_ID,
  type Latin1,
  type Millis,
  SPOOL_TOKEN_LENGTH,
} from "../../../core/index.ts";
import type { Work } from "../../base/worker.ts";
import type { MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import type { OwnerNames } from "../owners/names.ts";
import type { Publication } from "../publish/publication.ts";
import { exportRun, hasJournal, RunJournal } from "./journal.ts";
import { type Run, Runs, type Stored } from "./runs.ts";

const [FIRST_CHARACTER, ZERO] = [GENERATED_ID.charCodeAt(0), 48];
const MAX_DIGITS = 15;
/** How long a repeat may travel after its spool has noted its age. */
const MAX_TRAVEL_TIME: Millis = 120_000;
const ABANDONED_AFTER: Millis = 90 * 86_400_000;
/** The sender of the IDs that are read from the store. No leaf node's name has a blank. */
const RECOVERED = "the store";

/** The sequence in a generated ID, or 0. */
export function sequenceOf(id: Latin1): number {
  if (id.charCodeAt(0) !== FIRST_CHARACTER || id.length > SPOOL_TOKEN_LENGTH + MAX_DIGITS) return 0;
  let seq = 0;
  for (let at = SPOOL_TOKEN_LENGTH; at < id.length; at++) {
    const digit = id.charCodeAt(at) - ZERO;
    if (digit < 0 || digit > 9 || (digit === 0 && seq === 0)) return 0;
    seq = 10 * seq + digit;
  }
  return seq;
}

export class SpoolIds {
  /** Set if the messages have owners. One owner's IDs never match another's. */
  names: OwnerNames | null = null;
  readonly #stream: StreamContext;
  /** Null until the stream has a generated ID. The journal stays null in memory. */
  #runs: Runs | null = null;
  #journal: RunJournal | null = null;
  /** The messages up to this sequence of the stream were added before the present reading. */
  #coveredSeq = 0;
  #lastSeq = 0;
  #isReading = false;
  /** The last lookup. Messages arrive in bursts of one spool. */
  #owner: Latin1 = "";
  #token = "";
  #run: Run | undefined;

  constructor(stream: StreamContext) {
    this.#stream = stream;
  }

  get isSaved(): boolean {
    return hasJournal(this.#stream);
  }

  /** HOT PATH. Whether a crash could lose the ID of this message, if the message were gone. */
  mayLack(seq: number): boolean {
    return this.#journal === null ? this.isSaved : this.#journal.mayLack(seq);
  }

  /** Reads what was saved. Returns the first sequence whose message must be passed to `add`. */
  *load(): Work<number> {
    this.#isReading = true;
    if (this.#journal !== null) this.#journal.isPaused = true;
    if (this.#runs === null && this.isSaved && !this.#stream.isStopped) {
      this.#open();
      this.#lastSeq = this.#journal === null ? 0 : yield* this.#journal.load();
    }
    this.#coveredSeq = Math.max(this.#coveredSeq, this.#lastSeq);
    return this.#runs === null ? Infinity : this.#coveredSeq + 1;
  }

  /** All stored messages have been passed to `add`. */
  loaded(): void {
    this.#isReading = false;
    if (this.#journal !== null) this.#journal.isPaused = false;
  }

  /** If the message is a repeat, a sequence of the stream at or after its first copy. Otherwise 0. */
  find(id: Latin1, pub: Publication): number {
    const seq = this.#runs === null ? 0 : sequenceOf(id);
    const run = seq === 0 ? undefined : this.#runOf(id, pub.view);
    if (run === undefined || !run.sequences.has(seq)) return 0;
    const age = pub.repeatAge;
    const stored = run.pause !== null && seq <= run.pause.highest ? run.pause : run;
    return age >= 0 && this.#ageOf(stored) <= age + MAX_TRAVEL_TIME ? stored.seq : 0;
  }

  /** Called for each message that gets a sequence; `id` is empty if it has none. */
  add(id: Latin1, view: MessageView): void {
    if (view.seq <= this.#coveredSeq) return;
    const seq = sequenceOf(id);
    // Only a message that is published to the stream can have a mark.
    // A client is no spool, and may only have copied the ID.
    const mayBeSpooled = seq > 0 && (this.#isReading || this.#stream.bus.leafSender() !== null);
    if (mayBeSpooled && this.#stream.config.subjects.length > 0) this.#remember(id, seq, view);
    if (this.#runs === null) return;
    if (view.seq > this.#lastSeq) this.#lastSeq = view.seq;
    this.#journal?.count(view);
  }

  export(): string[] {
    return [...(this.#runs?.byKey.values() ?? [])].sort((a, b) => b.seq - a.seq).map(exportRun);
  }

  stop(): void {
    this.#journal?.stop();
    this.#runs?.clear();
    this.#token = "";
    this.#coveredSeq = Infinity;
  }

  #remember(id: Latin1, seq: number, view: MessageView): void {
    const runs = this.#runs ?? this.#open();
    const run = this.#runOf(id, view) ?? (this.#run = runs.open(this.#key, this.#sender));
    const { sequences, pause } = run;
    const { size } = sequences;
    if (sequences.has(seq)) {
      // A work queue's message can be read twice: as a stored one, and as one that has left.
      if (view.seq <= run.seq) return;
      // The ID may be in use for another message, and so may its neighbours.
      sequences.keepLast(0);
    }
    if (pause !== null && seq <= pause.highest) run.pause = null;
    if (view.time - run.time > MAX_TRAVEL_TIME && sequences.size > 0 && seq > sequences.highest)
      run.pause = { seq: run.seq, time: run.time, highest: sequences.highest };
    sequences.add(seq);
    if (view.seq > run.seq) {
      run.seq = view.seq;
      run.time = view.time;
    }
    this.#journal?.changed(run, view.seq);
    if (sequences.size !== size && runs.grew(sequences.size - size)) this.#token = "";
  }

  #open(): Runs {
    const stream = this.#stream;
    const runs = new Runs(stream.memory.spoolIds, (run) => this.#ageOf(run) > ABANDONED_AFTER);
    if (stream.store.kind === "file") this.#journal = new RunJournal(stream, runs);
    if (this.#journal !== null) this.#journal.isPaused = this.#isReading;
    return (this.#runs = runs);
  }

  #runOf(id: Latin1, view: MessageView): Run | undefined {
    const owner = this.names === null ? "" : this.names.of(view);
    if (this.#token !== "" && owner === this.#owner && id.startsWith(this.#token)) return this.#run;
    this.#owner = owner;
    this.#token = id.slice(0, SPOOL_TOKEN_LENGTH);
    return (this.#run = this.#runs?.byKey.get((this.#token + owner) as Latin1));
  }

  /** The key of the last lookup, as a string that keeps no message alive. */
  get #key(): Latin1 {
    return detached(this.#token + this.#owner) as Latin1;
  }

  get #sender(): string {
    return detached(this.#owner) || (this.#isReading ? RECOVERED : this.#stream.bus.leafName());
  }

  #ageOf({ seq, time }: Stored): Millis {
    const { clock } = this.#stream;
    return clock.date() - clock.dateOf(seq, time);
  }
}
