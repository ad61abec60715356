/** Compressing for many connections does not hold up the thread or mix their output. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { S2Writer } from "../../../src/transports/node/s2-stream.ts";
import { WebSocketWire } from "../../../src/transports/node/websocket/websocket.ts";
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

test("chunks that wait for a slow reader are not overwritten by another socket's", async (t) => {
  const [slow, fast] = [await socketPair(t), await socketPair(t)];
  for (const { client, server } of [slow, fast]) {
    client.compress("write", "s2_fast");
    server.compress("read", "s2_fast");
    client.resume();
  }
  fast.server.resume();
  const sent = new Map([
    [slow, ""],
    [fast, ""],
  ]);
  for (let afterFull = 0; afterFull < 5;) {
    for (const [pair, before] of sent) {
      const text = randomBytes(100_000).toString("hex").repeat(2);
      const queued = pair.client.write(Buffer.from(text));
      if (pair === slow && queued > 0) afterFull++;
      sent.set(pair, before + text);
    }
    await fast.serverSaw.until((saw) => saw.bytes === sent.get(fast)?.length);
  }
  slow.server.resume();
  await slow.serverSaw.until(
    (saw) => saw.closes.length > 0 || saw.bytes === sent.get(slow)?.length,
  );
  for (const [{ serverSaw }, text] of sent) assert.ok(serverSaw.text === text);
});
