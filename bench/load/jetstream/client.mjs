/** A connection for the JetStream loads: it splits frames without making strings or objects. */
import { openClient } from "../raw-client.mjs";

const CR = 13;
const SPACE = 32;
const BUFFER_BYTES = 2 * 1024 * 1024;

export class JetStreamClient {
  /** The frame that `onFrame` is called for, as offsets into `bytes`. */
  bytes = Buffer.alloc(BUFFER_BYTES);
  lineStart = 0;
  /** The space before the sizes, which ends the reply subject if there is one. */
  sizesAt = 0;
  payloadStart = 0;
  payloadEnd = 0;
  hasHeaders = false;
  onFrame = () => {};
  /** Called after the frames of one read. */
  onBatchEnd = () => {};
  #length = 0;

  /** @param {import("../raw-client.mjs").RawClient} raw */
  constructor(raw) {
    this.raw = raw;
    this.socket = raw.socket;
    this.inbox = `_INBOX.bench${raw.socket.localPort}`;
    raw.onChunk = (chunk) => this.#read(chunk);
    raw.guard((error) => {
      throw error;
    });
    this.socket.write(`SUB ${this.inbox} 1\r\n`);
  }

  /** @param {number} port */
  static async open(port) {
    return new JetStreamClient(await openClient(port));
  }

  /** The current frame as text, for errors and API responses. */
  text(from = this.lineStart) {
    return this.bytes.toString("latin1", from, this.payloadEnd);
  }

  /**
   * @param {string} subject
   * @param {string} body ASCII
   * @returns {string} a PUB whose answers come to this client
   */
  frame(subject, body) {
    return `PUB ${subject} ${this.inbox} ${body.length}\r\n${body}\r\n`;
  }

  /**
   * @param {string} subject after `$JS.API.`
   * @param {object} [body]
   * @returns {Promise<Record<string, any>>}
   */
  api(subject, body) {
    return new Promise((resolve, reject) => {
      this.onBatchEnd = () => {};
      this.onFrame = () => {
        const response = this.hasHeaders ? { error: {} } : JSON.parse(this.text(this.payloadStart));
        if (response.error === undefined) resolve(response);
        else reject(new Error(`${subject} failed: ${this.text()}`));
      };
      this.socket.write(this.frame(`$JS.API.${subject}`, body ? JSON.stringify(body) : ""));
    });
  }

  /** @param {Buffer} chunk */
  #read(chunk) {
    const { bytes } = this;
    const length = this.#length + chunk.copy(bytes, this.#length);
    let at = 0;
    for (;;) {
      let end = at;
      while (end < length && bytes[end] !== CR) end++;
      if (end + 2 > length) break;
      const next = this.#frameAt(at, end, length);
      if (next > length) break;
      at = next;
    }
    this.#length = bytes.copy(bytes, 0, at, length);
    this.onBatchEnd();
  }

  /**
   * Handles the frame with this control line if it is complete.
   * @param {number} start
   * @param {number} end
   * @param {number} available
   * @returns {number} where the frame ends
   */
  #frameAt(start, end, available) {
    const { bytes } = this;
    this.hasHeaders = bytes[start] === 72;
    if (!this.hasHeaders && bytes[start] !== 77) {
      const line = bytes.toString("latin1", start, end);
      if (line === "PING") this.socket.write("PONG\r\n");
      else if (line.startsWith("-ERR")) throw new Error(`the server said: ${line}`);
      return end + 2;
    }
    let size = 0;
    let at = end - 1;
    for (let scale = 1; bytes[at] !== SPACE; at--, scale *= 10) {
      size += (Number(bytes[at]) - 48) * scale;
    }
    this.lineStart = start;
    this.sizesAt = this.hasHeaders ? bytes.lastIndexOf(SPACE, at - 1) : at;
    this.payloadStart = end + 2;
    this.payloadEnd = end + 2 + size;
    if (this.payloadEnd + 2 <= available) this.onFrame();
    return this.payloadEnd + 2;
  }
}
