/**
 * Remembers which messages a consumer has missed because its stream hid them after a late start, and
 * delivers them if a corrected date brings them back.
 */
import type { ConsumerStore } from "../store/index.ts";
import { deliversCommands } from "./config.ts";
import type { Consumer } from "./consumer.ts";

/** `docs/internals/formats.md` describes the value. */
const NOTE = "missed";
const VERSION = 1;

export class MissedMessages {
  readonly #store: ConsumerStore | null;
  #from = Infinity;
  #to = 0;

  constructor(store: ConsumerStore | null) {
    const [version, from = 0, to = 0] = store?.getNote(NOTE)?.split(" ").map(Number) ?? [];
    this.#store = store;
    if (version === VERSION) [this.#from, this.#to] = [from, to];
  }

  has(seq: number): boolean {
    return seq >= this.#from && seq <= this.#to;
  }

  add(from: number, to: number): void {
    this.#from = Math.min(this.#from, from);
    this.#to = Math.max(this.#to, to);
    this.#store?.setNote(NOTE, `${VERSION} ${this.#from} ${this.#to}`);
  }

  clear(): void {
    if (this.#to === 0) return;
    [this.#from, this.#to] = [Infinity, 0];
    this.#store?.setNote(NOTE, "");
  }

  /** Moves the consumer back to the first missed message that the stream has again. */
  deliverReturned(consumer: Consumer): void {
    if (this.#to === 0) return;
    const { stream, cursor, state, config } = consumer;
    const next = (from: number): number => stream.store.nextSeq(cursor.filter, from) || Infinity;
    const first = next(this.#from);
    if (first > Math.min(this.#to, cursor.next - 1)) return;
    if (!deliversCommands(config) || state.deliveredStream <= this.#to)
      return consumer.reset(Math.min(first, state.floorStream + 1));
    // A device runs its commands in order, and a newer one has been sent.
    for (let seq = first; seq <= this.#to; seq = next(seq + 1))
      if (!state.isUnacknowledged(seq)) stream.remove(seq, "limits");
    consumer.warn("has dropped commands that a newer one overtook while the date was wrong");
  }
}
