/**
 * Knows which command's handler the current code runs in. A handler that awaits `server.stop()` cannot
 * finish before the queue closes, so its command would stop the device again at every start.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { isThenable } from "../../runtime/program/handler-watch.ts";

export class HandlerScope {
  readonly #storage = new AsyncLocalStorage<() => void>();
  #running = 0;

  run(handler: () => unknown, confirm: () => void): unknown {
    let result: unknown;
    this.#running++;
    try {
      return (result = this.#storage.run(confirm, handler));
    } finally {
      if (isThenable(result)) void result.then(this.#ended, this.#ended);
      else this.#ended();
    }
  }

  /** Confirms the command whose handler has caused this call, if any. */
  confirmCaller(): void {
    this.#storage.getStore()?.();
  }

  /** While the storage is enabled, Node 20 slows down every promise of the program. */
  readonly #ended = (): void => {
    if (--this.#running === 0) this.#storage.disable();
  };
}
