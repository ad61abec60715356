/**
 * The real timers and clocks, captured at load time so that a test's fake timers
 * (`vi.useFakeTimers()`) do not stop embedded servers. It also fills in those that browsers lack.
 */
// The bundler of `api/` cannot read a destructured export.
export const setTimeout = globalThis.setTimeout;
export const clearTimeout = globalThis.clearTimeout;
export const setInterval = globalThis.setInterval;
export const clearInterval = globalThis.clearInterval;
export const queueMicrotask = globalThis.queueMicrotask;

export type Timer = ReturnType<typeof globalThis.setTimeout>;

type Later = <A extends unknown[]>(work: (...args: A) => void, ...args: A) => unknown;

/** Runs work after pending I/O. */
export const setImmediate: Later = globalThis.setImmediate ?? messageTasks();

/** Runs work through a message port, which a background tab does not throttle as it does timers. */
function messageTasks(): Later {
  // Test environments such as jsdom hide `setImmediate`. An open port would keep Node running.
  if (globalThis.process !== undefined) return (work, ...args) => setTimeout(work, 0, ...args);
  const tasks: (() => void)[] = [];
  const channel = new MessageChannel();
  channel.port1.addEventListener("message", () => tasks.shift()?.());
  channel.port1.start();
  return (work, ...args) => {
    tasks.push(() => work(...args));
    channel.port2.postMessage(null);
  };
}

/** Runs work before any I/O. */
export const nextTick: Later =
  globalThis.process?.nextTick.bind(process) ??
  ((work, ...args) => queueMicrotask(() => work(...args)));

/** Use this only for dates, because the system clock can be set at any time. */
export const dateNow = Date.now;
export const performanceNow = performance.now.bind(performance);

/** A time, or a first time and a function that returns each further one, or 0 to give up. */
export type Timeout = number | { readonly first: number; more(): number };

/** Calls `expired` when the timeout is over. Returns the function that cancels it. */
export function startTimeout(timeout: Timeout, expired: () => void): () => void {
  const isFixed = typeof timeout === "number";
  const check = (): void => {
    const more = isFixed ? 0 : timeout.more();
    if (more > 0) timer = setTimeout(check, more);
    else expired();
  };
  let timer = setTimeout(check, isFixed ? timeout : timeout.first);
  return () => clearTimeout(timer);
}

/** Lets the process exit while this timer is pending. */
export function unref(timer: Timer): Timer {
  if (typeof timer === "object") timer.unref();
  return timer;
}
