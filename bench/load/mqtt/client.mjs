/** A minimal MQTT 3.1.1 client for load generators, which read and write raw bytes. */
import { connect } from "node:net";

const KEEP_ALIVE_SECONDS = 600;

/** Every client reads into this buffer, so a chunk is valid only during `onChunk`. */
const readBuffer = Buffer.alloc(256 * 1024);

/** @param {number} value */
const uint16 = (value) => Buffer.of(value >> 8, value & 255);
/** @param {string} value */
const string = (value) => Buffer.concat([uint16(Buffer.byteLength(value)), Buffer.from(value)]);

/**
 * @param {number} firstByte
 * @param {...Buffer} parts
 */
function packet(firstByte, ...parts) {
  const body = Buffer.concat(parts);
  const head = [firstByte];
  let rest = body.length;
  for (; rest > 127; rest >>= 7) head.push((rest & 127) | 128);
  return Buffer.concat([Buffer.of(...head, rest), body]);
}

/**
 * @param {string} topic
 * @param {Buffer} payload
 * @param {number} packetId 0 for QoS 0; any other gives QoS 1
 */
export function publishPacket(topic, payload, packetId) {
  if (packetId === 0) return packet(0x30, string(topic), payload);
  return packet(0x32, string(topic), uint16(packetId), payload);
}

/** A lost connection or an unexpected answer throws, which ends the generator with that error. */
export class Client {
  /** @type {(chunk: Buffer) => void} */
  onChunk = () => {};

  /**
   * @param {number} port
   * @param {string} id
   */
  constructor(port, id) {
    const callback = (/** @type {number} */ length) => {
      this.onChunk(readBuffer.subarray(0, length));
      return true;
    };
    const onread = { buffer: readBuffer, callback };
    this.socket = connect({ port, host: "127.0.0.1", noDelay: true, onread });
    this.socket.on("close", () => {
      throw new Error(`the server closed the connection of ${id}`);
    });
  }

  /**
   * @param {number} port
   * @param {string} id
   * @param {boolean} isPersistent
   */
  static async open(port, id, isPersistent) {
    const client = new Client(port, id);
    const levelAndFlags = Buffer.of(4, isPersistent ? 0 : 2);
    const fields = [string("MQTT"), levelAndFlags, uint16(KEEP_ALIVE_SECONDS), string(id)];
    await client.exchange(packet(0x10, ...fields), Buffer.of(0x20, 2, 0, 0));
    return client;
  }

  /**
   * @param {string} filter
   * @param {number} qos
   */
  subscribe(filter, qos) {
    const request = packet(0x82, uint16(1), string(filter), Buffer.of(qos));
    return this.exchange(request, Buffer.of(0x90, 3, 0, 1, qos));
  }

  /**
   * @param {Buffer} request
   * @param {Buffer} expected
   * @returns {Promise<void>}
   */
  exchange(request, expected) {
    return new Promise((resolve, reject) => {
      let answer = Buffer.alloc(0);
      this.onChunk = (chunk) => {
        answer = Buffer.concat([answer, chunk]);
        if (answer.length < expected.length) return;
        if (answer.equals(expected)) resolve();
        else reject(new Error(`read ${answer.toString("hex")}, not ${expected.toString("hex")}`));
      };
      this.socket.write(request);
    });
  }

  /**
   * Passes the input to `take`, which returns how many bytes it has used. The rest comes again.
   * @param {(packets: Buffer) => number} take
   */
  readPackets(take) {
    let rest = Buffer.alloc(0);
    this.onChunk = (chunk) => {
      const input = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      rest = Buffer.from(input.subarray(take(input)));
    };
  }
}
