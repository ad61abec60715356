/**
 * WebSocket framing (RFC 6455) and permessage-deflate without context takeover (RFC 7692).
 *
 * The `ws` package's Receiver and Sender do not fit. They buffer whole messages, while a NATS
 * WebSocket message has no size limit and may hold thousands of operations. They retain chunks that
 * are only borrowed here, they always inflate asynchronously, and they reject unmasked client
 * frames (`Nats-No-Masking`). This reader unmasks payloads in place, and buffers only compressed
 * messages, up to a limit. It joins the payloads of one chunk and delivers them together, so that
 * the engine flushes once per read, as it does for TCP.
 */
import { constants, createDeflateRaw, deflateRawSync } from "node:zlib";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { type Inflated, inflateHere, shouldInflateInPool } from "./inflate.ts";
import { type KeptZlib, keptZlib } from "./kept-zlib.ts";

export const OP_CONTINUATION = 0;
const OP_TEXT = 1;
export const OP_BINARY = 2;
export const OP_CLOSE = 8;
export const OP_PING = 9;
export const OP_PONG = 10;

/** Control frames carry at most this many bytes. */
const MAX_CONTROL_BYTES = 125;
/** A compressed message may be at most this many times larger than its inflated size limit. */
const COMPRESSED_FACTOR = 8;
/** The absolute limit on a compressed message, both before and after inflating. */
const MAX_COMPRESSED_BYTES = 64 * 1024 * 1024;
/** A longer frame's length would not fit in a JavaScript number exactly. */
const MAX_FRAME_HIGH_WORD = 0x1fffff;
const MAX_HEADER_BYTES = 14;
/** The suffix that permessage-deflate strips from each message, plus an empty final block. */
const DEFLATE_TAIL = new Uint8Array([0, 0, 0xff, 0xff, 1, 0, 0, 0xff, 0xff]);

/** An error that closes the connection, with the status and text for the Close frame. */
export interface FrameError {
  readonly status: number;
  readonly text: string;
}

/** Receives the decoded frames. */
export interface FrameSink {
  /** The size limit for the next inflated message. 0 means that the next frame must wait. */
  room(): number;
  /**
   * Charges the work for a frame without payload (0) or for a compressed message of this size. Both
   * take time even if they yield nothing.
   */
  worked(compressed: number): void;
  /**
   * Inflates a long message asynchronously. `room` returns 0 until `deliverInflated` has its
   * result.
   */
  inflateLater?(input: Uint8Array, limit: number): void;
  /** Bytes of one or more messages; borrowed for the call. */
  payload(bytes: Uint8Array): void;
  /** A whole control frame; the bytes are a copy. */
  control(opcode: number, bytes: Uint8Array): void;
}

export interface FrameReaderOptions {
  /** The peer must mask its frames. */
  readonly masked: boolean;
  /** permessage-deflate was negotiated. */
  readonly compression: boolean;
}

const NOTHING = new Uint8Array(0);

export const TOO_LARGE: FrameError = { status: 1009, text: "maximum payload exceeded" };

function protocolError(text: string): FrameError {
  return { status: 1002, text };
}

/** Decodes incoming frames. It returns errors and never throws, and is unusable after an error. */
export class FrameReader {
  /** The size limit of an inflated message, which is the link's `max_payload`. */
  maxInflated: number;
  readonly #options: FrameReaderOptions;
  readonly #header = new Uint8Array(MAX_HEADER_BYTES);
  readonly #view = new DataView(this.#header.buffer);
  #headerBytes = 0;
  #headerNeeds = 2;
  #left = 0;
  #opcode = 0;
  #final = false;
  #inPayload = false;
  /** Whether a data message has started and its final frame has not arrived. */
  #inMessage = false;
  #compressed = false;
  /** The parts of the current compressed message. */
  readonly #collected = new ByteWriter();
  /**
   * A separate buffer, because a control frame may arrive in the middle of a compressed message.
   */
  readonly #control = new ByteWriter();
  /**
   * The bytes consumed from the last chunk. It is less than the chunk if the sink ran out of room.
   */
  taken = 0;
  /** The mask, rotated so that its low byte applies to the next payload byte; 0 for none. */
  #mask = 0;
  /** The range of the current chunk that holds joined payloads, which are not delivered yet. */
  #joinedStart = 0;
  #joinedEnd = 0;

  constructor(options: FrameReaderOptions, maxInflated: number) {
    this.#options = options;
    this.maxInflated = maxInflated;
  }

  /** The memory of an unfinished message. */
  get held(): number {
    return this.#collected.memory;
  }

  /** Decodes a chunk, unmasking it in place. Returns an error if the connection must close. */
  read(chunk: Uint8Array, sink: FrameSink): FrameError | null {
    const error = this.#readFrames(chunk, sink);
    this.#deliverJoined(chunk, sink);
    return error;
  }

  #readFrames(chunk: Uint8Array, sink: FrameSink): FrameError | null {
    const words = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
    let at = 0;
    while (at < chunk.length) {
      if (!this.#inPayload) {
        if (this.#headerBytes === 0 && !this.#mayBegin(chunk, at, sink)) break;
        while (at < chunk.length && this.#headerBytes < this.#headerNeeds)
          this.#header[this.#headerBytes++] = chunk[at++] as number;
        if (this.#headerBytes < this.#headerNeeds) break;
        const error = this.#headerComplete();
        if (error !== null) return error;
        if (!this.#inPayload) continue;
        if (this.#left > 0 && at === chunk.length) break;
      }
      const end = Math.min(chunk.length, at + this.#left);
      this.#left -= end - at;
      this.#inPayload = this.#left > 0;
      const isData = this.#opcode < OP_CLOSE;
      if (isData && this.#final && !this.#inPayload) this.#inMessage = false;
      if (isData && !this.#compressed) {
        if (end > at) this.#join(chunk, words, at, end);
        else sink.worked(0);
      } else {
        this.#mask = unmask(words, at, end, at, this.#mask);
        const error = this.#piece(chunk.subarray(at, end), sink);
        if (error !== null) return error;
      }
      at = end;
    }
    this.taken = at;
    return null;
  }

  /** Whether the frame at `at` may be read now. A frame that cannot be joined waits for delivery. */
  #mayBegin(chunk: Uint8Array, at: number, sink: FrameSink): boolean {
    const isPlainData = ((chunk[at] as number) & (FRAME_COMPRESSED | OP_CLOSE)) === 0;
    const isEmpty = ((chunk[at + 1] ?? 0) & 0x7f) === 0;
    if (isPlainData && !isEmpty && this.#joinedEnd > this.#joinedStart) return true;
    this.#deliverJoined(chunk, sink);
    return sink.room() > 0;
  }

  /** Unmasks a payload and moves it behind the previous one, over the frame header. */
  #join(chunk: Uint8Array, words: DataView, start: number, end: number): void {
    if (this.#joinedEnd === this.#joinedStart) this.#joinedStart = this.#joinedEnd = start;
    if (this.#mask !== 0) this.#mask = unmask(words, start, end, this.#joinedEnd, this.#mask);
    else if (this.#joinedEnd < start) chunk.copyWithin(this.#joinedEnd, start, end);
    this.#joinedEnd += end - start;
  }

  #deliverJoined(chunk: Uint8Array, sink: FrameSink): void {
    const start = this.#joinedStart;
    this.#joinedStart = this.#joinedEnd;
    if (start < this.#joinedEnd) sink.payload(chunk.subarray(start, this.#joinedEnd));
  }

  /** Either asks for more header bytes or begins the payload. */
  #headerComplete(): FrameError | null {
    const header = this.#header;
    const first = header[0] ?? 0;
    const second = header[1] ?? 0;
    const masked = (second & 0x80) !== 0;
    const short = second & 0x7f;
    const lengthBytes = short === 127 ? 8 : short === 126 ? 2 : 0;
    if (this.#headerBytes === 2) {
      const error = this.#checkStart(first, short, masked);
      if (error !== null) return error;
      this.#headerNeeds = 2 + lengthBytes + (masked ? 4 : 0);
      if (this.#headerNeeds > 2) return null;
    }
    const view = this.#view;
    if (lengthBytes === 8) {
      const high = view.getUint32(2);
      if (high > MAX_FRAME_HIGH_WORD) return protocolError("invalid 64-bit payload length");
      this.#left = high * 0x1_0000_0000 + view.getUint32(6);
    } else {
      this.#left = lengthBytes === 2 ? view.getUint16(2) : short;
    }
    this.#mask = masked ? view.getInt32(2 + lengthBytes, true) : 0;
    this.#inPayload = true;
    this.#headerBytes = 0;
    this.#headerNeeds = 2;
    return null;
  }

  #checkStart(first: number, short: number, masked: boolean): FrameError | null {
    this.#opcode = first & 0x0f;
    this.#final = (first & 0x80) !== 0;
    const rsv1 = (first & 0x40) !== 0;
    if ((first & 0x30) !== 0) return protocolError("RSV2 and RSV3 must be clear");
    if (rsv1 && !this.#options.compression) {
      return protocolError("compressed frame received without negotiated permessage-deflate");
    }
    if (this.#options.masked && !masked) return protocolError("mask bit missing");
    switch (this.#opcode) {
      case OP_CLOSE:
      case OP_PING:
      case OP_PONG:
        if (short > MAX_CONTROL_BYTES) {
          return protocolError("control frame length bigger than maximum allowed of 125 bytes");
        }
        if (!this.#final) return protocolError("control frame does not have final bit set");
        if (rsv1) return protocolError("control frame must not be compressed");
        return null;
      case OP_TEXT:
      case OP_BINARY:
        if (this.#inMessage) {
          return protocolError(
            "new message started before final frame for previous message was received",
          );
        }
        this.#inMessage = true;
        this.#compressed = rsv1;
        return null;
      case OP_CONTINUATION:
        if (!this.#inMessage || rsv1) return protocolError("invalid continuation frame");
        return null;
      default:
        return protocolError(`unknown opcode ${this.#opcode}`);
    }
  }

  /** Collects a piece of a control frame or of a compressed message. */
  #piece(piece: Uint8Array, sink: FrameSink): FrameError | null {
    const ends = this.#left === 0;
    if (this.#opcode >= OP_CLOSE) return this.#controlPiece(piece, ends, sink);
    const limit = Math.min(this.maxInflated, sink.room(), MAX_COMPRESSED_BYTES);
    const maxCompressed = Math.min(COMPRESSED_FACTOR * limit, MAX_COMPRESSED_BYTES);
    if (this.#collected.length + piece.length > maxCompressed) return TOO_LARGE;
    this.#collected.put(piece);
    if (ends && this.#final) return this.#inflate(sink, limit);
    sink.worked(0);
    return null;
  }

  #controlPiece(piece: Uint8Array, ends: boolean, sink: FrameSink): FrameError | null {
    if (piece.length > 0) this.#control.put(piece);
    if (!ends) return null;
    const body = this.#control.length === 0 ? NOTHING : this.#control.take();
    if (this.#opcode === OP_CLOSE) {
      const error = checkClose(body);
      if (error !== null) return error;
    }
    sink.control(this.#opcode, body);
    return null;
  }

  #inflate(sink: FrameSink, limit: number): FrameError | null {
    this.#collected.put(DEFLATE_TAIL);
    const input = this.#collected.take();
    if (sink.inflateLater !== undefined && shouldInflateInPool(input)) {
      sink.inflateLater(input, limit);
      return null;
    }
    sink.worked(input.length);
    return deliverInflated(inflateHere(input, limit), sink);
  }
}

export function deliverInflated(inflated: Inflated, sink: FrameSink): FrameError | null {
  if (inflated === "too large") return TOO_LARGE;
  if (inflated === "invalid") return protocolError("invalid compressed message");
  if (inflated.length > 0) sink.payload(inflated);
  return null;
}

function checkClose(body: Uint8Array): FrameError | null {
  if (body.length === 0) return null;
  if (body.length === 1) return protocolError("close frame payload cannot be 1 byte");
  const status = ((body[0] ?? 0) << 8) | (body[1] ?? 0);
  const assigned = status >= 1000 && status <= 1014 && ![1004, 1005, 1006].includes(status);
  if (!assigned && !(status >= 3000 && status <= 4999)) {
    return protocolError(`invalid close status code ${status}`);
  }
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(body.subarray(2));
  } catch {
    return { status: 1007, text: "invalid utf8 body in close frame" };
  }
  return null;
}

/** Applies a mask in place. Returns it rotated for the next byte. */
export function applyMask(bytes: Uint8Array, mask: number): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return unmask(words, 0, bytes.length, 0, mask | 0) >>> 0;
}

/** Moves `[start, end)` down to `to` and applies the mask. Returns it rotated for the next byte. */
function unmask(words: DataView, start: number, end: number, to: number, mask: number): number {
  let at = start;
  for (const stop = end - 7; at < stop; at += 8, to += 8) {
    const second = words.getInt32(at + 4, true);
    words.setInt32(to, words.getInt32(at, true) ^ mask, true);
    words.setInt32(to + 4, second ^ mask, true);
  }
  for (; at < end; at++, to++) {
    words.setUint8(to, words.getUint8(at) ^ mask);
    mask = (mask >>> 8) | (mask << 24);
  }
  return mask;
}

/** The most bytes that `writeFrameHeader` writes. */
export const MAX_FRAME_HEADER_BYTES = MAX_HEADER_BYTES;

/** The bits of a frame's first byte besides the opcode. */
export const FRAME_FINAL = 0x80;
export const FRAME_COMPRESSED = 0x40;

/** Writes a frame header, including the mask unless it is null. Returns the index after it. */
export function writeFrameHeader(
  target: Uint8Array,
  firstByte: number,
  payloadBytes: number,
  mask: number | null,
): number {
  const view = new DataView(target.buffer, target.byteOffset);
  const maskBit = mask === null ? 0 : 0x80;
  target[0] = firstByte;
  let at = 2;
  if (payloadBytes <= 125) {
    target[1] = maskBit | payloadBytes;
  } else if (payloadBytes <= 0xffff) {
    target[1] = maskBit | 126;
    view.setUint16(2, payloadBytes);
    at = 4;
  } else {
    target[1] = maskBit | 127;
    view.setUint32(2, Math.floor(payloadBytes / 0x1_0000_0000));
    view.setUint32(6, payloadBytes >>> 0);
    at = 10;
  }
  if (mask !== null) {
    view.setUint32(at, mask, true);
    at += 4;
  }
  return at;
}

/** Holds a message of 16 KB that does not compress. */
const DEFLATE_BUFFER = 17 * 1024;
let deflate: KeptZlib | undefined;

/**
 * Deflates one message independently, as permessage-deflate without context takeover requires. The
 * result is valid until the next call.
 */
export function deflateMessage(input: Uint8Array): Uint8Array {
  const options = { level: constants.Z_BEST_SPEED, finishFlush: constants.Z_SYNC_FLUSH };
  deflate ??= keptZlib(createDeflateRaw(options), options.finishFlush, DEFLATE_BUFFER);
  const output = deflate(input) ?? deflateRawSync(input, options);
  return output.subarray(0, output.length - 4);
}
