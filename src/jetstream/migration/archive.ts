/** The archive inside a backup of nats-server 2.15: a magic number, entries, and an end marker. */
import { type Latin1, latin1, latin1Bytes, utf8Bytes, wallTime } from "../../core/index.ts";
import { ByteReader, ByteWriter, MalformedError } from "../../storage/index.ts";
import { MessageView } from "../store/index.ts";
import { readSigned, timestampOf, writeTimestamp } from "./nanoseconds.ts";

export const STATE_ENTRY = "state.json";
export const CONSUMER_PREFIX = "consumers/";

const MAGIC = "NATSARC1";
/** Five varints. */
const MAX_ENTRY_HEADER_BYTES = 50;
const MAX_NAME_BYTES = 0xffff;

export function writeMagic(out: ByteWriter): void {
  out.put(latin1Bytes(MAGIC));
}

/** An entry has the members of a message. Its name is the subject. */
export function writeEntry(out: ByteWriter, entry: MessageView): void {
  out.varint(entry.subjectEnd - entry.subjectStart);
  writeTimestamp(out, entry);
  out.varint(entry.seq);
  out.varint(entry.headerEnd - entry.headerStart).varint(entry.payloadEnd - entry.payloadStart);
  out.put(entry.subjectBytes, entry.subjectStart, entry.subjectEnd);
  out.put(entry.headerBytes, entry.headerStart, entry.headerEnd);
  out.put(entry.payloadBytes, entry.payloadStart, entry.payloadEnd);
}

export function writeTextEntry(out: ByteWriter, name: string, text: string, time: number): void {
  const entry = new MessageView().set(utf8Bytes(name), null, utf8Bytes(text));
  writeEntry(out, entry.setTime(wallTime(time)));
}

export function writeEnd(out: ByteWriter): void {
  writeEntry(out, new MessageView());
}

export type PieceTaker = (piece: Uint8Array, isLast: boolean) => void;

export interface ArchiveSink {
  /** Returns a function that takes a metadata entry in pieces, or null to get it whole. */
  inPieces(name: Latin1): PieceTaker | null;
  /** Called before an entry is buffered. Throws to refuse it. `size` is that of header and body. */
  checkSize(seq: number, size: number): void;
  /** The entry's bytes are valid only during the call. */
  entry(entry: MessageView): void;
}

/** Reads an archive from pieces of any size. Throws a `MalformedError` for invalid input. */
export class ArchiveReader {
  /** Whether the end marker has been read. Later input is ignored. */
  isComplete = false;
  readonly #sink: ArchiveSink;
  readonly #pending = new ByteWriter();
  readonly #entry = new MessageView();
  #hasMagic = false;
  /** The entry that is being passed on in pieces. */
  #open: { readonly take: PieceTaker; left: number } | null = null;

  constructor(sink: ArchiveSink) {
    this.#sink = sink;
  }

  /** The memory of the buffer for an unfinished entry. */
  get capacity(): number {
    return this.#pending.bytes.length;
  }

  push(piece: Uint8Array): void {
    if (this.isComplete) return;
    const pending = this.#pending.put(piece);
    const input = new ByteReader(pending.bytes, 0, pending.length);
    if (!this.#hasMagic) {
      if (input.remaining < MAGIC.length) return;
      checkMagic(latin1(input.take(MAGIC.length), 0, MAGIC.length));
      this.#hasMagic = true;
    }
    let consumed = input.at;
    while (!this.isComplete && this.#readEntry(input)) consumed = input.at;
    if (consumed > 0) pending.bytes.copyWithin(0, consumed, pending.length);
    pending.length -= consumed;
  }

  /** False if more input is needed. */
  #readEntry(input: ByteReader): boolean {
    const open = this.#open;
    if (open !== null) {
      const piece = input.take(Math.min(open.left, input.remaining));
      open.left -= piece.length;
      open.take(piece, open.left === 0);
      if (open.left === 0) this.#open = null;
      return piece.length > 0 || open.left === 0;
    }
    if (!hasEntryHeader(input)) return false;
    const entry = this.#entry;
    const nameLength = input.varint();
    const { time, nanos } = timestampOf(readSigned(input));
    const seq = input.varint();
    const headerLength = input.varint();
    const size = headerLength + input.varint();
    if (nameLength === 0 && seq === 0 && size === 0) return (this.isComplete = true);
    if (nameLength === 0 || nameLength > MAX_NAME_BYTES) {
      throw new MalformedError(`invalid name length ${nameLength} in the archive`);
    }
    if (seq === 0) {
      if (input.remaining < nameLength) return false;
      const take = this.#sink.inPieces(latin1(input.bytes, input.at, input.at + nameLength));
      if (take !== null) {
        input.at += nameLength;
        this.#open = { take, left: size };
        return true;
      }
    }
    this.#sink.checkSize(seq, size);
    if (input.remaining < nameLength + size) return false;
    entry.seq = seq;
    entry.time = time;
    entry.nanos = nanos;
    entry.subjectBytes = entry.headerBytes = entry.payloadBytes = input.bytes;
    entry.subjectStart = input.at;
    entry.subjectEnd = entry.headerStart = input.at + nameLength;
    entry.headerEnd = entry.payloadStart = entry.headerStart + headerLength;
    entry.payloadEnd = input.at = entry.headerStart + size;
    this.#sink.entry(entry);
    return true;
  }
}

function hasEntryHeader({ bytes, at, end }: ByteReader): boolean {
  if (end - at >= MAX_ENTRY_HEADER_BYTES) return true;
  return bytes.subarray(at, end).filter((byte) => byte < 128).length >= 5;
}

function checkMagic(magic: string): void {
  if (magic === MAGIC) return;
  // The first file in the tar archive of an older server.
  if (magic !== "meta.inf") throw new MalformedError("the data is not a stream backup");
  throw new MalformedError(
    "the backup has the format of nats-server before 2.15; " +
      "restore it on nats-server 2.15 and back it up again",
  );
}
