/** Fast publishers and slower receivers. */
import assert from "node:assert/strict";
import test from "node:test";
import { runFlow } from "./swarm/flow-control.ts";
import { linkPair } from "../../../src/testing/simulator/link-pair.ts";
import { SimulationError } from "../../../src/testing/simulator/simulation.ts";
import { slowTest } from "../../support/slow.ts";
import { seedsOf } from "../../support/seeds.ts";

slowTest("bursts lose no message while links and readers make progress", () => {
  const seeds = seedsOf(20);
  const failed: string[] = [];
  let stalls = 0;
  for (const seed of seeds) {
    try {
      stalls += runFlow({ seed }).stalls;
    } catch (error) {
      failed.push(`${seed}: ${String(error).slice(0, 600)}`);
    }
  }
  assert.deepEqual(failed, [], `replay with FROND_SEED=n; ${failed.length} failed`);
  assert.ok(stalls > 0, "runs without pressure check nothing");
});

test("a link outlives the write deadline while its peer waits for slow readers of its own", () => {
  for (const seed of [575, 1921, 1969]) runFlow({ seed });
});

test("backpressure covers input that arrives after a publisher was paused", () => {
  runFlow({ seed: 6780 });
});

slowTest("a pause in reading does not mark a link as slow", () => {
  runFlow({ seed: 381, large: true });
});

for (const size of [1000, 1_000_000])
  slowTest(`a long fast line loses no messages of ${size} bytes to a small max_pending`, () => {
    const rule = { leaf: { maxPending: 256 * 1024, pendingPolicy: "drop" as const } };
    const line = { latency: 50, bytesPerSecond: 100e6, bufferBytes: 16e6, splitChance: 0 };
    const { sim, hub, leaf } = linkPair({ hub: rule, leaf: rule, remote: { line } });
    const sub = sim.client(hub).subscribe("feed");
    const publisher = sim.client(leaf);
    sim.run(2000);
    const count = 20_000_000 / size;
    publisher.send(`PUB feed ${size}\r\n${"x".repeat(size)}\r\n`.repeat(count));
    sim.run(30_000);
    assert.equal(sub.received.length, count);
  });

// The leaf waits for the first reader in long pauses, for the second in many short ones.
for (const [bytesPerSecond, size] of [
  [10_000, 100_000],
  [100_000, 2000],
] as const)
  slowTest(
    `a reader of ${bytesPerSecond} B/s behind a link does not make its line look slow`,
    () => {
      const rule = { maxPending: 1024 * 1024, leaf: { maxPending: 1024 * 1024, maxLag: 5000 } };
      const { sim, hub, leaf } = linkPair({ hub: rule, leaf: rule });
      const line = { latency: 1, bytesPerSecond, bufferBytes: bytesPerSecond / 4, splitChance: 0 };
      const sub = sim.client(leaf, { line }).subscribe("feed");
      const publisher = sim.client(hub);
      sim.run(2000);
      const message = (bytes: number): string => `PUB feed ${bytes}\r\n${"x".repeat(bytes)}\r\n`;
      const count = 3_000_000 / size;
      publisher.send((message(size).repeat(count) + message(1_000_000)).repeat(3));
      sim.run((12_000_000 * 1100) / bytesPerSecond);
      assert.equal(sub.received.length, 3 * (count + 1));
    },
  );

slowTest("the simulator detects servers that lose messages under load", () => {
  const found = [1, 2, 3, 4, 5, 6, 7, 8].filter((seed) => {
    try {
      runFlow({ seed, noStall: true });
      return false;
    } catch (error) {
      return error instanceof SimulationError;
    }
  });
  assert.ok(found.length > 0);
});
