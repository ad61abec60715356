/**
 * Reads the state files of nats-server: a stream's `index.db`, `<n>.idx` and `sources.db`, and a
 * consumer's `o.dat`. Each reader throws a `MalformedError` for a file that it cannot use.
 */
import { ByteReader, MalformedError, textOf, viewOf } from "../../storage/index.ts";
import type { PortableState } from "../consumer/index.ts";
import type { Timestamp } from "../store/index.ts";
import { HighwayHash, SUM_BYTES } from "./highway-hash.ts";
import { readSigned, timestampOf } from "./nanoseconds.ts";

const SEQS_PER_NODE = 2048;

interface IndexedBlock {
  readonly first: number;
  readonly last: number;
  /** Bitmaps of the deleted sequences, by their first sequence. */
  readonly deleted: ReadonlyMap<number, Uint8Array>;
}

/** Which messages existed when the index was written. Limits leave no other trace in the files. */
export interface ForeignIndex {
  readonly lastSeq: number;
  readonly lastTime: Timestamp;
  readonly blocks: ReadonlyMap<number, IndexedBlock>;
  /** The number and the last 8 bytes of the block that was last at that time. */
  readonly lastBlock: number;
  readonly lastSum: Uint8Array;
}

function readVersion(input: ByteReader, magic: number, min: number, max: number): number {
  const version = input.byte() === magic ? input.byte() : -1;
  if (version < min || version > max) throw new MalformedError("unknown format");
  return version;
}

function skipNumbers(input: ByteReader, count: number): void {
  for (let i = 0; i < count; i++) readSigned(input);
}

export function readIndex(stream: string, file: Uint8Array): ForeignIndex {
  const end = file.length - SUM_BYTES;
  if (end < 0 || !new HighwayHash(stream).matches(viewOf(file), end, viewOf(file), end)) {
    throw new MalformedError("wrong checksum");
  }
  const input = new ByteReader(file, 0, end);
  const version = readVersion(input, 11, 1, 4);
  // Messages, bytes, and the first sequence with its time.
  skipNumbers(input, 4);
  const lastSeq = input.varint();
  const lastTime = timestampOf(readSigned(input));
  for (let subjects = input.varint(); subjects > 0; subjects--) {
    input.take(input.varint());
    const count = input.varint();
    input.varint();
    if (version >= 4 || count > 1) input.varint();
  }
  const blocks = new Map<number, IndexedBlock>();
  for (let left = input.varint(); left > 0; left--) {
    const number = input.varint();
    input.varint();
    const first = input.varint();
    skipNumbers(input, 1);
    const last = input.varint();
    skipNumbers(input, 1);
    const hasDeleted = input.varint() > 0;
    // The counts of TTLs and of schedules.
    skipNumbers(input, Math.min(version - 1, 2));
    blocks.set(number, { first, last, deleted: hasDeleted ? readSequenceSet(input) : new Map() });
  }
  return { lastSeq, lastTime, blocks, lastBlock: input.varint(), lastSum: input.take(SUM_BYTES) };
}

function readSequenceSet(input: ByteReader): Map<number, Uint8Array> {
  readVersion(input, 22, 2, 2);
  const nodes = new Map<number, Uint8Array>();
  for (let left = viewOf(input.take(8)).getUint32(0, true); left > 0; left--) {
    const base = Number(viewOf(input.take(8)).getBigUint64(0, true));
    if (base % SEQS_PER_NODE !== 0) throw new MalformedError("unknown format");
    nodes.set(base, input.take(SEQS_PER_NODE / 8));
    input.take(2);
  }
  return nodes;
}

export function isIndexed(index: ForeignIndex, blockNumber: number, seq: number): boolean {
  const block = index.blocks.get(blockNumber);
  if (block === undefined || seq < block.first || seq > block.last) return false;
  const bit = seq % SEQS_PER_NODE;
  return ((block.deleted.get(seq - bit)?.[bit >> 3] ?? 0) & (1 << (bit & 7))) === 0;
}

/** Before 2.10, each block has its own index, which is the only record of what was removed from it. */
export interface BlockIndex {
  readonly lastSeq: number;
  readonly lastTime: Timestamp;
  hasRemoved(seq: number): boolean;
}

export function readBlockIndex(file: Uint8Array): BlockIndex {
  const input = new ByteReader(file);
  readVersion(input, 22, 1, 1);
  const messages = input.varint();
  // The size in bytes.
  skipNumbers(input, 1);
  const firstSeq = input.varint();
  skipNumbers(input, 1);
  const lastSeq = input.varint();
  const lastTime = timestampOf(readSigned(input));
  const count = input.varint();
  // The file has no checksum of its own. The sum that follows is that of the block's last record.
  if (firstSeq > 0 && messages !== lastSeq - firstSeq + 1 - count)
    throw new MalformedError("inconsistent counts");
  input.take(SUM_BYTES);
  const gaps = new Set<number>();
  while (gaps.size < count && input.remaining > 0) gaps.add(firstSeq + input.varint());
  const hasRemoved = (seq: number): boolean => seq < firstSeq || gaps.has(seq);
  return { lastSeq, lastTime, hasRemoved };
}

export function readConsumerState(file: Uint8Array): PortableState {
  const input = new ByteReader(file);
  readVersion(input, 22, 2, 2);
  const floor = { consumer_seq: input.varint(), stream_seq: input.varint() };
  const delivered = { consumer_seq: input.varint(), stream_seq: input.varint() };
  const pending = new Map<string, { sequence: number; timestamp: number }>();
  const redelivered = new Map<string, number>();
  const pendingCount = input.varint();
  const baseSeconds = pendingCount > 0 ? readSigned(input) : 0n;
  for (let left = pendingCount; left > 0; left--) {
    const key = String(floor.stream_seq + input.varint());
    const sequence = floor.consumer_seq + readWrapping(input);
    pending.set(key, { sequence, timestamp: Number(baseSeconds - readSigned(input)) * 1e9 });
  }
  for (let left = input.varint(); left > 0; left--) {
    redelivered.set(String(floor.stream_seq + readWrapping(input)), input.varint());
  }
  return { delivered, ack_floor: floor, pending, redelivered };
}

/** Reads an unsigned difference, which has wrapped around at 2^64 if it is negative. */
function readWrapping(input: ByteReader): number {
  const signed = readSigned(input);
  return Number(BigInt.asIntN(64, (signed << 1n) ^ (signed >> 63n)));
}

export interface ForeignSources {
  /** The positions cover the stream's messages below this sequence. */
  readonly nextSeq: number;
  readonly positions: readonly { name: string; seq: number; identity: string }[];
}

export function readSources(file: Uint8Array): ForeignSources {
  const input = new ByteReader(file);
  if (input.byte() !== 1) throw new MalformedError("unknown format");
  const header = viewOf(input.take(16));
  const text = (): string => textOf(input.take(input.varint()));
  const positions = [];
  for (let left = header.getBigUint64(0, true); left > 0n; left--) {
    positions.push({ name: text(), seq: input.varint(), identity: text() });
  }
  return { nextSeq: Number(header.getBigUint64(8, true)), positions };
}
