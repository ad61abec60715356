/**
 * HOT PATH. A replicated stream of nats-server 2.10 remembers the ID of a message that it refused, and
 * answers each retry as a duplicate with sequence 0. The generated ID then gets the suffix `-1`, `-2`
 * and so on. A restart begins again without a suffix, and so still meets the one that was stored.
 */
import type { SpoolRecord } from "../record.ts";
import type { Refusal } from "../policy.ts";

const MAX_MESSAGES = 65_536;
/** Sequence 0 also answers a message that is still being stored, so a new ID needs two of them. */
const STALE_STEP = 0.5;

/** Sets a message's count, and evicts the oldest entry of a full table. */
export function setBounded(counts: Map<number, number>, seq: number, count: number): void {
  if (counts.set(seq, count).size <= MAX_MESSAGES) return;
  const [oldest = 0] = counts.keys();
  counts.delete(oldest);
}

export class MessageIds {
  /** By sequence. The whole part is the suffix for a hub that remembers refused IDs. */
  #attempts: Map<number, number> | null = null;
  #remembersRefused = false;

  /** The record itself, or a copy with the suffix. */
  apply(record: SpoolRecord): SpoolRecord {
    if (!this.#remembersRefused || record.addedBytes === 0) return record;
    const suffix = Math.floor(this.#attempts?.get(record.seq) ?? 0);
    return suffix === 0 ? record : record.withIdSuffix(`-${suffix}`);
  }

  refused(seq: number, { kind }: Refusal): void {
    this.#attempts ??= new Map();
    const before = this.#attempts.get(seq) ?? 0;
    const next = this.#remembersRefused ? Math.floor(before) + 1 : 1;
    setBounded(this.#attempts, seq, kind === "staleId" ? before + STALE_STEP : next);
    this.#remembersRefused ||= kind === "staleId";
  }

  clear(): void {
    this.#attempts = null;
  }
}
