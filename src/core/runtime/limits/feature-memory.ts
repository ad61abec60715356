/**
 * Enforces `max_feature_memory`: what JetStream and MQTT keep in memory for their clients.
 *
 * As with subscriptions, one share stops at 4/5 of what the others leave and one account at 8/9. A
 * flood of one kind therefore leaves room for the other kinds and for other accounts.
 */
import { MemoryBudget } from "../../contract/memory-budget.ts";
import { TIMES_FREE } from "./subscription-memory.ts";

/** The holders of the budget are the accounts, by name. */
export class FeatureMemory extends MemoryBudget<string> {
  /**
   * Opens a share for one holder, or for one kind of data, in an account. It may always hold
   * `guaranteed` bytes, even while the budget is exceeded.
   */
  share(account: string, guaranteed = 0): MemoryShare {
    return new MemoryShare(this, account, guaranteed);
  }
}

export class MemoryShare {
  used = 0;
  readonly #budget: FeatureMemory;
  readonly #account: string;
  readonly #guaranteed: number;
  #isClosed = false;

  constructor(budget: FeatureMemory, account: string, guaranteed: number) {
    this.#budget = budget;
    this.#account = account;
    this.#guaranteed = guaranteed;
  }

  fits(bytes: number): boolean {
    if (this.used + bytes <= this.#guaranteed) return true;
    const held = this.used + this.#budget.chargeOf(this.#account) + 2 * bytes;
    return this.#budget.fits(bytes + held / TIMES_FREE);
  }

  /** As `fits`, but reports the limit to the operator if the bytes do not fit. */
  admits(bytes: number): boolean {
    if (this.fits(bytes)) return true;
    this.#budget.report(this.#account);
    return false;
  }

  /** Counts `bytes`, also beyond the limit. */
  charge(bytes: number): void {
    if (this.#isClosed) return;
    this.used += bytes;
    this.#budget.setCharge(this.#account, this.#budget.chargeOf(this.#account) + bytes);
  }

  release(bytes: number): void {
    this.charge(-bytes);
  }

  /** Releases everything. Later charges and releases are ignored. */
  close(): void {
    this.release(this.used);
    this.#isClosed = true;
  }
}
