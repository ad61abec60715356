/**
 * The server's two clocks. `now` is monotonic and drives the engine; it stands still while the
 * machine sleeps. `date` follows the system clock and reads it on every call.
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

/**
 * A source of time and callbacks. Each scheduling method returns a function that cancels the call.
 */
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

/**
 * An offset that gives `now` the magnitude of a date. The two diverge when the system clock is set.
 */
const origin = Date.now() - performanceNow();
/** `timeOrigin` has the fraction of a millisecond that `Date.now` lacks. */
let ahead = performance.timeOrigin - origin;
/** How often the system clock is checked. A jump below `MIN_JUMP` is ignored. */
const WATCH_EVERY = 1000;
const MIN_JUMP = 100;
/** The shortest sleep that is detected, because the uptime may have only whole seconds. */
const MIN_SLEEP = 2000;
const MAX_SLEEPS = 256;
/** The machine's recent sleeps: the interval of `now` in which each happened, and its length. */
const sleeps: { readonly after: Millis; readonly until: Millis; readonly length: Millis }[] = [];

export function now(): Millis {
  return origin + performanceNow();
}

/**
 * Converts a time from `now` into a date by the current system clock. Setting the clock also shifts
 * the dates of past times; a sleep does not.
 */
export function date(at: Millis = now()): WallTime {
  let since = 0;
  for (const { after, length } of sleeps) if (at <= after) since += length;
  return (at + aheadOfNow() - since) as WallTime;
}

/**
 * How far the system clock is ahead of `now`. It changes when the clock is set or the machine
 * sleeps. `Date.now` rounds down, so each reading gives a range of one millisecond, and the offset
 * changes only if it is outside that range.
 */
function aheadOfNow(): Millis {
  const least = Date.now() - now();
  if (ahead >= least && ahead <= least + 1) return ahead;
  // In this order, a pause between the two readings only widens the range.
  const most = 1 - now() + Date.now();
  // After a jump, or without a `timeOrigin`, dates approach the clock from above, so that none
  // precedes its event.
  ahead = ahead >= least - 1 ? Math.min(Math.max(ahead, least), most) : most;
  return ahead;
}

/** Records a sleep once, although every server in the process reports it. */
function noteSleep(after: Millis, until: Millis, length: Millis): void {
  if (length < MIN_SLEEP || (sleeps.at(-1)?.until ?? -Infinity) > after) return;
  if (sleeps.push({ after, until, length }) > MAX_SLEEPS) sleeps.shift();
}

/** Calls `changed` after the system clock was set or the machine slept. Returns a stop function. */
export function watchClock(changed: (slept: Millis) => void, uptime: () => Millis): () => void {
  let known = aheadOfNow();
  let checkedAt = now();
  // The uptime keeps counting while the machine sleeps.
  let asleep = uptime() - checkedAt;
  const timer = unref(
    setInterval(() => {
      const [found, before] = [aheadOfNow(), checkedAt];
      checkedAt = now();
      if (Math.abs(found - known) < MIN_JUMP) return;
      known = found;
      const length = uptime() - checkedAt - asleep;
      asleep += length;
      noteSleep(before, checkedAt, length);
      changed(length < MIN_SLEEP ? 0 : length);
    }, WATCH_EVERY),
  );
  return () => clearInterval(timer);
}
