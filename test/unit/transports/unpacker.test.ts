/** What is packed (S2 blocks, WebSocket frames) is unpacked only as far as the link wants it now. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { deflateRawSync } from "node:zlib";
import { S2Encoder } from "../../../src/core/bytes/s2/encode.ts";
import { WebSocketWire, type SocketWire, type Wire } from "../../../src/transports/node/index.ts";
import { writeFrameHeader } from "../../../src/transports/node/websocket/websocket-frames.ts";
import { inflateInPool, inflateHere } from "../../../src/transports/node/websocket/inflate.ts";
import type { Party } from "../../../src/transports/wire.ts";
import { Recorder, socketPair } from "./wires.ts";
import { slowTest } from "../../support/slow.ts";

/** A reader that says how much it takes, and may change its mind at any chunk. */
class Picky extends Recorder {
  most = Infinity;
  largest = 0;
  onChunk: () => void = () => {};

  override room(): number {
    return this.most;
  }

  override data(chunk: Uint8Array): void {
    this.largest = Math.max(this.largest, chunk.length);
    super.data(chunk);
    this.onChunk();
  }
}

function s2(blocks: readonly Uint8Array[]): Uint8Array {
  const encoder = new S2Encoder("s2_fast");
  const out: Uint8Array[] = [];
  // One block each: frames written together would share one.
  for (const block of blocks) encoder.encode([block], out);
  return Buffer.concat(out);
}

function deflated(messages: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(
    messages.map((message) => {
      const body = deflateRawSync(message, { finishFlush: 2 }).subarray(0, -4);
      const frame = Buffer.alloc(body.length + 14);
      const start = writeFrameHeader(frame, 0xc2, body.length, 0);
      frame.set(body, start);
      return frame.subarray(0, start + body.length);
    }),
  );
}

interface Kind {
  readonly pack: (blocks: readonly Uint8Array[]) => Uint8Array;
  readonly reader: (wire: SocketWire) => Wire;
}

const KINDS: Readonly<Record<string, Kind>> = {
  "S2 blocks": {
    pack: s2,
    reader: (wire) => {
      wire.compress("read", "s2_fast");
      return wire;
    },
  },
  "deflated WebSocket messages": {
    pack: deflated,
    reader: (wire) =>
      new WebSocketWire(wire, {
        role: "server",
        noMasking: false,
        compression: true,
        browser: false,
        maxPayload: 8_000_000,
      }),
  },
};

const letters = (letter: string, length: number): Uint8Array => Buffer.alloc(length, letter);

for (const [kind, { pack, reader }] of Object.entries(KINDS)) {
  test(`${kind} stay compressed while the link is paused, and none is lost`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    pair.server.handler = saw;
    const wire = reader(pair.server);
    // As a link that must wait for its verdict after the first block, then one that is paused after the next.
    saw.onChunk = () => {
      if (saw.bytes === 100) saw.most = 0;
      if (saw.bytes === 200) wire.pause();
    };
    const blocks = ["a", "b", "c", "d"].map((letter) => letters(letter, 100));
    pair.client.write(pack(blocks));
    wire.resume();
    await saw.until(() => saw.bytes >= 100);
    await turns();
    assert.equal(saw.text, "a".repeat(100));
    saw.most = Infinity;
    wire.resume();
    await saw.until(() => saw.bytes >= 200);
    await turns();
    assert.equal(saw.bytes, 200);
    wire.resume();
    await saw.until(() => saw.bytes >= 400);
    assert.equal(saw.text, Buffer.concat(blocks).toString());
  });

  test(`${kind} that wait are all unpacked before the end of the stream is told`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    const atEnd = new Promise((resolve) => {
      pair.server.handler = Object.assign(saw, { ended: () => resolve(saw.bytes) });
    });
    reader(pair.server).resume();
    // More than a turn unpacks, and then the end at once, as a TLS socket tells it.
    pair.server.arrived(pack(Array.from({ length: 50 }, () => letters("a", 50_000))));
    pair.server.ended();
    assert.equal(await atEnd, 2_500_000);
  });

  test(`${kind} of busy links that share a spare buffer arrive intact`, async (t) => {
    const links = [0, 1, 2].map(async () => {
      const pair = await socketPair(t);
      const saw = new Picky();
      pair.server.handler = saw;
      reader(pair.server).resume();
      const blocks = Array.from({ length: 180 }, () => Buffer.alloc(50_000, randomBytes(500)));
      const packed = pack(blocks);
      // Each piece needs more than one turn. Some arrive while the one before is partly decoded.
      const size = Math.ceil(packed.length / 4);
      for (let piece = 0; piece < 4; piece++) {
        pair.server.arrived(packed.subarray(piece * size, (piece + 1) * size));
        await (piece % 2 === 0 ? nextTurn() : turns());
      }
      await saw.until(() => saw.bytes >= 9_000_000);
      assert.ok(saw.text === Buffer.concat(blocks).toString("latin1"));
    });
    await Promise.all(links);
  });

  test(`${kind} above the size limit close the link without being delivered`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    saw.most = 4096;
    pair.server.handler = saw;
    const wire = reader(pair.server);
    wire.resume();
    pair.client.write(pack([letters("a", 4096), letters("b", 4097), letters("c", 10)]));
    await saw.until(() => saw.closes.length === 1);
    assert.equal(saw.text, "a".repeat(4096));
    assert.match(String(saw.closes[0]), /too large|maximum payload exceeded/);
  });

  test(`${kind} are decompressed in slices`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    pair.server.handler = saw;
    const wire = reader(pair.server);
    const turn = watchTurns(saw);
    wire.resume();
    const blocks = Array.from({ length: 40 }, () => letters("x", 500_000));
    pair.client.write(pack(blocks));
    await saw.until(() => saw.bytes === 20_000_000);
    assert.ok(turn.most <= 4_000_000, `${turn.most} bytes in one turn`);
  });

  test(`${kind} of one byte are decompressed in slices too`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    pair.server.handler = saw;
    const wire = reader(pair.server);
    const turn = watchTurns(saw);
    wire.resume();
    pair.client.write(pack(Array.from({ length: 20_000 }, () => letters("x", 1))));
    await saw.until(() => saw.bytes === 20_000);
    assert.ok(turn.most <= 3000, `${turn.most} in one turn`);
  });

  test(`${kind} are dropped once the link is closed`, async (t) => {
    const pair = await socketPair(t);
    const saw = new Picky();
    pair.server.handler = saw;
    const wire = reader(pair.server);
    saw.onChunk = () => wire.destroy();
    wire.resume();
    pair.client.write(pack([letters("a", 10), letters("b", 10)]));
    await saw.until(() => saw.closes.length === 1);
    assert.equal(saw.text, "a".repeat(10));
  });
}

slowTest("WebSocket messages that inflate to nothing are processed in slices too", async (t) => {
  const pair = await socketPair(t);
  const saw = new Picky();
  pair.server.handler = saw;
  const wire = KINDS["deflated WebSocket messages"]?.reader(pair.server);
  const turn = watchTurns(saw);
  wire?.resume();
  // Each tenth has a byte, to be counted by.
  const messages = Array.from({ length: 10_000 }, (_, i) => letters("x", i % 10 === 9 ? 1 : 0));
  pair.client.write(deflated(messages));
  await saw.until(() => saw.bytes === 1000);
  assert.ok(turn.most <= 20, `${turn.most * 10} messages in one turn`);
});

const LONG = randomBytes(100_000);

for (const how of ["it ends", "it is reset", "the link pauses", "it is too large"] as const)
  test(`a long WebSocket message is inflated in another thread, and keeps its place: ${how}`, async (t) => {
    const pair = await socketPair(t);
    const saw = Object.assign(new Picky(), {
      mayKeep: (bytes: number) => bytes > LONG.length && bytes < 5 * LONG.length,
    });
    saw.most = how === "it is too large" ? LONG.length - 1 : Infinity;
    pair.server.handler = saw;
    const wire = KINDS["deflated WebSocket messages"]?.reader(pair.server);
    wire?.resume();
    const messages = [letters("a", 1), LONG, letters("b", 1), LONG];
    pair.server.arrived(deflated(messages));
    assert.equal(saw.text, "a");
    if (how === "it is reset") pair.server.destroy();
    else pair.server.ended();
    if (how === "the link pauses") {
      wire?.pause();
      await new Promise(
        (resolve) => void inflateInPool([{}, ""], deflateRawSync(LONG), 1e6, resolve),
      );
      await turns();
      assert.equal(saw.text, "a");
      wire?.resume();
    }
    await saw.until(({ closes }) => closes.length > 0);
    const all = Buffer.concat(messages).toString("latin1");
    assert.ok(saw.text === (how === "it is too large" ? "a" : all), `${saw.bytes} bytes came`);
  });

test("one peer's queued inflations do not delay another's, and can be cancelled", async () => {
  const begun: string[] = [];
  const ends: Promise<unknown>[] = [];
  // Node asks for the length of a message as it begins.
  const watched = (name: string, bytes: Buffer): Buffer =>
    Object.defineProperty(bytes, "byteLength", {
      get: () => (begun.at(-1) === name || begun.push(name), bytes.length),
    });
  const inflate = (party: Party, name: string, bytes: Uint8Array): void => {
    const input = watched(name, deflateRawSync(bytes));
    ends.push(new Promise((resolve) => void inflateInPool(party, input, 1e6, resolve)));
  };
  const account = {};
  const flood: Party = [account, "flood"];
  for (let i = 0; i < 30; i++) inflate(flood, `flood ${i}`, LONG.subarray(0, 40_000));
  inflateInPool(flood, watched("taken back", deflateRawSync("x")), 1e6, () => {})();
  inflate([{}, ""], "another account", LONG);
  inflate([account, "honest"], "another user", LONG);
  await Promise.all(ends);
  assert.deepEqual(begun.slice(0, 4), ["flood 0", "another account", "flood 1", "another user"]);
  assert.ok(!begun.includes("taken back"));
});

test("empty blocks count towards the decompression limit before authentication", async (t) => {
  const pair = await socketPair(t);
  const saw = new Recorder();
  pair.server.handler = Object.assign(saw, {
    room: (unpacked = 0) => Math.max(1, 4000 - unpacked),
  });
  KINDS["deflated WebSocket messages"]?.reader(pair.server).resume();
  const empty = Buffer.alloc(1001, Buffer.from([0, 0, 0, 255, 255]));
  const message = Buffer.concat([Buffer.from([0xc2, 0xfe, 3, 233, 0, 0, 0, 0]), empty]);
  pair.client.write(Buffer.concat([message, deflated([letters("a", 1)])]));
  await saw.until(({ text }) => text === "a");
  pair.client.write(Buffer.alloc(20 * message.length, message));
  await saw.until(({ closes }) => closes.length > 0);
  assert.equal(saw.closes[0]?.message, "maximum payload exceeded");
});

test("the shared inflater keeps no state from an invalid or large message", () => {
  const shown = (input: Uint8Array, limit = 100): string => {
    const inflated = inflateHere(input, limit);
    return typeof inflated === "string" ? inflated : Buffer.from(inflated).toString();
  };
  const text = "a secret, a secret";
  const large = "x".repeat(20_000);
  const pointingBack = deflateRawSync(text, { dictionary: Buffer.from(text) });
  assert.deepEqual(
    [
      shown(deflateRawSync(text)),
      shown(pointingBack),
      shown(deflateRawSync(text).subarray(0, -2)),
      shown(deflateRawSync(text), 5),
      shown(deflateRawSync(large), 20_000),
      shown(deflateRawSync("b")),
    ],
    [text, "invalid", "invalid", "too large", large, "b"],
  );
});

/** The most bytes that came between two looks at the event loop, between which two turns may fall. */
function watchTurns(saw: Picky): { readonly most: number } {
  const turn = { most: 0 };
  let [inTurn, before] = [0, 0];
  saw.onChunk = () => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0));
    inTurn += saw.bytes - before;
    before = saw.bytes;
    turn.most = Math.max(turn.most, inTurn);
  };
  return turn;
}

/** Long enough for anything that was scheduled to run. */
async function turns(): Promise<void> {
  for (let i = 0; i < 10; i++) {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
}
