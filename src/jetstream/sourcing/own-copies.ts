/** Finds a source's stored copy of an origin's message, and compares it with a delivery of that sequence. */
import type { Task } from "../../core/index.ts";
import { type MessageStore, MessageView } from "../store/index.ts";
import type { Origin } from "./origin.ts";
import { copiesBetween, isCopyOf, sourceOf } from "./position.ts";

/** One search lists this many copies, from the wanted one on. */
const MAX_LISTED = 65_536;

export class OwnCopies {
  /** The stream's sequence of the newest copy that has continued the origin's history. */
  newestAt = Infinity;
  readonly #store: MessageStore;
  readonly #origin: Origin;
  /** The stream's sequence by the origin's, for all copies in `[#from, #to]`. */
  #listed = new Map<number, number>();
  #from = 0;
  #to = -1;

  constructor(store: MessageStore, origin: Origin) {
    this.#store = store;
    this.#origin = origin;
  }

  /** Whether `compare` can answer without a `search`. */
  covers(seq: number): boolean {
    return seq >= this.#from && seq <= this.#to;
  }

  /** HOT PATH. The source has stored a message that continues the origin's history. */
  added(): void {
    this.newestAt = this.#store.lastSeq;
    if (this.#to >= 0) this.#listed = new Map();
    this.#to = -1;
  }

  /** Reads the stream backwards, up to the copy of this sequence or of an earlier one. */
  *search(wanted: number): Task {
    const store = this.#store;
    const listed = new Map<number, number>();
    let lowest = Infinity;
    for (const copy of copiesBetween(store, 0, Math.min(this.newestAt, store.lastSeq))) {
      if (copy === null) yield;
      // An older copy with a higher sequence is from before a restore of the origin.
      else if (copy.seq < lowest && isCopyOf(copy, this.#origin)) {
        lowest = copy.seq;
        if (lowest < wanted + MAX_LISTED) listed.set(lowest, copy.at);
        if (lowest <= wanted) break;
      }
    }
    [this.#listed, this.#from, this.#to] = [listed, wanted, wanted + MAX_LISTED - 1];
  }

  /** Whether the copy has the subject and the payload of a delivered message. Null without a copy. */
  compare(delivered: MessageView): boolean | null {
    const copy = new MessageView();
    if (!this.#store.load(this.#listed.get(delivered.seq) ?? 0, copy)) return null;
    // The header has the subject from before any transform, unless an old nats-server has written it.
    const subject = sourceOf(copy)?.subject;
    if (subject !== undefined && subject !== sourceOf(delivered)?.subject) return false;
    const [own, other] = [copy.payload(), delivered.payload()];
    return own.length === other.length && own.every((byte, at) => byte === other[at]);
  }
}
