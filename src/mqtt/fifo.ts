/** A queue in an array, for the many short queues of connections. */

/** The array is compacted after this many items have been taken from it. */
const MAX_TAKEN = 1024;
/** An empty queue keeps an array up to this length, so that the next item allocates nothing. */
const MAX_REUSED = 16;

export class Fifo<T> {
  #items: (T | undefined)[] = [];
  #head = 0;
  #tail = 0;

  get size(): number {
    return this.#tail - this.#head;
  }

  get first(): T | undefined {
    return this.#head < this.#tail ? this.#items[this.#head] : undefined;
  }

  push(item: T): void {
    this.#items[this.#tail++] = item;
  }

  shift(): T | undefined {
    const item = this.first;
    if (item === undefined) return undefined;
    this.#items[this.#head++] = undefined;
    if (this.size === 0 && this.#tail <= MAX_REUSED) this.#head = this.#tail = 0;
    else if (this.size === 0 || (this.#head > MAX_TAKEN && this.#head > this.size)) {
      this.#items = this.#items.slice(this.#head);
      this.#tail -= this.#head;
      this.#head = 0;
    }
    return item;
  }

  values(): T[] {
    return this.#items.filter((item) => item !== undefined);
  }
}
