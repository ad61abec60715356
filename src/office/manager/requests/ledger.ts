/** Collects the records and results of requests from `FLEET_RESULTS`, for the length of one operation. */
import { printable } from "../../../core/index.ts";
import { RESULTS_STREAM, resultSubject } from "../../../fleet/contract/names.ts";
import {
  ERROR_CODE_HEADER,
  isRequestId,
  LATE_HEADER,
  STATE_HEADER,
} from "../../../fleet/contract/request.ts";
import { CODES, hasCode, type JetStreamApi, type StreamInfo } from "../api.ts";
import { badArgument, FleetError } from "../errors.ts";
import { type Range, scan } from "../scan.ts";
import type { Stored } from "../stored.ts";
import type { Command } from "./commands.ts";
import { journalOf, type Note, notesOf, readRecord, recordSubject } from "./records.ts";

/** A request at one device. */
export interface Entry {
  readonly id: string;
  readonly name: string;
  /** The last `planned` or `refused`. Absent if another client has published the request. */
  plan?: Note;
  refusals: number;
  /** The last note of each sequence. Another client may have published the same ID twice. */
  readonly copies: Map<number, Note>;
  result?: Stored;
  /** The state of a result that `prune` has deleted. */
  pruned?: string;
}

export interface Scope {
  readonly id?: string;
  readonly names?: readonly string[] | undefined;
  readonly withAnswers?: boolean;
}

/** Whether a program's answer has caused a result. */
export const isAnswer = ({ headers, size }: Stored): boolean =>
  size > 0 ||
  headers.get(STATE_HEADER) === "done" ||
  headers.has(ERROR_CODE_HEADER) ||
  headers.has(LATE_HEADER);

/** The first result of a request counts, unless it is no answer and a late answer follows. */
export const replacesResult = ({ headers }: Stored, isAnswered: boolean): boolean =>
  !isAnswered && headers.has(LATE_HEADER);

export class Ledger {
  readonly scope: Scope;
  readonly #api: JetStreamApi;
  readonly #names: ReadonlySet<string> | undefined;
  /** By ID and name. */
  readonly #entries = new Map<string, Map<string, Entry>>();
  /** The next sequence to read, by filter. */
  readonly #next = new Map<string, number>();
  readonly #unrecorded = new WeakSet<Note>();
  #hasNewerRecord = false;

  constructor(api: JetStreamApi, scope: Scope) {
    if (scope.id !== undefined && !isRequestId(scope.id))
      throw badArgument(`"${printable(scope.id)}" is no ID: use 1 to 64 letters, digits, - and _`);
    this.#api = api;
    this.scope = scope;
    this.#names = scope.names && new Set(scope.names);
  }

  get entries(): Entry[] {
    return [...this.#entries.keys()].flatMap((id) => this.entriesOf(id));
  }

  /** The entries that have never had a result. */
  get open(): Entry[] {
    return this.entries.filter(
      ({ result, pruned }) => result === undefined && pruned === undefined,
    );
  }

  entriesOf(id: string): Entry[] {
    return [...(this.#entries.get(id)?.values() ?? [])];
  }

  get(id: string, name: string): Entry | undefined {
    return this.#entries.get(id)?.get(name);
  }

  /** Reads what the stream has stored since the last call. `prune` writes a record before it deletes a result. */
  async update(): Promise<void> {
    await this.updateResults();
    await this.updateRecords();
  }

  async updateRecords(to = Infinity, mayLag = false): Promise<void> {
    await this.#read(
      recordSubject(this.scope.id ?? "*"),
      { withPayloads: true, to, mayLag },
      (stored) => {
        const notes = readRecord(stored);
        this.#hasNewerRecord ||= notes === null;
        for (const note of notes ?? []) this.apply(note);
      },
    );
    if (this.#hasNewerRecord)
      throw new FleetError(
        "REFUSED",
        "a later release of Frond has recorded a request: use that release",
      );
  }

  updateResults(mayLag = false): Promise<void> {
    const { id = "*", names, withAnswers: withPayloads = false } = this.scope;
    const [only = "*"] = names?.length === 1 ? names : [];
    return this.#read(resultSubject(only, id), { withPayloads, mayLag }, (stored) => {
      const [name = "", own = ""] = stored.subject.split(".").slice(-2);
      if (
        !stored.headers.has(STATE_HEADER) ||
        !isRequestId(own) ||
        this.#names?.has(name) === false
      )
        return;
      const entry = this.#entry(own, name);
      if (entry.result === undefined || replacesResult(stored, isAnswer(entry.result)))
        entry.result = stored;
    });
  }

  applyJournal(stream: StreamInfo): void {
    const records = journalOf(stream).filter(({ id }) => id === (this.scope.id ?? id));
    for (const note of records.flatMap(notesOf)) this.apply(note);
  }

  apply(note: Note): void {
    if (this.#names?.has(note.name) === false) return;
    const entry = this.#entry(note.id, note.name);
    const { plan } = entry;
    if (note.event === "planned" || note.event === "refused") {
      // Of two senders with different requests, the first plan in the stream wins.
      if (plan?.event === "planned" && plan.digest !== note.digest) return;
      // An earlier sender may still be publishing, so the search begins where that one began.
      entry.plan = plan ? { ...note, seq: Math.min(note.seq, plan.seq) } : note;
      if (note.event === "refused") entry.refusals++;
      return;
    }
    if (note.digest !== undefined) entry.plan ??= { ...note, event: "planned" };
    if (note.state !== undefined) entry.pruned = note.state;
    if ((entry.copies.get(note.seq)?.event ?? "sent") === "sent") entry.copies.set(note.seq, note);
  }

  /** Adds a request that was found in the command stream, unless a record has it. */
  adopt(command: Command, name: string): void {
    if (this.get(command.id, name)?.copies.has(command.seq) === true) return;
    const { id, seq, time, ttl, subject } = command;
    const note: Note = { id, name, event: "sent", seq, time, ttl, subject };
    this.apply(note);
    if (this.get(id, name) !== undefined) this.#unrecorded.add(note);
  }

  isRecorded(note: Note): boolean {
    return !this.#unrecorded.has(note);
  }

  protected remove({ id, name }: Entry): void {
    this.#entries.get(id)?.delete(name);
    if (this.#entries.get(id)?.size === 0) this.#entries.delete(id);
  }

  #entry(id: string, name: string): Entry {
    const byName = this.#entries.get(id) ?? new Map<string, Entry>();
    const entry = byName.get(name) ?? { id, name, refusals: 0, copies: new Map<number, Note>() };
    this.#entries.set(id, byName.set(name, entry));
    return entry;
  }

  async #read(
    filter: string,
    more: Omit<Range, "stream">,
    visit: (stored: Stored) => void,
  ): Promise<void> {
    const [from, to] = [this.#next.get(filter) ?? 1, more.to ?? Infinity];
    await scan(this.#api, { ...more, stream: RESULTS_STREAM, filter, from }, (stored) => {
      this.#next.set(filter, stored.seq + 1);
      visit(stored);
    }).catch((error: unknown) => {
      throw hasCode(error, CODES.streamNotFound) ? this.#api.noStream(RESULTS_STREAM) : error;
    });
    if (from <= to && to < Infinity) this.#next.set(filter, to + 1);
  }
}
