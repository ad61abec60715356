/**
 * Limits the bytes that a site holds for a spool, once the site's queue has dropped some. Without
 * the limit, the repeat of those messages would overflow the queue again, for ever.
 */
import type { LeafState, Link, PacedOutput } from "../../core/index.ts";

const MIN_BYTES = 8 * 1024;
/** What each answer of the site adds. */
const GROWTH = 1 + 1 / 64;

export class SiteWindow {
  readonly #link: Link;
  readonly #onward: NonNullable<LeafState["onward"]>;
  readonly #bytes: number;
  readonly #firstQuestion: number;

  /** The limit is half of what the site had to hold. */
  constructor(link: Link, onward: NonNullable<LeafState["onward"]>, before: SiteWindow | null) {
    this.#link = link;
    this.#onward = onward;
    this.#firstQuestion = onward.asked;
    this.#bytes = Math.max(
      MIN_BYTES,
      Math.min(this.#unconfirmed(false), before === null ? Infinity : before.#limit) / 2,
    );
  }

  /** Whether a PING must follow the output, so that the site can be asked about it. */
  get needsPong(): boolean {
    const output = this.#link.paced as PacedOutput;
    return [false, true].some(
      (isUrgent) =>
        this.room(isUrgent) <= 0 &&
        output.confirmed(isUrgent) <= this.#onward.confirmed[isUrgent ? 1 : 0],
    );
  }

  room(isUrgent: boolean): number {
    return this.#limit - this.#unconfirmed(isUrgent);
  }

  get #limit(): number {
    return this.#bytes * GROWTH ** (this.#onward.asked - this.#firstQuestion);
  }

  #unconfirmed(isUrgent: boolean): number {
    const position = (this.#link.paced as PacedOutput).position(this.#link, isUrgent);
    return position - this.#onward.confirmed[isUrgent ? 1 : 0];
  }
}
