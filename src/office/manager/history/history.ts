/**
 * Follows all requests of a fleet, and reads each stored message once. The open requests are entries
 * of a ledger. A request that ends moves to the tally of its ID.
 */
import { RESULTS_STREAM, resultSubject } from "../../../fleet/contract/names.ts";
import { isRequestId, STATE_HEADER } from "../../../fleet/contract/request.ts";
import type { RequestState } from "../../../fleet/contract/rows.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { type Consumers, readConsumers, readSomeConsumers } from "../consumers.ts";
import { type Command, scanCommands } from "../requests/commands.ts";
import type { Verdict } from "../requests/judge.ts";
import { type Entry, isAnswer, Ledger, replacesResult } from "../requests/ledger.ts";
import { journalOf, type Note } from "../requests/records.ts";
import { reportedState, verdictOf } from "../requests/rows.ts";
import { addresseesIn, findings, namesOf, readCases, readStored } from "../requests/survey.ts";
import { scan } from "../scan.ts";
import type { Stored } from "../stored.ts";
import { Cursor } from "./cursor.ts";
import { type Ended, Tally } from "./tally.ts";

const PREFIX_LENGTH = resultSubject("", "").length - 1;
const [MANAGER, RECORD] = ["frond/", "request."];

export class History extends Ledger {
  /** By ID. An ID that has only open requests may lack one. */
  readonly tallies = new Map<string, Tally>();
  /** The names of the tallies' devices, and their numbers. */
  readonly names: string[] = [];
  readonly numbers = new Map<string, number>();
  /** Of the entries, at the last call of `judge`. */
  readonly verdicts = new WeakMap<Entry, Verdict>();
  readonly results = new Cursor();
  readonly #commands = new Cursor();
  readonly #api: JetStreamApi;
  readonly #onResult: ((stored: Stored) => void) | undefined;
  /** The commands of the entries, by sequence. */
  #stored = new Map<number, Command>();
  #hasDeletedCommands = false;
  #isOutdated = false;
  readonly #counted = new WeakSet<Note>();

  /** `onResult` gets each message of `FLEET_RESULTS`, without its payload. */
  constructor(api: JetStreamApi, onResult?: (stored: Stored) => void) {
    super(api, {});
    this.#api = api;
    this.#onResult = onResult;
  }

  /** A stream was replaced, or has lost results other than its oldest. Only a new history can tell which. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** The results come first, so that no ended request needs an entry. */
  override async update(): Promise<void> {
    const stream = await this.#api.existingStream(RESULTS_STREAM);
    const { results } = this;
    const [from, to] = [Math.max(results.next, stream.state.first_seq), stream.state.last_seq];
    if (results.check(stream) !== "nothing") this.#isOutdated = true;
    await scan(this.#api, { stream: RESULTS_STREAM, from, to }, (stored) => {
      results.saw(stored.seq);
      this.#onResult?.(stored);
      this.#addResult(stored);
    });
    results.next = Math.max(results.next, to + 1);
    await this.updateRecords(to);
    for (const tally of this.tallies.values()) this.#trim(tally);
  }

  override apply(note: Note): void {
    const { id, name, event, seq, state } = note;
    const tally = this.#tallyOf(id);
    const isPlan = event === "planned" || event === "refused";
    let row = tally.get(this.#numberOf(name));
    if (state !== undefined) {
      row ??= this.#end(tally, name, reportedState(state));
      row.isSummarized = true;
    }
    if (row === undefined) {
      tally.sentAt(note.time);
      return super.apply(note);
    }
    // Another client can publish an ID again after it has expired.
    if (row.result === 0 && !row.isSummarized && !isPlan && seq > row.seq) {
      tally.delete(row);
      return super.apply(note);
    }
    // After a refusal, the ID can be planned again with another payload.
    if (event !== "refused") row.terms ||= tally.addTerms(note);
    else if (row.seq === 0 && tally.termsOf(row.terms, name)?.digest === note.digest) row.terms = 0;
    if (!isPlan) row.seq ||= seq;
    tally.set(row);
  }

  /**
   * Reads the commands that are new since the last call. Call `update` first. `visit` also learns
   * whether a command is a request that is open at some device.
   */
  async readCommands(
    stream: StreamInfo,
    known?: Consumers,
    visit?: (command: Command, isOpen: boolean) => void,
  ): Promise<void> {
    const [api, cursor, { last_seq }] = [this.#api, this.#commands, stream.state];
    const change = cursor.check(stream);
    this.#isOutdated ||= change === "replaced";
    this.#hasDeletedCommands ||= change === "deletions";
    this.applyJournal(stream);
    if (this.#hasDeletedCommands)
      this.#stored = await readStored(
        api,
        stream,
        this.#copies.filter(({ seq }) => this.#stored.has(seq)),
      );
    this.#hasDeletedCommands = false;
    for (const seq of this.#stored.keys()) if (seq < cursor.first) this.#stored.delete(seq);
    if (cursor.next > last_seq) return;
    const addressees = addresseesIn(stream, known ?? (await readConsumers(api, stream, [])));
    const open = new Set(this.#copies.map(({ seq }) => seq));
    await scanCommands(api, stream, { from: cursor.next }, (command) => {
      const { id, seq, subject } = command;
      cursor.saw(seq);
      if (id === "") return visit?.(command, false);
      if (open.has(seq)) this.#stored.set(seq, command);
      for (const name of addressees(subject)) {
        if (this.tallies.get(id)?.get(this.#numberOf(name))?.seq === seq) continue;
        if (open.has(seq) && name === subject) continue;
        this.adopt(command, name);
        if (this.get(id, name) !== undefined) this.#stored.set(seq, command);
      }
      visit?.(command, this.#stored.has(seq));
    });
    cursor.next = last_seq + 1;
  }

  /** Gives each entry its verdict, after `readCommands`. Resolves with the notes that are worth recording. */
  async judge(stream: StreamInfo): Promise<Note[]> {
    const consumers = await readSomeConsumers(this.#api, stream, namesOf(this.open));
    const sources = {
      stream,
      now: clockOf(stream)(),
      stored: this.#stored,
      consumers,
      counted: this.#counted,
    };
    const found = await readCases(this.#api, this, sources);
    const notes = findings(this, found);
    for (const note of notes)
      if (note.event !== "sent" || note.consumer !== undefined) this.apply(note);
    const stored = new Map<number, Command>();
    const journaled = new Set(journalOf(stream).map(({ id }) => id));
    for (const [entry, cases] of found.cases) {
      const [verdict, tally] = [verdictOf(entry, found), this.#tallyOf(entry.id)];
      const commands = cases.flatMap(({ note }) => this.#stored.get(note.seq) ?? []);
      this.verdicts.set(entry, verdict);
      for (const command of commands) stored.set(command.seq, command);
      if (commands.length > 0) continue;
      const isRecorded =
        tally.lastRecord >= Math.max(1, this.results.first) || journaled.has(entry.id);
      if (!isRecorded) this.remove(entry);
      else if (verdict.state === "expired" || verdict.state === "cancelled")
        tally.set(this.#end(tally, entry.name, verdict.state));
    }
    this.#stored = stored;
    return notes;
  }

  get #copies(): Note[] {
    return this.entries.flatMap(({ copies }) => [...copies.values()]);
  }

  #addResult(stored: Stored): void {
    const { subject, seq, time, headers } = stored;
    const dot = subject.indexOf(".", PREFIX_LENGTH);
    const name = subject.slice(PREFIX_LENGTH, dot);
    const isRecord = name === MANAGER && subject.startsWith(RECORD, dot + 1);
    const id = subject.slice(dot + 1 + (isRecord ? RECORD.length : 0));
    const state = headers.get(STATE_HEADER);
    if (!isRequestId(id) || (!isRecord && state === undefined)) return;
    let tally = this.#tallyOf(id);
    // `prune` has freed the ID or summarized it. In both cases, the new messages say everything.
    if (tally.last > 0 && tally.last < this.results.first) {
      this.tallies.delete(id);
      for (const entry of this.entriesOf(id)) if (entry.plan !== undefined) this.remove(entry);
      tally = this.#tallyOf(id);
    }
    tally.first = Math.min(tally.first, seq);
    tally.last = seq;
    tally.time ||= time;
    if (isRecord) {
      tally.lastRecord = seq;
      return;
    }
    const row = tally.get(this.#numberOf(name)) ?? this.#end(tally, name, "unknown");
    if (row.result >= this.results.first && !replacesResult(stored, row.isAnswered)) return;
    row.state = reportedState(state);
    row.result = seq;
    row.isAnswered = row.state === "done" || isAnswer(stored);
    tally.set(row);
  }

  /** Returns the row that replaces a request's entry, if it has one. */
  #end(tally: Tally, name: string, state: RequestState): Ended {
    const [device, entry] = [this.#numberOf(name), this.get(tally.id, name)];
    const row = {
      device,
      state,
      isAnswered: false,
      isSummarized: false,
      result: 0,
      seq: 0,
      terms: 0,
    };
    if (entry === undefined) return row;
    this.remove(entry);
    const copy = [...entry.copies.values()].at(-1);
    const note = entry.plan ?? copy;
    return { ...row, seq: copy?.seq ?? 0, terms: note ? tally.addTerms(note) : 0 };
  }

  /** Drops what the stream has removed as its oldest messages. */
  #trim(tally: Tally): void {
    const { first } = this.results;
    const isGone = tally.last > 0 ? tally.last < first : tally.size === 0;
    if (isGone && this.entriesOf(tally.id).length === 0) this.tallies.delete(tally.id);
    else if (tally.first < first) {
      tally.first = first;
      for (const row of tally.rows) {
        const isInRecord = (row.isSummarized || row.result === 0) && tally.lastRecord >= first;
        if (row.result < first && !isInRecord) tally.delete(row);
      }
    }
  }

  #tallyOf(id: string): Tally {
    const tally = this.tallies.getOrInsertComputed(id, () => new Tally(id));
    return tally;
  }

  #numberOf(name: string): number {
    const number = this.numbers.getOrInsertComputed(name, () => this.names.push(name) - 1);
    return number;
  }
}
