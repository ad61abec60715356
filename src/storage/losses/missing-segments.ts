/**
 * Tells a missing segment from one that compaction has deleted. Both leave a gap in the sequences.
 *
 * 1. The newest manifest says which sequences were live when it was written.
 * 2. Compaction deletes a record only after its removal is synced. That removal follows the manifest
 *    in the last segment, which is never rewritten. On a full disk, it is in the mark.
 * 3. A live sequence of the manifest is therefore lost if it lies in a gap, and no removal names it.
 *
 * This also holds after a release without manifests has appended to the log or compacted it. A
 * segment that such a release has begun has no manifest. The mark's first live sequence then still
 * shows a missing first segment.
 */
import type { LogState } from "../log-state.ts";
import type { Mark } from "../mark.ts";
import type { ScannedFrame } from "../read/segment-scan.ts";
import type { Range } from "../removals.ts";
import type { Segment } from "../segment.ts";
import { decodeManifest, hasGaps, type Run } from "./manifest.ts";

/** "wrong": the next start would find the same gap. "absent": the closed segments are in no manifest. */
export type ManifestState = "valid" | "wrong" | "absent";

/** Sequences that no segment has, and the segment that follows them. */
interface Gap {
  readonly from: number;
  readonly to: number;
  readonly next: Segment;
}

export class MissingSegments {
  readonly #state: LogState;
  readonly #mark: Mark;
  #manifest: Uint8Array | null = null;
  /** Where the manifest is, or where its segment begins if it has none. */
  #position = { id: 0, offset: 0 };
  /** The removals since the manifest, or since the start of a segment that has none. */
  #removed: [from: number, to: number][] = [];
  readonly #explained: Range[] = [];
  #scannedId = 0;
  /** The log's last sequence when the last scanned segment began. */
  #startSeq = 0;

  constructor(state: LogState, mark: Mark) {
    this.#state = state;
    this.#mark = mark;
  }

  /** A scan begins. If the start of the segment is damaged, the manifest of the one before applies. */
  enter({ id }: Segment): void {
    if (id !== this.#scannedId + 1) this.#manifest = null;
    this.#scannedId = id;
    this.#startSeq = 0;
  }

  /** Takes a LAST frame. `isFirst`: no intact frame of its segment precedes it. */
  lastFrame({ seq, bytes, start, end, offset }: ScannedFrame, isFirst: boolean): void {
    if (isFirst) this.#startSeq = seq;
    else if (start === end) return;
    this.#manifest = start === end ? null : bytes.slice(start, end);
    this.#position = { id: this.#scannedId, offset };
    this.#removed = [];
  }

  removed(from: number, to: number): void {
    const last = this.#removed.at(-1);
    if (last?.[1] === from - 1) last[1] = to;
    else this.#removed.push([from, to]);
  }

  /** Recovery has found another cause for the absence of these sequences. */
  explain(from: number, to: number): void {
    if (from <= to) this.#explained.push([from, to]);
  }

  /** Reports the records of missing segments. Call it after the last segment. */
  check(): ManifestState {
    const state = this.#state;
    const { segments } = state.index;
    const gaps = gapsOf(segments);
    const isCurrent = this.#manifest !== null && this.#scannedId === segments.at(-1)?.id;
    const manifest = isCurrent ? decodeManifest(this.#manifest as Uint8Array) : null;
    const losses = this.#lossesIn(gaps, manifest ?? this.#runsOfMark(gaps));
    for (const { from, to, live, next } of this.#mark.isCleared ? [] : losses) {
      const cause = `a segment before ${state.disk.describe(next.path)} is missing or empty`;
      state.reportLoss(from, to, 0, cause, { count: live });
    }
    if (losses.length > 0) return "wrong";
    const hasClosedRecords = state.index.count > (segments.at(-1)?.live ?? 0);
    return manifest === null && hasClosedRecords ? "absent" : "valid";
  }

  /** The mark's first live sequence, or 0 if it may have been removed since. */
  get #firstLive(): number {
    const [seq, id, size] = this.#mark.extent;
    const position = this.#position;
    if (id !== this.#state.index.segments.at(-1)?.id || id !== position.id) return 0;
    const isRemoved = this.#removed.some(([from, to]) => from <= seq && seq <= to);
    return size <= position.offset || isRemoved ? 0 : seq;
  }

  /** The gap that has the mark's first live sequence. Its other sequences may have been live too. */
  #runsOfMark(gaps: readonly Gap[]): Run[] {
    const from = this.#firstLive;
    const gap = gaps.find((one) => one.from <= from && from <= one.to);
    if (gap === undefined || from > this.#startSeq) return [];
    const to = Math.min(gap.to, this.#startSeq);
    return [{ from, to, live: to - from + 1 }];
  }

  /** Both lists are in ascending order. */
  #lossesIn(gaps: readonly Gap[], runs: readonly Run[]): (Run & Gap)[] {
    const { extent, backup } = this.#mark;
    const losses: (Run & Gap)[] = [];
    let explained: Range[] | undefined;
    for (const [run, gap] of overlaps(runs, gaps)) {
      const from = Math.max(run.from, gap.from, extent[0]);
      const to = Math.min(run.to, gap.to);
      // If a file has a part of a run with gaps, its segment was rewritten or merged.
      if (from > to || (hasGaps(run) && (run.from < gap.from || run.to > gap.to))) continue;
      explained ??= [...this.#removed, ...this.#explained, ...backup.removed].sort(
        (a, b) => a[0] - b[0],
      );
      const parts = hasGaps(run)
        ? remainderOf(run, from, explained, this.#firstLive)
        : without([from, to], explained).map(([a, b]) => ({ from: a, to: b, live: b - a + 1 }));
      for (const part of parts) losses.push({ ...part, next: gap.next });
    }
    return losses;
  }
}

/** A segment without rows closes no gap, because its frames may be all that a crash has left of it. */
function gapsOf(segments: readonly Segment[]): Gap[] {
  const gaps: Gap[] = [];
  let from = 1;
  for (const next of segments) {
    if (next.count === 0 && next !== segments.at(-1)) continue;
    const to = next.count === 0 ? Infinity : next.base - 1;
    if (from <= to) gaps.push({ from, to, next });
    from = next.last + 1;
  }
  return gaps;
}

function* overlaps(runs: readonly Run[], gaps: readonly Gap[]): Generator<[Run, Gap]> {
  for (let r = 0, g = 0; r < runs.length && g < gaps.length;) {
    const [run, gap] = [runs[r] as Run, gaps[g] as Gap];
    if (run.from <= gap.to && gap.from <= run.to) yield [run, gap];
    if (run.to < gap.to) r++;
    else g++;
  }
}

/** The parts of a range that are in none of the sorted `others`. */
function without([first, last]: Range, others: readonly Range[]): Range[] {
  const parts: Range[] = [];
  let next = first;
  for (const [from, to] of others) {
    if (from > last) break;
    if (from > next) parts.push([next, from - 1]);
    next = Math.max(next, to + 1);
  }
  if (next <= last) parts.push([next, last]);
  return parts;
}

/**
 * What is left of a run with gaps, whose sequences below `floor` are not live. A removed range may
 * include gaps, so the count can be too low, but never too high. `knownLive` keeps it from being 0.
 */
function remainderOf(
  run: Run,
  floor: number,
  explained: readonly Range[],
  knownLive: number,
): Run[] {
  const parts = without([run.from, run.to], explained);
  const gone = parts.reduce((sum, [from, to]) => sum - (to - from + 1), run.to - run.from + 1);
  const from = Math.max(floor, parts[0]?.[0] ?? 0);
  const to = parts.at(-1)?.[1] ?? 0;
  const least = parts.some(([a, b]) => a <= knownLive && knownLive <= b) ? 1 : 0;
  const live = Math.min(Math.max(least, run.live - gone), to - from + 1);
  return live > 0 ? [{ from, to, live }] : [];
}
