/** Makes large inputs, and checks the counted work and memory that they cause. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { SLICE_EFFORT } from "../../../../src/jetstream/base/worker.ts";
import type { Harness } from "../harness.ts";

export const MIB = 2 ** 20;

export const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

/** A slice ends after the step that uses it up, and one step may decode a whole request. */
export function assertSliced(h: Harness, slices = 8, what = ""): void {
  ok(
    h.clock.peakEffort < slices * SLICE_EFFORT,
    `${h.clock.peakEffort} steps without yielding ${what}`,
  );
}

/** Deletes all streams, after which nothing may be charged, paused or logged as an error. */
export function assertReleased(h: Harness): void {
  for (const { name, streams } of h.js.accounts.values()) {
    for (const stream of streams.keys()) ok(h.api(`STREAM.DELETE.${stream}`, "", name).success);
  }
  h.advance(10_000);
  equal(h.memory.used, 0);
  equal(h.bus().paused, 0);
  deepEqual(
    h.clock.lines.filter((line) => line.startsWith("error")),
    [],
  );
}
