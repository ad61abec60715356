/** Work on one account goes one after the other, work on different accounts side by side. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<unknown>>();

  async take<T>(account: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(account);
    const mine = (async () => {
      // How it ended is the business of whoever asked for it.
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
