/**
 * Replaces this process's timers, clocks and `Math.random`, so that whole servers run on virtual
 * time. The server captures its timers when it is loaded, so `site.ts` loads it after this file.
 */
import { setImmediate as realTurn } from "node:timers/promises";
import { type Alarm, VirtualClock } from "../../../src/testing/simulator/clock.ts";
import { Random } from "../../../src/testing/simulator/random.ts";

const START_DATE = Date.UTC(2026, 0, 1);
/** One turn of the event loop takes some time, or a loop of immediates would stop the clock. */
const TURN = 0.01;

export const clock = new VirtualClock(0);
let random = new Random(1);

class VirtualTimer {
  alarm: Alarm | null = null;
  refresh = (): void => {};

  unref(): this {
    return this;
  }
}

type Work = (...args: unknown[]) => void;

function schedule(work: Work, delay: number, args: unknown[], repeats: boolean): VirtualTimer {
  const timer = new VirtualTimer();
  const fire = (): void => {
    if (repeats) timer.alarm = clock.after(delay, fire);
    work(...args);
  };
  timer.refresh = () => {
    clock.cancel(timer.alarm);
    timer.alarm = clock.after(delay, fire);
  };
  timer.refresh();
  return timer;
}

const cancel = (timer?: VirtualTimer | null): void => clock.cancel(timer?.alarm ?? null);

Object.assign(globalThis, {
  setTimeout: (work: Work, delay = 1, ...args: unknown[]) =>
    schedule(work, Math.max(1, delay), args, false),
  setInterval: (work: Work, delay = 1, ...args: unknown[]) => schedule(work, delay, args, true),
  setImmediate: (work: Work, ...args: unknown[]) => schedule(work, TURN, args, false),
  clearTimeout: cancel,
  clearInterval: cancel,
});
performance.now = () => clock.now;
Date.now = () => Math.floor(START_DATE + clock.now);
Math.random = () => random.next();

export function seedMathRandom(seed: number): void {
  random = new Random(seed);
}

/** Lets time pass until `isDone`, or for at most `limit` ms. Returns whether it is done. */
export async function runUntil(isDone: () => boolean, limit: number): Promise<boolean> {
  const end = clock.now + limit;
  for (;;) {
    // The promises of one event settle before the next event.
    await realTurn();
    if (isDone()) return true;
    if (clock.now >= end) return false;
    clock.runUntil(Math.min(clock.nextAt, end));
  }
}

export async function run(time: number): Promise<void> {
  await runUntil(() => false, time);
}

/** Awaits work that loads modules or needs immediates, while time passes only in steps of at most `step`. */
export async function settled<T>(work: Promise<T>, step = 1): Promise<T> {
  const state = { isSettled: false };
  const result = work.finally(() => (state.isSettled = true));
  result.catch(() => {});
  while (!state.isSettled) {
    await realTurn();
    if (clock.nextAt <= clock.now + step) clock.runUntil(clock.nextAt);
  }
  return result;
}
