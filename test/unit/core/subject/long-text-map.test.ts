/** V8 hashes long texts by their length alone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MAX_HASHED, LongTextMap } from "../../../../src/core/subject/long-text-map.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { PLACE, Rig } from "../rig.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

test("a long-text map behaves like a Map, also for keys that are prefixes of each other", () => {
  const random = new Random(FIRST_SEED);
  const pieces = ["", "1", "a".repeat(16_000), "b".repeat(16_000)];
  const [ours, theirs] = [new LongTextMap<number>(), new Map<string, number>()];
  for (let i = 0; i < 1000; i++) {
    const text = random.pick(pieces) + random.pick(pieces) + random.pick(pieces);
    assert.equal(ours.get(text), theirs.get(text));
    if (random.chance(0.5)) for (const map of [ours, theirs]) map.set(text, i);
    else for (const map of [ours, theirs]) map.delete(text);
    assert.deepEqual([...ours.values()], [...theirs.values()]);
  }
});

test("no long name of a peer becomes the key of a Map", (t) => {
  const rig = new Rig();
  const leaf = rig.engine.open("leaf", PLACE, rig.now);
  const long = "a".repeat(MAX_HASHED + 1);
  const { mock } = t.mock.method(Map.prototype, "set");
  rig.send(leaf, `CONNECT {}\r\nLS+ ${long}\r\nLS+ a ${long} 1\r\nLMSG a _GR_.${long} 0\r\n\r\n`);
  mock.restore();
  assert.equal(rig.engine.global.gatewayReplies?.size, 1);
  const keys = mock.calls.map((call): unknown => call.arguments[0]);
  assert.ok(!keys.some((key) => typeof key === "string" && key.length > MAX_HASHED));
});

test("the map behaves like a Map while it grows and shrinks", () => {
  const random = new Random(FIRST_SEED);
  const [ours, theirs] = [new LongTextMap<number>(), new Map<string, number>()];
  for (let i = 0; i < 40_000; i++) {
    const text = `tür.${Math.floor(random.next() * 1000)}`;
    assert.equal(ours.get(text), theirs.get(text));
    const grows = i % 10_000 < 5000;
    if (random.chance(grows ? 0.8 : 0.02)) for (const map of [ours, theirs]) map.set(text, i);
    else for (const map of [ours, theirs]) map.delete(text);
    assert.equal(ours.size, theirs.size);
    if (i % 500 === 0) assert.deepEqual(new Set(ours.values()), new Set(theirs.values()));
  }
});

test("repeatedly adding and deleting a key does not accumulate deleted entries", (t) => {
  const map = new LongTextMap<number>();
  for (let i = 0; i < 5000; i++) map.set(`reply.${i}`, i);
  const { mock } = t.mock.method(Map.prototype, "delete");
  for (let i = 0; i < 5000; i++) {
    map.set("again", i);
    map.delete("again");
  }
  const deleted = (): number => mock.calls.filter(({ result }) => result === true).length;
  const trail = deleted();
  for (let i = 0; i < 5000; i++) map.delete(`reply.${i}`);
  assert.ok(trail < 20, `${trail} deleted entries`);
  // What was only emptied goes in the end.
  assert.ok(deleted() - trail >= 5000);
});
