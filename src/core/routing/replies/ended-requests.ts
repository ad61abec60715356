/**
 * The keys of the latest requests through service imports that are over. A second or late answer to one of them is no forgery:
 * subscribers get it, as in nats-server. It may have passed its sender's rules, though, so each key serves only a few times.
 */
import type { AdvancedLimits } from "../../contract/limits.ts";

/** Chains are short, as keys are random. This ends one that leads into overwritten places, and may circle there. */
const MAX_CHAIN = 16;

/** Keys in the order of their ends; those with the same low bits are chained, the newest first. */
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

  /** Its place, or -1. */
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

/** What becomes of an answer that nobody awaits. A key that is unknown once others were forgotten may be either. */
export type LateAnswer = "taken" | "forged" | "ended_requests" | "late_answers";

export class EndedRequests {
  #ring = new Ring(1);

  add(key: number, bounds: AdvancedLimits): void {
    this.#sized(bounds).add(key, 0);
  }

  /** One more answer with this key; it counts if it is taken. */
  take(key: number, bounds: AdvancedLimits): LateAnswer {
    if (this.#ring.added === 0) return "forged";
    const ring = this.#sized(bounds);
    const [at, { served }] = [ring.find(key), ring];
    if (at < 0) return ring.hasForgotten ? "ended_requests" : "forged";
    if ((served[at] as number) >= bounds.lateAnswers) return "late_answers";
    served[at] = (served[at] as number) + 1;
    return "taken";
  }

  #sized({ endedRequests }: AdvancedLimits): Ring {
    if (this.#ring.keys.length !== endedRequests) this.#ring = this.#ring.resized(endedRequests);
    return this.#ring;
  }
}
