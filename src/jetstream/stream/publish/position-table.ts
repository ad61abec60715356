/**
 * HOT PATH. Maps hashes to positions, with linear probing. A miss reads one cache line, whereas a
 * large `Map` of strings reads several of its keys. The hashes must be keyed.
 */

/** A slot is two numbers: a hash, and a position plus 1, or 0 if the slot is free. */
const MIN_LENGTH = 16;

export class PositionTable {
  #slots = new Int32Array(MIN_LENGTH);
  #count = 0;
  #cursor = 0;

  /** The first position with this hash, or -1. `next` gives the others. */
  first(hash: number): number {
    this.#cursor = hash << 1;
    return this.next(hash);
  }

  next(hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let at = this.#cursor & mask;
    while (slots[at + 1] !== 0 && slots[at] !== hash) at = (at + 2) & mask;
    this.#cursor = at + 2;
    return (slots[at + 1] as number) - 1;
  }

  add(hash: number, position: number): void {
    if (3 * ++this.#count > this.#slots.length) this.#resize(2 * this.#slots.length);
    this.#put(hash, position + 1);
  }

  /** Removes the entry that `first` or `next` has just found. */
  removeFound(): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let free = this.#cursor - 2;
    // Later entries move up, so that no search ends early at the gap.
    for (let at = (free + 2) & mask; slots[at + 1] !== 0; at = (at + 2) & mask) {
      if (((at - ((slots[at] as number) << 1)) & mask) < ((at - free) & mask)) continue;
      slots[free] = slots[at] as number;
      slots[free + 1] = slots[at + 1] as number;
      free = at;
    }
    slots[free + 1] = 0;
    if (12 * --this.#count < slots.length && slots.length > MIN_LENGTH)
      this.#resize(slots.length / 2);
  }

  #put(hash: number, value: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let at = (hash << 1) & mask;
    while (slots[at + 1] !== 0) at = (at + 2) & mask;
    slots[at] = hash;
    slots[at + 1] = value;
  }

  #resize(length: number): void {
    const old = this.#slots;
    this.#slots = new Int32Array(length);
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] !== 0) this.#put(old[at] as number, old[at + 1] as number);
    }
  }
}
