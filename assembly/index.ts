/**
 * S2 blocks and CRC-32C in AssemblyScript. `scripts/compile/wasm.mjs` compiles this folder, and
 * `src/core/bytes/s2/wasm-codec.ts` calls it. Arguments are addresses in the module's memory.
 *
 * All links of a thread share that memory. Functions may read and write up to `SLACK_BYTES` past
 * the end of a range, but such bytes never become part of a result.
 */
import { encodeBest } from "./encode-best";
import { encodeBetter } from "./encode-better";
import { encodeFast } from "./encode-fast";

export { crc32c } from "./crc32c";
export { decode } from "./decode";
export { DATA, SLACK_BYTES } from "./layout";

/**
 * Blocks up to this size get a more thorough search. They are the batches of a thin line, where
 * bytes cost more than CPU time, and a busy link writes larger ones.
 */
const SMALL_BLOCK_BYTES: usize = 16 * 1024;
/** The same for `s2_best`, which a link with `linger` uses for batches of about 48 KB. */
const DEEP_SEARCH_BYTES: usize = 64 * 1024;

/**
 * Encodes at least 16 bytes at a level from 1 (`s2_fast`) to 3 (`s2_best`), and returns the output's
 * end. The output may be up to half as long again as the input.
 */
export function encode(start: usize, end: usize, output: usize, level: u32): usize {
  const isSmall = end - start <= SMALL_BLOCK_BYTES;
  if (level === 1 && !isSmall) return encodeFast(start, end, output);
  if (level === (isSmall ? 1 : 2)) return encodeBetter(start, end, output);
  return encodeBest(
    start,
    end,
    output,
    level === 2 ? 6 : end - start <= DEEP_SEARCH_BYTES ? 32 : 8,
  );
}
