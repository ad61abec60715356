/** Compressing for many connections does not hold up the thread. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { S2Writer } from "../../src/transports/node/s2-stream.ts";
import { WebSocketWire } from "../../src/transports/node/websocket/websocket.ts";
import { socketPair } from "./wires.ts";

const LARGE = new Uint8Array(1024 * 1024);

test("output beyond a round's compression budget is sent uncompressed until the next round", async (t) => {
  const { server } = await socketPair(t);
  server.write = (frame) => frame.length;
  server.writev = (frames) => Buffer.concat(frames).length;
  const web = new WebSocketWire(server, {
    role: "server",
    noMasking: false,
    compression: true,
    browser: false,
    maxPayload: 0,
  });
  const s2 = new S2Writer("s2_fast");
  for (const [sent, packed] of [
    [() => web.write(LARGE), 2],
    [() => Buffer.concat(s2.compress([LARGE])).length, 8],
  ] as const) {
    await setImmediate();
    assert.equal(
      Array.from({ length: 12 }, sent).filter((bytes) => bytes < LARGE.length).length,
      packed,
    );
  }
});
