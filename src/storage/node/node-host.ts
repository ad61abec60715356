/** A storage host on Node's event loop, for logs that are used outside an engine. */
import type { StorageHost } from "../index.ts";

export function nodeHost(log: StorageHost["log"]): StorageHost {
  return {
    defer: (task) => process.nextTick(task),
    after(delay, task) {
      if (delay === 0) {
        const immediate = setImmediate(task);
        return () => clearImmediate(immediate);
      }
      const timer = setTimeout(task, Math.min(delay, 2 ** 31 - 1));
      return () => clearTimeout(timer);
    },
    random: Math.random,
    log,
  };
}
