/**
 * `INFO {"safe":n}` says that all messages before the link's nth PING are safe with the server that
 * has read them: each of its streams and spools has synced or refused them. A PONG says only "read".
 * A link that has not asked for the word gets its PONG at that time instead, as a client does.
 */
import type { PacedOutput } from "../flow/paced-output.ts";

const MAX_MARKS = 128;

/** What the nth PONG has covered of the ordinary and the urgent queue. */
type Mark = readonly [pongs: number, ordinary: number, urgent: number];

export class Custody {
  /** The sending end: the peer knows the word, is a site, and has been asked. */
  isOffered = false;
  isOfSite = false;
  isAsked = false;
  #pongs = 0;
  #safePongs = 0;
  #marks: Mark[] = [];
  #safe: Mark = [0, -1, -1];
  /** The receiving end: the peer has asked. */
  isWanted = false;
  safePings = 0;
  #heldPongs = 0;

  safe(output: PacedOutput, isUrgent: boolean): number {
    return this.isAsked ? this.#safe[isUrgent ? 2 : 1] : output.confirmed(isUrgent);
  }

  ponged(output: PacedOutput): void {
    this.#pongs++;
    if (!this.isAsked) return;
    // A missing mark only delays a confirmation until the next one.
    if (this.#marks.length === MAX_MARKS) this.#marks = this.#marks.filter((_, i) => i % 2 === 0);
    this.#marks.push([this.#pongs, output.confirmed(false), output.confirmed(true)]);
    // The word may have overtaken its PONG.
    this.told(this.#safePongs);
  }

  told(pings: number): void {
    this.#safePongs = pings;
    while ((this.#marks[0]?.[0] ?? Infinity) <= pings) this.#safe = this.#marks.shift() as Mark;
  }

  /** Returns whether the PONG is due now. */
  pinged(): boolean {
    if (!this.isWanted) this.#heldPongs++;
    return this.isWanted;
  }

  /** The messages before the next PING are safe. Returns whether its PONG is due now. */
  committed(): boolean {
    this.safePings++;
    return this.#heldPongs > 0 && this.#heldPongs-- > 0;
  }
}
