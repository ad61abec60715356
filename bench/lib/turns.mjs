/** Lets one measurement use the machine at a time. One that only waits gives its turn to the others. */

export class Turns {
  /** @type {(() => void)[]} */
  #waiting = [];
  #free;

  /** @param {number} atOnce */
  constructor(atOnce) {
    this.#free = atOnce;
  }

  /** Runs `work` in a turn of its own. @template T @param {() => Promise<T>} work */
  async take(work) {
    await this.#acquire();
    try {
      return await work();
    } finally {
      this.#release();
    }
  }

  /** Gives up the caller's turn during `wait`. @template T @param {() => Promise<T>} wait */
  async lend(wait) {
    this.#release();
    try {
      return await wait();
    } finally {
      await this.#acquire();
    }
  }

  async #acquire() {
    if (this.#free > 0) this.#free--;
    else await new Promise((resolve) => this.#waiting.push(() => resolve(undefined)));
  }

  #release() {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free++;
    else next();
  }
}
