/**
 * Remembers the keys of recently completed service import requests. A duplicate or late reply to
 * one is genuine and is delivered to subscribers, as in nats-server. Such a reply may have bypassed
 * its sender's permissions, so each key is accepted only a few times.
 */
import type { AdvancedLimits } from "../../contract/limits.ts";

/** Limits a hash chain walk. Chains are short, but one that reaches overwritten slots may loop. */
const MAX_CHAIN = 16;

/**
 * A ring buffer of keys in completion order. Keys with equal low bits are chained, newest first.
 */
class Ring {
  readonly keys: Float64Array;
  readonly served: Uint8Array;
  readonly older: Uint16Array;
  readonly newest: Uint16Array;
  added = 0;
  hasForgotten = false;

  constructor(size: number) {
    this.keys = new Float64Array(size);
    this.served = new Uint8Array(size);
    this.older = new Uint16Array(size);
    this.newest = new Uint16Array(2 ** Math.ceil(Math.log2(size)));
  }

  add(key: number, served: number): void {
    const { keys, older, newest } = this;
    if (this.added === keys.length) this.hasForgotten = true;
    const at = this.added++ % keys.length;
    const chain = key & (newest.length - 1);
    keys[at] = key;
    this.served[at] = served;
    older[at] = newest[chain] as number;
    newest[chain] = at;
  }

  /** Returns the key's index, or -1. */
  find(key: number): number {
    const { keys, older, newest } = this;
    let at = newest[key & (newest.length - 1)] as number;
    for (let steps = 0; steps < MAX_CHAIN && keys[at] !== key; steps++) at = older[at] as number;
    return keys[at] === key ? at : -1;
  }

  resized(size: number): Ring {
    const [ring, { keys, served, added }] = [new Ring(size), this];
    for (let i = Math.max(0, added - keys.length); i < added; i++)
      ring.add(keys[i % keys.length] as number, served[i % keys.length] as number);
    ring.hasForgotten ||= this.hasForgotten;
    return ring;
  }
}

/**
 * The outcome for a reply that no request awaits: accepted, forged, or stopped by the named limit.
 * Once keys have been evicted, an unknown key may be either late or forged.
 */
export type LateAnswer = "taken" | "forged" | "ended_requests" | "late_answers";

export class EndedRequests {
  #ring = new Ring(1);

  add(key: number, limits: AdvancedLimits): void {
    this.#sized(limits).add(key, 0);
  }

  /** Checks a late reply with this key, and counts it if it is accepted. */
  take(key: number, limits: AdvancedLimits): LateAnswer {
    if (this.#ring.added === 0) return "forged";
    const ring = this.#sized(limits);
    const [at, { served }] = [ring.find(key), ring];
    if (at < 0) return ring.hasForgotten ? "ended_requests" : "forged";
    if ((served[at] as number) >= limits.lateAnswers) return "late_answers";
    served[at] = (served[at] as number) + 1;
    return "taken";
  }

  #sized({ endedRequests }: AdvancedLimits): Ring {
    if (this.#ring.keys.length !== endedRequests) this.#ring = this.#ring.resized(endedRequests);
    return this.#ring;
  }
}
