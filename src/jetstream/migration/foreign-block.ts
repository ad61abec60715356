/** Reads the message blocks (`msgs/<n>.blk`) of nats-server. */
import { latin1, S2Decoder } from "../../core/index.ts";
import { ByteReader, ByteWriter, MalformedError, viewOf } from "../../storage/index.ts";
import { MessageView } from "../store/index.ts";
import { HighwayHash, SUM_BYTES } from "./highway-hash.ts";
import { timestampOf } from "./nanoseconds.ts";

const HEADER_BYTES = 22;
const MAX_BLOCK_BYTES = 128 * 1024 * 1024;
const HAS_HEADERS = 1 << 31;
/** Flags in the high word of the sequence. */
const ERASED = 1 << 31;
const TOMBSTONE = 1 << 30;
const PACKED_MAGIC = "cmp\x01";

export interface BlockVisitor {
  /** A placeholder has used its sequence but is no message. A tombstone deletes an earlier one. */
  record(kind: "message" | "placeholder" | "tombstone", message: MessageView): void;
  damage(offset: number, length: number): void;
}

/** Decompresses a block if it is compressed. Throws a `MalformedError` if that fails. */
function unpack(block: Uint8Array): Uint8Array {
  if (latin1(block, 0, Math.min(block.length, PACKED_MAGIC.length)) !== PACKED_MAGIC) return block;
  const input = new ByteReader(block, PACKED_MAGIC.length);
  input.varint();
  const out = new ByteWriter();
  const error = new S2Decoder().read(input.take(Math.max(0, input.remaining - SUM_BYTES)), {
    room: () => Infinity,
    data(piece) {
      if (out.put(piece).length > MAX_BLOCK_BYTES) throw new MalformedError("block is too large");
    },
  });
  if (error !== null) throw new MalformedError(error);
  return out.put(input.take(SUM_BYTES)).written();
}

/** Visits the intact records of block `number` of a stream, and the damage between them. */
export function readBlock(
  stream: string,
  number: number,
  file: Uint8Array,
  visitor: BlockVisitor,
): void {
  const parser = new RecordParser(unpack(file), new HighwayHash(`${stream}-${number}`));
  const { bytes, message } = parser;
  let damageStart = -1;
  for (let at = 0; at < bytes.length;) {
    const end = parser.parse(at);
    if (end < 0) {
      if (damageStart < 0) damageStart = at;
      at++;
      continue;
    }
    if (damageStart >= 0) visitor.damage(damageStart, at - damageStart);
    damageStart = -1;
    const { flags } = parser;
    const isMessage =
      (flags & ERASED) === 0 && message.seq > 0 && message.subjectEnd > message.subjectStart;
    visitor.record(
      (flags & TOMBSTONE) !== 0 ? "tombstone" : isMessage ? "message" : "placeholder",
      message,
    );
    at = end;
  }
  if (damageStart >= 0) visitor.damage(damageStart, bytes.length - damageStart);
}

class RecordParser {
  readonly bytes: Uint8Array;
  readonly message = new MessageView();
  flags = 0;
  readonly #view: DataView;
  readonly #hash: HighwayHash;
  readonly #summed = new ByteWriter();

  constructor(bytes: Uint8Array, hash: HighwayHash) {
    this.bytes = bytes;
    this.#view = viewOf(bytes);
    this.#hash = hash;
    this.message.set(bytes, bytes, bytes);
  }

  /** Reads the record at `at` and returns its end, or -1 if there is no intact record. */
  parse(at: number): number {
    const view = this.#view;
    const m = this.message;
    if (at + HEADER_BYTES + SUM_BYTES > view.byteLength) return -1;
    const lengthWord = view.getInt32(at, true);
    const high = view.getInt32(at + 8, true);
    const end = at + (lengthWord & ~HAS_HEADERS);
    const seqHigh = high & ~(ERASED | TOMBSTONE);
    m.subjectStart = at + HEADER_BYTES;
    m.subjectEnd = m.headerStart = m.headerEnd = m.subjectStart + view.getUint16(at + 20, true);
    m.payloadEnd = end - SUM_BYTES;
    if (end > view.byteLength || m.subjectEnd > m.payloadEnd || seqHigh >= 2 ** 21) return -1;
    if ((lengthWord & HAS_HEADERS) !== 0) {
      m.headerStart += 4;
      m.headerEnd = m.headerStart + view.getUint32(m.subjectEnd, true);
      if (m.headerEnd > m.payloadEnd) return -1;
    }
    m.payloadStart = m.headerEnd;
    const summed = this.#summed;
    summed.length = 0;
    summed.put(this.bytes, at + 4, at + 20).put(this.bytes, m.subjectStart, m.subjectEnd);
    summed.put(this.bytes, m.headerStart, m.payloadEnd);
    if (!this.#hash.matches(summed.view, summed.length, view, m.payloadEnd)) return -1;
    this.flags = high;
    m.seq = seqHigh * 2 ** 32 + view.getUint32(at + 4, true);
    const { time, nanos } = timestampOf(view.getBigInt64(at + 12, true));
    m.time = time;
    m.nanos = nanos;
    return end;
  }
}
