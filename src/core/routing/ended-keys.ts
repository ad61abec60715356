/**
 * The keys of the latest requests through service imports that are over. A second or late answer to one of them is no forgery:
 * subscribers get it, as in nats-server. It may have passed its sender's rules, though, so each key serves only a few times.
 */
const KEPT = 16_384;
const LATE_ANSWERS = 16;
/** Chains are short, as keys are random. This ends one that leads into overwritten places, and may circle there. */
const CHAIN_MOST = 16;

/** Keys in the order of their ends; those with the same low bits are chained, the newest first. */
class Ring {
  readonly keys = new Float64Array(KEPT);
  readonly left = new Uint8Array(KEPT);
  readonly older = new Uint16Array(KEPT);
  readonly newest = new Uint16Array(KEPT);
}

export class EndedKeys {
  #ring: Ring | null = null;
  #next = 0;

  add(key: number): void {
    const { keys, left, older, newest } = (this.#ring ??= new Ring());
    const at = this.#next;
    const chain = key & (KEPT - 1);
    keys[at] = key;
    left[at] = LATE_ANSWERS;
    older[at] = newest[chain] as number;
    newest[chain] = at;
    this.#next = (at + 1) % KEPT;
  }

  /** Whether one more answer with this key is taken; it counts. */
  takes(key: number): boolean {
    if (this.#ring === null) return false;
    const { keys, left, older, newest } = this.#ring;
    let at = newest[key & (KEPT - 1)] as number;
    for (let steps = 0; steps < CHAIN_MOST && keys[at] !== key; steps++) at = older[at] as number;
    if (keys[at] !== key || left[at] === 0) return false;
    left[at] = (left[at] as number) - 1;
    return true;
  }
}
