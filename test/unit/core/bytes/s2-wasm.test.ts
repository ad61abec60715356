/** The WebAssembly codec against the TypeScript one, with a memory that holds other links' bytes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { crc32c } from "../../../../src/core/bytes/crc32c.ts";
import { allocateZeroed, decodeBlock, encodeBlock } from "../../../../src/core/bytes/s2/block.ts";
import { S2Decoder } from "../../../../src/core/bytes/s2/decode.ts";
import { type BlockCodec, MAX_BLOCK_BYTES } from "../../../../src/core/bytes/s2/format.ts";
import { portableCodec } from "../../../../src/core/bytes/s2/portable-codec.ts";
import { wasmCodec } from "../../../../src/core/bytes/s2/wasm-codec.ts";
import { FIRST_SEED, scaled } from "../../../support/seeds.ts";
import { sample, SAMPLE_KINDS, seeded } from "./s2-samples.ts";
import { moduleUrl } from "../../../support/root.ts";

const RUNS = scaled(20_000);
const wasm = wasmCodec() ?? assert.fail("the WebAssembly module did not load");

function encoded(codec: BlockCodec, level: number, plain: Uint8Array) {
  return codec.encode(level, [plain], Infinity, 0, allocateZeroed) ?? assert.fail();
}

function decoded(codec: BlockCodec, elements: Uint8Array, length: number) {
  const plain = Buffer.alloc(length);
  return codec.decode(elements, plain) ? { plain, checksum: codec.checksum } : null;
}

/** Leaves these bytes in the module's memory, as another link's block does. */
const leaveBehind = (bytes: Uint8Array) => wasm.crc32c(bytes, 0, bytes.length, 0);

/** `crc32c` uses its tables for pieces this short. */
function crcByTables(bytes: Uint8Array, seed: number) {
  let crc = seed;
  for (let at = 0; at < bytes.length; at += 1000)
    crc = crc32c(bytes, at, Math.min(bytes.length, at + 1000), crc);
  return crc;
}

test("the SIMD checksum equals the table checksum for any range and seed", () => {
  const bytes = sample("random", 300_000, seeded(1));
  let seed = 0;
  for (const edge of [2048, 6688, 10_032, 131_072, 137_760, 262_144]) {
    for (let length = edge - 20; length < edge + 20; length++) {
      const start = length % 7;
      const expected = crcByTables(bytes.subarray(start, start + length), seed);
      assert.equal(crc32c(bytes, start, start + length, seed), expected, `${length} bytes`);
      seed = expected;
    }
  }
});

test("each codec reads what the other writes, at every level", () => {
  const random = seeded(FIRST_SEED);
  for (const kind of SAMPLE_KINDS) {
    for (const length of [16, 17, 33, 100, 2100, 16_384, 16_385, 70_000, 300_000]) {
      const plain = Buffer.from(sample(kind, length, random));
      const expected = { plain, checksum: crcByTables(plain, 0) };
      assert.deepEqual(decoded(wasm, encoded(portableCodec, 1, plain), length), expected);
      for (const level of [1, 2, 3]) {
        const elements = encoded(wasm, level, plain);
        assert.equal(wasm.checksum, expected.checksum);
        assert.deepEqual(decoded(portableCodec, elements, length), expected);
        assert.deepEqual(decoded(wasm, elements, length), expected);
      }
    }
  }
});

test("a block's encoding does not depend on what the memory held before", () => {
  const random = seeded(FIRST_SEED);
  for (let run = 0; run < 300; run++) {
    const kind = SAMPLE_KINDS[run % SAMPLE_KINDS.length] ?? "text";
    const length = 16 + Math.floor(random() * (run % 7 === 0 ? 40_000 : 500));
    const longer = sample(kind, length + 200, random);
    const level = 1 + Math.floor(random() * 3);
    encoded(wasm, level, longer);
    leaveBehind(longer);
    const first = encoded(wasm, level, longer.subarray(0, length));
    encoded(wasm, level, sample("random", length + 200, random));
    assert.deepEqual(encoded(wasm, level, longer.subarray(0, length)), first);
  }
});

/** Elements of every form. Most are valid, and the others miss by a few bytes. */
function randomElements(random: () => number) {
  const below = (limit: number) => Math.floor(random() * limit);
  const bytes: number[] = [];
  const put = (value: number, width: number) => {
    for (let i = 0; i < width; i++) bytes.push((value >>> (8 * i)) & 255);
  };
  let length = 0;
  for (let left = 1 + below(8); left > 0; left--) {
    const form = length === 0 && below(20) > 0 ? 0 : below(5);
    const offset = below(20) === 0 ? length + below(3) : 1 + below(below(2) ? length : 20);
    let count = 1 + below(form === 0 ? 60 : 64);
    if (form === 0) {
      const width = below(3) === 0 ? 1 + below(4) : 0;
      put((width === 0 ? count - 1 : 59 + width) << 2, 1);
      put(below(30) === 0 ? -1 - below(3) : count - 1, width);
      for (let i = 0; i < count; i++) put(below(256), 1);
    } else if (form === 1) {
      count = 4 + below(8);
      put(((offset & 255) << 8) | (((offset >> 8) & 7) << 5) | ((count - 4) << 2) | 1, 2);
    } else if (form === 4) {
      const code = below(7);
      put((code << 2) | 1, 2);
      put(count, code - 4);
      count = code < 5 ? code + 4 : count + (code === 5 ? 8 : 260);
    } else {
      put(((count - 1) << 2) | form, 1);
      put(below(30) === 0 ? -offset : offset, form === 2 ? 2 : 4);
    }
    length += count;
  }
  if (below(8) === 0) bytes.length -= Math.min(bytes.length, 1 + below(20));
  if (below(8) === 0) bytes[below(bytes.length)] = below(256);
  return {
    elements: Uint8Array.from(bytes),
    length: below(10) === 0 ? below(length + 40) : length,
  };
}

test("both decoders give the same answer to any elements, so no other bytes reach the output", () => {
  const random = seeded(FIRST_SEED);
  const others = [
    sample("random", 4000, random),
    new Uint8Array(4000),
    new Uint8Array(4000).fill(1),
  ];
  let valid = 0;
  for (let run = 0; run < RUNS; run++) {
    const { elements, length } = randomElements(random);
    const expected = decoded(portableCodec, elements, length);
    if (expected !== null) valid++;
    leaveBehind(others[run % others.length] ?? assert.fail());
    assert.deepEqual(decoded(wasm, elements, length), expected, `run ${run}`);
  }
  assert.ok(valid > RUNS / 5 && valid < RUNS - RUNS / 5, `${valid} valid blocks`);
});

test("blocks at and over the format's limit come back as they were", () => {
  for (const length of [MAX_BLOCK_BYTES, MAX_BLOCK_BYTES + 1]) {
    const plain = Buffer.alloc(length, sample("nats", 50_001, seeded(5)));
    const output = Buffer.alloc(length);
    assert.ok(decodeBlock(encodeBlock([plain], 0) ?? assert.fail(), output));
    assert.ok(output.equals(plain));
  }
  const noise = sample("random", MAX_BLOCK_BYTES, seeded(6));
  assert.ok(decoded(wasm, encoded(wasm, 1, noise), noise.length)?.plain.equals(noise));
});

test("a Node without WebAssembly writes and reads S2 streams", () => {
  const core = moduleUrl("src/core/index");
  const script = `import("${core.href}").then(({ S2Decoder, S2Encoder }) => {
    const pieces = [];
    new S2Encoder("s2_best").encode([Buffer.alloc(50_000, "frond")], pieces);
    const sink = { room: () => Infinity, data: () => process.stdout.write(Buffer.concat(pieces)) };
    new S2Decoder().read(Buffer.concat(pieces), sink);
  })`;
  const stream = execFileSync(process.execPath, ["--jitless", "-e", script], { stdio: "pipe" });
  assert.ok(stream.length < 5000);
  let text = "";
  const data = (bytes: Uint8Array) => void (text += Buffer.from(bytes).toString());
  assert.equal(new S2Decoder().read(stream, { data, room: () => Infinity }), null);
  assert.equal(text, "frond".repeat(10_000));
});
