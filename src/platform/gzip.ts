/** Compresses to gzip as a task, one block per step. The blocks form a single standard stream. */
import { constants, crc32, deflateRawSync } from "node:zlib";
import type { Task } from "../core/index.ts";

const BLOCK = 32 * 1024;
/** The gzip header: deflate, no file name, no time, unknown operating system. */
const HEAD = Uint8Array.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255]);
const TAIL_BYTES = 8;

export function* gzipped(payload: Uint8Array): Task<Uint8Array> {
  const parts: Uint8Array[] = [HEAD];
  let crc = 0;
  let at = 0;
  do {
    const block = payload.subarray(at, at + BLOCK);
    at += BLOCK;
    const isLast = at >= payload.length;
    const finishFlush = isLast ? constants.Z_FINISH : constants.Z_SYNC_FLUSH;
    parts.push(deflateRawSync(block, { finishFlush }));
    crc = crc32(block, crc);
    yield;
  } while (at < payload.length);
  const tail = new DataView(new ArrayBuffer(TAIL_BYTES));
  tail.setUint32(0, crc, true);
  tail.setUint32(4, payload.length, true);
  parts.push(new Uint8Array(tail.buffer));
  return new Uint8Array(Buffer.concat(parts));
}
