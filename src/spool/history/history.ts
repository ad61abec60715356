/**
 * HOT PATH. What a spool has removed without a confirmation, and in a fleet also what an audit needs to
 * explain every other sequence. It is saved in the same write as the removals. See `docs/internals/audit.md`.
 */
import {
  type HistoryEntry,
  type HistoryKind,
  type HistoryRun,
  isLossKind,
  type LazyMap,
  LOSS_KINDS,
  type LossKind,
  type Millis,
  NO_ENTRIES,
  readEntries,
  readHistory,
  RUN_NAME_LENGTH,
  SPOOL_NAME_LENGTH,
  withEntry,
  writeEntries,
  writeHistory,
} from "../../core/index.ts";
import type { Log } from "../../storage/index.ts";
import type { SpoolLoss } from "../types.ts";
import { extend, keyOf, merged } from "./entries.ts";

/** The second note has only the entries that still grow, so that a full spool writes little. */
const [NOTE, OPEN_NOTE] = ["history", "history.open"];
const MAX_ENTRIES = 40;
const MAX_RUNS = 24;
const MAX_PAUSES = 12;
const MIN_PAUSE: Millis = 1000;
/** A status that nobody has asked for must stay small, because a line may be metered. */
const ROUTINE = { runs: 2, entries: 6 };
/** A loss that does not continue the previous one starts a new entry after a pause of this length. */
const LOSS_PAUSE: Millis = 10_000;
/** Any other entry ends at this age. */
const ENTRY_TIME: Millis = 3_600_000;

interface Open {
  readonly entry: HistoryEntry;
  readonly openedAt: Millis;
  extendedAt: Millis;
}

type OpenEntries = LazyMap<HistoryKind, Open>;

export interface HistoryClocks {
  now(): Millis;
  /** The date that a message would get now. It is negative if it is uncertain. */
  date(): number;
}

export class History {
  /** How this run's IDs start: with the names of the spool and of the run. It is empty outside a fleet. */
  idPrefix = "";
  /** A fleet's previous run had no clean stop. */
  readonly followsCrash: boolean;
  readonly #log: Log;
  readonly #clocks: HistoryClocks;
  #origin: HistoryRun;
  #runs: HistoryRun[];
  #closed: HistoryEntry[];
  /** By kind, the entry with sequences and the one without. */
  readonly #open: [OpenEntries, OpenEntries] = [NO_ENTRIES, NO_ENTRIES];
  /** What the last clean stop has saved. `last` is -1 after any other end. */
  #end: { readonly last: number; readonly lastDate: number };
  /** This run, once a fleet has begun it. */
  #run: HistoryRun | null = null;
  /** The dates that this run's clock has given. */
  readonly #ownDates = new WeakSet<object>();
  #pauses: HistoryEntry[] = [];
  #lastDate = 0;
  #isChanged = false;
  #isOpenChanged = false;
  #damaged = 0;
  readonly #scratch: { -readonly [Key in keyof HistoryEntry]: HistoryEntry[Key] } = {
    kind: "exempt",
    count: 1,
    first: 0,
    last: 0,
    from: 0,
    to: 0,
  };

  constructor(log: Log, clocks: HistoryClocks) {
    this.#log = log;
    this.#clocks = clocks;
    const saved = readHistory(log.getNote(NOTE) ?? "");
    this.#origin = saved?.origin ?? { name: "", first: 0, date: 0 };
    this.#runs = [...(saved?.runs ?? [])];
    this.#end = saved ?? { last: -1, lastDate: 0 };
    this.followsCrash = this.isAudited && this.#end.last < 0;
    this.#closed = [...(saved?.entries ?? [])];
    // A torn write may have saved only the first note, which then has these entries too.
    const isClosed = (open: HistoryEntry): boolean =>
      this.#closed.some(
        (one) =>
          keyOf(one) === keyOf(open) &&
          (open.first > 0
            ? one.first === open.first && one.count >= open.count
            : one.from === open.from && one.to >= open.to),
      );
    const open = saved === null ? [] : (readEntries(log.getNote(OPEN_NOTE) ?? "") ?? []);
    for (const entry of open.filter((one) => !isClosed(one))) this.#setOpen(entry, -Infinity);
  }

  /** A fleet has used the spool, so the history explains every sequence. */
  get isAudited(): boolean {
    return this.#origin.name !== "";
  }

  get entries(): HistoryEntry[] {
    const open = this.#open.flatMap((map) => Array.from(map.values(), ({ entry }) => entry));
    return [...this.#closed, ...open].filter(({ count, kind }) => count > 0 || kind === "unknown");
  }

  get losses(): SpoolLoss[] {
    const dateOf = (date: number): Date | null => (date > 0 ? new Date(date) : null);
    return this.entries.flatMap(({ kind, count, first, last, from, to }) => {
      if (!isLossKind(kind)) return [];
      const [firstSeq, lastSeq] = [first || null, last || null];
      return { reason: kind, count, firstSeq, lastSeq, from: dateOf(from), to: dateOf(to) };
    });
  }

  get totals(): Record<LossKind, number> {
    const totals = Object.fromEntries(LOSS_KINDS.map((kind) => [kind, 0]));
    for (const { reason, count } of this.losses) totals[reason] = (totals[reason] ?? 0) + count;
    return totals as Record<LossKind, number>;
  }

  /** Begins a run of a fleet's device. `token` is random. */
  begin(token: string): void {
    if (this.#run !== null) return;
    const [first, date] = [this.#log.lastSeq + 1, this.#clocks.date()];
    const { last, lastDate } = this.#end;
    if (!this.isAudited) {
      this.#origin = { name: token.slice(-SPOOL_NAME_LENGTH), first, date };
      this.#ownDates.add(this.#origin);
    } else if (last >= 0 && last < first - 1) {
      // A release without a history has run in between.
      const count = first - 1 - last;
      this.add({
        kind: "unknown",
        count,
        first: last + 1,
        last: first - 1,
        from: lastDate,
        to: date,
      });
    }
    this.#run = { name: token.slice(0, RUN_NAME_LENGTH), first, date };
    this.#ownDates.add(this.#run);
    this.idPrefix = this.#origin.name + this.#run.name;
    this.#runs = [...this.#runs.filter((run) => run.first < first), this.#run].slice(-MAX_RUNS);
    this.#lastDate = last === first - 1 ? lastDate : date;
    this.#end = { last: -1, lastDate: 0 };
    this.#changed();
  }

  /** Whether the sequences of an audit are this spool's. `run` is the latest that the office knew. */
  continuesRun(idPrefix: string): boolean {
    const isListed = this.#runs.some(({ name }) => this.#origin.name + name === idPrefix);
    return isListed || (this.#runs.length === MAX_RUNS && idPrefix.startsWith(this.#origin.name));
  }

  /** A clean stop. */
  end(): void {
    if (this.#run === null) return;
    this.#end = { last: this.#log.lastSeq, lastDate: this.#lastDate };
    this.#changed();
  }

  /** The newest message has this date. */
  appended(seq: number, date: number): void {
    const before = this.#lastDate;
    this.#lastDate = date;
    if (before <= 0 || date - before < MIN_PAUSE) return;
    const pauses = this.#pauses;
    pauses.push({ kind: "pause", count: 0, first: seq - 1, last: seq, from: before, to: date });
    if (pauses.length <= MAX_PAUSES) return;
    // The pause that is shortest in relation to its age is the least likely to contain a period's start.
    const worth = pauses.map(({ from, to }) => (to - from) / (date - from));
    pauses.splice(worth.indexOf(Math.min(...worth)), 1);
  }

  /** Records one message. `seq` is 0 if it has no sequence that the hub could miss. */
  note(kind: HistoryKind, seq: number, date: number): void {
    const entry = this.#scratch;
    entry.kind = kind;
    entry.first = entry.last = seq;
    entry.from = entry.to = date;
    this.add(entry);
  }

  add(more: HistoryEntry): void {
    const now = this.#clocks.now();
    const open = this.#openOf(more.first).get(more.kind);
    this.#isOpenChanged = true;
    this.#log.requestBatch();
    if (open !== undefined && continues(open, more, now)) {
      open.extendedAt = now;
      return extend(open.entry, more);
    }
    if (open !== undefined && (open.entry.count > 0 || more.kind === "unknown")) {
      this.#closed.push(open.entry);
      this.#isChanged = true;
    }
    this.#isChanged ||= this.#log.getNote(NOTE) === null;
    const entry = { ...more };
    if (more.first === 0 || more.first >= (this.#run?.first ?? Infinity)) this.#ownDates.add(entry);
    this.#setOpen(entry, now);
  }

  /** A message that was removed in flight has been confirmed after all. `seq` is as in `note`. */
  retract(kind: HistoryKind, seq: number): void {
    const has = (one: HistoryEntry): boolean =>
      one.kind === kind && one.count > 0 && one.first <= seq && seq <= one.last;
    const open = this.#openOf(seq).get(kind)?.entry;
    const entry = open !== undefined && has(open) ? open : this.#closed.findLast(has);
    if (entry === undefined) return;
    if (--entry.count > 0 && seq > 0 && seq === entry.first) entry.first++;
    if (entry.count === 0 && entry === open) this.#openOf(seq).delete(kind);
    this.#isOpenChanged = true;
    this.#isChanged ||= entry !== open;
    this.#log.requestBatch();
  }

  /** The hub has had a status from another disk of the device since this date, or with 0 before the history began. */
  doubt(from: number): void {
    const to = (from === 0 ? this.#origin : this.#run)?.date;
    if (to === undefined || !this.isAudited) return;
    if (
      this.entries.some(
        (one) => one.kind === "unknown" && one.from <= from && one.to >= Math.max(from, to),
      )
    )
      return;
    this.add({
      kind: "unknown",
      count: 0,
      first: 0,
      last: 0,
      from,
      to: from < to ? to : this.#clocks.date(),
    });
  }

  /** Whether the range has sequences that the hub is not expected to have. */
  hasExempt(first: number, last: number): boolean {
    return this.entries.some(
      (one) =>
        (one.kind === "exempt" || one.kind === "unchecked") &&
        one.first <= last &&
        one.last >= first,
    );
  }

  /** This run's clock has been found to be off by so much. */
  correct(change: Millis): void {
    const corrected = (date: number): number => (date === 0 ? 0 : Math.abs(date) + change);
    const isDue = (one: object, date: number): boolean =>
      this.#ownDates.has(one) && (change !== 0 || date < 0);
    const runs = [this.#origin, ...this.#runs].filter((run) => isDue(run, run.date));
    const entries = this.entries.filter((entry) => isDue(entry, entry.to));
    for (const run of runs) run.date = corrected(run.date);
    for (const entry of entries) {
      // A period with another disk begins at a date of the hub.
      if (entry.kind !== "unknown" || entry.first > 0) entry.from = corrected(entry.from);
      entry.to = corrected(entry.to);
    }
    if (runs.length + entries.length === 0) return;
    this.#lastDate = 0;
    this.#pauses = [];
    this.#changed();
  }

  /** Records what the log has lost to damage. A start finds the same damage again. */
  noteDamage(): void {
    const { seqs, count } = this.#log.lost;
    if (count === this.#damaged) return;
    const known = this.entries.filter(({ kind }) => kind === "damaged");
    const fresh = seqs
      .slice(this.#damaged)
      .filter((seq) => !known.some(({ first, last }) => first <= seq && seq <= last));
    const unlisted = count - Math.max(seqs.length, this.#damaged);
    const isNew = fresh.length > 0 || this.#damaged >= seqs.length;
    this.#damaged = count;
    for (const seq of fresh) this.note("damaged", seq, 0);
    if (unlisted > 0 && isNew)
      this.add({ kind: "damaged", count: unlisted, first: 0, last: 0, from: 0, to: 0 });
  }

  /** The text for a status, or "" outside a fleet. `asked` is as in `SpoolHistory`. */
  report(unsaved: readonly (HistoryEntry | null)[], asked: number, isFull: boolean): string {
    if (this.#run === null) return "";
    const limit = isFull ? MAX_ENTRIES : ROUTINE.entries;
    return writeHistory({
      origin: this.#origin,
      runs: isFull ? this.#runs : this.#runs.slice(-ROUTINE.runs),
      entries: [
        ...merged(this.entries, limit, Math.abs(this.#clocks.date())),
        ...unsaved.filter((entry) => entry !== null),
        ...(isFull ? this.#pauses : []),
      ],
      last: this.#log.lastSeq,
      lastDate: this.#lastDate,
      asked,
    });
  }

  /** Call it before the log ends a batch. */
  save(): void {
    if (this.#isChanged) {
      this.#closed = this.#closed.filter(({ count, kind }) => count > 0 || kind === "unknown");
      if (this.#closed.length > MAX_ENTRIES)
        this.#closed = merged(this.#closed, MAX_ENTRIES, Math.abs(this.#clocks.date()));
      const [origin, runs, entries] = [this.#origin, this.#runs, this.#closed];
      const { last, lastDate } = this.#end;
      this.#log.setNote(NOTE, writeHistory({ origin, runs, entries, last, lastDate, asked: -1 }));
    }
    if (this.#isOpenChanged) {
      const open = this.#open.flatMap((map) => Array.from(map.values(), ({ entry }) => entry));
      this.#log.setNote(OPEN_NOTE, writeEntries(open) || null);
    }
    this.#isChanged = this.#isOpenChanged = false;
  }

  #openOf(first: number): OpenEntries {
    return this.#open[first === 0 ? 1 : 0];
  }

  #setOpen(entry: HistoryEntry, at: Millis): void {
    const open = { entry, openedAt: at, extendedAt: at };
    this.#open[entry.first === 0 ? 1 : 0] = withEntry(this.#openOf(entry.first), entry.kind, open);
  }

  #changed(): void {
    this.#isChanged = this.#isOpenChanged = true;
    this.#log.requestBatch();
  }
}

function continues(
  { entry, openedAt, extendedAt }: Open,
  more: HistoryEntry,
  now: Millis,
): boolean {
  const isNext = more.first > 0 && more.first === entry.last + 1;
  if (more.kind === "unknown") return isNext;
  if (!isLossKind(more.kind)) return now - openedAt < ENTRY_TIME;
  // Each purge is an event of its own.
  return isNext || now - extendedAt < (more.kind === "purged" ? 1 : LOSS_PAUSE);
}
