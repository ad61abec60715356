/**
 * Prebuilt publications: a block is a run of whole PUB frames sent by one write, with what it holds and what a
 * subscriber will read because of it, so that the loop that sends only adds numbers.
 */
import { frameOf, Traffic } from "./traffic.mjs";

/**
 * @typedef {import("./traffic.mjs").Sample} Sample
 * @typedef {{ bytes: Buffer, ends: number[], messages: number, deliveredBytes: number }} Block
 *   `ends` has the end of each frame.
 */

const BLOCK_BYTES = 128 * 1024;
/** Several times the largest S2 block, so that no compressor sees a message twice. */
const CYCLE_BYTES = 4 * 1024 * 1024;

/**
 * @param {string} subject
 * @param {string} sid
 * @param {number} payloadBytes
 * @returns {number} the size of the MSG frame that delivers such a message
 */
export function deliveredLength(subject, sid, payloadBytes) {
  return `MSG ${subject} ${sid} ${payloadBytes}\r\n`.length + payloadBytes + 2;
}

/**
 * @param {() => Sample} next
 * @param {{ messages?: number, deliveredBytes?: (sample: Sample) => number }} [shape]
 *   `messages` is the least number in all blocks. `deliveredBytes` gives the size of a delivery.
 * @returns {Block[]} to be sent in turn, over and over
 */
export function buildBlocks(next, { messages = 0, deliveredBytes = () => 0 } = {}) {
  /** @type {Block[]} */
  const blocks = [];
  for (let [count, size] = [0, 0]; size < CYCLE_BYTES || count < messages;) {
    /** @type {number[]} */
    const ends = [];
    let [text, delivered] = ["", 0];
    while (text.length < BLOCK_BYTES) {
      const sample = next();
      text += frameOf(sample);
      ends.push(text.length);
      delivered += deliveredBytes(sample);
    }
    const bytes = Buffer.from(text, "latin1");
    blocks.push({ bytes, ends, messages: ends.length, deliveredBytes: delivered });
    count += ends.length;
    size += bytes.length;
  }
  return blocks;
}

/**
 * The bytes of exactly this many messages, in blocks.
 * @param {string} prefix
 * @param {number} messages
 */
export function exactly(prefix, messages) {
  const traffic = new Traffic({ prefix });
  const blocks = buildBlocks(() => traffic.next());
  const all = [];
  for (let left = messages; left > 0;) {
    const { bytes, ends } = /** @type {Block} */ (blocks[all.length % blocks.length]);
    all.push(bytes.subarray(0, ends[left - 1]));
    left -= ends.length;
  }
  return all;
}
