/** The one pool of workers. */
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { inParallel } from "../../../src/runtime/in-parallel.ts";

for (const [onFailure, expected] of [
  ["stop", "begin 1, begin 2, end 2"],
  ["continue", "begin 1, begin 2, begin 3, end 2, begin 4, end 3, end 4"],
] as const) {
  test(`with "${onFailure}", a failure rejects only when the other work has ended`, async () => {
    const events: string[] = [];
    const work = async (item: number): Promise<void> => {
      events.push(`begin ${item}`);
      if (item === 1) throw new Error("first");
      await setImmediate();
      events.push(`end ${item}`);
    };
    await rejects(inParallel([1, 2, 3, 4], 2, work, onFailure), /first/);
    deepEqual(events.join(", "), expected);
  });
}
