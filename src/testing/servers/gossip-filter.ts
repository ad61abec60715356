/**
 * Rewrites the addresses in a server's INFO lines, so that clients and leaf nodes behind a
 * `FaultProxy` learn no way around it. It follows plain and S2-compressed NATS streams. TLS,
 * WebSocket, routes and other protocols pass unchanged.
 */
import { crc32c, maskedCrc } from "../../core/bytes/crc32c.ts";
import { S2Decoder } from "../../core/bytes/s2/decode.ts";
import {
  CHECKSUM_BYTES,
  CHUNK_HEADER_BYTES,
  CHUNK_STREAM_IDENTIFIER,
  CHUNK_UNCOMPRESSED,
  WRITER_BLOCK_BYTES,
} from "../../core/bytes/s2/format.ts";

const INFO = "INFO ";
const ADDRESS_LISTS = /"(connect_urls|leafnode_urls|ws_connect_urls)":\s*\[(?:\s*"[^"]*",?)+\s*\]/g;
/** The last word of a message's first line is the size of what follows. */
const MESSAGE = /^[HL]?MSG[ \t].*[ \t](\d+)\s*$/;
const LINE_FEED = 10;
/** No NATS operation starts with such a byte; a TLS record and an S2 stream do. */
const isForeign = (byte: number): boolean => byte < 32 || byte > 126;

/** Rewrites the INFO lines of uncompressed protocol text. */
class LineFilter {
  readonly #address: string;
  /** The current line so far. It is withheld only while it may be an INFO. */
  #line = "";
  #payloadLeft = 0;
  #isFirstLine: boolean;

  constructor(address: string, isFirstLine: boolean) {
    this.#address = address;
    this.#isFirstLine = isFirstLine;
  }

  /** Appends to `out`. Returns the rest of the chunk from where it stops being such text. */
  read(chunk: Buffer, out: Buffer[]): Buffer | null {
    let at = 0;
    while (at < chunk.length) {
      if (this.#payloadLeft > 0) {
        const payload = chunk.subarray(at, at + this.#payloadLeft);
        this.#payloadLeft -= payload.length;
        at += payload.length;
        out.push(payload);
        continue;
      }
      if (this.#line === "" && isForeign(chunk[at] ?? 0)) return chunk.subarray(at);
      const end = chunk.indexOf(LINE_FEED, at) + 1 || chunk.length;
      const sent = mayBeInfo(this.#line) ? 0 : this.#line.length;
      const line = this.#line + chunk.toString("latin1", at, end);
      const isWhole = line.endsWith("\n");
      at = end;
      this.#line = isWhole ? "" : line;
      if (!isWhole && mayBeInfo(line)) continue;
      // Only the INFO for a client or a leaf node has a client id.
      const isOurs = !this.#isFirstLine || (line.startsWith(INFO) && line.includes('"client_id"'));
      this.#isFirstLine = false;
      const text = isOurs && line.startsWith(INFO) ? this.#rewrite(line) : line.slice(sent);
      out.push(Buffer.from(text, "latin1"));
      if (!isOurs) return chunk.subarray(at);
      const size = isWhole ? MESSAGE.exec(line)?.[1] : undefined;
      if (size !== undefined) this.#payloadLeft = Number(size) + "\r\n".length;
    }
    return null;
  }

  /** A list is not removed: nats-server recognises a leaf port by its `leafnode_urls`. */
  #rewrite(line: string): string {
    return line.replaceAll(ADDRESS_LISTS, `"$1":["${this.#address}"]`);
  }
}

const mayBeInfo = (line: string): boolean => INFO.startsWith(line.slice(0, INFO.length));

export class GossipFilter {
  readonly #address: string;
  #lines: LineFilter | null;
  #decoder: S2Decoder | null = null;
  /** The start of an S2 chunk that is not complete yet. */
  #partial: Buffer = Buffer.alloc(0);

  /** `address` is the `host:port` that replaces all others. */
  constructor(address: string) {
    this.#address = address;
    this.#lines = new LineFilter(address, true);
  }

  /** What to forward for the next bytes from the server. */
  filter(chunk: Buffer): Buffer {
    if (this.#lines === null) return chunk;
    const out: Buffer[] = [];
    const rest = this.#decoder === null ? this.#lines.read(chunk, out) : chunk;
    if (rest === null) return Buffer.concat(out);
    if (this.#decoder === null && rest[0] === CHUNK_STREAM_IDENTIFIER) {
      this.#decoder = new S2Decoder();
      this.#lines = new LineFilter(this.#address, false);
    }
    if (this.#decoder === null) {
      this.#lines = null;
      out.push(rest);
    } else this.#readCompressed(rest, this.#decoder, this.#lines, out);
    return Buffer.concat(out);
  }

  /** A chunk without a change is forwarded as it is, so the traffic keeps its size. */
  #readCompressed(input: Buffer, decoder: S2Decoder, lines: LineFilter, out: Buffer[]): void {
    let rest = Buffer.concat([this.#partial, input]);
    while (rest.length >= CHUNK_HEADER_BYTES) {
      const size = CHUNK_HEADER_BYTES + rest.readUIntLE(1, 3);
      if (rest.length < size) break;
      const chunk = rest.subarray(0, size);
      rest = rest.subarray(size);
      const decoded: Buffer[] = [];
      decoder.read(chunk, {
        data: (part) => decoded.push(Buffer.from(part)),
        room: () => Infinity,
      });
      const plain = Buffer.concat(decoded);
      const filtered: Buffer[] = [];
      const unread = lines.read(plain, filtered);
      const result = Buffer.concat(unread === null ? filtered : [...filtered, unread]);
      out.push(...(result.equals(plain) ? [chunk] : uncompressedChunks(result)));
    }
    this.#partial = rest;
  }
}

function uncompressedChunks(data: Buffer): Buffer[] {
  const chunks: Buffer[] = [];
  for (let at = 0; at < data.length; at += WRITER_BLOCK_BYTES) {
    const block = data.subarray(at, at + WRITER_BLOCK_BYTES);
    const header = Buffer.alloc(CHUNK_HEADER_BYTES + CHECKSUM_BYTES, CHUNK_UNCOMPRESSED);
    header.writeUIntLE(CHECKSUM_BYTES + block.length, 1, 3);
    header.writeUInt32LE(maskedCrc(crc32c(block, 0, block.length, 0)), CHUNK_HEADER_BYTES);
    chunks.push(header, block);
  }
  return chunks;
}
