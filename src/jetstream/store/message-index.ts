/**
 * HOT PATH. Answers questions about a stream's subjects from memory. Each row of the log's index
 * holds the message's subject and links to the neighbouring messages with the same subject.
 */
import type { Latin1 } from "../../core/index.ts";
import { OWNER_COLUMN, type LogIndex } from "../../storage/index.ts";
import type { SubjectSet } from "./subject-set.ts";
import type { SubjectTable } from "./subject-table.ts";

/** Twice the subject's id, plus 1 if the message has headers. */
export const SUBJECT = OWNER_COLUMN;
/** Distances in sequences: 0 if there is no such neighbour, `FAR` if it does not fit. */
const PREVIOUS = OWNER_COLUMN + 1;
const NEXT = OWNER_COLUMN + 2;
export const COLUMNS = 3;

const FAR = 0x7fffffff;
/** With more literal subjects than this, a scan is cheaper than looking up each one. */
const MAX_LOOKUPS = 16;

const distance = (from: number, to: number): number =>
  from === 0 || to === 0 ? 0 : Math.min(to - from, FAR);

export class MessageIndex {
  readonly #rows: LogIndex;
  readonly #subjects: SubjectTable;

  constructor(rows: LogIndex, subjects: SubjectTable) {
    this.#rows = rows;
    this.#subjects = subjects;
  }

  /** The subject of the message at the log's cursor. */
  get currentId(): number {
    return (this.#rows.table[this.#rows.at + SUBJECT] as number) >> 1;
  }

  /** Appends the message at the cursor to its subject's list. Moves the cursor. */
  link(seq: number): void {
    const rows = this.#rows;
    const id = this.currentId;
    const previous = this.#subjects.lasts[id] as number;
    const gap = distance(previous, seq);
    rows.table[rows.at + PREVIOUS] = gap;
    rows.table[rows.at + NEXT] = 0;
    if (gap === 1 && rows.row > 0) rows.table[rows.at - rows.segment.stride + NEXT] = 1;
    else if (gap > 0 && rows.seek(previous)) rows.table[rows.at + NEXT] = gap;
    this.#subjects.added(id, seq);
  }

  /** Takes the message at the cursor out of its subject's list. Moves the cursor. */
  unlink(seq: number): void {
    const rows = this.#rows;
    const { table, at } = rows;
    const id = this.currentId;
    const previous = this.#before(id, seq, table[at + PREVIOUS] as number);
    const next = this.#after(id, seq, table[at + NEXT] as number);
    const gap = distance(previous, next);
    if (previous !== 0 && rows.seek(previous)) rows.table[rows.at + NEXT] = gap;
    if (next !== 0 && rows.seek(next)) rows.table[rows.at + PREVIOUS] = gap;
    this.#subjects.removed(id, previous, next);
  }

  next(filter: SubjectSet | null, from: number): number {
    if (filter === null) return this.#rows.next(from);
    if (filter.literals !== null && filter.literals.length <= MAX_LOOKUPS) {
      const found = this.#nextOfLiterals(filter.literals, from);
      if (found >= 0) return found;
    }
    let seq = this.#rows.next(from);
    while (seq !== 0 && !this.#isMatch(filter)) seq = this.#rows.next(seq + 1);
    return seq;
  }

  previous(filter: SubjectSet | null, from: number): number {
    if (filter?.literals != null && filter.literals.length <= MAX_LOOKUPS) {
      let best = 0;
      for (const subject of filter.literals) {
        best = Math.max(best, this.#lastUpTo(this.#subjects.findText(subject), from));
      }
      return best;
    }
    let seq = this.#rows.previous(from);
    if (filter === null) return seq;
    while (seq !== 0 && !this.#isMatch(filter)) seq = this.#rows.previous(seq - 1);
    return seq;
  }

  countFrom(filter: SubjectSet | null, from: number): number {
    const rows = this.#rows;
    const candidates = rows.countFrom(from);
    if (filter === null) return candidates;
    const { counts, firsts, lasts, size } = this.#subjects;
    let total = 0;
    if (candidates < (filter.literals?.length ?? size)) {
      for (let seq = rows.next(from); seq !== 0; seq = rows.next(seq + 1)) {
        if (this.#isMatch(filter)) total++;
      }
      return total;
    }
    this.eachId(filter, (id) => {
      if ((firsts[id] as number) >= from) total += counts[id] as number;
      else for (let seq = lasts[id] as number; seq >= from; seq = this.#older(id, seq)) total++;
    });
    return total;
  }

  lastPerSubject(filter: SubjectSet | null, upTo: number): number[] {
    const seqs: number[] = [];
    this.eachId(filter, (id) => {
      const seq = this.#lastUpTo(id, upTo);
      if (seq !== 0) seqs.push(seq);
    });
    return Array.from(Float64Array.from(seqs).sort());
  }

  /** Visits the matching subjects that have messages. */
  eachId(filter: SubjectSet | null, visit: (id: number) => void): void {
    const subjects = this.#subjects;
    if (filter?.literals != null) {
      for (const subject of filter.literals) {
        const id = subjects.findText(subject);
        if (subjects.counts[id] !== 0) visit(id);
      }
      return;
    }
    for (let id = 1; id < subjects.names.length; id++) {
      if (subjects.counts[id] !== 0 && (filter?.matches(subjects.nameOf(id)) ?? true)) visit(id);
    }
  }

  #isMatch(filter: SubjectSet): boolean {
    const id = this.currentId;
    return filter.matchesId(id, this.#subjects.nameOf(id));
  }

  /** Returns -1 if only a scan can tell. */
  #nextOfLiterals(literals: readonly Latin1[], from: number): number {
    const { firsts, lasts } = this.#subjects;
    const rows = this.#rows;
    let best = 0;
    for (const subject of literals) {
      const id = this.#subjects.findText(subject);
      let seq = firsts[id] as number;
      if (seq === 0 || (lasts[id] as number) < from) continue;
      if (seq < from) {
        // A consumer usually continues right after a message of its subject.
        if (!rows.seek(from - 1) || this.currentId !== id) return -1;
        seq = this.#after(id, from - 1, rows.table[rows.at + NEXT] as number);
      }
      if (best === 0 || seq < best) best = seq;
    }
    return best;
  }

  #lastUpTo(id: number, upTo: number): number {
    if ((this.#subjects.firsts[id] as number) > upTo) return 0;
    let seq = this.#subjects.lasts[id] as number;
    while (seq > upTo) seq = this.#older(id, seq);
    return seq;
  }

  /** The previous message with the same subject, or 0. */
  #older(id: number, seq: number): number {
    const rows = this.#rows;
    return rows.seek(seq) ? this.#before(id, seq, rows.table[rows.at + PREVIOUS] as number) : 0;
  }

  #before(id: number, seq: number, gap: number): number {
    if (gap !== FAR) return gap === 0 ? 0 : seq - gap;
    let found = this.#rows.previous(seq - FAR);
    while (found !== 0 && this.currentId !== id) found = this.#rows.previous(found - 1);
    return found;
  }

  #after(id: number, seq: number, gap: number): number {
    if (gap !== FAR) return gap === 0 ? 0 : seq + gap;
    let found = this.#rows.next(seq + FAR);
    while (found !== 0 && this.currentId !== id) found = this.#rows.next(found + 1);
    return found;
  }
}
