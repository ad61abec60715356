/**
 * Packs the index table of a segment that is not in use. Each column is stored as the differences
 * between consecutive rows, and runs of equal values take no space.
 */
import { ByteReader, ByteWriter } from "./bytes.ts";
import { HEADER_BYTES } from "./frame.ts";
import { LENGTH, OFFSET } from "./segment.ts";

/** The value that a cell is expected to have. A record usually follows the one before it. */
function predicted(table: Int32Array, at: number, column: number, stride: number): number {
  if (at < stride) return 0;
  const previous = table[at - stride] as number;
  if (column !== OFFSET) return previous;
  return previous + HEADER_BYTES + (table[at - stride + LENGTH] as number);
}

/** An even number in the result is a run of predicted cells, and an odd one a difference. */
export function packTable(table: Int32Array, rows: number, stride: number): Uint8Array {
  const out = new ByteWriter();
  const used = table.subarray(0, rows * stride);
  // Backwards, so that lengths come before the offsets that are predicted from them.
  for (let column = stride - 1; column >= 0; column--) packColumn(used, column, stride, out);
  return out.bytes.slice(0, out.length);
}

function packColumn(table: Int32Array, column: number, stride: number, out: ByteWriter): void {
  let run = 0;
  for (let at = column; at < table.length; at += stride) {
    const difference = (table[at] as number) - predicted(table, at, column, stride);
    if (difference === 0) run++;
    else {
      if (run > 0) out.varint(2 * run);
      out.varint(difference > 0 ? 4 * difference + 1 : -4 * difference + 3);
      run = 0;
    }
  }
  if (run > 0) out.varint(2 * run);
}

export function unpackTable(packed: Uint8Array, rows: number, stride: number): Int32Array {
  const input = new ByteReader(packed);
  const table = new Int32Array(rows * stride);
  for (let column = stride - 1; column >= 0; column--) unpackColumn(input, table, column, stride);
  return table;
}

function unpackColumn(input: ByteReader, table: Int32Array, column: number, stride: number): void {
  let run = 0;
  for (let at = column; at < table.length; at += stride) {
    let difference = 0;
    if (run === 0) {
      const code = input.varint();
      run = code % 2 === 0 ? code / 2 : 1;
      if (code % 2 === 1) difference = code % 4 === 1 ? (code - 1) / 4 : (3 - code) / 4;
    }
    run--;
    table[at] = predicted(table, at, column, stride) + difference;
  }
}
