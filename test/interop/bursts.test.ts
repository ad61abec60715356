/**
 * While a receiver takes data, nobody loses a message because a publisher is fast: whatever the sizes, speeds, transports
 * and servers between them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../src/testing/index.ts";
import { makeCertificates } from "../unit/transports/certificates.ts";
import { openReader, Publisher, type Reader, startSystem } from "./burst-system.ts";
import { frondServer, until } from "./servers.ts";
import { seedsOf } from "../support/seeds.ts";

const SIZES = [16, 128, 1000, 10_000, 100_000, 1024 * 1024];
/** KB/s. */
const RATES = [0, 0, 3000, 6000, 12_000, 25_000, 50_000];
const SECONDS = 12;
const SILENCE_MS = 60_000;

for (const seed of seedsOf(3)) {
  test(`bursts through random systems lose nothing, seed ${seed}`, async (t) => {
    const random = new Random(seed);
    const nodes = await startSystem(t, random, makeCertificates());
    const publishers = random.pick([1, 1, 2]);
    const readers: Reader[] = [];
    let slowest = 100_000;
    for (let i = random.between(1, 3); i > 0; i--) {
      const node = random.pick(nodes);
      const isFrond = node.kind === frondServer;
      // nats-server disconnects its own slow clients, official ones among them.
      const rate = isFrond ? random.pick(RATES) : 0;
      const way = isFrond ? random.pick(["tcp", "ws", "official"] as const) : "tcp";
      if (way !== "official" && rate > 0) slowest = Math.min(slowest, rate);
      readers.push(await openReader(t, node, way, { rate, publishers }));
    }
    const bursts: { publisher: Publisher; size: number; count: number; from: string }[] = [];
    const bytes = Math.min(150_000, slowest * SECONDS) * 1000;
    for (let i = 0; i < publishers; i++) {
      const size = random.pick(SIZES);
      const count = Math.min(600_000, Math.ceil(bytes / publishers / (size + 20)));
      const node = random.pick(nodes);
      const publisher = new Publisher(t, await node.server.clientPort(), `b.${i}`);
      bursts.push({ publisher, size, count, from: node.label });
    }
    const text = [
      ...nodes.map(({ label }) => label),
      ...readers.map(({ label }) => label),
      ...bursts.map(({ size, count, from }) => `${count} of ${size} bytes from ${from}`),
    ].join("; ");
    t.diagnostic(text);
    for (const { publisher } of bursts) {
      for (const reader of readers) reader.isReady = false;
      while (!readers.every(({ isReady }) => isReady)) {
        publisher.ask();
        await sleep(20);
      }
    }
    // Who was never seen to read holds others back for 400 ms only, and a busy machine stops this process for longer.
    for (let megabytes = 0; megabytes < 10; megabytes++) {
      for (const reader of readers) reader.isReady = false;
      bursts[0]?.publisher.ask(1024 * 1024);
      await until(
        () => `the readers of ${text}`,
        () => readers.every(({ isReady }) => isReady),
      );
    }
    for (const { publisher, count, size } of bursts) void publisher.send(count, size);
    const isDone = (): boolean =>
      readers.every(
        ({ got, isClosed, fault }) =>
          isClosed || fault !== "" || bursts.every(({ count }, i) => got[i] === count),
      );
    while (!isDone() && readers.some(({ movedAt }) => Date.now() - movedAt < SILENCE_MS))
      await sleep(50);
    const missing = readers.flatMap(({ label, got, fault, isClosed }) =>
      fault === "" && !isClosed && bursts.every(({ count }, i) => got[i] === count)
        ? []
        : [`${label}: ${got.join()} ${fault} ${isClosed ? "closed" : ""}`],
    );
    const logs = nodes.map(({ label, server }) => `${label}\n${server.text.slice(-800)}`);
    assert.deepEqual(missing, [], [text, ...missing, ...logs].join("\n"));
  });
}
