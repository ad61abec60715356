/**
 * Keeps one large scratch object for reuse. Allocating a large buffer for each chunk of a busy link
 * would cause several full garbage collections per second. The reference is weak, so an idle
 * process releases the memory.
 */
export class Spare<T extends object> {
  #kept: WeakRef<T> | null = null;
  #isFree = false;

  /** Returns the kept object, if there is one. The caller owns it until it calls `give`. */
  take(): T | undefined {
    if (!this.#isFree) return undefined;
    this.#isFree = false;
    return this.#kept?.deref();
  }

  give(object: T): void {
    if (this.#kept?.deref() !== object) this.#kept = new WeakRef(object);
    this.#isFree = true;
  }
}

/** Takes the spare buffer if it has at least `length` bytes, and otherwise allocates one. */
export function takeBuffer(spare: Spare<Uint8Array>, length: number): Uint8Array {
  const buffer = spare.take();
  return buffer !== undefined && buffer.length >= length ? buffer : new Uint8Array(length);
}
