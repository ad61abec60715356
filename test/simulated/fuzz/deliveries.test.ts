/** Deliveries under slow transports, endings and errors. */
import assert from "node:assert/strict";
import test from "node:test";
import { BufferPool } from "../../../src/core/bytes/buffer-pool.ts";
import { runDeliveries } from "./deliveries.ts";
import { poisonPool } from "./poisoned-pool.ts";
import { slowTest } from "../../support/slow.ts";
import { seedsOf } from "../../support/seeds.ts";

const SEEDS = seedsOf(8);

slowTest(
  `${SEEDS.length} random systems deliver every message and leak no bytes between links`,
  () => {
    let wereDue = 0;
    for (const seed of SEEDS) {
      const { faults, received, due } = runDeliveries({ seed });
      const command = `FROND_SEED=${seed} node scripts/test.mjs fuzz/deliveries`;
      assert.deepEqual(faults, [], `replay with: ${command}`);
      assert.ok(received > 0, `a run that delivers nothing checks nothing: ${command}`);
      wereDue += due;
    }
    // Runs in which deliveries are cut short owe nobody anything.
    if (SEEDS.length > 1) assert.ok(wereDue > 0);
  },
);

slowTest(
  "a new link does not overtake the deferred input of the old one, at the hub or at the spoke",
  () => {
    for (const seed of [17, 206, 980]) assert.deepEqual(runDeliveries({ seed }).faults, []);
  },
);

slowTest("subscribers on other servers get the second answers to a request", () => {
  assert.deepEqual(runDeliveries({ seed: 106 }).faults, []);
});

slowTest("the same seed gives the same run", () => {
  assert.deepEqual(runDeliveries({ seed: 5 }), runDeliveries({ seed: 5 }));
});

test("the fuzzer detects buffers that are reused while transports hold them", () => {
  assert.match(runDeliveries({ seed: 1, canary: true }).faults.join(), /a held frame .* changed/);
});

test("a poisoned pool detects the use of a released buffer", () => {
  const faults: string[] = [];
  const pool = new BufferPool(
    4096,
    (length) => new Uint8Array(length),
    () => {},
  );
  const taken = poisonPool(pool, (text) => faults.push(text));
  const slab = pool.take(100);
  slab.hold();
  slab.drop();
  slab.drop();
  assert.equal(slab.bytes[0], 0xee);
  assert.deepEqual(faults, []);
  assert.throws(() => slab.drop(), /given back twice/);
  assert.throws(() => slab.hold(), /free/);
  slab.bytes[7] = 1;
  assert.equal(pool.take(100), slab);
  assert.equal(taken(), 1);
  assert.deepEqual(faults, [
    "a free buffer was dropped",
    "a free buffer was held",
    "a free buffer was written to",
  ]);
});
