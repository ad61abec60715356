/**
 * Deadlines of links: a binary heap of links by `timerAt`. Each stands in it once at most and knows its place, so that a
 * link that closes leaves nothing behind.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "./link.ts";

export class TimerQueue {
  readonly #heap: Link[] = [];

  get next(): Millis | null {
    return this.#heap[0]?.timerAt ?? null;
  }

  get size(): number {
    return this.#heap.length;
  }

  /** The link's only deadline from now on. */
  set(link: Link, at: Millis): void {
    this.remove(link);
    link.timerAt = at;
    this.#heap.push(link);
    this.#rise(link, this.#heap.length - 1);
  }

  remove(link: Link): void {
    const at = link.timerSlot;
    if (at < 0) return;
    link.timerSlot = -1;
    link.timerAt = 0;
    const last = this.#heap.pop() as Link;
    if (last === link) return;
    this.#rise(last, at);
    this.#sink(last, last.timerSlot);
  }

  /** The next link that is due, taken out, or null. */
  pop(now: Millis): Link | null {
    const first = this.#heap[0];
    if (first === undefined || first.timerAt > now) return null;
    this.remove(first);
    return first;
  }

  /** Puts `link` at `i` or above. */
  #rise(link: Link, i: number): void {
    const heap = this.#heap;
    while (i > 0) {
      const parent = (i - 1) >> 1;
      const above = heap[parent] as Link;
      if (above.timerAt <= link.timerAt) break;
      heap[i] = above;
      above.timerSlot = i;
      i = parent;
    }
    heap[i] = link;
    link.timerSlot = i;
  }

  /** Puts `link` at `i` or below. */
  #sink(link: Link, i: number): void {
    const heap = this.#heap;
    for (;;) {
      let child = 2 * i + 1;
      if (child >= heap.length) break;
      if (
        child + 1 < heap.length &&
        (heap[child + 1] as Link).timerAt < (heap[child] as Link).timerAt
      )
        child++;
      const below = heap[child] as Link;
      if (below.timerAt >= link.timerAt) break;
      heap[i] = below;
      below.timerSlot = i;
      i = child;
    }
    heap[i] = link;
    link.timerSlot = i;
  }
}

/** Puts a link's next deadline into the queue, `earliest` or later. */
export function scheduleIn(queue: TimerQueue, link: Link, earliest: Millis = 0): void {
  const next = nextDeadlineOf(link);
  const at = next === 0 ? 0 : Math.max(next, earliest);
  if (at === 0 || (link.timerAt !== 0 && link.timerAt <= at)) return;
  queue.set(link, at);
}

/** The earliest of a link's deadlines, or 0. */
function nextDeadlineOf(link: Link): Millis {
  let at = 0;
  for (const deadline of [
    link.pingAt,
    link.authAt,
    link.resumeAt,
    link.expireAt,
    link.overfullAt,
    link.writeAt,
    link.leaf?.handshakeBy ?? 0,
  ]) {
    if (deadline > 0 && (at === 0 || deadline < at)) at = deadline;
  }
  return at;
}
