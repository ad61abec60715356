/**
 * The process' own timers and clocks, taken when this is loaded: a test that replaces the global ones
 * (`vi.useFakeTimers()`) stops its own time, not that of servers. Browsers lack some of them.
 */
export const { setTimeout, clearTimeout, setInterval, clearInterval, queueMicrotask } = globalThis;

export type Timer = ReturnType<typeof globalThis.setTimeout>;

type Later = <A extends unknown[]>(work: (...args: A) => void, ...args: A) => unknown;

/** After input that has come in the meantime. */
export const setImmediate: Later =
  globalThis.setImmediate ?? ((work, ...args) => setTimeout(work, 0, ...args));

/** Before any input. */
export const nextTick: Later =
  globalThis.process?.nextTick.bind(process) ??
  ((work, ...args) => queueMicrotask(() => work(...args)));

/** For dates alone: the clock may be set at any time. */
export const dateNow = Date.now;
export const performanceNow = performance.now.bind(performance);

/** The process may end while this timer waits. */
export function unref(timer: Timer): Timer {
  if (typeof timer === "object") timer.unref();
  return timer;
}
