/**
 * The `index` file: a copy of a large log's index, written when the log closes so that the next
 * start need not scan. It is used only if it matches the segment files exactly.
 */
import { parseJson, utf8Bytes } from "../core/index.ts";
import { ByteReader, ByteWriter, textOf, viewOf } from "./bytes.ts";
import { xxh32 } from "./checksum.ts";
import { isUnreadable } from "./disk.ts";
import type { LogState } from "./log-state.ts";
import type { Segment } from "./segment.ts";
import type { Steps } from "./steps.ts";
import { packTable } from "./table-packing.ts";

export const CHECKPOINT_FILE = "index";
const VERSION = 1;
/** A log smaller than this many full segments is scanned at each start, which also verifies it. */
const MIN_SEGMENTS = 2;
const BLOCK_HEADER_BYTES = 8;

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

interface SegmentSummary {
  readonly name: string;
  readonly fields: readonly number[];
  readonly lowestRemoved: number | null;
  readonly isSparse: boolean;
  readonly isPacked: boolean;
  readonly isStale: boolean;
}

interface Summary {
  readonly lastSeq: number;
  readonly notes: [string, string][];
  readonly lost: LogState["lost"];
  readonly segments: readonly SegmentSummary[];
}

const bytesOf = (array: Int32Array | Float64Array, count: number): Uint8Array =>
  new Uint8Array(array.buffer, array.byteOffset, count * array.BYTES_PER_ELEMENT);

/** The seed makes a file of another version, byte order or encryption setting look damaged. */
function checksum(state: LogState, bytes: Uint8Array): number {
  const seed = Uint8Array.of(VERSION, state.codec.cipher === null ? 0 : 1, 0, 0);
  return xxh32(viewOf(bytes), 0, bytes.length, new Int32Array(seed.buffer)[0] ?? 0);
}

/** The next start keeps such a table packed until it is needed. */
function packedTableOf(segment: Segment, isLast: boolean): Uint8Array | null {
  if (!segment.isLoaded) return segment.packedTable;
  const { table, count, stride } = segment;
  return segment.isIntact && count > 0 && !isLast ? packTable(table, count, stride) : null;
}

/** The log must be synced and must not change any more. */
export function* writeCheckpoint(state: LogState): Steps {
  const { segments } = state.index;
  const { owner } = state.options;
  const size = segments.reduce((sum, one) => sum + one.liveBytes + one.garbageBytes, 0);
  if (owner === undefined || state.disk.isVolatile || size < MIN_SEGMENTS * state.segmentBytes)
    return;
  const packed = segments.map((segment, i) => packedTableOf(segment, i === segments.length - 1));
  const summary: Summary = {
    lastSeq: state.lastSeq,
    notes: [...state.notes],
    lost: state.lost,
    segments: segments.map((segment, i) => ({
      name: segment.name,
      fields: FIELDS.map((field) => segment[field]),
      lowestRemoved: segment.lowestRemoved === Infinity ? null : segment.lowestRemoved,
      isSparse: segment.seqs !== null,
      isPacked: packed[i] !== null,
      isStale: segment.isStale,
    })),
  };
  const json = utf8Bytes(JSON.stringify(summary));
  const head = new ByteWriter().varint(json.length).put(json).put(owner.saveState()).written();
  const blocks = [state.codec.cipher?.seal(CHECKPOINT_FILE, head) ?? head];
  for (const [i, { table, seqs, count, stride }] of segments.entries()) {
    blocks.push(packed[i] ?? bytesOf(table, count * stride));
    if (seqs !== null) blocks.push(bytesOf(seqs, count));
  }
  const path = state.pathOf(CHECKPOINT_FILE);
  let position = 0;
  for (const block of blocks) {
    const header = new Uint8Array(BLOCK_HEADER_BYTES);
    viewOf(header).setUint32(0, block.length, true);
    viewOf(header).setInt32(4, checksum(state, block), true);
    for (const bytes of [header, block]) {
      yield (done) => state.disk.write(path, position, bytes, done);
      position += bytes.length;
    }
  }
  // The file is a hint, but this starts the next run without dirty pages.
  yield (done) => state.disk.sync(path, done);
}

/** Fills `state` from the checkpoint. Returns false, with `state` unchanged, if it does not hold. */
export function readCheckpoint(state: LogState, names: readonly string[]): boolean {
  const { owner } = state.options;
  const next = blockReader(state);
  const sealed = next();
  if (owner === undefined || sealed === null) return false;
  const { cipher } = state.codec;
  const head = cipher === null ? sealed : cipher.open(CHECKPOINT_FILE, sealed);
  if (head === null) return false;
  const reader = new ByteReader(head);
  const parsed = parseJson(textOf(reader.take(reader.varint())));
  if (!parsed.ok) return false;
  const summary = parsed.value as Summary;
  if (summary.segments.map(({ name }) => name).join() !== names.join()) return false;
  const segments = summary.segments.map((saved) => readSegment(state, saved, next));
  if (!segments.every((segment) => segment !== null)) return false;
  for (const segment of segments) {
    state.index.segments.push(segment);
    state.index.count += segment.live;
  }
  for (const [key, value] of summary.notes) state.notes.set(key, value);
  Object.assign(state.lost, { count: summary.lost.seqs.length }, summary.lost);
  state.lastSeq = summary.lastSeq;
  owner.restoreState(reader.take(reader.remaining));
  return true;
}

function readSegment(
  state: LogState,
  saved: SegmentSummary,
  next: () => Uint8Array | null,
): Segment | null {
  const segment = state.newSegment(saved.name);
  FIELDS.forEach((field, i) => (segment[field] = saved.fields[i] ?? 0));
  segment.written = segment.size;
  segment.lowestRemoved = saved.lowestRemoved ?? Infinity;
  segment.isStale = saved.isStale;
  const table = next();
  if (table === null) return null;
  if (saved.isPacked) segment.packedTable = table;
  else if (table.length !== 4 * segment.count * segment.stride) return null;
  else segment.table = new Int32Array(table.buffer);
  if (saved.isSparse) {
    const seqs = next();
    if (seqs?.length !== 8 * segment.count) return null;
    segment.seqs = new Float64Array(seqs.buffer);
  }
  return state.disk.size(segment.path) === segment.size ? segment : null;
}

/** Returns a function that reads the next block, or null if it is missing or damaged. */
function blockReader(state: LogState): () => Uint8Array | null {
  const path = state.pathOf(CHECKPOINT_FILE);
  const size = state.disk.size(path);
  const header = new Uint8Array(BLOCK_HEADER_BYTES);
  let position = 0;
  const read = (): Uint8Array | null => {
    if (position + BLOCK_HEADER_BYTES > size) return null;
    position += state.disk.read(path, position, header);
    const length = viewOf(header).getUint32(0, true);
    if (position + length > size) return null;
    const block = new Uint8Array(length);
    position += state.disk.read(path, position, block);
    return checksum(state, block) === viewOf(header).getInt32(4, true) ? block : null;
  };
  return () => {
    try {
      return read();
    } catch (error) {
      if (isUnreadable(error)) return null;
      throw error;
    }
  };
}
