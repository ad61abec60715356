/** A first-in, first-out queue from which any item can be removed in constant time. */
export class LinkedQueue<T> {
  size = 0;
  #first: Place<T> | null = null;
  #last: Place<T> | null = null;

  get isEmpty(): boolean {
    return this.#first === null;
  }

  get oldest(): T | undefined {
    return this.#first?.item;
  }

  get newest(): T | undefined {
    return this.#last?.item;
  }

  /** Returns the item's place, which may be passed to `remove` once. */
  add(item: T): Place<T> {
    const place: Place<T> = { item, older: this.#last, newer: null };
    if (this.#last === null) this.#first = place;
    else this.#last.newer = place;
    this.#last = place;
    this.size++;
    return place;
  }

  remove({ older, newer }: Place<T>): void {
    if (older === null) this.#first = newer;
    else older.newer = newer;
    if (newer === null) this.#last = older;
    else newer.older = older;
    this.size--;
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    const first = this.#first;
    if (first !== null) this.remove(first);
    return first?.item;
  }

  *[Symbol.iterator](): Generator<T> {
    for (let place = this.#first; place !== null; place = place.newer) yield place.item;
  }
}

/** The position of an item in a queue. */
export interface Place<T> {
  readonly item: T;
  older: Place<T> | null;
  newer: Place<T> | null;
}
