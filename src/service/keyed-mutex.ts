/** Runs the tasks of one key in order, and those of different keys concurrently. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<unknown>>();

  async take<T>(account: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(account);
    const mine = (async () => {
      // The caller handles the task's failure.
      await before?.catch(() => undefined);
      return work();
    })();
    this.#last.set(account, mine);
    try {
      return await mine;
    } finally {
      if (this.#last.get(account) === mine) this.#last.delete(account);
    }
  }
}
