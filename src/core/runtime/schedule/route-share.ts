/**
 * Extends the time slice of a route that falls behind busy leaf links. One route carries the answers
 * for thousands of them, and each gets its own slice. With an equal slice, a saturated server would
 * take requests faster than it returns their answers, and the senders would repeat them.
 *
 * 1. The time from the start of a leaf link's input to the start of the next input counts as leaf time.
 * 2. A route whose slice ends early must wait. The server does not sleep meanwhile, so the leaf time
 *    in that wait is real work.
 * 3. A route that has waited gets a longer slice, about twice the leaf time since its last input.
 *    That rule ends after 16 times the leaf time of the wait.
 *
 * Without such links, a route keeps its usual slice, and delays clients no more than any other link.
 */
import type { LinkId, Millis } from "../../contract/contract.ts";
import type { Link } from "../../model/link/link.ts";

/** The usual time slice. A longer gap after a leaf link's input is other work, or sleep. */
const SLICE: Millis = 5;
/** An answer can cost as much as its request, and the route must also catch up. */
const SHARE = 2;
/** The route waits again after this many such waits, which shows whether the server is still busy. */
const VALID_WAITS = 16;

export class RouteShare {
  #leafTime: Millis = 0;
  /** When the last input began, if it counts as leaf time. Otherwise 0. */
  #leafBegan: Millis = 0;
  /** A single busy leaf link is no more than the route's equal, so only a change of the link counts. */
  #lastLeaf: LinkId | null = null;

  /** Call it before each chunk of input is parsed, on a server with routes. */
  inputBegins({ id, leaf, route }: Link, now: Millis): void {
    if (this.#leafBegan > 0) this.#leafTime += Math.min(now - this.#leafBegan, SLICE);
    this.#leafBegan = leaf !== null && id !== this.#lastLeaf ? now : 0;
    if (leaf !== null) this.#lastLeaf = id;
    if (route === null) return;
    const { share } = route;
    const earned = this.#leafTime - (share.leafTime ?? this.#leafTime);
    share.leafTime = this.#leafTime;
    if (share.hasWaited) share.validUntil = Math.max(share.validUntil, now + VALID_WAITS * earned);
    share.hasWaited = false;
    // The chunks that follow at once earn nothing, and use the rest of this time.
    if (now < share.validUntil)
      share.sliceBegins = Math.max(share.sliceBegins, now + SHARE * (earned - SLICE));
  }
}
