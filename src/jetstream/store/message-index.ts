/**
 * HOT PATH. Answers questions about a stream's subjects. Each row of the log's index
 * holds the message's subject and links to the neighbouring messages with the same subject.
 *
 * A link says only that the subject has no message in between. Removals keep that true, so removing a
 * subject's first or last message changes no row, and an outdated link costs only a search.
 */
import { effort, sorted, type Task } from "../../core/index.ts";
import { OWNER_COLUMN, type LogIndex } from "../../storage/index.ts";
import type { PatternSet } from "./pattern-set.ts";
import type { SubjectTable } from "./subject-table.ts";

/** Twice the subject's id, plus 1 if the message has headers. */
export const SUBJECT = OWNER_COLUMN;
/** Distances in sequences: 0 if the neighbour is unknown, `FAR` if it does not fit. */
const PREVIOUS = OWNER_COLUMN + 1;
const NEXT = OWNER_COLUMN + 2;
export const COLUMNS = 3;

const FAR = 0x7fffffff;
/** The effort of one step of a query: about as many messages or subjects are examined. */
export const STEP_EFFORT = 32_768;
const FIRST_ROUND_EFFORT = 32;
/** A table in memory is examined in pages of this size. */
const SCAN_ROWS = 64;

const distance = (from: number, to: number): number =>
  from === 0 || to === 0 ? 0 : Math.min(to - from, FAR);

/** Links two rows of one table, whose sequences are `gap` apart. */
export function linkRows(table: Int32Array, older: number, newer: number, gap: number): void {
  table[older + NEXT] = table[newer + PREVIOUS] = Math.min(gap, FAR);
}

export class MessageIndex {
  readonly rows: LogIndex;
  readonly subjects: SubjectTable;
  /** The state of `#searchSubjects`, which is kept here to save a closure per message. */
  #from = 0;
  #until = 0;
  #best = 0;

  constructor(rows: LogIndex, subjects: SubjectTable) {
    this.rows = rows;
    this.subjects = subjects;
  }

  /** The subject of the message at the log's cursor. */
  get currentId(): number {
    return (this.rows.table[this.rows.at + SUBJECT] as number) >> 1;
  }

  /** Appends the message at the cursor to its subject's list. Moves the cursor. */
  link(seq: number): void {
    const rows = this.rows;
    const id = this.currentId;
    const previous = this.subjects.lasts[id] as number;
    const gap = distance(previous, seq);
    rows.table[rows.at + PREVIOUS] = gap;
    rows.table[rows.at + NEXT] = 0;
    const count = this.subjects.counts[id] as number;
    if (gap === 1 && rows.row > 0) rows.table[rows.at - rows.segment.stride + NEXT] = 1;
    else if (count > 1) rows.setHint(previous, NEXT, gap);
    // Two messages need no link, so replacing a key's only value changes no older row.
    if (count === 2) {
      const first = this.subjects.firsts[id] as number;
      rows.setHint(first, NEXT, distance(first, previous));
    }
    this.subjects.added(id, seq);
  }

  /**
   * Takes the message at the cursor out of its subject's list, and joins its neighbours in `other` too.
   * Moves the cursor. If the disk fails, it throws before any change.
   */
  unlink(seq: number, other?: MessageIndex): void {
    const { counts, firsts, lasts } = this.subjects;
    const id = this.currentId;
    const back = this.rows.table[this.rows.at + PREVIOUS] as number;
    const ahead = this.rows.table[this.rows.at + NEXT] as number;
    const first = firsts[id] as number;
    const last = lasts[id] as number;
    if (id === 0) return;
    if (counts[id] === 1) firsts[id] = lasts[id] = 0;
    else if (seq === first && seq === last) this.#findBounds(id, seq);
    else if (seq === first) firsts[id] = this.#after(id, seq, ahead);
    else if (seq === last) lasts[id] = this.#before(id, seq, back);
    else if (seq > first && seq < last) {
      const previous = this.#before(id, seq, back);
      const next = this.#after(id, seq, ahead);
      this.#join(previous, next);
      if (other !== undefined) other.#join(previous, next);
    }
    this.subjects.removed(id);
  }

  next(filter: PatternSet | null, from: number): number {
    let seq = this.search(filter, from, 1);
    while (seq < 0) seq = this.search(filter, -seq, 1);
    return seq;
  }

  previous(filter: PatternSet | null, from: number): number {
    let seq = this.search(filter, from, -1);
    while (seq < 0) seq = this.search(filter, -seq, -1);
    return seq;
  }

  /**
   * See `MessageStore.search`. Examining the messages in order is fast if matches are frequent, and
   * asking each matching subject is fast if there are few. The search alternates between the two with
   * a growing budget, so it costs a small multiple of the better one.
   */
  search(filter: PatternSet | null, from: number, direction: 1 | -1): number {
    const rows = this.rows;
    if (filter === null) return direction > 0 ? rows.next(from) : rows.previous(from);
    const stop = effort.steps + STEP_EFFORT;
    let seq = from;
    for (let budget = FIRST_ROUND_EFFORT; effort.steps < stop; budget *= 2) {
      if (filter.patterns.length <= budget && (filter.isLiteral || seq !== from)) {
        const found = this.#searchSubjects(filter, from, direction, effort.steps + budget);
        if (!Number.isNaN(found)) return found;
      }
      for (const until = effort.steps + budget; effort.steps < until; seq += direction) {
        seq = direction > 0 ? rows.next(seq) : rows.previous(seq);
        if (seq === 0) return 0;
        const { segment, row } = rows;
        const match = this.#findMatch(filter, row, this.#edge(direction), direction, stop);
        seq = segment.seqOf(match < 0 ? ~match : match);
        if (match >= 0) return seq;
      }
    }
    return 0 - seq;
  }

  /** The number of a subject's messages in `[from, to]`. NaN if the effort reaches `until` first. */
  countOf(id: number, from: number, to: number, until: number): number {
    const { counts, firsts, lasts } = this.subjects;
    const isWhole = (firsts[id] as number) >= from;
    let count = isWhole ? (counts[id] as number) : 0;
    for (
      let seq = lasts[id] as number;
      isWhole ? seq > to : seq >= from;
      seq = this.older(id, seq)
    ) {
      if (effort.steps >= until) return Number.NaN;
      if (isWhole) count--;
      else if (seq <= to) count++;
    }
    return count;
  }

  *lastPerSubject(filter: PatternSet | null, upTo: number, max: number): Task<number[]> {
    const seqs: number[] = [];
    /** Subjects with too many later messages to pass in one step. */
    const busy: number[] = [];
    for (let next = 1; next !== 0 && seqs.length <= max;) {
      if (next > 1) yield;
      const until = effort.steps + STEP_EFFORT;
      next = this.subjects.visit(filter, next, until, (id) => {
        const seq = this.#lastUpTo(id, upTo, until);
        if (Number.isNaN(seq)) busy.push(id);
        else if (seq !== 0) seqs.push(seq);
      });
    }
    for (const id of busy) {
      const seq = yield* this.#walkBack(id, upTo);
      if (seq !== 0) seqs.push(seq);
    }
    effort.steps += Math.min(seqs.length, STEP_EFFORT);
    if (seqs.length <= STEP_EFFORT) return Array.from(Float64Array.from(seqs).sort());
    return yield* sorted(seqs, (a, b) => a - b);
  }

  /** Counts the matches of one page from the cursor on, up to `end`. `through` is the last sequence examined. */
  countPage(filter: PatternSet, end: number): { count: number; through: number } {
    const { segment, row: first } = this.rows;
    let edge = this.#edge(1);
    while (segment.seqOf(edge) > end) edge--;
    const until = effort.steps + STEP_EFFORT;
    let count = 0;
    let row = first - 1;
    while (row < edge && effort.steps < until) {
      row = this.#findMatch(filter, row + 1, edge, 1, until);
      if (row < 0) row = ~row;
      else count++;
    }
    return { count, through: segment.seqOf(row) };
  }

  /** The last row of the cursor's page in this direction. */
  #edge(direction: 1 | -1): number {
    const { segment, row } = this.rows;
    const mask = segment.paged?.rowMask ?? SCAN_ROWS - 1;
    return direction > 0 ? Math.min(row | mask, segment.count - 1) : row & ~mask;
  }

  /**
   * The first live row that matches, from `from` to `edge` in the cursor's page. Without a match by then,
   * or when the effort reaches `until`, it returns the complement (`~`) of the last row examined.
   */
  #findMatch(
    filter: PatternSet,
    from: number,
    edge: number,
    direction: 1 | -1,
    until: number,
  ): number {
    const { segment, table, at, row: current } = this.rows;
    const { stride } = segment;
    const { names } = this.subjects;
    const origin = at - current * stride + SUBJECT;
    for (let row = from; ; row += direction) {
      // The id in a removed row means nothing.
      const id = (table[origin + row * stride] as number) >> 1;
      const isMatch = filter.matchesId(id, names[id] ?? "") && segment.isLive(row);
      if (!isMatch && row !== edge && effort.steps < until) continue;
      effort.steps += 1 + (Math.abs(row - from) >> 2);
      return isMatch ? row : ~row;
    }
  }

  /** NaN if the effort reaches `until` first. */
  #searchSubjects(filter: PatternSet, from: number, direction: 1 | -1, until: number): number {
    this.#from = from;
    this.#until = until;
    this.#best = direction > 0 ? Infinity : 0;
    const consider = direction > 0 ? this.#considerNext : this.#considerPrevious;
    if (this.subjects.visit(filter, 1, until, consider) !== 0) return Number.NaN;
    return this.#best === Infinity ? 0 : this.#best;
  }

  readonly #considerNext = (id: number): void => {
    this.#best = Math.min(this.#best, this.#firstFrom(id, this.#from, this.#until));
  };

  readonly #considerPrevious = (id: number): void => {
    this.#best = Math.max(this.#best, this.#lastUpTo(id, this.#from, this.#until));
  };

  /** Infinity if there is no such message, and NaN if the effort reaches `until` first. */
  #firstFrom(id: number, from: number, until: number): number {
    const { rows, subjects } = this;
    if (Number.isNaN(this.#best)) return Number.NaN;
    let seq = subjects.lasts[id] as number;
    if (seq < from) return Infinity;
    if ((subjects.firsts[id] as number) >= from) return subjects.firsts[id] as number;
    // A consumer usually continues right after a message of its subject.
    if (rows.seek(from - 1) && this.currentId === id) {
      return this.#after(id, from - 1, rows.table[rows.at + NEXT] as number);
    }
    for (let older = seq; older >= from; older = this.older(id, seq)) {
      if (effort.steps >= until) return Number.NaN;
      seq = older;
    }
    return seq;
  }

  /** 0 if there is no such message, and NaN if the effort reaches `until` first. */
  #lastUpTo(id: number, upTo: number, until: number): number {
    if ((this.subjects.firsts[id] as number) > upTo) return 0;
    let seq = this.subjects.lasts[id] as number;
    if (seq > upTo && this.rows.seek(upTo + 1) && this.currentId === id) seq = upTo + 1;
    while (seq > upTo) seq = effort.steps < until ? this.older(id, seq) : Number.NaN;
    return seq;
  }

  /** `#lastUpTo` as a task. It starts again if the message at which it paused is removed. */
  *#walkBack(id: number, upTo: number): Task<number> {
    let seq = 0;
    do {
      yield;
      if (!this.rows.seek(seq)) seq = this.subjects.lasts[id] as number;
      const until = effort.steps + STEP_EFFORT;
      while (seq > upTo && effort.steps < until) seq = this.older(id, seq);
    } while (seq > upTo);
    return seq;
  }

  /** The previous message with the same subject, or 0. */
  older(id: number, seq: number): number {
    const rows = this.rows;
    effort.steps++;
    return rows.seek(seq) ? this.#before(id, seq, rows.table[rows.at + PREVIOUS] as number) : 0;
  }

  #before(id: number, seq: number, gap: number): number {
    const first = this.subjects.firsts[id] as number;
    if (seq <= first) return 0;
    if (this.subjects.counts[id] === 2 || seq - gap <= first) return first;
    if (gap !== 0 && gap !== FAR && this.rows.has(seq - gap)) return seq - gap;
    return this.#scan(id, seq - (gap || 1), -1) || first;
  }

  #after(id: number, seq: number, gap: number): number {
    const last = this.subjects.lasts[id] as number;
    if (seq >= last) return 0;
    if (this.subjects.counts[id] === 2 || seq + gap >= last) return last;
    if (gap !== 0 && gap !== FAR && this.rows.has(seq + gap)) return seq + gap;
    return this.#scan(id, seq + (gap || 1), 1) || last;
  }

  /** The nearest message of a subject, found without links, or 0. */
  #scan(id: number, from: number, direction: 1 | -1): number {
    for (let seq = from; ; seq += direction) {
      seq = direction > 0 ? this.rows.next(seq) : this.rows.previous(seq);
      effort.steps++;
      if (seq === 0 || this.currentId === id) return seq;
    }
  }

  #join(previous: number, next: number): void {
    this.rows.setHint(previous, NEXT, distance(previous, next));
    this.rows.setHint(next, PREVIOUS, distance(previous, next));
  }

  /** Links pass over a message that has come back because the record of its removal was damaged. */
  #findBounds(id: number, removed: number): void {
    const nearest = (from: number, direction: 1 | -1): number => {
      const seq = this.#scan(id, from, direction);
      return seq === removed ? this.#scan(id, seq + direction, direction) : seq;
    };
    const { firsts, lasts } = this.subjects;
    [firsts[id], lasts[id]] = [nearest(0, 1), nearest(Number.MAX_SAFE_INTEGER, -1)];
  }
}
