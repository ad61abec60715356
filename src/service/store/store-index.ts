/**
 * The index has all rows as of a certain journal length. It only speeds up the start: without a
 * valid index, the store reads its whole journal.
 */
import { crc32c } from "../../core/bytes/crc32c.ts";
import type { AccountRow } from "./account-row.ts";

export interface StoreIndex {
  readonly rows: Map<string, AccountRow>;
  /** The journal offset at which replay continues. */
  readonly offset: number;
}

/** Rows per write, small enough not to delay requests. */
const ROWS_AT_ONCE = 100;
const NEWLINE = 0x0a;

/** Yields `{"offset":N}`, one row per line, and a checksum, in parts to limit memory use. */
export async function* encodeIndex(
  rows: readonly AccountRow[],
  offset: number,
): AsyncGenerator<Uint8Array> {
  const head = Buffer.from(`${JSON.stringify({ offset })}\n`);
  yield head;
  let sum = crc32c(head, 0, head.length, 0);
  for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
    const lines = rows.slice(at, at + ROWS_AT_ONCE).map((row) => `${JSON.stringify(row)}\n`);
    const part = Buffer.from(lines.join(""));
    sum = crc32c(part, 0, part.length, sum);
    yield part;
    await new Promise((resolve) => setImmediate(resolve));
  }
  yield Buffer.from(`${sum >>> 0}\n`);
}

export function decodeIndex(bytes: Uint8Array | null): StoreIndex | "damaged" | null {
  if (bytes === null) return null;
  const end = bytes.lastIndexOf(NEWLINE, bytes.length - 2) + 1;
  const sum = textOf(bytes, end, bytes.length - 1);
  if (end === 0 || sum !== String(crc32c(bytes, 0, end, 0) >>> 0)) return "damaged";
  const first = bytes.indexOf(NEWLINE);
  // An index with a valid checksum was written by `encodeIndex`.
  const { offset } = JSON.parse(textOf(bytes, 0, first)) as { offset: number };
  const rows = new Map<string, AccountRow>();
  const interned = new Interned();
  for (let at = first + 1; at < end;) {
    const next = bytes.indexOf(NEWLINE, at);
    const row = JSON.parse(textOf(bytes, at, next)) as AccountRow;
    rows.set(row.account, interned.row(row));
    at = next + 1;
  }
  return { rows, offset };
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString();
}

/** Interns the strings that many rows share. */
export class Interned {
  readonly #texts = new Map<string, string>();

  row(row: AccountRow): AccountRow {
    return { ...row, plan: this.#text(row.plan), mark: this.#text(row.mark) };
  }

  #text(text: string): string {
    const known = this.#texts.get(text);
    if (known !== undefined) return known;
    this.#texts.set(text, text);
    return text;
  }
}
