/** Counts the open dashboard pages. A page sends its random ID with every request. */
import type { Millis } from "../../core/index.ts";

/** A page that sends no request for this long counts as closed. */
const PAGE_TIMEOUT: Millis = 15_000;
const MAX_ID_LENGTH = 64;

export class OpenPages {
  /** The time of each page's last request. */
  readonly #seen = new Map<string, Millis>();

  count(now: Millis): number {
    for (const [id, at] of this.#seen) if (now - at > PAGE_TIMEOUT) this.#seen.delete(id);
    return this.#seen.size;
  }

  /** Returns false for a new page if `max` pages are open. */
  admit(fullId: string, max: number, now: Millis): boolean {
    const id = fullId.slice(0, MAX_ID_LENGTH);
    if (this.count(now) >= max && !this.#seen.has(id)) return false;
    this.#seen.set(id, now);
    return true;
  }

  close(id: string): void {
    this.#seen.delete(id.slice(0, MAX_ID_LENGTH));
  }
}
