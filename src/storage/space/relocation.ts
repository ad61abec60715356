/**
 * The records whose write found the disk full cannot be consumed, and would keep their segment from
 * being deleted. Once they are all that is left, they move to a new segment.
 */
import { ByteWriter } from "../bytes.ts";
import type { Encoder } from "../encoder.ts";
import * as frame from "../frame.ts";
import type { LogState } from "../log-state.ts";
import type { LogReader } from "../read/log-reader.ts";
import { RecordView } from "../read/segment-reader.ts";
import { OFFSET, OWNER_COLUMN } from "../segment.ts";
import type { WriteQueue } from "../write-queue.ts";

interface Unwritten {
  readonly seq: number;
  readonly body: Uint8Array;
  readonly columns: Int32Array;
}

/** Whether only unwritten records keep a segment with written ones. `floor` is the mark's. */
export function isPinned({ index }: LogState, queue: WriteQueue, floor: number): boolean {
  // This needs no page of a table, which a failing disk could not provide.
  if (index.segments.some((one) => one.live > 0 && one.written === one.size)) return false;
  const first = index.next(0);
  const { segment, table, at } = index;
  if (first === 0 || (table[at + OFFSET] as number) < segment.written) return false;
  index.moveTo(segment, 0);
  if ((index.table[OFFSET] as number) >= segment.written) return false;
  // A record that was replaced must stay until the new one is written.
  return floor >= first - 1 || index.segments.every((one) => one.replacedByWrite <= queue.written);
}

/** Takes all records out of their segments, and discards the queued writes. */
export function takeRecords(
  { index, firstSeq }: LogState,
  queue: WriteQueue,
  reader: LogReader,
): Unwritten[] {
  const records: Unwritten[] = [];
  const view = new RecordView();
  for (let seq = index.next(0); seq !== 0; seq = index.next(seq + 1)) {
    reader.readCurrent(seq, view, null);
    const columns = index.table.slice(index.at + OWNER_COLUMN, index.at + index.segment.stride);
    records.push({ seq, body: view.bytes.subarray(view.start, view.end), columns });
  }
  for (const segment of index.segments) {
    segment.removeAll();
    segment.last = Math.min(segment.last, firstSeq - 1);
    segment.size = segment.written;
    queue.forget(segment);
  }
  return records;
}

/** Appends the records as one atomic group, because some of them may have formed one. */
export function putRecords(encoder: Encoder, records: readonly Unwritten[], lastSeq: number): void {
  const { segment } = encoder;
  for (const { seq, body, columns } of records) {
    const row = segment.add(seq, segment.size, body.length);
    segment.table.set(columns, row * segment.stride + OWNER_COLUMN);
    const at = encoder.begin(frame.MEMBER, seq, body.length);
    encoder.target.bytes.set(body, at);
    encoder.end();
  }
  encoder.control(frame.COMMIT, lastSeq, new ByteWriter().varint(segment.base).written());
}
