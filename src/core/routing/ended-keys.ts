/**
 * The keys of the latest requests through service imports that are over. A second or late answer to one of them is no forgery:
 * subscribers get it, as in nats-server.
 */
const KEPT = 16_384;

export class EndedKeys {
  #keys: Float64Array | null = null;
  #next = 0;

  add(key: number): void {
    (this.#keys ??= new Float64Array(KEPT).fill(Number.NaN))[this.#next] = key;
    this.#next = (this.#next + 1) % KEPT;
  }

  /** From the newest back, as most answers are only just too late. */
  has(key: number): boolean {
    const keys = this.#keys;
    if (keys === null) return false;
    return keys.lastIndexOf(key, this.#next - 1) >= 0 || keys.indexOf(key, this.#next) >= 0;
  }
}
