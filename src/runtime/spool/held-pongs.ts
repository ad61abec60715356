/** Delays the PONG to a publisher until the messages before its PING are committed to the spools. */
import { isOpen, type Link } from "../../core/index.ts";
import type { AttachedSpool } from "./attached-spool.ts";

/** A peer that sends more PINGs gets their PONGs together with the last one that is listed. */
const MAX_LISTED = 64;

/** The last sequence that a link has written to each spool. */
export type Writes = readonly (readonly [AttachedSpool, number])[];

interface Held {
  writes: Writes;
  count: number;
  /** `droppedIn(writes)` when the wait began. */
  dropped: number;
  outlastsLink: boolean;
  readonly send: (isKept: boolean) => void;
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
  hold(link: Link, writes: Writes, send: Held["send"], outlastsLink = false): boolean {
    const waiting = this.#held.get(link) ?? [];
    if (waiting.length === 0 && writes.length === 0) return false;
    const last = waiting[MAX_LISTED - 1];
    const dropped = droppedIn(writes);
    if (last === undefined) waiting.push({ writes, count: 1, dropped, outlastsLink, send });
    else
      Object.assign(last, {
        writes,
        count: last.count + 1,
        dropped,
        outlastsLink: outlastsLink || last.outlastsLink,
      });
    this.#held.set(link, waiting);
    // The callback wakes the server, which then calls `release`.
    for (const [{ spool }] of writes) spool.commit(() => {});
    return true;
  }

  release(): void {
    if (this.#held.size === 0) return;
    for (const [link, waiting] of this.#held) {
      for (let [first] = waiting; first !== undefined; [first] = waiting) {
        const isKept = droppedIn(first.writes) === first.dropped;
        if (!isKept && isOpen(link)) this.#close(link);
        const asking = isOpen(link) ? link : null;
        if (asking === null && !waiting.some(({ outlastsLink }) => outlastsLink))
          waiting.length = 0;
        else if (isKept && !first.writes.every(([linked, seq]) => linked.isSafe(asking, seq)))
          break;
        else for (let left = waiting.shift()?.count ?? 0; left > 0; left--) first.send(isKept);
      }
      if (waiting.length === 0) this.#held.delete(link);
    }
  }
}
