/** HOT PATH. A message as the body of a log record. `docs/internals/formats.md` has the layout. */
import type { WallTime } from "../../core/index.ts";
import type { ByteWriter, Copier, RecordView } from "../../storage/index.ts";
import type { StorageKind } from "./message-store.ts";
import type { MessageView } from "./message-view.ts";

const FIXED_BYTES = 14;
const HEADER_LENGTH_BYTES = 4;
const HAS_HEADERS = 1 << 20;
export const MAX_SUBJECT_BYTES = 0xffff;

export function recordLength(subject: number, header: number, payload: number): number {
  return FIXED_BYTES + subject + (header > 0 ? HEADER_LENGTH_BYTES + header : 0) + payload;
}

/** The size that nats-server counts for the message in a record of this length. */
export function countedSize(kind: StorageKind, length: number, hasHeaders: boolean): number {
  if (kind === "file") return length - FIXED_BYTES + 30;
  return length - FIXED_BYTES - (hasHeaders ? HEADER_LENGTH_BYTES : 0) + 16;
}

export function writeRecord(m: MessageView, out: ByteWriter, start: number, copier: Copier): void {
  const { view } = out;
  const headerLength = m.headerEnd - m.headerStart;
  view.setFloat64(start, m.time, true);
  view.setInt32(start + 8, headerLength > 0 ? m.nanos | HAS_HEADERS : m.nanos, true);
  view.setUint16(start + 12, m.subjectEnd - m.subjectStart, true);
  let at = copier.copy(m.subjectBytes, m.subjectStart, m.subjectEnd, out, start + FIXED_BYTES);
  if (headerLength > 0) {
    view.setInt32(at, headerLength, true);
    at = copier.copy(m.headerBytes, m.headerStart, m.headerEnd, out, at + HEADER_LENGTH_BYTES);
  }
  copier.copy(m.payloadBytes, m.payloadStart, m.payloadEnd, out, at);
}

/** Points the view at the record. False if the record is malformed. */
export function readRecord(record: Omit<RecordView, "isTransient">, into: MessageView): boolean {
  const { bytes, view, start, end } = record;
  if (end - start < FIXED_BYTES) return false;
  const word = view.getInt32(start + 8, true);
  const subjectEnd = start + FIXED_BYTES + view.getUint16(start + 12, true);
  const hasHeaders = (word & HAS_HEADERS) !== 0;
  const headerStart = hasHeaders ? subjectEnd + HEADER_LENGTH_BYTES : subjectEnd;
  if (headerStart > end || subjectEnd === start + FIXED_BYTES) return false;
  const headerEnd = hasHeaders ? headerStart + view.getInt32(subjectEnd, true) : headerStart;
  if (headerEnd < headerStart || headerEnd > end) return false;
  into.time = view.getFloat64(start, true) as WallTime;
  into.nanos = word & (HAS_HEADERS - 1);
  into.subjectBytes = into.headerBytes = into.payloadBytes = bytes;
  into.subjectStart = start + FIXED_BYTES;
  into.subjectEnd = subjectEnd;
  into.headerStart = headerStart;
  into.headerEnd = into.payloadStart = headerEnd;
  into.payloadEnd = end;
  return true;
}
