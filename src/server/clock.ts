/**
 * The two clocks of a server. `now` drives engines: it never runs backwards, nobody sets it, and it stands still while
 * the machine sleeps. Dates come from the machine's clock, which is asked anew each time.
 */
import type { Millis, WallTime } from "../core/index.ts";
import {
  clearInterval,
  clearTimeout,
  performanceNow,
  setImmediate,
  setInterval,
  setTimeout,
  type Timer,
  unref,
} from "../transports/timers.ts";

/** A source of time and callbacks. Each scheduling method returns a function that cancels the call. */
export interface Clock {
  now(): Millis;
  /** Calls `fire` at `deadline`, never synchronously. With `mayExit` the process need not wait. */
  at(deadline: Millis, fire: () => void, mayExit: boolean): () => void;
  /** Calls `fire` right after the input that is already waiting. */
  soon(fire: () => void): () => void;
}

/** `setTimeout` treats a longer delay (about 24 days) as one millisecond. */
const MAX_TIMEOUT = 2 ** 31 - 1;

export const systemClock: Clock = {
  now,
  at(deadline, fire, mayExit) {
    let handle: Timer;
    const schedule = (): void => {
      const delay = Math.max(0, Math.ceil(deadline - now()));
      handle = delay > MAX_TIMEOUT ? setTimeout(schedule, MAX_TIMEOUT) : setTimeout(fire, delay);
      if (mayExit) unref(handle);
    };
    schedule();
    return () => clearTimeout(handle);
  },
  soon(fire) {
    let isCancelled = false;
    setImmediate(() => {
      if (!isCancelled) fire();
    });
    return () => void (isCancelled = true);
  },
};

/** Only so that the numbers are as large as dates: what they have in common ends when the clock is set. */
const origin = Date.now() - performanceNow();
/** `Date.now` has whole milliseconds: what is less than this apart is the same. */
const STEP_LEAST = 5;
let ahead = 0;
/** How often the machine's clock is looked at, and what counts as set. */
const WATCH_EVERY = 1000;
const SET_LEAST = 100;
/** The machine's uptime may have whole seconds. */
const SLEEP_LEAST = 2000;
const MAX_SLEEPS = 256;
/** The last times that the machine slept: between which moments, and how long. */
const sleeps: { readonly after: Millis; readonly until: Millis; readonly length: Millis }[] = [];

export function now(): Millis {
  return origin + performanceNow();
}

/** The date of a moment of `now`, by the machine's clock as it is set at this time. Setting it corrects the past; sleep does not. */
export function date(at: Millis = now()): WallTime {
  let since = 0;
  for (const { after, length } of sleeps) if (at <= after) since += length;
  return (at + aheadOfNow() - since) as WallTime;
}

/** How far the machine's clock is ahead of `now`: changes when it was set, or the machine slept. */
function aheadOfNow(): Millis {
  const apart = Date.now() - now();
  if (Math.abs(apart - ahead) >= STEP_LEAST) ahead = apart;
  return ahead;
}

/** Each server of a process notices the same sleep. */
function noteSleep(after: Millis, until: Millis, length: Millis): void {
  if (length < SLEEP_LEAST || (sleeps.at(-1)?.until ?? -Infinity) > after) return;
  if (sleeps.push({ after, until, length }) > MAX_SLEEPS) sleeps.shift();
}

/** Calls `changed` after the machine's clock was set, or the machine slept; returns what ends that. */
export function watchClock(changed: () => void, uptime: () => Millis): () => void {
  let known = aheadOfNow();
  let looked = now();
  // Uptime goes on while the machine sleeps.
  let asleep = uptime() - looked;
  const timer = unref(
    setInterval(() => {
      const [found, before] = [aheadOfNow(), looked];
      looked = now();
      if (Math.abs(found - known) < SET_LEAST) return;
      known = found;
      const length = uptime() - looked - asleep;
      asleep += length;
      noteSleep(before, looked, length);
      changed();
    }, WATCH_EVERY),
  );
  return () => clearInterval(timer);
}
