/**
 * The `index` file: a large log's segments, their table files, their removed rows and the owner's
 * state at one moment. `docs/internals/formats.md` has the layout.
 */
import { latin1Bytes, parseJson, utf8Bytes } from "../../core/index.ts";
import { ByteReader, ByteWriter, NO_BYTES, textOf, viewOf } from "../bytes.ts";
import { xxh32 } from "../checksum.ts";
import type { LogState } from "../log-state.ts";
import { type Segment, segmentName } from "../segment.ts";
import { readHint, type Steps } from "../steps.ts";
import type { PagedTable } from "./paged-table.ts";
import type { TableShape } from "./table-file.ts";

export const CHECKPOINT_FILE = "index";
export const CHECKPOINT_DRAFT = "index.tmp";
const VERSION = 3;
/** In the version of 0.7.0, each checksum seeds the next, so no block can be changed alone. */
const CHAINED_VERSION = 2;
const SIGNATURE_BYTES = 16;
const WRITE_BYTES = 256 * 1024;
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
  /** Where each of the owner's blocks begins, and where the last one ends. Null in version 2. */
  readonly ownerPositions: readonly number[] | null;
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
function signatureOf(state: LogState, version: number): Uint8Array {
  const words = Int32Array.of(version, state.codec.cipher === null ? 0 : 1);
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

/** Appends a block for this position of the file. Its checksum depends on no other block. */
function putBlock({ codec }: LogState, out: ByteWriter, plain: Uint8Array, position: number): void {
  const block = codec.cipher?.seal(CHECKPOINT_FILE, plain) ?? plain;
  const at = out.extend(BLOCK_HEADER_BYTES);
  out.view.setUint32(at, block.length, true);
  out.view.setInt32(at + 4, xxh32(viewOf(block), 0, block.length, position | 0), true);
  out.put(block);
}

/** Null if the block is damaged. */
function takeBlock({ codec }: LogState, input: ByteReader, seed: number): Uint8Array | null {
  if (input.remaining < BLOCK_HEADER_BYTES) return null;
  const header = viewOf(input.take(BLOCK_HEADER_BYTES));
  const block = input.take(Math.min(header.getUint32(0, true), input.remaining));
  if (xxh32(viewOf(block), 0, block.length, seed | 0) !== header.getInt32(4, true)) return null;
  return codec.cipher === null ? block : codec.cipher.open(CHECKPOINT_FILE, block);
}

/** Writes and syncs the draft, which an empty block ends. Returns its `ownerPositions`. */
export function* writeDraft(
  state: LogState,
  logBlocks: readonly Uint8Array[],
  ownerBlocks: Iterable<Uint8Array>,
): Steps<number[]> {
  const { disk } = state;
  const path = state.pathOf(CHECKPOINT_DRAFT);
  const out = new ByteWriter().put(signatureOf(state, VERSION));
  const positions: number[] = [];
  let written = 0;
  yield (done) => disk.remove(path, done);
  for (const blocks of [logBlocks, ownerBlocks, [NO_BYTES]]) {
    for (const plain of blocks) {
      positions.push(written + out.length);
      putBlock(state, out, plain, written + out.length);
      if (out.length < WRITE_BYTES && plain !== NO_BYTES) continue;
      yield (done) => disk.write(path, written, out.written(), done);
      written += out.length;
      out.length = 0;
    }
  }
  yield (done) => disk.sync(path, done);
  return positions.slice(logBlocks.length);
}

/**
 * Changes the block at `[start, end)` of the checkpoint in place. False if it is damaged. A torn write
 * costs the next start a scan.
 */
export function* editBlock(
  state: LogState,
  [start = 0, end = 0]: readonly number[],
  edit: (block: Uint8Array) => void,
): Steps<boolean> {
  const path = state.pathOf(CHECKPOINT_FILE);
  const stored = new Uint8Array(end - start);
  const input = new ByteReader(stored, 0, state.disk.read(path, start, stored));
  const plain = takeBlock(state, input, start);
  if (plain === null) return false;
  edit(plain);
  const out = new ByteWriter();
  putBlock(state, out, plain, start);
  yield (done) => state.disk.write(path, start, out.written(), done);
  return true;
}

/** Null if the file is missing, damaged or of another version. */
export function readCheckpoint(state: LogState): Checkpoint | null {
  const file = readBlocks(state);
  const [summary, list, ...ownerState] = file?.blocks ?? [];
  if (summary === undefined || list === undefined) return null;
  const parsed = parseJson(textOf(summary));
  if (!parsed.ok) return null;
  const segments: SavedSegment[] = [];
  for (const input = new ByteReader(list); input.remaining > 0;) {
    const segment = state.newSegment(segmentName(input.varint(), input.varint()));
    for (const field of FIELDS) segment[field] = input.varint();
    const { base, count, last, live, firstLive } = segment;
    if (live > count - firstLive || (count > 0 && (base < 1 || base + count - 1 > last)))
      return null;
    segment.written = segment.size;
    segment.lowestRemoved = input.varint() || Infinity;
    const [flags, token, shift] = [input.varint(), input.varint(), input.varint()];
    segment.isStale = (flags & STALE) !== 0;
    const removedRows = input.take(input.varint()).slice();
    segments.push({ segment, token, shift, isSparse: (flags & SPARSE) !== 0, removedRows });
  }
  const ownerPositions = file?.positions?.slice(2) ?? null;
  return { ...(parsed.value as Summary), segments, ownerState, ownerPositions };
}

function readBlocks(state: LogState): { blocks: Uint8Array[]; positions: number[] | null } | null {
  const path = state.pathOf(CHECKPOINT_FILE);
  // A file of version 1 has all tables, and may not fit into memory.
  const start = readHint(state.disk, path, SIGNATURE_BYTES);
  const version = [VERSION, CHAINED_VERSION].find((one) =>
    signatureOf(state, one).every((byte, i) => start?.[i] === byte),
  );
  if (version === undefined) return null;
  const bytes = readHint(state.disk, path) ?? NO_BYTES;
  const input = new ByteReader(bytes, SIGNATURE_BYTES);
  const [blocks, positions] = [[] as Uint8Array[], [] as number[]];
  for (let chained = 0; ;) {
    const position = input.at;
    const plain = takeBlock(state, input, version === VERSION ? position : chained);
    if (plain === null) return null;
    positions.push(position);
    if (plain.length === 0) return { blocks, positions: version === VERSION ? positions : null };
    blocks.push(plain);
    chained = viewOf(bytes).getInt32(position + 4, true);
  }
}
