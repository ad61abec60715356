/**
 * The journal's format: one line per write, `<crc32c> <JSON list of records>`. A crash can tear
 * only the last line.
 */
import { crc32c } from "../../core/bytes/crc32c.ts";
import type { JournalRecord } from "./account-row.ts";

const NEWLINE = 0x0a;

export function encodeBatch(records: readonly JournalRecord[]): Buffer {
  const json = Buffer.from(JSON.stringify(records));
  return Buffer.concat([Buffer.from(`${checksum(json)} `), json, Buffer.from("\n")]);
}

function checksum(bytes: Uint8Array): string {
  return (crc32c(bytes, 0, bytes.length, 0) >>> 0).toString(16).padStart(8, "0");
}

export interface JournalPart {
  readonly records: readonly JournalRecord[];
  /** Bytes up to the end of the last whole line. */
  readonly length: number;
  /** A damaged line is followed by valid ones, which a crash cannot cause. */
  readonly damagedAt: number | null;
}

/** Reads from a known good offset. Bytes after the last valid line are left from a crash. */
export function decodeJournal(bytes: Uint8Array): JournalPart {
  const records: JournalRecord[] = [];
  let length = 0;
  let badAt: number | null = null;
  for (let at = 0; at < bytes.length;) {
    const end = bytes.indexOf(NEWLINE, at);
    if (end < 0) break;
    const batch = decodeLine(bytes.subarray(at, end));
    if (batch === null) badAt ??= at;
    else if (badAt !== null) return { records, length, damagedAt: badAt };
    else {
      for (const record of batch) records.push(record);
      length = end + 1;
    }
    at = end + 1;
  }
  return { records, length, damagedAt: null };
}

function decodeLine(line: Uint8Array): readonly JournalRecord[] | null {
  const text = Buffer.from(line.buffer, line.byteOffset, line.length);
  const json = text.subarray(9);
  if (text.length < 10 || text.toString("latin1", 0, 9) !== `${checksum(json)} `) return null;
  // A line with a valid checksum was written by `encodeBatch`.
  return JSON.parse(json.toString()) as JournalRecord[];
}
