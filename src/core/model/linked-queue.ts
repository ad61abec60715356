/** Things in the order in which they came. Any of them can leave, and the oldest is found, whatever the others are. */
export class LinkedQueue<T> {
  #first: Place<T> | null = null;
  #last: Place<T> | null = null;

  get isEmpty(): boolean {
    return this.#first === null;
  }

  /** The oldest one, which stays. */
  get oldest(): T | undefined {
    return this.#first?.item;
  }

  /** Returns what `remove` takes, once. */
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
}

/** Where something is in a queue. */
export interface Place<T> {
  readonly item: T;
  older: Place<T> | null;
  newer: Place<T> | null;
}
