/**
 * Knows which command's handler the current code runs in. A handler that awaits `server.stop()` cannot
 * finish before the queue closes, so its command would stop the device again at every start.
 */
import { AsyncLocalStorage } from "node:async_hooks";

export class HandlerScope {
  readonly #storage = new AsyncLocalStorage<() => void>();

  run(handler: () => unknown, confirm: () => void): unknown {
    return this.#storage.run(confirm, handler);
  }

  /** Confirms the command whose handler has caused this call, if any. */
  confirmCaller(): void {
    this.#storage.getStore()?.();
  }
}
