/** A storage host on Node's event loop, for logs that are used outside an engine. */
import type { StorageHost } from "../index.ts";
import { guarded, loggingRequester } from "../../core/runtime/guard.ts";

export function nodeHost(log: StorageHost["log"]): StorageHost {
  const requester = loggingRequester((text) => log("error", text));
  return {
    defer: (task) => process.nextTick(guarded(requester, "storage", task)),
    after(delay, work) {
      const task = guarded(requester, "storage", work);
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
