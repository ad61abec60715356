/**
 * Counts bytes against a limit. The budget only does the accounting: its owner decides what to
 * refuse or evict when bytes do not fit, and reports that.
 */
export class MemoryBudget<Holder = never> {
  used = 0;
  /** Tells the operator that the limit took effect in an account. */
  readonly report: (account: string) => void;
  readonly #limit: () => number;
  readonly #holders = new Map<Holder, number>();

  /** `limit` is called at each check, because a reload may change it. */
  constructor(limit: () => number, report: (account: string) => void = () => {}) {
    this.#limit = limit;
    this.report = report;
  }

  get limit(): number {
    return this.#limit();
  }

  /** Whether `bytes` more would stay within the limit. */
  fits(bytes = 0): boolean {
    return this.used + bytes <= this.limit;
  }

  /** Counts `bytes`, also beyond the limit. */
  charge(bytes: number): void {
    this.used += bytes;
  }

  release(bytes: number): void {
    this.used -= bytes;
  }

  /** Replaces the charge of a holder whose size changes. A charge of 0 forgets the holder. */
  setCharge(holder: Holder, bytes: number): void {
    this.used += bytes - this.chargeOf(holder);
    if (bytes === 0) this.#holders.delete(holder);
    else this.#holders.set(holder, bytes);
  }

  chargeOf(holder: Holder): number {
    return this.#holders.get(holder) ?? 0;
  }

  /** The holder with the largest charge; `preferred` wins a tie. */
  largestHolder(preferred: Holder): Holder {
    let [largest, size] = [preferred, this.chargeOf(preferred)];
    for (const [holder, bytes] of this.#holders)
      if (bytes > size) [largest, size] = [holder, bytes];
    return largest;
  }
}
