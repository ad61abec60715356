/**
 * The `index` file: a large log's segments, their table files, their removed rows and the owner's
 * state at one moment. `docs/formats.md` has the layout.
 */
import { latin1Bytes, parseJson, utf8Bytes } from "../../core/index.ts";
import { ByteReader, ByteWriter, NO_BYTES, textOf, viewOf } from "../bytes.ts";
import { xxh32 } from "../checksum.ts";
import type { LogState } from "../log-state.ts";
import { type Segment, segmentName } from "../segment.ts";
import { readHint, type Steps } from "../steps.ts";
import type { PagedTable } from "./paged-table.ts";
import type { TableShape } from "./table-file.ts";

/** Releases up to 0.6 delete this file when they start, so it never outlives their changes. */
export const CHECKPOINT_FILE = "index";
export const CHECKPOINT_DRAFT = "index.tmp";
const VERSION = 2;
const BLOCK_HEADER_BYTES = 8;
const [SPARSE, STALE] = [1, 2];

const FIELDS = [
  "last",
  "size",
  "base",
  "count",
  "live",
  "firstLive",
  "liveBytes",
  "garbageBytes",
] as const;

interface Summary {
  readonly lastSeq: number;
  readonly notes: [string, string][];
  readonly lost: LogState["lost"];
}

export interface SavedSegment extends TableShape {
  /** It has no table yet. */
  readonly segment: Segment;
  readonly removedRows: Uint8Array;
}

export interface Checkpoint extends Summary {
  /** The last one was still open. */
  readonly segments: readonly SavedSegment[];
  readonly ownerState: readonly Uint8Array[];
}

/** A segment with the same figures and rows. */
export function copyOf(state: LogState, segment: Segment): Segment {
  const copy = state.newSegment(segment.name);
  // Assigning a field that has been constant would make V8 discard the optimized code of appends.
  for (const [field, value] of Object.entries(segment))
    if (Reflect.get(copy, field) !== value) Reflect.set(copy, field, value);
  return copy;
}

/** A file of another version, byte order or encryption setting has another signature. */
function signatureOf(state: LogState): Uint8Array {
  const words = Int32Array.of(VERSION, state.codec.cipher === null ? 0 : 1);
  return Uint8Array.of(...latin1Bytes("FRONDIDX"), ...new Uint8Array(words.buffer));
}

/** The blocks that come before the owner's. */
export function describeLog(state: LogState, tables: readonly PagedTable[]): Uint8Array[] {
  const summary: Summary = { lastSeq: state.lastSeq, notes: [...state.notes], lost: state.lost };
  const out = new ByteWriter();
  for (const { segment, file, removedRows } of tables) {
    out.varint(segment.id).varint(segment.salt >>> 0);
    for (const field of FIELDS) out.varint(segment[field]);
    out.varint(segment.lowestRemoved === Infinity ? 0 : segment.lowestRemoved);
    // A rewrite clears the flag when it begins, and may not finish.
    out.varint((file.isSparse ? SPARSE : 0) | (segment.isStale || segment.isRewriting ? STALE : 0));
    out.varint(file.token).varint(file.shift).varint(removedRows.length).put(removedRows);
  }
  return [utf8Bytes(JSON.stringify(summary)), out.written()];
}

/** Writes and syncs the draft. An empty block ends it, and each checksum seeds the next. */
export function* writeDraft(state: LogState, ...parts: Iterable<Uint8Array>[]): Steps {
  const { disk, codec } = state;
  const path = state.pathOf(CHECKPOINT_DRAFT);
  const out = new ByteWriter().put(signatureOf(state));
  let [position, checksum] = [0, 0];
  yield (done) => disk.remove(path, done);
  for (const blocks of [...parts, [NO_BYTES]]) {
    for (const plain of blocks) {
      const block = codec.cipher?.seal(CHECKPOINT_FILE, plain) ?? plain;
      const at = out.extend(BLOCK_HEADER_BYTES);
      checksum = xxh32(viewOf(block), 0, block.length, checksum);
      out.view.setUint32(at, block.length, true);
      out.view.setInt32(at + 4, checksum, true);
      out.put(block);
      yield (done) => disk.write(path, position, out.written(), done);
      position += out.length;
      out.length = 0;
    }
  }
  yield (done) => disk.sync(path, done);
}

/** Null if the file is missing, damaged or of another version. */
export function readCheckpoint(state: LogState): Checkpoint | null {
  const [summary, list, ...ownerState] = readBlocks(state);
  if (summary === undefined || list === undefined) return null;
  const parsed = parseJson(textOf(summary));
  if (!parsed.ok) return null;
  const segments: SavedSegment[] = [];
  for (const input = new ByteReader(list); input.remaining > 0;) {
    const segment = state.newSegment(segmentName(input.varint(), input.varint()));
    for (const field of FIELDS) segment[field] = input.varint();
    segment.written = segment.size;
    segment.lowestRemoved = input.varint() || Infinity;
    const [flags, token, shift] = [input.varint(), input.varint(), input.varint()];
    segment.isStale = (flags & STALE) !== 0;
    const removedRows = input.take(input.varint()).slice();
    segments.push({ segment, token, shift, isSparse: (flags & SPARSE) !== 0, removedRows });
  }
  return { ...(parsed.value as Summary), segments, ownerState };
}

function readBlocks(state: LogState): Uint8Array[] {
  const { disk, codec } = state;
  const path = state.pathOf(CHECKPOINT_FILE);
  const signature = signatureOf(state);
  // A file of version 1 has all tables, and may not fit into memory.
  const start = readHint(disk, path, signature.length);
  if (signature.some((byte, i) => start?.[i] !== byte)) return [];
  const input = new ByteReader(readHint(disk, path) ?? NO_BYTES, signature.length);
  const blocks: Uint8Array[] = [];
  for (let checksum = 0; input.remaining >= BLOCK_HEADER_BYTES;) {
    const header = viewOf(input.take(BLOCK_HEADER_BYTES));
    const block = input.take(Math.min(header.getUint32(0, true), input.remaining));
    checksum = xxh32(viewOf(block), 0, block.length, checksum);
    if (checksum !== header.getInt32(4, true)) break;
    const plain = codec.cipher === null ? block : codec.cipher.open(CHECKPOINT_FILE, block);
    if (plain === null) break;
    if (plain.length === 0) return blocks;
    blocks.push(plain);
  }
  return [];
}
