/** A first-in, first-out queue from which any item can be removed in constant time. */
export class LinkedQueue<T> {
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
    return place;
  }

  remove({ older, newer }: Place<T>): void {
    if (older === null) this.#first = newer;
    else older.newer = newer;
    if (newer === null) this.#last = older;
    else newer.older = older;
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
