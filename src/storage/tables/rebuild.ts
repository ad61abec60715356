/** Reads the rows of a damaged table from its segment again. */
import * as frame from "../frame.ts";
import type { LogState } from "../log-state.ts";
import { type ScannedFrame, Scanner } from "../read/segment-scan.ts";
import { LENGTH, OFFSET, type Segment } from "../segment.ts";
import { runBlocking } from "../steps.ts";
import type { PagedTable } from "./paged-table.ts";
import type { PageRows } from "./table-file.ts";
import type { RowFiller } from "./table-owner.ts";

/**
 * Each record keeps its row, because removals are recorded by row. The row of a record that neither
 * file has any more is all zeros. Null if damage in the segment leaves the rows ambiguous.
 */
export function rebuildRows(state: LogState, table: PagedTable, fill: RowFiller): PageRows | null {
  const { segment, file } = table;
  const { count, stride, base } = segment;
  const seqs = file.isSparse ? findSeqs(state, segment) : null;
  if (seqs !== null && seqs.length !== count) return null;
  const cells = new Int32Array(count * stride);
  let row = 0;
  eachRecord(state, segment, (record) => {
    if (seqs === null) row = record.seq - base;
    else while (row < count && seqs[row] !== record.seq) row++;
    if (row >= count || record.kind === frame.ERASED) return;
    cells[row * stride + OFFSET] = record.offset;
    cells[row * stride + LENGTH] = record.end - record.start;
    if (segment.isLive(row)) fill(record, cells, row * stride);
  });
  // The intact pages also have the cells that depend on other segments.
  file.readAll({ cells, seqs });
  return { cells, seqs };
}

/** If the segment is damaged in one place, the missing rows get the sequences that follow there. */
function findSeqs(state: LogState, segment: Segment): Float64Array {
  const seqs: number[] = [];
  const damagedAt = new Set<number>();
  eachRecord(
    state,
    segment,
    ({ seq }) => seqs.push(seq),
    () => damagedAt.add(seqs.length),
  );
  const [at = 0] = damagedAt;
  const first = (seqs[at - 1] ?? segment.base - 1) + 1;
  const length = damagedAt.size === 1 ? segment.count - seqs.length : 0;
  const missing = Array.from({ length }, (_, i) => first + i);
  return Float64Array.from([...seqs.slice(0, at), ...missing, ...seqs.slice(at)]);
}

function eachRecord(
  { disk, codec }: LogState,
  segment: Segment,
  visit: (record: ScannedFrame) => void,
  damage: () => void = () => {},
): void {
  let last = segment.base - 1;
  const visitRecord = (current: ScannedFrame): void => {
    const { kind, seq } = current;
    const hasRow = kind === frame.RECORD || kind === frame.MEMBER || kind === frame.ERASED;
    if (!hasRow || seq <= last) return;
    last = seq;
    visit(current);
  };
  runBlocking(new Scanner(disk, codec, true).scan(segment, { frame: visitRecord, damage }));
}
