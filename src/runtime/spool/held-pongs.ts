/** Delays the PONG to a publisher until the messages before its PING are committed to the spools. */
import { isOpen, type Link } from "../../core/index.ts";
import type { LinkSpool } from "./link-spool.ts";

/** A peer that sends more PINGs gets their PONGs together with the last one that is listed. */
const MAX_LISTED = 64;

/** The last sequence that a link has written to each spool. */
export type Writes = readonly (readonly [LinkSpool, number])[];

interface Held {
  writes: Writes;
  count: number;
  /** `droppedIn(writes)` when the wait began. */
  dropped: number;
  readonly send: () => void;
}

/** It rises when a spool finds that a failed sync has lost messages for good. */
const droppedIn = (writes: Writes): number =>
  writes.reduce((sum, [{ spool }]) => sum + spool.queue.log.droppedSeq, 0);

export class CommitPongs {
  readonly #held = new Map<Link, Held[]>();
  readonly #close: (link: Link) => void;

  /** `close` ends a link that may wait for a lost message, so that its sender repeats it. */
  constructor(close: (link: Link) => void) {
    this.#close = close;
  }

  /** Returns false if the PONG need not wait. */
  hold(link: Link, writes: Writes, send: () => void): boolean {
    const waiting = this.#held.get(link) ?? [];
    if (waiting.length === 0 && writes.length === 0) return false;
    const last = waiting[MAX_LISTED - 1];
    const dropped = droppedIn(writes);
    if (last === undefined) waiting.push({ writes, count: 1, dropped, send });
    else Object.assign(last, { writes, count: last.count + 1, dropped });
    this.#held.set(link, waiting);
    // The callback wakes the server, which then calls `release`.
    for (const [{ spool }] of writes) spool.commit(() => {});
    return true;
  }

  release(): void {
    if (this.#held.size === 0) return;
    for (const [link, waiting] of this.#held) {
      for (let [first] = waiting; first !== undefined && isOpen(link); [first] = waiting) {
        if (droppedIn(first.writes) > first.dropped) this.#close(link);
        if (!isOpen(link) || !first.writes.every(([linked, seq]) => linked.isSafe(link, seq)))
          break;
        waiting.shift();
        for (let i = 0; i < first.count; i++) first.send();
      }
      if (waiting.length === 0 || !isOpen(link)) this.#held.delete(link);
    }
  }
}
