/** HighwayHash-64, the checksum in the files of nats-server. Each 64-bit lane is two 32-bit words. */
import { sha256, utf8Bytes } from "../../core/index.ts";
import { viewOf } from "../../storage/index.ts";

export const SUM_BYTES = 8;
const PACKET_BYTES = 32;

/** Where the four vectors start in the state. The low word of a lane comes first. */
const V0 = 0;
const V1 = 8;
const MUL0 = 16;
const MUL1 = 24;

const INITIAL_MUL0 = [
  0xfe4cce2f, 0xdbe6d5d5, 0x299f31d0, 0xa4093822, 0x03707344, 0x13198a2e, 0x85a308d3, 0x243f6a88,
];
const INITIAL_MUL1 = [
  0xcb0ef593, 0x3bd39e10, 0xb5f18a8c, 0xc0acf169, 0x34e90c6c, 0xbe5466cf, 0x38d01377, 0x452821e6,
];

const word = (state: Int32Array, at: number): number => state[at] as number;

function add(state: Int32Array, lane: number, low: number, high: number): void {
  const before = word(state, lane);
  const sum = (before + low) | 0;
  const carry = ((before & low) | ((before | low) & ~sum)) >>> 31;
  state[lane] = sum;
  state[lane + 1] = word(state, lane + 1) + high + carry;
}

/** Combines a lane with the 64-bit product of two unsigned words by exclusive or. */
function xorProduct(state: Int32Array, lane: number, a: number, b: number): void {
  const low = Math.imul(a, b);
  // The floating-point product is off by far less than 2^31, so rounding gives the exact high word.
  const high = Math.floor(((a >>> 0) * (b >>> 0) - (low >>> 0)) / 2 ** 32 + 0.5);
  state[lane] = word(state, lane) ^ low;
  state[lane + 1] = word(state, lane + 1) ^ high;
}

/** Adds the bytes of two lanes, in the order 3 12 2 5 14 1 15 0 11 4 10 13 9 6 8 7, to two others. */
function zipperMerge(state: Int32Array, from: number, to: number): void {
  const a = word(state, from);
  const b = word(state, from + 1);
  const c = word(state, from + 2);
  const d = word(state, from + 3);
  const first = (a >>> 24) | ((d & 0xff) << 8) | (a & 0xff0000) | ((b & 0xff00) << 16);
  const second = ((d >>> 16) & 0xff) | (a & 0xff00) | ((d >>> 24) << 16) | (a << 24);
  const third = (c >>> 24) | ((b & 0xff) << 8) | (c & 0xff0000) | ((d & 0xff00) << 16);
  const fourth = ((c >>> 8) & 0xff) | ((b >>> 8) & 0xff00) | ((c & 0xff) << 16) | (b & 0xff000000);
  add(state, to, first, second);
  add(state, to + 2, third, fourth);
}

function update(state: Int32Array, packet: DataView, at: number): void {
  for (let i = 0; i < 8; i += 2) {
    add(state, V1 + i, word(state, MUL0 + i), word(state, MUL0 + i + 1));
    add(state, V1 + i, packet.getInt32(at + 4 * i, true), packet.getInt32(at + 4 * i + 4, true));
    xorProduct(state, MUL0 + i, word(state, V1 + i), word(state, V0 + i + 1));
    add(state, V0 + i, word(state, MUL1 + i), word(state, MUL1 + i + 1));
    xorProduct(state, MUL1 + i, word(state, V0 + i), word(state, V1 + i + 1));
  }
  zipperMerge(state, V1, V0);
  zipperMerge(state, V1 + 4, V0 + 4);
  zipperMerge(state, V0, V1);
  zipperMerge(state, V0 + 4, V1 + 4);
}

export class HighwayHash {
  readonly #initial = new Int32Array(32);
  readonly #state = new Int32Array(32);
  readonly #packet = new Uint8Array(PACKET_BYTES);
  readonly #packetView = viewOf(this.#packet);

  /** The key is the SHA-256 of `name`. */
  constructor(name: string) {
    const key = viewOf(sha256(utf8Bytes(name)));
    const initial = this.#initial;
    initial.set(INITIAL_MUL0, MUL0);
    initial.set(INITIAL_MUL1, MUL1);
    for (let i = 0; i < 8; i++) {
      initial[V0 + i] = word(initial, MUL0 + i) ^ key.getInt32(4 * i, true);
      initial[V1 + i] = word(initial, MUL1 + i) ^ key.getInt32(4 * (i ^ 1), true);
    }
  }

  /** Whether the hash of the first `length` bytes of `data` is the 8 bytes at `sums[at]`. */
  matches(data: DataView, length: number, sums: DataView, at: number): boolean {
    const state = this.#state;
    state.set(this.#initial);
    const rest = length % PACKET_BYTES;
    for (let start = 0; start < length - rest; start += PACKET_BYTES) update(state, data, start);
    if (rest > 0) this.#updateWithRest(data, length - rest, rest);
    for (let round = 0; round < 4; round++) {
      for (let i = 0; i < 8; i++) this.#packetView.setInt32(4 * i, word(state, V0 + (i ^ 5)), true);
      update(state, this.#packetView, 0);
    }
    for (const vector of [V1, MUL0, MUL1])
      add(state, V0, word(state, vector), word(state, vector + 1));
    return state[V0] === sums.getInt32(at, true) && state[V0 + 1] === sums.getInt32(at + 4, true);
  }

  #updateWithRest(data: DataView, start: number, count: number): void {
    const state = this.#state;
    const packet = this.#packet.fill(0);
    for (let i = 0; i < 8; i += 2) add(state, V0 + i, count, count);
    for (let i = V1; i < V1 + 8; i++)
      state[i] = (word(state, i) << count) | (word(state, i) >>> -count);
    const whole = count & ~3;
    const odd = count & 3;
    for (let i = 0; i < whole; i++) packet[i] = data.getUint8(start + i);
    if (count >= 16) this.#packetView.setInt32(28, data.getInt32(start + count - 4));
    else if (odd > 0) {
      packet[16] = data.getUint8(start + whole);
      packet[17] = data.getUint8(start + whole + (odd >> 1));
      packet[18] = data.getUint8(start + count - 1);
    }
    update(state, this.#packetView, 0);
  }
}
