/** The clocks of a machine that slept. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type * as Clock from "../../src/server/clock.ts";

// A copy of its own, as the module remembers each sleep.
const copy = new URL("../../src/server/clock.js?asleep", import.meta.url).href;
const { date, now, watchClock } = (await import(copy)) as typeof Clock;

const NIGHT = 8 * 3_600_000;

test("what happened before the machine slept keeps its date", async (t) => {
  const real = Date.now;
  const before = now();
  const then = date(before);
  let slept = 0;
  // The watch must not keep a process alive, so the test does.
  const awake = setInterval(() => {}, 1000);
  t.after(() => clearInterval(awake));
  t.after(() => (Date.now = real));
  await new Promise<void>((resolve) => {
    t.after(watchClock(resolve, () => now() + slept));
    slept = NIGHT;
    Date.now = () => real() + NIGHT;
  });
  assert.ok(Math.abs(date(before) - then) < NIGHT / 10);
  assert.ok(Math.abs(date() - Date.now()) < NIGHT / 10);
});
