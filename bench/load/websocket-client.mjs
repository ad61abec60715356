/** A `RawClient` over WebSocket. It masks what it sends, and counts only the payload that it reads. */
import { RawClient } from "./raw-client.mjs";

const MASK = Buffer.from([0x5a, 0xc3, 0x17, 0x9e]);
const BINARY_AND_FINAL = 0x82;
const MASKED = 0x80;
const MAX_HEADER_BYTES = 10;
const UPGRADE = [
  "GET / HTTP/1.1",
  "Host: 127.0.0.1",
  "Upgrade: websocket",
  "Connection: Upgrade",
  "Sec-WebSocket-Key: ZnJvbmQtYmVuY2gtMTIzNA==",
  "Sec-WebSocket-Version: 13",
  "\r\n",
].join("\r\n");

/**
 * @param {Buffer} payload
 * @returns {Buffer} one masked binary frame
 */
export function maskedFrame(payload) {
  const { length } = payload;
  const lengthBytes = length < 126 ? 0 : length < 0x1_0000 ? 2 : 8;
  const header = Buffer.alloc(2 + lengthBytes);
  header[0] = BINARY_AND_FINAL;
  header[1] = MASKED | (lengthBytes === 0 ? length : lengthBytes === 2 ? 126 : 127);
  if (lengthBytes === 2) header.writeUInt16BE(length, 2);
  if (lengthBytes === 8) header.writeUInt32BE(length, 6);
  return Buffer.concat([header, MASK, payload.map((byte, i) => byte ^ Number(MASK[i & 3]))]);
}

export class WebSocketClient extends RawClient {
  /** @type {string | null} the HTTP response so far; null once it is complete */
  #response = "";
  #header = Buffer.alloc(MAX_HEADER_BYTES);
  #headerBytes = 0;
  /** The payload bytes of the current frame that are still to come. */
  #left = 0;

  /**
   * @param {number} port
   * @param {Buffer} buffer
   */
  constructor(port, buffer) {
    super(port, buffer);
    this.socket.write(UPGRADE);
  }

  /**
   * @override
   * @param {string | Buffer} data
   */
  send(data) {
    super.send(maskedFrame(Buffer.from(data)));
  }

  /**
   * @override
   * @param {Buffer} chunk
   */
  read(chunk) {
    let at = this.#skipResponse(chunk);
    while (at < chunk.length) {
      if (this.#left === 0) {
        this.#readHeader(Number(chunk[at++]));
        continue;
      }
      const end = Math.min(chunk.length, at + this.#left);
      this.#left -= end - at;
      super.read(chunk.subarray(at, end));
      at = end;
    }
  }

  /**
   * @param {Buffer} chunk
   * @returns {number} where the frames begin
   */
  #skipResponse(chunk) {
    if (this.#response === null) return 0;
    const before = this.#response.length;
    this.#response += chunk.toString("latin1");
    const end = this.#response.indexOf("\r\n\r\n");
    if (end < 0) return chunk.length;
    this.#response = null;
    return end + 4 - before;
  }

  /** @param {number} byte */
  #readHeader(byte) {
    const header = this.#header;
    header[this.#headerBytes++] = byte;
    if (this.#headerBytes < 2) return;
    const short = Number(header[1]);
    if (this.#headerBytes < (short === 127 ? 10 : short === 126 ? 4 : 2)) return;
    this.#headerBytes = 0;
    this.#left =
      short === 127 ? header.readUInt32BE(6) : short === 126 ? header.readUInt16BE(2) : short;
  }
}
