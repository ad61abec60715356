/** Dates never precede the system clock, although `Date.now` rounds it down. */
import assert from "node:assert/strict";
import { extname } from "node:path";
import { test } from "node:test";
import type * as Clock from "../../../src/runtime/clock.ts";

const path = `../../../src/runtime/clock${extname(import.meta.url)}?precision`;
const copy = new URL(path, import.meta.url).href;
/** The precision of a double at the magnitude of a date, with a margin. */
const ROUNDING = 0.002;

test("a date is never before the system clock, from the start and after each jump", async (t) => {
  const real = Date.now;
  t.after(() => (Date.now = real));
  let shift = 0;
  const system = (): number => performance.timeOrigin + performance.now() + shift;
  // The module loads at the end of a millisecond.
  Date.now = () => system() - 0.9;
  const { date } = (await import(copy)) as typeof Clock;
  Date.now = () => Math.floor(system());
  for (const jump of [0, 3.7, -2.4, 86_400_000.9, -3_600_000.2]) {
    shift += jump;
    for (let i = 0; i < 1000; i++) {
      const [before, shown, after] = [system(), date(), system()];
      assert.ok(shown >= before - ROUNDING, `${before - shown} ms early after a jump of ${jump}`);
      assert.ok(shown <= after + 1 + (after - before) + ROUNDING, `${shown - after} ms late`);
    }
  }
});

test("dates are right where `performance` has no `timeOrigin`", async (t) => {
  t.mock.getter(performance, "timeOrigin", () => Number.NaN);
  const { date } = (await import(`${copy}-without-origin`)) as typeof Clock;
  const [before, shown, after] = [Date.now(), date(), Date.now()];
  assert.ok(shown >= before && shown <= after + 2, `${shown} is not near ${before}`);
});
