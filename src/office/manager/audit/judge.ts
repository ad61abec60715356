/** Explains each sequence that the hub lacks by the device's history. What it cannot explain is missing at the hub. */
import { type HistoryEntry, isLossKind } from "../../../core/index.ts";
import type { GapCause, UnknownCause } from "../../../fleet/contract/audit.ts";
import type { Bounds } from "./bounds.ts";
import type { Range, Seen } from "./seen.ts";

const MAX_GAPS = 500;
const MAX_RANGES = 500;

/** All dates are milliseconds since 1970. */
export interface Scope {
  readonly since: number;
  readonly until: number;
  /** The stream has lost its readings from before this date. It is 0 if the stream has lost none. */
  readonly recordStart: number;
  /** No limit of the stream explains the loss of readings from after this date. */
  readonly retainedFrom: number;
}

export interface Finding<Cause> {
  readonly cause: Cause;
  readonly from: number;
  to: number;
}

export type Gap = Finding<GapCause> & { readonly count: number };

export interface Verdict {
  readonly gaps: Gap[];
  readonly unknown: Finding<UnknownCause>[];
  /** What a repair asks for. */
  readonly missing: Range[];
  /** The verdict holds only if the stream was read from this date on. */
  needsFrom: number;
}

/** `count` sequences within `hole`, which are among those of `ranges`. */
interface Unexplained {
  hole: Range;
  count: number;
  ranges: Range[];
}

const isExpected = ({ kind }: HistoryEntry): boolean => kind !== "exempt" && kind !== "unchecked";
const isDense = ({ count, first, last }: HistoryEntry): boolean => count > last - first;
const overlap = (a: HistoryEntry, b: HistoryEntry): boolean =>
  a.first <= b.last && b.first <= a.last;
const sizeOf = ([first, last]: Range): number => last - first + 1;
const rangeOf = ({ first, last }: HistoryEntry): Range => [first, last];

/** Keeps the longest ranges. */
export function trimmed(ranges: Iterable<Range>): Range[] {
  let kept: Range[] = [];
  const trim = (): Range[] => kept.sort((a, b) => sizeOf(b) - sizeOf(a)).slice(0, MAX_RANGES);
  for (const range of ranges) if (kept.push(range) > 4 * MAX_RANGES) kept = trim();
  return trim();
}

/** Both arguments ascend by their first sequences. */
function* without(ranges: Iterable<Range>, taken: readonly Range[]): Generator<Range> {
  for (const [first, last] of ranges) {
    let start = first;
    for (const [from, to] of taken) {
      if (from > last) break;
      if (from > start) yield [start, from - 1];
      start = Math.max(start, to + 1);
    }
    if (start <= last) yield [start, last];
  }
}

/** Groups the entries whose ranges overlap. */
function clustersOf(entries: readonly HistoryEntry[]): { range: Range; members: HistoryEntry[] }[] {
  const clusters: ReturnType<typeof clustersOf> = [];
  for (const entry of entries.toSorted((a, b) => a.first - b.first)) {
    const cluster = clusters.at(-1);
    if (cluster === undefined || entry.first > cluster.range[1])
      clusters.push({ range: rangeOf(entry), members: [entry] });
    else {
      cluster.range = [cluster.range[0], Math.max(cluster.range[1], entry.last)];
      cluster.members.push(entry);
    }
  }
  return clusters;
}

export class Judge {
  readonly verdict: Verdict = { gaps: [], unknown: [], missing: [], needsFrom: Infinity };
  readonly #seen: Seen;
  readonly #bounds: Bounds;
  readonly #scope: Scope;
  readonly #first: number;
  readonly #last: number;
  /** The sequences that an entry has explained. */
  readonly #taken: Range[] = [];
  readonly #unexplained: Unexplained[] = [];

  constructor(seen: Seen, bounds: Bounds, scope: Scope) {
    this.#seen = seen;
    this.#bounds = bounds;
    this.#scope = scope;
    [this.#first, this.#last] = bounds.within(scope.since, scope.until);
  }

  async run(): Promise<Verdict> {
    const entries = this.#seen.history.entries.filter(({ kind }) => kind !== "pause");
    const numbered = entries.filter(({ first }) => first > 0);
    const sparse = numbered.filter((one) => !isDense(one));
    // A backlog may include messages that another entry counts too.
    const isExact = (one: HistoryEntry): boolean =>
      isDense(one) && (one.kind !== "waiting" || !sparse.some((other) => overlap(one, other)));
    for (const entry of entries.filter(({ first }) => first === 0))
      await this.#report(entry, entry.count);
    const exact = numbered.filter(isExact);
    for (const entry of exact.sort((a, b) => Number(isExpected(a)) - Number(isExpected(b)))) {
      const range = [Math.max(entry.first, this.#first), Math.min(entry.last, this.#last)] as const;
      if (isExpected(entry)) await this.#report(entry, this.#count(range));
      this.#take(rangeOf(entry));
    }
    for (const { range, members } of clustersOf(numbered.filter((one) => !isExact(one)))) {
      await this.#judgeByCounts(range, members);
      this.#take(range);
    }
    for (const hole of this.#holes([this.#first, this.#last]))
      this.#noteUnexplained(hole, sizeOf(hole), [hole]);
    for (const one of this.#joined(numbered.filter(isExpected))) await this.#lacks(one);
    this.verdict.gaps.sort((a, b) => a.from - b.from);
    return this.verdict;
  }

  #holes([first, last]: Range): Generator<Range> {
    return without(this.#seen.holes(first, last), this.#taken);
  }

  #count(range: Range): number {
    return this.#holes(range).reduce((sum, hole) => sum + sizeOf(hole), 0);
  }

  #take(range: Range): void {
    this.#taken.push(range);
    this.#taken.sort((a, b) => a[0] - b[0]);
  }

  /** These entries do not say which sequences of their ranges they mean, so only the numbers are compared. */
  async #judgeByCounts(range: Range, members: readonly HistoryEntry[]): Promise<void> {
    const inPeriod = [Math.max(range[0], this.#first), Math.min(range[1], this.#last)] as const;
    const holesInPeriod = this.#count(inPeriod);
    if (holesInPeriod === 0) return;
    const froms = members.map(({ from }) => from);
    const began =
      Math.min(...froms) > 0 ? Math.min(...froms) : await this.#bounds.earliest(range[0]);
    this.#needs(began);
    let rest = this.#count(range);
    const order = (one: HistoryEntry): number =>
      Number(isExpected(one)) + Number(one.kind === "waiting");
    for (const entry of members.toSorted((a, b) => order(a) - order(b))) {
      const count = Math.min(rest, entry.count);
      rest -= count;
      if (isExpected(entry) && entry.last >= inPeriod[0] && entry.first <= inPeriod[1])
        await this.#report(entry, count);
    }
    if (rest === 0) return;
    const holes = trimmed(this.#holes(inPeriod));
    // Any of the holes may be the missing ones.
    const span = this.#holes(inPeriod).reduce(([first], [, last]): Range => [first, last]);
    const { since, recordStart } = this.#scope;
    if (began < recordStart && since >= recordStart) {
      const to = await this.#bounds.latest(inPeriod[1]);
      this.verdict.unknown.push({ cause: "expired", from: since, to });
    } else this.#noteUnexplained(span, Math.min(rest, holesInPeriod), holes);
  }

  async #report(entry: HistoryEntry, count: number): Promise<void> {
    const { kind, first, last } = entry;
    const { asked, origin } = this.#seen.history;
    if (kind === "unknown") {
      const [from, to] = [Math.max(0, entry.from), entry.to > 0 ? entry.to : this.#seen.reportedAt];
      return void this.verdict.unknown.push({
        cause: first > 0 ? "no_history" : "other_disk",
        from,
        to,
      });
    }
    // These readings were published after the audit's start.
    if (count === 0 || (kind === "waiting" && asked >= 0 && first > asked)) return;
    const from = entry.from > 0 ? entry.from : await this.#bounds.earliest(first || origin.first);
    // The last message of a backlog may be the copy of an old one.
    const hasEnd = entry.to > 0 && entry.to >= from && kind !== "waiting";
    const to = hasEnd
      ? entry.to
      : first > 0
        ? await this.#bounds.latest(last)
        : this.#seen.reportedAt;
    const isDiscard = isLossKind(kind) && kind !== "purged" && kind !== "damaged";
    this.#add({ cause: isDiscard ? "discarded" : (kind as GapCause), count, from, to });
  }

  #noteUnexplained(hole: Range, count: number, ranges: Range[]): void {
    const last = this.#unexplained.at(-1);
    if (last === undefined || this.#unexplained.length < MAX_GAPS)
      this.#unexplained.push({ hole, count, ranges });
    else {
      last.hole = [Math.min(last.hole[0], hole[0]), Math.max(last.hole[1], hole[1])];
      last.count += count;
      if (last.ranges.push(...ranges) > 4 * MAX_RANGES) last.ranges = trimmed(last.ranges);
    }
  }

  /** One stretch that the hub has lost stays one gap, although it had replaced values or a publisher's own IDs. */
  #joined(expected: readonly HistoryEntry[]): Unexplained[] {
    const joined: Unexplained[] = [];
    for (const next of this.#unexplained.toSorted((a, b) => a.hole[0] - b.hole[0])) {
      const previous = joined.at(-1);
      const between = [previous?.hole[1] ?? 0, next.hole[0]] as const;
      const [absent] = this.#seen.holes(...between);
      const isOneStretch =
        previous !== undefined &&
        absent !== undefined &&
        sizeOf(absent) === sizeOf(between) &&
        !expected.some(({ first, last }) => first <= between[1] && last >= between[0]);
      if (!isOneStretch) joined.push({ ...next });
      else {
        previous.hole = [previous.hole[0], next.hole[1]];
        previous.count += next.count;
        previous.ranges = [...previous.ranges, ...next.ranges, between];
      }
    }
    return joined;
  }

  async #lacks({ hole, count, ranges }: Unexplained): Promise<void> {
    const [bounds, { since, recordStart, retainedFrom }] = [this.#bounds, this.#scope];
    const [from, to] = [await bounds.earliest(hole[0]), await bounds.latest(hole[1])];
    // An urgent reading may have been stored long before its neighbours.
    this.#needs(from);
    const isFirst = hole[0] < this.#seen.lowest;
    const hasExpired = from < recordStart && (isFirst || to < recordStart);
    if (hasExpired && since >= recordStart && from < since)
      return void this.verdict.unknown.push({ cause: "expired", from: since, to });
    const isInPeriod = this.#add({
      cause: hasExpired ? "expired" : "missing_at_hub",
      count,
      from,
      to,
    });
    // What a limit has evicted would only displace newer readings.
    if (isInPeriod && (!hasExpired || from >= retainedFrom))
      for (const range of ranges) this.verdict.missing.push(range);
  }

  #add(gap: Gap): boolean {
    const [{ gaps }, { since, until }] = [this.verdict, this.#scope];
    if (gap.to < since || gap.from >= until) return false;
    gaps.push(gap);
    return true;
  }

  #needs(date: number): void {
    this.verdict.needsFrom = Math.min(this.verdict.needsFrom, date);
  }
}
