/**
 * HOT PATH (MQTT QoS 1 benchmark). Counts the bytes in one queue of a client, against a part of
 * `max_pending` and against `max_feature_memory`. The budget is charged in whole blocks, so that
 * most messages only change a number, and a short queue works even while the budget is exceeded.
 */
import type { Account, Engine, MemoryShare } from "../core/index.ts";

const BLOCK = 8 * 1024;

export class QueueMemory {
  used = 0;
  readonly #engine: Engine;
  readonly #account: Account;
  readonly #part: number;
  #share: MemoryShare | null = null;
  #charged = 0;
  #fits = true;

  /** `part` is the fraction of `max_pending` that the queue may fill. */
  constructor(engine: Engine, account: Account, part: number) {
    this.#engine = engine;
    this.#account = account;
    this.#part = part;
  }

  /** The limit that the queue has exceeded, or null. */
  get exceeded(): "max_pending" | "max_feature_memory" | null {
    if (this.used > this.#engine.options.maxPending * this.#part) return "max_pending";
    this.#fits ||= this.#charged === 0 || this.#openShare().fits(0);
    return this.#fits ? null : "max_feature_memory";
  }

  /** `bytes` is negative for what leaves the queue. */
  add(bytes: number): void {
    const uncharged = (this.used += bytes) - this.#charged;
    if (uncharged >= 0 && uncharged < BLOCK) return;
    const share = this.#openShare();
    const more = Math.floor(uncharged / BLOCK) * BLOCK;
    share.charge(more);
    this.#charged += more;
    if (more > 0) this.#fits = share.admits(0);
  }

  /** Releases everything. Later changes are not charged. */
  close(): void {
    this.#openShare().close();
  }

  #openShare(): MemoryShare {
    return (this.#share ??= this.#engine.limits.features.share(this.#account.name));
  }
}
