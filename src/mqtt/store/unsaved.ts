/**
 * The messages of NATS clients that wait for an account's store to open. Their publishers are not
 * paused, because their other messages do not need the store.
 */
import {
  each,
  identityOf,
  type Link,
  type MemoryShare,
  messageOf,
  type Origin,
  type Procedure,
} from "../../core/index.ts";
import { StoreError } from "../errors.ts";
import { Fifo } from "../fifo.ts";
import { Range } from "../messages/frames.ts";
import { type HeldMessage, heldSize, type Publisher } from "../messages/publisher.ts";
import type { Store, Waiter } from "./store.ts";

interface Owner extends Waiter {
  readonly store: Store;
  readonly publisher: Publisher;
  open(): Procedure;
}

interface Unsaved extends HeldMessage {
  readonly origin: Origin;
}

export class UnsavedMessages {
  readonly #owner: Owner;
  readonly #memory: MemoryShare;
  #queue = new Fifo<Unsaved>();
  isWaiting = false;
  #dropped = 0;

  constructor(owner: Owner) {
    this.#owner = owner;
    this.#memory = owner.store.memoryShare();
  }

  /** Whether a new message must be queued, also so that it does not overtake earlier ones. */
  get mustWait(): boolean {
    return this.#queue.size > 0 || !this.#owner.store.isOpen;
  }

  add(link: Link, message: Omit<HeldMessage, "payload">, payload: Range): void {
    const { engine } = this.#owner.store.context;
    const size = heldSize(message, payload.length);
    if (this.#memory.used < engine.options.maxPending && this.#memory.admits(size)) {
      this.#memory.charge(size);
      this.#queue.push({ ...message, payload: payload.copy(), origin: identityOf(link) });
    } else this.#dropped++;
    if (this.isWaiting) return;
    this.isWaiting = true;
    this.#owner.store.context.port.start(this.#save(), (error) => this.#ended(error));
  }

  *#save(): Procedure {
    const { store, publisher } = this.#owner;
    const { port, frames } = store.context;
    const save = (message: Unsaved): void => {
      this.#memory.release(heldSize(message, message.payload.length));
      frames.setSubject(message.subject);
      publisher.store(message.origin, message, Range.of(message.payload), this.#owner);
    };
    do {
      yield* this.#owner.open();
      yield* port.awaitJob(store.account, each(this.#take(), save));
    } while (this.#queue.size > 0);
  }

  *#take(): Generator<Unsaved> {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) yield next;
  }

  #ended(error: unknown): void {
    const lost = this.#dropped + this.#queue.size;
    const cause = error === null ? "too many waited for the store" : messageOf(error);
    const text = `${lost} messages of NATS clients were not stored: ${cause}`;
    if (lost > 0) this.#owner.store.warn(new StoreError(text));
    this.#memory.release(this.#memory.used);
    this.#queue = new Fifo();
    this.#dropped = 0;
    this.isWaiting = false;
  }
}
