/**
 * Sends the retained messages of a client's new filters, in slices and only as fast as the client
 * takes them. Each message is looked up when its turn comes, so it is never older than a live one.
 */
import {
  isOpen,
  type Link,
  type Millis,
  type Procedure,
  some,
  waitingFor,
} from "../../core/index.ts";
import type { RetainedEntry } from "../store/retained-index.ts";
import type { RetainedMessages } from "../store/retained.ts";
import type { Store } from "../store/store.ts";
import type { Deliveries } from "./deliveries.ts";
import type { Filter } from "./filter.ts";

/** The share of `max_pending` that may wait for the client before the replay pauses. */
const BACKLOG_SHARE = 1 / 16;
const MAX_POLL_INTERVAL: Millis = 50;

interface Found {
  readonly filter: Filter;
  readonly entry: RetainedEntry;
}

interface ReplayClient {
  readonly link: Link;
  storeFailed(error: unknown): void;
}

export class RetainedReplay {
  readonly #store: Store;
  readonly #retained: RetainedMessages;
  readonly #client: ReplayClient;
  readonly #deliveries: Deliveries;
  readonly #filters = new Set<Filter>();
  readonly #search = this.#find();
  /** A match whose message must be requested from the store. */
  #unread: Found | null = null;
  #isInBackground = false;
  isDone = false;

  constructor(
    store: Store,
    retained: RetainedMessages,
    client: ReplayClient,
    deliveries: Deliveries,
  ) {
    this.#store = store;
    this.#retained = retained;
    this.#client = client;
    this.#deliveries = deliveries;
  }

  /** Returns when all is sent, or when the rest must wait for the client's acknowledgements. */
  *add(filters: readonly Filter[]): Procedure {
    for (const filter of filters) this.#filters.add(filter);
    if (this.#isInBackground) return;
    yield* this.#sendWhatFits();
    if (this.isDone) return;
    this.#isInBackground = true;
    this.#store.context.port.start(this.#sendRest(), (error) => {
      if (error !== null) this.#client.storeFailed(error);
    });
  }

  cancel(filter: Filter): void {
    this.#filters.delete(filter);
  }

  get #mustWait(): boolean {
    const { link } = this.#client;
    const limit = this.#store.context.engine.options.maxPending * BACKLOG_SHARE;
    return !isOpen(link) || waitingFor(link) > limit || this.#deliveries.hasBacklog(limit);
  }

  *#sendRest(): Procedure {
    for (let delay = 1; !this.isDone && isOpen(this.#client.link);) {
      yield* this.#store.context.port.sleep(delay);
      delay = this.#mustWait ? Math.min(2 * delay, MAX_POLL_INTERVAL) : 1;
      yield* this.#sendWhatFits();
    }
  }

  *#sendWhatFits(): Procedure {
    const { account, context } = this.#store;
    // Without a `return` method, the search survives the end of a loop over it.
    const rest = { [Symbol.iterator]: () => ({ next: () => this.#search.next() }) };
    while (!this.isDone && !this.#mustWait) {
      const send = some(rest, (found) => !this.#sendAtOnce(found) || this.#mustWait);
      yield* context.port.awaitJob(account, send);
      if (this.#unread !== null) yield* this.#sendStored(this.#unread);
      this.#unread = null;
    }
  }

  /** Returns false if the message must be requested from the store. */
  #sendAtOnce(found: Found | null): boolean {
    if (found === null || !isOpen(this.#client.link)) return true;
    const { filter, entry } = found;
    const message = this.#retained.readAtOnce(entry);
    if (message === null) this.#unread = found;
    else this.#deliveries.sendRetained(filter, entry, message);
    return this.#unread === null;
  }

  *#sendStored({ filter, entry }: Found): Procedure {
    const message = yield* this.#retained.read(entry);
    const current = this.#retained.get(entry.subject);
    // If the message was replaced meanwhile, the client gets the new one live.
    if (message === null || current?.seq !== entry.seq || !isOpen(this.#client.link)) return;
    if (!filter.isRemoved) this.#deliveries.sendRetained(filter, entry, message);
  }

  *#find(): Generator<Found | null, void> {
    for (const filter of this.#filters) {
      this.#filters.delete(filter);
      // For `a/#`, the parent topic `a` comes first.
      for (const sub of filter.subs.toReversed()) {
        yield null;
        for (const entry of this.#retained.match(sub.subject)) {
          if (sub.closed) break;
          const isWanted =
            entry?.isCleared === false && this.#deliveries.maySee(filter, entry.subject);
          yield isWanted ? { filter, entry } : null;
        }
      }
    }
    this.isDone = true;
  }
}
