/** The clocks of a machine that slept. */
import assert from "node:assert/strict";
import type * as Clock from "../../../src/runtime/clock.ts";
import { moduleUrl } from "../../support/root.ts";
import { slowTest } from "../../support/slow.ts";

// A copy of its own, as the module remembers each sleep.
const copy = `${moduleUrl("src/runtime/clock").href}?asleep`;
const { date, now, watchClock } = (await import(copy)) as typeof Clock;

const NIGHT = 8 * 3_600_000;

slowTest("events from before the machine slept keep their dates", async (t) => {
  const real = Date.now;
  const before = now();
  const then = date(before);
  let slept = 0;
  // The watch must not keep a process alive, so the test does.
  const awake = setInterval(() => {}, 1000);
  t.after(() => clearInterval(awake));
  t.after(() => (Date.now = real));
  const uptime = (): number => now() + slept;
  const sleep = (): void => {
    slept += NIGHT;
    Date.now = () => real() + slept;
  };
  const stops: (() => void)[] = [];
  const noticed = [1, 2].map(
    () => new Promise<unknown>((done) => stops.push(watchClock(done, uptime))),
  );
  sleep();
  await Promise.all(noticed);
  for (const stop of stops) stop();
  assert.ok(Math.abs(date(before) - then) < NIGHT / 10, "two servers count one sleep once");
  assert.ok(Math.abs(date() - Date.now()) < NIGHT / 10);
  sleep();
  const start = now();
  watchClock(() => {}, uptime)();
  assert.ok(Math.abs(date(start) - Date.now()) < NIGHT / 10, "a server that starts after a sleep");
});

slowTest("events keep their dates after two consecutive sleeps", async (t) => {
  const real = Date.now;
  const awake = setInterval(() => {}, 1000);
  t.after(() => clearInterval(awake));
  t.after(() => (Date.now = real));
  const before = now();
  const then = date(before);
  let slept = 0;
  Date.now = () => real() + slept;
  await new Promise<void>((done) => {
    const woke = (): void => (slept < 2 * NIGHT ? void (slept += NIGHT) : done());
    t.after(watchClock(woke, () => now() + slept));
    slept += NIGHT;
  });
  assert.ok(Math.abs(date(before) - then) < NIGHT / 10);
});
